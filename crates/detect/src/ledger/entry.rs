use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{
    Circumstances, Owner, Precaution, has_same_counts, has_same_wording, map_times, stated,
};
use tidegate_event::{IssueEvent, IssueKey, Origin, ProblemTimes, Severity, Stability, time};

use crate::compose::troubles::is_logged_stop;
use crate::compose::{Phase, Report};
use crate::kinds::title;
use crate::kurrentdb::consensus::SetupWarning;
use crate::ledger::content::Content;
use crate::unstable::GONE_FOR;
use crate::{Condition, Finding};

/// How long the severity must be lower before an issue shows it. Otherwise each rise would notify again.
const LOWER_AFTER: TimeDelta = TimeDelta::minutes(10);
/// The minimum time until an update whose summary describes another problem. The old one is no longer true.
const REWORDED_INTERVAL: TimeDelta = TimeDelta::seconds(30);

/// An open episode.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Entry {
    pub(super) last: IssueEvent,
    /// When the last update was emitted. Remarks and acknowledgements do not count. `last.at` may be in the future if the clock was set back.
    pub(super) emitted_at: DateTime<Utc>,
    /// The key of the last finding that has shown the problem. It names the nodes that the texts are about.
    pub(super) subject: IssueKey,
    /// The source of `pending`, or else of `last`. Its severity is the one that the issue shows.
    pub(super) report: Report,
    pub(super) pending: Option<Content>,
    pub(super) lower: Option<Lower>,
    /// When the settings of its detector have changed, until that has lowered its severity.
    pub(super) reconfigured_at: Option<DateTime<Utc>>,
    /// Whether the issue opened soon after it had closed.
    pub(super) is_unstable: bool,
    pub(super) gone: Option<Gone>,
    /// Whether an event has shown a recovery. Later ones wait up to 30 s, because the value may be near its limit.
    pub(super) has_recovered: bool,
    /// Whether its next measurement is an event even if nothing has changed.
    pub(super) must_repeat: bool,
    /// Whether its cluster or the troubles of other issues have changed since it was composed.
    pub(super) may_have_other_plan: bool,
    /// Whether a version without plans may have saved it, and this one has not worded it yet.
    pub(super) has_former_words: bool,
    /// See [`upgrade`](super::upgrade).
    pub(super) inherited: BTreeSet<Precaution>,
    /// The sum of the steps of the clock since each acknowledgement.
    pub(super) clock_steps: BTreeMap<Owner, TimeDelta>,
}

/// A severity of the findings that is lower than that of the issue.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lower {
    pub(super) severity: Severity,
    pub(super) since: DateTime<Utc>,
}

/// The end of the problem of an unstable issue, which may return.
#[derive(Debug, Clone)]
pub(super) struct Gone {
    pub(super) since: DateTime<Utc>,
    /// The cause for the close.
    pub(super) cause: String,
}

/// The work for an open issue at a tick.
pub(super) enum Due {
    /// The problem of an unstable issue has been gone for long enough.
    Close,
    LowerSeverity(Severity),
    OtherPlan,
    /// The delayed update.
    Update,
}

impl Entry {
    pub(super) fn new(last: IssueEvent, emitted_at: DateTime<Utc>) -> Self {
        let is_unstable = last.stability() != Stability::Steady;
        let report = Report::of(&last);
        let gone = if let Phase::Gone(cause) = &report.phase {
            Some(Gone { since: last.at, cause: cause.clone() })
        } else {
            None
        };
        Self {
            subject: last.key.clone(),
            inherited: last.facts.memo().inherited.clone(),
            last,
            report,
            emitted_at,
            pending: None,
            lower: None,
            reconfigured_at: None,
            is_unstable,
            gone,
            has_recovered: false,
            must_repeat: false,
            may_have_other_plan: false,
            has_former_words: false,
            clock_steps: BTreeMap::new(),
        }
    }

    /// Moves its times with the machine's clock.
    pub(super) fn shift(&mut self, step: TimeDelta) {
        self.emitted_at += step;
        self.last.at = time::truncate(self.last.at + step);
        // The start of an alert is by the clock of its sender.
        let own_step = if self.last.key.origin() == Origin::Own { step } else { TimeDelta::zero() };
        // An acknowledgement moves `last.at`, and must not change the start.
        let updated_at = self.emitted_at.min(self.last.at);
        self.last.opened_at = time::truncate((self.last.opened_at + own_step).min(updated_at));
        map_times(&mut self.last.key, |at| at + own_step);
        self.report.stated.times = self.report.stated.times.map(|at| at + own_step);
        if let Some(pending) = &mut self.pending {
            pending.stated.times = pending.stated.times.map(|at| at + own_step);
        }
        for (owner, _) in self.last.acknowledgements() {
            *self.clock_steps.entry(owner).or_default() += step;
        }
        self.lower.iter_mut().for_each(|lower| lower.since += step);
        self.reconfigured_at.iter_mut().for_each(|at| *at += step);
        self.gone.iter_mut().for_each(|gone| gone.since += step);
    }

    /// Returns the times of the problem after a finding. The start never changes, and the first sign of an end counts.
    pub(super) fn times_after(&self, finding: &Finding) -> ProblemTimes {
        let known = self.report.stated.times;
        let at = time::truncate(finding.at);
        let seen_at = stated(&finding.key).times.last_seen_at.map(|stated| stated.min(at));
        let last_seen_at = match finding.condition {
            Condition::Met(_) if !stated(&finding.key).within_limit => seen_at,
            // The close itself has that time.
            Condition::Cleared { .. } if !self.is_unstable => known.last_seen_at.or(seen_at),
            _ => known.last_seen_at.or(seen_at).or(Some(at)),
        };
        ProblemTimes { last_seen_at, ..known }
    }

    /// Returns the last event, with the texts and values of a delayed update.
    pub(super) fn current(&self) -> IssueEvent {
        let Some(pending) = self.pending.clone() else { return self.last.clone() };
        IssueEvent { sequence: self.last.sequence, ..pending.into_next(&self.last, self.last.at) }
    }

    /// Returns whether a change must not wait for the update interval. A remark does not count.
    pub(super) fn is_urgent(&self, content: &Content) -> bool {
        let was_within_limit = stated(&self.last.key).within_limit;
        let shows_recovery = content.stated.within_limit && !self.has_recovered;
        let has_returned = was_within_limit && !content.stated.within_limit;
        let (new, last) = (&content.stated, stated(&self.last.key));
        content.severity != self.last.severity
            || content.stale != self.last.stale
            || shows_recovery
            || has_returned
            || new.catching_up != last.catching_up
            || !new.has_same_routing(last)
            || content.pager_circumstances().has_news_since(self.pager_circumstances())
            || (new.incident.is_some() && !has_same_counts(&content.summary, &self.last.summary))
    }

    fn pager_circumstances(&self) -> &Circumstances {
        let text = self.last.facts.memo().pager.as_ref();
        text.map_or(self.last.facts.circumstances(), |text| &text.circumstances)
    }

    /// Returns the severity to show for that of a finding. A lower one must last for some time.
    pub(super) fn steady_severity(&mut self, found: Severity, at: DateTime<Utc>) -> Severity {
        // A detector can need several measurements to arrive at the severity of its new settings.
        let is_falling = found < self.last.severity;
        if is_falling && self.reconfigured_at.take().is_some_and(|since| at - since < LOWER_AFTER) {
            return found;
        }
        let since = self.lower.map_or(at, |lower| lower.since);
        self.lower = is_falling.then_some(Lower { severity: found, since });
        if is_falling && !self.is_lower(at) { self.last.severity } else { found }
    }

    /// Returns whether an update, the close or the end of the acknowledgement is due later.
    pub(super) fn is_waiting(&self) -> bool {
        self.pending.is_some()
            || self.may_have_other_plan
            || self.lower.is_some()
            || self.gone.is_some()
            || self.has_expiring_acknowledgement()
    }

    /// Returns the work that is due. Each kind of it must also count in [`is_waiting`](Self::is_waiting).
    pub(super) fn due(&self, now: DateTime<Utc>, interval: TimeDelta) -> Option<Due> {
        match (&self.gone, self.lower, &self.pending) {
            (Some(gone), ..) if (now - gone.since).abs() >= GONE_FOR => Some(Due::Close),
            (_, Some(lower), _) if self.is_lower(now) => Some(Due::LowerSeverity(lower.severity)),
            _ if self.may_have_other_plan => Some(Due::OtherPlan),
            (.., Some(update)) if self.is_due(update, now, interval) => Some(Due::Update),
            _ => None,
        }
    }

    /// Returns whether the severity has been lower for long enough.
    fn is_lower(&self, now: DateTime<Utc>) -> bool {
        self.lower.is_some_and(|lower| (now - lower.since).abs() >= LOWER_AFTER)
    }

    /// Returns whether an update is urgent, or the last one is long enough ago. The difference counts in both directions, so that
    /// updates continue after the clock was set back.
    pub(super) fn is_due(&self, update: &Content, now: DateTime<Utc>, interval: TimeDelta) -> bool {
        let interval = if self.is_reworded(update) { interval.min(REWORDED_INTERVAL) } else { interval };
        now.signed_duration_since(self.emitted_at).abs() >= interval || self.is_urgent(update)
    }

    /// Returns whether an update describes another problem than the last event.
    fn is_reworded(&self, update: &Content) -> bool {
        let key = &self.last.key;
        if !title::is_known(key) && !update.stated.within_limit {
            return false;
        }
        let last = self.last.for_pager();
        // The remedy of a setup warning is an exact edit. That of a logged problem changes only with its cause.
        let has_exact_remedy = SetupWarning::is_issue(key.kind(), key.resource()) || is_logged_stop(key);
        !has_same_wording(&last.summary, update.pager_summary())
            || (has_exact_remedy && *update.pager_remedy() != last.remedy)
    }
}
