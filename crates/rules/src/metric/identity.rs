//! The identity of a series: a hash for lookups, and a text for the resource of its issue.

use std::hash::{BuildHasher, Hash, Hasher};

use foldhash::quality::FixedState;
use tidegate_event::{Labels, Name, Resource, Sample};

pub(super) fn of_series<'a>(origin: &Resource, labels: impl Iterator<Item = (&'a Name, &'a Name)>) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    origin.hash(&mut hasher);
    labels.for_each(|label| label.hash(&mut hasher));
    hasher.finish()
}

/// Returns a hash of the metric, the resource and all labels.
pub(super) fn of_sample(sample: &Sample) -> u64 {
    FixedState::default().hash_one((&sample.name, &sample.resource, &sample.labels))
}

/// Returns the part of an issue: `/var`, `queue="mail"` or `/var {kind="free"}`.
pub(super) fn format(part: Option<&Name>, labels: &Labels) -> Option<Name> {
    if labels.is_empty() {
        return part.cloned();
    }
    let escape = |value: &str| value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
    let pairs: Vec<String> = labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escape(value))).collect();
    let pairs = pairs.join(", ");
    Some(part.map_or_else(|| pairs.as_str().into(), |part| format!("{part} {{{pairs}}}").into()))
}

/// Reverses [`format()`]. The labels of an issue cannot be used instead, because they include those of the rule.
pub(super) fn parse(text: Option<&Name>) -> (Option<Name>, Labels) {
    let parsed = text.and_then(|text| match text.strip_suffix('}').and_then(|text| text.split_once(" {")) {
        Some((part, labels)) => Some((Some(Name::from(part)), parse_labels(labels)?)),
        None => Some((None, parse_labels(text)?)),
    });
    let is_exact = |(part, labels): &(Option<Name>, Labels)| format(part.as_ref(), labels).as_ref() == text;
    parsed.filter(is_exact).unwrap_or_else(|| (text.cloned(), Labels::new()))
}

fn parse_labels(mut text: &str) -> Option<Labels> {
    let mut pairs = Vec::new();
    while !text.is_empty() {
        let (name, rest) = text.split_once("=\"")?;
        let (mut value, mut letters) = (String::new(), rest.chars());
        loop {
            match letters.next()? {
                '"' => break,
                '\\' => value.push(letters.next().map(|letter| if letter == 'n' { '\n' } else { letter })?),
                letter => value.push(letter),
            }
        }
        pairs.push((name, value));
        text = letters.as_str().trim_start_matches(", ");
    }
    Some(pairs.into_iter().collect())
}
