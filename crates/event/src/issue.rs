use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::kind::Kind;
use crate::{EpisodeId, Facts, IssueKey, Name, Severity, time};

/// A change of an issue. An episode has one or more [`Open`](IssueState::Open) events, then one
/// [`Closed`](IssueState::Closed).
///
/// Two events are equal if they have the same JSON form. To create one, use [`new`](Self::new), and then set the other fields.
#[derive(Debug, Clone)]
pub struct IssueEvent {
    /// The kind of issue and the affected resource.
    pub key: IssueKey,
    /// The episode: one occurrence of the issue, from the first open event to the closed one.
    pub episode: EpisodeId,
    /// The number of this event in its episode, from 1 and without gaps.
    pub sequence: u32,
    /// Whether the issue is open or closed.
    pub state: IssueState,
    /// The severity. A closed event has the last severity of the open issue.
    pub severity: Severity,
    /// One line that names the problem and the resource.
    pub summary: String,
    /// Sentences with the measured values, the limit and the unit.
    pub cause: String,
    /// The recommended action.
    pub remedy: Name,
    /// The measured values.
    pub evidence: Vec<Reading>,
    /// Whether measurements are missing, so the issue may have changed since. A closed alert is stale if its sender
    /// no longer reports it, but has not resolved it.
    pub stale: bool,
    /// When the episode opened; for an alert, its `startsAt`.
    pub opened_at: DateTime<Utc>,
    /// When this event occurred.
    pub at: DateTime<Utc>,
    /// The values that the router adds, such as the [acknowledgement](Self::acknowledgement).
    pub facts: Facts,
}

/// The state of an issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IssueState {
    /// The problem exists, or it is unknown whether it still does.
    Open,
    /// The problem is resolved. This is the last event of the episode.
    Closed,
}

/// A measured value with its limit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    /// The name of the metric, such as `tidegate.disk_usage`.
    pub name: Name,
    /// The value. Always finite.
    pub value: f64,
    /// The limit, if there is one. Always finite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<f64>,
    /// The unit of the value and the limit in UCUM notation: `1`, `By`, `s`.
    pub unit: Name,
}

impl IssueState {
    /// Returns the state as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Closed => "closed",
        }
    }
}

impl IssueEvent {
    /// The note about a [stale](Self::stale) issue for people.
    pub const STALE_NOTE: &str = "There are no recent measurements. The issue may be better or worse than shown.";

    /// Creates the first event of an episode, without a cause or a remedy. The router does this itself; tests of sinks need it.
    pub fn new(
        key: IssueKey,
        episode: EpisodeId,
        severity: Severity,
        summary: impl Into<String>,
        at: DateTime<Utc>,
    ) -> Self {
        let at = time::truncate(at);
        Self {
            key,
            episode,
            sequence: 1,
            state: IssueState::Open,
            severity,
            summary: summary.into(),
            cause: String::new(),
            remedy: Name::default(),
            evidence: Vec::new(),
            stale: false,
            opened_at: at,
            at,
            facts: Facts::default(),
        }
    }

    /// Truncates the times to milliseconds, as the JSON form requires.
    pub fn truncated(mut self) -> Self {
        self.opened_at = time::truncate(self.opened_at);
        self.at = time::truncate(self.at);
        self
    }

    /// Returns whether this is the last event of its episode.
    pub fn is_closed(&self) -> bool {
        self.state == IssueState::Closed
    }

    /// Returns the readings that a message for people lists. Those of built-in detectors and checks have internal names, and
    /// the cause has their values.
    pub fn shown_evidence(&self) -> &[Reading] {
        let is_internal = |reading: &Reading| reading.name.starts_with("tidegate.");
        if Kind::of(&self.key).is_some() || self.evidence.iter().any(is_internal) { &[] } else { &self.evidence }
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let readings: usize =
            self.evidence.iter().map(|reading| size_of::<Reading>() + reading.name.len() + reading.unit.len()).sum();
        self.key.text_bytes() + self.summary.len() + self.cause.len() + self.remedy.len() + readings
    }
}

impl PartialEq for IssueEvent {
    fn eq(&self, other: &Self) -> bool {
        let Self {
            key,
            episode,
            sequence,
            state,
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale,
            opened_at,
            at,
            facts,
        } = self;
        (key, episode, sequence, state, severity) == (&other.key, &other.episode, &other.sequence, &other.state, &other.severity)
            && (summary, cause, remedy, evidence) == (&other.summary, &other.cause, &other.remedy, &other.evidence)
            && (stale, opened_at, at, facts) == (&other.stale, &other.opened_at, &other.at, &other.facts)
            // The `==` of a key compares only its identity.
            && key.stated() == other.key.stated()
    }
}

impl Reading {
    /// Creates a reading without a limit.
    pub fn new(name: impl Into<Name>, value: f64, unit: impl Into<Name>) -> Self {
        Self { name: name.into(), value, limit: None, unit: unit.into() }
    }

    /// Sets the limit.
    pub fn with_limit(mut self, limit: f64) -> Self {
        self.limit = Some(limit);
        self
    }
}

/// Returns the approximate memory of an issue in bytes.
pub fn issue_bytes(issue: &IssueEvent) -> usize {
    size_of::<IssueEvent>() + issue.text_bytes()
}

/// Returns whether an issue has a [permanent](Kind::is_permanent) kind, so that a person must close it.
pub fn is_permanent(key: &IssueKey) -> bool {
    Kind::of(key).is_some_and(|kind| kind.is_permanent)
}
