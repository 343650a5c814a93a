//! Finds the consumers that fail together, because they have the same checkpoint store or system projection.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::LagReading;
use tidegate_detect::internal::{LagIncident, LagNote};
use tidegate_event::Name;

use super::failure::StoreFailure;
use crate::list::join_names;

/// The time for which an incident lasts after the last failure. In a crash loop, the store responds now and then.
const LASTS: TimeDelta = TimeDelta::minutes(2);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Dependency {
    /// With the index of its first consumer.
    Store(usize),
    Projection(Name),
}

/// The first and the last failure of each dependency.
#[derive(Default)]
pub(super) struct Incidents(BTreeMap<Dependency, (DateTime<Utc>, DateTime<Utc>)>);

impl Incidents {
    /// Adds the incidents to the readings of a round. `stores`: the store of each, and its failure.
    pub(super) fn assign<'a>(
        &mut self,
        readings: &mut [LagReading],
        stores: impl Iterator<Item = (usize, Option<&'a StoreFailure>)>,
        at: DateTime<Utc>,
    ) {
        self.0.retain(|_, (_, last)| (at - *last).abs() <= LASTS);
        // One missing series is a problem of its consumer. If all are missing, the store has failed.
        let stores: Vec<_> = stores.collect();
        let working: BTreeSet<usize> =
            stores.iter().filter(|(_, failure)| failure.is_none()).map(|(store, _)| *store).collect();
        let mut users: BTreeMap<Dependency, Vec<&mut LagReading>> = BTreeMap::new();
        for (reading, (store, failure)) in readings.iter_mut().zip(stores) {
            let (dependency, fails) = match &reading.note {
                Some(LagNote::Unlinked { projection, .. }) => (Dependency::Projection(projection.clone()), true),
                _ => (
                    Dependency::Store(store),
                    !working.contains(&store) || matches!(failure, Some(StoreFailure::Unavailable(_))),
                ),
            };
            if fails {
                self.0.entry(dependency.clone()).or_insert((at, at)).1 = at;
            }
            users.entry(dependency).or_default().push(reading);
        }
        for (dependency, readings) in users {
            let (Some((since, _)), [first, _, ..]) = (self.0.get(&dependency), &*readings) else { continue };
            let (name, noun) = match &dependency {
                Dependency::Store(_) => (&first.name, "checkpoint store"),
                Dependency::Projection(name) => (name, "projection"),
            };
            let incident = LagIncident {
                id: format!("{noun} {name}@{}", since.timestamp()).into(),
                text: format!(
                    "These consumers use the same {noun}: {}.",
                    join_names(readings.iter().map(|one| &one.name))
                )
                .into(),
            };
            for reading in readings {
                reading.incident = Some(incident.clone());
            }
        }
    }
}
