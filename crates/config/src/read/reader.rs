use serde::de::value::StrDeserializer;
use serde::de::{Deserializer, Error as _, IntoDeserializer, Unexpected, Visitor};
use serde::forward_to_deserialize_any;
use tidegate_base::setting::marker::{PATH, SECRET, SECRET_OR_OTHER, SECRETS};

use super::access::{ListAccess, OneVariant, TableAccess};
use super::{Fault, MissingFrom, ReadError, Scope, secret};
use crate::ConfigErrorKind;
use crate::config_types::TEXT_OR_OTHER;
use crate::report::Problem;
use crate::suggestion::suggestion;
use crate::syntax::looks_secret;
use crate::tree::{Node, Table, Value};

/// A serde deserializer for one value of the tree.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(crate) scope: &'a Scope<'a>,
    pub(crate) node: &'a Node,
    /// The key of the value.
    pub(crate) key: Option<&'a str>,
    outermost: bool,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(scope: &'a Scope<'a>, node: &'a Node, key: Option<&'a str>) -> Self {
        Self { scope, node, key, outermost: key.is_none() }
    }

    pub(crate) fn inner(self, node: &'a Node, key: Option<&'a str>) -> Self {
        Self { node, key, outermost: false, ..self }
    }

    /// Locates an error at this value, unless it has a location.
    pub(crate) fn locate(self, error: ReadError) -> ReadError {
        if self.outermost && matches!(self.node.value, Value::Table(_)) {
            return error; // located at the header of the section
        }
        let scalar = !matches!(self.node.value, Value::Table(_) | Value::List(_));
        error.at(|| Fault::Value { span: self.node.span.clone(), scalar, skip: None })
    }

    /// Locates an error at this entry or element, which the next pass skips.
    pub(crate) fn locate_entry(self, error: ReadError) -> ReadError {
        let mut error = self.locate(error);
        if let Fault::Value { skip: skip @ None, .. } = &mut error.fault {
            *skip = Some(self.node.id());
            error.message = format!("{}: {}", self.label(), error.message);
        }
        error
    }

    /// Returns the key and its section in words, for messages.
    pub(crate) fn label(self) -> String {
        match self.key {
            Some(key) if !self.outermost => format!("`{key}` of {}", self.scope.label),
            _ => self.scope.label.to_owned(),
        }
    }

    pub(crate) fn keys(self, table: &'a Table) -> impl Iterator<Item = &'a (crate::tree::Key, Node)> {
        let hidden = if self.outermost { self.scope.hidden } else { &[] };
        table.entries.iter().filter(move |(key, _)| !hidden.contains(&key.name.as_str()))
    }

    fn mark_public(self) {
        if !self.key.is_some_and(looks_secret) {
            self.scope.report.mark_public(&self.node.span);
            self.check_expansion();
        }
    }

    fn visit_value<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.mark_public();
        self.refuse_template()?;
        match &self.node.value {
            Value::Text(text) => visitor.visit_str(text),
            Value::Integer(number) => visitor.visit_i64(*number),
            value @ Value::Huge => Err(ReadError::invalid_type(Unexpected::Other(value.noun()), &visitor)),
            Value::Float(number) => visitor.visit_f64(*number),
            Value::Flag(flag) => visitor.visit_bool(*flag),
            Value::List(nodes) => visitor.visit_seq(ListAccess::new(self, nodes)),
            Value::Table(table) => self.table(table, &[], visitor),
        }
    }

    fn table<V: Visitor<'a>>(self, table: &'a Table, fields: &[&str], visitor: V) -> Result<V::Value, ReadError> {
        let access = TableAccess::new(self, table, fields);
        visitor.visit_map(access).map_err(|mut error| {
            if let Fault::Missing { table: table @ None, .. } = &mut error.fault {
                let span = if self.outermost { self.scope.header } else { &self.node.span };
                *table = Some(MissingFrom { id: self.node.id(), span: span.clone(), label: self.label() });
            }
            error
        })
    }

    /// Records unknown keys.
    fn check_keys(self, table: &'a Table, fields: &'static [&'static str]) {
        for (key, _) in self.keys(table).filter(|(key, _)| !fields.contains(&key.name.as_str())) {
            if self.scope.report.is_full() && self.scope.failed.borrow().is_some() {
                break;
            }
            let common = if self.outermost { self.scope.hidden } else { &[] };
            let valid: Vec<&str> = fields.iter().chain(common).copied().collect();
            let suggestion = suggestion(&key.name, valid.iter().copied());
            let message = format!("unknown key `{}` in {}{suggestion}", key.name.escape_debug(), self.label());
            let help = if valid.is_empty() {
                "it has no keys".to_owned()
            } else {
                format!("valid keys: {}", valid.join(", "))
            };
            self.scope.record(Problem::new(ConfigErrorKind::UnknownKey, &key.span, message).with_help(help));
        }
    }
}

impl<'a> Deserializer<'a> for Reader<'a> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.visit_value(visitor).map_err(|error| self.locate(error))
    }

    /// Only types that ask for text get `{ env = "NAME" }` resolved. For others, it may be a map with the key `env`.
    fn deserialize_str<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.mark_public();
        let read = self.text().and_then(|text| match text {
            Some(text) => visitor.visit_str(&text),
            None => self.visit_value(visitor),
        });
        read.map_err(|error| self.locate(error))
    }

    fn deserialize_string<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(self, name: &'static str, visitor: V) -> Result<V::Value, ReadError> {
        match name {
            SECRET => secret::read(self, visitor).map_err(|error| self.locate(error)),
            SECRET_OR_OTHER if secret::is_reference(self.node) => {
                secret::read(self, visitor).map_err(|error| self.locate(error))
            }
            SECRETS => match &self.node.value {
                Value::List(nodes) => {
                    visitor.visit_seq(ListAccess::new(self, nodes)).map_err(|error| self.locate(error))
                }
                _ => visitor.visit_newtype_struct(self).map_err(|error| self.locate(error)),
            },
            TEXT_OR_OTHER => self.deserialize_str(visitor),
            PATH => secret::read_path(self, visitor).map_err(|error| self.locate(error)),
            _ => visitor.visit_newtype_struct(self).map_err(|error| self.locate(error)),
        }
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let Value::Table(table) = &self.node.value else { return self.deserialize_any(visitor) };
        self.check_keys(table, fields);
        self.table(table, fields, visitor).map_err(|error| self.locate(error))
    }

    fn deserialize_enum<V: Visitor<'a>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.mark_public();
        let is_variant = matches!(self.node.value, Value::Table(_)) && variants.contains(&"env");
        let text = if is_variant { None } else { self.text().map_err(|error| self.locate(error))? };
        let read = match (text, &self.node.value) {
            (Some(text), _) => {
                let public = !self.key.is_some_and(looks_secret);
                let word: StrDeserializer<'_, ReadError> = (*text).into_deserializer();
                visitor.visit_enum(word).map_err(|error| if public { error.with_word(&text) } else { error })
            }
            (None, Value::Table(table)) => match table.entries.as_slice() {
                [(key, node)] => visitor.visit_enum(OneVariant::new(key, self.inner(node, Some(&key.name)))),
                _ => Err(ReadError::new(ConfigErrorKind::InvalidValue, "expected a table with exactly one key")),
            },
            (None, value) => {
                let message = format!("found {}; expected a word in quotes", value.noun());
                Err(ReadError::new(ConfigErrorKind::InvalidValue, message))
            }
        };
        read.map_err(|error| self.locate(error))
    }

    fn deserialize_ignored_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_unit()
    }

    forward_to_deserialize_any! {
        <V: Visitor<'a>>
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier
    }
}
