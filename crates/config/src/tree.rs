//! The parsed file, with the byte range of each key and value.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::keys::OVERRIDE;

/// A range of bytes.
pub(crate) type Span = Range<usize>;

/// Equal tables have equal values, in any order.
#[derive(Debug, Clone, Default)]
pub(crate) struct Table {
    /// In the order of the file.
    pub(crate) entries: Vec<(Key, Node)>,
}

#[derive(Debug, Clone)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) span: Span,
}

/// Equal nodes have equal values, at any location.
#[derive(Debug, Clone)]
pub(crate) struct Node {
    pub(crate) span: Span,
    pub(crate) value: Value,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    /// Also a date or time without quotes.
    Text(String),
    Integer(i64),
    /// A number that exceeds 64 bits.
    Huge,
    Float(f64),
    Flag(bool),
    List(Vec<Node>),
    Table(Table),
}

impl PartialEq for Table {
    fn eq(&self, other: &Self) -> bool {
        let others: HashMap<&String, &Node> = other.entries.iter().map(|(key, node)| (&key.name, node)).collect();
        let has_equal = |(key, node): &(Key, Node)| others.get(&key.name) == Some(&node);
        self.entries.len() == other.entries.len() && self.entries.iter().all(has_equal)
    }
}

impl PartialEq for Node {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl Node {
    /// Returns a hash of a detector's table without its texts. It is saved, so it must never change.
    pub(crate) fn fingerprint(&self) -> u32 {
        self.hash_without(&["remedy", "summary"])
    }

    fn hash_without(&self, texts: &[&str]) -> u32 {
        let text = match &self.value {
            Value::List(items) => {
                format!("{:?}", items.iter().map(|item| item.hash_without(texts)).collect::<Vec<_>>())
            }
            Value::Table(table) => {
                let settings = table.entries.iter().filter(|(key, _)| !texts.contains(&&*key.name));
                // In other tables, such as `labels`, these names are the user's.
                let entries = settings
                    .map(|(key, node)| (&key.name, node.hash_without(if key.name == OVERRIDE { texts } else { &[] })));
                format!("{:?}", entries.collect::<BTreeMap<_, _>>())
            }
            other => format!("{other:?}"),
        };
        // FNV-1a.
        text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
    }
}

impl Table {
    pub(crate) fn new(table: DeTable<'_>) -> Self {
        let entry = |(key, value): (Spanned<_>, Spanned<DeValue<'_>>)| {
            let key = Key { span: key.span(), name: String::from(key.into_inner()) };
            let mut node = Node::new(value);
            if node.span.is_empty() {
                node.span = key.span.clone(); // a table without a header, from dotted keys
            }
            (key, node)
        };
        let mut entries: Vec<_> = table.into_iter().map(entry).collect();
        entries.sort_by_key(|(key, _)| key.span.start);
        Self { entries }
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Node> {
        self.entry(name).map(|(_, node)| node)
    }

    pub(crate) fn entry(&self, name: &str) -> Option<&(Key, Node)> {
        self.entries.iter().find(|(key, _)| key.name == name)
    }

    /// Returns the value at a path such as `open.above` or `consumer.0.name`.
    pub(crate) fn find(&self, path: &str) -> Option<&Node> {
        let (name, rest) = path.split_once('.').map_or((path, None), |(name, rest)| (name, Some(rest)));
        match (self.get(name)?, rest) {
            (node, None) => Some(node),
            (Node { value: Value::Table(table), .. }, Some(rest)) => table.find(rest),
            (Node { value: Value::List(items), .. }, Some(rest)) => {
                let (index, rest) = rest.split_once('.')?;
                let Value::Table(table) = &items.get(index.parse::<usize>().ok()?)?.value else { return None };
                table.find(rest)
            }
            _ => None,
        }
    }

    /// Calls `visit` for each key, and for each value that is not a list or table.
    pub(crate) fn walk(&self, visit: &mut impl FnMut(&Span, Option<&Value>)) {
        for (key, node) in &self.entries {
            visit(&key.span, None);
            node.walk(visit);
        }
    }
}

impl Node {
    fn new(value: Spanned<DeValue<'_>>) -> Self {
        let span = value.span();
        let value = match value.into_inner() {
            DeValue::String(text) => Value::Text(text.into_owned()),
            DeValue::Integer(number) => {
                i64::from_str_radix(number.as_str(), number.radix()).map_or(Value::Huge, Value::Integer)
            }
            DeValue::Float(number) => number.as_str().parse().map_or(Value::Huge, Value::Float),
            DeValue::Boolean(flag) => Value::Flag(flag),
            DeValue::Datetime(time) => Value::Text(time.to_string()),
            DeValue::Array(list) => Value::List(Self::list(list)),
            DeValue::Table(table) => Value::Table(Table::new(table)),
        };
        Self { span, value }
    }

    fn list(list: DeArray<'_>) -> Vec<Self> {
        list.into_iter().map(Self::new).collect()
    }

    fn walk(&self, visit: &mut impl FnMut(&Span, Option<&Value>)) {
        match &self.value {
            Value::List(nodes) => nodes.iter().for_each(|node| node.walk(visit)),
            Value::Table(table) => table.walk(visit),
            value => visit(&self.span, Some(value)),
        }
    }

    /// Returns an identifier that is unique in the tree.
    pub(crate) fn id(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }
}

impl Value {
    /// Returns the type in words, for messages.
    pub(crate) fn noun(&self) -> &'static str {
        match self {
            Self::Text(_) => "text",
            Self::Integer(_) => "a whole number",
            Self::Huge => "a number that is too large",
            Self::Float(_) => "a number",
            Self::Flag(true) => "true",
            Self::Flag(false) => "false",
            Self::List(_) => "a list",
            Self::Table(_) => "a table",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(text: &str) -> u32 {
        let table = Table::new(DeTable::parse(text).expect("valid").into_inner());
        Node { span: 0..0, value: Value::Table(table) }.fingerprint()
    }

    /// It is a hash of `Debug` output, so it depends on the names of the variants and on the standard library.
    #[test]
    fn the_saved_fingerprint_never_changes() {
        let tables = [
            "",
            r#"match = "queue=\"größe\"\t'\\""#,
            "count = -3",
            "count = 99999999999999999999",
            "above = [0.5, 80.0, 1e21, 1e-7]",
            "enabled = true",
            "open = { for = '5m', above = 80 }\noverride = [{ match = 'a', severity = 'error' }]",
        ];
        let expected = ["5465b825", "be56f72f", "caf8c72b", "ad5050af", "e61eeacc", "9084e207", "eb0f5207"];
        assert_eq!(tables.map(|table| format!("{:08x}", hash(table))), expected);
    }

    #[test]
    fn fingerprint_ignores_only_texts() {
        assert_eq!(hash(""), hash("remedy = 'a'\nsummary = 'b'"));
        for (form, is_text) in [
            ("override = [{ remedy = 'X' }]", true),
            ("override = [{ severity = 'X' }]", false),
            ("labels = { summary = 'X' }", false),
            ("severity = 'X'", false),
        ] {
            assert_eq!(hash(form) == hash(&form.replace('X', "Y")), is_text, "{form}");
        }
    }
}
