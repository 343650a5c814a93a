//! The effect of a server's own figures on the coverage of a node that also has a host source.

use tidegate_event::internal::{Machine, Need, Shortage, Supply, system};
use tidegate_event::{Event, Name, Resource, Signal};

use super::part::Role;
use super::scope::Scope;
use super::tracker::CoverageTracker;
use crate::internal::{ServerFigures, ServerMemory};

/// The time after which the figures of a silent server are out of date, in milliseconds.
const CURRENT: i64 = 300_000;
/// The shares of a machine's memory that a server without a container limit reports as its limit.
const USUAL_HEAP_SHARES: [f64; 2] = [1.0, 0.6];

/// The last figures of a server.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ServerReport {
    /// The figures of the node that the detectors receive from the server, except for volumes.
    figures: Vec<Machine>,
    /// The volumes whose samples the detectors receive from the server.
    volumes: Vec<Name>,
    /// The limit of its garbage collector, if nothing else shows how much memory it may use.
    lone_heap_limit: Option<f64>,
}

impl CoverageTracker {
    /// Records the samples that the detectors receive from the server of `node`, because its host source lacks them.
    pub fn set_server_samples(&mut self, node: &Resource, signals: &[Signal]) {
        let (mut figures, mut volumes) = (Vec::new(), Vec::new());
        for signal in signals {
            let Signal::Event(Event::Metric(sample)) = signal else { continue };
            match (&*sample.name, &sample.resource.part) {
                (system::CORES, None) => figures.push(Machine::Cores),
                (system::LOAD, None) => figures.push(Machine::Load),
                (system::MEMORY_USED, None) => figures.push(Machine::Memory),
                (system::VOLUME_USED, Some(volume)) => volumes.push(volume.clone()),
                _ => {}
            }
        }
        self.update_server(node, |report| ServerReport { figures, volumes, ..report });
    }

    pub(super) fn observe_server(&mut self, node: &Resource, figures: &ServerFigures) {
        let ServerMemory { usage, process, heap_limit, is_limit_assumed, .. } = figures.memory;
        let is_alone = figures.is_fallback && is_limit_assumed && usage.is_none() && process.is_none();
        let lone_heap_limit = if is_alone { heap_limit } else { None };
        self.update_server(node, |report| ServerReport { lone_heap_limit, ..report });
    }

    /// Removes the figures of a server that has not responded.
    pub(super) fn forget_server(&mut self, node: &Resource) {
        self.update_server(node, |_| ServerReport::default());
    }

    /// Records the memory that a host source has measured.
    pub(super) fn set_memory_total(&mut self, node: &Resource, bytes: f64) {
        if let Some(scope) = self.scope(node) {
            let part = scope.parts.entry(node.clone()).or_default();
            scope.has_changed |= part.memory_total.replace(bytes) != Some(bytes) && part.server.is_some();
        }
    }

    fn update_server(&mut self, node: &Resource, update: impl FnOnce(ServerReport) -> ServerReport) {
        let now = self.now();
        let Some(scope) = self.scope(node) else { return };
        let before =
            scope.parts.get_mut(node).and_then(|part| part.server.take()).map(|last| last.0).unwrap_or_default();
        let after = update(before.clone());
        scope.has_changed |= after != before;
        if after != ServerReport::default() {
            scope.parts.entry(node.clone()).or_default().server = Some(Box::new((after, now)));
        }
    }
}

impl Scope {
    pub(super) fn expire_servers(&mut self, now: i64) {
        for part in self.parts.values_mut() {
            self.has_changed |= part.server.take_if(|last| now - last.1 > CURRENT).is_some();
        }
    }

    /// Returns the supply that the server's figures give a resource, instead of the `own` one of its host source.
    pub(super) fn server_supply(&self, resource: &Resource, need: Need, own: Option<Shortage>) -> Option<Supply> {
        let Need::Machine(figure) = need else { return None };
        let node = self.parts.get(&resource.without_part()).filter(|node| node.role != Role::Down)?;
        let server = &node.server.as_ref()?.0;
        let fits = |heap: f64, total: f64| {
            USUAL_HEAP_SHARES
                .iter()
                .any(|share| (heap - share * total).abs() <= share * total * ServerMemory::TOLERANCE)
        };
        let has_unknown_limit =
            server.lone_heap_limit.zip(node.memory_total).is_some_and(|(heap, total)| !fits(heap, total));
        let is_measured = server.figures.contains(&figure);
        match (figure, &resource.part, own) {
            (Machine::Memory, None, _) if has_unknown_limit && (own.is_none() || is_measured) => {
                Some(Shortage::Partial.because(
                    "only the machine's memory is watched, but the server has a different limit, as in a container",
                    "set physical_memory to the limit of the container, or else to the memory of the machine",
                ))
            }
            (_, _, None) => None,
            (_, None, _) if is_measured => Some(Supply::Available),
            (Machine::Volumes, Some(volume), _) if server.volumes.contains(volume) => Some(Supply::Available),
            (Machine::Volumes, None, Some(Shortage::Interrupted)) if !server.volumes.is_empty() => {
                Some(Shortage::Partial.because(
                    "the server's figures cover the database volume, but the other volumes have no data",
                    "check the node agent or the host source",
                ))
            }
            _ => None,
        }
    }
}
