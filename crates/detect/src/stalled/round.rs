//! The values of a consumer in one response of the leader, next to the earlier ones.

use serde::{Deserialize, Serialize};
use tidegate_event::{Name, Reading, Sample};

use super::metrics::{DELETED, METRICS, Role, Values};

/// The roles that are not in the evidence: flags, and details that may be outdated.
const HIDDEN: [Role; 9] = [
    Role::Running,
    Role::Transition,
    Role::Unread,
    Role::MissedWrite,
    Role::Waiting,
    Role::Retry,
    Role::Timeout,
    Role::MaxRetries,
    Role::DetailsMissing,
];

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Round {
    /// The time in milliseconds.
    pub(super) at: i64,
    pub(super) current: Values,
    /// The last value of each metric before this round.
    pub(super) known: Values,
    /// The status of [`Role::Transition`].
    pub(super) transition: Option<Name>,
    /// The node that has reported that status.
    #[serde(skip)]
    pub(super) leader: Option<Name>,
}

impl Round {
    /// Adds the value of a metric, by its index in [`METRICS`].
    pub(super) fn add(&mut self, metric: usize, sample: &Sample) {
        let role = METRICS[metric].1;
        if role == Role::Exhausted && sample.labels.value("reason").is_none_or(|reason| &**reason != "max-retries") {
            return;
        }
        if role == Role::Transition {
            self.transition = sample.labels.value("status").cloned();
            self.leader.clone_from(&sample.resource.node);
        }
        let is_unknown = role == Role::End && sample.value() <= 0.0 && self.known.get(role).is_some();
        self.current.set(metric, Some(sample.value()).filter(|_| !is_unknown));
    }

    /// Begins the next round.
    pub(super) fn advance(&mut self, at: i64) {
        self.known = std::mem::take(&mut self.current).or(&self.known);
        self.at = at;
        self.transition = None;
    }

    pub(super) fn get(&self, role: Role) -> Option<f64> {
        self.current.get(role)
    }

    pub(super) fn latest(&self, role: Role) -> Option<f64> {
        self.get(role).or(self.known.get(role))
    }

    /// Returns the difference to the last value; 0 if one of the two is missing.
    pub(super) fn change(&self, role: Role) -> f64 {
        self.get(role).zip(self.known.get(role)).map_or(0.0, |(current, known)| current - known)
    }

    pub(super) fn has_risen(&self, role: Role) -> bool {
        self.change(role) > 0.0
    }

    /// Returns whether the counters have started again, as on a new leader. That is no progress.
    pub(super) fn has_restarted(&self) -> bool {
        self.change(Role::Processed) < 0.0
    }

    pub(super) fn has_changed(&self) -> bool {
        self.current.iter().zip(self.known.iter()).any(|(current, known)| current.is_some() && current != known)
    }

    pub(super) fn evidence(&self) -> Vec<Reading> {
        let latest = self.current.or(&self.known);
        let values = METRICS.iter().zip(latest.iter()).filter(|((_, role, _), _)| !HIDDEN.contains(role));
        let readings = values.filter_map(|((name, _, unit), value)| Some(Reading::new(*name, value?, *unit)));
        readings.filter(|reading| reading.value < DELETED).collect()
    }
}

/// The figures of a subscription.
impl Round {
    /// Returns the number of deliveries in the round.
    pub(super) fn delivered(&self) -> f64 {
        if self.has_restarted() { self.get(Role::Processed).unwrap_or_default() } else { self.change(Role::Processed) }
    }

    pub(super) fn in_flight(&self) -> f64 {
        self.get(Role::InFlight).unwrap_or_default()
    }

    /// Returns whether the subscription has a consumer and can read its stream.
    pub(super) fn is_serving(&self) -> bool {
        self.get(Role::Connections) > Some(0.0) && self.get(Role::Unread).is_none() && !self.is_deleted()
    }

    pub(super) fn is_abandoned(&self) -> bool {
        self.get(Role::Connections) == Some(0.0)
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.latest(Role::End) >= Some(DELETED)
    }

    /// Returns the distance from the checkpoint to the last event: in events, or in bytes for `$all`.
    pub(super) fn backlog(&self) -> Option<f64> {
        let checkpoint = self.get(Role::Checkpoint).or(self.get(Role::AllCheckpoint))?;
        Some((self.get(Role::End).filter(|end| *end < DELETED)? - checkpoint).max(0.0))
    }
}
