//! The delivery state of the open issues in one integration. It needs no reads of the store.

use std::collections::HashMap;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::fast::FixedState;
use tidegate_event::{EpisodeId, IssueEvent, Severity};

use super::{Hold, HoldReason};
use crate::lane::Progress;

/// The delivery state of an open issue.
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct OpenDelivery {
    /// The severity of the last accepted event of the issue, or of its group if that event lists it.
    pub accepted: Option<Severity>,
    /// Whether the last attempt failed or was rejected.
    pub has_failed: bool,
    /// Why the integration does not send the issue.
    pub hold: Option<HoldReason>,
    /// Whether the issue is only in the digest.
    pub is_in_digest: bool,
    /// The group or digest whose events list the issue.
    pub group: Option<EpisodeId>,
    /// The end of its `escalate_after`, while that holds it.
    pub escalates_at: Option<DateTime<Utc>>,
    /// The time of its next message, while the pipeline waits for that.
    pub(crate) due: Option<Due>,
}

/// The time of a message that is not due yet.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Due {
    /// The first message of a single issue or a group, after `group_wait`.
    First(DateTime<Utc>),
    /// The next message of an open group.
    Next(DateTime<Utc>),
}

/// The delivery states of the open issues in one integration.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct OpenDeliveries {
    all: HashMap<EpisodeId, OpenDelivery, FixedState>,
    /// The open members of each open group.
    pub(super) members: HashMap<EpisodeId, Vec<EpisodeId>, FixedState>,
    error: Option<String>,
}

impl OpenDelivery {
    pub(super) fn of(progress: Progress<'_>) -> Self {
        Self { accepted: progress.delivered().severity(), has_failed: progress.has_failed(), ..Self::default() }
    }

    /// Returns the state of an issue that has this hold, and was not attempted.
    pub(crate) fn estimate(issue: &IssueEvent, hold: Option<Hold<'_>>) -> Self {
        match hold {
            None => Self { hold: issue.waits_to_close().then_some(HoldReason::Recovered), ..Self::default() },
            Some(hold @ (Hold::Mute(_) | Hold::Inhibited(_))) => Self { hold: HoldReason::of(hold), ..Self::default() },
            Some(Hold::Escalation(at)) => Self { escalates_at: Some(at), ..Self::default() },
            Some(_) => Self { escalates_at: Some(DateTime::<Utc>::MAX_UTC), ..Self::default() },
        }
    }
}

impl OpenDeliveries {
    /// Creates the states for a single episode.
    pub fn of_one(episode: EpisodeId, delivery: OpenDelivery) -> Self {
        Self { all: HashMap::from_iter([(episode, delivery)]), ..Self::default() }
    }

    /// Returns the state of an episode: the default if the integration does not select it, or has no event for it yet.
    pub fn get(&self, episode: EpisodeId) -> OpenDelivery {
        self.all.get(&episode).cloned().unwrap_or_default()
    }

    /// Returns the open members of a group, also the held ones; none for a group of another integration.
    pub fn members(&self, group: EpisodeId) -> &[EpisodeId] {
        self.members.get(&group).map_or(&[], Vec::as_slice)
    }

    /// Returns why the integration does not work; `None` if it does.
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    /// Sets the [error](Self::error).
    pub fn with_error(self, error: Option<String>) -> Self {
        Self { error, ..self }
    }

    /// Converts its times from the clock of the pipeline to that of the machine.
    pub fn shifted(mut self, offset: TimeDelta) -> Self {
        for delivery in self.all.values_mut() {
            let due = delivery.due.as_mut().map(|(Due::First(at) | Due::Next(at))| at);
            let end = match &mut delivery.hold {
                Some(HoldReason::Delay(end) | HoldReason::AfterDuplicate(end)) => Some(end),
                _ => None,
            };
            for at in delivery.escalates_at.iter_mut().chain(due).chain(end) {
                *at = at.checked_add_signed(offset).unwrap_or(*at);
            }
        }
        self
    }

    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self { all: HashMap::with_capacity_and_hasher(capacity, FixedState::default()), ..Self::default() }
    }

    /// Records that an earlier message has listed an episode. That does not hide a failure of its next message.
    pub fn add_earlier_delivery(&mut self, episode: EpisodeId) {
        let is_working = self.error.is_none();
        let delivery = self.entry(episode);
        if delivery.hold.is_some() || (is_working && !delivery.has_failed) {
            delivery.accepted.get_or_insert(Severity::Critical);
        }
    }

    /// Returns the state of an episode, to change it.
    pub fn entry(&mut self, episode: EpisodeId) -> &mut OpenDelivery {
        self.all.entry(episode).or_default()
    }
}
