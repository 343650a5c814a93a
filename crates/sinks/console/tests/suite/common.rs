//! Events, and screens in memory.

use std::io::{self, ErrorKind, Write};
use std::sync::{Arc, Mutex, MutexGuard};

use futures::executor::block_on;
use tidegate_event::{EpisodeId, Event, Facts, IssueEvent, IssueKey, IssueState, Reading, Resource, Severity};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Receipt, Sink};
use tidegate_sink_console::{Console, Output, Screen};
use tidegate_testkit::sample;

pub(crate) fn node() -> Resource {
    Resource::new().with_cluster("orders").with_node("10.0.0.1:2113")
}

pub(crate) fn issue() -> IssueEvent {
    IssueEvent {
        key: IssueKey::new("disk-usage", node().with_part("/var")),
        episode: EpisodeId::new(sample::at(), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]),
        sequence: 1,
        state: IssueState::Open,
        severity: Severity::Warning,
        summary: "Disk over 80 % full at /var on node 10.0.0.1:2113 of cluster orders".to_owned(),
        cause: "412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %) at /var on node 10.0.0.1:2113 of cluster orders."
            .to_owned(),
        remedy: "Remove data, run a scavenge, or move to a larger disk.".into(),
        evidence: vec![
            Reading::new("tidegate.disk_usage", 0.8246, "1").with_limit(0.8),
            Reading::new("system.filesystem.used", 442_703_754_854.4, "By"),
            Reading::new("system.filesystem.size", 536_870_912_000.0, "By"),
        ],
        stale: false,
        opened_at: sample::at(),
        at: sample::at(),
        facts: Facts::default(),
    }
}

pub(crate) fn delivery(id: usize, event: impl Into<Event>) -> Delivery {
    Delivery::new(DeliveryId::new("console", &id.to_string()), Arc::new(event.into()))
}

pub(crate) fn deliveries(events: impl IntoIterator<Item = Event>) -> Vec<Delivery> {
    events.into_iter().enumerate().map(|(id, event)| delivery(id, event)).collect()
}

/// A delivery about an issue or notification that was printed before.
pub(crate) fn update(delivery: Delivery) -> Delivery {
    delivery.with_prior(Receipt::new(&true).expect("JSON"))
}

pub(crate) fn deliver(console: &Console, batch: &[Delivery]) -> Vec<Outcome> {
    block_on(console.deliver(batch)).expect("outcomes")
}

/// A writer that keeps its text, and can fail after a number of bytes. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Memory(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    text: Vec<u8>,
    limit: Option<(usize, ErrorKind)>,
}

impl Memory {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("not poisoned")
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.inner().text.clone()).expect("UTF-8")
    }

    /// Blocks all writes during `work`.
    pub(crate) fn while_locked(&self, work: impl FnOnce()) {
        let _locked = self.inner();
        work();
    }

    /// Fails with `kind` after this number of bytes.
    pub(crate) fn fail_after(&self, bytes: usize, kind: ErrorKind) {
        self.inner().limit = Some((bytes, kind));
    }

    pub(crate) fn recover(&self) {
        self.inner().limit = None;
    }
}

impl Write for Memory {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut inner = self.inner();
        let written = match &mut inner.limit {
            None => bytes.len(),
            Some((0, kind)) => return Err((*kind).into()),
            Some((limit, _)) => {
                let written = bytes.len().min(*limit);
                *limit -= written;
                written
            }
        };
        inner.text.extend_from_slice(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A screen that is not a terminal. Its messages are discarded.
pub(crate) fn screen() -> (Screen, Memory) {
    let memory = Memory::default();
    let screen = Screen::new(Output::new("memory", memory.clone()), Output::nowhere()).expect("a thread");
    (screen, memory)
}

/// A terminal that shows events and messages.
pub(crate) fn terminal(columns: usize) -> (Screen, Memory) {
    let memory = Memory::default();
    let output = |name: &str| Output::new(name, memory.clone()).with_terminal(move || columns);
    let screen = Screen::new(output("events"), output("messages")).expect("a thread");
    (screen, memory)
}
