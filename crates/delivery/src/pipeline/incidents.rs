//! Finds the issues that are about the same incident: a filling disk, a failing node, or an outage and its effects.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::{Kind, Owner, node, share_node, short_host};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Resource, Severity};

/// The issues that can cover others or be covered, by their place.
#[derive(Debug, Clone, Default)]
pub(super) struct Related {
    by_place: BTreeMap<Resource, BTreeSet<IssueKey>>,
    /// The place of an issue changes when the gossip resolves its node.
    places: BTreeMap<IssueKey, Resource>,
}

/// The open issues that can have duplicates.
#[derive(Debug, Clone, Default)]
pub(super) struct Incidents {
    pub(super) open: Related,
    /// Those that are acknowledged, and whose problem has not ended.
    acknowledged: BTreeMap<IssueKey, Cover>,
}

#[derive(Debug, Clone)]
struct Cover {
    episode: EpisodeId,
    severity: Severity,
    /// The owners of its acknowledgements.
    owners: Vec<Owner>,
}

impl Related {
    /// Adds or updates an issue, if its kind belongs to incidents.
    pub(super) fn insert(&mut self, key: &IssueKey) {
        if Kind::of(key).is_some_and(|kind| kind.incident.is_some() || kind.is_cover()) {
            self.remove(key);
            self.places.insert(key.clone(), place(key));
            self.by_place.entry(place(key)).or_default().insert(key.clone());
        }
    }

    pub(super) fn remove(&mut self, key: &IssueKey) {
        let Some(place) = self.places.remove(key) else { return };
        if self.by_place.get_mut(&place).is_some_and(|keys| keys.remove(key) && keys.is_empty()) {
            self.by_place.remove(&place);
        }
    }

    /// Returns an issue of another kind about the same incident, of at least the same severity. `look_up` returns the episode
    /// and the severity of the issues that count.
    pub(super) fn find_cover(
        &self,
        issue: &IssueEvent,
        look_up: impl Fn(&IssueKey) -> Option<(EpisodeId, Severity)>,
    ) -> Option<&IssueKey> {
        let kind = Kind::of(&issue.key)?;
        let incident = kind.incident?;
        let covers = |key: &&IssueKey| {
            look_up(key).is_some_and(|(episode, severity)| {
                let is_recent = episode.opened_at().is_some_and(|at| (issue.opened_at - at).abs() <= incident.within);
                is_recent && severity >= issue.severity
            })
        };
        let candidates = kind.covering_keys(place(&issue.key)).flat_map(|wanted| {
            let keys = self.by_place.get(wanted.resource()).into_iter().flatten();
            keys.filter(move |key| key.kind() == wanted.kind())
        });
        candidates.filter(|key| node(key).is_none() || share_node(key, &issue.key)).find(covers)
    }

    /// Returns the issues on the host of an issue, or in its cluster if it has no node.
    fn near(&self, key: &IssueKey) -> impl Iterator<Item = &IssueKey> {
        let host = Resource { part: None, ..place(key) };
        // The parts of a host and the nodes of a cluster follow it.
        self.by_place.range(host.clone()..).take_while(move |(other, _)| host.covers(other)).flat_map(|(_, keys)| keys)
    }
}

impl Incidents {
    /// Records an event. Returns the issues whose cover may have changed.
    pub(super) fn update(&mut self, issue: &IssueEvent) -> Vec<IssueKey> {
        let key = &issue.key;
        if issue.is_closed() {
            self.open.remove(key);
        } else {
            self.open.insert(key);
        }
        let was_covering = self.acknowledged.remove(key).is_some();
        let is_handled = issue.acknowledgements().next().is_some() && !issue.is_closed() && !issue.waits_to_close();
        let is_covering = is_handled && Kind::of(key).is_some_and(Kind::is_cover);
        if is_covering {
            let owners = issue.acknowledgements().map(|(owner, _)| owner).collect();
            self.acknowledged.insert(key.clone(), Cover { episode: issue.episode, severity: issue.severity, owners });
        }
        if !was_covering && !is_covering {
            return Vec::new();
        }
        self.open.near(key).filter(|other| *other != key).cloned().collect()
    }

    /// Returns the issue that covers an issue, and that `owner` or the operator has acknowledged.
    pub(super) fn acknowledged_cover(&self, issue: &IssueEvent, owner: &Owner) -> Option<&IssueKey> {
        let applies = |cover: &&Cover| cover.owners.iter().any(|by| by == owner || *by == Owner::Operator);
        self.open
            .find_cover(issue, |key| self.acknowledged.get(key).filter(applies).map(|it| (it.episode, it.severity)))
    }
}

/// Returns the resource of an issue with the short host of its node. Several nodes can have the same.
fn place(key: &IssueKey) -> Resource {
    Resource { node: node(key).map(|name| short_host(name).to_ascii_lowercase().into()), ..key.resource().clone() }
}
