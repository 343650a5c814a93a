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
        let advises_restore = findings.iter().any(|finding| details(finding).remedy.contains("backup"));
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
