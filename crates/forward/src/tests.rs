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
        serde_json::to_vec(&Batch { sent_at: self.clock.now(), items: items.collect() }).expect("JSON")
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
        let body = serde_json::to_vec(&Batch { sent_at: central.clock.now(), items }).expect("JSON");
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

/// Passes requests to the source, as the route does.
struct Route(Agents);

#[async_trait]
impl Transport for Route {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>, TransportError> {
        self.0.submit(request.body()).await.expect("accepted");
        Ok(http::Response::builder().status(202).body(Bytes::new()).expect("a response"))
    }
}

#[tokio::test(start_paused = true)]
async fn samples_pass_unsaved_lines_also_from_a_wrong_clock() {
    for minutes in [-10, 0, 10] {
        let mut central = Central::start(agents()).await;
        let clock = ManualClock::new();
        central.clock.advance(Duration::from_mins(10));
        clock.advance(Duration::from_mins(u64::try_from(10 + minutes).expect("not negative")));
        let load = |at| Signal::from(Sample::new("system.load.1m", node("a"), 9.0, "1", at).expect("finite"));
        let urls = vec!["https://central.example".to_owned()];
        let sink = Forwarder::new(urls, Secret::literal("t0ken"), Route(central.agents.clone())).expect("valid");
        let sink: Arc<dyn Sink> = Arc::new(sink.with_clock(clock.clone()));
        let mut reporter = NodeReporter::new([sink]).with_clock(clock.clone());
        let source = reporter.watch(Failing(load(clock.now())), node("a"), Some(10 * SECOND));
        let pulses = tokio::spawn(reporter.open(None).await.expect("opened").count());
        let (agents, body) = (central.agents.clone(), central.body(1, 0, vec![central.line("a")]));
        let lines = tokio::spawn(async move { agents.submit(&body).await });

        // No intake is acknowledged, as during an outage of the store.
        let mut unsaved = Vec::new();
        for _ in 0..3 {
            let local = source.open(None).await.expect("opened").next().await.expect("one").expect("an intake");
            let is_hidden = |event: &Event| matches!(event, Event::Metric(sample) if is_only_for_detectors(sample));
            assert!(events(local.signals).iter().all(is_hidden), "samples take no room in the batches of lines");
            let mut has_arrived = false;
            for _ in 0..10 {
                let intake = central.intakes.next().await.expect("endless").expect("an intake");
                has_arrived |= intake.signals.contains(&load(central.clock.now()));
                unsaved.push(intake);
            }
            assert!(has_arrived, "{minutes} min");
        }
        assert!(!lines.is_finished());
        lines.abort();
        pulses.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_node_is_missing_only_while_its_lines_are_far_behind() {
    let mut central = Central::start(agents()).await;
    for (seconds, is_late) in [(0, false), (92, false), (1, true)] {
        let sent_at = central.clock.advance(seconds * SECOND);
        let items = vec![Item { position: None, event: central.pulse("a", None) }];
        let body = serde_json::to_vec(&Batch { sent_at, items }).expect("JSON");
        let agents = central.agents.clone();
        let mut submitted = Box::pin(agents.submit(&body));
        while (&mut submitted).now_or_never().is_none() {
            central.intakes.next().await;
        }
        let missing = central.missing().await;
        assert_eq!(missing.len(), usize::from(is_late));
        assert!(missing.iter().all(|one| one.contains("queue for log lines has been behind")), "{missing:?}");
    }
    central.send(1, 0, vec![central.pulse("a", None)]).await;
    assert!(central.missing().await.is_empty());
}

/// Submits a signal, and then fails.
struct Failing(Signal);

#[async_trait]
impl Source for Failing {
    fn name(&self) -> &'static str {
        "tail"
    }

    async fn open(&self, _: Option<Cursor>) -> Result<Intakes, SourceError> {
        let error = SourceError::new(SourceErrorKind::Unreachable, "reading the folder");
        Ok(stream::iter([Ok(Intake::new(vec![self.0.clone()])), Err(error)]).boxed())
    }
}

#[tokio::test(start_paused = true)]
async fn gaps_and_failures_of_sources_reach_the_central_agent() {
    let mut central = Central::start(agents()).await;
    let gap = Signal::Gap { resource: node("a").with_part("logs"), why: "the file is missing".to_owned() };
    let mut reporter = NodeReporter::new([]).with_clock(central.clock.clone());
    let source = reporter.watch(Failing(gap.clone()), node("a"), None);
    let intakes = source.open(None).await.expect("opened").chain(reporter.open(None).await.expect("opened"));
    let intakes: Vec<_> = intakes.take(3).collect().await;
    let signals = intakes.into_iter().flatten().flat_map(|intake| intake.signals).collect();
    assert_eq!(central.send(1, 0, events(signals)).await, [gap]);
    assert_eq!(central.missing().await, ["a: the source tail fails: reading the folder: unreachable"]);
}

/// Responds with the port of the URL as the status, and records it.
#[derive(Default)]
struct Ports(Mutex<Vec<u16>>);

#[async_trait]
impl Transport for Ports {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>, TransportError> {
        let port = request.uri().port_u16().expect("a port");
        self.0.lock().expect("not poisoned").push(port);
        Ok(http::Response::builder().status(port).body(Bytes::new()).expect("a response"))
    }
}

#[tokio::test]
async fn the_sink_tries_the_urls_in_turn_and_keeps_events_that_no_agent_has_judged() {
    let ports = Arc::new(Ports::default());
    let sink = |statuses: &[u16]| {
        let urls = statuses.iter().map(|status| format!("https://central.example:{status}")).collect();
        Forwarder::new(urls, Secret::literal("t0ken"), Arc::clone(&ports)).expect("valid")
    };
    let line = LogRecord::new(node("a"), "a", ManualClock::new().now());
    let batch = [Delivery::new(DeliveryId::new("central", "1"), Arc::new(line.into()))];
    let working = sink(&[503, 401, 202]);
    for _ in 0..2 {
        assert!(matches!(working.deliver(&batch).await.as_deref(), Ok([Outcome::Accepted(_)])));
    }
    assert_eq!(*ports.0.lock().expect("not poisoned"), [503, 401, 202, 202]);
    assert!(matches!(sink(&[422]).deliver(&batch).await.as_deref(), Ok([Outcome::Rejected(_)])));
    for status in [200, 400, 404, 410, 413] {
        assert_eq!(sink(&[status]).deliver(&batch).await.expect_err("failed").kind(), SinkErrorKind::Misconfigured);
    }
    assert_eq!(sink(&[503, 401]).deliver(&batch).await.expect_err("failed").kind(), SinkErrorKind::Unavailable);
}

/// Each node reports during a range of minutes. Returns those that are missing after four hours.
async fn missing_after(agents: Agents, nodes: &[(&str, std::ops::Range<u64>)]) -> Vec<String> {
    let mut central = Central::start(agents).await;
    central.missing().await;
    for minute in 0..240 {
        central.clock.advance(60 * SECOND);
        let reporting = nodes.iter().filter(|(_, minutes)| minutes.contains(&minute));
        let pulses = reporting.map(|(name, _)| central.pulse(name, Some(10 * SECOND)));
        let events = pulses.chain([central.line("a")]).collect();
        central.send(1, 10 * minute, events).await;
        central.missing().await;
    }
    central.missing().await.iter().filter_map(|line| Some(line.split_once(": ")?.0.to_owned())).collect()
}

#[tokio::test(start_paused = true)]
async fn new_machine_replaces_one_that_has_fallen_silent() {
    for (nodes, missing) in [
        (&[("old", 0..5), ("new", 30..240)][..], &[][..]),
        (&[("old", 0..100), ("new", 90..240)], &[]),
        (&[("old", 0..30), ("second-upgrade", 25..240)], &[]),
        (&[("old", 0..30), ("installed-with-it", 1..240)], &["old"]),
        (&[("old", 0..200), ("added-long-before", 90..240)], &["old"]),
        (&[("a", 0..5), ("b", 0..5), ("new", 30..240)], &["b"]),
        (&[("vm1", 0..5), ("vm2", 30..240)], &["vm1"]),
        (&[("db1:2113", 0..5), ("db2:2113", 30..240)], &["db1:2113"]),
    ] {
        assert_eq!(missing_after(agents(), nodes).await, missing, "{nodes:?}");
    }
    assert_eq!(missing_after(agents().with_nodes([node("old")]), &[("old", 0..5), ("new", 30..240)]).await, ["old"]);
}

/// Each agent reports the node `m` under a cluster during a range of minutes. An agent has a log, and a first position in it.
/// Returns the clusters in which the node is silent after ten minutes.
async fn silent_clusters(agents: Agents, reports: &[(&str, (u64, u64), std::ops::Range<u64>)]) -> Vec<String> {
    let mut central = Central::start(agents.clone()).await;
    for minute in 0..10 {
        central.clock.advance(60 * SECOND);
        for (number, (cluster, (log, first), minutes)) in (0..).zip(reports) {
            if minutes.contains(&minute) {
                let pulse = central.pulse_of(node("m").with_cluster(*cluster), Some(10 * SECOND));
                central.send(*log, first + 10 * minute + number, vec![pulse]).await;
            }
        }
        central.restart(agents.clone()).await;
        central.missing().await;
    }
    let silent = central.agents.reports().into_iter().filter(|report| report.problem.is_some());
    silent.map(|report| report.node.cluster.expect("a cluster").to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn former_name_ends_only_if_the_same_agent_reports_another_cluster() {
    let (agent, other, copy_ahead, copy_behind) = ((1, 500), (2, 900), (1, 900), (1, 0));
    for (reports, silent) in [
        (&[("orders", agent, 0..3), ("new", agent, 3..10)][..], &[][..]),
        (&[("orders", agent, 0..5), ("new", agent, 3..10)], &[]),
        (&[("orders", agent, 0..3), ("new", agent, 3..6)], &["new"]),
        (&[("orders", agent, 0..3), ("new", agent, 0..3)], &["new", "orders"]),
        (&[("orders", agent, 0..3), ("new", other, 3..10)], &["orders"]),
        (&[("orders", agent, 0..5), ("new", copy_ahead, 3..10)], &["orders"]),
        (&[("orders", agent, 0..5), ("new", copy_behind, 3..10)], &["orders"]),
    ] {
        assert_eq!(silent_clusters(agents(), reports).await, silent, "{reports:?}");
    }
    let renamed = [("orders", agent, 0..3), ("new", agent, 3..10)];
    assert_eq!(silent_clusters(agents().with_nodes([node("m")]), &renamed).await, ["orders"]);
}

#[tokio::test(start_paused = true)]
async fn pod_of_each_agent_is_known_after_a_restart() {
    let mut central = Central::start(agents()).await;
    central.send(1, 0, vec![central.pulse("a", None), central.pulse("vm", None)]).await;
    central.restart(agents()).await;
    let tick = central.intakes.next().await.expect("endless").expect("an intake");
    let pod = |event| if let Event::Metric(sample) = event { sample.payload::<NodeAgent>().cloned() } else { None };
    let pods: Vec<_> = events(tick.signals).into_iter().filter_map(pod).map(|agent| agent.pod).collect();
    assert_eq!(pods, [Some("shop/agent-a".into()), None]);
}

#[tokio::test(start_paused = true)]
async fn rename_and_its_rollback_close_nothing_of_a_database_node_or_a_dead_machine() {
    let polling = || agents().with_monitored(vec![Resource::new().with_cluster("orders")]);
    for (name, agents, ended) in [
        ("m", polling(), &["orders", "typo"][..]),
        ("vm", polling(), &["orders", "typo"]),
        ("listed", polling().with_nodes([node("listed")]), &["typo"]),
        ("db:2113", polling(), &["typo"]),
        ("db:2113", agents(), &[]),
    ] {
        let mut central = Central::start(agents).await;
        central.send(2, 0, vec![central.pulse("dead", None)]).await;
        let mut retired = Vec::new();
        for minute in 0..12 {
            let cluster = if (3..6).contains(&minute) { "typo" } else { "orders" };
            central.send(1, minute, vec![central.pulse_of(node(name).with_cluster(cluster), None)]).await;
            let tick = central.intakes.next().await.expect("endless").expect("an intake");
            retired.extend(tick.signals.into_iter().filter_map(|signal| match signal {
                Signal::Retired { resource, .. } => Some(resource),
                _ => None,
            }));
            central.clock.advance(60 * SECOND);
        }
        let expected: Vec<_> = ended.iter().map(|cluster| node(name).with_cluster(*cluster)).collect();
        assert_eq!(retired, expected, "{name}");
    }
}
