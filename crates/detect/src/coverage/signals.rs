//! Finds out from the signals which data the sources have.
//!
//! Ordinary samples, gaps and gossip show most of it, also for custom sources. For the rest, sources send a [`Supply`].

use tidegate_event::internal::{Kind, Machine, Need, SUPPLY, Shortage, Supply};
use tidegate_event::{ClusterViews, Event, LogRecord, NodeView, Resource, Sample, Signal, ViewErrorKind};

use super::scope::Role;
use super::tracker::CoverageTracker;
use crate::kinds::metrics::{METRICS_MISSING_REASON, TARGET_FAILING};
use crate::log::is_from_database;

const VOLUMES: Need = Need::Machine(Machine::Volumes);

impl CoverageTracker {
    /// Processes a signal. The next tick updates the coverage.
    #[inline]
    pub fn observe(&mut self, signal: &Signal) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample),
            Signal::Event(Event::Log(record)) if record.resource != self.last_log => self.line(record),
            Signal::Views(views) => self.gossip(views),
            Signal::Gap { resource, why } => self.gap(resource, why),
            Signal::Retired { resource, .. } => self.remove(resource),
            Signal::Event(_) | Signal::Restored { .. } => {}
        }
    }

    #[inline]
    fn sample(&mut self, sample: &Sample) {
        let resource = &sample.resource;
        match &*sample.name {
            "system.cpu.physical.count" => self.set(resource, Need::Machine(Machine::Cores), Supply::Available),
            "system.load.1m" => self.set(resource, Need::Machine(Machine::Load), Supply::Available),
            "system.memory.used" => self.set(resource, Need::Machine(Machine::Memory), Supply::Available),
            "system.filesystem.used" => {
                self.set(&node_of(resource), VOLUMES, Supply::Available);
                self.set(resource, VOLUMES, Supply::Available);
            }
            "system.filesystem.missing" => self.set(resource, Need::NamedVolumes, Supply::Available),
            "system.filesystem.missing_reason" => {
                self.set(resource, VOLUMES, Shortage::Interrupted.because(reason(sample), "mount the volume"));
            }
            "kurrentdb.certificate.not_after" => self.set(resource, Need::Tls, Supply::Available),
            "kurrentdb.certificate.count" => {
                self.set(resource, Need::Tls, Shortage::NotApplicable.because("the nodes do not use TLS", ""));
            }
            TARGET_FAILING => self.set(resource, Need::Target, Supply::Available),
            METRICS_MISSING_REASON if resource.part.is_some() => self.failing_agent(&node_of(resource), reason(sample)),
            SUPPLY => Supply::read(sample).into_iter().for_each(|(need, supply)| self.set(resource, need, supply)),
            _ => {}
        }
    }

    fn failing_agent(&mut self, node: &Resource, reason: &str) {
        let now = self.now();
        let Some(scope) = self.scope(node) else { return };
        for need in Kind::all_needs().iter().copied().filter(|need| matches!(need, Need::Machine(_))) {
            // An agent that only reads logs never had these.
            if scope.is_silent(node, need, now) {
                scope.set(node, need, Shortage::Interrupted.because(reason, "check the node agent"), now);
            }
        }
    }

    /// Counts a log as read if its source sends no supply. That never ends, because a node can be silent for hours.
    fn line(&mut self, record: &LogRecord) {
        self.last_log = record.resource.clone();
        let logs = || Kind::all_needs().iter().copied().filter(|need| matches!(need, Need::Log(_)));
        let is_known = logs().any(|need| self.has_supply(&record.resource, need));
        if !is_known
            && record.resource.node.is_some()
            && is_from_database(record)
            && let Some(scope) = self.scope(&record.resource)
        {
            logs().for_each(|need| scope.set(&record.resource, need, Supply::Available, i64::MAX));
        }
    }

    fn gossip(&mut self, views: &ClusterViews) {
        let role = |node: &NodeView| if node.view.is_ok() { Role::Up } else { Role::Down };
        let nodes: Vec<_> = views.nodes.iter().map(|node| (&node.node, role(node))).collect();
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
        self.set(&node_of(resource), Need::Machine(figure), supply);
    }
}

fn node_of(resource: &Resource) -> Resource {
    Resource { part: None, ..resource.clone() }
}

fn reason(sample: &Sample) -> &str {
    sample.labels.value("reason").map_or("", |reason| reason)
}
