//! One service that fails on many streams sends one alert.

use std::collections::BTreeSet;
use std::time::Duration;

use tidegate_event::IssueEvent;
use tidegate_mock_kurrentdb::Cluster;
use tidegate_mock_kurrentdb::workload::Group;
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::TokioClock;
use tokio::time::sleep;

use crate::agent::Agent;

const TICK: Duration = Duration::from_secs(1);

async fn pass_minute(cluster: &Cluster) {
    for _ in 0..60 {
        sleep(TICK).await;
        cluster.advance(TICK);
    }
}

/// Lets a service fail from its first event on, until each stream has its issue. `timeout`: that of its messages, in seconds.
async fn assert_one_alert(streams: usize, timeout: u32, throws: bool) {
    let cluster = Cluster::builder().insecure().with_nodes(1).build();
    cluster.keep_monitored_metrics();
    let group = |index| Group::new(format!("tenant-{index}").leak(), "billing", 0.0);
    cluster.workload(|workload| workload.groups = (0..streams).map(group).collect());
    let (nodes, clock) = (cluster.serve().await.expect("a free port"), TokioClock::starting_at(cluster.now()));
    let source = KurrentDb::builder("orders").with_nodes(nodes.urls()).with_clock(clock);
    let mut agent = Agent::with_source(source.build().expect("valid settings"), clock);
    agent.start();
    pass_minute(&cluster).await;
    cluster.workload(|workload| {
        for group in &mut workload.groups {
            (group.batch, group.rate, group.timeout, group.throws) = (1, 0.02, timeout, throws);
        }
    });
    let is_stall = |issue: &&IssueEvent| &**issue.key.kind() == "subscription-stalled";
    for minute in 1..=60 {
        pass_minute(&cluster).await;
        if minute == 14 {
            agent.reload(agent.source.clone()).await;
        }
        let issues = agent.handle().snapshot().await.expect("a running agent").issues.iter().filter(is_stall).count();
        let events = agent.events.lock().expect("no panic");
        let alerts: BTreeSet<_> = events.iter().filter(is_stall).map(|event| event.episode).collect();
        let expected = usize::from(minute > 12)..=usize::from(minute > 10);
        assert!(expected.contains(&alerts.len()), "{streams} streams, minute {minute}: {} alerts", alerts.len());
        if minute > 15 && issues == streams {
            return;
        }
    }
    panic!("not all of {streams} streams have an issue");
}

#[tokio::test(start_paused = true)]
async fn service_that_hangs() {
    for streams in [15, 150] {
        assert_one_alert(streams, 30, false).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "takes five minutes without optimisation"]
async fn very_large_service_that_hangs() {
    assert_one_alert(1_500, 30, false).await;
}

#[tokio::test(start_paused = true)]
async fn service_whose_handler_throws() {
    assert_one_alert(150, 30, true).await;
}

#[tokio::test(start_paused = true)]
async fn service_that_parks_each_message() {
    assert_one_alert(150, 0, false).await;
}
