//! The reports for the coverage.

use std::fs;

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
