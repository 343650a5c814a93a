use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{LogLevel, LogRecord, Severity, Signal};

use super::outage::{Outages, Problem, Settings, outage_detector};
use super::shutdown::Shutdowns;
use crate::kinds::commands::STATUS;
use crate::remedy::NEW_LICENSE;
use crate::{DetectError, Detector, Finding};

/// The start of the line that a node logs when it ends, before its exit code.
const EXIT: &str = "Exiting with exit code: ";
const KEEP_EVENTS: &str = "Do not raise `MaxTruncation` yet: the node may have the last copy of lost events. Follow \"Recover a \
                           cluster\" (`tidegate guide recover-a-cluster`).";
const FREE_SPACE: &str = "Free space on the node's full volume (`df -h`), or enlarge it. Delete no files of the database. Then \
                          start the node if it has stopped.";

/// The `node-fatal` detector: finds fatal errors in the log of a node.
///
/// - **Opens** with a log line of level Fatal, or when the process ends with an exit code other than 0. Most of these
///   errors end the process, but not all. Those that an orderly shutdown causes do not count.
/// - **Closes** when the node is running, 10 minutes after the last such line. Its log, its up time and its
///   gossip show that it is running. If it crashes at each start, the issue stays open. A silent node may be down, so
///   silence never closes the issue. After missing data or a restart of tidegate, the 10 minutes begin again.
/// - **Unknown** after 5 minutes without a sign of the node.
/// - **Severity**: critical.
///
/// **Inputs**: the node's [log lines](tidegate_event::LogRecord). `kurrentdb.proc_up_time_seconds` and [gossip
/// rounds](tidegate_event::ClusterViews) are optional.
#[derive(Debug)]
pub struct NodeFatal {
    outages: Outages,
    shutdowns: Shutdowns,
}

/// The settings of a [`NodeFatal`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct NodeFatalBuilder {
    settings: Settings,
}

outage_detector!(NodeFatal, NodeFatalBuilder, "fatal error", problem, shutdowns);

impl NodeFatal {
    /// The kind of issue.
    pub const KIND: &'static str = "node-fatal";

    /// Returns the default settings.
    pub fn builder() -> NodeFatalBuilder {
        let settings = Settings::new(|target| {
            let node = target.node();
            format!(
                "Check whether {node} is running again ({STATUS}). Then read the exception and the log \
                 lines before it."
            )
        });
        NodeFatalBuilder { settings }
    }
}

fn problem(record: &LogRecord, shutdowns: &mut Shutdowns) -> Option<Problem> {
    shutdowns.observe(record);
    let exits = record.message.strip_prefix(EXIT).is_some_and(|code| !code.starts_with('0'));
    if record.message.starts_with("Shutting down due to licensing error") {
        return Some(Problem {
            severity: Severity::Critical,
            summary: "License error",
            cause: "The node shut down because of its license",
            remedy: Some(NEW_LICENSE),
            repeats: false,
        });
    }
    let is_fatal = exits || record.level == Some(LogLevel::Fatal);
    if !is_fatal || shutdowns.explains(record) {
        return None;
    }
    let severity = Severity::Critical;
    let summary = "Fatal error";
    if mentions(record, "MaxTruncation is set") {
        let cause = "The node refuses to delete more events than `MaxTruncation` allows, as it logged";
        return Some(Problem { severity, summary, cause, remedy: Some(KEEP_EVENTS), repeats: exits });
    }
    if mentions(record, "the disk was full") || mentions(record, "No space left on device") {
        let cause = "The disk was full, and the node logged a fatal error";
        return Some(Problem { severity, summary, cause, remedy: Some(FREE_SPACE), repeats: exits });
    }
    Some(Problem { severity, summary, cause: explain(record), remedy: None, repeats: exits })
}

fn mentions(record: &LogRecord, part: &str) -> bool {
    record.message.contains(part) || record.exception.as_ref().is_some_and(|exception| exception.contains(part))
}

/// Explains the errors that are common and hard to understand.
fn explain(record: &LogRecord) -> &'static str {
    let text = |part| mentions(record, part);
    if text("Aborting certificate loading") {
        "The node could not verify its certificate, and logged a fatal error"
    } else if text("acquire exclusive lock on DB") {
        "The database was locked by another process, and the node logged a fatal error"
    } else if record.message.starts_with(EXIT) {
        "The node ended with an error"
    } else {
        "The node logged a fatal error"
    }
}
