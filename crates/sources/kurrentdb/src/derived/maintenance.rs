//! Reports for how long a node has been merging its index or scavenging, since the source last missed a scrape.

use chrono::{DateTime, Utc};
use tidegate_detect::internal::MAINTENANCE;
use tidegate_event::Sample;

use crate::list::Origin;
use crate::metrics::Status;

/// The maintenance of a node in the last response.
#[derive(Debug, Default)]
pub(crate) struct Maintenance {
    merge: Task,
    scavenge: Task,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum Task {
    #[default]
    Unknown,
    Idle,
    /// It has run since this time, by the node's clock.
    Running(DateTime<Utc>),
}

impl Maintenance {
    /// Returns the seconds of each task that runs, and once 0 for one that does not.
    pub(crate) fn measure(&mut self, statuses: &[Status], origin: Origin<'_>) -> Vec<Sample> {
        let sample = |status: &Status| {
            let (name, seconds) = match &*status.name {
                "Index" => ("merge", self.merge.update(status, &*status.status == "Merging")?),
                "Scavenge" => ("scavenge", self.scavenge.update(status, &*status.status != "Idle")?),
                _ => return None,
            };
            origin.gauge(MAINTENANCE, &[("task", name)], seconds)
        };
        statuses.iter().filter_map(sample).collect()
    }
}

impl Task {
    /// Returns the seconds to report.
    fn update(&mut self, status: &Status, is_running: bool) -> Option<f64> {
        if !is_running {
            return (std::mem::replace(self, Self::Idle) != Self::Idle).then_some(0.0);
        }
        let since = match *self {
            // A later time of `Idle` shows that another task has begun.
            Self::Running(since) if status.idle_at > Some(since) => {
                *self = Self::Idle;
                return Some(0.0);
            }
            Self::Running(since) => since,
            Self::Idle => status.idle_at.unwrap_or(status.at),
            // The server renews the time of `Idle` only when it is read, so that can be days before the start.
            Self::Unknown => status.at,
        };
        *self = Self::Running(since);
        Some((status.at - since).as_seconds_f64().max(1.0))
    }
}
