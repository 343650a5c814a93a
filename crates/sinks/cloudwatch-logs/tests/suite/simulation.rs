//! Log lines through a router, in simulated time, to a service that fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chrono::TimeDelta;
use http::Request;
use tidegate_base::{Clock, Random};
use tidegate_event::LogRecord;
use tidegate_harness::extent::seeds;
use tidegate_router::Health;
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_cloudwatch_logs::CloudWatchLogs;
use tidegate_testkit::TokioClock;
use tidegate_testkit::model::LogsService;
use tidegate_testkit::sample;
use tokio::time::{Instant, sleep};

use crate::common::{GROUP, KEY, SECRET, is_accepted, messages, node, response, sink_for};
use tidegate_aws_harness::client::{MockClient, connection};
use tidegate_aws_harness::service::{Reply, Simulation, assert_delays};

const LINES: usize = 2_000;
const NODES: usize = 10;

fn start(reply: impl FnMut(usize, &Request<Bytes>) -> Reply + Send + 'static) -> Simulation<LogsService> {
    Simulation::new(|clock| LogsService::new(KEY, SECRET).with_clock(clock), sink_for, reply)
}

/// Publishes 160 lines a second. Those in `old` are three weeks old.
async fn publish(simulation: &Simulation<LogsService>, lines: usize, old: &[usize]) {
    for first in (0..lines).step_by(160) {
        let now = simulation.clock.now();
        let lines = (first..(first + 160).min(lines)).map(|number| {
            let at = if old.contains(&number) { now - TimeDelta::weeks(3) } else { now };
            LogRecord::new(node(number % NODES), format!("line {number}"), at)
        });
        simulation.handle.publish(lines).await.expect("published");
        sleep(Duration::from_secs(1)).await;
    }
}

/// Returns the numbers of the stored lines by stream.
fn stored(mock: &LogsService) -> BTreeMap<String, Vec<usize>> {
    let number =
        |message: String| message.strip_prefix("line ").and_then(|number| number.parse().ok()).expect("a line");
    let numbers = |stream: &str| messages(mock, stream).into_iter().map(number).collect();
    mock.streams().into_iter().map(|stream| (stream.name.clone(), numbers(&stream.name))).collect()
}

fn assert_once_in_order(stored: &BTreeMap<String, Vec<usize>>, expected: usize, seed: u64) {
    assert_eq!(stored.len(), NODES, "seed {seed}");
    let distinct: BTreeSet<usize> = stored.values().flatten().copied().collect();
    let count: usize = stored.values().map(Vec::len).sum();
    assert_eq!((distinct.len(), count), (expected, expected), "seed {seed}: lines are missing or stored twice");
    for (name, numbers) in stored {
        assert!(numbers.is_sorted(), "seed {seed}: {name} is not in order: {numbers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn stores_each_line_once_in_order_except_old_ones() {
    let simulation = start(|_, _| Reply::Normal);
    publish(&simulation, LINES, &[5, 800, 1_999]).await;
    let (mock, calls, dead_letters) = simulation.finish().await;
    assert_eq!(dead_letters, 3);
    let stored = stored(&mock);
    assert_once_in_order(&stored, LINES - 3, 0);
    assert!(stored.values().flatten().all(|number| ![5, 800, 1_999].contains(number)));
    // One request per node and second for 13 s, and those that create streams.
    assert!(calls.len() < 15 * NODES + 3 * NODES, "{} requests", calls.len());
}

#[tokio::test(start_paused = true)]
async fn throttling_delays_requests_without_loss_or_disorder() {
    for seed in seeds(1, 2) {
        let mut random = Random::seeded(seed);
        let simulation = start(move |_, _| match random.below(4) {
            0 => Reply::Throttled(None),
            1 => Reply::Throttled(Some(Duration::from_millis(500 + random.below(20_000)))),
            _ => Reply::Normal,
        });
        publish(&simulation, LINES, &[]).await;
        let (mock, calls, dead_letters) = simulation.finish().await;
        assert_once_in_order(&stored(&mock), LINES, seed);
        assert_eq!(dead_letters, 0, "seed {seed}");
        let throttled = calls.iter().filter(|call| matches!(call.reply, Reply::Throttled(_))).count();
        assert!(throttled * 5 > calls.len() * 2, "seed {seed}: {throttled} of {}", calls.len());
        assert_delays(&calls, seed);
    }
}

#[tokio::test(start_paused = true)]
async fn throttling_without_a_delay_makes_the_gaps_grow() {
    const THROTTLED: usize = 14;
    let simulation = start(|number, _| if number < THROTTLED { Reply::Throttled(None) } else { Reply::Normal });
    publish(&simulation, 60, &[]).await;
    let (mock, calls, _) = simulation.finish().await;
    assert_eq!(stored(&mock).values().map(Vec::len).sum::<usize>(), 60);
    let gaps = calls[..THROTTLED].windows(2).map(|pair| pair[1].at - pair[0].at);
    // Requests of one delivery run in parallel, and a response takes 20 ms.
    let gaps: Vec<Duration> = gaps.filter(|gap| *gap > Duration::from_millis(25)).collect();
    let sum = |gaps: &[Duration]| gaps.iter().sum::<Duration>();
    let third = gaps.len() / 3;
    assert!(third > 1 && sum(&gaps[..third]) * 4 < sum(&gaps[third..2 * third]), "{gaps:?}");
}

#[tokio::test(start_paused = true)]
async fn failures_lose_no_lines_and_duplicates_are_identical() {
    for seed in seeds(1, 2) {
        let mut random = Random::seeded(seed);
        let simulation = start(move |_, _| match random.below(10) {
            0 => Reply::Unavailable,
            1 => Reply::Lost,
            _ => Reply::Normal,
        });
        publish(&simulation, LINES, &[]).await;
        let (mock, calls, dead_letters) = simulation.finish().await;
        let distinct: BTreeSet<usize> = stored(&mock).into_values().flatten().collect();
        assert_eq!((distinct.len(), dead_letters), (LINES, 0), "seed {seed}");
        let events = mock.streams().into_iter().flat_map(|stream| stream.events);
        let distinct: BTreeSet<String> = events.map(|event| event.message).collect();
        assert_eq!(distinct.len(), LINES, "seed {seed}: duplicates differ");
        assert!(calls.iter().any(|call| call.reply == Reply::Lost));
    }
}

fn is_put(request: &Request<Bytes>) -> bool {
    request.headers()["x-amz-target"].to_str().is_ok_and(|target| target.ends_with("PutLogEvents"))
}

#[tokio::test(start_paused = true)]
async fn invalid_lines_become_dead_letters_and_delay_nothing() {
    let simulation = start(move |_, request| {
        let body = String::from_utf8_lossy(request.body());
        let invalid = (123..LINES).step_by(400).any(|number| body.contains(&format!("line {number}\\")));
        if is_put(request) && invalid { Reply::Refused(None) } else { Reply::Normal }
    });
    publish(&simulation, LINES, &[]).await;
    sleep(Duration::from_mins(1)).await;
    assert_eq!(simulation.health().await, Health::Working);
    let (mock, _, dead_letters) = simulation.finish().await;
    assert_eq!(dead_letters, 5);
    assert_once_in_order(&stored(&mock), LINES - 5, 0);
}

#[tokio::test(start_paused = true)]
async fn pauses_without_loss_while_the_service_refuses_everything() {
    let start_time = Instant::now();
    let simulation = start(move |_, request| {
        let refuses = is_put(request) && start_time.elapsed() < Duration::from_mins(8);
        if refuses { Reply::Refused(None) } else { Reply::Normal }
    });
    publish(&simulation, 1_000, &[]).await;
    let mut pauses = BTreeSet::new();
    for _ in 0..5 {
        sleep(Duration::from_mins(1)).await;
        let health = simulation.health().await;
        let Health::Paused { since, why } = health else { panic!("{health:?}") };
        assert!(why.contains("refuses all events") && why.contains("InvalidParameterException"), "{why}");
        pauses.insert(since);
    }
    assert_eq!(pauses.len(), 1);
    let refused = simulation.calls.lock().expect("no panic").iter().filter(|call| call.reply != Reply::Normal).count();
    assert!(refused < 8 * 130, "{refused} requests");
    let (mock, _, dead_letters) = simulation.finish().await;
    assert_eq!(dead_letters, 0);
    assert_once_in_order(&stored(&mock), 1_000, 0);
}

#[tokio::test(start_paused = true)]
async fn long_deliveries_end_after_a_minute() {
    let (clock, start) = (TokioClock::new(), Instant::now());
    let client = MockClient::new(|_| Some(response(200, "{}"))).with_delay(Duration::from_secs(10));
    let connection = connection(clock).with_http_client(client).build().expect("a connection");
    let sink = CloudWatchLogs::builder(connection, GROUP).with_streams(1).build().expect("a sink");
    let lines = (0..NODES).map(|number| LogRecord::new(node(number), "line", clock.now()));
    let outcomes = sink.deliver(&lines.map(sample::delivery).collect::<Vec<_>>()).await.expect("outcomes");
    assert!(start.elapsed() <= Duration::from_secs(71), "{:?}", start.elapsed());
    let accepted = outcomes.iter().filter(|outcome| is_accepted(outcome)).count();
    let untouched = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Untouched)).count();
    assert_eq!((accepted, untouched), (7, 3), "{:?}", outcomes[0]);
}

#[tokio::test(start_paused = true)]
async fn no_line_overtakes_a_failed_request_of_its_stream() {
    let mut random = Random::seeded(1);
    let simulation = start(move |_, _| if random.below(4) == 0 { Reply::Unavailable } else { Reply::Normal });
    publish(&simulation, LINES, &[]).await;
    assert_once_in_order(&stored(&simulation.finish().await.0), LINES, 1);
}

/// Returns one line for each of 300 nodes.
fn fleet(clock: TokioClock) -> Vec<Delivery> {
    (0..300).map(|number| sample::delivery(LogRecord::new(node(number), "line", clock.now()))).collect()
}

#[tokio::test(start_paused = true)]
async fn a_fleet_takes_few_round_trips_although_some_requests_are_throttled() {
    let clock = TokioClock::new();
    let requests = AtomicUsize::new(1);
    let client = MockClient::new(move |_| {
        let is_throttled = requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(100);
        Some(if is_throttled { LogsService::throttled(None) } else { response(200, "{}") })
    });
    let connection = connection(clock).with_http_client(client.with_delay(Duration::from_secs(1)));
    let sink = CloudWatchLogs::builder(connection.build().expect("a connection"), GROUP)
        .with_streams(128)
        .build()
        .expect("a sink");
    for round_trips in [9, 4] {
        let start = Instant::now();
        let outcomes = sink.deliver(&fleet(clock)).await.expect("outcomes");
        assert_eq!(outcomes.iter().filter(|outcome| is_accepted(outcome)).count(), 297);
        assert!(start.elapsed().as_secs() <= round_trips, "{:?}", start.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn new_streams_are_created_in_parallel_within_the_quota() {
    let (clock, start) = (TokioClock::new(), Instant::now());
    let mock = LogsService::new(KEY, SECRET).with_clock(clock).with_group(GROUP);
    let (sender, creations) = std::sync::mpsc::channel();
    let client = MockClient::new(move |request| {
        if !is_put(request) {
            sender.send(start.elapsed()).expect("a receiver");
        }
        Reply::Normal.respond(&mock, request)
    });
    let connection = connection(clock).with_http_client(client.with_delay(Duration::from_millis(100)));
    let outcomes = sink_for(connection.build().expect("a connection")).deliver(&fleet(clock)).await.expect("outcomes");
    assert!(outcomes.iter().all(is_accepted));
    let times: Vec<Duration> = creations.try_iter().collect();
    assert!(times.windows(51).all(|window| window[50] >= window[0] + Duration::from_secs(1)), "{times:?}");
    assert!(times[299] < Duration::from_secs(10), "{times:?}");
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_fails_from_the_start_delays_no_other() {
    let is_broken = |body: &[u8]| String::from_utf8_lossy(body).contains("broken");
    let simulation =
        start(move |_, request| if is_broken(request.body()) { Reply::Unavailable } else { Reply::Normal });
    let accepted =
        || simulation.calls.lock().expect("no panic").iter().filter(|call| call.reply == Reply::Normal).count();
    for round in 0..30 {
        let before = accepted();
        let lines =
            ["broken", "healthy"].map(|name| LogRecord::new(node(0).with_node(name), "line", simulation.clock.now()));
        simulation.handle.publish(lines).await.expect("published");
        sleep(Duration::from_secs(10)).await;
        assert!(accepted() > before, "round {round}");
    }
}

#[tokio::test(start_paused = true)]
async fn all_streams_take_turns_under_a_request_quota() {
    let (began, mut requests) = (Instant::now(), BTreeMap::new());
    let simulation = start(move |_, _| {
        let second = began.elapsed().as_secs();
        let count = requests.entry(second).and_modify(|count| *count += 1).or_insert(1);
        if second > 5 && *count > 2 { Reply::Throttled(None) } else { Reply::Normal }
    });
    for second in 0..120 {
        let lines =
            (0..NODES).map(|number| LogRecord::new(node(number), format!("line {second}"), simulation.clock.now()));
        simulation.handle.publish(lines).await.expect("published");
        sleep(Duration::from_secs(1)).await;
        let counts: Vec<_> = stored(&simulation.mock).values().map(Vec::len).collect();
        assert!(counts.iter().all(|count| count + 20 > second), "second {second}: {counts:?}");
    }
}
