//! What a destination has.

mod changes;

use std::borrow::Cow;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{AtDestination, Circumstances, stated, with_agent, with_values_of};
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, IssueKey, Severity};
use tidegate_sink::Receipt;

use super::proof::Rejected;
use crate::handover::Address;
use crate::lane::hash;

/// What the destination has of an episode. It is saved.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Delivered {
    /// A delivery was accepted, or may have been applied.
    pub(crate) is_seen: bool,
    /// The destination may have something other than the last accepted event.
    #[serde(skip)]
    pub(crate) is_in_doubt: bool,
    /// The last accepted event shows a recovery.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_recovered: bool,
    /// The circumstances that the last accepted event describes.
    #[serde(default, skip_serializing_if = "Circumstances::is_usual")]
    pub(crate) circumstances: Circumstances,
    /// The hash in the ID of the alert: of the router's name, or of the episode if the usual ID is in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) agent: Option<u32>,
    /// The order of the last event that was passed to the sink.
    pub(crate) order: u64,
    /// The severity and time of the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<(Severity, DateTime<Utc>)>,
    /// The order of that event; 0 in the records of earlier versions, and the maximum if it is of an earlier episode.
    #[serde(default)]
    pub(crate) accepted_order: u64,
    /// The sequence of the last event of a digest whose members were announced, if edits have listed further ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) announced: Option<u32>,
    /// The time of the last accepted event that was more than an edit, if edits have followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) notified_at: Option<DateTime<Utc>>,
    /// The time of the last accepted event that notified people of a higher severity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) raised_at: Option<DateTime<Utc>>,
    /// The note about a mute in the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) mute: Option<Fingerprint>,
    /// The acknowledgement in the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) acknowledgement: Option<Fingerprint>,
    /// The destination may have an acknowledgement whose receipt was lost in a crash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_acknowledged: bool,
    /// A failed request may have closed the alert of a pager without opening the next one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_closed: bool,
    /// The destination may lack the alert, so it is sent again: after a change of its key, or on request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_missing: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) receipt: Option<Receipt>,
    /// The number of attempts, for the history.
    pub(crate) attempts: u32,
    /// The issue is only in the digest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) in_digest: bool,
    /// The digest has listed the issue before it became a single one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_in_digest: bool,
    /// The earlier episode that this one continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) continues: Option<Box<Continued>>,
    /// The channel or the responders of a single issue; `None` in the records of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<Address>,
    /// The alert must end as moved. Then the episode starts again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_moving: bool,
    /// The number of attempts before the last move, so that the history keeps them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earlier_attempts: Option<u32>,
    /// Only a former key has received it. The present one may belong to other people.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_inherited: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rejected: Option<Box<Rejected>>,
    /// The two fields from which `rejected` is restored in the records of 0.1.7.
    #[serde(default, skip_serializing)]
    pub(crate) is_rejected_alone: bool,
    #[serde(default, skip_serializing)]
    pub(crate) rejected_page: Option<Severity>,
}

/// An episode whose close was not sent: the issue has returned within `group_interval`, or its service is still stopped.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Continued {
    pub(super) episode: EpisodeId,
    pub(super) opened_at: DateTime<Utc>,
    /// The start of its problem, if that was earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) began_at: Option<DateTime<Utc>>,
    /// The sequence with which the events continue.
    pub(super) sequence: u32,
    /// Its issue, if another stream of a stopped service continues it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<IssueKey>,
}

/// The open alert that the destination has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Received {
    /// `None` if a failed request may have closed the alert. That is less than any severity.
    pub(crate) severity: Option<Severity>,
    /// The severity of the last accepted event, also after such a failure.
    pub(crate) last_severity: Severity,
    /// When it accepted the last event.
    pub(crate) at: DateTime<Utc>,
    /// When it accepted the last event that was more than an edit.
    pub(crate) notified_at: DateTime<Utc>,
    /// When it accepted the last higher severity.
    pub(crate) raised_at: Option<DateTime<Utc>>,
    pub(crate) acknowledgement: Option<Fingerprint>,
    pub(crate) mute: Option<Fingerprint>,
    pub(crate) is_recovered: bool,
    pub(crate) circumstances: Circumstances,
}

/// The hash of a value such as an acknowledgement, to detect a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fingerprint(u64);

impl Delivered {
    /// Returns the severity that the destination is known to show.
    pub(crate) fn severity(&self) -> Option<Severity> {
        if self.may_be_closed || self.is_moving { None } else { self.accepted.map(|(severity, _)| severity) }
    }

    pub(super) fn at_destination(&self) -> AtDestination {
        let Some((severity, _)) = self.accepted else { return AtDestination::Nothing };
        let is_acknowledged = self.acknowledgement.is_some() || self.may_be_acknowledged;
        AtDestination::Alert { severity, is_acknowledged, may_be_missing: self.may_be_closed || self.may_be_missing }
    }

    /// Returns the number of attempts, including those before a move.
    pub(crate) fn all_attempts(&self) -> u32 {
        self.attempts.wrapping_add(self.earlier_attempts.unwrap_or(0))
    }

    /// Returns the key under which the destination has an issue.
    pub(crate) fn alert_key(&self, issue: &IssueKey) -> IssueKey {
        let first = self.first_key().map(|first| with_values_of(first.clone(), issue));
        with_agent(first.unwrap_or_else(|| issue.clone()), self.agent)
    }

    /// Returns the stream whose alert this one continues.
    pub(crate) fn first_key(&self) -> Option<&IssueKey> {
        self.continues.as_ref()?.key.as_ref()
    }

    /// Lets the episode of `next` continue the alert after the event `last`.
    pub(super) fn continue_with(&mut self, last: &IssueEvent, next: &IssueEvent) {
        let began_at = stated(&last.key).times.began_at;
        let first = || {
            Box::new(Continued { episode: last.episode, opened_at: last.opened_at, began_at, sequence: 0, key: None })
        };
        let continued = self.continues.get_or_insert_with(first);
        continued.sequence = continued.sequence.saturating_add(last.sequence);
        continued.key = continued.key.take().or_else(|| Some(last.key.clone())).filter(|first| *first != next.key);
        self.order = u64::from(next.sequence);
        self.accepted_order = u64::MAX;
    }

    /// Returns it with the times of the machine's clock, with which the next router starts.
    pub(super) fn dated(&self, clock_offset: TimeDelta) -> Cow<'_, Self> {
        let mut dated = Cow::Borrowed(self);
        if !clock_offset.is_zero() {
            let Self { accepted, notified_at, raised_at, .. } = dated.to_mut();
            for at in accepted.iter_mut().map(|(_, at)| at).chain(notified_at).chain(raised_at) {
                *at += clock_offset;
            }
        }
        dated
    }

    pub(super) fn received(&self) -> Option<Received> {
        let (last_severity, at) = self.accepted?;
        let notified_at = self.notified_at.unwrap_or(at);
        let Self { raised_at, acknowledgement, mute, is_recovered, .. } = *self;
        Some(Received {
            severity: self.severity(),
            last_severity,
            at,
            notified_at,
            raised_at,
            acknowledgement,
            mute,
            is_recovered,
            circumstances: self.circumstances.clone(),
        })
    }
}

impl Received {
    /// Returns the state after a notification with this event.
    pub(super) fn of(issue: &IssueEvent, at: DateTime<Utc>) -> Self {
        let acknowledgement = issue.acknowledgement().map(Fingerprint::of);
        Self {
            severity: Some(issue.severity),
            last_severity: issue.severity,
            at,
            notified_at: at,
            raised_at: None,
            acknowledgement,
            mute: None,
            is_recovered: issue.is_recovered(),
            circumstances: issue.facts.circumstances().clone(),
        }
    }
}

impl Fingerprint {
    /// The state after a failed request that may have changed the acknowledgement. It differs from every other state.
    pub(crate) const UNKNOWN: Self = Self(0);

    pub(crate) fn of(acknowledgement: &Acknowledgement) -> Self {
        let start = acknowledgement.at.timestamp_millis();
        let end = acknowledgement.until.map_or(0, |until| until.timestamp_millis());
        Self::of_text(&format!("{start} {end} {}\n{}", acknowledgement.author, acknowledgement.note))
    }

    pub(crate) fn of_text(text: &str) -> Self {
        Self(u64::try_from(hash(text) >> 64).unwrap_or_default())
    }

    /// Returns a text for an ID.
    pub(crate) fn name(fingerprint: Option<Self>) -> String {
        fingerprint.map_or_else(String::new, |Self(hash)| format!("{hash:x}"))
    }
}
