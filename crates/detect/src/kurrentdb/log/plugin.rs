use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, LogRecord, Name, Resource, Sample, Severity, Signal};

use super::outage::UP_TIME;
use super::{LoggedIssue, MAX_NODES, archive, auto_scavenge, is_from_database, quote};
use crate::figure::on;
use crate::resources::Resources;
use crate::{BlindSpot, Detector, Finding, Inputs, IssueDetails};

/// The detectors for parts of KurrentDB whose failure shows only in the log. Silence never closes their issues.
///
/// **Inputs**: the node's [log lines](tidegate_event::LogRecord); optionally `kurrentdb.proc_up_time_seconds`.
#[derive(Debug)]
pub struct PluginFailure {
    plugin: &'static Plugin,
    severity: Severity,
    remedy: Name,
    nodes: Resources<LoggedIssue>,
    /// When each node last began to retry an operation, in milliseconds.
    first_retries: BTreeMap<Resource, i64>,
}

/// The signs of one part.
#[derive(Debug)]
pub(super) struct Plugin {
    pub(super) kind: &'static str,
    pub(super) severity: Severity,
    pub(super) remedy: fn() -> Name,
    /// Returns the failure that a line reports. The flag is whether the issue is open.
    pub(super) failure: fn(&LogRecord, bool) -> Option<Failure>,
    /// Returns the number of the retry that a line reports, from 0.
    pub(super) retry: fn(&LogRecord) -> Option<u64>,
    /// Returns the cause of the close, if another sign of the node shows a recovery.
    pub(super) recovery: fn(Sign<'_>, &mut LoggedIssue) -> Option<&'static str>,
}

/// The starts of the texts of an issue.
pub(super) struct Failure {
    pub(super) summary: &'static str,
    pub(super) cause: &'static str,
}

#[derive(Clone, Copy)]
pub(super) enum Sign<'a> {
    Line(&'a LogRecord),
    UpTime(&'a Sample),
}

impl PluginFailure {
    /// Creates the detector `archive-failing`. It opens after ten retries of an upload, or when a read from the archive fails.
    /// It closes when a chunk is archived, or after 10 minutes without a failure. Severity: error.
    pub fn archive() -> Self {
        Self::new(&archive::PLUGIN)
    }

    /// Creates the detector `auto-scavenge-failed`. It opens when an exception ends auto-scavenge, and closes when that node
    /// has restarted. Severity: warning.
    pub fn auto_scavenge() -> Self {
        Self::new(&auto_scavenge::PLUGIN)
    }

    /// Sets the severity.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets the recommended action, as a sentence.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = remedy.into();
        self
    }

    fn new(plugin: &'static Plugin) -> Self {
        let nodes = Resources::new(plugin.kind, Duration::MAX, MAX_NODES);
        Self { plugin, severity: plugin.severity, remedy: (plugin.remedy)(), nodes, first_retries: BTreeMap::new() }
    }

    fn line(&mut self, record: &LogRecord, findings: &mut Vec<Finding>) {
        let is_open = self.nodes.is_open_for(record);
        let first_retry = self.first_retry(record);
        match (self.plugin.failure)(record, is_open) {
            Some(failure) if is_from_database(record) => {
                let writer = self.nodes.writer(record);
                let details = IssueDetails::new(self.severity, format!("{}{}", failure.summary, on(&writer)))
                    .with_cause(format!("{} The node logged {}", failure.cause, quote(record)))
                    .with_remedy(self.remedy.clone());
                let mut found = Vec::new();
                self.nodes.failure(record, true, details.into(), &mut found);
                findings.extend(found.into_iter().map(|finding| finding.since(first_retry)));
            }
            None if is_open && is_from_database(record) => self.sign(Sign::Line(record), findings),
            _ => {}
        }
    }

    /// Returns when the retries began, if the line reports one.
    fn first_retry(&mut self, record: &LogRecord) -> Option<i64> {
        let retry = (self.plugin.retry)(record)?;
        let writer = self.nodes.writer(record);
        if retry == 0 {
            if self.first_retries.len() >= MAX_NODES {
                self.first_retries.clear();
            }
            self.first_retries.insert(writer.as_ref().clone(), record.at.timestamp_millis());
        }
        self.first_retries.get(&writer).copied()
    }

    fn sign(&mut self, sign: Sign<'_>, findings: &mut Vec<Finding>) {
        let (resource, at) = match sign {
            Sign::Line(record) => (self.nodes.writer(record).into_owned(), record.at),
            Sign::UpTime(sample) => (self.nodes.logged_name(&sample.resource), sample.at),
        };
        let resolved = |issue: &mut LoggedIssue| {
            // Lines can arrive late.
            let is_later = issue.last < Some(at.timestamp_millis());
            is_later.then(|| (self.plugin.recovery)(sign, issue))?.map(str::to_owned)
        };
        self.nodes.other_sign(&resource, at, resolved, findings);
    }
}

impl Detector for PluginFailure {
    fn kind(&self) -> &str {
        self.plugin.kind
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_logs().with_metrics([UP_TIME])
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) => self.line(record, findings),
            Signal::Event(Event::Metric(sample)) if !self.nodes.is_empty() && *sample.name == *UP_TIME => {
                self.sign(Sign::UpTime(sample), findings);
            }
            other => self.nodes.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.nodes.tick(now, String::new, findings);
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.nodes.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.nodes.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.nodes.restore_unordered(saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.nodes.remove(issue.key.resource());
    }
}
