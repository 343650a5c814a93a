//! `metrics` of an integration.

use std::fmt;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use tidegate_event::EventKind;
use tidegate_router::MetricSelection;
use tidegate_sink::EventKinds;

use crate::Section;
use crate::config_types::TEXT_OR_OTHER;
use crate::keys::METRICS;
use crate::suggestion::suggestion;

const WORDS: [&str; 2] = ["essential", "all"];
const EXPECTED: &str = "\"essential\", \"all\", or a list of patterns such as [\"system.*\"]";

/// Reads the selection, after the sink has read its keys. `kinds`: those that the integration receives, if known.
pub(super) fn read(section: &Section<'_>, kinds: Option<EventKinds>) -> MetricSelection {
    let entries = (!section.is_own(METRICS)).then(|| section.common(METRICS)).flatten();
    let Some(Entries(entries)) = entries else { return MetricSelection::default() };
    if entries.is_empty() {
        section.refuse_at(METRICS, format!("`metrics` is an empty list; expected {EXPECTED}"));
    } else if kinds.is_some_and(|kinds| !kinds.contains(EventKind::Metric)) {
        section.refuse_at(METRICS, "`metrics` has no effect, because `source` does not include \"metrics\"");
    }
    MetricSelection::new(entries)
}

struct Entries(Vec<String>);

struct EntriesVisitor;

impl<'de> Visitor<'de> for EntriesVisitor {
    type Value = Entries;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXPECTED)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Entries, E> {
        // As a pattern, a mistyped word would select nothing.
        if text.chars().all(char::is_alphabetic) && !WORDS.iter().any(|word| word.eq_ignore_ascii_case(text)) {
            return Err(E::custom(format!("found {text:?}; expected {EXPECTED}{}", suggestion(text, WORDS))));
        }
        Ok(Entries(vec![text.to_owned()]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Entries, A::Error> {
        let entries: Vec<String> = Vec::deserialize(SeqAccessDeserializer::new(list))?;
        // Other words can be metrics, such as `up`.
        for typo in entries.iter().filter(|entry| !suggestion(entry, ["essential"]).is_empty()) {
            Self.visit_str::<A::Error>(typo)?;
        }
        Ok(Entries(entries))
    }
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TEXT_OR_OTHER, EntriesVisitor)
    }
}
