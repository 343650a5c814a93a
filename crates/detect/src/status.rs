//! The present values of a detector, for the status page and the commands.

use std::sync::Arc;

use crate::IssueDetails;
use chrono::{DateTime, Utc};
use tidegate_event::internal::Trouble;
use tidegate_event::{Name, Reading, Resource, Severity};

/// The present values of a [`Detector`](crate::Detector).
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct RuleStatus {
    /// The rule in words, such as `queue_depth above 100 for 5 min`.
    pub rule: String,
    /// The number of series that the rule matches.
    pub matched: usize,
    /// The number of series that it ignores, because it has reached its limit.
    pub left_out: usize,
    /// At most [`MAX_SERIES`](Self::MAX_SERIES) series: open ones first, then those nearest to the limit.
    pub series: Vec<SeriesStatus>,
    /// Why the rule has no matching data, in sentences. The router sets it from [`blind_spot`](crate::Detector::blind_spot).
    pub blind_spot: Option<String>,
}

/// The reason why a detector has no matching data, or ignores some.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BlindSpot {
    /// The reason in sentences, such as `No series has the label job.` It is logged whenever it changes, so it has no counts.
    pub why: String,
    /// A metric without any sample. The router adds the nearest name that it has received.
    pub unknown_metric: Option<Name>,
    /// Whether the detector ignores data because it has reached a limit.
    pub is_at_limit: bool,
    /// The clusters and machines of the ignored resources.
    pub(crate) scopes: Vec<Resource>,
}

impl BlindSpot {
    /// Creates a blind spot with its reason in sentences.
    pub fn new(why: impl Into<String>) -> Self {
        Self { why: why.into(), unknown_metric: None, is_at_limit: false, scopes: Vec::new() }
    }

    /// Returns whether the detector receives data, but ignores some of it.
    #[doc(hidden)]
    pub fn ignores_data(&self) -> bool {
        self.is_at_limit || !self.scopes.is_empty()
    }

    /// Sets the metric that has had no sample.
    pub fn with_unknown_metric(self, metric: impl Into<Name>) -> Self {
        Self { unknown_metric: Some(metric.into()), ..self }
    }
}

/// The present value of one series.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct SeriesStatus {
    /// The resource of its issue.
    pub resource: Resource,
    /// The state.
    pub state: SeriesState,
    /// The last value with its limit, and the time of the measurement.
    pub last: Option<(Reading, DateTime<Utc>)>,
}

/// The state of a series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SeriesState {
    /// The issue is open.
    Open,
    /// The value is beyond the limit, but not for long enough.
    Pending,
    /// There is no recent value.
    Unknown,
    /// The value is within the limit.
    Ok,
}

impl RuleStatus {
    /// The most series in a status.
    pub const MAX_SERIES: usize = 100;

    /// Creates the status of a rule that matches nothing.
    pub fn new(rule: impl Into<String>) -> Self {
        Self { rule: rule.into(), matched: 0, left_out: 0, series: Vec::new(), blind_spot: None }
    }
}

impl SeriesStatus {
    /// Creates the status of a series without a value.
    pub fn new(resource: Resource, state: SeriesState) -> Self {
        Self { resource, state, last: None }
    }

    /// Sets the last value and its time.
    pub fn with_last(self, value: Reading, at: DateTime<Utc>) -> Self {
        Self { last: Some((value, at)), ..self }
    }
}

/// A problem that exists now, but has not lasted for long enough to open an issue.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PendingIssue {
    /// The affected resource.
    pub resource: Resource,
    /// The severity that the issue would have.
    pub severity: Severity,
    /// One line that names the problem and the resource.
    pub summary: String,
    /// Whether healthy clusters show this too, such as one high sample. It then does not change the health verdict.
    pub is_observation: bool,
    /// The measured values, in sentences.
    pub cause: Option<String>,
    /// The recommended action.
    pub remedy: Option<Name>,
    pub(crate) trouble: Option<Arc<Trouble>>,
}

impl PendingIssue {
    /// Creates a pending issue.
    pub fn new(resource: Resource, severity: Severity, summary: impl Into<String>) -> Self {
        Self {
            resource,
            severity,
            summary: summary.into(),
            is_observation: false,
            cause: None,
            remedy: None,
            trouble: None,
        }
    }

    /// Creates a pending issue with the texts that its issue would have.
    pub fn of(resource: Resource, details: IssueDetails) -> Self {
        let IssueDetails { severity, summary, cause, remedy, .. } = details;
        let (cause, remedy) = ((!cause.is_empty()).then_some(cause), (!remedy.is_empty()).then_some(remedy));
        Self { cause, remedy, ..Self::new(resource, severity, summary) }
    }
}
