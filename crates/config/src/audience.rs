//! The values of the fields that select recipients, as the text that a digest keeps.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tidegate_sink::{Field, FieldValues, Shape};

pub(crate) fn encode(declared: &[Field], values: &FieldValues) -> String {
    let value = |Field { key, shape, .. }: &Field| match shape {
        Shape::Text { .. } => json!(values.text(key)),
        Shape::List | Shape::Mentions { .. } => json!(values.list(key)),
        Shape::Map => json!(values.map(key)),
        Shape::Tables { .. } => json!(values.tables(key)),
    };
    let fields = declared.iter().filter(|field| field.selects_recipients);
    json!(fields.map(|field| (field.key, value(field))).collect::<BTreeMap<_, _>>()).to_string()
}

/// Leaves out the values that do not fit their field.
pub(crate) fn decode(declared: &[Field], text: &str) -> FieldValues {
    let audience: Value = serde_json::from_str(text).unwrap_or_default();
    let mut values = FieldValues::new();
    for &Field { key, shape, .. } in declared {
        let with_value = match shape {
            Shape::Text { .. } => read::<String>(&audience, key).map(|text| values.clone().with_text(key, text)),
            Shape::List | Shape::Mentions { .. } => {
                read::<Vec<String>>(&audience, key).map(|list| values.clone().with_list(key, list))
            }
            Shape::Map => read(&audience, key).map(|map| values.clone().with_map(key, map)),
            Shape::Tables { .. } => read(&audience, key).map(|tables| values.clone().with_tables(key, tables)),
        };
        values = with_value.unwrap_or(values);
    }
    values
}

fn read<T: DeserializeOwned>(audience: &Value, key: &str) -> Option<T> {
    T::deserialize(audience.get(key)?).ok()
}
