//! The state of an issue in one integration.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, IssueEvent, IssueState, Name, figure, text};

use crate::pipeline::Due;
use crate::{About, Attempt, Hold, HoldReason, Holds, Integration, OpenDelivery};

/// The most characters of a saved reason.
const LONGEST_REASON: usize = 300;

/// How far an issue has got in one integration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[doc(hidden)]
pub enum Stage {
    /// The destination has accepted it, on its own or in a message that lists it.
    Delivered,
    /// It is not delivered, and the last attempt has failed, or it is due and the integration fails.
    Failing,
    /// It is sent with the next message.
    Waiting,
    /// It is sent after `escalate_after`.
    Escalating,
    /// A mute, an inhibition or another alert holds it.
    Held,
    /// It was acknowledged or has ended before it was due.
    Skipped,
    /// The filters or routes exclude it.
    Excluded,
    /// The result is not recorded.
    #[serde(other)]
    Unknown,
}

/// The stage of one or more issues in an integration, with the details of the first one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Standing {
    /// The name of the integration.
    pub integration: Name,
    /// The stage.
    pub stage: Stage,
    /// The error, the hold, the wait, or the rule that excludes the issue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The ID of the mute that holds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<Name>,
    /// The episode of the group or digest whose messages list it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<EpisodeId>,
    /// The time of the earliest escalation, of the message that it waits for, or of the first delivery.
    #[serde(skip)]
    pub at: Option<DateTime<Utc>>,
    /// The hold of an open issue, with its end if that is a time.
    #[serde(skip)]
    pub hold: Option<(HoldReason, Option<DateTime<Utc>>)>,
    /// The number of further issues.
    #[serde(skip)]
    pub others: usize,
}

impl Stage {
    /// `is_failing`: the integration does not work.
    pub(super) fn of(
        integration: &Integration,
        issue: &IssueEvent,
        delivery: &OpenDelivery,
        is_failing: bool,
        holds: &Holds,
    ) -> Self {
        let is_delayed = matches!(delivery.hold, Some(HoldReason::Delay(_)));
        // A failed update does not count once the issue was delivered with its severity.
        if delivery.accepted >= Some(issue.severity) || (issue.is_closed() && delivery.accepted.is_some()) {
            Self::Delivered
        } else if delivery.hold.is_some() && !is_delayed {
            // People have the alert, and only its higher severity is held.
            if delivery.accepted.is_some() { Self::Delivered } else { Self::Held }
        } else if delivery.has_failed {
            Self::Failing
        } else if delivery.escalates_at.is_some() {
            if issue.is_closed() || holds.suspension(issue).is_some() { Self::Skipped } else { Self::Escalating }
        } else if delivery.accepted.is_none() && integration.select(issue).is_err() {
            Self::Excluded
        } else if is_failing && delivery.due.is_none() && !is_delayed {
            Self::Failing
        } else if issue.is_closed() {
            Self::Skipped
        } else {
            Self::Waiting
        }
    }
}

impl Standing {
    pub(crate) fn new(integration: &Name, stage: Stage) -> Self {
        Self {
            integration: integration.clone(),
            stage,
            reason: None,
            mute: None,
            group: None,
            at: None,
            hold: None,
            others: 0,
        }
    }

    pub(super) fn with_reason(self, reason: &str) -> Self {
        Self { reason: Some(reason.to_owned()), ..self }
    }

    /// Returns the standing of an issue that is open, or has just closed. `error`: why the integration does not work.
    pub fn of(
        integration: &Integration,
        issue: &IssueEvent,
        delivery: &OpenDelivery,
        error: Option<&str>,
        holds: &Holds,
    ) -> Self {
        let stage = Stage::of(integration, issue, delivery, error.is_some(), holds);
        let mut standing = Self { group: delivery.group, ..Self::new(integration.name(), stage) };
        standing.hold = delivery.hold.clone().map(|hold| {
            let end = hold.end(holds);
            (hold, end)
        });
        match (stage, &delivery.hold) {
            (Stage::Held, Some(HoldReason::Mute(id))) => standing.mute = Some(id.clone()),
            (Stage::Waiting, Some(HoldReason::Delay(end))) => standing.at = Some(*end),
            _ => {}
        }
        let hold = || delivery.hold.as_ref().map(|hold| hold.describe(holds));
        standing.reason = match stage {
            Stage::Delivered if standing.is_deselected() && !issue.is_closed() => hold(),
            Stage::Delivered | Stage::Waiting | Stage::Failing if delivery.accepted < Some(issue.severity) => {
                let earlier = delivery.accepted.map(|severity| format!("last notified at severity {severity}"));
                let error = error.map(|error| text::line(error, LONGEST_REASON));
                let cause = match (stage, delivery.due) {
                    (Stage::Waiting, _) if delivery.hold.is_some() => hold(),
                    (Stage::Waiting, Some(due)) => Some(standing.wait_for(due, error)),
                    _ => error.filter(|_| stage == Stage::Failing),
                };
                earlier.into_iter().chain(cause).reduce(|earlier, cause| format!("{earlier}; {cause}"))
            }
            Stage::Escalating => {
                standing.at = delivery.escalates_at;
                standing.at.map(|at| Hold::Escalation(at).to_string())
            }
            Stage::Held => hold(),
            Stage::Skipped if !issue.is_closed() => holds.suspension(issue).map(|hold| hold.to_string()),
            Stage::Skipped if delivery.escalates_at.is_some() => {
                let end = if issue.acknowledgement().is_some() { "was acknowledged" } else { "closed" };
                Some(format!("it {end} before its escalation"))
            }
            Stage::Skipped => Some("it closed before its message was sent".to_owned()),
            Stage::Excluded => integration.select(issue).err().map(str::to_owned),
            _ => None,
        };
        standing
    }

    /// Returns whether the integration has the alert, but only gets its resolution.
    pub fn is_deselected(&self) -> bool {
        matches!(self.hold, Some((HoldReason::Deselected(_), _)))
    }

    /// Returns the reason for a wait, and sets its time. `error`: why the integration does not work.
    fn wait_for(&mut self, due: Due, error: Option<String>) -> String {
        let (reason, at) = match due {
            Due::First(at) => ("`group_wait` ends", at),
            Due::Next(at) => ("the next message of its group is due", at),
        };
        self.at = Some(at);
        let failure = error.map(|error| format!("; the integration has another failure: {error}"));
        format!("{reason} at {}{}", figure::time(at), failure.unwrap_or_default())
    }

    /// Adds an issue with the same stage.
    pub(super) fn add(&mut self, delivery: &OpenDelivery) {
        self.others += 1;
        self.group = self.group.filter(|group| delivery.group == Some(*group));
        if self.stage == Stage::Escalating && delivery.escalates_at < self.at {
            self.at = delivery.escalates_at;
            self.reason = self.at.map(|at| Hold::Escalation(at).to_string());
        }
    }

    /// Adds the attempts to deliver a single issue. Unless the stage `is_current`, they can be later than it.
    pub(super) fn add_attempts(&mut self, attempts: &[&Attempt], is_current: bool) {
        let Some(last) = attempts.last() else { return };
        match attempts.iter().find(|attempt| attempt.outcome == "accepted") {
            Some(first) if self.stage == Stage::Delivered => self.at = Some(first.at),
            Some(first) if !is_current => {
                *self = if matches!(first.about, About::Issue { state: IssueState::Closed, .. }) {
                    Self::new(&self.integration, Stage::Skipped).with_reason("only its close was delivered")
                } else {
                    Self { at: Some(first.at), ..Self::new(&self.integration, Stage::Delivered) }
                };
            }
            None if self.stage == Stage::Failing
                || (!is_current && !matches!(self.stage, Stage::Delivered | Stage::Held)) =>
            {
                self.stage = Stage::Failing;
                self.reason = last.words.clone().or(self.reason.take());
            }
            _ => {}
        }
    }
}
