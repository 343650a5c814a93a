//! Errors of a node that keeps running.

use tidegate_base::Random;

use super::*;
use crate::Ledger;
use crate::kinds::metrics::MAINTENANCE;

const READ: &str = "Error during processing ReadStreamEventsBackward request.";
const SHUTDOWN: &str = "KurrentDB.Core.Exceptions.FileBeingDeletedException: Exception of type";

fn line(seconds: i64, level: LogLevel, message: &str, exception: &str) -> Step {
    let record = LogRecord::new(node("a"), message, at(seconds)).with_level(level).with_fields(context());
    Step::Signal(record.with_exception(exception).into())
}

#[test]
fn errors_of_reads_and_of_the_index_open_an_issue() {
    for (level, message, exception, expected) in [
        (LogLevel::Error, READ, "InvalidReadException: in chunk #0-0", Some("A chunk of the database may be damaged")),
        (LogLevel::Error, READ, "System.IO.IOException", Some("The node logged an error for a read")),
        (LogLevel::Error, "ReadIndex is corrupted...", "", Some("The index is damaged")),
        (
            LogLevel::Error,
            "A hash collision resulted in not finding the last event number for the stream x.",
            "",
            Some("The index cannot find the end of a stream"),
        ),
        (
            LogLevel::Error,
            READ,
            "AggregateException: InvalidReadException\n ---> OutOfMemoryException",
            Some("The node ran out"),
        ),
        (LogLevel::Error, READ, SHUTDOWN, None),
        (LogLevel::Error, READ, "System.ArgumentException: Read size too big", None),
        (
            LogLevel::Error,
            "Error during processing ReadAllEventsForward request.",
            "InvalidReadException",
            Some("The node found no valid record"),
        ),
        (LogLevel::Warning, "Error during processing ReadAllEventsForward request.", "InvalidReadException", None),
        (LogLevel::Error, "Unhandled exception while processing 0HN.", "", None),
    ] {
        let findings =
            play(&mut StorageErrors::builder().build().expect("valid"), &[line(0, level, message, exception)]);
        assert_eq!(findings.len(), usize::from(expected.is_some()), "{message} {exception}");
        assert!(expected.is_none_or(|expected| cause(&findings[0]).starts_with(expected)), "{findings:?}");
        let advises_restore = findings.iter().any(|finding| details(finding).remedy.contains("move its data aside"));
        assert_eq!(advises_restore, message == READ && exception.starts_with("InvalidRead"), "{findings:?}");
    }
}

#[test]
fn shutdown_during_a_scavenge_is_neither_a_failure_nor_a_success() {
    let interrupted = |seconds| line(seconds, LogLevel::Error, FAILED, SHUTDOWN);
    assert_eq!(scavenge(&[interrupted(0)]), [""; 0]);
    let [begin, end] = ["SCAVENGING: Acquired the chunks lock", "SCAVENGING: Released the chunks lock"];
    assert_eq!(scavenge(&[Line(0, FAILED), Line(10, begin), interrupted(20), Line(21, end)]), ["0 met"]);
}

#[test]
fn fatal_error_names_the_merge_that_was_running() {
    let merge = Sample::new(MAINTENANCE, node("a:2113"), 60.0, "s", at(0)).expect("finite");
    for (seconds, is_named) in [(30, true), (700, false)] {
        let mut ledger = Ledger::new(Random::seeded(1));
        ledger.observe(&merge.clone().with_labels([("task", "merge")].into_iter().collect()));
        ledger.tick(at(seconds));
        let finding = play(&mut NodeFatal::builder().build().expect("valid"), &[Fatal(seconds)]).remove(0);
        let cause = ledger.apply(finding).expect("opens").cause;
        assert_eq!(cause.ends_with("was thrown. An index merge was running on a:2113."), is_named, "{cause}");
    }
}

#[test]
fn crash_loop_after_an_orderly_shutdown_opens() {
    let crash = |seconds| line(seconds, LogLevel::Fatal, "Exiting", SHUTDOWN);
    assert_eq!(node_fatal(&[Line(0, "========== [a:2113] IS SHUT DOWN."), crash(40), crash(80)]), ["80 met"]);
}

fn retry(seconds: i64, operation: &str, attempt: u32) -> Step {
    let message = format!("Retrying ResilientArchiveStorage.{operation}. Attempt {attempt}/Infinite.");
    let fields = Fields::from_iter([("ProcessId", 7), ("Attempt", attempt)]);
    Step::Signal(
        LogRecord::new(node("a"), message, at(seconds)).with_level(LogLevel::Warning).with_fields(fields).into(),
    )
}

#[test]
fn archive_fails_from_the_tenth_retry_until_a_chunk_is_archived() {
    let steps = [
        retry(0, "StoreChunk", 9),
        retry(30, "ReadAsync", 10),
        retry(60, "StoreChunk", 10),
        retry(600, "StoreChunk", 0),
        Line(700, "Another line"),
        Line(800, "Setting archive checkpoint to 0x10000000"),
    ];
    assert_eq!(run(PluginFailure::archive(), &steps), ["60 met", "600 met", "800 cleared"]);
}

#[test]
fn restart_pauses_the_quiet_time_of_the_archive() {
    let parts: [&[Step]; 2] = [&[retry(0, "StoreChunk", 10)], &[Line(649, "x"), Line(650, "x")]];
    assert_eq!(restarts::across(PluginFailure::archive, 50, &parts), ["0 met", "650 cleared"]);
}

#[test]
fn unreachable_archive_is_no_storage_error() {
    let exception = "System.TimeoutException\n   at KurrentDB.Core.Services.Archive.Storage.ArchiveStorage.ReadAsync";
    let steps = [line(0, LogLevel::Error, READ, exception), Line(600, "Another line")];
    assert_eq!(run(StorageErrors::builder().build().expect("valid"), &steps), [""; 0]);
    assert_eq!(run(PluginFailure::archive(), &steps), ["0 met", "600 cleared"]);
}

#[test]
fn auto_scavenge_stays_failed_until_its_node_restarts() {
    let ended = |exception| line(0, LogLevel::Error, "Unexpected exception in auto-scavenge plugin", exception);
    let up = |seconds, up_time| {
        let sample =
            tidegate_event::Sample::new("kurrentdb.proc_up_time_seconds", node("a"), up_time, "s", at(seconds));
        Step::Signal(sample.expect("finite").into())
    };
    let result = |steps: &[Step]| run(PluginFailure::auto_scavenge(), steps);
    assert_eq!(result(&[ended("System.OperationCanceledException")]), [""; 0], "a shutdown");
    assert_eq!(
        result(&[ended("X"), Line(9_000, "Another line"), Line(9_100, "DB VERSION: 26.1.0")]),
        ["0 met", "9100 cleared"]
    );
    let before = issue_from_before(PluginFailure::auto_scavenge(), ended("X"));
    assert_eq!(result(&[before, up(9_000, 9_500.0), up(9_100, 20.0)]), ["9100 cleared"]);
}
