//! Finds the issues that are about the same incident: a filling disk, or a failing node.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_detect::Ledger;
use tidegate_event::internal::Kind;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Resource, Severity};

/// The open issues that can have duplicates.
#[derive(Debug, Clone, Default)]
pub(super) struct Incidents {
    /// By their resource without the port.
    open: BTreeMap<Resource, BTreeSet<IssueKey>>,
    /// Those that are acknowledged, and whose problem has not ended.
    acknowledged: BTreeMap<IssueKey, (EpisodeId, Severity)>,
}

impl Incidents {
    /// Records an event. Returns the issues whose cover may have changed.
    pub(super) fn update(&mut self, issue: &IssueEvent) -> Vec<IssueKey> {
        let key = &issue.key;
        if Kind::of(key).is_none_or(|kind| kind.incident.is_none()) {
            return Vec::new();
        }
        let host = without_port(key.resource()).unwrap_or_else(|| key.resource().clone());
        let mut others = self.open.remove(&host).unwrap_or_default();
        others.remove(key);
        let was_covering = self.acknowledged.remove(key).is_some();
        let is_covering = issue.acknowledgement().is_some() && !issue.is_closed() && !Ledger::is_recovering(issue);
        if is_covering {
            self.acknowledged.insert(key.clone(), (issue.episode, issue.severity));
        }
        let affected = if was_covering || is_covering { others.iter().cloned().collect() } else { Vec::new() };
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
    let names = || std::iter::once(resource.clone()).chain(without_port(resource));
    kind.related().flat_map(|other| names().map(|name| IssueKey::new(other.name, name))).find(covers)
}

/// Returns a resource without the port of its node, as a log source may name it; `None` if it has no port.
fn without_port(resource: &Resource) -> Option<Resource> {
    let (host, _) = resource.node.as_ref()?.rsplit_once(':')?;
    Some(resource.clone().with_node(host))
}
