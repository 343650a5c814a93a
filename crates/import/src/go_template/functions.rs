//! Translates the functions of Go and of Alertmanager.

use super::fields::ONLY_FIRING;
use super::value::{Kind, Level, Value, operands};
use super::{layout, printf};

const HTML_ESCAPES: [(&str, &str); 5] = [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\"", "&#34;"), ("'", "&#39;")];

pub(super) fn translate(name: &str, arguments: &[Value]) -> Result<Value, String> {
    let kinds: Vec<&Kind> = arguments.iter().map(|argument| &argument.kind).collect();
    let found = match (name, arguments) {
        ("and" | "or", [_, ..]) => Some(logic(name, arguments)),
        ("not", [value]) => {
            Some(Value::new(format!("not {}", value.whole().operand(Level::Filter)), Kind::Bool, Level::Logic))
        }
        ("eq" | "ne" | "lt" | "le" | "gt" | "ge", [left, others @ ..]) => compare(name, left, others),
        ("len", [value]) => length(value),
        ("index", [value, keys @ ..]) => keys.iter().try_fold(value.clone(), |value, key| index(&value, key)),
        ("slice", [value, bounds @ ..]) => slice(value, bounds),
        ("print", _) => Some(print(arguments, |left, right| left != &Kind::Text && right != &Kind::Text)?),
        ("println", _) => Some(Value::concat(vec![print(arguments, |_, _| true)?, Value::text("\n")])),
        ("printf", [Value { literal: Some(format), .. }, rest @ ..]) => Some(printf::translate(format, rest)?),
        // Without arguments, the format is only a text.
        ("printf" | "safeHtml" | "safeUrl", [text]) => Some(text.printed()?),
        ("urlquery", [value]) => Some(value.printed()?.filter("urlquery", Kind::Text)),
        ("html", [value]) => Some(value.printed()?.replace(&HTML_ESCAPES)),
        ("join", [separator, list @ Value { kind: Kind::Texts, .. }]) => {
            Some(list.filter(&format!("join({})", separator.code), Kind::Text))
        }
        ("date", [Value { literal: Some(text), .. }, time]) => Some(layout::format(time, text)?),
        ("tz", [zone, time @ Value { kind: Kind::Time(_), .. }]) => {
            let mut local = time.clone();
            local.kind = Kind::Time((zone.literal.as_deref() != Some("UTC")).then(|| zone.code.clone()));
            Some(local)
        }
        ("toJson", [value @ Value { kind: Kind::Text | Kind::Texts | Kind::Labels | Kind::Annotations, .. }]) => {
            Some(value.whole().filter("tojson", Kind::Text))
        }
        _ if kinds.iter().all(|kind| **kind == Kind::Text) => of_texts(name, arguments),
        _ => None,
    };
    found.ok_or_else(|| {
        let kinds: Vec<&str> = kinds.iter().take(4).map(|kind| kind.name()).collect();
        let arguments = if kinds.is_empty() { String::new() } else { format!(" for {}", kinds.join(" and ")) };
        format!("the function `{name}` is not supported{arguments}")
    })
}

fn of_texts(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("toUpper", [text]) => text.filter("upper", Kind::Text),
        ("toLower", [text]) => text.filter("lower", Kind::Text),
        ("title", [text]) => text.filter("title", Kind::Text),
        ("trimSpace", [text]) => text.filter("trim", Kind::Text),
        ("match", [pattern, text]) => {
            let code = format!("{} is matching({})", text.operand(Level::Atom), pattern.code);
            Value::new(code, Kind::Bool, Level::Comparison)
        }
        ("reReplaceAll", [pattern, replacement, text]) => {
            text.filter(&format!("regex_replace({}, {})", pattern.code, replacement.code), Kind::Text)
        }
        ("stringSlice" | "list", _) => Value::atom(list(arguments), Kind::Texts),
        _ => return None,
    })
}

fn list(items: &[Value]) -> String {
    format!("[{}]", operands(items, Level::Logic).join(", "))
}

fn logic(operator: &str, arguments: &[Value]) -> Value {
    let values: Vec<Value> = arguments.iter().map(Value::whole).collect();
    let first = values.first().map(|value| &value.kind);
    let kind = first.filter(|kind| values.iter().all(|value| value.kind == **kind));
    let code = operands(&values, Level::Comparison).join(&format!(" {operator} "));
    Value::new(code, kind.cloned().unwrap_or(Kind::Mixed), Level::Logic)
}

fn compare(name: &str, left: &Value, others: &[Value]) -> Option<Value> {
    let is_simple = matches!(left.kind, Kind::Text | Kind::Number | Kind::Bool);
    if !is_simple || others.iter().any(|other| other.kind != left.kind) {
        return None;
    }
    let right = match (name, others) {
        ("eq", [_, _, ..]) => format!("in {}", list(others)),
        (_, [right]) => {
            let operators = [("eq", "=="), ("ne", "!="), ("lt", "<"), ("le", "<="), ("gt", ">"), ("ge", ">=")];
            let (_, operator) = operators.into_iter().find(|(function, _)| *function == name)?;
            format!("{operator} {}", right.operand(Level::Arithmetic))
        }
        _ => return None,
    };
    Some(Value::new(format!("{} {right}", left.operand(Level::Arithmetic)), Kind::Bool, Level::Comparison))
}

fn length(value: &Value) -> Option<Value> {
    match (&value.kind, value.code.as_str()) {
        // A large group lists only some of its alerts, but `firing` counts all.
        (Kind::Alerts, "firing_alerts") => Some(Value::atom("firing", Kind::Number)),
        (Kind::Alerts, ONLY_FIRING) => Some(Value::atom("(firing or alerts | length)", Kind::Number)),
        (Kind::Alerts, "alerts") => {
            Some(Value::new("firing + resolved_alerts | length", Kind::Number, Level::Arithmetic))
        }
        (Kind::Alerts | Kind::Labels | Kind::Annotations | Kind::Pairs | Kind::Texts | Kind::Text, _) => {
            Some(value.whole().filter("length", Kind::Number))
        }
        _ => None,
    }
}

fn index(value: &Value, key: &Value) -> Option<Value> {
    match (&value.kind, &key.kind, &key.literal) {
        (Kind::Labels | Kind::Annotations, _, Some(name)) => Some(value.attribute(name, Kind::Text)),
        (Kind::Labels | Kind::Annotations, Kind::Text, None) => Some(value.subscript(&key.code, Kind::Text)),
        (list, Kind::Number, _) => Some(value.subscript(&key.code, list.item()?.0)),
        _ => None,
    }
}

fn slice(value: &Value, bounds: &[Value]) -> Option<Value> {
    let is_sequence = value.kind == Kind::Text || value.kind.item().is_some();
    if !is_sequence || bounds.iter().any(|bound| bound.kind != Kind::Number) {
        return None;
    }
    match bounds {
        [] => Some(value.clone()),
        [start] => Some(value.subscript(&format!("{}:", start.code), value.kind.clone())),
        [start, end] => Some(value.subscript(&format!("{}:{}", start.code, end.code), value.kind.clone())),
        _ => None,
    }
}

fn print(arguments: &[Value], has_space: impl Fn(&Kind, &Kind) -> bool) -> Result<Value, String> {
    let mut parts = Vec::new();
    let mut previous = None;
    for argument in arguments {
        if previous.is_some_and(|previous| has_space(previous, &argument.kind)) {
            parts.push(Value::text(" "));
        }
        parts.push(argument.printed()?);
        previous = Some(&argument.kind);
    }
    Ok(Value::concat(parts))
}
