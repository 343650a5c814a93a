use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, LogRecord, Name, Severity, Signal};

use super::{LoggedIssue, MAX_NODES, is_interrupted, quote};
use crate::figure::on;
use crate::remedy::{Remedy, SCAVENGE_NEEDS, Target};
use crate::resources::Resources;
use crate::{BlindSpot, Detector, Finding, Inputs, IssueDetails};

/// The log messages of a failed scavenge: of current versions, and of those before 23.10.
const FAILED: [&str; 3] = [
    "SCAVENGING: Scavenge Failed",
    "SCAVENGING: Unexpected error when scavenging",
    "SCAVENGING: error while scavenging DB",
];
/// The log messages of a successful scavenge. Most versions log them at level Debug.
const COMPLETED: [&str; 2] = ["SCAVENGING: Scavenge Completed", "SCAVENGING: total time taken"];
/// The log messages at level Information around each scavenge. It was successful if no other message came between them.
const BEGIN: [&str; 1] = ["SCAVENGING: Acquired the chunks lock"];
const END: [&str; 1] = ["SCAVENGING: Released the chunks lock"];
/// The log message of a stopped scavenge, which counts neither as failed nor as successful.
const STOPPED: [&str; 1] = ["SCAVENGING: Scavenge Stopped"];

/// The `scavenge-failed` detector: finds failed scavenges in the logs of KurrentDB.
///
/// - **Opens** when a scavenge fails. A scavenge that was stopped, or that a shutdown has interrupted, does not count.
/// - **Closes** when a later scavenge completes. Silence never closes the issue. If the log cannot be read
///   ([`Gap`](Signal::Gap)), the state is unknown until the next line.
/// - **Severity**: warning, because the only effect is that disk space is not freed.
///
/// The detector needs the log lines of level Information: a higher `min_level` of the source or of the node's log hides
/// the successful scavenges. In that case, retire the node or restart tidegate without this detector to close the
/// issue.
///
/// **Inputs**: the node's [log lines](tidegate_event::LogRecord).
#[derive(Debug)]
pub struct ScavengeFailed {
    severity: Severity,
    remedy: Remedy,
    pub(super) nodes: Resources<LoggedIssue>,
}

impl Default for ScavengeFailed {
    fn default() -> Self {
        Self {
            severity: Severity::Warning,
            remedy: Remedy::command(remedy),
            // Silence has no meaning here.
            nodes: Resources::new(Self::KIND, Duration::MAX, MAX_NODES),
        }
    }
}

impl ScavengeFailed {
    /// The kind of issue.
    pub const KIND: &'static str = "scavenge-failed";

    /// Creates the detector with the default settings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the severity. Default: [`Severity::Warning`].
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets the recommended action, as a sentence.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Remedy::Text(remedy.into());
        self
    }

    fn line(&mut self, record: &LogRecord, findings: &mut Vec<Finding>) {
        let is_one_of = |messages: &[&str]| messages.iter().any(|start| record.message.starts_with(start));
        let at = record.at.timestamp_millis();
        let has_failed = is_one_of(&FAILED);
        if !has_failed && self.nodes.is_empty() {
            return;
        }
        let writer = self.nodes.writer(record);
        if has_failed && !is_interrupted(record) {
            let details = IssueDetails::new(self.severity, format!("Scavenge failed{}", on(&writer)))
                .with_cause(format!("The node logged the failure {}", quote(record)))
                .with_remedy(self.remedy.text_for(&writer));
            self.nodes.failure(record, false, details.into(), findings);
            return;
        }
        let resolved = |issue: &mut LoggedIssue| {
            // Lines may arrive late: a scavenge that completed before the failure does not count.
            if issue.last.is_some_and(|failed| at <= failed) {
                return None;
            }
            let ended = issue.is_retried && is_one_of(&END);
            issue.is_retried = (issue.is_retried || is_one_of(&BEGIN)) && !is_one_of(&STOPPED) && !has_failed;
            (ended || is_one_of(&COMPLETED)).then(|| format!("A later scavenge completed {}", quote(record)))
        };
        self.nodes.other_sign(&writer, record.at, resolved, findings);
    }
}

fn remedy(target: &Target<'_>) -> String {
    format!(
        "Read the exception in the log of {}, and fix its cause. A scavenge also {SCAVENGE_NEEDS}. Then start it again, and it \
         resumes where it stopped: `{}`",
        target.node(),
        target.scavenge()
    )
}

impl Detector for ScavengeFailed {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_logs().with_metrics(self.remedy.metric())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) => self.line(record, findings),
            Signal::Event(Event::Metric(sample)) => self.remedy.observe(sample),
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
