//! The state directories that commit f02b45b3 wrote.
//!
//! A router repeats its open issues if the state is a copy, or if it was stopped for long. To test an upgrade instead, `stop.json`
//! has the identity of the original directory and the time of the stop.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;
use tidegate::config::{Config, Registry};
use tidegate::router::{Handle, Leftover, RouterBuilder, RouterError};
use tidegate_base::ManualClock;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::{Site, TIME_LIMIT};

mod api_integrations;
mod comeback;
mod tenants;
mod waiting;

/// A router that continues with an unpacked state.
struct Resumed {
    handle: Handle,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl Resumed {
    async fn start(builder: RouterBuilder, site: &Site, clock: &ManualClock) -> Self {
        let identity = read_json(site, "stop.json")["identity"].as_str().expect("an identity").to_owned();
        let builder = builder.with_state_dir(site.path("state")).await.expect("opened");
        let router = builder.with_state_identity(identity).with_clock(clock.clone()).build().expect("valid");
        let handle = router.handle();
        let running = tokio::spawn(router.run());
        handle.snapshot().await.expect("started");
        Self { handle, running }
    }

    async fn stop(self) {
        self.handle.stop();
        drop(self.running.await.expect("no panic").expect("stopped"));
    }
}

/// Returns a router with the detectors and integrations of the configuration file.
fn configured(site: &Site) -> RouterBuilder {
    let config = Config::read(site.path("tidegate.toml")).expect("valid TOML");
    config.build(&Registry::standard()).expect("valid settings").without_sources().into_router()
}

fn clock_after_stop(site: &Site, pause: TimeDelta) -> ManualClock {
    let stopped_at: DateTime<Utc> = read_json(site, "stop.json")["at"].as_str().expect("text").parse().expect("a time");
    ManualClock::starting_at(stopped_at + pause)
}

fn read_json(site: &Site, name: &str) -> Value {
    std::fs::read_to_string(site.path(name)).expect("readable").parse().expect("JSON")
}

fn read_lines(site: &Site, name: &str) -> Vec<Value> {
    let text = std::fs::read_to_string(site.path(name)).expect("readable");
    text.lines().map(|line| line.parse().expect("JSON")).collect()
}

/// Advances the clock in real time until the received messages meet the condition.
async fn wait_for(clock: &ManualClock, received: impl Fn() -> Vec<Value>, condition: impl Fn(&[Value]) -> bool) {
    const STEP: Duration = Duration::from_millis(20);
    let began = Instant::now();
    while !condition(&received()) {
        assert!(began.elapsed() < TIME_LIMIT, "received only {:#?}", received());
        sleep(STEP).await;
        clock.advance(STEP);
    }
}
