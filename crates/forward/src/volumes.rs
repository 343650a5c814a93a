//! Repeats the list of a node's volumes, by which the central agent closes the issues of the others.
//!
//! A host source sends it only at its start and after a change, when the central agent may be down. So each pulse has it too.
//! The central agent uses each list once: a repeated one would also close the issues of volumes that only the server measures.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{Audience, NAMED_VOLUME, NAMED_VOLUME_COUNT};
use tidegate_event::{Event, Name, Resource, Sample, Signal};

use crate::nodes::MAX_NODES;

const LISTED: &str = "system.filesystem.listed";
const COUNT: &str = "system.filesystem.count";
/// The metric that only the volumes in `volumes` have.
const MISSING: &str = "system.filesystem.missing";
/// The number of lists that are remembered for a node. It can have more than one agent.
const MAX_LISTS: usize = 8;

/// The volumes of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct VolumeList {
    /// The time of the measurement in milliseconds, which identifies the list.
    at: i64,
    mounted: Vec<Name>,
    /// The volumes that may be in `volumes`.
    named: Vec<Name>,
}

impl VolumeList {
    /// Returns the list in the signals of one measurement.
    pub(crate) fn of(signals: &[Signal]) -> Option<Self> {
        let (mut at, mut mounted, mut named) = (None, Vec::new(), Vec::new());
        for signal in signals {
            match signal {
                Signal::Event(Event::Metric(sample)) => match &*sample.name {
                    COUNT => at = Some(sample.at.timestamp_millis()),
                    LISTED => mounted.extend(sample.resource.part.clone()),
                    MISSING => named.extend(sample.resource.part.clone()),
                    _ => {}
                },
                // While the mounts are unreadable, a named volume has nothing else.
                Signal::Gap { resource, .. } => named.extend(resource.part.clone()),
                _ => {}
            }
        }
        Some(Self { at: at?, mounted, named })
    }

    fn into_signals(self, node: &Resource, now: DateTime<Utc>) -> Vec<Signal> {
        let sample = |name, part, value| {
            let mut sample = Sample::new(name, Resource { part, ..node.clone() }, value, "1", now).ok()?;
            sample.audience = Audience::Detectors;
            Some(Signal::from(sample))
        };
        let mut signals = Vec::new();
        for (volumes, entry, count) in [(self.mounted, LISTED, COUNT), (self.named, NAMED_VOLUME, NAMED_VOLUME_COUNT)] {
            let end = sample(count, None, volumes.len() as f64);
            signals.extend(volumes.into_iter().filter_map(|volume| sample(entry, Some(volume), 1.0)).chain(end));
        }
        signals
    }
}

/// The lists that the central agent has used since its start, for each node that has been measured since.
#[derive(Debug, Default)]
pub(crate) struct UsedLists(BTreeMap<Resource, Vec<i64>>);

impl UsedLists {
    /// Records a current sample.
    pub(crate) fn observe(&mut self, sample: &Sample) {
        if sample.resource.part.is_none()
            && sample.name.starts_with("system.")
            && !self.0.contains_key(&sample.resource)
        {
            if self.0.len() >= 2 * MAX_NODES {
                self.0.clear();
            }
            self.0.insert(sample.resource.clone(), Vec::new());
        }
    }

    /// Returns the samples of a new list. It waits for a measurement, because a listed volume without one counts as read-only.
    pub(crate) fn use_once(&mut self, node: &Resource, list: VolumeList, now: DateTime<Utc>) -> Vec<Signal> {
        let Some(used) = self.0.get_mut(node).filter(|used| !used.contains(&list.at)) else { return Vec::new() };
        used.truncate(MAX_LISTS - 1);
        used.insert(0, list.at);
        list.into_signals(node, now)
    }
}
