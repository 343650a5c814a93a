//! Samples through a router, in simulated time, to a service that fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_event::{Labels, Resource, Sample};
use tidegate_harness::extent::seeds;
use tidegate_router::Health;
use tidegate_testkit::model::CloudWatchService;
use tokio::time::{Instant, sleep};

use crate::common::{KEY, SECRET, sink_for, whole};
use tidegate_aws_harness::service::{Reply, Simulation, assert_delays};

const SERIES: usize = 300;

fn start(mut reply: impl FnMut(usize) -> Reply + Send + 'static) -> Simulation<CloudWatchService> {
    Simulation::new(
        |clock| CloudWatchService::new(KEY, SECRET).with_clock(clock),
        sink_for,
        move |number, _| reply(number),
    )
}

/// Publishes numbered samples, one per series every 15 s.
async fn publish(simulation: &Simulation<CloudWatchService>, samples: usize) {
    for first in (0..samples).step_by(SERIES) {
        let at = simulation.clock.now();
        let samples = (first..(first + SERIES).min(samples)).map(|number| {
            let series = number % SERIES;
            let name = ["system.load.1m", "kurrentdb_io_bytes_total", "tidegate.core_load"][series % 3];
            let node = Resource::new().with_cluster("orders").with_node(format!("10.0.0.{}:2113", series / 3));
            let value = f64::from(u32::try_from(number).expect("a small number"));
            let sample = Sample::new(name, node, value, "1", at).expect("finite");
            sample.with_labels(Labels::from_iter([("period", "1m")]))
        });
        simulation.handle.publish(samples).await.expect("published");
        sleep(Duration::from_secs(15)).await;
    }
}

/// Every third sample is one of a counter.
fn is_counter(number: usize) -> bool {
    number % 3 == 1
}

/// Returns how often each sample was stored.
fn stored(mock: &CloudWatchService) -> BTreeMap<usize, usize> {
    let mut stored = BTreeMap::new();
    for point in mock.series().iter().flat_map(|series| &series.points) {
        *stored.entry(whole(point.value)).or_insert(0) += whole(point.count);
    }
    stored
}

#[tokio::test(start_paused = true)]
async fn stores_each_sample_once_with_few_requests() {
    let simulation = start(|_| Reply::Normal);
    publish(&simulation, 10_000).await;
    let (mock, calls, dead_letters) = simulation.finish().await;
    let stored = stored(&mock);
    assert_eq!((stored.len(), mock.series().len(), dead_letters), (10_000, SERIES, 0));
    assert!(stored.values().all(|count| *count == 1));
    assert!(mock.requests().iter().all(|request| request.status == 200));
    // The samples of 8.5 minutes, in three namespaces.
    assert!((24..=33).contains(&calls.len()), "{} requests", calls.len());
    let largest = mock.requests().iter().map(|request| request.datums).max();
    assert!(largest.is_some_and(|datums| (100..=1_000).contains(&datums)), "{largest:?}");
}

#[tokio::test(start_paused = true)]
async fn throttling_delays_requests_without_loss_or_duplicates() {
    for seed in seeds(1, 2) {
        let mut random = Random::seeded(seed);
        let simulation = start(move |_| match random.below(4) {
            0 => Reply::Throttled(None),
            1 => Reply::Throttled(Some(Duration::from_millis(500 + random.below(90_000)))),
            _ => Reply::Normal,
        });
        publish(&simulation, 4_500).await;
        let (mock, calls, dead_letters) = simulation.finish().await;
        let stored = stored(&mock);
        assert_eq!((stored.len(), dead_letters), (4_500, 0), "seed {seed}");
        assert!(stored.values().all(|count| *count == 1), "seed {seed}");
        let throttled = calls.iter().filter(|call| matches!(call.reply, Reply::Throttled(_))).count();
        assert!(throttled * 3 > calls.len(), "seed {seed}: {throttled} of {}", calls.len());
        assert_delays(&calls, seed);
    }
}

#[tokio::test(start_paused = true)]
async fn throttling_without_a_delay_makes_the_gaps_grow() {
    let simulation = start(|number| if number < 14 { Reply::Throttled(None) } else { Reply::Normal });
    publish(&simulation, 600).await;
    let (mock, calls, _) = simulation.finish().await;
    assert_eq!(stored(&mock).len(), 600);
    let gaps: Vec<Duration> = calls.windows(2).take(14).map(|pair| pair[1].at - pair[0].at).collect();
    for (number, gap) in gaps.iter().enumerate() {
        // The delay is random, up to a limit that doubles from a second to five minutes. A response takes 20 ms.
        let limit = Duration::from_secs(1 << number.min(9)).min(Duration::from_mins(5));
        assert!(*gap <= limit + Duration::from_millis(25), "gap {number} is {gap:?}: {gaps:?}");
    }
    let sum = |gaps: &[Duration]| gaps.iter().sum::<Duration>();
    assert!(sum(&gaps[..5]) * 4 < sum(&gaps[5..]), "{gaps:?}");
}

#[tokio::test(start_paused = true)]
async fn failures_lose_no_gauges_and_repeat_no_counters() {
    let mut all_dead_letters = 0;
    for seed in 0..2 {
        let mut random = Random::seeded(seed);
        let simulation = start(move |_| match random.below(8) {
            0 => Reply::Lost,
            1 => Reply::Unavailable,
            2 => Reply::Throttled(None),
            3 => Reply::Throttled(Some(Duration::from_millis(random.below(90_000)))),
            _ => Reply::Normal,
        });
        publish(&simulation, 3_000).await;
        let (mock, calls, dead_letters) = simulation.finish().await;
        assert!(calls.iter().any(|call| call.reply == Reply::Lost), "seed {seed}");
        let (counters, gauges): (Vec<_>, Vec<_>) =
            stored(&mock).into_iter().partition(|(number, _)| is_counter(*number));
        assert_eq!(gauges.len(), 2_000, "seed {seed}: gauges are missing");
        assert!(counters.iter().all(|(_, count)| *count == 1), "seed {seed}: {counters:?}");
        // Counters whose response was lost are both stored and dead letters.
        let counters = counters.len();
        assert!(counters <= 1_000 && counters + dead_letters >= 1_000, "seed {seed}: {counters} and {dead_letters}");
        all_dead_letters += dead_letters;
    }
    assert!((1..1_000).contains(&all_dead_letters), "{all_dead_letters} of 2,000 counters");
}

#[tokio::test(start_paused = true)]
async fn counters_fail_like_other_samples_during_an_outage() {
    let simulation = start(|number| if number < 12 { Reply::Unavailable } else { Reply::Normal });
    publish(&simulation, 3_000).await;
    let requests = simulation.calls.lock().expect("no panic").len();
    assert!(requests <= 20, "the lane must back off: {requests} requests");
    let (mock, _, dead_letters) = simulation.finish().await;
    let (counters, gauges): (Vec<_>, Vec<_>) = stored(&mock).into_keys().partition(|number| is_counter(*number));
    assert_eq!((gauges.len(), counters.len() + dead_letters), (2_000, 1_000));
}

#[tokio::test(start_paused = true)]
async fn pauses_without_loss_while_the_service_refuses_everything() {
    for datum in [None, Some(1)] {
        let start_time = Instant::now();
        let simulation =
            start(
                move |_| {
                    if start_time.elapsed() < Duration::from_mins(8) { Reply::Refused(datum) } else { Reply::Normal }
                },
            );
        publish(&simulation, 300).await;
        let mut pauses = BTreeSet::new();
        for _ in 0..4 {
            sleep(Duration::from_mins(1)).await;
            let health = simulation.health().await;
            let Health::Paused { since, why } = health else { panic!("{health:?}") };
            assert!(why.contains("refuses all events"), "{why}");
            pauses.insert(since);
        }
        assert_eq!(pauses.len(), 1);
        let requests = simulation.calls.lock().expect("no panic").len();
        assert!(requests < 8 * 130, "{requests} requests");
        let (mock, _, dead_letters) = simulation.finish().await;
        assert_eq!((stored(&mock).len(), dead_letters), (300, 0), "{datum:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_requests_of_a_batch_run_in_parallel() {
    let simulation = start(|_| Reply::Normal);
    let node = |number| Resource::new().with_node(format!("n{number}"));
    let sample = |number| Sample::new("load", node(number), 1.0, "1", simulation.clock.now()).expect("finite");
    simulation.handle.publish((0..7_000).map(sample)).await.expect("published");
    let (mock, calls, _) = simulation.finish().await;
    let round_trips: Vec<usize> = calls.chunk_by(|one, next| one.at == next.at).map(<[_]>::len).collect();
    assert_eq!((round_trips, mock.series().len()), (vec![1, 2, 4], 7_000));
}

#[tokio::test(start_paused = true)]
async fn an_outage_risks_the_counters_of_one_request_at_most() {
    for (reply, most) in [(Reply::Unavailable, 0), (Reply::Lost, 5 * SERIES / 3)] {
        let start_time = Instant::now();
        let is_down = move || (100..400).contains(&start_time.elapsed().as_secs());
        let simulation = start(move |_| if is_down() { reply } else { Reply::Normal });
        publish(&simulation, 9_000).await;
        let (mock, _, dead_letters) = simulation.finish().await;
        assert!(dead_letters <= most, "{reply:?}: {dead_letters}");
        assert_eq!(
            stored(&mock).into_iter().filter(|(number, count)| is_counter(*number) && *count == 1).count(),
            3_000
        );
    }
}
