//! Deserializes events.
//!
//! The derived implementation for `#[serde(tag = "type")]` buffers all fields. With `serde_json`'s feature
//! `arbitrary_precision`, which any other dependency can enable, it then cannot read numbers.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use crate::{Event, EventKind};

/// The field with the kind of event. It is the first one in the events of tidegate.
const TYPE: &str = "type";

impl<'de> Deserialize<'de> for Event {
    // An optimised build shares a generic function between crates only if it is never inlined.
    #[inline(never)]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(EventVisitor)
    }
}

struct EventVisitor;

impl<'de> Visitor<'de> for EventVisitor {
    type Value = Event;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an event with the field `type`")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Event, M::Error> {
        let mut others = Map::new();
        while let Some(key) = map.next_key::<String>()? {
            if key != TYPE {
                others.insert(key, map.next_value()?);
                continue;
            }
            let kind = map.next_value()?;
            if others.is_empty() {
                return read(kind, MapAccessDeserializer::new(map));
            }
            while let Some((key, value)) = map.next_entry()? {
                others.insert(key, value);
            }
            return read(kind, Value::Object(others)).map_err(Error::custom);
        }
        Err(Error::missing_field(TYPE))
    }
}

fn read<'de, D: Deserializer<'de>>(kind: EventKind, fields: D) -> Result<Event, D::Error> {
    Ok(match kind {
        EventKind::Issue => Event::Issue(Deserialize::deserialize(fields)?),
        EventKind::Notification => Event::Notification(Deserialize::deserialize(fields)?),
        EventKind::Log => Event::Log(Deserialize::deserialize(fields)?),
        EventKind::Metric => Event::Metric(Deserialize::deserialize(fields)?),
    })
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::{Resource, Sample};

    #[test]
    fn fields_can_have_any_order() {
        let sample = Sample::new("m", Resource::new().with_node("a"), 1.5, "1", DateTime::UNIX_EPOCH);
        let event = Event::from(sample.expect("finite"));
        let json = serde_json::to_string(&event).expect("plain data");
        let fields = json.strip_prefix(r#"{"type":"metric","#).and_then(|rest| rest.strip_suffix('}'));
        let last = format!(r#"{{{},"type":"metric"}}"#, fields.expect("the type first"));
        for json in [json.clone(), last] {
            assert_eq!(serde_json::from_str::<Event>(&json).expect(&json), event);
        }
    }

    #[test]
    fn errors_name_the_field_and_the_valid_types() {
        let error = |json: &str| serde_json::from_str::<Event>(json).expect_err(json).to_string();
        assert!(error("{}").starts_with("missing field `type`"), "{}", error("{}"));
        let unknown = error(r#"{"type":"alert"}"#);
        assert!(unknown.starts_with("unknown variant `alert`, expected one of `issue`"), "{unknown}");
        assert!(error("[]").contains("expected an event with the field `type`"), "{}", error("[]"));
    }
}
