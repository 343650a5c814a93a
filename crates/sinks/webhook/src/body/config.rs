//! The values of `body` as they are configured.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value};
use tidegate_base::Secret;
use tidegate_base::setting::secret_or_other;

/// A value in a [custom body](crate::WebhookBuilder::with_body). `From` converts a JSON value.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum BodyValue {
    /// A value that is sent unchanged.
    Constant(Value),
    /// A secret that is sent as a string.
    Secret(Secret),
    /// A [template](tidegate_template::TextTemplate).
    Text(String),
    /// An array.
    List(Vec<Self>),
    /// An object.
    Table(BTreeMap<String, Self>),
}

impl BodyValue {
    pub(crate) fn has_secrets(&self) -> bool {
        match self {
            Self::Secret(_) => true,
            Self::Constant(_) | Self::Text(_) => false,
            Self::List(items) => items.iter().any(Self::has_secrets),
            Self::Table(entries) => entries.values().any(Self::has_secrets),
        }
    }

    /// Converts a table. `{ env = "NAME" }` and `{ file = "path" }` are secrets, unless the text is a template.
    fn of_table(table: BTreeMap<String, Self>) -> Self {
        let text = |key| match table.get(key) {
            Some(Self::Text(text)) if table.len() == 1 && !text.contains("{{") => Some(text.as_str()),
            _ => None,
        };
        let secret = text("env").map(Secret::from_env).or_else(|| text("file").map(Secret::from_file));
        secret.map_or(Self::Table(table), Self::Secret)
    }
}

impl From<Value> for BodyValue {
    fn from(value: Value) -> Self {
        match value {
            Value::String(text) => Self::Text(text),
            Value::Array(items) => Self::List(items.into_iter().map(Self::from).collect()),
            Value::Object(entries) => {
                Self::of_table(entries.into_iter().map(|(key, item)| (key, item.into())).collect())
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => Self::Constant(value),
        }
    }
}

impl<'de> Deserialize<'de> for BodyValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        secret_or_other(deserializer, BodyVisitor)
    }
}

struct BodyVisitor;

impl<'de> Visitor<'de> for BodyVisitor {
    type Value = BodyValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a template in quotes, a secret, a finite number, true, false, a list or a table")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<BodyValue, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_unit<E: Error>(self) -> Result<BodyValue, E> {
        Ok(BodyValue::Constant(Value::Null))
    }

    fn visit_bool<E: Error>(self, flag: bool) -> Result<BodyValue, E> {
        Ok(BodyValue::Constant(flag.into()))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<BodyValue, E> {
        Ok(BodyValue::Constant(number.into()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<BodyValue, E> {
        Ok(BodyValue::Constant(number.into()))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<BodyValue, E> {
        let finite = Number::from_f64(number).map(|number| BodyValue::Constant(number.into()));
        finite.ok_or_else(|| E::custom(format_args!("found {number}; JSON has only finite numbers")))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<BodyValue, E> {
        Ok(BodyValue::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<BodyValue, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(BodyValue::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<BodyValue, A::Error> {
        let mut table = BTreeMap::new();
        while let Some((key, item)) = map.next_entry()? {
            table.insert(key, item);
        }
        Ok(BodyValue::of_table(table))
    }
}
