use chrono::{DateTime, Utc};
use tidegate_event::internal::{ProblemTimes, RECOVERED, Saved, saved, with_saved};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Reading, Severity, Stability};

use crate::IssueDetails;
use crate::kinds::title;
use crate::ledger::entry::Entry;

/// The end of the cause of an unstable issue.
pub const UNSTABLE: &str = " The issue opened again within an hour, so it closes after 15 minutes without the problem.";
pub(crate) const GONE: &str = " The issue closes in 15 minutes unless the problem returns.";

/// The part of an issue event that can change within an episode.
#[derive(Debug, Clone)]
pub(super) struct Content {
    pub(super) severity: Severity,
    pub(super) summary: String,
    pub(super) cause: String,
    pub(super) remedy: Name,
    pub(super) evidence: Vec<Reading>,
    pub(super) stale: bool,
    /// Without the acknowledgement and the worst state, which belong to the episode and not to a finding.
    pub(super) saved: Saved,
}

impl Content {
    /// Creates the content of a finding. `notes` follow its cause.
    pub(super) fn of(key: &IssueKey, details: IssueDetails, mut notes: String, is_unstable: bool) -> Self {
        let IssueDetails { severity, summary, cause, remedy, evidence } = details;
        let mut saved = of_finding(key);
        saved.stability = if is_unstable { Stability::Unstable } else { Stability::Steady };
        let summary = saved.within_limit.then(|| recovered_title(key)).flatten().unwrap_or(summary);
        if is_unstable {
            notes.push_str(UNSTABLE);
        }
        let content =
            Self { severity, summary, cause: String::new(), remedy, evidence: finite(evidence), stale: false, saved };
        content.with_cause(cause, &notes)
    }

    pub(super) fn with_cause(mut self, cause: String, notes: &str) -> Self {
        self.cause = cause + notes;
        self.saved.notes = (!notes.is_empty()).then(|| notes.into());
        self
    }

    pub(super) fn with_times(mut self, times: ProblemTimes) -> Self {
        self.saved.times = times;
        self
    }

    /// Returns the latest content, including a delayed update.
    pub(super) fn latest(entry: &Entry) -> Self {
        entry.pending.clone().unwrap_or_else(|| {
            let IssueEvent { key, severity, summary, cause, remedy, evidence, stale, .. } = entry.last.clone();
            Self { severity, summary, cause, remedy, evidence, stale, saved: of_finding(&key) }
        })
    }

    /// Returns the content while the problem is gone and may return.
    pub(super) fn gone(entry: &Entry, cause: &str) -> Self {
        let mut latest = Self::latest(entry).with_cause(cause.to_owned(), GONE);
        latest.saved.stability = Stability::Recovering;
        let summary = recovered_title(&entry.last.key).unwrap_or(latest.summary);
        Self { summary, stale: false, ..latest }
    }

    /// Returns the latest content of an issue whose detector [waits before the close](crate::internal::waiting_to_close).
    pub(super) fn recovered(entry: &Entry, cause: String) -> Self {
        let mut latest = Self::latest(entry).with_cause(cause, "");
        latest.saved.within_limit = true;
        let summary = recovered_title(&entry.last.key).unwrap_or(latest.summary);
        Self { summary, stale: false, ..latest }
    }

    /// Returns the latest content, marked as stale.
    pub(super) fn stale(entry: &Entry, why: String) -> Self {
        let mut latest = Self::latest(entry).with_cause(why, "");
        latest.saved.catching_up = false;
        let summary = latest.summary.strip_prefix(RECOVERED).unwrap_or(&latest.summary).to_owned();
        Self { stale: true, summary, ..latest }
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
        let Self { severity, summary, cause, remedy, evidence, stale, saved } = self;
        let event = IssueEvent::new(with_saved(key, saved), episode, severity, summary, at);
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

fn of_finding(key: &IssueKey) -> Saved {
    let mut saved = saved(key).clone();
    saved.acknowledgement = None;
    saved.problem = None;
    saved
}

/// Returns the cause of an issue as its detector has written it.
pub(crate) fn without_notes(issue: &IssueEvent) -> &str {
    // Earlier versions did not save the notes.
    let notes = saved(&issue.key).notes.as_deref().unwrap_or(match issue.stability() {
        Stability::Recovering => GONE,
        Stability::Unstable => UNSTABLE,
        _ => "",
    });
    issue.cause.strip_suffix(notes).unwrap_or(&issue.cause)
}

/// Removes readings that are not finite. JSON cannot represent them, and NaN never equals itself.
pub(super) fn finite(mut evidence: Vec<Reading>) -> Vec<Reading> {
    evidence.retain(|reading| reading.value.is_finite() && reading.limit.is_none_or(f64::is_finite));
    evidence
}

/// Returns the summary of an issue that only waits to close; `None` if its kind has no title.
fn recovered_title(key: &IssueKey) -> Option<String> {
    title::of(key).map(|title| format!("{RECOVERED}{title}"))
}
