use chrono::{DateTime, Utc};
use tidegate_event::internal::{Reported, Saved, with_saved};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Reading, Severity};

use crate::compose::{Message, Phase, Report, of_finding};

/// The part of an issue event that can change within an episode.
#[derive(Debug, Clone)]
pub(super) struct Content {
    pub(super) severity: Severity,
    pub(super) summary: String,
    cause: String,
    pub(super) remedy: Name,
    evidence: Vec<Reading>,
    pub(super) stale: bool,
    pub(super) saved: Saved,
    reported: Reported,
}

impl Content {
    /// Combines a report with the message that was composed from it.
    pub(super) fn new(report: &Report, message: Message) -> Self {
        let reported = report.differences(&message);
        let Message { summary, cause, remedy, saved } = message;
        let (severity, evidence) = (report.details.severity, finite(report.details.evidence.clone()));
        Self {
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale: matches!(report.phase, Phase::Stale(_)),
            saved,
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
            && self.saved == of_finding(&event.key)
    }

    /// Creates the first event of an episode.
    pub(super) fn into_event(self, key: IssueKey, episode: EpisodeId, at: DateTime<Utc>) -> IssueEvent {
        let Self { severity, summary, cause, remedy, evidence, stale, saved, reported } = self;
        let event = IssueEvent::new(with_saved(key, saved), episode, severity, summary, at);
        let mut event = IssueEvent { cause, remedy, evidence, stale, ..event };
        reported.attach(&mut event);
        event
    }

    /// Creates the event after `last`. Its time is not before that of `last`. A higher severity ends the acknowledgement.
    pub(super) fn into_next(self, last: &IssueEvent, at: DateTime<Utc>) -> IssueEvent {
        let acknowledgement = last.acknowledgement().filter(|_| self.severity <= last.severity).cloned();
        IssueEvent {
            sequence: last.sequence.saturating_add(1),
            opened_at: last.opened_at,
            ..self.into_event(last.key.clone(), last.episode, at.max(last.at)).with_acknowledgement(acknowledgement)
        }
    }
}

/// Removes readings that are not finite. JSON cannot represent them, and NaN never equals itself.
fn finite(mut evidence: Vec<Reading>) -> Vec<Reading> {
    evidence.retain(|reading| reading.value.is_finite() && reading.limit.is_none_or(f64::is_finite));
    evidence
}
