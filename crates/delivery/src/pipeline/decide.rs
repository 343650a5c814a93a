//! Compares a single issue or a group with what the destination has.
//!
//! This implements the decision table in `docs/internals/alerting.md`. Change both together.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Circumstances, is_subsiding, steady_times};
use tidegate_event::{IssueEvent, Severity};
use tidegate_sink::Keeps;

use crate::lane::{Fingerprint, Outbox, Purpose, Received};
use crate::{Timing, later};

/// The shortest time between two pages of a group for the rises of its members. By default, it applies to a new critical one too.
const RISE_INTERVAL: Duration = Duration::from_mins(1);

/// The time from the last notification of a digest until the first correction of its count. Each further wait is twice as long.
const FIRST_CORRECTION: Duration = Duration::from_mins(1);

/// The present state of an issue or a group.
#[derive(Debug, Clone)]
pub(super) enum Situation {
    /// It has members that are not held.
    Open {
        severity: Severity,
        /// When its first message is due.
        first_due: DateTime<Utc>,
        news: Option<News>,
        /// Whether its texts or values may differ from those of the destination.
        has_changed: bool,
        acknowledgement: Option<Fingerprint>,
        /// Whether its message shows a recovery.
        is_recovered: bool,
        circumstances: Circumstances,
        /// Whether a member is neither acknowledged nor recovered.
        needs_attention: bool,
    },
    /// All its members are held.
    Held { acknowledgement: Option<Fingerprint>, mute: Option<Fingerprint> },
    /// It has no members that are not held, and one has ended at this time.
    Ended(DateTime<Utc>),
}

/// A change of the members of a group that must notify people.
#[derive(Debug, Clone, Copy)]
pub(super) enum News {
    /// A member has joined.
    Member {
        is_critical: bool,
        /// The latest time for its message, so that it comes before the next step.
        deadline: Option<DateTime<Utc>>,
        /// Whether the destination shows a count that is too low.
        is_miscounted: bool,
    },
    /// A member is more severe than the destination shows.
    Rise,
}

/// The properties of the destination that matter for a decision.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    update_interval: Duration,
    /// The wait of a new critical member without `group_interval`.
    critical_interval: Duration,
    can_edit: bool,
    keeps_alerts: bool,
}

/// The next delivery, and when it is due. That can be in the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decision {
    pub(super) purpose: Purpose,
    pub(super) at: DateTime<Utc>,
}

impl Limits {
    pub(super) fn of(outbox: &Outbox, timing: &Timing, is_group: bool) -> Self {
        let profile = outbox.profile();
        let configured = outbox.policy().update_interval;
        let update_interval = configured.unwrap_or(profile.update_interval());
        // The end of a member is an update for such a service. Alertmanager collects those for `group_interval`.
        let collects = if is_group && profile.has_whole_groups() { timing.group_interval } else { None };
        Self {
            update_interval: update_interval.max(collects.unwrap_or_default()),
            critical_interval: configured.unwrap_or(update_interval.min(RISE_INTERVAL)),
            can_edit: profile.can_edit(),
            keeps_alerts: profile.keeps() == Keeps::Alerts,
        }
    }
}

/// Returns the next delivery, if the situation stays as it is.
pub(super) fn decide(
    received: Option<&Received>,
    situation: &Situation,
    timing: &Timing,
    limits: Limits,
    now: DateTime<Utc>,
) -> Option<Decision> {
    let due = |purpose, at| Some(Decision { purpose, at });
    match (received, situation) {
        (None, &Situation::Held { .. }) => None,
        (Some(received), &Situation::Held { acknowledgement, mute }) => {
            let is_acknowledged = acknowledgement.is_some() && acknowledgement != received.acknowledgement;
            // A pager whose alert may be closed would page.
            let is_due = (is_acknowledged || mute != received.mute) && received.severity.is_some();
            due(Purpose::ShowResponse, is_due.then_some(now)?)
        }
        (None, &Situation::Open { first_due, .. }) if timing.escalate_after.is_zero() => due(Purpose::Open, first_due),
        (None, &Situation::Open { first_due, .. }) => due(Purpose::Escalate, first_due),
        (None, &Situation::Ended(_)) => due(Purpose::Close, now),
        (Some(_), &Situation::Ended(at)) => due(Purpose::Close, close_due(at, timing, now)),
        // The severity has fallen again after a failed request, so the retry would list the members without a notification.
        (Some(received), &Situation::Open { severity, news: Some(news), .. })
            if received.severity.is_none() && severity <= received.last_severity =>
        {
            due(announce(news, received, timing, limits, now).purpose, now)
        }
        (Some(received), &Situation::Open { severity, .. }) if Some(severity) > received.severity => {
            due(Purpose::RaiseSeverity, now)
        }
        (Some(received), &Situation::Open { news: Some(news), acknowledgement, .. }) => {
            let Decision { purpose, at } = announce(news, received, timing, limits, now);
            // An edit would list the member, and then it would not be new any more.
            let at = if acknowledgement == received.acknowledgement { at } else { now };
            let at = reminder_due(received, situation, timing, now).map_or(at, |reminder| reminder.min(at));
            match correction_due(news, received, now) {
                Some(correction) if correction.max(now) < at => due(Purpose::Edit, correction),
                _ => due(purpose, at),
            }
        }
        // Any event would end the acknowledgement at a pager, which pages. That waits until the problem returns.
        (Some(received), &Situation::Open { needs_attention: false, acknowledgement: None, .. })
            if received.acknowledgement.is_some() =>
        {
            None
        }
        // Its last message shows a recovery, such as a replay, and the problem has returned.
        (Some(received), &Situation::Open { needs_attention: true, .. })
            if received.is_recovered && !limits.can_edit =>
        {
            due(Purpose::Remind, now)
        }
        (
            Some(received),
            &Situation::Open { news: None, has_changed, acknowledgement, is_recovered, ref circumstances, .. },
        ) => {
            let former = &received.circumstances;
            let has_news =
                if limits.keeps_alerts { circumstances.has_news_since(former) } else { circumstances != former };
            let is_true = is_recovered == received.is_recovered && !has_news;
            let interval = if is_true { limits.update_interval } else { Duration::ZERO };
            let edit = (has_changed && limits.can_edit).then(|| after(received.at, interval, now));
            let is_urgent = acknowledgement != received.acknowledgement || received.mute.is_some();
            let edit = if is_urgent && (limits.can_edit || acknowledgement.is_some()) { Some(now) } else { edit };
            match (reminder_due(received, situation, timing, now), edit) {
                (Some(reminder), Some(edit)) if edit.max(now) < reminder => due(Purpose::Edit, edit),
                (Some(reminder), _) => due(Purpose::Remind, reminder),
                (None, edit) => due(Purpose::Edit, edit?),
            }
        }
    }
}

/// Returns the message about a change of the members.
fn announce(news: News, received: &Received, timing: &Timing, limits: Limits, now: DateTime<Utc>) -> Decision {
    let next_rise = received.raised_at.map_or(now, |at| after(at, RISE_INTERVAL, now));
    let News::Member { is_critical, deadline, .. } = news else {
        return Decision { purpose: Purpose::RaiseMember, at: next_rise };
    };
    let interval = if is_critical { limits.critical_interval } else { limits.update_interval };
    let at = after(received.notified_at, timing.group_interval.unwrap_or(interval), now);
    // A pager may have an acknowledgement that tidegate cannot see.
    let must_page = is_critical && limits.keeps_alerts;
    let (purpose, at) =
        if must_page { (Purpose::RaiseMember, at.max(next_rise)) } else { (Purpose::AnnounceMember, at) };
    Decision { purpose, at: by_deadline(at, deadline) }
}

/// Returns when an edit corrects the count of a digest. Its new members are still announced at their time.
fn correction_due(news: News, received: &Received, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let News::Member { is_miscounted: true, .. } = news else { return None };
    let waited = (received.at - received.notified_at).to_std().unwrap_or_default();
    Some(after(received.at, waited.saturating_add(FIRST_CORRECTION), now))
}

/// Returns when the next reminder is due; `None` if there is none. The end of an acknowledgement causes one at once.
pub(super) fn reminder_due(
    received: &Received,
    situation: &Situation,
    timing: &Timing,
    now: DateTime<Utc>,
) -> Option<DateTime<Utc>> {
    let Situation::Open { needs_attention: true, .. } = situation else { return None };
    if received.acknowledgement.is_some() {
        return Some(now);
    }
    Some(after(received.notified_at, timing.repeat_interval?, now))
}

/// Returns whether an open issue is neither acknowledged nor ending by itself.
pub(super) fn needs_attention(issue: &IssueEvent) -> bool {
    issue.acknowledgement().is_none() && !is_subsiding(issue)
}

/// Returns the time of a message, or its deadline if that is earlier.
pub(super) fn by_deadline(at: DateTime<Utc>, deadline: Option<DateTime<Utc>>) -> DateTime<Utc> {
    deadline.map_or(at, |deadline| deadline.min(at))
}

/// Returns the end of an interval. If the clock was set back by more than the interval, it has ended.
fn after(start: DateTime<Utc>, interval: Duration, now: DateTime<Utc>) -> DateTime<Utc> {
    if start > later(now, interval) { now } else { later(start, interval) }
}

/// Returns when tidegate received an issue. An alert can have begun long before.
pub(super) fn received_at(issue: &IssueEvent) -> DateTime<Utc> {
    steady_times(issue).received_at
}

/// Returns the time of a close, by the clock of the pipeline.
pub(super) fn closed_at(closed: &IssueEvent) -> DateTime<Utc> {
    steady_times(closed).at
}

/// Returns when the first message about an issue is due.
pub(super) fn first_due(issue: &IssueEvent, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    after(received_at(issue), timing.group_wait, now)
}

/// Returns when the close of an open alert is due. Until then, an issue that returns continues the alert.
pub(super) fn close_due(ended_at: DateTime<Utc>, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    timing.group_interval.map_or(now, |interval| after(ended_at, interval, now))
}

/// Returns whether an issue that opens again at `returned_at` continues its alert without a notification.
pub(super) fn returns_in_time(ended_at: DateTime<Utc>, returned_at: DateTime<Utc>, timing: &Timing) -> bool {
    returned_at < close_due(ended_at, timing, returned_at)
}

/// Returns whether a closed issue has lasted until its first message was due.
pub(super) fn was_due(closed: &IssueEvent, timing: &Timing) -> bool {
    // Only the end has arrived, so tidegate or the network was down while it fired.
    let was_missed = closed_at(closed) - received_at(closed) <= TimeDelta::milliseconds(1);
    let start = if was_missed { closed_at(closed) - (closed.at - closed.opened_at) } else { received_at(closed) };
    timing.group_wait.is_zero() || later(start, timing.group_wait) <= closed_at(closed)
}
