use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{BeforeRemark, Composed, Reported, Stated, stated, with_stated};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Reading, Severity};

use crate::compose::{Message, Phase, Report};

/// The part of an issue event that can change within an episode.
#[derive(Debug, Clone)]
pub(super) struct Content {
    pub(super) severity: Severity,
    pub(super) summary: String,
    cause: String,
    pub(super) remedy: Name,
    evidence: Vec<Reading>,
    pub(super) stale: bool,
    pub(super) stated: Stated,
    pub(super) composed: Composed,
    pub(super) before_remark: Option<Arc<BeforeRemark>>,
    reported: Reported,
}

impl Content {
    /// Combines a report with the message that was composed from it.
    pub(super) fn new(report: &Report, message: Message) -> Self {
        let reported = report.differences(&message);
        let Message { summary, cause, remedy, composed } = message;
        let (severity, evidence) = (report.details.severity, finite(report.details.evidence.clone()));
        Self {
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale: matches!(report.phase, Phase::Stale(_)),
            stated: report.stated.clone(),
            composed,
            before_remark: None,
            reported,
        }
    }

    pub(super) fn equals(&self, event: &IssueEvent) -> bool {
        self.severity == event.severity
            && self.stale == event.stale
            && self.summary == event.summary
            && self.cause == event.cause
            && self.remedy == event.remedy
            && self.evidence == event.evidence
            && self.stated == *stated(&event.key)
            && self.composed == *event.facts.composed()
            && self.before_remark.is_none()
    }

    /// Creates the first event of an episode.
    pub(super) fn into_event(self, key: IssueKey, episode: EpisodeId, at: DateTime<Utc>) -> IssueEvent {
        let bare = IssueEvent::new(key, episode, self.severity, "", at);
        self.into_content_of(bare)
    }

    /// Creates the event after `last`. Its time is not before that of `last`. A higher severity ends the acknowledgement.
    pub(super) fn into_next(self, last: &IssueEvent, at: DateTime<Utc>) -> IssueEvent {
        let mut next = IssueEvent::new(last.key.clone(), last.episode, self.severity, "", at.max(last.at));
        (next.sequence, next.opened_at, next.facts) =
            (last.sequence.saturating_add(1), last.opened_at, last.facts.clone());
        next.facts.set_problem(None);
        if self.severity > last.severity {
            next = next.with_acknowledgement(None);
        }
        self.into_content_of(next)
    }

    fn into_content_of(self, mut event: IssueEvent) -> IssueEvent {
        let Self { severity, summary, cause, remedy, evidence, stale, stated, composed, before_remark, reported } =
            self;
        event.facts.set_composed(composed);
        event.facts.set_before_remark(before_remark);
        let reported = (reported != Reported::default()).then_some(reported);
        if event.facts.memo().reported.as_deref() != reported.as_ref() {
            event.facts.memo_mut().reported = reported.map(Arc::new);
        }
        IssueEvent { key: with_stated(event.key, stated), severity, summary, cause, remedy, evidence, stale, ..event }
    }
}

/// Removes readings that are not finite. JSON cannot represent them, and NaN never equals itself.
fn finite(mut evidence: Vec<Reading>) -> Vec<Reading> {
    evidence.retain(|reading| reading.value.is_finite() && reading.limit.is_none_or(f64::is_finite));
    evidence
}
