//! The signs of a failing archive. No metric shows one, and the archiver retries an upload for ever.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use tidegate_event::{LogLevel, LogRecord, Severity};

use super::plugin::{Failure, Plugin, Sign};
use super::{Clock, LoggedIssue, is_interrupted};

/// The server's waits add up to five minutes before this attempt. After it, they are a minute long.
const ENOUGH_ATTEMPTS: u64 = 10;
/// In milliseconds.
const QUIET: i64 = 10 * 60_000;
const UPLOADS_FAIL: &str = "Uploads to the archive fail";
const UPLOADS: [&str; 3] =
    ["ArchiveStorage.StoreChunk", "ArchiveStorage.SetCheckpoint", "ArchiveStorage.GetCheckpoint"];
/// The types in an exception or its stack that only a read from the archive uses.
const ARCHIVE_TYPES: [&str; 5] =
    ["Services.Archive.", "ArchivedChunk", "ArchiveStorage", "Amazon.", "HttpRequestException"];

pub(super) const PLUGIN: Plugin = Plugin {
    kind: "archive-failing",
    severity: Severity::Error,
    remedy: || {
        "Check the bucket of the archive, the node's credentials for it, and the network. The local disk is not at fault.".into()
    },
    failure,
    retry,
    recovery,
};

/// Returns whether a line reports a read that has failed because of the archive.
pub(super) fn is_failed_read(record: &LogRecord) -> bool {
    let is_of_archive = |exception: &str| ARCHIVE_TYPES.iter().any(|name| exception.contains(name));
    record.message.starts_with("Error during processing Read") && record.exception.as_deref().is_some_and(is_of_archive)
}

fn failure(record: &LogRecord, is_open: bool) -> Option<Failure> {
    record.level.filter(|level| *level >= LogLevel::Warning)?;
    if is_failed_read(record) && !is_interrupted(record) {
        return Some(Failure { summary: "Reads from the archive fail", cause: "Clients cannot read archived events." });
    }
    // After a restart of the node, the attempts count from 0.
    let fails = is_retry(record) && (is_open || retry(record)? >= ENOUGH_ATTEMPTS);
    let cause = "A scavenge removes only archived chunks, so the disks of all nodes fill.";
    fails.then_some(Failure { summary: UPLOADS_FAIL, cause })
}

fn recovery(sign: Sign<'_>, issue: &mut LoggedIssue) -> Option<&'static str> {
    let is_upload = issue.details.as_ref().is_some_and(|details| details.summary.starts_with(UPLOADS_FAIL));
    let quiet = match sign {
        // The node may still log retries that the agent cannot read.
        Sign::UpTime(_) if is_upload => return None,
        Sign::Line(line) if is_upload && line.message.starts_with("Setting archive checkpoint") => {
            return Some("The node has archived a chunk.");
        }
        Sign::Line(line) => issue.quiet(Clock::Node, line.at.timestamp_millis()),
        Sign::UpTime(sample) => issue.quiet(Clock::Agent, sample.at.timestamp_millis()),
    };
    (quiet >= QUIET).then_some("The node has logged no failure of the archive for 10 min.")
}

fn is_retry(record: &LogRecord) -> bool {
    record.message.starts_with("Retrying ") && UPLOADS.iter().any(|name| record.message.contains(name))
}

fn retry(record: &LogRecord) -> Option<u64> {
    is_retry(record).then(|| record.fields.get("Attempt")?.as_u64())?
}
