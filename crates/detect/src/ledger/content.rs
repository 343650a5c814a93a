use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Labels, Name, Reading, Severity, Stability};

use crate::IssueDetails;
use crate::kinds::title;
use crate::ledger::entry::Entry;

/// The ends of the causes of unstable issues.
pub(crate) const UNSTABLE: &str =
    " The issue opened again within an hour, so it closes after 15 minutes without the problem.";
pub(crate) const GONE: &str = " The issue closes in 15 minutes unless the problem returns.";

/// The part of an issue event that can change within an episode.
#[derive(Debug, Clone)]
pub(super) struct Content {
    pub(super) severity: Severity,
    pub(super) summary: String,
    pub(super) cause: String,
    pub(super) remedy: Name,
    pub(super) evidence: Vec<Reading>,
    pub(super) annotations: Labels,
    pub(super) extra_labels: Labels,
    pub(super) stale: bool,
    pub(super) stability: Stability,
}

impl Content {
    pub(super) fn of(key: &IssueKey, details: IssueDetails, is_unstable: bool) -> Self {
        let IssueDetails { severity, summary, mut cause, remedy, evidence } = details;
        if is_unstable {
            cause.push_str(UNSTABLE);
        }
        Self {
            severity,
            summary,
            cause,
            remedy,
            evidence: finite(evidence),
            annotations: key.annotations().clone(),
            extra_labels: key.extra_labels().clone(),
            stale: false,
            stability: if is_unstable { Stability::Unstable } else { Stability::Steady },
        }
    }

    /// Returns the latest content, including a delayed update.
    pub(super) fn latest(entry: &Entry) -> Self {
        entry.pending.clone().unwrap_or_else(|| {
            let IssueEvent { key, severity, summary, cause, remedy, evidence, stale, .. } = entry.last.clone();
            let (annotations, extra_labels) = (key.annotations().clone(), key.extra_labels().clone());
            let stability = entry.last.stability();
            Self { severity, summary, cause, remedy, evidence, annotations, extra_labels, stale, stability }
        })
    }

    /// Returns the content while the problem is gone and may return.
    pub(super) fn gone(entry: &Entry, cause: &str) -> Self {
        let latest = Self::latest(entry);
        let summary = title::of(&entry.last.key).map_or(latest.summary, |title| format!("Recovered: {title}"));
        Self { summary, cause: format!("{cause}{GONE}"), stale: false, stability: Stability::Recovering, ..latest }
    }

    /// Returns the latest content, marked as stale.
    pub(super) fn stale(entry: &Entry, why: String) -> Self {
        Self { cause: why, stale: true, ..Self::latest(entry) }
    }

    pub(super) fn equals(&self, event: &IssueEvent) -> bool {
        self.severity == event.severity
            && self.stale == event.stale
            && self.stability == event.stability()
            && self.summary == event.summary
            && self.cause == event.cause
            && self.remedy == event.remedy
            && self.evidence == event.evidence
            && self.annotations == *event.key.annotations()
            && self.extra_labels == *event.key.extra_labels()
    }

    /// Creates the first event of an episode.
    pub(super) fn into_event(self, key: IssueKey, episode: EpisodeId, at: DateTime<Utc>) -> IssueEvent {
        let Self { severity, summary, cause, remedy, evidence, annotations, extra_labels, stale, stability } = self;
        let key = key.with_annotations(annotations).with_extra_labels(extra_labels);
        // A detector may reuse the key of an earlier episode.
        let event =
            IssueEvent::new(key, episode, severity, summary, at).with_acknowledgement(None).with_stability(stability);
        IssueEvent { cause, remedy, evidence, stale, ..event }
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

/// Returns the cause of a recovering issue as its detector has written it.
pub(super) fn without_note(cause: &str) -> String {
    cause.strip_suffix(GONE).unwrap_or(cause).to_owned()
}

/// Removes readings that are not finite. JSON cannot represent them, and NaN never equals itself.
pub(super) fn finite(mut evidence: Vec<Reading>) -> Vec<Reading> {
    evidence.retain(|reading| reading.value.is_finite() && reading.limit.is_none_or(f64::is_finite));
    evidence
}
