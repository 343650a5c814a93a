mod machines;
mod node_agent;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt as _;
use futures::stream::{self, BoxStream, StreamExt as _};
use serde_json::json;
use tidegate_base::{Clock as _, ManualClock, Secret};
use tidegate_event::internal::{NodeAgent, is_only_for_detectors};
use tidegate_event::{Cursor, Event, LogRecord, Resource, Sample, Signal};
use tidegate_http::{Transport, TransportError};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Sink, SinkErrorKind};
use tidegate_source::{Intake, Source, SourceError, SourceErrorKind};

use crate::nodes::{MAX_NODES, MISSING, MISSING_REASON};
use crate::positions::MAX_POSITIONS;
use crate::wire::{Batch, Item, Pulse};
use crate::{Agents, Forwarder, NodeReporter, SubmitError};

type Intakes = BoxStream<'static, Result<Intake, SourceError>>;

const SECOND: Duration = Duration::from_secs(1);

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

fn events(signals: Vec<Signal>) -> Vec<Event> {
    signals
        .into_iter()
        .filter_map(|signal| if let Signal::Event(event) = signal { Some(event) } else { None })
        .collect()
}

/// The source with the part of a router that saves its cursor.
struct Central {
    clock: ManualClock,
    agents: Agents,
    intakes: Intakes,
    cursor: Option<Cursor>,
}

impl Central {
    async fn start(agents: Agents) -> Self {
        let (clock, intakes) = (ManualClock::new(), stream::empty().boxed());
        let mut central = Self { clock, agents: agents.clone(), intakes, cursor: None };
        central.restart(agents).await;
        central
    }

    /// Returns the signals of the start.
    async fn restart(&mut self, agents: Agents) -> Vec<Signal> {
        self.agents = agents.with_clock(self.clock.clone());
        self.intakes = self.agents.open(self.cursor.clone()).await.expect("opened");
        self.save().await
    }

    async fn save(&mut self) -> Vec<Signal> {
        loop {
            let intake = self.intakes.next().await.expect("endless").expect("an intake");
            if intake.cursor.is_some() {
                self.cursor = intake.cursor;
                intake.ack.complete();
                return intake.signals;
            }
        }
    }

    fn body(&self, log: u64, first: u64, events: Vec<Event>) -> Vec<u8> {
        let items = events.into_iter().zip(first..).map(|(event, at)| Item { position: Some((log, at)), event });
        serde_json::to_vec(&Batch {
            sent_at: self.clock.now(),
            clusters: [].into(),
            items: items.collect(),
            ahead: Some(Vec::new()),
        })
        .expect("JSON")
    }

    async fn send(&mut self, log: u64, first: u64, events: Vec<Event>) -> Vec<Signal> {
        let (agents, body) = (self.agents.clone(), self.body(log, first, events));
        let (result, signals) = tokio::join!(agents.submit(&body), self.save());
        assert_eq!(result, Ok(()));
        signals
    }

    /// Returns the nodes that are not measured, each with its reason.
    async fn missing(&mut self) -> Vec<String> {
        let tick = self.intakes.next().await.expect("endless").expect("an intake");
        let (mut missing, mut reason) = (Vec::new(), String::new());
        for event in events(tick.signals) {
            let Event::Metric(sample) = event else { panic!("not a sample") };
            if *sample.name == *MISSING_REASON {
                reason = sample.labels.value("reason").expect("a reason").to_string();
            } else if *sample.name == *MISSING && sample.value() > 0.0 {
                missing.push(format!("{}: {reason}", sample.resource.node.expect("a node")));
            }
        }
        missing
    }

    fn line(&self, message: &str) -> Event {
        LogRecord::new(node("a"), message, self.clock.now()).into()
    }

    fn pulse(&self, name: &str, interval: Option<Duration>) -> Event {
        self.pulse_of(node(name), interval)
    }

    fn pulse_of(&self, node: Resource, interval: Option<Duration>) -> Event {
        let pod = node.node.as_ref().filter(|name| !name.starts_with("vm")).map(|name| format!("shop/agent-{name}"));
        let pulse =
            Pulse { node, at: self.clock.now(), period: 10 * SECOND, interval, problem: None, pod, volumes: None };
        events(pulse.into_signal().into_iter().collect()).remove(0)
    }
}

fn agents() -> Agents {
    Agents::new("agents")
}

#[tokio::test(start_paused = true)]
async fn repeated_lines_count_once_also_after_a_restart() {
    let mut central = Central::start(agents()).await;
    let [a, b, c] = ["a", "b", "c"].map(|message| central.line(message));
    assert_eq!(central.send(1, 0, vec![a.clone(), b.clone()]).await.len(), 2);
    assert_eq!(central.send(1, 0, vec![a.clone(), b.clone()]).await, []);
    central.restart(agents()).await;
    assert_eq!(events(central.send(1, 1, vec![b, c.clone()]).await), [c]);
    assert_eq!(central.send(2, 0, vec![a]).await.len(), 1, "a new state folder");
}

#[tokio::test(start_paused = true)]
async fn a_restored_state_folder_starts_anew() {
    let mut central = Central::start(agents()).await;
    let before = vec![central.pulse("a", None), central.line("a"), central.line("b")];
    central.send(1, 0, before.clone()).await;
    assert_eq!(central.send(1, 0, before).await, []);
    central.clock.advance(SECOND);
    let (line, pulse) = (central.line("new"), central.pulse("a", None));
    assert_eq!(events(central.send(1, 1, vec![line.clone(), pulse]).await), [line]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_the_state_on_another_node_has_its_own_position() {
    let mut central = Central::start(agents()).await;
    let (original, now) = (vec![central.line("a"); 5], central.clock.now());
    central.send(1, 0, original.clone()).await;
    for copy in [node("b"), node("a").with_cluster("staging")] {
        let line = Event::from(LogRecord::new(copy, "b", now));
        // The copy also has a line that the original had not sent yet.
        let batch = vec![original[1].clone(), line.clone()];
        assert_eq!(events(central.send(1, 1, batch.clone()).await), [line]);
        assert_eq!(central.send(1, 1, batch).await, []);
    }
    central.send(1, 100, vec![LogRecord::new(node("b"), "ahead", now).into()]).await;
    assert_eq!(central.send(1, 5, original).await.len(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_position_of_version_0_1_5_counts_for_each_node_of_its_log() {
    let mut central = Central::start(agents()).await;
    let saved = json!({ "positions": { "7": { "next": 3, "pulse": 0, "seen": 0 } }, "nodes": [] });
    central.cursor = Some(Cursor::new(saved.to_string()));
    central.restart(agents()).await;
    let renamed = |message| Event::from(LogRecord::new(node("b"), message, central.clock.now()));
    let batch = vec![central.line("old"), renamed("old too"), renamed("new"), central.line("new too")];
    assert_eq!(central.send(7, 1, batch[..1].to_vec()).await, []);
    assert_eq!(events(central.send(7, 1, batch.clone()).await), batch[2..]);
    assert_eq!(central.send(7, 1, batch).await, []);
    let copy = LogRecord::new(node("c"), "of a later copy", central.clock.now());
    assert_eq!(central.send(7, 1, vec![copy.into()]).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_name_that_is_too_long_drops_only_its_event() {
    let mut central = Central::start(agents()).await;
    let line = |resource| Event::from(LogRecord::new(resource, "a", central.clock.now()));
    let (longest, too_long) = ("x".repeat(255), "é".repeat(128));
    let batch = [node(&too_long), node("a").with_cluster(too_long), node(&longest).with_cluster(longest)].map(line);
    assert_eq!(events(central.send(1, 0, batch.to_vec()).await), batch[2..]);
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_confirmed_only_after_its_save() {
    let mut central = Central::start(agents()).await;
    central.missing().await;
    let body = central.body(1, 0, vec![central.line("a")]);
    for _ in ["the first copy", "the repeated one"] {
        let mut submitted = Box::pin(central.agents.submit(&body));
        assert_eq!((&mut submitted).now_or_never(), None);
        let intake = central.intakes.next().await;
        assert_eq!((&mut submitted).now_or_never(), None);
        drop(intake);
        assert_eq!(submitted.await, Err(SubmitError::Stopped));
    }
}

#[tokio::test(start_paused = true)]
async fn old_lines_count_but_old_samples_and_pulses_do_not() {
    let mut central = Central::start(agents()).await;
    let load = |at| Event::from(Sample::new("system.load.1m", node("a"), 9.0, "1", at).expect("finite"));
    let (line, old, pulse) = (central.line("a"), load(central.clock.now()), central.pulse("a", None));
    let current = load(central.clock.advance(31 * SECOND));
    let signals = central.send(1, 0, vec![line.clone(), old, pulse, current.clone()]).await;
    assert_eq!(events(signals), [line, current]);
    assert_eq!(central.missing().await, ["a: the agent has never sent current data"]);
}

#[tokio::test(start_paused = true)]
async fn samples_follow_a_central_clock_that_was_set_back() {
    let mut central = Central::start(agents()).await;
    central.clock.set_system_back(Duration::from_hours(2));
    let load = |at| Event::from(Sample::new("system.load.1m", node("a"), 9.0, "1", at).expect("finite"));
    let (sent, corrected) = (load(central.clock.now()), load(central.clock.system_time()));
    assert_eq!(events(central.send(1, 0, vec![sent]).await), [corrected]);
}

#[tokio::test(start_paused = true)]
async fn silent_nodes_are_missing_across_restarts_until_they_are_removed() {
    let mut central = Central::start(agents().with_nodes([node("listed")])).await;
    central.send(1, 0, vec![central.pulse("a", None)]).await;
    central.clock.advance(32 * SECOND);
    assert_eq!(central.missing().await, ["listed: the agent has never sent current data"]);

    central.clock.advance(SECOND);
    assert_eq!(central.restart(agents()).await, [], "an older file removes no node");
    assert_eq!(central.missing().await.len(), 2);
    let closed = central.restart(agents().with_removed([node("listed")])).await;
    assert!(
        matches!(&*closed, [Signal::Retired { resource, .. }, Signal::Restored { .. }] if *resource == node("listed"))
    );
    let missing = central.missing().await;
    assert!(
        matches!(&*missing, [one] if one.starts_with("a: the agent has sent no current data since")),
        "{missing:?}"
    );

    assert_eq!(central.restart(agents().with_removed([node("a")])).await.len(), 2);
    assert!(central.missing().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_node_without_usable_measurements_is_missing() {
    let mut central = Central::start(agents().with_nodes(["a", "b", "c"].map(node))).await;
    let pulses = [("a", None), ("b", Some(60 * SECOND)), ("c", Some(10 * SECOND))];
    central.send(1, 0, pulses.map(|(name, interval)| central.pulse(name, interval)).into()).await;
    let expected = [
        "a: the node is in `nodes`, but its agent has no source `host`",
        "b: the agent measures every 1 min, but `interval` of the source `agents` is 10 s",
    ];
    assert_eq!(central.missing().await, expected);
}

#[tokio::test(start_paused = true)]
async fn senders_and_nodes_are_bounded() {
    let mut central = Central::start(agents()).await;
    for round in 0..4 {
        let item = |log: u64| Item { position: Some((log, 0)), event: central.pulse(&log.to_string(), None) };
        let items = (round * 600..(round + 1) * 600).map(item).collect();
        let body = serde_json::to_vec(&Batch {
            sent_at: central.clock.now(),
            clusters: [].into(),
            items,
            ahead: Some(Vec::new()),
        })
        .expect("JSON");
        let agents = central.agents.clone();
        assert_eq!(tokio::join!(agents.submit(&body), central.save()).0, Ok(()));
    }
    let cursor = central.cursor.expect("saved");
    assert_eq!(cursor.as_str().matches("next").count(), MAX_POSITIONS);
    assert_eq!(cursor.as_str().matches("is_listed").count(), MAX_NODES);
}

#[tokio::test(start_paused = true)]
async fn only_lines_and_samples_are_accepted() {
    let central = Central::start(agents()).await;
    let at = "2026-01-01T00:00:00Z";
    let event = json!({ "type": "notification", "id": "1", "revision": 0, "kind": "a", "severity": "info", "message": "a", "resource": {}, "at": at });
    let notification = json!({ "sent_at": at, "items": [{ "event": event }] }).to_string().into_bytes();
    let many = central.body(1, 0, vec![central.line("a"); 1001]);
    for (body, expected) in [(notification, "valid: log, metric"), (many, "maximum is 1000"), (vec![], "invalid batch")]
    {
        let error = central.agents.submit(&body).await.expect_err("invalid");
        assert!(error.to_string().contains(expected), "{error}");
    }
}
