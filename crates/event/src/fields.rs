use std::fmt;
use std::sync::LazyLock;

use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use serde_transcode::Transcoder;

use crate::{EventError, EventErrorKind};

/// The maximum nesting depth, including the outer object. Receivers accept about 64 to 128 levels, and the payload
/// around a record has levels of its own.
const LEVELS: usize = 32;

/// Whether a dependency has enabled `arbitrary_precision` of `serde_json`. It then reads a number as a map with one key.
static NUMBERS_ARE_MAPS: LazyLock<bool> = LazyLock::new(|| serde_json::from_str::<Value>("1e400").is_ok());
const NUMBER_KEY: &str = "$serde_json::private::Number";

/// The structured fields of a log line: a JSON object on one line.
///
/// The object is kept as text and only parsed when a field is read, because most fields are only passed on. Every
/// receiver can parse it: numbers fit an `f64`, surrogate pairs are complete, and the depth is at most 32 levels.
///
/// ```
/// use serde_json::json;
/// use tidegate_event::Fields;
///
/// let fields = Fields::from_json(r#"{"queue":"MainQueue","elapsed":812}"#.to_owned())?;
/// assert_eq!(fields.get("elapsed"), Some(json!(812)));
/// assert_eq!(fields, Fields::from_iter([("elapsed", json!(812)), ("queue", json!("MainQueue"))]));
/// # Ok::<(), tidegate_event::EventError>(())
/// ```
#[derive(Clone, Default)]
pub struct Fields {
    /// Empty if there are no fields.
    json: Box<str>,
}

impl Fields {
    /// Creates an empty set of fields.
    pub fn new() -> Self {
        Self::default()
    }

    /// Validates a JSON object. The text is not copied if its capacity equals its length.
    ///
    /// # Errors
    /// [`NotAnObject`](EventErrorKind::NotAnObject) if the text is not a JSON object, or if some receivers could not
    /// parse it: a number beyond an `f64`, half a surrogate pair, or more than 32 levels.
    pub fn from_json(json: String) -> Result<Self, EventError> {
        let mut text = serde_json::Deserializer::from_str(&json);
        let read = text.deserialize_map(Checked { levels: LEVELS }).and_then(|()| text.end());
        read.map_err(not_an_object)?;
        Ok(Self::one_line(json))
    }

    /// Uses a JSON object without validation, for text that came from [`as_json`](Self::as_json) or is known to be
    /// valid. Invalid text corrupts the JSON that contains it.
    pub fn from_trusted_json(json: String) -> Self {
        if json == "{}" { Self::new() } else { Self { json: json.into() } }
    }

    /// Removes line breaks. `json` must be an object.
    fn one_line(json: String) -> Self {
        if json.get(1..).is_none_or(|members| members.trim_start().starts_with('}')) {
            return Self::new();
        }
        // Control characters occur only between members; within them they are escaped.
        if json.bytes().fold(u8::MAX, u8::min) < b' ' {
            return Self { json: json.replace(['\n', '\r', '\t'], " ").into() };
        }
        Self { json: json.into() }
    }

    /// Returns whether there are no fields.
    pub fn is_empty(&self) -> bool {
        self.json.is_empty()
    }

    /// Returns the value of a field.
    pub fn get(&self, name: &str) -> Option<Value> {
        let mut json = serde_json::Deserializer::from_str(self.as_json());
        json.deserialize_map(Find(name)).ok().flatten()
    }

    /// Returns the fields as a JSON object.
    pub fn as_json(&self) -> &str {
        if self.is_empty() { "{}" } else { &self.json }
    }

    /// Returns all fields. If a name occurs twice, the last value wins.
    pub fn to_map(&self) -> Map<String, Value> {
        serde_json::from_str(self.as_json()).unwrap_or_default()
    }

    pub(crate) fn text_bytes(&self) -> usize {
        self.json.len()
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn not_an_object(error: serde_json::Error) -> EventError {
    EventError::new(EventErrorKind::NotAnObject, error.to_string())
}

/// Checks that every receiver can parse a value. `IgnoredAny` would skip numbers and characters unchecked.
#[derive(Clone, Copy)]
struct Checked {
    /// The remaining nesting depth.
    levels: usize,
}

impl Checked {
    /// Returns the check for the items of an array or object.
    fn nested<E: serde::de::Error>(self) -> Result<Self, E> {
        let levels = self.levels.checked_sub(1);
        levels.map(|levels| Self { levels }).ok_or_else(|| E::custom(format!("more than {LEVELS} levels")))
    }
}

impl<'de> DeserializeSeed<'de> for Checked {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Checked {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let item = self.nested()?;
        while items.next_element_seed(item)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(is_number) = members.next_key_seed(KeyEquals(NUMBER_KEY))? {
            if is_number && *NUMBERS_ARE_MAPS {
                let is_finite = members.next_value::<String>()?.parse().is_ok_and(f64::is_finite);
                return if is_finite { Ok(()) } else { Err(serde::de::Error::custom("number out of range")) };
            }
            members.next_value_seed(self.nested()?)?;
        }
        self.nested().map(drop)
    }
}

/// Finds the value of a field.
struct Find<'a>(&'a str);

impl<'de> Visitor<'de> for Find<'_> {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self::Value, A::Error> {
        let mut found = None;
        while let Some(is_match) = members.next_key_seed(KeyEquals(self.0))? {
            if is_match {
                found = Some(members.next_value()?);
            } else {
                members.next_value::<IgnoredAny>()?;
            }
        }
        Ok(found)
    }
}

/// Compares a key without copying it.
struct KeyEquals<'a>(&'a str);

impl<'de> DeserializeSeed<'de> for KeyEquals<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for KeyEquals<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E>(self, text: &str) -> Result<bool, E> {
        Ok(text == self.0)
    }
}

/// Values nested deeper than 32 levels, and numbers beyond an `f64`, become their JSON text.
impl From<Map<String, Value>> for Fields {
    fn from(map: Map<String, Value>) -> Self {
        let json = |value: &Value| Self::from_json(value.to_string());
        let whole = Value::Object(map);
        // The second attempt cannot fail: a `Value` is valid JSON, and `shallow` replaces the rest.
        json(&whole).or_else(|_| json(&shallow(whole, LEVELS))).unwrap_or_default()
    }
}

fn shallow(value: Value, levels: usize) -> Value {
    match value {
        Value::Array(_) | Value::Object(_) if levels == 0 => Value::String(value.to_string()),
        Value::Array(items) => items.into_iter().map(|item| shallow(item, levels - 1)).collect(),
        Value::Object(members) => members.into_iter().map(|(name, value)| (name, shallow(value, levels - 1))).collect(),
        // Only `arbitrary_precision` allows such a number.
        Value::Number(number) if number.as_f64().is_none() => Value::String(number.to_string()),
        plain => plain,
    }
}

impl<N: Into<String>, V: Into<Value>> FromIterator<(N, V)> for Fields {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(fields: I) -> Self {
        fields.into_iter().map(|(name, value)| (name.into(), value.into())).collect::<Map<_, _>>().into()
    }
}

/// Ignores the order of the fields.
impl PartialEq for Fields {
    fn eq(&self, other: &Self) -> bool {
        self.as_json() == other.as_json() || self.to_map() == other.to_map()
    }
}

impl fmt::Debug for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_json())
    }
}

impl Serialize for Fields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if *NUMBERS_ARE_MAPS && let Ok(value) = serde_json::from_str::<Value>(self.as_json()) {
            return value.serialize(serializer);
        }
        Transcoder::new(&mut serde_json::Deserializer::from_str(self.as_json())).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Map::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fields(json: &str) -> Result<Fields, EventError> {
        Fields::from_json(json.to_owned())
    }

    #[test]
    fn keeps_text_unless_it_has_several_lines() {
        let line = r#"{"b":-1.50,"a":{"c":"\u00e4"},"b":2}"#;
        let read = fields(line).expect("an object");
        assert_eq!((read.as_json(), read.get("b"), read.get("c")), (line, Some(json!(2)), None));
        assert_eq!(fields("{ \"b\": 1,\r\n\t\"a\": 2 }").expect("an object").as_json(), r#"{ "b": 1,   "a": 2 }"#);
        assert!(fields("{ }").expect("an object").is_empty());
    }

    #[test]
    fn rejects_json_that_a_receiver_could_not_parse() {
        let deep = format!("{{\"a\":{}{}}}", "[".repeat(200), "]".repeat(200));
        let texts =
            ["", "[]", "7", "{\"a\"}", "{\"a\":1} ,", "{\"a\":1e400}", r#"{"a":"\ud83d"}"#, r#"{"\ud83d":1}"#, &deep];
        for text in texts {
            let error = fields(text).expect_err(text);
            assert_eq!(error.kind(), EventErrorKind::NotAnObject, "{text}");
        }
    }

    /// `levels` arrays in the object, the innermost empty.
    fn deep(levels: usize) -> String {
        format!("{{\"a\":{}{},\"b\":1}}", "[".repeat(levels), "]".repeat(levels))
    }

    #[test]
    fn turns_deeply_nested_values_into_text() {
        assert!(fields(&deep(LEVELS - 1)).is_ok() && fields(&deep(LEVELS)).is_err());
        let map: Map<String, Value> = serde_json::from_str(&deep(LEVELS + 2)).expect("JSON");
        let kept = Fields::from(map);
        assert!(kept.as_json().contains(r#"["[[[]]]"]"#), "{kept:?}");
        assert_eq!((kept.get("b"), fields(kept.as_json()).expect("valid")), (Some(json!(1)), kept));
    }

    #[test]
    fn treats_the_private_keys_of_serde_json_as_plain_names() {
        let line = r#"{"a":{"$serde_json::private::RawValue":"[[[[["},"b":{"$serde_json::private::Number":1}}"#;
        let read = fields(line).expect("an object");
        assert_eq!(read.get("a"), Some(json!({"$serde_json::private::RawValue": "[[[[["})));
        assert_eq!((serde_json::to_string(&read).expect("JSON").as_str(), read.to_map().len()), (line, 2));
    }

    #[test]
    fn serializes_the_text_unchanged() {
        let read = fields(r#"{"b":1}"#).expect("an object");
        assert_eq!(serde_json::to_value(&read).expect("JSON"), json!({"b": 1}));
        assert_eq!(serde_json::to_string(&read).expect("JSON"), read.as_json());
        assert_eq!(serde_json::to_string(&Fields::new()).expect("JSON"), "{}");
    }
}
