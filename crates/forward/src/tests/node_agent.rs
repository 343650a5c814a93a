//! The reporter and the sink of a node agent.

use super::*;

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
        let body =
            serde_json::to_vec(&Batch { sent_at, clusters: [].into(), items, ahead: Some(Vec::new()) }).expect("JSON");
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
