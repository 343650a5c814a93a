//! The values of the fields that select recipients, as text: the audience of a digest, and the address of an alert.

use std::collections::{BTreeMap, BTreeSet};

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

/// Returns whether a field determines where an alert is. A mention only applies to one message.
pub(crate) fn is_address(field: &Field) -> bool {
    field.selects_recipients && !matches!(field.shape, Shape::Mentions { .. })
}

/// Returns the same text for all spellings and orders of the same recipients. Its hash is saved, so it must never change.
pub(crate) fn address(declared: &[Field], values: &FieldValues, destination: &str) -> String {
    let normal = |name: &str| name.trim_start_matches('#').to_owned();
    let default = tidegate_router::Integration::default_address(destination);
    let mut names = BTreeSet::new();
    for Field { key, .. } in declared.iter().filter(|field| is_address(field)) {
        names.extend(values.text(key).map(normal).filter(|name| name != default));
        names.extend(values.list(key).iter().map(|name| normal(name)));
        let tables = values.tables(key).iter().chain([values.map(key)]).filter(|table| !table.is_empty());
        let words = |table: &BTreeMap<String, String>| {
            let others = table.iter().filter(|(key, _)| *key != "type").map(|(_, value)| value);
            table.get("type").into_iter().chain(others).cloned().collect::<Vec<_>>().join(" ")
        };
        names.extend(tables.map(words));
    }
    Vec::from_iter(names).join("\n")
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
