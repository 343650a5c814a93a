//! Follows the system projections that write streams such as `$ce-order`. Without its projection, such a stream simply ends.

use std::collections::BTreeMap;

use tidegate_detect::internal::{MISSED_WRITE, SUBSYSTEM_DOWN};
use tidegate_event::{Name, Sample};

use crate::derived::count_appends;
use crate::projections::{NAMES, POSITION, reported_status};

/// The start of a stream name, and the projection that writes the stream.
const PROJECTIONS: [(&str, &str); 5] = [
    ("$ce-", "$by_category"),
    ("$et-", "$by_event_type"),
    ("$bc-", "$by_correlation_id"),
    ("$category-", "$stream_by_category"),
    ("$streams", "$streams"),
];
/// The scrapes in which a running projection must miss a write that another one reads, before it counts as stopped.
const MISSED_WRITES: u32 = 3;

#[derive(Debug, Default)]
pub(crate) struct Links {
    projections: BTreeMap<&'static str, Projection>,
    /// The leader in the last scrape, and its successful appends.
    appends: Option<(Name, f64)>,
}

#[derive(Debug, Default)]
struct Projection {
    /// `None` until a scrape has its status.
    is_running: Option<bool>,
    position: Option<f64>,
    /// The scrapes with a write that it has not read.
    missed: u32,
    has_advanced: bool,
}

/// The state of the projection that writes a stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum Linking {
    #[default]
    Works,
    Stopped,
    /// Applications have written since it stopped.
    MissesWrites,
}

pub(crate) fn projection_of(stream: &str) -> Option<&'static str> {
    PROJECTIONS.into_iter().find(|(prefix, _)| stream.starts_with(prefix)).map(|(_, name)| name)
}

impl Links {
    /// Records a scrape of the leader. `has_new_events`: a persistent subscription has seen the event of a client.
    pub(crate) fn observe(&mut self, leader: &Name, samples: &[Sample], has_new_events: bool) {
        let appends = count_appends(samples, "successful");
        let before = self.appends.replace((leader.clone(), appends));
        let has_append = before.is_some_and(|(node, count)| node == *leader && count < appends);
        let are_off = samples.iter().any(shows_no_projections);
        let is_of_system =
            |sample: &&Sample| sample.labels.value("projection").is_some_and(|name| name.starts_with('$'));
        let samples: Vec<&Sample> = samples.iter().filter(is_of_system).collect();
        let value = |metric: &str, name: &str| {
            let mut series = samples.iter().filter(|sample| *sample.name == *metric);
            series
                .find(|sample| sample.labels.value("projection").is_some_and(|own| **own == *name))
                .map(|one| one.value())
        };
        let any_advances = self.projections.iter().any(|(name, one)| one.advances_to(value(POSITION, name)));
        for (_, name) in PROJECTIONS {
            let projection = self.projections.entry(name).or_default();
            let status = samples.iter().find(|sample| reported_status(sample) == Some((name, "Running")));
            let is_running = status.map(|one| one.value() > 0.0).or(are_off.then_some(false)).or(projection.is_running);
            let position = value(POSITION, name).or(projection.position);
            projection.has_advanced |= projection.advances_to(position);
            if is_running != projection.is_running || position != projection.position {
                projection.missed = 0;
            } else if is_running == Some(true) {
                projection.missed += u32::from(any_advances && value(MISSED_WRITE, name).is_some());
            } else {
                projection.missed += u32::from(any_advances || has_append || has_new_events);
            }
            (projection.is_running, projection.position) = (is_running, position);
        }
    }

    /// Returns the state for a stream. `before` may be from before a restart, and stays until a scrape contradicts it.
    pub(crate) fn state(&self, stream: &str, before: Linking) -> Linking {
        let Some(projection) = projection_of(stream).and_then(|name| self.projections.get(name)) else { return before };
        let may_hang = projection.position.is_some() && !projection.has_advanced;
        match (projection.is_running, projection.missed, before) {
            (None, ..) => before,
            (Some(true), MISSED_WRITES.., _) | (Some(false), 1.., _) | (Some(false), _, Linking::MissesWrites) => {
                Linking::MissesWrites
            }
            (Some(true), _, Linking::MissesWrites) if may_hang && self.is_behind(projection) => before,
            (Some(false), ..) => Linking::Stopped,
            (Some(true), ..) => Linking::Works,
        }
    }

    fn is_behind(&self, projection: &Projection) -> bool {
        self.projections.values().any(|other| other.position > projection.position)
    }
}

impl Projection {
    fn advances_to(&self, position: Option<f64>) -> bool {
        self.position.is_some() && position > self.position
    }
}

fn shows_no_projections(sample: &Sample) -> bool {
    (*sample.name == *SUBSYSTEM_DOWN && sample.value() > 0.0) || (*sample.name == *NAMES.count && sample.value() == 0.0)
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;

    use super::Linking::{MissesWrites, Stopped, Works};
    use super::*;
    use crate::list::Origin;

    /// Returns the states after scrapes with the status and position of `$by_category`, and the position of `$streams`.
    fn states<const N: usize>(mut state: Linking, scrapes: [(bool, u8, u8); N]) -> [Linking; N] {
        let (mut links, origin) =
            (Links::default(), Origin { resource: &Resource::new(), at: chrono::DateTime::UNIX_EPOCH });
        let own = [("projection", "$by_category")];
        scrapes.map(|(is_running, position, front)| {
            let samples = [
                origin.gauge("kurrentdb.projection_running", &own, is_running.into()),
                origin.gauge(POSITION, &own, position.into()),
                origin.gauge(POSITION, &[("projection", "$streams")], front.into()),
                origin.gauge(MISSED_WRITE, &own, 1.0).filter(|_| is_running && position < front),
            ];
            links.observe(&"a".into(), &samples.into_iter().flatten().collect::<Vec<_>>(), false);
            state = links.state("$ce-order", state);
            state
        })
    }

    #[test]
    fn stopped_or_hanging_projection_misses_writes_until_it_advances() {
        let stopped = [(true, 1, 1), (false, 1, 1), (false, 1, 1), (false, 1, 2), (true, 2, 2)];
        assert_eq!(states(Works, stopped), [Works, Stopped, Stopped, MissesWrites, Works]);
        let hanging = [(true, 1, 1), (true, 1, 2), (true, 1, 3), (true, 1, 4), (true, 2, 5)];
        assert_eq!(states(Works, hanging), [Works, Works, Works, MissesWrites, Works]);
    }

    #[test]
    fn restart_is_no_recovery() {
        assert_eq!(
            states(MissesWrites, [(false, 1, 2), (true, 1, 2), (true, 2, 2)]),
            [MissesWrites, MissesWrites, Works]
        );
    }
}
