//! Applies a finding to the episode of its issue.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Kind, Sign, hints, set_times, stated};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Origin, ProblemTimes, Reading, Resource, time};

use super::Ledger;
use super::entry::Gone;
use super::updates::Trigger;
use crate::compose::{Phase, Report};
use crate::unstable::RETURNS_WITHIN;
use crate::{Condition, Finding, IssueDetails};

impl Ledger {
    /// Processes a finding. Returns the resulting event, if there is one now.
    pub fn apply(&mut self, finding: Finding) -> Option<IssueEvent> {
        let at = finding.at;
        self.apply_since(finding, at)
    }

    /// Like [`apply`](Self::apply), for a problem that began earlier. A new episode has `since` as its `opened_at`, while its
    /// ID has the time of the finding.
    pub fn apply_since(&mut self, finding: Finding, since: DateTime<Utc>) -> Option<IssueEvent> {
        if self.is_retired(finding.key.resource()) || self.suppress_symptom(&finding) {
            return None;
        }
        let is_open = self.open.contains_key(&finding.key);
        let times =
            self.open.get(&finding.key).map_or_else(|| opening_times(&finding), |entry| entry.times_after(&finding));
        let Finding { key, condition, at } = finding;
        let mut key = self.labels.apply(key);
        set_times(&mut key, times);
        match condition {
            Condition::Met(details) => {
                let key = self.with_polled_node(key, &details);
                if is_open { self.confirm(&key, details, at) } else { Some(self.begin(key, details, since, at)) }
            }
            Condition::Unknown { why } => self.mark_unknown(&key, why, at),
            Condition::Cleared { cause, evidence } => self.clear(&key, cause, evidence, at),
        }
    }

    /// Returns whether a finding must not open its issue, or bring its problem back, because another open issue explains it.
    fn suppress_symptom(&mut self, finding: &Finding) -> bool {
        let would_return = self.is_closing(&finding.key) && matches!(finding.condition, Condition::Met(_));
        let is_suppressed =
            (would_return || !self.open.contains_key(&finding.key)) && self.has_open_cause(&finding.key);
        // The close would claim that the problem has not recurred.
        if is_suppressed && let Some(gone) = self.open.get_mut(&finding.key).and_then(|entry| entry.gone.as_mut()) {
            gone.since = finding.at;
        }
        is_suppressed
    }

    /// Updates an open issue whose data is missing, or whose detector waits before the close.
    fn mark_unknown(&mut self, key: &IssueKey, why: String, at: DateTime<Utc>) -> Option<IssueEvent> {
        let report = &mut self.open.get_mut(key).filter(|entry| entry.gone.is_none())?.report;
        report.stated.times = stated(key).times;
        report.enter(if stated(key).within_limit { Phase::Recovered(why) } else { Phase::Stale(why) });
        self.update_or_repeat(key, Trigger::Ordinary, at)
    }

    /// Closes an open issue whose problem has ended. An unstable one stays open for a while.
    fn clear(
        &mut self,
        key: &IssueKey,
        cause: String,
        evidence: Vec<Reading>,
        at: DateTime<Utc>,
    ) -> Option<IssueEvent> {
        let is_replaced = hints(key).is_replaced;
        let entry = self.open.get_mut(key).filter(|entry| entry.gone.is_none() || is_replaced)?;
        (entry.report.stated.times, entry.report.details.evidence) = (stated(key).times, evidence);
        if entry.is_unstable && !is_replaced {
            entry.gone = Some(Gone { since: at, cause: cause.clone() });
            entry.report.enter(Phase::Gone(cause));
            return self.update_or_repeat(key, Trigger::Urgent, at);
        }
        if !is_replaced {
            self.closed_at.insert(key.clone(), at);
        }
        self.close(key, &cause, at)
    }

    /// Opens an episode.
    fn begin(&mut self, key: IssueKey, details: IssueDetails, since: DateTime<Utc>, at: DateTime<Utc>) -> IssueEvent {
        let episode = EpisodeId::new(at, self.random.bytes());
        let is_unstable =
            self.is_steady && self.closed_at.get(&key).is_some_and(|closed| at - *closed < RETURNS_WITHIN);
        let report = Report::new(&key, details, is_unstable);
        let opening = self.compose(&key, episode, &report).into_event(key.clone(), episode, at);
        let mut opening = IssueEvent { opened_at: time::truncate(since).min(opening.at), ..opening };
        self.onsets.of(&opening).attach(&mut opening);
        let opening = self.emit(opening, at);
        if let Some(entry) = self.open.get_mut(&opening.key) {
            (entry.report, entry.subject) = (report, key);
        }
        opening
    }

    /// Updates an open issue whose problem still exists.
    fn confirm(&mut self, key: &IssueKey, mut details: IssueDetails, at: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get_mut(key)?;
        let has_returned = entry.gone.take().is_some();
        if self.is_steady && key.origin() == Origin::Own {
            details.severity = entry.steady_severity(details.severity, at);
        }
        let before = std::mem::replace(&mut entry.report, Report::new(key, details, entry.is_unstable));
        // Only a later line, which is counted in the evidence, reports another truncation.
        if before.has_sign(&Sign::Truncated) && entry.report.details.evidence == before.details.evidence {
            entry.report.end_truncation();
        }
        if entry.report.remark != before.remark && entry.report.details == before.details {
            // After a restart, the detector can have a later time than the last event. A remark must not become an update.
            entry.report.stated.times = before.stated.times;
        }
        // A gossip round sets this fact. After a pause of the problem, it is outdated.
        entry.report.circumstances.has_leader = if has_returned { None } else { before.circumstances.has_leader };
        let has_other_trouble = entry.report.trouble != before.trouble;
        if self.composer.cluster(key).is_none() {
            entry.report.keep_sent_remedies(before);
        }
        entry.subject = key.clone();
        if has_other_trouble {
            self.share_trouble(key);
        }
        let event = self.update_or_repeat(key, if has_returned { Trigger::Urgent } else { Trigger::Ordinary }, at);
        self.open.get_mut(key)?.has_former_words = false;
        event
    }

    /// Returns whether `symptom` is explained by another open issue.
    fn has_open_cause(&self, symptom: &IssueKey) -> bool {
        let Some(cause) = Kind::of(symptom).and_then(|kind| kind.symptom_of) else { return false };
        let cluster = Resource { node: None, ..symptom.resource().clone() };
        self.open.get(&IssueKey::new(cause, cluster)).is_some_and(|entry| entry.gone.is_none())
    }
}

/// Returns the times in the first finding of an episode. They can be from the clock of a node, which may be ahead.
fn opening_times(finding: &Finding) -> ProblemTimes {
    let times = stated(&finding.key).times.map(|stated| stated.min(finding.at));
    ProblemTimes { began_at: times.began_at.filter(|began_at| *began_at < time::truncate(finding.at)), ..times }
}
