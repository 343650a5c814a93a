use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Trace, Trouble, with_hints};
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
/// - If an issue takes time to open or to close, implement [`save_progress`](Self::save_progress) and
///   [`restore_progress`](Self::restore_progress), or a program that restarts often never gets that far.
/// - If the problem began before its issue opens, add that time with [`IssueKey::with_began_at`].
/// - Name your metrics and logs in [`inputs`](Self::inputs), so that the router skips the detector for all others.
/// - Limit the memory for input that can grow.
///
/// # Wrap a detector
/// To change the signals or findings of another detector, implement these five methods. All others are forwarded, including
/// those of later versions. Also implement [`inputs`](Self::inputs) if the wrapper reads more than the wrapped detector.
///
/// A router has one detector for each kind, so leave the original out:
/// `all_detectors().into_iter().filter(|detector| detector.kind() != "disk-usage")`.
///
/// ```
/// # mod tidegate { pub use {chrono, tidegate_detect as detect, tidegate_event::Signal}; }
/// use tidegate::Signal;
/// use tidegate::chrono::{DateTime, Utc};
/// use tidegate::detect::{Condition, Detector, Finding, Threshold};
///
/// struct WithRunbook<D>(D);
///
/// impl<D: Detector> Detector for WithRunbook<D> {
///     fn kind(&self) -> &str {
///         self.0.kind()
///     }
///
///     fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
///         // The list already has the findings of other detectors.
///         let start = findings.len();
///         self.0.observe(signal, findings);
///         add_runbook(&mut findings[start..]);
///     }
///
///     fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
///         let start = findings.len();
///         self.0.tick(now, findings);
///         add_runbook(&mut findings[start..]);
///     }
///
///     fn wrapped(&self) -> Option<&dyn Detector> {
///         Some(&self.0)
///     }
///
///     fn wrapped_mut(&mut self) -> Option<&mut dyn Detector> {
///         Some(&mut self.0)
///     }
/// }
///
/// fn add_runbook(findings: &mut [Finding]) {
///     for finding in findings {
///         if let Condition::Met(details) = &mut finding.condition {
///             details.remedy = format!("See https://wiki.example/disks. {}", details.remedy).into();
///         }
///     }
/// }
///
/// let disk = WithRunbook(Threshold::disk_usage().build()?);
/// assert!(disk.metric_limit().is_some());
/// # Ok::<(), tidegate::detect::DetectError>(())
/// ```
pub trait Detector: Send {
    /// Returns the kind of issue, such as `disk-usage`. There can be one detector for each kind.
    fn kind(&self) -> &str;

    /// Returns the samples and log records that the detector reads; the router skips it for the others. The result must
    /// not change, because the router keeps it. Default: [all](Inputs::all).
    fn inputs(&self) -> Inputs {
        self.wrapped().map_or_else(Inputs::all, Detector::inputs)
    }

    /// Processes a signal and adds new findings to `findings`. Signals that the detector does not use are ignored.
    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>);

    /// Processes the current time and adds new findings to `findings`. Called every second.
    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>);

    /// Returns the detector that this one [wraps](Detector#wrap-a-detector). The other optional methods then call it instead of
    /// returning their defaults. Always implement [`wrapped_mut`](Self::wrapped_mut) too. Default: `None`.
    fn wrapped(&self) -> Option<&dyn Detector> {
        None
    }

    /// Returns the same detector as [`wrapped`](Self::wrapped).
    fn wrapped_mut(&mut self) -> Option<&mut dyn Detector> {
        None
    }

    /// Returns a metric and the limit above which the issue opens, for the charts of the status page. Default: `None`.
    fn metric_limit(&self) -> Option<(&str, f64)> {
        self.wrapped()?.metric_limit()
    }

    /// Returns how its settings differ between resources; `None` if they do not.
    fn variation(&self) -> Option<Arc<dyn Variation>> {
        self.wrapped()?.variation()
    }

    /// Returns the present values of a rule or check, for the status page and the commands. Default: `None`.
    fn status(&self) -> Option<RuleStatus> {
        self.wrapped()?.status()
    }

    /// Returns the problems in the cluster of this resource that will open an issue if they last. They are part of the
    /// health report, and are never sent. Default: none.
    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        self.wrapped().map_or_else(Vec::new, |wrapped| wrapped.pending(cluster))
    }

    /// Returns why the detector has no matching data, or ignores some at a limit. The router calls it every few
    /// seconds, and reports it in its log and in the [status](RuleStatus::blind_spot). Default: `None`.
    fn blind_spot(&self) -> Option<BlindSpot> {
        self.wrapped()?.blind_spot()
    }

    /// Returns the recent values of an issue's first reading, if only the detector has them.
    fn trace(&self, issue: &IssueEvent) -> Option<Trace> {
        self.wrapped()?.trace(issue)
    }

    /// Returns the measurements that count towards an issue, such as the time above a limit, as text of any format. The
    /// router saves it every few seconds, and when it stops. Default: `None`, so counting starts again after a restart.
    fn save_progress(&self) -> Option<String> {
        self.wrapped()?.save_progress()
    }

    /// Continues with saved progress after a restart, a reload or a takeover. Called at most once, after the open issues and
    /// before the first tick. `pause` is the time since the save, in which nothing was measured. The text may be from another
    /// version or other settings; ignore it then.
    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        if let Some(wrapped) = self.wrapped_mut() {
            wrapped.restore_progress(saved, pause);
        }
    }

    /// Processes a step of the machine's clock, before the first tick with the new time.
    fn step_clock(&mut self, step: TimeDelta) {
        if let Some(wrapped) = self.wrapped_mut() {
            wrapped.step_clock(step);
        }
    }

    /// Returns whether its ticks must wait for new data after a freeze or a step of the clock. Default: true.
    fn reports_silence(&self) -> bool {
        self.wrapped().is_none_or(Detector::reports_silence)
    }

    /// Drops the state of an issue that a person has closed, so that it opens again only if the problem is measured again.
    fn forget_issue(&mut self, issue: &IssueEvent) {
        if let Some(wrapped) = self.wrapped_mut() {
            wrapped.forget_issue(issue);
        }
    }
}

#[deny(clippy::missing_trait_methods)]
impl<T: Detector + ?Sized> Detector for Box<T> {
    fn kind(&self) -> &str {
        (**self).kind()
    }

    fn wrapped(&self) -> Option<&dyn Detector> {
        (**self).wrapped()
    }

    fn wrapped_mut(&mut self) -> Option<&mut dyn Detector> {
        (**self).wrapped_mut()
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

    /// Adds the statement from which the remedy was written.
    pub(crate) fn with_trouble(self, trouble: Option<Arc<Trouble>>) -> Self {
        if trouble.is_none() {
            return self;
        }
        Self { key: with_hints(self.key, |hints| hints.trouble = trouble), ..self }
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
