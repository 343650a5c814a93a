use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{LogLevel, LogRecord, Severity, Signal};

use super::comeback::Aftermath;
use super::outage::{Outages, Problem, Relation, Settings, StateTrouble, outage_detector};
use super::shutdown::Shutdowns;
use super::storage::damage;
use crate::remedy::{MORE_MEMORY, NEW_LICENSE, OUT_OF_MEMORY, Target};
use crate::{DetectError, Detector, Finding};

/// The start of the line that a node logs when it ends, before its exit code.
const EXIT: &str = "Exiting with exit code: ";
const DAMAGED_CHUNK: &str = "A chunk failed its verification, and the node logged a fatal error";
const UNREADABLE_CHUNK: &str = "The node could not open a chunk, and logged a fatal error";
const FULL_DISK: &str = "The disk was full, and the node logged a fatal error";
const FULL_HEAP: &str = "The node ran out of memory, and logged a fatal error";
const TOO_MANY_EVENTS: &str = "The node refuses to delete more events than `MaxTruncation` allows, as it logged";
/// The start of the line about a chunk whose hash is wrong.
const VERIFICATION: &str = "Verification of chunk";

/// The `node-fatal` detector: finds fatal errors in the log of a node.
///
/// - **Opens** with a log line of level Fatal, or when the process ends with an exit code other than 0. Most of these
///   errors end the process, but not all. Those that an orderly shutdown causes do not count. Nor does a crash that
///   is more than a day old, if the node has run since and the line reports no damage.
/// - **Closes** when the node is running, 10 minutes after the last such line. Its log, its up time and its
///   gossip show that it is running. If it crashes at each start, the issue stays open. A silent node may be down, so
///   silence never closes the issue. After missing data, the 10 minutes begin again. A restart of tidegate pauses them.
/// - **Reports that the node is back** once a new process has been a member for 30 s, except after a failed verification.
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

outage_detector!(NodeFatal, NodeFatalBuilder, "fatal error", aftermath, problem, shutdowns);

impl NodeFatal {
    /// The kind of issue.
    pub const KIND: &'static str = "node-fatal";

    /// Returns the default settings.
    pub fn builder() -> NodeFatalBuilder {
        NodeFatalBuilder { settings: Settings::new(remove_cause) }
    }
}

fn problem(record: &LogRecord, shutdowns: &mut Shutdowns) -> Option<Problem> {
    shutdowns.observe(record);
    let exits = record.message.strip_prefix(EXIT).is_some_and(|code| !code.starts_with('0'));
    let is_license = record.message.starts_with("Shutting down due to licensing error");
    if !is_license && (!(exits || record.level == Some(LogLevel::Fatal)) || shutdowns.explains(record)) {
        return None;
    }
    let text = |part| mentions(record, part);
    let (cause, trouble): (_, Option<StateTrouble>) = if is_license {
        ("The node shut down because of its license", Some(new_license))
    } else if text("MaxTruncation is set") {
        (TOO_MANY_EVENTS, Some(keep_events))
    } else if text("the disk was full") || text("No space left on device") {
        (FULL_DISK, Some(free_space))
    } else if text(OUT_OF_MEMORY) {
        (FULL_HEAP, Some(add_memory))
    } else if text(VERIFICATION) {
        (DAMAGED_CHUNK, Some(damage))
    } else if text("BadChunkInDatabaseException") {
        (UNREADABLE_CHUNK, Some(damage))
    } else {
        (explain(record), None)
    };
    let relation = match () {
        () if shutdowns.precedes(record) => Relation::Consequence,
        () if exits => Relation::Repeat,
        () => Relation::New,
    };
    let summary = if is_license { "License error" } else { "Fatal error" };
    let aftermath = (!exits).then(|| aftermath(cause));
    Some(Problem { severity: Severity::Critical, summary, cause, trouble, aftermath, relation })
}

/// Returns the problem in a line that was held back as a crash.
pub(super) fn crash(record: &LogRecord) -> Option<Problem> {
    problem(record, &mut Shutdowns::default())
}

/// Returns whether a problem is resolved once the node has run again. A restart does not repair data.
pub(super) fn is_harmless_later(problem: &Problem) -> bool {
    ![DAMAGED_CHUNK, UNREADABLE_CHUNK, TOO_MANY_EVENTS].contains(&problem.cause)
}

fn aftermath(cause: &str) -> Aftermath {
    match () {
        // Earlier versions only quoted the line.
        () if cause.starts_with(FULL_HEAP) || cause.contains(OUT_OF_MEMORY) => Aftermath::FullHeap,
        () if cause.starts_with(DAMAGED_CHUNK) || cause.contains(VERIFICATION) => Aftermath::Damage,
        () if cause.starts_with(FULL_DISK) => Aftermath::FullDisk,
        () if cause.starts_with(TOO_MANY_EVENTS) => Aftermath::DeletedEvents,
        () => Aftermath::Crash,
    }
}

pub(super) fn remove_cause(target: &Target<'_>) -> Trouble {
    let repair = "Read the exception and the log lines before it, and remove the cause.";
    target.trouble(Sign::Crash { may_run: true }).with_repair(repair)
}

pub(super) fn new_license(target: &Target<'_>) -> Trouble {
    target.trouble(Sign::Crash { may_run: false }).with_repair(NEW_LICENSE)
}

pub(super) fn keep_events(target: &Target<'_>) -> Trouble {
    let repair = "Do not raise `MaxTruncation` yet: the node may have the last copy of lost events.";
    target.trouble(Sign::Refusal).with_repair(repair)
}

pub(super) fn free_space(target: &Target<'_>) -> Trouble {
    let repair = "Free space on the node's full volume (`df -h`), or enlarge it. Never delete database files.";
    target.trouble(Sign::Crash { may_run: false }).with_repair(repair)
}

pub(super) fn add_memory(target: &Target<'_>) -> Trouble {
    target.trouble(Sign::Crash { may_run: true }).with_repair(MORE_MEMORY)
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
