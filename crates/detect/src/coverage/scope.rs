//! The data that the sources have last had for one cluster or machine. Times are milliseconds since the start.

use std::collections::BTreeMap;

use tidegate_event::internal::{Need, Shortage, Supply};
use tidegate_event::{Name, Resource};

use super::part::{Entry, Part, Role};

/// The time after which a volume or a log that its source no longer reports has ended.
pub(super) const SILENCE: i64 = 60_000;
/// The time after which a silent resource is removed, unless it is a node of the database.
const FORGET_AFTER: i64 = 3_600_000;

/// A cluster, or a machine without one.
#[derive(Debug, Default)]
pub(super) struct Scope {
    /// The cluster itself, its nodes, and their volumes.
    pub(super) parts: BTreeMap<Resource, Part>,
    /// The machine on which each node has last written to a container log.
    pub(super) machines: BTreeMap<Name, Name>,
    /// Whether the data from before the start is no longer expected.
    pub(super) is_past_startup: bool,
    /// Whether the coverage must be assessed again.
    pub(super) has_changed: bool,
    /// Whether a source has reported a loss again since the last tick.
    pub(super) is_loss_confirmed: bool,
    pub(super) outage: Option<Outage>,
    /// The regular interval of a source that polls more often during a fault; otherwise 0.
    pub(super) gossip_interval: i64,
    /// How long a source has been silent.
    pub(super) silent_for: Option<i64>,
}

/// The states of a cluster in which the last reports of its source are out of date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    NoLeader,
    NoResponse,
}

impl Outage {
    /// Returns whether the database cannot meet a need. Another source may still measure the machine.
    pub(super) fn interrupts(self, need: Need) -> bool {
        need.is_scraped() && !matches!(need, Need::Machine(_)) && (self == Self::NoResponse || need.is_of_cluster())
    }

    pub(super) fn supply(self) -> Supply {
        match self {
            Self::NoLeader => Shortage::Interrupted.because("the cluster has no leader", ""),
            Self::NoResponse => Shortage::Interrupted.because("no node responds", ""),
        }
    }
}

impl Scope {
    /// Records a report of a source.
    pub(super) fn set(&mut self, source: &Name, resource: &Resource, entry: Entry) {
        let part = match self.parts.get_mut(resource) {
            Some(part) => part,
            None => self.parts.entry(resource.clone()).or_default(),
        };
        if part.role == Role::Other && resource.node.is_some() && matches!(entry.need, Need::Metric(_)) {
            part.role = Role::Scraped;
        }
        let is_missing = entry.supply.shortage() == Some(Shortage::Missing);
        self.is_loss_confirmed |= is_missing && part.lost.iter().any(|kind| kind.needs.contains(&entry.need));
        self.has_changed |= part.set(source, entry);
    }

    /// Records the nodes of a round of gossip, and removes those that are no longer polled.
    pub(super) fn set_nodes(&mut self, cluster: &Resource, nodes: &[(&Name, Role)]) {
        for (name, role) in nodes {
            let part = self.parts.entry(cluster.clone().with_node(Name::clone(name))).or_default();
            self.has_changed |= std::mem::replace(&mut part.role, *role) != *role;
        }
        self.machines.retain(|node, _| nodes.iter().any(|(name, _)| *name == node));
        let is_in_round = |resource: &Resource| nodes.iter().any(|(name, _)| resource.node.as_ref() == Some(name));
        // A derived state lists the unpolled members only while a node responds.
        let is_complete = nodes.iter().all(|(_, role)| *role != Role::Down);
        for (node, part) in &mut self.parts {
            if is_complete && matches!(part.role, Role::Unpolled | Role::Unreachable) && !is_in_round(node) {
                part.role = Role::Other;
                self.has_changed = true;
            }
        }
        let known = self.parts.iter().filter(|(_, part)| matches!(part.role, Role::Up | Role::Down));
        let former: Vec<Resource> = known.map(|(node, _)| node).filter(|node| !is_in_round(node)).cloned().collect();
        self.remove(|resource| former.iter().any(|node| node.covers(resource)));
    }

    pub(super) fn set_outage(&mut self, source: &Name, outage: Option<Outage>) {
        self.has_changed |= std::mem::replace(&mut self.outage, outage) != outage;
        if outage == Some(Outage::NoResponse) {
            let supply = Outage::NoResponse.supply();
            for part in self.parts.values_mut() {
                self.has_changed |= part.interrupt(source, &supply, |entry| matches!(entry.need, Need::Machine(_)));
            }
        }
    }

    pub(super) fn remove(&mut self, is_removed: impl Fn(&Resource) -> bool) {
        self.has_changed |= self.parts.extract_if(.., |resource, _| is_removed(resource)).count() > 0;
    }

    pub(super) fn supply(&self, resource: &Resource, need: Need) -> Option<&Supply> {
        self.parts.get(resource)?.supply(need)
    }

    /// Returns whether there is more than saved progress.
    pub(super) fn has_data(&self) -> bool {
        self.parts.values().flat_map(Part::entries).next().is_some()
    }

    /// Returns whether a source `kurrentdb` has sent data.
    pub(super) fn has_nodes(&self) -> bool {
        self.parts.values().any(|part| part.role != Role::Other)
    }

    /// Returns whether the other machines have a log for each running node. A log with a fault counts, because that is reported.
    pub(super) fn has_enough_logs_without(&self, machine: &Resource, need: Need, now: i64) -> bool {
        let is_log = |supply: &&Supply| !supply.is_absent() && supply.shortage() != Some(Shortage::NotApplicable);
        let others = self.parts.iter().filter(|(resource, _)| *resource != machine);
        let logs = others.filter_map(|(_, part)| part.supply(need)).filter(is_log).count();
        // A node that is down may have taken this machine's log with it, but that cannot explain a loss from before.
        let is_old_loss = self.parts.get(machine).is_some_and(|part| part.has_lost_log_before(now - SILENCE));
        let needs_log = |part: &&Part| part.role != Role::Other && (part.role != Role::Down || is_old_loss);
        self.has_nodes() && logs >= self.parts.values().filter(needs_log).count()
    }

    /// Ends the volumes, logs and machines that their sources no longer report.
    pub(super) fn expire(&mut self, now: i64) {
        if !self.is_past_startup && now > FORGET_AFTER {
            self.is_past_startup = true;
            self.has_changed = true;
        }
        self.check_silence(now);
        self.expire_servers(now);
        let ended = self.parts.iter().filter(|(resource, part)| self.has_ended(resource, part, now));
        let ended: Vec<Resource> = ended.map(|(resource, _)| resource.clone()).collect();
        self.remove(|resource| ended.binary_search(resource).is_ok());
        let is_silent_log = |entry: &Entry, time| entry.is_of_log() && now - entry.reported_at > time;
        for feed in self.parts.values_mut().flat_map(|part| &mut part.feeds) {
            self.has_changed |= feed.entries.extract_if(.., |entry| is_silent_log(entry, FORGET_AFTER)).count() > 0;
            for entry in
                feed.entries.iter_mut().filter(|entry| is_silent_log(entry, SILENCE) && !entry.is_interrupted())
            {
                entry.supply = Shortage::Interrupted
                    .because("the source of the log has stopped", "check that source, or its node agent");
                self.has_changed = true;
            }
        }
    }

    fn has_ended(&self, resource: &Resource, part: &Part, now: i64) -> bool {
        // Its removal would resolve the issue.
        if part.feeds.iter().any(|feed| feed.silence.is_some()) {
            return false;
        }
        let last = part.entries().map(|entry| entry.reported_at).max();
        if resource.node.is_some()
            && resource.part.is_some()
            && let Some(node) = self.parts.get(&resource.without_part())
        {
            // A volume stays while its node lists it, or is silent too.
            let is_listed = part.listed_at.is_some() && part.listed_at == node.listed_at;
            return !is_listed && node.measured_at() - last.unwrap_or_default() > SILENCE;
        }
        match (&resource.node, &resource.part, last) {
            (_, _, None) => part.role == Role::Other && now > FORGET_AFTER,
            // A source reports its settings for the whole cluster only once.
            (None, None, _) => false,
            (Some(_), None, Some(last)) => part.role == Role::Other && now - last > FORGET_AFTER,
            (_, Some(_), Some(last)) => now - last > SILENCE,
        }
    }
}
