//! Detectors for the logs of KurrentDB. They only remember nodes with an open issue.

use std::borrow::Cow;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::fleet;
use tidegate_event::internal::{
    MACHINE_LABEL, Trouble, configured_resource, is_same_node, stated, with_hints, with_reason,
};
use tidegate_event::{IssueEvent, LogRecord, Name, Reading, Resource, Sample, figure, text};

use self::comeback::{Aftermath, Return};
use crate::clock::LONGEST_DELAY;
use crate::compose::{reported, saved_trouble};
use crate::resources::{Resources, State};
use crate::{Condition, Finding, IssueDetails, pod};

mod archive;
mod auto_scavenge;
mod comeback;
mod cut_line;
mod fatal;
pub(crate) mod former;
mod old_crashes;
mod outage;
mod plugin;
mod scavenge;
mod shutdown;
mod state_size;
mod storage;
#[cfg(test)]
mod tests;
mod truncation;

pub use fatal::{NodeFatal, NodeFatalBuilder};
pub use plugin::PluginFailure;
pub use scavenge::ScavengeFailed;
pub use state_size::StateSize;
pub use storage::{StorageErrors, StorageErrorsBuilder};
pub use truncation::{LogTruncation, LogTruncationBuilder};

/// The maximum number of nodes with an open issue.
const MAX_NODES: usize = fleet::MAX_NODES;
/// The maximum length of a log line, and of its exception, in an alert.
const MAX_LINE: usize = 300;
/// How soon after another line, in milliseconds, a line only repeats the problem.
const REPEATED: i64 = 10_000;

/// The most that the clocks of the node and the agent may differ, in seconds.
const SKEW: f64 = 5.0;

/// The metric in the evidence of an issue that a log line opened.
pub const LINES: &str = "log.lines";
/// The exceptions of work that a shutdown interrupts: the node closes its files first.
const INTERRUPTED: [&str; 4] =
    ["FileBeingDeletedException", "ObjectDisposedException", "OperationCanceledException", "TaskCanceledException"];

/// The kinds whose problem lasts after its log line, until another sign shows its end.
const LASTING: [&str; 2] = [ScavengeFailed::KIND, auto_scavenge::PLUGIN.kind];

/// The clock of a time. Times of different clocks are not compared.
#[derive(Debug, Clone, Copy)]
enum Clock {
    /// The clock of the node that writes the log.
    Node,
    /// The clock of the machine that polls the node.
    Agent,
}

/// The state of an issue that a log line opened. Times are in milliseconds.
///
/// Its serialized form is its progress. The other fields are restored from the issue.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct LoggedIssue {
    #[serde(skip)]
    details: Option<IssueDetails>,
    /// The cause in one sentence, for the issues that this one explains.
    #[serde(skip)]
    reason: Option<Name>,
    #[serde(skip)]
    trouble: Option<Arc<Trouble>>,
    /// The configured node, if the issue belongs to a pod on it.
    #[serde(skip)]
    machine: Option<Name>,
    /// The number of lines that reported the problem.
    lines: f64,
    /// When the time without another such line began, by each [`Clock`]: the last one, or the first other sign of the node
    /// after it or after missing data. Each restart of the agent moves it forward by its downtime.
    quiet_since: [Option<i64>; 2],
    /// The time of the last line that reported the problem.
    last: Option<i64>,
    /// The same from before the start of the agent.
    #[serde(skip)]
    last_before_start: Option<i64>,
    /// When the issue opened, if that was before the start of the agent.
    #[serde(skip)]
    opened_before_start: Option<i64>,
    /// Whether the failed operation was started again.
    is_retried: bool,
    /// `None` for an issue from before the start of the agent, without saved progress.
    aftermath: Option<Aftermath>,
    returned: Return,
    /// The earliest close by the agent's clock, after a late line about damaged or deleted data.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_until: Option<i64>,
}

/// The texts and the trouble of a line that reports a problem.
struct Reported {
    details: IssueDetails,
    reason: Option<Name>,
    trouble: Option<Arc<Trouble>>,
}

impl From<IssueDetails> for Reported {
    fn from(details: IssueDetails) -> Self {
        Self { details, reason: None, trouble: None }
    }
}

impl State for LoggedIssue {
    fn reset(&mut self) {
        self.quiet_since = [None; 2];
        self.returned.reset();
    }

    fn resume(&mut self, issue: &IssueEvent) {
        // Earlier versions saved only the cause about the missing data. It would be false at the next sign of the node.
        let mut details = reported(issue);
        if issue.stale && details.cause == issue.cause {
            details.cause = format!("The node first logged this at {}.", figure::time(issue.opened_at));
        }
        self.details = Some(details);
        self.opened_before_start = Some(issue.opened_at.timestamp_millis());
        self.last_before_start = issue.last_seen_at().map(|at| at.timestamp_millis());
        self.reason.clone_from(&stated(&issue.key).reason);
        self.trouble = saved_trouble(issue);
        self.machine = configured_resource(&issue.key).and_then(|machine| machine.node);
        self.lines = issue.evidence.first().map_or(1.0, |lines| lines.value);
        self.returned = Return::restored(issue.facts.memo().remark.clone());
    }

    fn skip(&mut self, pause: i64) {
        self.quiet_since.iter_mut().flatten().for_each(|since| *since += pause);
        self.returned.skip(pause);
    }

    fn restore(&mut self, saved: Self) {
        // After a crash, the issue may have a line or be an episode that the progress lacks.
        let is_of_earlier_episode =
            saved.last.zip(self.opened_before_start).is_some_and(|(last, opened)| last < opened);
        if saved.lines < self.lines || is_of_earlier_episode {
            return;
        }
        (self.lines, self.last, self.quiet_since) = (saved.lines, saved.last, saved.quiet_since);
        (self.is_retried, self.aftermath, self.open_until) = (saved.is_retried, saved.aftermath, saved.open_until);
        self.returned.restore(saved.returned);
    }
}

impl LoggedIssue {
    fn reported(&self) -> Option<Reported> {
        Some(Reported { details: self.details.clone()?, reason: self.reason.clone(), trouble: self.trouble.clone() })
    }

    /// Counts another line that reports the problem. The count is part of the evidence, so each line updates the issue.
    fn count(&mut self, at: i64) -> Vec<Reading> {
        self.lines += 1.0;
        self.is_retried = false;
        self.returned.relapse();
        self.quiet_since = [Some(at), None];
        self.last = Some(at);
        vec![Reading::new(LINES, self.lines, "{line}")]
    }

    /// Returns the time without another such line, in milliseconds.
    fn quiet(&mut self, clock: Clock, at: i64) -> i64 {
        let since = &mut self.quiet_since[clock as usize];
        // The agent's clock may have been set back. A much older log line may only be late.
        if matches!(clock, Clock::Agent) && since.is_some_and(|since| since - at > LONGEST_DELAY) {
            *since = None;
        }
        at - *since.get_or_insert(at)
    }

    /// Returns whether the up time of the node shows a start after the last line.
    fn has_started_since(&self, up_time: &Sample) -> bool {
        let last = self.last.or(self.last_before_start).or(self.opened_before_start);
        last.is_some_and(|last| up_time.value() + SKEW < (up_time.at.timestamp_millis() - last) as f64 / 1_000.0)
    }

    fn repeats(&self, at: i64) -> bool {
        self.last.is_some_and(|last| (0..REPEATED).contains(&(at - last)))
    }
}

impl Resources<LoggedIssue> {
    /// Returns the node that wrote a line. An issue that an earlier version has opened for a machine keeps that name.
    fn writer<'a>(&self, record: &'a LogRecord) -> Cow<'a, Resource> {
        if self.get(&record.resource).is_some() { Cow::Borrowed(&record.resource) } else { pod::writer(record) }
    }

    /// Returns whether the node that wrote a line has an open issue.
    #[inline]
    fn is_open_for(&self, record: &LogRecord) -> bool {
        !self.is_empty() && self.get(&self.writer(record)).is_some()
    }

    /// Returns the name of a polled node in its open issue, which is that of its pod for a container log.
    fn logged_name(&self, node: &Resource) -> Resource {
        let is_its_pod = |other: &&Resource| {
            other.node.as_ref().zip(node.node.as_ref()).is_some_and(|(other, address)| is_same_node(other, address))
        };
        self.of_cluster(node).into_iter().find(is_its_pod).unwrap_or(node).clone()
    }

    fn finding_with_reason(&self, resource: &Resource, condition: Condition, at: DateTime<Utc>) -> Finding {
        let mut finding = self.finding(resource, condition, at);
        if !LASTING.contains(&self.kind())
            && let Some(node) = self.get(resource)
        {
            finding = finding.last_seen(node.state.last.or(node.state.last_before_start));
        }
        finding = finding.with_trouble(self.get(resource).and_then(|node| node.state.trouble.clone()));
        if let Some(machine) = self.get(resource).and_then(|node| node.state.machine.clone()) {
            finding.key = finding.key.with_extra_labels([(MACHINE_LABEL, machine)].into_iter().collect());
        }
        if let Some(remark) = self.get(resource).and_then(|node| node.state.returned.remark.clone()) {
            finding.key = with_hints(finding.key, |hints| hints.remark = Some(remark));
        }
        match self.get(resource).and_then(|node| node.state.reason.as_deref()) {
            Some(reason) => Finding { key: with_reason(finding.key, reason), ..finding },
            None => finding,
        }
    }

    /// Processes a line that reports the problem: opens or updates the issue. A line that `may_repeat` another one
    /// has no effect shortly after it.
    fn failure(
        &mut self,
        record: &LogRecord,
        may_repeat: bool,
        Reported { details, reason, trouble }: Reported,
        findings: &mut Vec<Finding>,
    ) {
        let at = record.at.timestamp_millis();
        let writer = self.writer(record);
        let details = self.update(&writer, at, |node, times| {
            node.advance_unordered(times);
            if may_repeat && node.state.repeats(at) {
                return None;
            }
            node.clear_unknown();
            node.open(at);
            let mut details = IssueDetails { evidence: node.state.count(at), ..details };
            if let Some(earlier) = &node.state.details {
                details.severity = details.severity.max(earlier.severity);
            }
            node.state.details = Some(details.clone());
            (node.state.reason, node.state.trouble) = (reason, trouble);
            node.state.machine = if *writer == record.resource { None } else { record.resource.node.clone() };
            Some(details)
        });
        let condition = details.map(Condition::Met);
        findings.extend(condition.map(|condition| self.finding_with_reason(&writer, condition, record.at)));
    }

    /// Processes any other sign of a node: closes an open issue if `resolved` returns a cause, and reports it again after
    /// missing data.
    fn other_sign(
        &mut self,
        resource: &Resource,
        at: DateTime<Utc>,
        resolved: impl FnOnce(&mut LoggedIssue) -> Option<String>,
        findings: &mut Vec<Finding>,
    ) {
        let condition = self.update_existing(resource, at.timestamp_millis(), |node, times| {
            node.advance_unordered(times);
            let was_unknown = node.clear_unknown();
            if let Some(cause) = resolved(&mut node.state) {
                return Some(Condition::Cleared { cause, evidence: Vec::new() });
            }
            if was_unknown { node.state.details.clone().map(Condition::Met) } else { None }
        });
        let Some(condition) = condition else { return };
        if matches!(condition, Condition::Cleared { .. }) {
            self.remove(resource);
        }
        findings.push(self.finding_with_reason(resource, condition, at));
    }
}

/// Returns the time and text of a log line, with the first line of its exception: `at 2026-11-24 03:00:00 UTC: Text`.
fn quote(record: &LogRecord) -> String {
    let exception = record.exception.iter().filter_map(|exception| exception.lines().next());
    let lines: Vec<String> =
        std::iter::once(record.message.as_str()).chain(exception).map(|line| text::line(line, MAX_LINE)).collect();
    format!("at {}: {}", figure::time(record.at), lines.join(" "))
}

/// Returns whether a line is the one with the version, which each start logs.
fn is_start(record: &LogRecord) -> bool {
    ["DB VERSION:", "ES VERSION:"].iter().any(|start| record.message.contains(start))
}

/// Returns whether a line reports an error that only shows that the work was interrupted.
fn is_interrupted(record: &LogRecord) -> bool {
    let first_line = record.exception.as_ref().and_then(|exception| exception.lines().next());
    // The timeout of an HTTP request is a cancellation too.
    let first_line = first_line.filter(|line| !line.contains("HttpClient.Timeout"));
    first_line.is_some_and(|line| INTERRUPTED.iter().any(|exception| line.contains(exception)))
}

/// Returns whether the database wrote the line. Other programs may log for the same node, but without these fields. Up to
/// 23.10, some lines have no `SourceContext`.
pub(crate) fn is_from_database(record: &LogRecord) -> bool {
    ["SourceContext", "ProcessId"].iter().any(|field| record.fields.get(field).is_some())
}
