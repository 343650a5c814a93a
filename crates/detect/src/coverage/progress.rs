//! Saves which kinds were watched, so that a loss is also found across a restart.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::Resource;

use super::kinds::Kinds;
use super::scope::Part;

/// The resources with the same kinds.
#[derive(Serialize, Deserialize)]
struct Saved<'a, R> {
    #[serde(borrow)]
    watched: Vec<&'a str>,
    #[serde(borrow)]
    lost: Vec<&'a str>,
    resources: Vec<R>,
}

pub(super) fn save<'a>(parts: impl Iterator<Item = (&'a Resource, &'a Part)>) -> Option<String> {
    let mut groups: BTreeMap<(Kinds, Kinds), Vec<&Resource>> = BTreeMap::new();
    for (resource, part) in parts.filter(|(_, part)| !part.watched.is_empty()) {
        groups.entry((part.watched, part.lost)).or_default().push(resource);
    }
    let names = |kinds: Kinds| kinds.iter().map(|kind| kind.name).collect();
    let saved = |((watched, lost), resources)| Saved { watched: names(watched), lost: names(lost), resources };
    let all: Vec<_> = groups.into_iter().map(saved).collect();
    if all.is_empty() { None } else { serde_json::to_string(&all).ok() }
}

/// Returns the saved resources; none if the text is unreadable.
pub(super) fn restore(text: &str) -> Vec<(Resource, Part)> {
    let mut parts = Vec::new();
    for saved in serde_json::from_str::<Vec<Saved<'_, Resource>>>(text).unwrap_or_default() {
        let [watched, lost] = [saved.watched, saved.lost].map(Kinds::named);
        parts.extend(saved.resources.into_iter().map(|resource| (resource, Part::restored(watched, lost))));
    }
    parts
}
