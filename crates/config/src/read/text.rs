//! Reads text, which is in quotes or in an environment variable: `{ env = "NAME" }`.

use std::borrow::Cow;
use std::env::VarError;

use tidegate_base::author::Author;

use super::{ReadError, Reader};
use crate::ConfigErrorKind;
use crate::report::Problem;
use crate::tree::{Node, Value};

/// The message omits the value, which may be a secret in place of its name.
pub(super) const INVALID_NAME: &str =
    "invalid name of an environment variable; use letters, digits and `_`, such as SLACK_TOKEN";

/// Returns the text of a node; `None` if it has another type.
pub(crate) fn text_of(node: &Node) -> Result<Option<Cow<'_, str>>, ReadError> {
    match (&node.value, variable(node).map(|name| &name.value)) {
        (Value::Text(text), _) => Ok(Some(text.into())),
        (_, Some(Value::Text(name))) => read_variable(name).map(|text| Some(text.into())),
        _ => Ok(None),
    }
}

/// Returns the name in `{ env = "NAME" }`.
fn variable(node: &Node) -> Option<&Node> {
    let Value::Table(table) = &node.value else { return None };
    if table.entries.len() == 1 { table.get("env") } else { None }
}

/// An empty variable is an error: it is usually a mistake of a script, and `state_dir = ""` would keep no state.
fn read_variable(name: &str) -> Result<String, ReadError> {
    if !is_variable(name) {
        return Err(ReadError::new(ConfigErrorKind::InvalidValue, INVALID_NAME));
    }
    if Author::current().is_other_user() {
        let message = format!("cannot read the environment variable {name}: {}", Author::current().refusal());
        return Err(ReadError::new(ConfigErrorKind::InvalidValue, message));
    }
    let problem = match std::env::var(name) {
        Ok(text) if !text.trim().is_empty() => return Ok(text.trim().to_owned()),
        Ok(_) => "is empty",
        Err(VarError::NotPresent) => "is not set",
        Err(VarError::NotUnicode(_)) => "is not UTF-8 text",
    };
    Err(ReadError::new(ConfigErrorKind::Missing, format!("the environment variable {name} {problem}")))
}

pub(super) fn is_variable(name: &str) -> bool {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    !name.is_empty() && !name.starts_with(|letter: char| letter.is_ascii_digit()) && name.chars().all(plain)
}

/// Returns the name of a variable that a shell would expand: `${NAME}` anywhere, or `$NAME` as the whole text.
fn shell_variable(text: &str) -> Option<&str> {
    let mut braced = text.split("${").skip(1).filter_map(|rest| Some(rest.split_once(['}', ':'])?.0));
    let bare = text.strip_prefix('$').filter(|name| !name.contains(char::is_lowercase));
    braced.find(|name| is_variable(name)).or(bare.filter(|name| is_variable(name)))
}

impl<'a> Reader<'a> {
    /// Returns the text of the value; `None` if it has another type.
    pub(super) fn text(self) -> Result<Option<Cow<'a, str>>, ReadError> {
        // A secret in place of the name must not be printed.
        let name = variable(self.node).filter(|name| matches!(&name.value, Value::Text(name) if is_variable(name)));
        if let Some(name) = name {
            self.scope.report.mark_public(&name.span);
        }
        self.refuse_template()?;
        text_of(self.node)
    }

    /// Fails if a tenant's text has the tags of a template. Secrets can have any characters, and are not read here.
    pub(super) fn refuse_template(self) -> Result<(), ReadError> {
        match &self.node.value {
            Value::Text(text) if self.scope.report.document.is_untrusted && tidegate_template::has_tags(text) => {
                let message = "a template is not allowed; remove `{{`, `{%` and `{#`";
                Err(ReadError::new(ConfigErrorKind::InvalidValue, message))
            }
            _ => Ok(()),
        }
    }

    /// Warns about public text that looks like a variable of a shell.
    pub(super) fn check_expansion(self) {
        let Value::Text(text) = &self.node.value else { return };
        // Paths that are read as text expand it themselves.
        let text = text.strip_prefix("${HOME}").or(text.strip_prefix("$HOME")).unwrap_or(text);
        let Some(name) = shell_variable(text) else { return };
        if !self.scope.report.is_public(&self.node.span, text) {
            return;
        }
        let message = format!(
            "variables in quotes are not expanded; to read {name}, write {{ env = \"{name}\" }} as the whole value"
        );
        self.scope.report.warn(Problem::new(ConfigErrorKind::InvalidValue, &self.node.span, message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_variables_but_not_templates_or_patterns() {
        for text in ["${CLUSTER}", "$CLUSTER", "eu-${CLUSTER}-1", "${CLUSTER:-orders}", "${{ a }} ${CLUSTER}"] {
            assert_eq!(shell_variable(text), Some("CLUSTER"), "{text}");
        }
        for text in ["", "$", "${}", "$5", "$all", "$ce-orders", "^a$", "${{ price }}", "${CLUSTER"] {
            assert_eq!(shell_variable(text), None, "{text}");
        }
    }
}
