//! Labels and annotations in templates.
//!
//! Each alert has other labels, so a missing one is an empty text, while any other unknown name is an error. For `default`,
//! `in`, `get` and `is defined`, it is undefined all the same.

use std::sync::Arc;

use minijinja::value::{Enumerator, Kwargs, Object, Rest, Value, ValueOrKwargs, from_args};
use minijinja::{Environment, Error, ErrorKind, State, tests};
use minijinja_contrib::pycompat;
use tidegate_event::Labels;

use crate::filters::{by_name, invalid};
use crate::rewrite::NAMES_FILTER;

/// Labels or annotations.
#[derive(Debug)]
pub(crate) struct LabelMap {
    labels: Labels,
    /// The value of every label, to validate templates.
    stand_in: Option<&'static str>,
}

impl LabelMap {
    pub(crate) fn new(labels: Labels, stand_in: Option<&'static str>) -> Self {
        Self { labels, stand_in }
    }

    fn get(&self, name: &Value) -> Option<Value> {
        let value = self.labels.value(name.as_str()?).map(|value| &**value);
        self.stand_in.or(value).map(Value::from)
    }

    fn names(&self) -> Vec<Value> {
        self.labels.iter().map(|(name, _)| Value::from(&**name)).collect()
    }
}

impl Object for LabelMap {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        key.as_str()?;
        // Nothing is escaped in templates, so the flag for safe text is free to mark a missing label.
        Some(self.get(key).unwrap_or_else(|| Value::from_safe_string(String::new())))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.names())
    }
}

fn is_missing(value: &Value) -> bool {
    value.is_undefined() || (value.is_safe() && value.as_str() == Some(""))
}

/// Adds the filters, tests and methods that depend on whether a label exists.
pub(crate) fn register(environment: &mut Environment<'_>) {
    environment.add_filter("default", default);
    environment.add_filter("d", default);
    environment.add_filter("map", map);
    environment.add_filter("pairs", pairs);
    environment.add_filter("without", without);
    environment.add_filter(&NAMES_FILTER[1..], names);
    environment.add_test("defined", |value: &Value| !is_missing(value));
    environment.add_test("undefined", is_missing);
    environment
        .add_test("in", |state: &State<'_, '_>, value: &Value, all: &Value| tests::is_in(state, value, &names(all)));
    environment.set_unknown_method_callback(call_method);
}

fn default(value: &Value, arguments: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    let arguments = by_name(&["default_value", "boolean"], arguments)?;
    let fallback = if arguments.has("default_value") { arguments.get("default_value")? } else { Value::from("") };
    let replaces_false = arguments.get::<Option<Value>>("boolean")?.is_some_and(|value| value.is_true());
    arguments.assert_all_used()?;
    Ok(if is_missing(value) || (replaces_false && !value.is_true()) { fallback } else { value.clone() })
}

/// Applies the `default` of `map(attribute=…)` to missing labels too.
fn map(state: &mut State<'_, '_>, value: Value, arguments: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    let named = arguments.last().and_then(|last| Kwargs::try_from(last.clone().into_value()).ok());
    let fallback = named.filter(|named| named.has("attribute")).and_then(|named| named.peek::<Value>("default").ok());
    let items = minijinja::filters::map(state, value, arguments)?;
    let replace = |item: Value| fallback.clone().filter(|_| is_missing(&item)).unwrap_or(item);
    Ok(items.into_iter().map(replace).collect())
}

fn as_labels(value: &Value) -> Result<&LabelMap, Error> {
    value
        .downcast_object_ref()
        .ok_or_else(|| invalid(format!("expected labels or annotations, found {}", value.kind())))
}

/// Returns the `name` and `value` of each label, sorted by name with `alertname` first.
fn pairs(value: &Value) -> Result<Value, Error> {
    let mut pairs: Vec<(&str, &str)> =
        as_labels(value)?.labels.iter().map(|(name, value)| (&**name, &**value)).collect();
    pairs.sort_by_key(|(name, _)| (*name != "alertname", *name));
    Ok(pairs.into_iter().map(|(name, value)| minijinja::context! { name, value }).collect())
}

/// Removes the label with a name, or those with a list of names.
fn without(value: &Value, names: &Value) -> Result<Value, Error> {
    let map = as_labels(value)?;
    let names: Vec<Value> = if names.as_str().is_some() { vec![names.clone()] } else { names.try_iter()?.collect() };
    let kept = map.labels.iter().filter(|(name, _)| !names.iter().any(|removed| removed.as_str() == Some(name)));
    let kept = kept.map(|(name, value)| (name.clone(), value.clone())).collect();
    Ok(Value::from_object(LabelMap::new(kept, map.stand_in)))
}

/// Returns the names of labels, and any other value unchanged.
fn names(value: &Value) -> Value {
    value.downcast_object_ref::<LabelMap>().map_or_else(|| value.clone(), |labels| labels.names().into())
}

fn call_method(state: &mut State<'_, '_>, value: &Value, method: &str, arguments: &[Value]) -> Result<Value, Error> {
    let Some(labels) = value.downcast_object_ref::<LabelMap>() else {
        return pycompat::unknown_method_callback(state, value, method, arguments);
    };
    match method {
        "get" => {
            let (name, fallback): (&Value, Option<Value>) = from_args(arguments)?;
            Ok(labels.get(name).or(fallback).unwrap_or_else(|| Value::from(())))
        }
        "items" | "keys" | "values" => pycompat::unknown_method_callback(state, value, method, arguments),
        _ => Err(Error::new(ErrorKind::InvalidOperation, "labels have only the methods get, items, keys and values")),
    }
}
