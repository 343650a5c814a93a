//! Where reading starts, and how lines become records.

use std::time::Duration;

use chrono::{DateTime, Datelike, Utc};
use serde_json::{Value, json};
use tidegate_base::Clock;
use tidegate_event::{Cursor, LogFlag, LogLevel, Signal};
use tidegate_source_tail::{Format, JsonNames, Series, StartFrom, TailErrorKind};
use tokio::time::Instant;

use super::{Node, Reader, SECOND, append, line, megabyte, numbers, record, text_tail};

#[tokio::test(start_paused = true)]
async fn first_start_is_at_the_end_and_new_files_are_read_completely() {
    let node = Node::new();
    node.append("log20260724.json", ["a"]);
    node.append("log20260725.json", ["b", "c"]);
    let mut reader = Reader::new(node.tail());
    assert!(reader.messages().await.is_empty());
    node.append("log20260725.json", ["d"]);
    node.append("log20260725_001.json", ["e"]);
    append(&node.root().join("another-cluster-node/log20260725.json"), line("f"));
    let mut messages = reader.messages().await;
    messages.sort();
    assert_eq!(messages, ["d", "e", "f"]);
}

/// The clock of the server was wrong once.
#[tokio::test(start_paused = true)]
async fn file_of_a_later_date_does_not_hide_the_current_one() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    node.append("log20270101.json", ["b"]);
    let mut reader = Reader::new(node.tail());
    assert!(reader.messages().await.is_empty());
    for (restart, message) in [(false, "c"), (true, "d")] {
        tokio::time::sleep(200 * SECOND).await;
        assert!(reader.messages().await.is_empty());
        if restart {
            reader.close();
        }
        node.append("log20260725.json", [message]);
        assert_eq!(reader.messages().await, [message]);
    }
}

#[tokio::test(start_paused = true)]
async fn second_start_reads_the_lines_since_the_first() {
    for existing in [&["a"][..], &[]] {
        let node = Node::new();
        if !existing.is_empty() {
            node.append("log20260725.json", existing.iter().copied());
        }
        let mut reader = Reader::new(node.tail());
        assert!(reader.messages().await.is_empty());
        reader.close();
        node.append("log20260725.json", ["b"]);
        assert_eq!(reader.messages().await, ["b"]);
    }
}

#[tokio::test(start_paused = true)]
async fn first_start_skips_an_incomplete_line() {
    let node = Node::new();
    let incomplete = line("skipped");
    append(&node.file("log20260725.json"), &incomplete[..40]);
    let mut reader = Reader::new(node.tail());
    assert!(reader.messages().await.is_empty());
    append(&node.file("log20260725.json"), incomplete[40..].to_owned() + &line("next"));
    assert_eq!(reader.messages().await, ["next"]);
}

#[tokio::test(start_paused = true)]
async fn reads_lines_within_a_second() {
    let node = Node::new();
    let mut reader = Reader::new(node.tail());
    reader.signals().await;
    for (index, name) in ["log20260725.json", "log20260725.json", "log20260725_001.json"].into_iter().enumerate() {
        tokio::time::sleep(20 * SECOND).await;
        let message = format!("{index}");
        node.append(name, [&*message]);
        let written = Instant::now();
        let signals = reader.next(SECOND).await.expect("within a second");
        assert_eq!(signals.into_iter().filter_map(record).map(|record| record.message).collect::<Vec<_>>(), [message]);
        assert!(written.elapsed() <= SECOND, "{:?}", written.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn incomplete_last_line_waits_for_its_end() {
    let node = Node::new();
    let incomplete = line("b");
    append(&node.file("log20260725.json"), line("a") + &incomplete[..incomplete.len() - 1]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    assert!(reader.messages().await.is_empty());
    append(&node.file("log20260725.json"), "\n");
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn last_line_without_an_end_is_read_after_some_seconds() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    let mut reader = Reader::new(text_tail(&path));
    reader.signals().await;
    for restart in [false, true] {
        append(&path, "panic\nout of mem");
        assert_eq!(reader.messages().await, ["panic"], "the incomplete line does not delay it");
        tokio::time::sleep(4 * SECOND).await;
        assert_eq!(reader.messages().await, ["out of mem"]);
        if restart {
            reader.close();
        }
        append(&path, "ory\n");
        assert_eq!(reader.messages().await, ["out of memory"], "the complete line");
        append(&path, "the end");
        tokio::time::sleep(6 * SECOND).await;
        assert_eq!(reader.messages().await, [""; 0]);
        tokio::time::sleep(6 * SECOND).await;
        assert_eq!(reader.messages().await, ["the end"]);
        if restart {
            reader.close();
        }
        append(&path, "\r\n");
        assert!(reader.messages().await.is_empty(), "it was already complete");
    }
}

#[tokio::test(start_paused = true)]
async fn incomplete_last_line_is_read_once_there_is_a_later_file() {
    let node = Node::new();
    append(&node.file("log20260725.json"), line("a") + &line("incomplete")[..50]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    node.append("log20260725_001.json", ["b"]);
    let records = reader.records().await;
    assert_eq!(records.len(), 2);
    assert_eq!(records[0].message, line("incomplete")[..50]);
    assert!(records[0].flags.contains(&LogFlag::Unparsed));
    assert_eq!(records[1].message, "b");
    append(&node.file("log20260725_001.json"), "incomplete");
    node.append("log20260725_002.json", ["c"]);
    assert_eq!(reader.messages().await, ["incomplete", "c"], "both at once");
}

#[tokio::test(start_paused = true)]
async fn reads_the_files_of_the_selected_series_in_order() {
    let node = Node::new();
    node.append("log20260725_001.json", ["d"]);
    node.append("log20260724.json", ["a", "b"]);
    node.append("log20260725.json", ["c"]);
    node.append("log20260725_1000.json", ["f"]);
    node.append("log20260725_999.json", ["e"]);
    node.append("log-err20260725.json", ["b"]);
    node.append("log-stats20260725.json", ["s"]);
    assert_eq!(node.reader().messages().await, ["a", "b", "c", "d", "e", "f"]);

    let series = [Series::Errors, Series::Statistics];
    let mut reader = Reader::new(node.tail().with_series(series).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["b", "s"]);
}

#[tokio::test(start_paused = true)]
async fn restart_continues_after_the_last_acknowledged_intake() {
    let node = Node::new();
    let numbers = numbers(2_500);
    node.append("log20260724.json", numbers[..700].iter().map(String::as_str));
    node.append("log20260725.json", numbers[700..].iter().map(String::as_str));
    let mut reader = node.reader();
    let acknowledged = reader.next(SECOND).await.expect("a batch").len();
    assert!(acknowledged > 700, "the batch ends in the second file");
    reader.next(SECOND).await.expect("another batch");
    reader.ack();
    reader.close();
    assert_eq!(reader.messages().await, numbers[acknowledged..]);
    reader.close();
    assert!(reader.messages().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn continues_at_positions_of_earlier_versions() {
    let node = Node::new();
    node.append("log20260724.json", ["finished"]);
    node.append("log20260725.json", ["a"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["finished", "a"]);
    reader.close();
    // They had names in `i`, no digest `t`, and only the last name of the finished files of a series.
    let mut cursor: Value = serde_json::from_str(reader.cursor.take().expect("a cursor").as_str()).expect("JSON");
    let finished = cursor["f"].as_array_mut().expect("files").remove(0);
    cursor["d"] = json!([[finished["r"], finished["n"]]]);
    let position = cursor["f"][0].as_object_mut().expect("a position");
    position.remove("t").expect("a digest");
    position["i"] = json!({"device": position["i"][0], "number": position["i"][1]});
    reader.cursor = Some(Cursor::new(cursor.to_string()));
    node.append("log20260725.json", ["b"]);
    assert_eq!(reader.messages().await, ["b"]);
    node.append("log20260724.json", ["c"]);
    assert_eq!(reader.messages().await, ["c"]);
}

#[tokio::test(start_paused = true)]
async fn finished_files_of_earlier_versions_are_not_read_again_after_a_late_mount() {
    let node = Node::new();
    node.append("log20260724.json", ["finished"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["finished"]);
    reader.close();
    let mut cursor: Value = serde_json::from_str(reader.cursor.take().expect("a cursor").as_str()).expect("JSON");
    let finished = cursor["f"].as_array_mut().expect("files").remove(0);
    cursor["d"] = json!([[finished["r"], finished["n"]]]);
    reader.cursor = Some(Cursor::new(cursor.to_string()));
    let (folder, unmounted) = (node.root().join("10.20.0.11-2113-cluster-node"), node.root().join(".unmounted"));
    std::fs::rename(&folder, &unmounted).expect("renamed");
    append(&node.root().join("other/log20260725.json"), line("a"));
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    assert!(reader.messages().await.is_empty());
    std::fs::rename(&unmounted, &folder).expect("renamed");
    assert!(reader.messages().await.is_empty());
    node.append("log20260724.json", ["b"]);
    assert_eq!(reader.messages().await, ["b"]);
}

#[test]
fn time_format_does_not_apply_to_kurrentdb() {
    let error = text_tail("/logs").with_format(Format::KurrentDb).with_time_format("%H").build().expect_err("an error");
    assert_eq!(error.kind(), TailErrorKind::TimeFormat);
}

#[tokio::test(start_paused = true)]
async fn ignores_an_invalid_cursor() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let mut reader = node.reader();
    reader.cursor = Some(Cursor::new("invalid"));
    assert_eq!(reader.messages().await, ["a"]);
}

#[tokio::test(start_paused = true)]
async fn missing_path_is_one_gap_until_a_file_appears() {
    let node = Node::new();
    let mut reader = Reader::new(node.tail().with_path(node.root().join("later")).with_node("n1"));
    let signals = reader.signals().await;
    let [Signal::Gap { resource, why }] = &*signals else { panic!("{signals:?}") };
    assert_eq!(resource.to_string(), "logs on node n1");
    assert!(why.ends_with("later matches no log file yet; waiting for the first one"), "{why}");
    append(&node.root().join("later/log20260725.json"), line("a"));
    assert_eq!(reader.messages().await, ["a"]);
}

#[tokio::test(start_paused = true)]
async fn empty_file_ends_the_gap_once() {
    let node = Node::new();
    let mut reader = Reader::new(node.tail().with_path(node.root().join("later")).with_node("n1"));
    reader.signals().await;
    append(&node.root().join("later/log20260725.json"), "");
    let signals = reader.signals().await;
    let [Signal::Event(tidegate_event::Event::Metric(end))] = &*signals else { panic!("{signals:?}") };
    assert_eq!((&*end.name, &*end.resource.to_string()), ("tidegate.logs_readable", "logs on node n1"));
    assert_eq!(reader.signals().await, []);
}

#[tokio::test(start_paused = true)]
async fn truncates_long_lines_and_replaces_invalid_utf_8() {
    let node = Node::new();
    let long = "ä".repeat(1_500_000);
    append(&node.file("log20260725.json"), line("a") + &line(&long) + &line("b"));
    append(&node.file("log20260725.json"), b"\xff\xfe\n");
    let records = node.reader().records().await;
    assert_eq!(records.len(), 4);
    assert!((1_000_000..1_100_000).contains(&records[1].message.len()), "{}", records[1].message.len());
    assert!(records[1].message.ends_with("ä…"));
    assert_eq!(records[1].flags.iter().copied().collect::<Vec<_>>(), [LogFlag::Truncated, LogFlag::Unparsed]);
    assert_eq!(records[1].level, None, "it is after the message");
    assert_eq!(records[2].message, "b");
    assert_eq!(records[3].message, "\u{FFFD}\u{FFFD}");
}

/// The clock of a machine on which it is always 1970.
struct StoppedClock;

impl Clock for StoppedClock {
    fn now(&self) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH
    }
}

#[tokio::test(start_paused = true)]
async fn line_without_a_readable_time_has_the_time_of_reading() {
    for (format, time, message) in
        [(Format::Json(JsonNames::default()), "time", "message"), (Format::KurrentDb, "@t", "@m")]
    {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("log.json");
        for at in ["2026-07-05T00:00:00+0000", "July 25th"] {
            append(&path, format!("{{\"{time}\":\"{at}\",\"{message}\":\"a\"}}\n"));
        }
        append(&path, format!("{{\"{message}\":\"a\"}}\na\n"));
        let tail = text_tail(&path).with_format(format).with_clock(StoppedClock).with_from(StartFrom::Beginning);
        let records = Reader::new(tail).records().await;
        let years: Vec<i32> = records.iter().map(|record| record.at.year()).collect();
        assert_eq!(years, [2026, 1970, 1970, 1970]);
    }
}

#[tokio::test(start_paused = true)]
async fn byte_order_mark_is_not_part_of_the_first_line() {
    let mark = "\u{FEFF}";
    let json = "{\"time\":\"2026-07-25T00:00:01Z\",\"level\":\"error\",\"message\":\"a\"}\n";
    let formats = [
        (Format::KurrentDb, line("a")),
        (Format::Json(JsonNames::default()), json.to_owned()),
        (Format::Text { start: None }, "a\n".to_owned()),
    ];
    for (format, first) in formats {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("log.json");
        append(&path, format!("{mark}{first}"));
        let is_text = matches!(format, Format::Text { .. });
        let mut reader = Reader::new(text_tail(&path).with_format(format).with_from(StartFrom::Beginning));
        let records = reader.records().await;
        assert_eq!((records.len(), &*records[0].message), (1, "a"));
        assert!(records[0].flags.is_empty(), "{records:?}");
        assert_eq!(records[0].level.is_none(), is_text);
    }
}

#[tokio::test(start_paused = true)]
async fn files_that_are_not_text_are_reported() {
    let utf_16: Vec<u8> = "\u{FEFF}a\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (content, problem) in [(&*utf_16, "it is in UTF-16"), (b"\x1F\x8B\x08\0\n", "it is compressed")] {
        for from in [StartFrom::Beginning, StartFrom::End] {
            let folder = tempfile::tempdir().expect("a folder");
            let path = folder.path().join("app.log");
            append(&path, content);
            let mut reader = Reader::new(text_tail(&path).with_from(from));
            let signals = reader.signals().await;
            let [Signal::Gap { why, .. }] = &*signals else { panic!("{signals:?}") };
            assert!(why.contains(problem), "{why}");
            append(&path, content);
            assert!(reader.signals().await.is_empty(), "reported once");
            std::fs::write(&path, "a\n").expect("a file");
            assert_eq!(reader.messages().await, ["a"]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn reads_local_times_and_flags_unreadable_ones() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    append(&path, "2026-07-25 02:00:01,250 ERROR a\n25.07.26 02:00 WARN b\n");
    let start = r"^(?<time>\S+ \S+) (?<level>[A-Z]+)".to_owned();
    let tail = || {
        let format = Format::Text { start: Some(start.clone()) };
        text_tail(&path).with_format(format).with_clock(StoppedClock).with_from(StartFrom::Beginning)
    };
    let records = Reader::new(tail().with_time_zone("Europe/Berlin")).records().await;
    assert_eq!(records[0].at.to_rfc3339(), "2026-07-25T00:00:01.250+00:00");
    assert_eq!((records[1].at, records[1].flags.first()), (DateTime::UNIX_EPOCH, Some(&LogFlag::NoTime)));
    let records = Reader::new(tail().with_time_zone("UTC").with_time_format("%d.%m.%y %H:%M")).records().await;
    assert_eq!(records[0].flags.first(), Some(&LogFlag::NoTime));
    assert_eq!((records[1].at.to_rfc3339().as_str(), records[1].flags.len()), ("2026-07-25T02:00:00+00:00", 0));
}

#[tokio::test(start_paused = true)]
async fn joins_lines_of_text_and_reads_the_last_record_within_a_second() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    append(&path, "");
    let mut reader = Reader::new(text_tail(&path));
    reader.signals().await;
    append(&path, "panic\n  at x\n");
    let written = Instant::now();
    tokio::time::sleep(Duration::from_millis(100)).await;
    append(&path, "  at y\n");
    let signals = reader.next(SECOND).await.expect("within a second");
    assert!(written.elapsed() <= Duration::from_millis(1_100), "{:?}", written.elapsed());
    let messages: Vec<_> = signals.into_iter().filter_map(record).map(|record| record.message).collect();
    assert_eq!(messages, ["panic\n  at x\n  at y"]);
}

#[tokio::test(start_paused = true)]
async fn cursor_includes_skipped_lines() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let mut reader = Reader::new(node.tail().with_from(StartFrom::Beginning).with_min_level(LogLevel::Warning));
    assert!(reader.messages().await.is_empty());
    assert!(reader.cursor.is_some(), "at the first start");
    append(&node.file("log20260725.json"), line("b").replace("Information", "Error"));
    assert_eq!(reader.messages().await, ["b"]);

    let before = reader.cursor.clone();
    append(&node.file("log20260725.json"), megabyte().repeat(10));
    assert!(reader.records().await.is_empty());
    assert_ne!(reader.cursor, before, "after 8 MiB");
}

#[tokio::test(start_paused = true)]
async fn carriage_return_ends_a_line_only_in_a_file_without_line_feeds() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("old.log");
    append(&path, "before the start\r");
    let mut reader = Reader::new(text_tail(folder.path()));
    assert!(reader.messages().await.is_empty());
    append(&path, "a\rb\r  at x\rc\r");
    assert_eq!(reader.messages().await, ["a", "b\n  at x", "c"]);
    reader.close();
    append(&path, "d\r");
    assert_eq!(reader.messages().await, ["d"]);
    append(&folder.path().join("progress.log"), "start\n10 %\r20 %\n");
    assert_eq!(reader.messages().await, ["start", "10 %\r20 %"]);
}

#[tokio::test(start_paused = true)]
async fn record_after_a_cut_line_is_a_record_of_its_own() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let mut reader = Reader::new(node.tail());
    assert!(reader.messages().await.is_empty());
    let cut = r#"{"@t":"2026-07-25T10:00:00Z","@mt":"cut of"#;
    let nested = r#"{"@t":"2026-07-25T10:00:01Z","@mt":"whole","value":{"@t":"x"}}"#;
    append(&node.file("log20260725.json"), format!("{cut}{}{nested}\n", line("b")));
    assert_eq!(reader.messages().await, [cut, "b", "whole"]);
}
