//! Limits for memory, open files and reports.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::DeflateDecoder;
use futures::StreamExt;
use serde_json::{Value, json};
use tidegate_event::{Cursor, Signal};
use tidegate_source_tail::StartFrom;

use super::{Node, Reader, SECOND, append, line, megabyte, numbers, record, text_tail};

/// The limit of open files and of reported problems.
const LIMIT: usize = 256;
/// The limit of positions kept of files that are gone.
const GONE_LIMIT: usize = 1_000;

#[tokio::test(start_paused = true)]
async fn stops_reading_after_a_megabyte_without_an_ack() {
    let node = Node::new();
    append(&node.file("log20260725.json"), megabyte().repeat(20));
    let mut reader = node.reader();
    while reader.next(3 * SECOND).await.is_some() {}
    let unacked = reader.unacked.len();
    assert!((4..=6).contains(&unacked), "{unacked} batches of 256 KiB");
    reader.ack();
    assert!(reader.next(3 * SECOND).await.is_some(), "room for one more");
    assert!(reader.next(3 * SECOND).await.is_none());

    // The router stops and drops the intakes.
    reader.unacked.clear();
    let error = reader.open().await.next().await.expect("an item").expect_err("an error");
    assert_eq!(error.to_string(), "submitting log lines to the router: unreachable");
    assert!(reader.open().await.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn limits_count_the_size_of_records_in_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    // 80 KB in the file, and 40,000 records.
    append(&path, "a\n".repeat(40_000));
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    let mut size = 0;
    while let Some(signals) = reader.next(3 * SECOND).await {
        size += signals.iter().map(Signal::size_bytes).sum::<usize>();
    }
    assert!((1 << 20..3 << 19).contains(&size), "{size} unacknowledged bytes");
    while !reader.unacked.is_empty() {
        reader.ack();
    }
    assert!(reader.next(3 * SECOND).await.is_some(), "room for more");

    // Few lines with many fields.
    let fields = (0..500).map(|number| format!("\"f{number}\":{number}")).collect::<Vec<_>>().join(",");
    let node = Node::new();
    let line = format!("{{\"@t\":\"2026-07-25T00:00:01Z\",\"@mt\":\"a\",\"@l\":\"Information\",{fields}}}\n");
    append(&node.file("log20260725.json"), line.repeat(300));
    let mut reader = node.reader();
    while let Some(signals) = reader.next(3 * SECOND).await {
        reader.ack();
        let size = signals.iter().map(Signal::size_bytes).sum::<usize>();
        assert!(size < 5 << 18, "{size} bytes in one intake");
    }
}

#[tokio::test(start_paused = true)]
async fn busy_file_does_not_delay_another() {
    let node = Node::new();
    node.append("log20260725.json", numbers(10_000).iter().map(String::as_str));
    append(&node.root().join("z/log20260725.json"), line("quiet"));
    let mut reader = node.reader();
    let mut before = 0;
    loop {
        let signals = reader.next(SECOND).await.expect("a batch");
        reader.ack();
        if signals.into_iter().filter_map(record).any(|record| record.message == "quiet") {
            break;
        }
        before += 1;
    }
    assert!(before <= 2, "{before} batches before it");
}

#[tokio::test(start_paused = true)]
async fn limits_the_positions_in_a_cursor() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    let cursor = reader.cursor.take().expect("a cursor");
    let mut cursor: Value = serde_json::from_str(cursor.as_str()).expect("JSON");
    let position = cursor["f"][0].clone();
    for number in 0..2 * GONE_LIMIT {
        let mut other = position.clone();
        other["p"] = json!(format!("/nowhere/{number}/log20260725.json"));
        other["i"] = json!({"device": 0, "number": 0});
        cursor["f"].as_array_mut().expect("files").push(other);
    }
    reader.cursor = Some(Cursor::new(cursor.to_string()));
    assert!(reader.messages().await.is_empty());
    let count = |reader: &Reader| {
        let compressed = STANDARD.decode(reader.cursor.as_ref().expect("a cursor").as_str()).expect("base64");
        let cursor: Value = serde_json::from_reader(DeflateDecoder::new(&*compressed)).expect("JSON");
        cursor["f"].as_array().map(Vec::len)
    };
    node.append("log20260726.json", ["b"]);
    assert_eq!(reader.messages().await, ["b"]);
    assert_eq!(count(&reader), Some(2 * GONE_LIMIT + 2), "their filesystem may be mounted later");
    tokio::time::sleep(3_600 * SECOND).await;
    assert!(reader.messages().await.is_empty());
    node.append("log20260726.json", ["c"]);
    assert_eq!(reader.messages().await, ["c"]);
    assert_eq!(count(&reader), Some(GONE_LIMIT + 2), "including the two files");
}

#[tokio::test(start_paused = true)]
async fn full_list_of_reported_problems_is_cleared_after_an_hour() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |number: usize| folder.path().join(format!("{number:04}.log"));
    for number in 0..2 * LIMIT {
        append(&path(number), "\u{1F}\0\n\0");
    }
    let mut reader = Reader::new(text_tail(folder.path()));
    let gaps = |signals: Vec<Signal>| signals.iter().filter(|signal| matches!(signal, Signal::Gap { .. })).count();
    assert_eq!(gaps(reader.signals().await), LIMIT);
    append(&path(2 * LIMIT), "a\0\n\0");
    assert_eq!(gaps(reader.signals().await), 0);
    tokio::time::sleep(3_600 * SECOND).await;
    reader.signals().await;
    append(&path(2 * LIMIT + 1), "a\0\n\0");
    assert_eq!(gaps(reader.signals().await), 1);
}

#[tokio::test(start_paused = true)]
async fn reads_more_files_than_can_be_open() {
    for from in [StartFrom::End, StartFrom::Beginning] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |number: usize| folder.path().join(format!("{number:04}.log"));
        let count = 2 * LIMIT + 88;
        for number in 0..count {
            append(&path(number), "old\n");
        }
        let mut reader = Reader::new(text_tail(folder.path()).with_from(from));
        assert_eq!(reader.messages().await.len(), if from == StartFrom::End { 0 } else { count });
        for restart in [false, true] {
            if restart {
                reader.close();
            }
            let expected: Vec<String> = (0..count).map(|number| format!("{number:04}")).collect();
            for (number, message) in expected.iter().enumerate() {
                append(&path(number), format!("{message}\n"));
            }
            let mut messages = reader.messages().await;
            messages.sort();
            assert_eq!(messages, expected, "restart: {restart}");
        }
    }
}
