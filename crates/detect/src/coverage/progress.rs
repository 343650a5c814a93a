//! Saves which kinds were watched, so that a loss is also found across a restart.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tidegate_event::{Name, Resource};

use super::kinds::Kinds;
use super::part::Part;

/// The resources with the same kinds, each with the source that had the data.
#[derive(Serialize, Deserialize)]
struct Saved<'a, R> {
    #[serde(borrow)]
    watched: Vec<&'a str>,
    #[serde(borrow)]
    lost: Vec<&'a str>,
    resources: Vec<R>,
}

pub(super) fn save<'a>(parts: impl Iterator<Item = (&'a Resource, &'a Part)>) -> Option<String> {
    let mut groups: BTreeMap<(Kinds, Kinds), Vec<(&Resource, &str)>> = BTreeMap::new();
    for (resource, part) in parts {
        for feed in &part.feeds {
            let kinds = (part.watched.intersection(feed.kinds), part.lost.intersection(feed.kinds));
            groups.entry(kinds).or_default().push((resource, &feed.source));
        }
    }
    groups.retain(|(watched, _), _| !watched.is_empty());
    let names = |kinds: Kinds| kinds.iter().map(|kind| kind.name).collect();
    let saved = |((watched, lost), resources)| Saved { watched: names(watched), lost: names(lost), resources };
    let all: Vec<_> = groups.into_iter().map(saved).collect();
    if all.is_empty() { None } else { serde_json::to_string(&all).ok() }
}

/// Returns the saved resources of the sources that are still configured; none if the text is unreadable.
pub(super) fn restore(text: &str, sources: &BTreeSet<Name>) -> BTreeMap<Resource, Part> {
    let mut parts: BTreeMap<Resource, Part> = BTreeMap::new();
    for saved in serde_json::from_str::<Vec<Saved<'_, (Resource, String)>>>(text).unwrap_or_default() {
        let [watched, lost] = [saved.watched, saved.lost].map(Kinds::named);
        for (resource, source) in saved.resources {
            if let Some(source) = sources.get(&*source) {
                parts.entry(resource).or_default().restore(source.clone(), watched, lost);
            }
        }
    }
    parts
}
