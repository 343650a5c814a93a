//! Parses YAML into a tree, with aliases and merge keys expanded.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

use crate::blanks;
use crate::error::ImportErrorKind::{Limit, Syntax};
use crate::error::{ImportError, Result, excerpt};

/// Limits the recursion of all functions that walk the tree.
const MAX_DEPTH: usize = 64;
/// The most bytes copied for anchors and aliases. Nested aliases grow exponentially.
const MAX_COPIED: usize = 16 << 20;

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) line: usize,
    pub(crate) value: Value,
    /// Whether the conversion has used the key of this value.
    pub(crate) is_used: Cell<bool>,
}

#[derive(Clone)]
pub(crate) enum Value {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(Vec<(String, Node)>),
}

pub(crate) fn parse(text: &str) -> Result<Node> {
    let mut reader = Reader { parser: Parser::new_from_str(text), anchors: BTreeMap::new(), copied: 0 };
    let root = reader.node(0)?;
    let root = root.ok_or_else(|| ImportError::new(Syntax, "the file is empty; expected `route` and `receivers`"))?;
    while let Some(other) = reader.node(0)? {
        if !matches!(other.value, Value::Null) {
            return Err(ImportError::at(Syntax, other.line, "found a second YAML document; expected only one"));
        }
    }
    Ok(root)
}

/// Returns a key for use in a message. After a typing error, as in `{api_key:abc}`, the end of a key can be a secret.
pub(crate) fn key_name(key: &str) -> String {
    let parts = key.split_once([':', '=', ' ']);
    parts.map_or_else(|| excerpt(key), |(name, _)| format!("{}…", excerpt(name)))
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    copied: usize,
}

impl<'a> Reader<'a> {
    fn event(&mut self) -> Result<(Event<'a>, usize)> {
        for event in &mut self.parser {
            let (event, span) = event.map_err(|error| {
                // Alertmanager accepts continuation lines with less indentation than YAML requires.
                let is_shallow = error.info().starts_with("invalid indentation");
                let hint = if is_shallow { "; indent all lines of a value further than its key" } else { "" };
                ImportError::at(Syntax, error.marker().line(), &format!("invalid YAML: {}{hint}", error.info()))
            })?;
            if !matches!(event, Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd) {
                return Ok((event, span.start.line()));
            }
        }
        Ok((Event::StreamEnd, 0))
    }

    /// Returns the next node, or `None` at the end of a list, a map or the file.
    fn node(&mut self, depth: usize) -> Result<Option<Node>> {
        let (event, line) = self.event()?;
        check_depth(depth, line)?;
        let (value, anchor) = match event {
            Event::Scalar(text, ScalarStyle::Plain, anchor, None)
                if matches!(&*text, "" | "~" | "null" | "Null" | "NULL") =>
            {
                (Value::Null, anchor)
            }
            Event::Scalar(text, _, anchor, _) => (Value::Text(text.into_owned()), anchor),
            Event::SequenceStart(anchor, _) => {
                let items = std::iter::from_fn(|| self.node(depth + 1).transpose());
                (Value::List(items.collect::<Result<_>>()?), anchor)
            }
            Event::MappingStart(anchor, _) => (self.map(depth + 1)?, anchor),
            Event::Alias(anchor) => {
                let cycle = || ImportError::at(Syntax, line, "found an alias inside its own anchor; move it outside");
                let node = self.anchors.get(&anchor).ok_or_else(cycle)?;
                count_copy(node, depth, line, &mut self.copied)?;
                return Ok(Some(node.clone()));
            }
            _ => return Ok(None),
        };
        let node = Node { line, value, is_used: Cell::new(false) };
        if anchor != 0 {
            count_copy(&node, depth, line, &mut self.copied)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn map(&mut self, depth: usize) -> Result<Value> {
        let (mut entries, mut merged, mut keys) = (Vec::new(), Vec::new(), BTreeSet::new());
        while let Some(Node { line, value: key, .. }) = self.node(depth)? {
            let (Value::Text(key), Some(node)) = (key, self.node(depth)?) else {
                let message = "found a key that is not text; put values that start with `{{` in quotes";
                return Err(ImportError::at(Syntax, line, message));
            };
            if key.starts_with(blanks::is_special) || key.ends_with(blanks::is_special) {
                return Err(ImportError::at(Syntax, line, "found a special blank next to a key; use ordinary spaces"));
            }
            if key == "<<" {
                merge(node, &mut merged)?;
            } else if keys.insert(key.clone()) {
                entries.push((key, node));
            } else {
                return Err(ImportError::at(Syntax, line, &format!("found `{}` twice; remove one", key_name(&key))));
            }
        }
        entries.extend(merged.into_iter().filter(|(key, _)| keys.insert(key.clone())));
        Ok(Value::Map(entries))
    }
}

fn merge(node: Node, merged: &mut Vec<(String, Node)>) -> Result<()> {
    match node.value {
        Value::Map(entries) => merged.extend(entries),
        Value::List(items) => items.into_iter().try_for_each(|item| merge(item, merged))?,
        _ => return Err(ImportError::at(Syntax, node.line, "found a single value for `<<`; expected a map")),
    }
    Ok(())
}

fn check_depth(depth: usize, line: usize) -> Result<()> {
    if depth > MAX_DEPTH {
        return Err(ImportError::at(Limit, line, &format!("the nesting exceeds the limit of {MAX_DEPTH} levels")));
    }
    Ok(())
}

fn count_copy(node: &Node, depth: usize, line: usize, copied: &mut usize) -> Result<()> {
    check_depth(depth, line)?;
    *copied += size_of::<Node>();
    match &node.value {
        Value::Null => {}
        Value::Text(text) => *copied += text.len(),
        Value::List(items) => items.iter().try_for_each(|item| count_copy(item, depth + 1, line, copied))?,
        Value::Map(entries) => {
            for (key, value) in entries {
                *copied += key.len();
                count_copy(value, depth + 1, line, copied)?;
            }
        }
    }
    if *copied > MAX_COPIED {
        return Err(ImportError::at(Limit, line, "the expanded aliases exceed the limit of 16 MiB"));
    }
    Ok(())
}
