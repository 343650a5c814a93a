//! `type = "feed"`: a source for tests of this program. Receives events over a Unix socket and acknowledges them.
//!
//! The test sends lines such as `{"number": 7, "events": […]}`, with `number` as the cursor. The program first sends the
//! stored cursor as `from 6`, and then the number of each acknowledged line.

use std::path::PathBuf;

use async_trait::async_trait;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use serde::Deserialize;
use tidegate::config::{ConfiguredSource, PathConfig, Registry};
use tidegate::event::{Cursor, Event, Signal};
use tidegate::source::{Ack, Intake, Source, SourceError, SourceErrorKind};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;

#[derive(Deserialize)]
struct Keys {
    socket: PathConfig,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_source("feed", |section| {
        let Keys { socket } = section.parse()?;
        Ok(ConfiguredSource::new(Feed { name: section.name().to_owned(), socket: socket.into() }))
    })
}

struct Feed {
    name: String,
    socket: PathBuf,
}

#[derive(Deserialize)]
struct Line {
    number: u64,
    events: Vec<Event>,
}

#[async_trait]
impl Source for Feed {
    fn name(&self) -> &str {
        &self.name
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let connected = UnixStream::connect(&self.socket).await;
        let (read, mut write) = connected.map_err(|error| unreachable_feed("connecting", error))?.into_split();
        let from = from.as_ref().map_or("0", Cursor::as_str);
        let greeted = write.write_all(format!("from {from}\n").as_bytes()).await;
        greeted.map_err(|error| unreachable_feed("greeting", error))?;
        let (acknowledge, acknowledged) = mpsc::unbounded_channel();
        tokio::spawn(send(write, acknowledged));
        let lines = BufReader::new(read).lines();
        Ok(stream::try_unfold((lines, acknowledge), |(mut lines, acknowledge)| async move {
            Ok(next(&mut lines, &acknowledge).await?.map(|intake| (intake, (lines, acknowledge))))
        })
        .boxed())
    }
}

/// Reads the next line. Sends its number to `acknowledge` once the router has stored the events.
async fn next(
    lines: &mut Lines<BufReader<OwnedReadHalf>>,
    acknowledge: &mpsc::UnboundedSender<u64>,
) -> Result<Option<Intake>, SourceError> {
    let line = lines.next_line().await.map_err(|error| unreachable_feed("reading", error))?;
    let Some(line) = line else { return Ok(None) };
    let Line { number, events } = serde_json::from_str(&line)
        .map_err(|error| SourceError::new(SourceErrorKind::Malformed, "reading a line").with_source(error))?;
    let (ack, stored) = Ack::new();
    let acknowledge = acknowledge.clone();
    tokio::spawn(async move {
        if stored.await.is_ok() {
            let _ = acknowledge.send(number); // the test may have ended
        }
    });
    let signals = events.into_iter().map(Signal::from).collect();
    Ok(Some(Intake::new(signals).with_cursor(Cursor::new(number.to_string())).with_ack(ack)))
}

/// Sends the acknowledged numbers to the test.
async fn send(mut write: OwnedWriteHalf, mut numbers: mpsc::UnboundedReceiver<u64>) {
    while let Some(number) = numbers.recv().await {
        if write.write_all(format!("{number}\n").as_bytes()).await.is_err() {
            break;
        }
    }
}

fn unreachable_feed(context: &str, error: std::io::Error) -> SourceError {
    SourceError::new(SourceErrorKind::Unreachable, context).with_source(error)
}
