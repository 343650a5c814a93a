//! The data that the sources have last had for one cluster or machine. Times are milliseconds since the start.

use std::collections::BTreeMap;

use tidegate_event::internal::{Need, Shortage, Supply};
use tidegate_event::{Name, Resource};

use super::kinds::Kinds;

/// The time after which a volume or a log that its source no longer reports has ended.
const SILENCE: i64 = 60_000;
/// The time after which a silent resource is removed, unless it is a node of the database.
const FORGET_AFTER: i64 = 3_600_000;
/// The time in which all sources of a cluster send their first data.
const STARTUP: i64 = 30_000;

/// A cluster, or a machine without one.
#[derive(Debug, Default)]
pub(super) struct Scope {
    /// The cluster itself, its nodes, and their volumes.
    pub(super) parts: BTreeMap<Resource, Part>,
    /// The time of the first data; `None` if there is only saved progress.
    pub(super) started_at: Option<i64>,
    /// Whether a source that has sent nothing is not configured.
    pub(super) has_started: bool,
    /// Whether the coverage must be assessed again.
    pub(super) has_changed: bool,
    /// Whether a source has reported a loss again since the last tick.
    pub(super) is_loss_confirmed: bool,
}

/// A resource with its data.
#[derive(Debug, Default)]
pub(super) struct Part {
    entries: Vec<Entry>,
    pub(super) role: Role,
    /// The kinds that have been watched, and those of them that have lost their data.
    pub(super) watched: Kinds,
    pub(super) lost: Kinds,
}

#[derive(Debug)]
struct Entry {
    need: Need,
    supply: Supply,
    reported_at: i64,
}

/// The relation of a resource to the database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Role {
    #[default]
    Other,
    /// A node whose gossip is not polled.
    Scraped,
    /// A node that has responded in the last round of gossip.
    Up,
    Down,
}

impl Scope {
    /// Records a report of a source.
    pub(super) fn set(&mut self, resource: &Resource, need: Need, supply: Supply, now: i64) {
        let part = match self.parts.get_mut(resource) {
            Some(part) => part,
            None => self.parts.entry(resource.clone()).or_default(),
        };
        if part.role == Role::Other && resource.node.is_some() && matches!(need, Need::Metric(_)) {
            part.role = Role::Scraped;
        }
        self.is_loss_confirmed |=
            supply.shortage() == Some(Shortage::Missing) && part.lost.iter().any(|kind| kind.needs.contains(&need));
        if let Some(entry) = part.entries.iter_mut().find(|entry| entry.need == need) {
            self.has_changed |= entry.supply != supply;
            *entry = Entry { need, supply, reported_at: now };
        } else {
            self.has_changed = true;
            part.entries.reserve_exact(1);
            part.entries.push(Entry { need, supply, reported_at: now });
        }
    }

    /// Records the nodes of a round of gossip, and removes those that are no longer polled.
    pub(super) fn set_nodes(&mut self, cluster: &Resource, nodes: &[(&Name, Role)]) {
        for (name, role) in nodes {
            let part = self.parts.entry(cluster.clone().with_node(Name::clone(name))).or_default();
            self.has_changed |= std::mem::replace(&mut part.role, *role) != *role;
        }
        let is_polled = |resource: &Resource| nodes.iter().any(|(name, _)| resource.node.as_ref() == Some(name));
        let known = self.parts.iter().filter(|(_, part)| matches!(part.role, Role::Up | Role::Down));
        let former: Vec<Resource> = known.map(|(node, _)| node).filter(|node| !is_polled(node)).cloned().collect();
        self.remove(|resource| former.iter().any(|node| node.covers(resource)));
    }

    pub(super) fn remove(&mut self, is_removed: impl Fn(&Resource) -> bool) {
        self.has_changed |= self.parts.extract_if(.., |resource, _| is_removed(resource)).count() > 0;
    }

    pub(super) fn supply(&self, resource: &Resource, need: Need) -> Option<&Supply> {
        self.parts.get(resource)?.supply(need)
    }

    /// Returns whether a source had the data, and has not sent it for a while.
    pub(super) fn is_silent(&self, resource: &Resource, need: Need, now: i64) -> bool {
        let entry = self.parts.get(resource).and_then(|part| part.entry(need));
        entry.is_some_and(|entry| entry.supply == Supply::Available && now - entry.reported_at > SILENCE)
    }

    /// Ends the volumes, logs and machines that their sources no longer report.
    pub(super) fn expire(&mut self, now: i64) {
        if !self.has_started && self.started_at.is_some_and(|at| now - at >= STARTUP) {
            self.has_started = true;
            self.has_changed = true;
        }
        let ended = self.parts.iter().filter(|(resource, part)| self.has_ended(resource, part, now));
        let ended: Vec<Resource> = ended.map(|(resource, _)| resource.clone()).collect();
        self.remove(|resource| ended.binary_search(resource).is_ok());
        for entry in self.parts.values_mut().flat_map(|part| &mut part.entries) {
            if matches!(entry.need, Need::Log(_)) && now - entry.reported_at > SILENCE && !entry.is_interrupted() {
                entry.supply = Shortage::Interrupted
                    .because("the source of the log has stopped", "check that source, or its node agent");
                self.has_changed = true;
            }
        }
    }

    fn has_ended(&self, resource: &Resource, part: &Part, now: i64) -> bool {
        let last = part.entries.iter().map(|entry| entry.reported_at).max();
        match (&resource.node, &resource.part, last) {
            (_, _, None) => part.role == Role::Other && now > FORGET_AFTER,
            // A source reports its settings for the whole cluster only once.
            (None, None, _) => false,
            (Some(_), None, Some(last)) => part.role == Role::Other && now - last > FORGET_AFTER,
            (None, Some(_), Some(last)) => now - last > SILENCE,
            // A volume stays while its whole node is silent.
            (Some(_), Some(_), Some(last)) => {
                let node = self.parts.get(&Resource { part: None, ..resource.clone() });
                node.map_or(now, Part::measured_at) - last > SILENCE
            }
        }
    }
}

impl Part {
    pub(super) fn restored(watched: Kinds, lost: Kinds) -> Self {
        Self { watched, lost, ..Self::default() }
    }

    pub(super) fn supply(&self, need: Need) -> Option<&Supply> {
        self.entry(need).map(|entry| &entry.supply)
    }

    fn entry(&self, need: Need) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.need == need)
    }

    /// Returns when a source last measured the machine.
    fn measured_at(&self) -> i64 {
        let figures =
            self.entries.iter().filter(|entry| matches!(entry.need, Need::Machine(_)) && !entry.is_interrupted());
        figures.map(|entry| entry.reported_at).max().unwrap_or_default()
    }
}

impl Entry {
    fn is_interrupted(&self) -> bool {
        self.supply.shortage() == Some(Shortage::Interrupted)
    }
}
