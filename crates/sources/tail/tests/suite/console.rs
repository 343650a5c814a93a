//! KurrentDB's plain console format, and the pods of container logs.

use chrono::DateTime;
use serde_json::json;
use tidegate_event::{LogLevel, Resource};
use tidegate_source_tail::{Clef, StartFrom, Tail};

use super::{Reader, append};

fn line(level: &str, message: &str) -> String {
    format!("[    1, 8,06:28:54.215,{level}] {:30} {message}", "Writer")
}

#[test]
fn reads_all_versions_with_and_without_colours() {
    for text in [
        line("FTL", "No room"),
        "[    1, 8,06:28:54.215,FTL] No room".to_owned(),
        format!("[    1, 8,06:28:54.215,FTL] {:30} No room", ""),
        "[    1, 8,06:28:54.215,FTL] PersistentSubscriptionCheckpointWriter`1 No room".to_owned(),
        "\x1B[38;5;0008m[\x1B[0m    1, 8,06:28:54.215,\x1B[48;5;0196mFTL\x1B[0m] No room".to_owned(),
    ] {
        let record = Clef::new(Resource::new()).read(text.as_bytes(), DateTime::UNIX_EPOCH);
        let found = (&*record.message, record.level, record.fields.get("ProcessId"));
        assert_eq!(found, ("No room", Some(LogLevel::Fatal), Some(1.into())), "{text}");
    }
}

#[test]
fn recovers_the_properties_that_detectors_read() {
    let size = "Checkpoint size for the Projection \"a b\" is greater than 8 MB. Current size for \"a b\" is 9,5 MB.";
    let fault = "A non-recoverable error has occurred in persistent subscription $all::x : a : b.";
    for (message, name, value) in [
        ("Retrying ResilientArchiveStorage.StoreChunk. Attempt 10/Infinite.", "Attempt", json!(10)),
        (size, "projectionName", json!("a b")),
        (size, "stateSize", json!(9.5)),
        (fault, "subscriptionId", json!("$all::x")),
    ] {
        let record = Clef::new(Resource::new()).read(line("WRN", message).as_bytes(), DateTime::UNIX_EPOCH);
        assert_eq!(record.fields.get(name), Some(value));
    }
}

#[tokio::test(start_paused = true)]
async fn joins_lines_and_names_the_pod() {
    let id = "ab".repeat(32);
    let runtime = "2026-07-25T00:58:54.9Z stdout F ";
    let (fatal, debug) = (line("FTL", "Exiting"), line("DBG", "Old:"));
    let lines = [&fatal, "now", "System.TimeoutException: late", "   at Stop()", &debug, "x", "Stack overflow."];
    for (name, prefix) in [
        ("out.log".to_owned(), ""),
        (format!("db-1_shop_kurrentdb-{id}.log"), runtime),
        (format!("shop_db-1_{id}/kurrentdb/0.log"), runtime),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join(name);
        append(&path, lines.map(|line| format!("{prefix}{line}\r\n")).concat());
        let tail = Tail::builder().with_path(path).with_from(StartFrom::Beginning).with_min_level(LogLevel::Warning);
        let records = Reader::new(tail.with_container_logs(prefix == runtime)).records().await;
        let [fatal, crash] = &records[..] else { panic!("{records:?}") };
        assert_eq!((&*fatal.message, &*crash.message), ("Exiting\nnow", "Stack overflow."));
        assert_eq!(fatal.exception.as_deref(), Some("System.TimeoutException: late\n   at Stop()"));
        if prefix == runtime {
            assert_eq!(fatal.at.to_rfc3339(), "2026-07-25T00:58:54.215+00:00", "the container has another time zone");
            assert_eq!(fatal.fields.get("k8s.pod.name"), Some("db-1".into()));
            assert_eq!(crash.fields.get("k8s.namespace.name"), Some("shop".into()));
        }
    }
}
