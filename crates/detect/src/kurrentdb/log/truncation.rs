use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{LogRecord, Severity, Signal};

use super::comeback::Aftermath;
use super::outage::{Outages, Problem, Relation, Settings, outage_detector};
use crate::remedy::Target;
use crate::{DetectError, Detector, Finding};

/// The `log-truncation` detector: finds nodes that must delete events which their leader does not have.
///
/// This happens to a former leader that was cut off or restarted before the others received its last events. The node
/// ends with exit code 0 and truncates its log at the next start.
///
/// - **Opens** when a node logs that a truncation is needed.
/// - **Closes** when the node is running, 10 minutes after the last truncation, like
///   [`NodeFatal`](crate::NodeFatal).
/// - **Reports that the node is back** once a new process has been a member for 30 s.
/// - **Severity**: error, critical if committed events may be lost.
///
/// **Inputs**: the node's [log lines](tidegate_event::LogRecord). `kurrentdb.proc_up_time_seconds` and [gossip
/// rounds](tidegate_event::ClusterViews) are optional.
#[derive(Debug)]
pub struct LogTruncation {
    outages: Outages,
}

/// The settings of a [`LogTruncation`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct LogTruncationBuilder {
    settings: Settings,
}

outage_detector!(LogTruncation, LogTruncationBuilder, "truncation", aftermath, problem);

impl LogTruncation {
    /// The kind of issue.
    pub const KIND: &'static str = "log-truncation";

    /// Returns the default settings.
    pub fn builder() -> LogTruncationBuilder {
        LogTruncationBuilder { settings: Settings::new(trouble) }
    }
}

fn problem(record: &LogRecord) -> Option<Problem> {
    // The search for a short text is many times faster, and rules out nearly every line.
    if !record.message.contains("TRUNCAT") {
        return None;
    }
    let (severity, summary, cause) = if record.message.contains("TRUNCATE EPOCH WITH COMMITTED RECORDS") {
        let cause = "The node must delete committed events that its leader does not have, as it logged";
        (Severity::Critical, "Truncation of committed events", cause)
    } else if record.message.contains("TRUNCATION IS NEEDED") {
        let cause = "The node must delete events that its leader does not have, as it logged";
        (Severity::Error, "Log truncation", cause)
    } else {
        return None;
    };
    let relation = if severity == Severity::Error { Relation::Prelude } else { Relation::New };
    let is_online = record.message.contains("ONLINE TRUNCATION");
    let aftermath = if is_online { Some(Aftermath::DeletedTail) } else { Some(aftermath(cause)) };
    Some(Problem { severity, summary, cause, trouble: None, aftermath, relation })
}

pub(super) fn trouble(target: &Target<'_>) -> Trouble {
    target.trouble(Sign::Truncation)
}

fn aftermath(_cause: &str) -> Aftermath {
    Aftermath::DeletedEvents
}
