//! The last statement of a detector about an issue, from which the texts of its events are composed.

use std::sync::Arc;

use tidegate_event::internal::{Circumstances, Composed, Kind, Remark, Reported, Sign, Stated, Trouble, hints, stated};
use tidegate_event::{IssueEvent, IssueKey, Name, Stability};

use super::{Message, troubles};
use crate::IssueDetails;
use crate::kurrentdb::log::former;
use crate::kurrentdb::plan;
use crate::unstable::{GONE, UNSTABLE};

/// The last statement of a detector about an issue.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// The problem, in the words of the last finding that has shown it.
    pub(crate) details: IssueDetails,
    pub(crate) phase: Phase,
    pub(crate) stated: Stated,
    pub(crate) stability: Stability,
    pub(crate) circumstances: Circumstances,
    pub(crate) remark: Option<Arc<Remark>>,
    /// The statement from which the detector has written its remedy.
    pub(crate) trouble: Option<Arc<Trouble>>,
    pub(crate) sent_remedies: SentRemedies,
}

/// The remedies that were sent before a restart, where they differ from the detector's. They apply until the first gossip round shows
/// whether they are still needed.
#[derive(Debug, Clone, Default)]
pub(crate) struct SentRemedies {
    /// The composer uses this one.
    pub(super) with_remarks: Option<Name>,
    /// It takes the place of the other in the report for a pager.
    without_remarks: Option<Name>,
}

/// The state of the problem. The text replaces the cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Phase {
    Present,
    /// The data is missing.
    Stale(String),
    /// The value is normal, and the detector waits before the close.
    Recovered(String),
    /// The problem of an unstable issue is gone, and may return.
    Gone(String),
    Closed(String),
}

impl Phase {
    /// Returns whether the problem exists, as far as is known.
    pub(crate) fn has_problem(&self) -> bool {
        matches!(self, Self::Present | Self::Stale(_))
    }

    /// Restores the phase of an event whose detector has reported these `details`.
    fn of(issue: &IssueEvent, details: &IssueDetails) -> Self {
        // A detector can also describe a normal value in its details. The cause is then its own.
        let is_recovered = stated(&issue.key).within_limit && details.cause != without_notes(issue);
        match issue.stability() {
            Stability::Recovering => Self::Gone(without_notes(issue).to_owned()),
            // The composer adds the remark to the cause again.
            _ if issue.stale => Self::Stale(issue.for_pager().cause.clone()),
            _ if is_recovered => Self::Recovered(issue.cause.clone()),
            _ => Self::Present,
        }
    }
}

impl Report {
    /// Creates the report of a finding that shows the problem.
    pub(crate) fn new(key: &IssueKey, details: IssueDetails, is_unstable: bool) -> Self {
        let stability = if is_unstable { Stability::Unstable } else { Stability::Steady };
        let (is_outage, remark) = (hints(key).is_outage, hints(key).remark.clone());
        let comeback = remark.as_ref().map(|remark| remark.comeback);
        Self {
            details,
            phase: Phase::Present,
            stated: stated(key).clone(),
            stability,
            circumstances: Circumstances { is_outage, comeback, ..Circumstances::default() },
            remark,
            trouble: troubles::of_finding(key),
            sent_remedies: SentRemedies::default(),
        }
    }

    /// Restores the report from which an event was composed.
    pub(crate) fn of(issue: &IssueEvent) -> Self {
        let details = reported(issue);
        let phase = Phase::of(issue, &details);
        let Composed { stability, circumstances, .. } = issue.facts.composed().clone();
        let trouble = saved_trouble(issue).or_else(|| troubles::of_kind(&issue.key));
        let (stated, remark) = (stated(&issue.key).clone(), issue.facts.memo().remark.clone());
        let mut report = Self {
            details,
            phase,
            stated,
            stability,
            circumstances,
            remark,
            trouble,
            sent_remedies: SentRemedies::default(),
        };
        let for_pager = issue.facts.memo().pager.as_ref().map_or(&issue.remedy, |text| &text.remedy);
        report.sent_remedies = SentRemedies {
            with_remarks: (*report.remedy() != issue.remedy).then(|| issue.remedy.clone()),
            without_remarks: (report.details.remedy != *for_pager).then(|| for_pager.clone()),
        };
        report
    }

    /// Returns the detector's remedy, which a remark can replace.
    pub(super) fn remedy(&self) -> &Name {
        self.remark.as_ref().and_then(|remark| remark.remedy.as_ref()).unwrap_or(&self.details.remedy)
    }

    /// Keeps the sent remedies of the report `before`, as far as the detector's are the same.
    pub(crate) fn keep_sent_remedies(&mut self, before: Self) {
        let has_same_remedy = self.remedy() == before.remedy();
        let SentRemedies { with_remarks, without_remarks } = before.sent_remedies;
        if has_same_remedy && with_remarks.is_some() {
            self.circumstances = before.circumstances.with_remarks_of(&self.circumstances);
            self.sent_remedies.with_remarks = with_remarks;
        }
        if self.details.remedy == before.details.remedy {
            self.sent_remedies.without_remarks = without_remarks;
        }
    }

    pub(crate) fn has_sign(&self, sign: &Sign) -> bool {
        self.trouble.as_ref().is_some_and(|trouble| trouble.sign == *sign)
    }

    /// Records that the node of a truncation has deleted its events, so that a copy would save nothing.
    pub(crate) fn end_truncation(&mut self) {
        let Some(before) = self.trouble.clone().filter(|trouble| trouble.sign == Sign::Truncation) else { return };
        let after = Trouble { sign: Sign::Truncated, ..Trouble::clone(&before) };
        self.details.remedy = self.details.remedy.replace(&*plan::remedy(&before), &plan::remedy(&after)).into();
        self.trouble = Some(Arc::new(after));
    }

    /// Returns the report with the remarks of a later one.
    pub(crate) fn with_remarks_of(self, later: &Self) -> Self {
        let circumstances = self.circumstances.with_remarks_of(&later.circumstances);
        let mut report =
            Self { circumstances, remark: later.remark.clone(), sent_remedies: later.sent_remedies.clone(), ..self };
        if later.has_sign(&Sign::Truncated) {
            report.end_truncation();
        }
        report
    }

    /// Returns the report from which a pager's text is composed; `None` if it has no remarks.
    pub(crate) fn without_remarks(&self) -> Option<Self> {
        let circumstances = self.circumstances.without_remarks();
        (self.remark.is_some() || circumstances != self.circumstances).then(|| {
            let sent = self.sent_remedies.without_remarks.clone();
            let sent_remedies = SentRemedies { with_remarks: sent.clone(), without_remarks: sent };
            Self { circumstances, remark: None, sent_remedies, ..self.clone() }
        })
    }

    /// Enters a phase in which the detector no longer shows the problem.
    pub(crate) fn enter(&mut self, phase: Phase) {
        match phase {
            Phase::Present => {}
            Phase::Stale(_) => self.stated.catching_up = false,
            Phase::Recovered(_) => self.stated.within_limit = true,
            Phase::Gone(_) => self.stability = Stability::Recovering,
            Phase::Closed(_) => {
                (self.stability, self.circumstances) = (Stability::Steady, Circumstances::default());
                (self.stated.reason, self.stated.within_limit, self.stated.catching_up) = (None, false, false);
            }
        }
        self.phase = phase;
    }

    /// Returns its texts that differ from those of a `message`.
    pub(crate) fn differences(&self, message: &Message) -> Reported {
        let IssueDetails { summary, cause, remedy, .. } = &self.details;
        Reported {
            summary: (*summary != message.summary).then(|| summary.clone()),
            cause: (*cause != message.cause).then(|| cause.clone()),
            remedy: (*remedy != message.remedy).then(|| remedy.clone()),
        }
    }
}

/// Returns an issue in the words of its detector. A detector that continues an issue after a restart must use these.
pub(crate) fn reported(issue: &IssueEvent) -> IssueDetails {
    let Reported { summary, cause, remedy } = issue.facts.memo().reported.as_deref().cloned().unwrap_or_default();
    IssueDetails {
        severity: issue.severity,
        summary: summary.unwrap_or_else(|| issue.summary.clone()),
        cause: cause.unwrap_or_else(|| without_notes(issue).to_owned()),
        remedy: match converted_trouble(issue) {
            Some(trouble) => plan::remedy(&trouble),
            None => remedy.unwrap_or_else(|| without_former_advice(issue)),
        },
        evidence: issue.evidence.clone(),
    }
}

/// Returns the trouble that the detector of an issue has stated.
pub(crate) fn saved_trouble(issue: &IssueEvent) -> Option<Arc<Trouble>> {
    issue.facts.memo().trouble.clone().or_else(|| converted_trouble(issue).map(Arc::new))
}

fn converted_trouble(issue: &IssueEvent) -> Option<Trouble> {
    let memo = Some(issue.facts.memo()).filter(|memo| memo.trouble.is_none())?;
    former::trouble(&issue.key, memo.reported.as_ref().and_then(|it| it.remedy.as_ref()).unwrap_or(&issue.remedy))
}

/// Returns the remedy of a restored event. If an earlier version has replaced it by its advice against a loss, the detector's own is lost.
fn without_former_advice(issue: &IssueEvent) -> Name {
    let is_replaced = |kind: &&Kind| !kind.is_permanent && issue.remedy.contains("Recover a cluster\" in the manual");
    let guide = |kind: &Kind| format!("Follow `tidegate guide {}`.", kind.name).into();
    Kind::of(&issue.key).filter(is_replaced).map_or_else(|| issue.remedy.clone(), guide)
}

/// Returns the cause of a restored event without the sentences that were added to it.
fn without_notes(issue: &IssueEvent) -> &str {
    // Earlier versions did not save the notes.
    let notes = issue.facts.composed().notes.as_deref().unwrap_or(match issue.stability() {
        Stability::Recovering => GONE,
        Stability::Unstable => UNSTABLE,
        _ => "",
    });
    issue.cause.strip_suffix(notes).unwrap_or(&issue.cause)
}

#[cfg(test)]
mod tests {
    use tidegate_event::{EpisodeId, Severity};

    use super::*;
    use crate::test_util::{at, node};

    #[test]
    fn advice_of_an_earlier_version_is_not_taken_for_that_of_the_detector() {
        let mut issue = IssueEvent::new(
            IssueKey::new("node-fatal", node("a")),
            EpisodeId::new(at(0), [0; 10]),
            Severity::Critical,
            "",
            at(0),
        );
        issue.remedy = "Keep all nodes except b stopped. Follow \"Recover a cluster\" in the manual.".into();
        let report = Report::of(&issue);
        assert_eq!(
            (&*report.details.remedy, report.sent_remedies.with_remarks),
            ("Follow `tidegate guide node-fatal`.", Some(issue.remedy))
        );
    }
}
