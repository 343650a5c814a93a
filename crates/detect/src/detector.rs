use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::Trace;
use tidegate_event::{IssueEvent, IssueKey, Name, Reading, Resource, Severity, Signal};

use crate::variation::Variation;
use crate::{BlindSpot, Inputs, PendingIssue, RuleStatus};

/// Detects one kind of issue.
///
/// A detector has no clock and does no input or output: the time comes with the signals and with
/// [`tick`](Detector::tick). It emits a finding when its result or the measured values change. At startup it receives
/// the open issues of its kind as issue events. The [overview](crate) has an example with a test.
///
/// | [`Signal`] | meaning |
/// |---|---|
/// | `Event` | a log record, metric sample or notification; at the start also each open issue of the detector's kind |
/// | `Views` | the state of a cluster as seen by each of its nodes |
/// | `Gap` | a measurement failed, so the state of the resource is unknown |
/// | `Retired`, `Restored` | the resource was removed on purpose, or added again |
///
/// | [`Condition`] | effect |
/// |---|---|
/// | `Met(details)` | opens or updates the issue |
/// | `Cleared { cause, .. }` | closes the issue, if it is open |
/// | `Unknown { why }` | marks an open issue as stale |
///
/// Repeated findings update the texts of an open issue at most every five minutes. A repeated notification arrives once.
///
/// # Rules
/// - **Missing data never closes an issue.** Close it after a measurement that proves the recovery.
/// - Compare times of signals only with each other. `tick` gets the time of this machine, and other clocks differ.
/// - If the detector tracks its open issues, restore them from the issue events at the start; otherwise they never close.
/// - If an issue takes time to open, implement [`save_progress`](Self::save_progress) and
///   [`restore_progress`](Self::restore_progress), or a program that restarts often never alerts.
/// - If the problem began before its issue opens, add that time with [`IssueKey::with_began_at`].
/// - Name your metrics and logs in [`inputs`](Self::inputs), so that the router skips the detector for all others.
/// - Limit the memory for input that can grow.
pub trait Detector: Send {
    /// Returns the kind of issue, such as `disk-usage`. There can be one detector for each kind.
    fn kind(&self) -> &str;

    /// Returns the samples and log records that the detector reads; the router skips it for the others. The result must
    /// not change, because the router keeps it. Default: [all](Inputs::all).
    fn inputs(&self) -> Inputs {
        Inputs::all()
    }

    /// Processes a signal and adds new findings to `findings`. Signals that the detector does not use are ignored.
    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>);

    /// Processes the current time and adds new findings to `findings`. Called every second.
    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>);

    /// Returns a metric and the limit above which the issue opens, for the charts of the status page. Default: `None`.
    fn metric_limit(&self) -> Option<(&str, f64)> {
        None
    }

    /// Returns how its settings differ between resources; `None` if they do not.
    #[doc(hidden)]
    fn variation(&self) -> Option<Arc<dyn Variation>> {
        None
    }

    /// Returns the present values of a rule or check, for the status page and the commands. Default: `None`.
    fn status(&self) -> Option<RuleStatus> {
        None
    }

    /// Returns the problems in the cluster of this resource that will open an issue if they last. They are part of the
    /// health report, and are never sent. Default: none.
    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let _ = cluster;
        Vec::new()
    }

    /// Returns why the detector has no matching data, or ignores some at a limit. The router calls it every few
    /// seconds, and reports it in its log and in the [status](RuleStatus::blind_spot). Default: `None`.
    fn blind_spot(&self) -> Option<BlindSpot> {
        None
    }

    /// Returns the recent values of an issue's first reading, if only the detector has them.
    #[doc(hidden)]
    fn trace(&self, _issue: &IssueEvent) -> Option<Trace> {
        None
    }

    /// Returns the measurements that count towards an issue, such as the time above a limit, as text of any format. The
    /// router saves it every few seconds, and when it stops. Default: `None`, so counting starts again after a restart.
    fn save_progress(&self) -> Option<String> {
        None
    }

    /// Continues with saved progress after a restart, a reload or a takeover. Called at most once, after the open issues and
    /// before the first tick. `pause` is the time since the save, in which nothing was measured. The text may be from another
    /// version or other settings; ignore it then.
    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let _ = (saved, pause);
    }

    /// Processes a step of the machine's clock, before the first tick with the new time.
    #[doc(hidden)]
    fn step_clock(&mut self, step: TimeDelta) {
        let _ = step;
    }

    /// Returns whether its ticks must wait for new data after a freeze or a step of the clock.
    #[doc(hidden)]
    fn reports_silence(&self) -> bool {
        true
    }

    /// Drops the state of an issue that a person has closed, so that it opens again only if the problem is measured again.
    fn forget_issue(&mut self, issue: &IssueEvent) {
        let _ = issue;
    }
}

#[deny(clippy::missing_trait_methods)]
impl<T: Detector + ?Sized> Detector for Box<T> {
    fn kind(&self) -> &str {
        (**self).kind()
    }

    fn inputs(&self) -> Inputs {
        (**self).inputs()
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        (**self).metric_limit()
    }

    fn variation(&self) -> Option<Arc<dyn Variation>> {
        (**self).variation()
    }

    fn status(&self) -> Option<RuleStatus> {
        (**self).status()
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        (**self).pending(cluster)
    }

    fn step_clock(&mut self, step: TimeDelta) {
        (**self).step_clock(step);
    }

    fn reports_silence(&self) -> bool {
        (**self).reports_silence()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        (**self).blind_spot()
    }

    fn trace(&self, issue: &IssueEvent) -> Option<Trace> {
        (**self).trace(issue)
    }

    fn save_progress(&self) -> Option<String> {
        (**self).save_progress()
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        (**self).restore_progress(saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        (**self).forget_issue(issue);
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        (**self).observe(signal, findings);
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        (**self).tick(now, findings);
    }
}

/// The result of a detector for one issue.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    /// The issue.
    pub key: IssueKey,
    /// The state of the issue.
    pub condition: Condition,
    /// The time of the measurement.
    pub at: DateTime<Utc>,
}

/// The state of an issue, as a detector finds it.
#[derive(Debug, Clone, PartialEq)]
pub enum Condition {
    /// The problem exists.
    Met(IssueDetails),
    /// The problem does not exist.
    Cleared {
        /// The explanation, as a sentence with the measured values.
        cause: String,
        /// The measured values.
        evidence: Vec<Reading>,
    },
    /// There is no measurement. It neither opens nor closes an issue.
    Unknown {
        /// The reason, as a sentence.
        why: String,
    },
}

/// The severity, texts and measured values of an issue.
#[derive(Debug, Clone, PartialEq)]
pub struct IssueDetails {
    /// The severity.
    pub severity: Severity,
    /// One line that names the problem and the resource.
    pub summary: String,
    /// Sentences with the measured values, the limit and the unit.
    pub cause: String,
    /// The recommended action.
    pub remedy: Name,
    /// The measured values.
    pub evidence: Vec<Reading>,
}

impl IssueDetails {
    /// Creates details with a severity and a one-line summary.
    pub fn new(severity: Severity, summary: impl Into<String>) -> Self {
        Self { severity, summary: summary.into(), cause: String::new(), remedy: "".into(), evidence: Vec::new() }
    }

    /// Sets the cause: sentences with the measured values.
    pub fn with_cause(mut self, cause: impl Into<String>) -> Self {
        self.cause = cause.into();
        self
    }

    /// Sets the recommended action.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = remedy.into();
        self
    }

    /// Sets the measured values.
    pub fn with_evidence(mut self, evidence: impl IntoIterator<Item = Reading>) -> Self {
        self.evidence = evidence.into_iter().collect();
        self
    }
}

impl Condition {
    /// Returns the condition of a problem that is over, without measured values.
    pub fn cleared(cause: impl Into<String>) -> Self {
        Self::Cleared { cause: cause.into(), evidence: Vec::new() }
    }
}

impl Finding {
    /// Creates a finding.
    pub fn new(key: IssueKey, condition: Condition, at: DateTime<Utc>) -> Self {
        Self { key, condition, at }
    }

    /// Sets when the problem began, in milliseconds.
    pub(crate) fn since(self, at: Option<i64>) -> Self {
        let Some(at) = at.and_then(DateTime::from_timestamp_millis) else { return self };
        Self { key: self.key.with_began_at(at), ..self }
    }

    /// Sets when the problem was last seen, in milliseconds.
    pub(crate) fn last_seen(self, at: Option<i64>) -> Self {
        let Some(at) = at.and_then(DateTime::from_timestamp_millis) else { return self };
        Self { key: self.key.with_last_seen_at(at), ..self }
    }
}
