//! Settings whose values depend on the event, such as the channel or the priority.

use std::collections::BTreeMap;
use std::ops::Range;

type Table = BTreeMap<String, String>;

/// A key of an integration and its routes whose value is a template.
///
/// A sink [declares](crate::Registration::with_field) it, and [receives](crate::Sink::deliver_with_fields) the rendered
/// value with each issue and notification.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    #[doc(hidden)]
    pub key: &'static str,
    #[doc(hidden)]
    pub shape: Shape,
    /// The valid values, for error messages.
    #[doc(hidden)]
    pub expected: &'static str,
    #[doc(hidden)]
    pub is_setting: bool,
    #[doc(hidden)]
    pub selects_recipients: bool,
}

/// The type of a [`Field`].
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum Shape {
    Text { is_valid: fn(&str) -> bool },
    List,
    Map,
    Tables { is_valid: fn(&Table) -> bool },
    Mentions { find: fn(&str) -> Vec<Range<usize>> },
}

impl Field {
    /// Declares a text.
    pub fn text(key: &'static str) -> Self {
        Self::checked_text(key, "", |_| true)
    }

    /// Declares a text with a fixed form. `expected` describes it, such as `one of P1 to P5`.
    pub fn checked_text(key: &'static str, expected: &'static str, is_valid: fn(&str) -> bool) -> Self {
        Self::new(key, expected, Shape::Text { is_valid })
    }

    /// Declares a list of texts.
    pub fn list(key: &'static str) -> Self {
        Self::new(key, "", Shape::List)
    }

    /// Declares a table of texts with any keys.
    pub fn map(key: &'static str) -> Self {
        Self::new(key, "", Shape::Map)
    }

    /// Declares a list of tables of texts. `is_valid` checks each table, both before and after it is rendered.
    pub fn tables(key: &'static str, expected: &'static str, is_valid: fn(&Table) -> bool) -> Self {
        Self::new(key, expected, Shape::Tables { is_valid })
    }

    /// Declares the mentions of a chat: a template, or a table of templates by severity.
    ///
    /// `find` returns the byte ranges of the mentions in a text, in order. The value is a [list](FieldValues::list) of the
    /// mentions that are written in this template or in those of the texts. A variable cannot add one.
    pub fn mentions(key: &'static str, expected: &'static str, find: fn(&str) -> Vec<Range<usize>>) -> Self {
        Self::new(key, expected, Shape::Mentions { find })
    }

    /// Also passes the integration's template to the settings of the sink, which must have this key.
    pub fn with_setting(mut self) -> Self {
        self.is_setting = true;
        self
    }

    /// Declares that the value decides who is notified. If it differs between issues, the integration has no storm limit by
    /// default, because its one digest would not reach the recipients of the issues in it.
    pub fn for_recipients(mut self) -> Self {
        self.selects_recipients = true;
        self
    }

    fn new(key: &'static str, expected: &'static str, shape: Shape) -> Self {
        Self { key, shape, expected, is_setting: false, selects_recipients: false }
    }
}

/// The values of the [`Field`]s for one event. A field that is not set, is empty or has failed has no value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FieldValues {
    values: BTreeMap<&'static str, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Value {
    Text(String),
    List(Vec<String>),
    Map(Table),
    Tables(Vec<Table>),
}

impl FieldValues {
    /// Creates a set without values.
    pub const fn new() -> Self {
        Self { values: BTreeMap::new() }
    }

    /// Sets a text.
    pub fn with_text(self, key: &'static str, text: impl Into<String>) -> Self {
        self.with(key, Value::Text(text.into()))
    }

    /// Sets a list.
    pub fn with_list(self, key: &'static str, texts: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.with(key, Value::List(texts.into_iter().map(Into::into).collect()))
    }

    /// Sets a table.
    pub fn with_map(self, key: &'static str, map: BTreeMap<String, String>) -> Self {
        self.with(key, Value::Map(map))
    }

    /// Sets a list of tables.
    pub fn with_tables(self, key: &'static str, tables: Vec<BTreeMap<String, String>>) -> Self {
        self.with(key, Value::Tables(tables))
    }

    /// Returns a text.
    pub fn text(&self, key: &str) -> Option<&str> {
        if let Some(Value::Text(text)) = self.values.get(key) { Some(text) } else { None }
    }

    /// Returns the items of a list.
    pub fn list(&self, key: &str) -> &[String] {
        if let Some(Value::List(texts)) = self.values.get(key) { texts } else { &[] }
    }

    /// Returns the entries of a table.
    pub fn map(&self, key: &str) -> &BTreeMap<String, String> {
        static EMPTY: Table = Table::new();
        if let Some(Value::Map(map)) = self.values.get(key) { map } else { &EMPTY }
    }

    /// Returns the items of a list of tables.
    pub fn tables(&self, key: &str) -> &[BTreeMap<String, String>] {
        if let Some(Value::Tables(tables)) = self.values.get(key) { tables } else { &[] }
    }

    fn with(mut self, key: &'static str, value: Value) -> Self {
        self.values.insert(key, value);
        self
    }
}
