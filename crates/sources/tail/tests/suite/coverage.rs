//! The reports for the coverage.

use std::fs;

use tidegate_base::{Clock as _, ManualClock};
use tidegate_event::internal::{Shortage, Supply};
use tidegate_event::{Event, Signal};
use tidegate_source_tail::Tail;

use super::{Reader, SECOND, append};

/// Returns the shortage in the next report.
async fn next_shortage(reader: &mut Reader) -> Option<Shortage> {
    loop {
        if let Some(Signal::Event(Event::Metric(sample))) = reader.next(60 * SECOND).await.expect("a report").first()
            && let Some((_, supply)) = Supply::read(sample)
        {
            return supply.shortage();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn log_is_missing_while_there_is_no_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("log20260725.json");
    append(&path, "");
    let mut reader = Reader::new(Tail::builder().with_path(folder.path()).with_coverage_reports(true));
    assert_eq!(next_shortage(&mut reader).await, None);
    fs::remove_file(&path).expect("removed");
    next_shortage(&mut reader).await;
    assert_eq!(next_shortage(&mut reader).await, Some(Shortage::Missing));
    append(&path, "");
    next_shortage(&mut reader).await;
    assert_eq!(next_shortage(&mut reader).await, None);
}

#[tokio::test(start_paused = true)]
async fn log_is_missing_while_its_format_is_unknown() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("log20260725.json");
    append(&path, "");
    let mut reader = Reader::new(Tail::builder().with_path(folder.path()).with_coverage_reports(true));
    next_shortage(&mut reader).await;
    let unknown = "INFO started\n".repeat(5);
    for (lines, expected) in [(&unknown, Some(Shortage::Missing)), (&super::line("known"), None), (&unknown, None)] {
        append(&path, lines);
        assert_eq!(next_shortage(&mut reader).await, expected, "{lines}");
    }
}

#[tokio::test(start_paused = true)]
async fn log_that_is_unchanged_for_a_day_is_reported_without_an_issue() {
    let folder = tempfile::tempdir().expect("a folder");
    let clock = ManualClock::new();
    let write = |name: &str| {
        let path = folder.path().join(name);
        append(&path, "");
        fs::File::options()
            .append(true)
            .open(path)
            .and_then(|file| file.set_modified(clock.now().into()))
            .expect("set");
    };
    write("a/log20260725.json");
    write("b/log20260725.json");
    let tail = || Tail::builder().with_path(folder.path()).with_cluster("orders").with_clock(clock.clone());
    let mut readers = [tail().with_node("b"), tail()].map(|tail| Reader::new(tail.with_coverage_reports(true)));
    let quiet = Some(Shortage::Partial);
    // Without `node`, each folder is the log of a node.
    for (hours, written, expected) in [(23, "", [None, None]), (2, "", [quiet, quiet]), (0, "b", [None, quiet])] {
        clock.advance(hours * 3_600 * SECOND);
        if !written.is_empty() {
            write(&format!("{written}/log20260726.json"));
        }
        for (reader, expected) in readers.iter_mut().zip(expected) {
            next_shortage(reader).await;
            assert_eq!(next_shortage(reader).await, expected, "{hours} h");
        }
    }
}
