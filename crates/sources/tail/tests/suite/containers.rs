//! The formats of Docker and CRI.

use std::path::{Path, PathBuf};

use serde_json::json;
use tidegate_event::{LogFlag, LogLevel};
use tidegate_source_tail::{Format, JsonNames, StartFrom, Tail, TailBuilder};

use super::{Reader, SECOND, append, line};

const TIME: &str = "2026-07-25T00:00:03.5Z";

/// Writes some output of a program as a runtime does. Text without a line end is a part of a line.
type Runtime = fn(stream: &str, text: &str) -> String;

const RUNTIMES: [Runtime; 2] = [cri, docker];

fn cri(stream: &str, text: &str) -> String {
    match text.strip_suffix('\n') {
        Some(line) => format!("{TIME} {stream} F {line}\n"),
        None => format!("{TIME} {stream} P {text}\n"),
    }
}

fn docker(stream: &str, text: &str) -> String {
    format!("{}\n", json!({"log": text, "stream": stream, "time": TIME}))
}

fn tail(path: &Path) -> TailBuilder {
    Tail::builder().with_path(path).with_container_logs(true).with_from(StartFrom::Beginning)
}

/// Returns a folder, the path of a log in it, and a reader of the folder.
fn container(format: Format) -> (tempfile::TempDir, PathBuf, Reader) {
    let folder = tempfile::tempdir().expect("a folder");
    append(&folder.path().join("config.v2.json"), "{}\n");
    let path = folder.path().join("0.log");
    let reader = Reader::new(tail(folder.path()).with_format(format));
    (folder, path, reader)
}

#[tokio::test(start_paused = true)]
async fn line_of_kurrentdb_is_parsed_from_its_parts() {
    for name in ["cri.txt", "docker.txt"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/containers").join(name);
        let records = Reader::new(tail(&path).with_join_stack_traces(true)).records().await;
        let [fatal, warning, crash, exit] = &*records else { panic!("{records:?}") };
        assert_eq!((&*fatal.message, fatal.level), ("Cannot open chunk-7", Some(LogLevel::Fatal)));
        assert_eq!(fatal.fields.to_map(), *json!({"file": "chunk-7", "ratio": "NaN"}).as_object().expect("a map"));
        assert_eq!(fatal.at.to_rfc3339(), "2026-07-25T00:00:01.052+00:00");
        assert_eq!(warning.message, "a warning of the runtime");
        assert_eq!(warning.at.to_rfc3339(), "2026-07-25T00:00:03.123+00:00");
        assert!(crash.message.ends_with("left on device\n   at KurrentDB.Program.Main()"), "{crash:?}");
        assert_eq!(exit.message, "Exiting");
    }
}

#[tokio::test(start_paused = true)]
async fn restart_between_two_parts_loses_nothing() {
    for runtime in RUNTIMES {
        let (_folder, path, mut reader) = container(Format::KurrentDb);
        let long = line("long");
        append(&path, runtime("stdout", &line("a")) + &runtime("stdout", &long[..20]));
        append(&path, runtime("stderr", &line("b")));
        assert_eq!(reader.messages().await, ["a"]);
        reader.close();
        append(&path, runtime("stdout", &long[20..]));
        assert_eq!(reader.messages().await, ["long", "b"]);
    }
}

#[tokio::test(start_paused = true)]
async fn line_without_its_last_part_is_sent_and_repeated_when_complete() {
    for runtime in RUNTIMES {
        let (_folder, path, mut reader) = container(Format::Text { start: None });
        append(&path, runtime("stdout", "last "));
        assert!(reader.messages().await.is_empty());
        tokio::time::sleep(3 * SECOND).await;
        assert_eq!(reader.messages().await, ["last "]);
        reader.close();
        assert!(reader.messages().await.is_empty());
        append(&path, runtime("stdout", "words\r\n"));
        assert_eq!(reader.messages().await, ["last words"]);
    }
}

#[tokio::test(start_paused = true)]
async fn split_line_delays_the_other_stream_by_five_seconds() {
    let (_folder, path, mut reader) = container(Format::Json(JsonNames::default()));
    append(&path, cri("stdout", "prompt") + &cri("stderr", "a\n").replace(":03.5", ":08.5"));
    assert!(reader.next(SECOND).await.is_some_and(|signals| signals.is_empty()));
    append(&path, cri("stderr", "b\n").replace(":03.5", ":08.6"));
    assert_eq!(reader.next(SECOND).await.map(|signals| signals.len()), Some(3));
}

#[tokio::test(start_paused = true)]
async fn line_without_a_time_gets_that_of_the_runtime() {
    let (_folder, path, mut reader) = container(Format::Json(JsonNames::default()));
    append(&path, docker("stdout", "{\"message\":\"a\"}\n") + "{\"message\":\"no container\"}\n");
    let records = reader.records().await;
    assert_eq!((records[0].at.to_rfc3339().as_str(), records[0].flags.len()), ("2026-07-25T00:00:03.500+00:00", 0));
    assert_eq!((&*records[1].message, records[1].flags.first()), ("no container", Some(&LogFlag::NoTime)));
}

#[tokio::test(start_paused = true)]
async fn line_beyond_the_limit_is_sent_in_pieces() {
    for runtime in RUNTIMES {
        let (_folder, path, mut reader) = container(Format::Text { start: None });
        append(&path, runtime("stdout", &"x".repeat(16_384)).repeat(100) + &runtime("stdout", "\n"));
        append(&path, runtime("stdout", &("y".repeat(2 << 20) + "\n")) + &runtime("stdout", "next\n"));
        let records = reader.records().await;
        let truncated: Vec<bool> = records.iter().map(|record| record.flags.contains(&LogFlag::Truncated)).collect();
        assert_eq!(truncated, [true, false, true, false]);
        assert_eq!(records[..2].iter().map(|record| record.message.matches('x').count()).sum::<usize>(), 1_638_400);
        assert_eq!(records[3].message, "next");
    }
}
