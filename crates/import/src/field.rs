//! Typed access to the YAML tree. Reading a key marks it as used.

use std::collections::BTreeMap;

use crate::error::{ImportError, ImportErrorKind, Result, excerpt};
use crate::yaml::{Node, Value, key_name};

/// A value and its path, such as `route.routes[0].receiver`.
#[derive(Clone)]
pub(crate) struct Field<'a> {
    pub(crate) node: &'a Node,
    pub(crate) path: String,
}

impl<'a> Field<'a> {
    pub(crate) fn root(node: &'a Node) -> Self {
        Self { node, path: String::new() }
    }

    pub(crate) fn child(&self, key: &str, node: &'a Node) -> Self {
        let dot = if self.path.is_empty() { "" } else { "." };
        Self { node, path: format!("{}{dot}{}", self.path, key_name(key)) }
    }

    /// Returns the entries of a map, without marking them.
    pub(crate) fn entries(&self) -> Result<&'a [(String, Node)]> {
        match &self.node.value {
            Value::Map(entries) => Ok(entries),
            Value::Null => Ok(&[]),
            _ => Err(self.wrong_type("a map")),
        }
    }

    /// Returns the value of a key. As in Alertmanager, null and an empty text count as missing.
    pub(crate) fn get(&self, key: &str) -> Result<Option<Self>> {
        let Some((_, node)) = self.entries()?.iter().find(|(name, _)| name == key) else { return Ok(None) };
        node.is_used.set(true);
        Ok(match &node.value {
            Value::Null => None,
            Value::Text(text) if text.is_empty() => None,
            _ => Some(self.child(key, node)),
        })
    }

    pub(crate) fn require(&self, key: &str) -> Result<Self> {
        self.get(key)?.ok_or_else(|| self.error(&format!("the required key `{key}` is missing or empty")))
    }

    /// Converts the value of an optional key.
    pub(crate) fn read<T>(&self, key: &str, convert: impl FnOnce(&Self) -> Result<T>) -> Result<Option<T>> {
        self.get(key)?.as_ref().map(convert).transpose()
    }

    /// Returns the items of an optional list.
    pub(crate) fn list(&self, key: &str) -> Result<Vec<Self>> {
        Ok(self.read(key, Self::items)?.unwrap_or_default())
    }

    pub(crate) fn items(&self) -> Result<Vec<Self>> {
        let Value::List(items) = &self.node.value else { return Err(self.wrong_type("a list")) };
        Ok(items
            .iter()
            .enumerate()
            .map(|(index, node)| Self { node, path: format!("{}[{index}]", self.path) })
            .collect())
    }

    pub(crate) fn text(&self) -> Result<&'a str> {
        match &self.node.value {
            Value::Text(text) => Ok(text),
            Value::Null => Ok(""),
            _ => Err(self.wrong_type("text")),
        }
    }

    pub(crate) fn texts(&self) -> Result<Vec<&'a str>> {
        self.items()?.iter().map(Self::text).collect()
    }

    pub(crate) fn number<T: std::str::FromStr>(&self) -> Result<T> {
        self.text()?.parse().map_err(|_| self.invalid("a whole number"))
    }

    /// Reads a boolean of YAML 1.1, the version that Alertmanager uses.
    pub(crate) fn flag(&self) -> Result<bool> {
        match self.text()?.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(self.invalid("true or false")),
        }
    }

    /// Returns the definition that this value names.
    pub(crate) fn look_up<'b, T>(&self, noun: &str, defined: &'b BTreeMap<&str, T>) -> Result<&'b T> {
        defined.get(self.text()?).ok_or_else(|| {
            let names = defined.keys().copied().collect::<Vec<_>>().join(", ");
            let names = if names.is_empty() { "the file has none" } else { &names };
            self.invalid(&format!("the name of a {noun}: {}", excerpt(names)))
        })
    }

    /// Returns an error that shows the value, so it is not for secrets.
    pub(crate) fn invalid(&self, expected: &str) -> ImportError {
        self.error(&format!("found `{}`; expected {expected}", excerpt(self.text().unwrap_or_default())))
    }

    pub(crate) fn error(&self, message: &str) -> ImportError {
        let path = if self.path.is_empty() { "top level" } else { &self.path };
        ImportError::at(ImportErrorKind::Invalid, self.node.line, &format!("{path}: {message}"))
    }

    fn wrong_type(&self, expected: &str) -> ImportError {
        let found = match self.node.value {
            Value::Null => "no value",
            Value::Text(_) => "text",
            Value::List(_) => "a list",
            Value::Map(_) => "a map",
        };
        self.error(&format!("found {found}; expected {expected}"))
    }
}

/// Indexes definitions by their key `name`.
pub(crate) fn by_name<'a>(items: &[Field<'a>]) -> Result<BTreeMap<&'a str, Field<'a>>> {
    let mut named = BTreeMap::new();
    for item in items {
        let name = item.require("name")?;
        if let Some(first) = named.insert(name.text()?, item.clone()) {
            return Err(name.invalid(&format!("a unique name, but {} has the same", first.path)));
        }
    }
    Ok(named)
}
