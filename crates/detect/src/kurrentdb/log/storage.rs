use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{LogLevel, LogRecord, Severity, Signal};

use super::comeback::Aftermath;
use super::outage::{Outages, Problem, Relation, Settings, StateTrouble, outage_detector};
use super::{archive, is_interrupted};
use crate::remedy::{OUT_OF_MEMORY, Target};
use crate::{DetectError, Detector, Finding};

const DAMAGED_INDEX: &str = "The index is damaged and must be rebuilt, as the node logged";
const INVALID_RECORD: &str = "A chunk of the database may be damaged: the node found an invalid record";
const REBUILD: StateTrouble = |target| {
    target.trouble(Sign::Running).with_repair("Let the node rebuild its index, and do not restart it in that time.")
};
const CHECK_POSITION: StateTrouble = |target| {
    let repair =
        "Check the saved position of the client. If the same read works on another node, check the disk of this one.";
    target.trouble(Sign::Running).with_repair(repair)
};
const CHECK_READ: StateTrouble = |target| {
    let repair = "Read the exception in the log of the node. If it names a file, check the disk: `sudo dmesg -T`";
    target.trouble(Sign::Running).with_repair(repair)
};
const ADD_MEMORY: StateTrouble = |target| {
    target.trouble(Sign::Running).with_afterwards(format!("The error shows no damage. {}", target.add_memory()))
};
const RAISE_LIMIT: StateTrouble = |target| {
    target.trouble(Sign::Running).with_afterwards(
        "Raise HashCollisionReadLimit on each node. In a cluster, run `tidegate health --ok-to-stop NODE` before each restart. \
         Restart the nodes one by one.",
    )
};

/// The `storage-errors` detector: finds nodes that cannot read their database or their index, but keep running.
///
/// - **Opens** when a node logs an error for a read or for its index. Reads that a shutdown interrupts do not count, nor
///   does a client that requests too many events.
/// - **Closes** when the node is running, 10 minutes after the last such line, like [`NodeFatal`](crate::NodeFatal).
/// - **Severity**: error; a warning if the position of a client may be invalid.
///
/// **Inputs**: the node's [log lines](tidegate_event::LogRecord). `kurrentdb.proc_up_time_seconds` and [gossip
/// rounds](tidegate_event::ClusterViews) are optional.
#[derive(Debug)]
pub struct StorageErrors {
    outages: Outages,
}

/// The settings of a [`StorageErrors`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct StorageErrorsBuilder {
    settings: Settings,
}

outage_detector!(StorageErrors, StorageErrorsBuilder, "storage error", aftermath, problem);

impl StorageErrors {
    /// The kind of issue.
    pub const KIND: &'static str = "storage-errors";

    /// Returns the default settings.
    pub fn builder() -> StorageErrorsBuilder {
        StorageErrorsBuilder { settings: Settings::new(damage) }
    }
}

fn problem(record: &LogRecord) -> Option<Problem> {
    if record.level != Some(LogLevel::Error) {
        return None;
    }
    let starts_with = |start| record.message.starts_with(start);
    let (summary, cause, trouble) = if starts_with("Error during processing Read") {
        return failed_read(record);
    } else if starts_with("ReadIndex is corrupted") && lacks_memory(record) {
        ("Index fails", "The node ran out of memory while it loaded its index", Some(ADD_MEMORY))
    } else if starts_with("ReadIndex is corrupted") {
        ("Damaged index", DAMAGED_INDEX, Some(REBUILD))
    } else if starts_with("A hash collision resulted in not finding the last event number") {
        (
            "Index lookups fail",
            "The index cannot find the end of a stream, so appends to it may fail, as the node logged",
            Some(RAISE_LIMIT),
        )
    } else {
        return None;
    };
    Some(error(summary, cause, trouble))
}

/// Returns the problem of a failed read; `None` if the request was invalid, or the archive has failed.
fn failed_read(record: &LogRecord) -> Option<Problem> {
    let exception = record.exception.as_deref().and_then(|text| text.lines().next()).unwrap_or_default();
    let problem = |cause, trouble| error("Reads fail", cause, trouble);
    if is_interrupted(record) || archive::is_failed_read(record) || exception.contains("Read size too big") {
        None
    } else if lacks_memory(record) {
        Some(problem("The node ran out of memory during a read", Some(ADD_MEMORY)))
    } else if record.message.contains("AllEvents")
        && ["InvalidReadException", "ArgumentOutOfRange"].iter().any(|name| exception.contains(name))
    {
        let cause = "The node found no valid record at the position in $all that a client has sent";
        Some(Problem { severity: Severity::Warning, ..problem(cause, Some(CHECK_POSITION)) })
    } else if exception.contains("InvalidReadException") {
        // The node's own index has led to this record.
        Some(problem(INVALID_RECORD, None))
    } else {
        Some(problem("The node logged an error for a read", Some(CHECK_READ)))
    }
}

/// Returns the trouble of a damaged database.
pub(super) fn damage(target: &Target<'_>) -> Trouble {
    let repair = "Check the disk: `sudo dmesg -T`";
    target.trouble(Sign::Damage { stop_check: target.stop_check().into() }).with_repair(repair)
}

/// Returns whether a problem is about damaged data.
pub(super) fn is_damage(problem: &Problem) -> bool {
    [DAMAGED_INDEX, INVALID_RECORD].contains(&problem.cause)
}

fn lacks_memory(record: &LogRecord) -> bool {
    record.exception.as_ref().is_some_and(|exception| exception.contains(OUT_OF_MEMORY))
}

fn error(summary: &'static str, cause: &'static str, trouble: Option<StateTrouble>) -> Problem {
    // Each failed request logs a line.
    let (aftermath, relation) = (Some(aftermath(cause)), Relation::Repeat);
    Problem { severity: Severity::Error, summary, cause, trouble, aftermath, relation }
}

fn aftermath(_cause: &str) -> Aftermath {
    Aftermath::Damage
}
