//! Walks the parse tree of a Go template. Calls of other templates are inlined.

use std::collections::BTreeSet;

use gotmpl::parse::{BranchNode, Expr, ListNode, Node, Number, PipeNode, SmolStr};

use super::built_in::{self, BuiltIn};
use super::output::{Output, check_length};
use super::value::{Kind, Value};
use super::{Difference, GoTemplates, Translation, fields, functions, parse};

/// The most levels of blocks and calls. This also ends a template that calls itself.
const MAX_DEPTH: usize = 40;

/// The most nodes and commands. Templates that call each other twice double the work with each level.
const MAX_STEPS: usize = 20_000;

/// The words of Jinja, and the variables that translations read.
const RESERVED: &str = "alerts and annotations else external_url false False firing firing_alerts firing_labels \
                        group_labels if in is kind labels loop namespace none None not or recursive resolved_alerts \
                        self status true True";

pub(super) fn translate(templates: &GoTemplates, body: &ListNode) -> Result<Translation, String> {
    let run = |reassigned| {
        let mut translator = Translator {
            templates,
            output: Output::default(),
            variables: Vec::new(),
            names: Vec::new(),
            reassigned,
            differences: BTreeSet::new(),
            depth: 0,
            steps: 0,
        };
        translator.template(body, &Value::data()).map(|()| translator)
    };
    // A declaration depends on later assignments, which the first pass finds.
    let first = run(BTreeSet::new())?;
    let last = if first.reassigned.is_empty() { first } else { run(first.reassigned)? };
    Ok(Translation { jinja: last.output.finish(), differences: last.differences })
}

struct Translator<'a> {
    templates: &'a GoTemplates,
    output: Output,
    /// The Go variables in scope, the innermost last.
    variables: Vec<(SmolStr, Value)>,
    /// The Jinja variables in scope, including those of calling templates.
    names: Vec<String>,
    /// The Go variables that `=` changes. Only the attribute of a namespace keeps such a change after a loop.
    reassigned: BTreeSet<SmolStr>,
    differences: BTreeSet<Difference>,
    depth: usize,
    steps: usize,
}

impl Translator<'_> {
    fn template(&mut self, body: &ListNode, dot: &Value) -> Result<(), String> {
        let outer = std::mem::replace(&mut self.variables, vec![("$".into(), dot.clone())]);
        self.list(body, dot)?;
        self.variables = outer;
        Ok(())
    }

    fn scope(&mut self, work: impl FnOnce(&mut Self) -> Result<(), String>) -> Result<(), String> {
        let variables = self.variables.len();
        let names = self.names.len();
        work(self)?;
        self.variables.truncate(variables);
        self.names.truncate(names);
        Ok(())
    }

    fn step(&mut self) -> Result<(), String> {
        self.steps += 1;
        if self.steps > MAX_STEPS {
            return Err(format!("it has more than {MAX_STEPS} parts, with the templates that it calls"));
        }
        self.output.check()
    }

    fn list(&mut self, list: &ListNode, dot: &Value) -> Result<(), String> {
        if self.depth == MAX_DEPTH {
            return Err(format!("it calls itself, or has more than {MAX_DEPTH} levels"));
        }
        self.depth += 1;
        self.scope(|this| list.nodes.iter().try_for_each(|node| this.node(node, dot)))?;
        self.depth -= 1;
        Ok(())
    }

    fn node(&mut self, node: &Node, dot: &Value) -> Result<(), String> {
        self.step()?;
        match node {
            Node::Text(text) => self.output.text(&text.text),
            Node::List(list) => self.list(list, dot)?,
            Node::Action(action) => {
                let value = self.declaration(&action.pipe, dot)?;
                if action.pipe.decl.is_empty() {
                    self.print(&value)?;
                }
            }
            Node::If(branch) => self.scope(|this| this.condition(branch, dot, false))?,
            Node::With(branch) => self.scope(|this| this.condition(branch, dot, true))?,
            Node::Range(branch) => self.range(branch, dot)?,
            Node::Template(call) => {
                let argument = call.pipe.as_ref().map(|pipe| self.pipeline(pipe, dot)).transpose()?;
                self.call(&call.name, &argument.unwrap_or_else(|| Value::atom("none", Kind::Mixed)))?;
            }
            Node::Define(_) => {}
            Node::Break(_) => return Err("`break` is not supported".to_owned()),
            Node::Continue(_) => return Err("`continue` is not supported".to_owned()),
        }
        Ok(())
    }

    fn print(&mut self, value: &Value) -> Result<(), String> {
        let printed = if value.kind == Kind::Number { value.clone() } else { value.printed()? };
        match &printed.literal {
            Some(text) => self.output.text(text),
            None => self.output.print(&printed.code),
        }
        Ok(())
    }

    fn call(&mut self, name: &str, argument: &Value) -> Result<(), String> {
        if let Some(body) = self.templates.definitions.get(name) {
            return self.template(body, argument);
        }
        match built_in::find(name, self.templates.common_labels()) {
            Some(BuiltIn::Alias(other)) => self.call(other, argument),
            Some(BuiltIn::Go(source)) => self.template(&parse(&source)?.0, argument),
            Some(_) if argument.kind != Kind::Data => Err(format!("the template {name:?} requires the notification")),
            Some(BuiltIn::Field(field)) => {
                let value = self.field(argument, field, &[])?;
                self.print(&value)
            }
            Some(BuiltIn::Jinja(jinja)) => {
                self.output.tag(&jinja);
                Ok(())
            }
            None if name.starts_with("__") || name.contains(".default.") => {
                Err(format!("Alertmanager's built-in template {name:.80?} is not supported"))
            }
            None => Err(format!("no template file defines {name:.80?}")),
        }
    }

    /// Translates `if`, or `with` if `moves_dot`.
    fn condition(&mut self, mut branch: &BranchNode, dot: &Value, mut moves_dot: bool) -> Result<(), String> {
        let mut keyword = "if";
        loop {
            let value = self.declaration(&branch.pipe, dot)?;
            self.output.statement(&format!("{keyword} {}", value.whole().code));
            self.list(&branch.body, if moves_dot { &value } else { dot })?;
            match branch.else_body.as_ref().map(|list| &list.nodes[..]) {
                Some([Node::If(next)]) if next.pipe.decl.is_empty() => branch = next,
                _ => break,
            }
            keyword = "elif";
            moves_dot = false;
        }
        self.end(branch, dot, "endif")
    }

    fn range(&mut self, branch: &BranchNode, dot: &Value) -> Result<(), String> {
        if branch.pipe.is_assign {
            return Err("`range` with `=` is not supported; use `:=`".to_owned());
        }
        let all = self.pipeline(&branch.pipe, dot)?.whole();
        let item_variable = branch.pipe.decl.last();
        let key_variable = branch.pipe.decl.first().filter(|_| branch.pipe.decl.len() == 2);
        self.scope(|this| {
            let is_map = all.kind == Kind::Labels;
            let item = if is_map { Some((Kind::Text, "value")) } else { all.kind.item() };
            let (kind, default) = item.ok_or_else(|| format!("`range` over {} is not supported", all.kind.name()))?;
            let item = Value::atom(this.new_name(item_variable.map_or(default, |name| name)), kind);
            if is_map {
                let key = Value::atom(this.new_name(key_variable.map_or("name", |name| name)), Kind::Text);
                let items = all.filter("items", Kind::Mixed);
                this.output.statement(&format!("for {}, {} in {}", key.code, item.code, items.code));
                this.bind(key_variable, &key);
            } else {
                this.output.statement(&format!("for {} in {}", item.code, all.code));
                if let Some(variable) = key_variable.filter(|variable| *variable != "$_") {
                    this.declare(variable, &Value::atom("loop.index0", Kind::Number));
                }
            }
            this.bind(item_variable, &item);
            this.list(&branch.body, &item)
        })?;
        self.end(branch, dot, "endfor")
    }

    fn end(&mut self, branch: &BranchNode, dot: &Value, keyword: &str) -> Result<(), String> {
        if let Some(list) = &branch.else_body {
            self.output.statement("else");
            self.list(list, dot)?;
        }
        self.output.statement(keyword);
        Ok(())
    }

    /// Returns a name that hides no other. An `if` of Jinja has no scope of its own.
    fn new_name(&mut self, variable: &str) -> String {
        let mut stem: String =
            variable.chars().filter(|letter| letter.is_ascii_alphanumeric() || *letter == '_').collect();
        if !stem.starts_with(|first: char| first.is_ascii_alphabetic()) {
            stem.insert(0, 'v');
        }
        let mut name = stem.clone();
        let mut number = self.names.len();
        while self.names.contains(&name) || RESERVED.split(' ').any(|word| word == name) {
            number += 1;
            name = format!("{stem}_{number}");
        }
        self.names.push(name.clone());
        name
    }

    /// Makes a Go variable refer to the variable of a loop.
    fn bind(&mut self, variable: Option<&SmolStr>, value: &Value) {
        match variable {
            Some(variable) if self.reassigned.contains(variable) => self.declare(variable, value),
            Some(variable) => self.variables.push((variable.clone(), value.clone())),
            None => {}
        }
    }

    fn declare(&mut self, variable: &SmolStr, value: &Value) {
        let is_name = matches!(value.kind, Kind::Data | Kind::Alerts) && !value.code.contains([' ', '.']);
        let declared = if self.reassigned.contains(variable) {
            let name = self.new_name(variable);
            self.output.statement(&format!("set {name} = namespace(value={})", value.code));
            Value::atom(format!("{name}.value"), value.kind.clone())
        } else if is_name || fields::is_all_alerts(value) {
            // `len` recognises the lists of the group by their names.
            value.clone()
        } else {
            let name = self.new_name(variable);
            self.output.statement(&format!("set {name} = {}", value.code));
            let mut declared = Value::atom(name, value.kind.clone());
            declared.literal.clone_from(&value.literal);
            declared
        };
        self.variables.push((variable.clone(), declared));
    }

    /// Translates a pipeline, and sets its variable if it has one.
    fn declaration(&mut self, pipe: &PipeNode, dot: &Value) -> Result<Value, String> {
        let value = self.pipeline(pipe, dot)?;
        let Some(variable) = pipe.decl.first() else { return Ok(value) };
        if pipe.is_assign {
            let target = self.variable(variable)?;
            if target.kind != value.kind || variable == "$" {
                return Err(format!("`{variable}` changes from {} to {}", target.kind.name(), value.kind.name()));
            }
            self.output.statement(&format!("set {} = {}", target.code, value.code));
            self.reassigned.insert(variable.clone());
        } else {
            self.declare(variable, &value);
        }
        self.variable(variable)
    }

    fn variable(&self, name: &str) -> Result<Value, String> {
        let found = self.variables.iter().rfind(|(known, _)| known == name);
        found.map(|(_, value)| value.clone()).ok_or_else(|| format!("the variable `{name}` is not declared"))
    }

    fn pipeline(&mut self, pipe: &PipeNode, dot: &Value) -> Result<Value, String> {
        let mut result: Option<Value> = None;
        for command in &pipe.commands {
            let Some((first, rest)) = command.args.split_first() else { continue };
            let mut arguments = Vec::new();
            let mut length = 0;
            for argument in rest {
                let value = self.expression(argument, &[], dot)?;
                length += value.code.len();
                check_length(length)?;
                arguments.push(value);
            }
            arguments.extend(result);
            result = Some(self.expression(first, &arguments, dot)?);
        }
        result.ok_or_else(|| "an action is empty".to_owned())
    }

    fn expression(&mut self, expression: &Expr, arguments: &[Value], dot: &Value) -> Result<Value, String> {
        self.step()?;
        let (mut value, path): (Value, &[SmolStr]) = match expression {
            Expr::Identifier(_, name) => {
                let result = self.function(name, arguments)?;
                return check_length(result.code.len()).map(|()| result);
            }
            Expr::Dot(_) => (dot.clone(), &[]),
            Expr::Field(_, path) => (dot.clone(), path),
            Expr::Variable(_, name, path) => (self.variable(name)?, path),
            Expr::Chain(_, inner, path) => (self.expression(inner, &[], dot)?, path),
            Expr::Pipe(_, pipe) => (self.pipeline(pipe, dot)?, &[]),
            Expr::String(_, text) => (Value::text(text), &[]),
            Expr::Number(_, number) => (Value::atom(decimal(*number), Kind::Number), &[]),
            Expr::Bool(_, value) => (Value::atom(value.to_string(), Kind::Bool), &[]),
            Expr::Nil(_) => return Err("`nil` is not supported".to_owned()),
        };
        if path.is_empty() && !arguments.is_empty() {
            return Err(format!("{} is called like a function", value.kind.name()));
        }
        for (index, name) in path.iter().enumerate() {
            let arguments = if index + 1 == path.len() { arguments } else { &[] };
            value = self.field(&value, name, arguments)?;
            check_length(value.code.len())?;
        }
        Ok(value)
    }

    fn function(&mut self, name: &str, arguments: &[Value]) -> Result<Value, String> {
        match (name, arguments) {
            // The sink escapes each value, so this would escape it twice.
            ("html", [value]) if self.templates.is_html => return value.printed(),
            ("safeHtml", [Value { literal: None, .. }]) if self.templates.is_html => {
                self.differences.insert(Difference::SafeHtml);
            }
            _ => {}
        }
        functions::translate(name, arguments)
    }

    fn field(&mut self, of: &Value, name: &str, arguments: &[Value]) -> Result<Value, String> {
        self.differences.extend(match (&of.kind, name) {
            (Kind::Data, "ExternalURL") => Some(Difference::ExternalUrl),
            (Kind::Time(_), "Local") => Some(Difference::LocalTime),
            _ => None,
        });
        fields::translate(of, name, arguments, self.templates)
    }
}

fn decimal(number: Number) -> String {
    match number {
        Number::Int(number) => number.to_string(),
        Number::Uint(number) => number.to_string(),
        Number::Float(number) => number.to_string(),
    }
}
