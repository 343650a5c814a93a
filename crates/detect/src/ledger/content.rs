use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{
    Circumstances, Composed, Memo, PagerText, Precaution, Remark, Reported, Stated, Trouble, stated, with_stated,
};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Reading, Severity};

use super::acknowledgements::with_severity;
use crate::compose::{Message, Phase, Report};

/// The part of an issue event that can change within an episode.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Content {
    pub(super) severity: Severity,
    pub(super) summary: String,
    cause: String,
    pub(super) remedy: Name,
    pub(super) evidence: Vec<Reading>,
    pub(super) stale: bool,
    pub(super) stated: Stated,
    pub(super) composed: Composed,
    /// `None` without remarks.
    pub(super) pager: Option<Arc<PagerText>>,
    remark: Option<Arc<Remark>>,
    pub(super) trouble: Option<Arc<Trouble>>,
    pub(super) inherited: BTreeSet<Precaution>,
    reported: Reported,
}

impl Content {
    /// Combines a report with the messages that were composed from it, with and without its remarks.
    pub(super) fn new(report: &Report, message: Message, for_pager: Option<Message>) -> Self {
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
            pager: for_pager.map(|Message { summary, cause, remedy, composed }| {
                Arc::new(PagerText { summary, cause, remedy, circumstances: composed.circumstances, remark_events: 0 })
            }),
            remark: report.remark.clone(),
            trouble: report.trouble.clone(),
            inherited: BTreeSet::new(),
            reported,
        }
    }

    /// Returns whether an event has this content. Its pager text can be older, after the end of a precaution.
    pub(super) fn equals(&self, event: &IssueEvent) -> bool {
        self.severity == event.severity
            && self.stale == event.stale
            && self.summary == event.summary
            && self.cause == event.cause
            && self.remedy == event.remedy
            && self.evidence == event.evidence
            && self.stated == *stated(&event.key)
            && self.composed == *event.facts.composed()
    }

    pub(super) fn pager_summary(&self) -> &str {
        self.pager.as_ref().map_or(&self.summary, |text| &text.summary)
    }

    pub(super) fn pager_remedy(&self) -> &Name {
        self.pager.as_ref().map_or(&self.remedy, |text| &text.remedy)
    }

    /// Gives a pager the remedy that it already has.
    pub(super) fn keep_pager_plan(&mut self, sent: PagerText) {
        let (summary, cause) = self.pager.as_ref().map_or((&self.summary, &self.cause), |it| (&it.summary, &it.cause));
        self.pager =
            Some(Arc::new(PagerText { summary: summary.clone(), cause: cause.clone(), remark_events: 0, ..sent }));
    }

    pub(super) fn pager_circumstances(&self) -> &Circumstances {
        self.pager.as_ref().map_or(&self.composed.circumstances, |text| &text.circumstances)
    }

    /// Creates the first event of an episode.
    pub(super) fn into_event(self, key: IssueKey, episode: EpisodeId, at: DateTime<Utc>) -> IssueEvent {
        let bare = IssueEvent::new(key, episode, self.severity, "", at);
        self.into_content_of(bare)
    }

    /// Creates the event after `last`. Its time is not before that of `last`.
    pub(super) fn into_next(self, last: &IssueEvent, at: DateTime<Utc>) -> IssueEvent {
        let mut next = IssueEvent::new(last.key.clone(), last.episode, last.severity, "", at.max(last.at));
        (next.sequence, next.opened_at, next.facts) =
            (last.sequence.saturating_add(1), last.opened_at, last.facts.clone());
        next.facts.set_problem(None);
        let next = with_severity(next, self.severity);
        self.into_content_of(next)
    }

    fn into_content_of(self, mut event: IssueEvent) -> IssueEvent {
        let Self {
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale,
            stated,
            composed,
            pager,
            remark,
            trouble,
            inherited,
            reported,
        } = self;
        event.facts.set_composed(composed);
        let reported = (reported != Reported::default()).then(|| Arc::new(reported));
        let memo =
            Memo { reported, remark, trouble, inherited, pager, since_update_ms: None, ..event.facts.memo().clone() };
        event.facts.set_memo(memo);
        IssueEvent { key: with_stated(event.key, stated), severity, summary, cause, remedy, evidence, stale, ..event }
    }
}

/// Removes readings that are not finite. JSON cannot represent them, and NaN never equals itself.
fn finite(mut evidence: Vec<Reading>) -> Vec<Reading> {
    evidence.retain(|reading| reading.value.is_finite() && reading.limit.is_none_or(f64::is_finite));
    evidence
}
