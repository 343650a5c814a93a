//! A state folder that commit 85464003 wrote, with the progress of detectors, recaps and a planned mute.
//!
//! Pending times, closed issues and mutes expire. Their tests therefore run the router with a clock that starts shortly
//! after the last save.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;
use tidegate::config::{Config, Registry};
use tidegate::event::{EpisodeId, IssueEvent, Labels, LogRecord, Resource, Sample};
use tidegate::router::{Handle, Leftover, RouterError};
use tidegate_base::{Clock, ManualClock};
use tidegate_testkit::server::{self, Server};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::commit_232e2cba::{contains, received, wait_for};
use super::{bind, forward};
use crate::{Site, TIME_LIMIT, folder, unpack};

/// The port of the webhook `team` and of the metrics.
const PORT: u16 = 24420;
const SAVED_AT: &str = "2026-12-28T00:09:59Z";

/// The episodes of two issues that opened at 900 and were acknowledged. This one has closed.
const DRAINED: &str = "01a2b9fa-d5e6-7f3e-b051-cccd30233b61";
/// This one is open, and its acknowledgement was undone.
const STEADY: &str = "01a2b9fa-d5e6-7cc6-8b60-c5990c7b789c";

/// A router without sources that has started ten minutes after the last save.
struct Resumed {
    handle: Handle,
    clock: ManualClock,
    server: Server,
    running: JoinHandle<Result<Leftover, RouterError>>,
    _site: Site,
}

impl Resumed {
    async fn start() -> Self {
        let (site, server) = prepare().await;
        let config = Config::read(site.path("tidegate.toml")).expect("valid TOML");
        let plan = config.build(&Registry::standard()).expect("valid settings");
        let clock = ManualClock::starting_at(time(SAVED_AT) + TimeDelta::minutes(10));
        let builder = plan.without_sources().into_router().with_measured([node("a")]).with_clock(clock.clone());
        let router = builder.with_state_dir(site.path("state")).await.expect("opened").build().expect("valid");
        let handle = router.handle();
        let running = tokio::spawn(router.run());
        handle.snapshot().await.expect("started");
        Self { handle, clock, server, running, _site: site }
    }

    fn sample(&self, metric: &str, node_name: &str, value: f64) -> Sample {
        Sample::new(metric, node(node_name), value, "1", self.clock.now()).expect("finite")
    }

    async fn publish_depth(&self, node_name: &str, queue: &str, depth: f64) {
        let labels: Labels = [("queue", queue)].into_iter().collect();
        self.handle.publish([self.sample("queue_depth", node_name, depth).with_labels(labels)]).await.expect("running");
    }

    async fn wait_for_issue(&self, kind: &str, node_name: &str) -> Value {
        wait_for(&self.server, "team", |issue| is_about(issue, kind, node_name)).await
    }

    async fn wait_until_stale(&self, node_name: &str) {
        let is_stale = |issue: &IssueEvent| issue.stale && node(node_name).covers(issue.key.resource());
        let began = Instant::now();
        while !self.handle.snapshot().await.expect("running").issues.iter().any(is_stale) {
            assert!(began.elapsed() < TIME_LIMIT, "no issue of {node_name} is stale");
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn stop(self) {
        self.handle.stop();
        drop(self.running.await.expect("no panic").expect("stopped"));
    }
}

/// Unpacks the folder, and serves the webhook and the metrics. These lack the worker `mail`.
async fn prepare() -> (Site, Server) {
    let server = Server::start(|_| server::text(200, "worker_up{worker=\"print\"} 1\n")).await;
    tokio::spawn(forward(bind(PORT).await, server.address()));
    let site = unpack(&folder("upgrade/85464003"));
    std::fs::create_dir(site.path("logs")).expect("created");
    (site, server)
}

fn time(text: &str) -> DateTime<Utc> {
    text.parse().expect("a time")
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("shop").with_node(name)
}

fn is_about(issue: &Value, kind: &str, node_name: &str) -> bool {
    issue["key"]["kind"] == kind && issue["key"]["resource"]["node"] == node_name
}

#[tokio::test]
async fn series_that_has_vanished_during_the_upgrade_is_absent() {
    let (site, server) = prepare().await;
    let agent = site.start();
    let is_absent = |issue: &Value| is_about(issue, "missing-worker", "a") && contains(&issue["summary"], "mail");
    wait_for(&server, "team", is_absent).await;
    agent.stop().await;
}

/// A rule and a detector with `for = "1m"` have each counted about 45 s.
#[tokio::test]
async fn pending_times_continue() {
    let router = Resumed::start().await;
    router.clock.advance(Duration::from_secs(30));
    router.publish_depth("a", "pending", 500.0).await;
    let memory = [router.sample("system.memory.total", "a", 100.0), router.sample("system.memory.used", "a", 92.0)];
    router.handle.publish(memory).await.expect("running");
    router.wait_for_issue("pending-queue", "a").await;
    router.wait_for_issue("memory-usage", "a").await;
    router.stop().await;
}

/// The rule has counted two of three lines.
#[tokio::test]
async fn counted_lines_continue() {
    let router = Resumed::start().await;
    router.handle.publish([LogRecord::new(node("a"), "payment 3 failed", router.clock.now())]).await.expect("running");
    let issue = router.wait_for_issue("payment-errors", "a").await;
    assert!(contains(&issue["cause"], "payment 2 failed"), "{issue:#}");
    router.stop().await;
}

#[tokio::test]
async fn recaps_continue() {
    let router = Resumed::start().await;
    router.publish_depth("a", "steady", 0.0).await;
    wait_for(&router.server, "team", |issue| issue["episode"] == STEADY && issue["state"] == "closed").await;

    let episodes: [EpisodeId; 2] =
        [DRAINED, STEADY].map(|episode| serde_json::from_value(episode.into()).expect("an episode"));
    let recaps = router.handle.records().expect("running").recaps(&episodes).await.expect("readable");
    let closed = router.handle.closed_issues().await.expect("running");
    for episode in episodes {
        let recap = &recaps[&episode];
        assert!(recap.acknowledged_at.is_some_and(|at| at < time(SAVED_AT)), "{recap:#?}");
        assert!(recap.notified().any(|name| &**name == "team"), "{recap:#?}");
        assert!(closed.iter().any(|issue| issue.episode == episode && issue.summary.contains("900")), "{closed:#?}");
    }
    router.stop().await;
}

/// The mute covers node `b`.
#[tokio::test]
async fn planned_mute_starts_and_ends_at_its_times() {
    let router = Resumed::start().await;
    let mutes = router.handle.snapshot().await.expect("running").planned_mutes(router.clock.now());
    let [mute] = &mutes[..] else { panic!("expected one mute: {mutes:#?}") };
    assert_eq!((mute.start, mute.end), (time("2026-12-28T03:00:00Z"), time("2026-12-28T04:00:00Z")));
    assert_eq!((&*mute.author, &*mute.reason), ("ben", "New disk"));
    router.publish_depth("b", "drained", 500.0).await;
    router.wait_for_issue("drained-queue", "b").await;

    router.clock.set(mute.start);
    // The mute starts with the next tick. The same tick finds that the open issue of `b` lacks recent data.
    router.wait_until_stale("b").await;
    router.publish_depth("b", "steady", 500.0).await;
    // Without the mute, the issue of `b` would arrive before the second of these.
    for other in ["c", "d"] {
        router.publish_depth(other, "steady", 500.0).await;
        router.wait_for_issue("steady-queue", other).await;
    }
    assert!(!received(&router.server, "team").iter().any(|issue| is_about(issue, "steady-queue", "b")));

    router.clock.set(mute.end);
    router.wait_for_issue("steady-queue", "b").await;
    router.stop().await;
}
