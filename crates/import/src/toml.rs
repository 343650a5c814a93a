//! Writes TOML with comments.

use crate::error::{ImportError, ImportErrorKind, Result};

/// The largest configuration file that the agent accepts, in bytes.
const MAX_OUTPUT: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct Toml {
    pub(crate) text: String,
}

impl Toml {
    pub(crate) fn comment(&mut self, text: &str) {
        self.text.extend([format!("# {}", printable(text)).trim_end(), "\n"]);
    }

    /// Starts a table, with a comment above it.
    pub(crate) fn table(&mut self, header: &str, comment: &str) -> Result<()> {
        self.text.push('\n');
        self.comment(comment);
        self.text.extend([header, "\n"]);
        self.check_size()
    }

    /// Writes a value that is already in TOML syntax.
    pub(crate) fn raw(&mut self, key: &str, value: &str) {
        self.text.extend([key, " = ", value, "\n"]);
    }

    pub(crate) fn string(&mut self, key: &str, value: &str) {
        self.raw(key, &quote(value));
    }

    /// Writes an entry of the map `key`, with a value that is already in TOML syntax.
    pub(crate) fn entry(&mut self, key: &str, name: &str, value: &str) {
        self.raw(&format!("{key}.{}", quote(name)), value);
    }

    pub(crate) fn list(&mut self, key: &str, values: &[impl AsRef<str>]) {
        let values: Vec<String> = values.iter().map(|value| quote(value.as_ref())).collect();
        let line = format!("[{}]", values.join(", "));
        self.raw(key, &if line.len() <= 100 { line } else { format!("[\n  {},\n]", values.join(",\n  ")) });
    }

    pub(crate) fn append(&mut self, other: &Self) -> Result<()> {
        self.text.push_str(&other.text);
        self.check_size()
    }

    pub(crate) fn commented_out(&self) -> Self {
        Self {
            text: self.text.lines().flat_map(|line| [if line.is_empty() { "" } else { "# " }, line, "\n"]).collect(),
        }
    }

    fn check_size(&self) -> Result<()> {
        if self.text.len() > MAX_OUTPUT {
            let message = "the converted file exceeds the limit of 4 MiB; combine or remove some routes";
            return Err(ImportError::new(ImportErrorKind::Limit, message));
        }
        Ok(())
    }
}

pub(crate) fn quote(text: &str) -> String {
    if text.contains(['"', '\\']) && !text.contains('\'') && !text.contains(is_hidden) {
        return format!("'{text}'");
    }
    format!("\"{}\"", printable(&text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")))
}

/// Escapes the characters that could end a comment or control a terminal.
pub(crate) fn printable(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        if is_hidden(letter) {
            escaped.extend(["\\u", &format!("{:04X}", u32::from(letter))]);
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

fn is_hidden(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202E}' | '\u{2066}'..='\u{2069}')
}
