//! The other end of the source `feed`: sends events to the program, and again to the next process until one acknowledges
//! them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::json;
use tidegate::base::{Clock as _, SystemClock};
use tidegate::event::{Event, LogRecord, Notification, Resource, Sample};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::common::TIME_LIMIT;
use crate::common::site::Site;

/// A small bulk log, and an issue as soon as a volume is more than 80 % full.
const CONFIG: &str = "\
    bulk_size = \"1MiB\"\n[[source]]\ntype = \"feed\"\nsocket = \"feed.sock\"\n\
    [detector.disk-usage]\nopen = { above = 0.8, for = \"0\" }\nclose = { for = \"0\" }\n\
    stale_after = \"1h\"\n";

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Feed {
    shared: Arc<Mutex<Shared>>,
}

#[derive(Default)]
struct Shared {
    /// Events that are not acknowledged, by the number of their last transmission.
    pending: BTreeMap<u64, (Vec<Event>, oneshot::Sender<()>)>,
    last_sent: u64,
    last_acknowledged: u64,
    /// The connection to the current process.
    connection: Option<mpsc::UnboundedSender<String>>,
    /// Cursors that are too old or too new.
    wrong_cursors: Vec<String>,
}

impl Feed {
    /// Creates a site whose program reads from this feed.
    pub(crate) fn site(config: &str) -> (Site, Self) {
        let site = Site::new(&format!("{CONFIG}{config}"));
        let feed = Self::listen(&site.path("feed.sock"));
        (site, feed)
    }

    fn listen(socket: &Path) -> Self {
        let listener = UnixListener::bind(socket).expect("a socket");
        let shared = Arc::<Mutex<Shared>>::default();
        let serving = Arc::clone(&shared);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                serve(stream, &serving).await;
            }
        });
        Self { shared }
    }

    /// Sends events and waits until a process has acknowledged them.
    pub(crate) async fn send(&self, events: Vec<Event>) {
        let (sender, acknowledged) = oneshot::channel();
        lock(&self.shared).send(events, sender);
        timeout(TIME_LIMIT, acknowledged).await.expect("acknowledged in time").expect("served");
    }

    /// Reports the usage of a volume.
    pub(crate) async fn fill(&self, volume: &str, share: f64) {
        self.send(usage("", volume, share)).await;
    }

    /// Sends the log line `line <text>`.
    pub(crate) async fn log(&self, text: &str) {
        self.send(vec![LogRecord::new(Resource::new().with_node("n"), format!("line {text}"), now()).into()]).await;
    }

    pub(crate) async fn notify(&self, id: &str) {
        self.send(vec![notification(id)]).await;
    }

    /// Returns the cursors with which a process did not continue after the last acknowledged events.
    pub(crate) fn wrong_cursors(&self) -> Vec<String> {
        lock(&self.shared).wrong_cursors.clone()
    }
}

impl Shared {
    fn send(&mut self, events: Vec<Event>, acknowledged: oneshot::Sender<()>) {
        self.last_sent += 1;
        if let Some(connection) = &self.connection {
            // Fails if the process has ended; the next one receives the events.
            let _ = connection.send(json!({ "number": self.last_sent, "events": events }).to_string());
        }
        self.pending.insert(self.last_sent, (events, acknowledged));
    }

    /// Sends all pending events to a new process.
    fn connect(&mut self, cursor: u64, connection: mpsc::UnboundedSender<String>) {
        if !(self.last_acknowledged..=self.last_sent).contains(&cursor) {
            let range = format!("{}..={}", self.last_acknowledged, self.last_sent);
            self.wrong_cursors.push(format!("{cursor} instead of {range}"));
        }
        self.connection = Some(connection);
        for (events, acknowledged) in std::mem::take(&mut self.pending).into_values() {
            self.send(events, acknowledged);
        }
    }

    fn acknowledge(&mut self, number: u64) {
        self.last_acknowledged = self.last_acknowledged.max(number);
        if let Some((_, acknowledged)) = self.pending.remove(&number) {
            let _ = acknowledged.send(()); // the test may have stopped waiting
        }
    }
}

/// Serves one process until it ends.
async fn serve(stream: UnixStream, shared: &Mutex<Shared>) {
    let (read, mut write) = stream.into_split();
    let mut lines = BufReader::new(read).lines();
    let Ok(Some(greeting)) = lines.next_line().await else { return };
    let cursor = greeting.strip_prefix("from ").and_then(|cursor| cursor.parse().ok()).expect("a cursor");
    let (connection, mut to_send) = mpsc::unbounded_channel::<String>();
    lock(shared).connect(cursor, connection);
    let writer = tokio::spawn(async move {
        while let Some(line) = to_send.recv().await {
            if write.write_all(format!("{line}\n").as_bytes()).await.is_err() {
                break;
            }
        }
    });
    while let Ok(Some(number)) = lines.next_line().await {
        lock(shared).acknowledge(number.parse().expect("a number"));
    }
    lock(shared).connection = None;
    writer.abort();
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the time, later than all returned before: a detector ignores a second measurement of the same millisecond.
fn now() -> DateTime<Utc> {
    static LAST: Mutex<DateTime<Utc>> = Mutex::new(DateTime::UNIX_EPOCH);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    *last = SystemClock::new().now().max(*last + TimeDelta::milliseconds(1));
    *last
}

/// Returns measurements of a volume of 1,000 GB, in a cluster unless its name is empty.
pub(crate) fn usage(cluster: &str, volume: &str, share: f64) -> Vec<Event> {
    let now = now();
    let node = Resource { cluster: (!cluster.is_empty()).then(|| cluster.into()), ..Resource::new().with_node("n") };
    let sample = |name: &str, value: f64| {
        Event::from(Sample::new(name, node.clone().with_part(volume), value, "By", now).expect("finite"))
    };
    vec![sample("system.filesystem.size", 1e12), sample("system.filesystem.used", share * 1e12)]
}

/// Returns a notification whose message contains its ID.
pub(crate) fn notification(id: &str) -> Event {
    Notification::new(id, "backup", format!("backup {id} is done"), now()).into()
}
