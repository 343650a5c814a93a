//! KurrentDB's plain console output must open the same issues as its JSON log.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use flate2::read::GzDecoder;
use futures::StreamExt as _;
use serde_json::Value;
use tidegate_detect::{Condition, Detector, NodeFatal, ScavengeFailed};
use tidegate_event::{Event, LogRecord, Signal};
use tidegate_source::Source as _;
use tidegate_source_tail::{StartFrom, Tail};
use tokio::time::timeout;

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");

fn unpack(path: impl AsRef<Path>) -> String {
    File::open(path).map(GzDecoder::new).and_then(std::io::read_to_string).expect("a recording")
}

async fn read(text: &str) -> Vec<LogRecord> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, text).expect("written");
    let tail = Tail::builder().with_path(file.path()).with_cluster("orders").with_node("a:2113");
    let tail =
        tail.with_container_logs(true).with_time_zone("UTC").with_from(StartFrom::Beginning).build().expect("valid");
    let mut intakes = tail.open(None).await.expect("opened");
    let mut records = Vec::new();
    while let Ok(Some(Ok(intake))) = timeout(Duration::from_secs(3), intakes.next()).await {
        for signal in intake.signals {
            if let Signal::Event(Event::Log(record)) = signal {
                records.push(*record);
            }
        }
        intake.ack.complete();
    }
    records
}

/// Returns the kind and the details of each finding that opens an issue.
fn issues(records: Vec<LogRecord>) -> Vec<String> {
    let mut detectors = tidegate_detect::standard();
    detectors.push(Box::new(NodeFatal::builder().build().expect("valid")));
    detectors.push(Box::new(ScavengeFailed::new()));
    let mut findings = Vec::new();
    for signal in records.into_iter().map(Signal::from) {
        for detector in &mut detectors {
            detector.observe(&signal, &mut findings);
        }
    }
    findings.retain(|finding| matches!(finding.condition, Condition::Met(_)));
    findings.iter().map(|finding| format!("{} {:?}", finding.key.kind(), finding.condition)).collect()
}

/// Renders records with the server's template, as a container runtime saves them.
fn render(records: &[LogRecord]) -> String {
    let mut text = String::new();
    for record in records {
        let number = |name| record.fields.get(name).and_then(|value| value.as_u64()).unwrap_or_default();
        let context = record.fields.get("SourceContext").unwrap_or_default();
        let lines = format!(
            "[{:5},{:2},{},{}] {:30} {}\n{}",
            number("ProcessId"),
            number("ThreadId"),
            record.at.format("%H:%M:%S%.3f"),
            ["VRB", "DBG", "INF", "WRN", "ERR", "FTL"][record.level.expect("a level") as usize],
            context.as_str().and_then(|name| name.rsplit('.').next()).unwrap_or_default(),
            record.message,
            record.exception.as_deref().unwrap_or_default(),
        );
        for line in lines.lines() {
            writeln!(text, "{} stdout F {line}", record.at.to_rfc3339()).expect("written");
        }
    }
    text
}

#[tokio::test(start_paused = true)]
async fn real_console_output_opens_the_issues_of_its_json_log() {
    let mut opened = 0;
    for name in ["24.10-restart", "26.1-stop-times-out", "26.1-truncation"] {
        let json = read(&unpack(format!("{TESTS}/suite/console/{name}.json.gz"))).await;
        let mut plain = read(&unpack(format!("{TESTS}/suite/console/{name}.txt.gz"))).await;
        // The console has no dates.
        let day = json[0].at.date_naive();
        for record in &mut plain {
            record.at = day.and_time(record.at.time()).and_utc();
        }
        let expected = issues(json);
        assert_eq!(issues(plain), expected, "{name}");
        println!("{name}: {} findings", expected.len());
        opened += expected.len();
    }
    assert!(opened > 0);
}

#[tokio::test(start_paused = true)]
async fn recorded_incidents_open_the_same_issues_in_the_console_format() {
    let mut opened = 0;
    for file in fs::read_dir(format!("{TESTS}/incidents/data")).expect("the recordings").flatten() {
        let text = unpack(file.path());
        let lines = text.lines().filter(|line| line.contains("\"log\":{"));
        let log = |line| serde_json::from_str::<Value>(line).expect("JSON")["log"].to_string() + "\n";
        let json = read(&lines.map(log).collect::<String>()).await;
        let plain = issues(read(&render(&json)).await);
        assert_eq!(plain, issues(json), "{file:?}");
        opened += plain.len();
    }
    println!("{opened} findings");
    assert!(opened > 0);
}
