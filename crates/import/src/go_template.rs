//! Translates the Go templates of Alertmanager to Jinja.
//!
//! Alertmanager's data has a fixed shape, so the type of each expression is known without running the template.

mod built_in;
mod fields;
mod functions;
mod layout;
mod output;
mod printf;
#[cfg(test)]
mod tests;
mod translator;
mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use gotmpl::parse::{DefineNode, ListNode, Parser};
use tidegate_template::Templates;

use self::built_in::BuiltIn;
use crate::MAX_SIZE;

/// The most `else if` and `else with` in a text. The parser recurses for each, and its depth limit does not count them.
const MAX_BRANCHES: usize = 100;

/// Named templates.
type Definitions = BTreeMap<String, Rc<ListNode>>;

/// The template files of a configuration.
#[derive(Debug, Clone, Default)]
pub(crate) struct GoTemplates {
    definitions: Rc<Definitions>,
    receiver: Option<String>,
    /// Whether `.Alerts` has only the firing alerts, as without `send_resolved`.
    hides_resolved: bool,
    /// Whether the result is HTML, in which the sink escapes each value.
    is_html: bool,
}

/// A translated template.
#[derive(Debug)]
pub(crate) struct Translation {
    pub(crate) jinja: String,
    pub(crate) differences: BTreeSet<Difference>,
}

/// A construct whose result differs from that in Alertmanager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Difference {
    ExternalUrl,
    LocalTime,
    SafeHtml,
}

impl Difference {
    pub(crate) fn message(self) -> &'static str {
        match self {
            Self::ExternalUrl => {
                "`.ExternalURL` is empty until you set `external_url` in [status]. Links to Alertmanager's pages no \
                 longer work."
            }
            Self::LocalTime => {
                "`.Local` times are in UTC. For another zone, add it to `datetimeformat`, such as tz=\"Asia/Shanghai\"."
            }
            Self::SafeHtml => {
                "Values with `safeHtml` are escaped, so their tags show as text. If you trust them, add the filter `safe`."
            }
        }
    }
}

impl GoTemplates {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Adds the definitions of a file. They replace earlier ones with the same name.
    pub(crate) fn add_file(&mut self, text: &str) -> Result<(), String> {
        let (_, definitions) = parse(text)?;
        self.define(definitions);
        Ok(())
    }

    /// Returns the same templates with the `.Receiver` and the `.Alerts` of a destination.
    pub(crate) fn for_receiver(&self, name: &str, sends_resolved: bool) -> Self {
        Self { receiver: Some(name.to_owned()), hides_resolved: !sends_resolved, ..self.clone() }
    }

    /// Returns the same templates for the HTML of an e-mail.
    pub(crate) fn for_html(&self) -> Self {
        Self { is_html: true, ..self.clone() }
    }

    /// Returns whether a file defines a template, or the built-in one that it stands for, such as `__subject`.
    pub(crate) fn defines(&self, name: &str) -> bool {
        self.definitions.contains_key(name)
            || matches!(built_in::find(name, self.common_labels()), Some(BuiltIn::Alias(other)) if self.defines(other))
    }

    /// Returns a valid Jinja template with the same result, or the reason why there is none.
    pub(crate) fn translate(&self, text: &str) -> Result<Translation, String> {
        let (body, definitions) = parse(text)?;
        let mut templates = self.clone();
        templates.define(definitions);
        let translation = translator::translate(&templates, &body)?;
        Templates::new().with_cause(&*translation.jinja).map_err(|error| {
            let error = error.to_string();
            format!("its translation is invalid: {}", error.split_once(": ").map_or(&*error, |(_, cause)| cause))
        })?;
        Ok(translation)
    }

    /// Returns the variable for `.CommonLabels`: the labels that `.Alerts` share.
    fn common_labels(&self) -> &'static str {
        if self.hides_resolved { "firing_labels" } else { "labels" }
    }

    fn define(&mut self, definitions: Vec<DefineNode>) {
        for DefineNode { name, body, .. } in definitions {
            // As in Go, an empty definition replaces no other.
            if !body.is_empty_tree() || !self.definitions.contains_key(name.as_str()) {
                Rc::make_mut(&mut self.definitions).insert(name.to_string(), Rc::new(body));
            }
        }
    }
}

fn parse(text: &str) -> Result<(ListNode, Vec<DefineNode>), String> {
    if text.len() > MAX_SIZE {
        return Err("it is larger than the limit of 1 MiB".to_owned());
    }
    let continues = |after: &&str| ["if", "with"].iter().any(|keyword| after.trim_start().starts_with(keyword));
    if text.split("else").skip(1).filter(continues).count() > MAX_BRANCHES {
        return Err(format!("it has more than {MAX_BRANCHES} `else if` branches"));
    }
    Parser::new(text, "{{", "}}").and_then(Parser::parse).map_err(|error| format!("invalid Go template: {error}"))
}
