//! Decides whether a subscription has work in a round.

use crate::kurrentdb::stalled::round::SubscriptionRound;

/// The best available sign of a group's work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// The details of this round show a live group without unfinished messages.
    Drained,
    /// The last details have this number of unfinished messages. It is 0 while a group reads ahead without finding an event.
    Unfinished(u64),
    /// There are no details, or only earlier ones of a drained group.
    ///
    /// Both values can be true: the consumer finishes its messages in flight, and a new event arrives that is not delivered.
    OnlyMetrics { has_work: bool, seems_idle: bool },
}

impl Evidence {
    /// `has_input`: whether an event has arrived since the last delivery.
    pub(super) fn of_metrics(round: &SubscriptionRound, has_input: bool) -> Self {
        let has_work = has_input || round.in_flight() > 0.0 || round.current.has_abandoned_backlog();
        Self::OnlyMetrics { has_work, seems_idle: has_finished_all(round) }
    }

    /// Returns whether messages wait.
    pub(super) fn has_work(self) -> bool {
        match self {
            Self::Drained => false,
            Self::Unfinished(count) => count > 0,
            Self::OnlyMetrics { has_work, .. } => has_work,
        }
    }

    /// Returns whether something shows that the consumer is done. A quiet group without details has no work, but is not idle.
    pub(super) fn is_idle(self) -> bool {
        match self {
            Self::Drained => true,
            Self::Unfinished(count) => count == 0,
            Self::OnlyMetrics { seems_idle, .. } => seems_idle,
        }
    }
}

/// Returns whether the metrics show a consumer that has acknowledged all its messages.
pub(super) fn has_finished_all(round: &SubscriptionRound) -> bool {
    let has_worked = round.delivered() > 0.0 || (round.change(|it| it.in_flight) < 0.0 && !round.has_restarted());
    has_worked && round.in_flight() == 0.0 && !round.current.is_abandoned()
}
