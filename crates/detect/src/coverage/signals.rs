//! Finds out from the signals which data the sources have.
//!
//! Ordinary samples, gaps and gossip show most of it, also for custom sources. For the rest, sources send a [`Supply`].

use tidegate_event::internal::{Kind, Machine, Need, SUPPLY, Shortage, Supply};
use tidegate_event::{Event, LogRecord, Name, NodeState, Presence, Resource, Sample, Signal, ViewErrorKind};

use super::assessment::{POLL_ALL, UNREACHABLE};
use super::part::{Entry, LASTING, Role};
use super::result::scope_of;
use super::scope::{Outage, SILENCE};
use super::tracker::CoverageTracker;
use crate::ClusterRound;
use crate::kinds::metrics::{METRICS_MISSING_REASON, TARGET_FAILING, VOLUME_NOT_RESPONDING, VOLUME_READ_ONLY};
use crate::log::is_from_database;

const VOLUMES: Need = Need::Machine(Machine::Volumes);

impl CoverageTracker {
    /// Processes signals of a source. The next tick updates the coverage.
    pub fn observe(&mut self, source: &Name, signals: &[Signal]) {
        self.source = source.clone();
        for signal in signals {
            self.signal(signal);
        }
    }

    /// Records the machine whose container logs have a line of a polled node.
    pub fn locate(&mut self, node: &Name, log: &Resource) {
        if let Some((scope, machine)) = self.scope(log).zip(log.node.as_ref()) {
            scope.has_changed |= scope.machines.insert(node.clone(), machine.clone()).as_ref() != Some(machine);
        }
    }

    fn signal(&mut self, signal: &Signal) {
        if let Some(round) = self.rounds.observe(signal) {
            return self.gossip(&round);
        }
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample),
            Signal::Event(Event::Log(record)) if record.resource != self.last_log => self.line(record),
            Signal::Gap { resource, why } => self.gap(resource, why),
            Signal::Retired { resource, .. } => self.remove(resource),
            Signal::Event(_) | Signal::Views(_) | Signal::Restored { .. } => {}
        }
    }

    fn sample(&mut self, sample: &Sample) {
        let resource = &sample.resource;
        match &*sample.name {
            "system.cpu.physical.count" => self.set(resource, Need::Machine(Machine::Cores), Supply::Available),
            "system.load.1m" => self.set(resource, Need::Machine(Machine::Load), Supply::Available),
            "system.memory.used" => self.set(resource, Need::Machine(Machine::Memory), Supply::Available),
            "system.filesystem.used" => {
                self.set(&resource.without_part(), VOLUMES, Supply::Available);
                self.set(resource, VOLUMES, Supply::Available);
            }
            "system.filesystem.listed" | "system.filesystem.count" => self.listed(resource),
            "system.filesystem.missing" => self.set(resource, Need::NamedVolumes, Supply::Available),
            "system.filesystem.missing_reason" => self.unusable_volume(resource, reason(sample)),
            "kurrentdb.certificate.not_after" => self.set(resource, Need::Tls, Supply::Available),
            "kurrentdb.certificate.count" => {
                // The source sends it only once, so it must outlast a retired node.
                let supply = Shortage::NotApplicable.because("the nodes do not use TLS", "");
                self.set(&scope_of(resource), Need::Tls, supply);
            }
            TARGET_FAILING => self.set(resource, Need::Target, Supply::Available),
            METRICS_MISSING_REASON if resource.part.is_some() => {
                self.failing_agent(&resource.without_part(), reason(sample));
            }
            SUPPLY => Supply::read(sample).into_iter().for_each(|(need, supply)| self.set(resource, need, supply)),
            _ => {}
        }
    }

    fn unusable_volume(&mut self, volume: &Resource, reason: &str) {
        // The source still measures a read-only volume.
        if reason.starts_with(VOLUME_READ_ONLY) {
            return;
        }
        let is_mounted = reason.starts_with(VOLUME_NOT_RESPONDING);
        let fix = if is_mounted { "check the disk or the file server" } else { "mount the volume" };
        self.set(volume, VOLUMES, Shortage::Interrupted.because(reason, fix));
    }

    /// Processes an entry or the end of a list of volumes.
    fn listed(&mut self, resource: &Resource) {
        let now = self.now();
        let Some(part) = self.scope(resource).and_then(|scope| scope.parts.get_mut(resource)) else { return };
        part.listed_at = Some(now);
        // It was measured before the start.
        if let Some(volume) = resource.part.as_ref().filter(|_| part.supply(VOLUMES).is_none()) {
            self.gap(resource, &format!("{volume} is read-only"));
        }
    }

    fn failing_agent(&mut self, node: &Resource, reason: &str) {
        let now = self.now();
        let source = self.source.clone();
        // The node may have a second agent that works.
        let is_silent = |entry: &Entry| entry.reported_at == LASTING || now - entry.reported_at > SILENCE;
        let supply = Shortage::Interrupted.because(reason, "check the node agent");
        if let Some(scope) = self.scope(node)
            && let Some(part) = scope.parts.get_mut(node)
        {
            scope.has_changed |= part.interrupt(&source, &supply, is_silent);
        }
    }

    /// Counts a log as read if its source sends no supply. That does not expire, because a node can be silent for hours.
    fn line(&mut self, record: &LogRecord) {
        self.last_log = record.resource.clone();
        let logs = || Kind::all_needs().iter().copied().filter(|need| matches!(need, Need::Log(_)));
        let mut supplies = logs().filter_map(|need| self.supply(&record.resource, need));
        let is_known = supplies.any(|supply| supply.shortage() != Some(Shortage::Interrupted));
        if !is_known && record.resource.node.is_some() && is_from_database(record) {
            for need in logs() {
                self.set_entry(&record.resource, Entry { need, supply: Supply::Available, reported_at: LASTING });
            }
        }
    }

    fn gossip(&mut self, round: &ClusterRound<'_>) {
        let ClusterRound { views, state, .. } = round;
        let has_response = state.nodes.iter().any(|node| node.presence == Presence::Up);
        // The detectors report nodes that are down.
        let mut errors = state.nodes.iter().filter(|_| !has_response).filter_map(|node| node.error.as_ref());
        let refusal = errors.find(|error| !matches!(error.kind, ViewErrorKind::Refused | ViewErrorKind::TimedOut));
        let outage = match () {
            () if refusal.is_some() || !state.leaders.is_empty() => None,
            () if has_response => Some(Outage::NoLeader),
            () => Some(Outage::NoResponse),
        };
        let source = self.source.clone();
        if let Some(scope) = self.scope(&views.resource) {
            let nodes: Vec<_> = state.nodes.iter().map(|node| (&node.name, role(node))).collect();
            scope.set_nodes(&views.resource, &nodes);
            scope.set_outage(&source, outage);
        }
        let supply = match refusal {
            Some(error) => Shortage::Interrupted.because(&format!("cannot read /gossip: {error}"), ""),
            None => Supply::Available,
        };
        self.set(&views.resource, Need::Gossip, supply);
        if let Some(leader) = state.leader().filter(|leader| !leader.is_polled()) {
            self.lose_leader(&views.resource, leader);
        }
    }

    fn lose_leader(&mut self, cluster: &Resource, leader: &NodeState) {
        let supply = if leader.presence == Presence::NotReachableFromHere {
            Shortage::Interrupted.because(UNREACHABLE, "")
        } else {
            Shortage::Missing.because(&format!("the source does not poll the leader, {}", leader.name), POLL_ALL)
        };
        for &need in Kind::all_needs().iter().filter(|need| need.is_of_cluster() && need.is_scraped()) {
            if self.supply(cluster, need).and_then(Supply::shortage) < Some(Shortage::Off) {
                self.set(cluster, need, supply.clone());
            }
        }
    }

    fn gap(&mut self, resource: &Resource, why: &str) {
        let figure = match resource.part.as_deref().unwrap_or_default() {
            "cpu" => Machine::Cores,
            "load" => Machine::Load,
            "memory" => Machine::Memory,
            "filesystems" => Machine::Volumes,
            volume if volume.starts_with('/') => {
                let fix = "check the volume and the agent's permissions, or list only the others in `volumes`";
                return self.set(resource, VOLUMES, Shortage::Missing.because(why, fix));
            }
            _ => return,
        };
        let supply = Shortage::Missing.because(why, "check that the agent can read /proc and /sys");
        self.set(&resource.without_part(), Need::Machine(figure), supply);
    }
}

fn role(node: &NodeState) -> Role {
    match node.presence {
        Presence::Up => Role::Up,
        Presence::NotPolled => Role::Unpolled,
        Presence::NotReachableFromHere => Role::Unreachable,
        _ => Role::Down,
    }
}

fn reason(sample: &Sample) -> &str {
    sample.labels.value("reason").map_or("", |reason| reason)
}
