//! Finds the issues that are about the same incident: a filling disk, a failing node, or an outage and its effects.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::Kind;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Resource, Severity};

/// The open issues that can have duplicates.
#[derive(Debug, Clone, Default)]
pub(super) struct Incidents {
    /// By their node without the port, or else by their cluster.
    open: BTreeMap<Resource, BTreeSet<IssueKey>>,
    /// Those that are acknowledged, and whose problem has not ended.
    acknowledged: BTreeMap<IssueKey, (EpisodeId, Severity)>,
}

impl Incidents {
    /// Records an event. Returns the issues whose cover may have changed.
    pub(super) fn update(&mut self, issue: &IssueEvent) -> Vec<IssueKey> {
        let key = &issue.key;
        let Some(kind) = Kind::of(key).filter(|kind| kind.incident.is_some() || kind.is_cover()) else {
            return Vec::new();
        };
        let resource = without_port(key.resource()).unwrap_or_else(|| key.resource().clone());
        let host = Resource { part: None, ..resource };
        let mut others = self.open.remove(&host).unwrap_or_default();
        others.remove(key);
        let was_covering = self.acknowledged.remove(key).is_some();
        let is_handled = issue.acknowledgement().is_some() && !issue.is_closed() && !issue.waits_to_close();
        let is_covering = is_handled && kind.is_cover();
        if is_covering {
            self.acknowledged.insert(key.clone(), (issue.episode, issue.severity));
        }
        let mut affected = Vec::new();
        if was_covering || is_covering {
            // The nodes of a cluster follow it.
            let nodes = self.open.range(&host..).take_while(|(other, _)| host.covers(other));
            affected.extend(others.iter().chain(nodes.flat_map(|(_, issues)| issues)).cloned());
        }
        if !issue.is_closed() {
            others.insert(key.clone());
        }
        if !others.is_empty() {
            self.open.insert(host, others);
        }
        affected
    }

    /// Returns the acknowledged issue that covers an issue.
    pub(super) fn acknowledged_cover(&self, issue: &IssueEvent) -> Option<&IssueKey> {
        let cover = find_cover(issue, |key| self.acknowledged.get(key).copied())?;
        self.acknowledged.get_key_value(&cover).map(|(key, _)| key)
    }
}

/// Returns an issue of another kind about the same incident, of at least the same severity. `look_up` returns the episode and
/// the severity of the issues that count.
pub(super) fn find_cover(
    issue: &IssueEvent,
    look_up: impl Fn(&IssueKey) -> Option<(EpisodeId, Severity)>,
) -> Option<IssueKey> {
    let kind = Kind::of(&issue.key)?;
    let incident = kind.incident?;
    let covers = |key: &IssueKey| {
        look_up(key).is_some_and(|(episode, severity)| {
            let is_recent = episode.opened_at().is_some_and(|at| (issue.opened_at - at).abs() <= incident.within);
            is_recent && severity >= issue.severity
        })
    };
    let resource = issue.key.resource();
    let names = std::iter::once(resource.clone()).chain(without_port(resource));
    names.flat_map(|name| kind.covering_keys(name)).find(covers)
}

/// Returns a resource without the port of its node, as a log source may name it; `None` if it has no port.
fn without_port(resource: &Resource) -> Option<Resource> {
    let (host, _) = resource.node.as_ref()?.rsplit_once(':')?;
    Some(resource.clone().with_node(host))
}
