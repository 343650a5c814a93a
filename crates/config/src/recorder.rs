//! Records the types that the values of a file are deserialized into, for the JSON Schema.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::tree::Node;

mod tracer;

pub(crate) use self::tracer::one_of;

/// The schemas of the keys that were read from each table.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    tables: RefCell<BTreeMap<usize, Map<String, Value>>>,
}

impl Recorder {
    /// Records that `table` is deserialized into a `T`.
    pub(crate) fn table<T: DeserializeOwned>(&self, table: &Node) {
        if let Value::Object(mut schema) = tracer::schema::<T>()
            && let Some(Value::Object(keys)) = schema.remove("properties")
        {
            self.tables.borrow_mut().entry(table.id()).or_default().extend(keys);
        }
    }

    /// Records that the value of `key` in `table` is deserialized into a `T`.
    pub(crate) fn key<T: DeserializeOwned>(&self, table: &Node, key: &str) {
        self.tables.borrow_mut().entry(table.id()).or_default().insert(key.to_owned(), tracer::schema::<T>());
    }

    /// Returns the keys of a table.
    pub(crate) fn keys(&self, table: &Node) -> Map<String, Value> {
        self.tables.borrow().get(&table.id()).cloned().unwrap_or_default()
    }
}
