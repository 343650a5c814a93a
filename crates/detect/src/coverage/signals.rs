//! Finds out from the signals which data the sources have.
//!
//! Ordinary samples, gaps and gossip show most of it, also for custom sources. For the rest, sources send a [`Supply`].

use tidegate_event::internal::{Kind, Machine, Need, SUPPLY, Shortage, Supply};
use tidegate_event::{
    ClusterViews, Event, LogRecord, Member, MemberRole, Name, NodeView, Resource, Sample, Signal, ViewErrorKind,
};

use super::assessment::POLL_ALL;
use super::part::{Entry, LASTING, Role};
use super::result::scope_of;
use super::scope::SILENCE;
use super::tracker::CoverageTracker;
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

    fn signal(&mut self, signal: &Signal) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample),
            Signal::Event(Event::Log(record)) if record.resource != self.last_log => self.line(record),
            Signal::Views(views) => self.gossip(views),
            Signal::Gap { resource, why } => self.gap(resource, why),
            Signal::Retired { resource, .. } => self.remove(resource),
            Signal::Event(_) | Signal::Restored { .. } => {}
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

    fn gossip(&mut self, views: &ClusterViews) {
        let role = |node: &NodeView| if node.view.is_ok() { Role::Up } else { Role::Down };
        let mut nodes: Vec<_> = views.nodes.iter().map(|node| (&node.node, role(node))).collect();
        let unpolled: Vec<&Member> = unpolled(views).collect();
        nodes.extend(unpolled.iter().map(|member| (&member.node, Role::Unpolled)));
        if let Some(scope) = self.scope(&views.resource) {
            scope.set_nodes(&views.resource, &nodes);
        }
        // The detectors report nodes that are down.
        let mut errors = views.nodes.iter().filter_map(|node| node.view.as_ref().err());
        let refusal = errors.find(|error| !matches!(error.kind, ViewErrorKind::Refused | ViewErrorKind::TimedOut));
        let supply = match refusal.filter(|_| views.nodes.iter().all(|node| node.view.is_err())) {
            Some(error) => Shortage::Interrupted.because(&format!("cannot read /gossip: {error}"), ""),
            None => Supply::Available,
        };
        self.set(&views.resource, Need::Gossip, supply);
        if let Some(leader) = unpolled.iter().find(|member| member.role == MemberRole::Leader) {
            self.lose_leader(&views.resource, &leader.node);
        }
    }

    fn lose_leader(&mut self, cluster: &Resource, leader: &str) {
        let reason = format!("the source does not poll the leader, {leader}");
        let supply = Shortage::Missing.because(&reason, POLL_ALL);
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

/// Returns the live members that are none of the polled nodes. That is only certain if all of those respond.
fn unpolled(views: &ClusterViews) -> impl Iterator<Item = &Member> {
    let is_other =
        |node: &NodeView, member: &Member| node.view.iter().flat_map(|view| &view.own).any(|own| *own != member.node);
    let members = views.nodes.iter().take(1).flat_map(|node| &node.view).flat_map(|view| &view.members);
    members.filter(move |member| member.alive && views.nodes.iter().all(|node| is_other(node, member)))
}

fn reason(sample: &Sample) -> &str {
    sample.labels.value("reason").map_or("", |reason| reason)
}
