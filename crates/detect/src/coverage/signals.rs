//! Finds out from the signals which data the sources have.
//!
//! Ordinary samples, gaps and gossip show most of it, also for custom sources. For the rest, sources send a [`Supply`].

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{
    Kind, LOGS_PART, LOGS_READABLE, Lack, METRICS_PART, Machine, NAMED_VOLUME, Need, NodeAgent, SUPPLY, Shortage,
    Supply, system,
};
use tidegate_event::{
    ClusterViews, Event, LogRecord, Name, NodeState, Presence, Resource, Sample, Signal, ViewErrorKind,
};

use super::assessment::{POLL_ALL, UNREACHABLE};
use super::missing::{DataChange, Input, is_volume};
use super::part::{Entry, LASTING, Role};
use super::result::scope_of;
use super::scope::{Outage, SILENCE};
use super::tracker::CoverageTracker;
use crate::clock::to_ms;
use crate::internal::ServerFigures;
use crate::kinds::metrics::{
    METRICS_MISSING, METRICS_MISSING_REASON, TARGET_FAILING, TARGET_FAILING_REASON, VolumeFault,
};
use crate::kurrentdb::log::is_from_database;
use crate::{ClusterConsensus, ClusterRound};

const VOLUMES: Need = Need::Machine(Machine::Volumes);

impl CoverageTracker {
    /// Processes signals of a source. The next tick updates the coverage.
    pub fn observe(&mut self, source: &Name, signals: &[Signal]) {
        self.observe_at(source, signals, self.last_tick.unwrap_or_default());
    }

    /// Processes signals that have arrived at `now`. Returns the changes in the table of missing data.
    pub fn observe_at(&mut self, source: &Name, signals: &[Signal], now: DateTime<Utc>) -> Vec<DataChange> {
        self.source = source.clone();
        self.inputs = self.missing.remove(source).unwrap_or_default();
        self.inputs.now = now;
        let mut last = None;
        for signal in signals {
            self.signal(signal);
            if !self.inputs.is_empty() {
                self.end_gaps(signal, &mut last);
            }
        }
        let changes = self.inputs.finish();
        if !self.inputs.is_empty() {
            self.missing.insert(source.clone(), std::mem::take(&mut self.inputs));
        }
        changes
    }

    /// Records the machine whose container logs have a line of a polled node.
    pub fn locate(&mut self, node: &Name, log: &Resource) {
        if let Some((scope, machine)) = self.scope(log).zip(log.node.as_ref()) {
            scope.has_changed |= scope.machines.insert(node.clone(), machine.clone()).as_ref() != Some(machine);
        }
    }

    /// Ends the gaps of a resource that has sent data. Hundreds of signals in a row equal `last`, and need no search.
    fn end_gaps<'a>(&mut self, signal: &'a Signal, last: &mut Option<(Input, &'a Resource)>) {
        let (input, resource) = match signal {
            Signal::Event(Event::Metric(sample)) if is_measurement(sample) => (Input::Samples, &sample.resource),
            Signal::Event(Event::Log(record)) => (Input::LogFile, &record.resource),
            _ => {
                *last = None;
                return;
            }
        };
        let is_same = |other: &Resource| other.has_same_node(resource) && other.part == resource.part;
        if last.replace((input, resource)).is_some_and(|last| last.0 == input && is_same(last.1)) {
            return;
        }
        if input == Input::LogFile {
            self.inputs.restore_part(input, resource, LOGS_PART);
            // Without a configured node, each line has its own.
            self.inputs.restore_part(input, &Resource { node: None, ..resource.clone() }, LOGS_PART);
        } else {
            self.inputs.restore(input, resource);
            self.inputs.restore(input, &resource.without_part());
        }
    }

    fn signal(&mut self, signal: &Signal) {
        if let Signal::Views(views) = signal {
            self.responses(views);
        }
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
            system::CORES => self.measured(resource, Machine::Cores),
            system::LOAD => {
                self.require_cores(resource);
                self.measured(resource, Machine::Load);
            }
            ClusterConsensus::INTERVAL_METRIC => {
                if let Some(scope) = self.scope(resource) {
                    scope.gossip_interval = Duration::try_from_secs_f64(sample.value()).map_or(0, to_ms);
                }
            }
            system::MEMORY_TOTAL if resource.part.is_none() => self.set_memory_total(resource, sample.value()),
            ServerFigures::METRIC => {
                if let Some(figures) = sample.payload() {
                    self.observe_server(resource, figures);
                }
            }
            system::MEMORY_USED => self.measured(resource, Machine::Memory),
            system::VOLUME_USED => {
                self.measured(&resource.without_part(), Machine::Volumes);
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
            TARGET_FAILING => {
                self.set(resource, Need::Target, Supply::Available);
                if sample.value() == 0.0 {
                    self.inputs.restore(Input::Endpoint, resource);
                }
            }
            TARGET_FAILING_REASON => {
                self.inputs.fail(Input::Endpoint, resource, &format!("cannot read the target: {}", reason(sample)));
            }
            METRICS_MISSING => {
                self.add_arrival(&resource.without_part());
                match resource.part {
                    _ if sample.value() != 0.0 => {}
                    Some(_) => self.inputs.restore(Input::Endpoint, resource),
                    // The failure is excused, but the metrics are still missing.
                    None if sample.labels.value("reason").is_some() => {}
                    None => self.inputs.restore_part(Input::Samples, resource, METRICS_PART),
                }
            }
            METRICS_MISSING_REASON if resource.part.is_some() => {
                self.inputs.fail(Input::Endpoint, resource, reason(sample));
                self.failing_agent(&resource.without_part(), reason(sample));
            }
            METRICS_MISSING_REASON => {
                let why = format!("cannot read /metrics: {}", reason(sample));
                self.gap(&resource.clone().with_part(METRICS_PART), &why);
            }
            LOGS_READABLE => self.inputs.restore(Input::LogFile, resource),
            SUPPLY => Supply::read(sample).into_iter().for_each(|(need, supply)| self.report(resource, need, supply)),
            _ => {}
        }
    }

    fn measured(&mut self, node: &Resource, figure: Machine) {
        self.inputs.restore_part(Input::Samples, node, part_of(figure));
        self.set(node, Need::Machine(figure), Supply::Available);
        self.add_arrival(node);
    }

    /// Records the time of a gossip round or a measurement. Machines without a cluster can end at any time.
    fn add_arrival(&mut self, resource: &Resource) {
        let (source, now) = (self.source.clone(), self.now());
        if let Some(scope) = self.scope(resource)
            && resource.cluster.is_some()
        {
            scope.add_arrival(&source, resource, now);
        }
    }

    /// Reports a node that sends its load a second time, although no source has sent or explained its cores.
    fn require_cores(&mut self, node: &Resource) {
        let [cores, load] = [Machine::Cores, Machine::Load].map(Need::Machine);
        if self.supply(node, cores).is_none() && self.supply(node, load) == Some(&Supply::Available) {
            let (reason, fix) = ("the number of cores is unknown", "send `system.cpu.physical.count` with the load");
            self.inputs.fail(
                Input::Samples,
                &node.clone().with_part(part_of(Machine::Cores)),
                &format!("{reason}; {fix}"),
            );
            self.set(node, cores, Shortage::Off.because(reason, fix));
        }
    }

    /// Processes a supply that a source has sent.
    fn report(&mut self, resource: &Resource, need: Need, mut supply: Supply) {
        let now = self.elapsed;
        if supply.is_absent()
            && self.scope(resource).is_some_and(|scope| scope.has_enough_logs_without(resource, need, now))
        {
            supply = Shortage::NotApplicable.because("no database container runs on this machine", "");
        }
        match need {
            Need::Request(request) => self.update_input(Input::Request(request.path()), resource, &supply),
            Need::Checkpoint => self.update_input(Input::Checkpoint, resource, &supply),
            Need::Log(_) if supply.shortage() != Some(Shortage::Off) => {
                let log = resource.clone().with_part(LOGS_PART);
                self.inputs.restore(Input::LogFile, &log);
                self.update_input(Input::Log, &log, &supply);
            }
            Need::Machine(figure) => self.inputs.set_omitted(&resource.clone().with_part(part_of(figure))),
            _ => {}
        }
        self.set(resource, need, supply);
    }

    fn update_input(&mut self, input: Input, resource: &Resource, supply: &Supply) {
        // A failing checkpoint store opens its own issue. Unlike a running scan, it has a fix.
        let is_store_failure =
            |lack: &Lack| input == Input::Checkpoint && lack.shortage == Shortage::Interrupted && !lack.fix.is_empty();
        match supply.lack().filter(|lack| lack.shortage == Shortage::Missing || is_store_failure(lack)) {
            Some(lack) => self.inputs.fail(input, resource, &lack.reason),
            None => self.inputs.restore(input, resource),
        }
    }

    fn unusable_volume(&mut self, volume: &Resource, reason: &str) {
        let fix = match VolumeFault::parse(reason) {
            // The source still measures it.
            VolumeFault::ReadOnly => return,
            VolumeFault::NotResponding => "check the disk or the file server",
            VolumeFault::NotMounted => "mount the volume",
        };
        self.inputs.fail(Input::Samples, volume, reason);
        self.set(volume, VOLUMES, Shortage::Interrupted.because(reason, fix));
    }

    /// Processes an entry or the end of a list of volumes.
    fn listed(&mut self, resource: &Resource) {
        self.inputs.repeat(Input::Samples, resource);
        let now = self.now();
        let Some(part) = self.scope(resource).and_then(|scope| scope.parts.get_mut(resource)) else { return };
        part.listed_at = Some(now);
        // It was measured before the start.
        if part.supply(VOLUMES).is_none()
            && let Some(volume) = resource.part.as_ref()
        {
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

    /// Records which nodes have responded in a gossip round.
    fn responses(&mut self, views: &ClusterViews) {
        let is_polled = |node: &Resource| views.nodes.iter().any(|polled| node.node.as_ref() == Some(&polled.node));
        // A node is down before it is removed. The address of a load balancer is in no round, but still has metrics.
        let down = self.inputs.resources(Input::Gossip).filter(|node| views.resource.covers(node));
        let removed: Vec<Resource> = down.filter(|node| !is_polled(node)).cloned().collect();
        for node in &removed {
            self.inputs.remove(node);
        }
        for polled in &views.nodes {
            let node = views.resource.clone().with_node(polled.node.clone());
            match &polled.view {
                Ok(_) => self.inputs.restore(Input::Gossip, &node),
                Err(error) => self.inputs.fail(Input::Gossip, &node, &format!("cannot read /gossip: {error}")),
            }
        }
    }

    fn gossip(&mut self, round: &ClusterRound<'_>) {
        let ClusterRound { views, state, .. } = round;
        let has_response = state.nodes.iter().any(|node| node.presence == Presence::Up);
        // The detectors report nodes that are down.
        let mut errors = state.nodes.iter().filter_map(|node| node.error.as_ref());
        let refusal = if has_response {
            None
        } else {
            errors.find(|error| !matches!(error.kind, ViewErrorKind::Refused | ViewErrorKind::TimedOut))
        };
        let outage = match () {
            () if refusal.is_some() || !state.leaders.is_empty() => None,
            () if has_response => Some(Outage::NoLeader),
            () => Some(Outage::NoResponse),
        };
        let (source, now) = (self.source.clone(), self.now());
        if let Some(scope) = self.scope(&views.resource) {
            let nodes: Vec<_> = state.nodes.iter().map(|node| (&node.name, role(node))).collect();
            scope.set_nodes(&views.resource, &nodes);
            scope.set_outage(&source, outage);
            scope.excuse(|_, role| !has_response || matches!(role, Role::Down | Role::Unreachable), now);
        }
        let supply = match refusal {
            Some(error) => Shortage::Interrupted.because(&format!("cannot read /gossip: {error}"), ""),
            None => Supply::Available,
        };
        self.set(&views.resource, Need::Gossip, supply);
        self.add_arrival(&views.resource);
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
        if resource.part.as_deref() == Some(LOGS_PART) {
            self.inputs.fail(Input::LogFile, resource, why);
        } else if !self.inputs.contains(Input::Endpoint, resource) {
            self.inputs.fail(Input::Samples, resource, why);
        }
        if resource.part.as_deref() == Some(METRICS_PART) {
            self.forget_server(&resource.without_part());
        } else if is_volume(resource) {
            let fix = "check the volume and the agent's permissions, or list only the others in `volumes`";
            self.set(resource, VOLUMES, Shortage::Missing.because(why, fix));
        } else if let Some(figure) = figure_of(resource) {
            let supply = Shortage::Missing.because(why, "check that the agent can read /proc and /sys");
            self.set(&resource.without_part(), Need::Machine(figure), supply);
        }
    }
}

/// Returns the part that names a figure in a gap.
fn part_of(figure: Machine) -> &'static str {
    match figure {
        Machine::Cores => "cpu",
        Machine::Load => "load",
        Machine::Memory => "memory",
        Machine::Volumes => "filesystems",
    }
}

/// Returns the figure that the resource of a gap names.
pub(super) fn figure_of(gap: &Resource) -> Option<Machine> {
    let figures = [Machine::Cores, Machine::Load, Machine::Memory, Machine::Volumes];
    figures.into_iter().find(|figure| gap.part.as_deref() == Some(part_of(*figure)))
}

/// Returns whether a sample shows that its resource was measured. Sources also send the others after a failure.
fn is_measurement(sample: &Sample) -> bool {
    !matches!(
        &*sample.name,
        "system.filesystem.missing"
            | "system.filesystem.missing_reason"
            | "system.filesystem.listed"
            | NAMED_VOLUME
            | NodeAgent::METRIC
            | "up"
            | TARGET_FAILING
            | TARGET_FAILING_REASON
            | SUPPLY
    )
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
