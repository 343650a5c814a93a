//! Tests of the tail source with real files, in paused time.

mod clef;
mod console;
mod containers;
mod coverage;
mod kills;
mod limits;
mod model;
mod reading;
mod rotation;
mod rotation_while_stopped;
mod router;
mod stack_traces;

use std::collections::VecDeque;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use tidegate_event::{Cursor, Event, LogRecord, Signal};
use tidegate_source::{Intake, Source, SourceError};
use tidegate_source_tail::{Format, StartFrom, Tail, TailBuilder};
use tokio::time::timeout;

const SECOND: Duration = Duration::from_secs(1);
/// Not a multiple of the source's interval, so that the source is idle when a wait ends.
const BETWEEN_READS: Duration = Duration::from_millis(50);

/// Reads from a source and acknowledges intakes like a router.
struct Reader {
    tail: Tail,
    stream: Option<BoxStream<'static, Result<Intake, SourceError>>>,
    /// The cursor of the last acknowledged intake.
    cursor: Option<Cursor>,
    unacked: VecDeque<Intake>,
}

impl Reader {
    fn new(builder: TailBuilder) -> Self {
        let tail = builder.build().expect("valid settings");
        Self { tail, stream: None, cursor: None, unacked: VecDeque::new() }
    }

    /// Returns the stream. Opens it at the cursor if it is closed.
    async fn open(&mut self) -> &mut BoxStream<'static, Result<Intake, SourceError>> {
        if self.stream.is_none() {
            self.stream = Some(self.tail.open(self.cursor.clone()).await.expect("opened"));
        }
        self.stream.as_mut().expect("a stream")
    }

    /// Stops the source, as in a crash.
    fn close(&mut self) {
        self.stream = None;
        self.unacked.clear();
    }

    /// Returns the next intake, or `None` if there is none within `wait`.
    async fn next(&mut self, wait: Duration) -> Option<Vec<Signal>> {
        let stream = self.open().await;
        let mut intake = timeout(wait + BETWEEN_READS, stream.next()).await.ok()?.expect("no end").expect("no error");
        let signals = std::mem::take(&mut intake.signals);
        self.unacked.push_back(intake);
        Some(signals)
    }

    /// Acknowledges the oldest intake.
    fn ack(&mut self) {
        if let Some(intake) = self.unacked.pop_front() {
            self.cursor = intake.cursor.clone().or(self.cursor.take());
            intake.ack.complete();
        }
    }

    /// Reads and acknowledges everything until nothing comes for three seconds.
    async fn signals(&mut self) -> Vec<Signal> {
        let mut all = Vec::new();
        while let Some(signals) = self.next(3 * SECOND).await {
            all.extend(signals);
            self.ack();
        }
        all
    }

    async fn records(&mut self) -> Vec<LogRecord> {
        self.signals().await.into_iter().filter_map(record).collect()
    }

    async fn messages(&mut self) -> Vec<String> {
        self.records().await.into_iter().map(|record| record.message).collect()
    }
}

fn record(signal: Signal) -> Option<LogRecord> {
    match signal {
        Signal::Event(Event::Log(record)) => Some(*record),
        _ => None,
    }
}

/// Returns a line in the format of KurrentDB.
fn line(message: &str) -> String {
    format!(
        "{{\"@t\":\"2026-07-25T00:00:01.0521000+00:00\",\"@mt\":\"{message}\",\"@l\":\"Information\",\"@i\":1,\"ThreadId\":9}}\n"
    )
}

fn lines<'a>(messages: impl IntoIterator<Item = &'a str>) -> String {
    messages.into_iter().map(line).collect()
}

/// Returns the messages `0`, `1` and so on.
fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

/// Returns about a megabyte of lines.
fn megabyte() -> String {
    line(&"x".repeat(900)).repeat(1_000)
}

fn append(path: &Path, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
    let mut file = OpenOptions::new().append(true).create(true).open(path).expect("a file");
    file.write_all(bytes.as_ref()).expect("written");
}

/// The folder of a KurrentDB node in a temporary folder.
struct Node {
    root: tempfile::TempDir,
}

impl Node {
    fn new() -> Self {
        Self { root: tempfile::tempdir().expect("a folder") }
    }

    fn root(&self) -> &Path {
        self.root.path()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.root().join("10.20.0.11-2113-cluster-node").join(name)
    }

    fn append<'a>(&self, name: &str, messages: impl IntoIterator<Item = &'a str>) {
        append(&self.file(name), lines(messages));
    }

    fn tail(&self) -> TailBuilder {
        Tail::builder().with_path(self.root())
    }

    /// Returns a reader that starts at the beginning of the files.
    fn reader(&self) -> Reader {
        Reader::new(self.tail().with_from(StartFrom::Beginning))
    }
}

/// Returns a source for text files.
fn text_tail(path: impl Into<PathBuf>) -> TailBuilder {
    Tail::builder().with_path(path).with_format(Format::Text { start: None })
}
