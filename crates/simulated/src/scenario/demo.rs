//! The endless scenario of `tidegate demo`. It combines other scenarios in its first hour, and ends with a stalled subscription.

use std::f64::consts::TAU;
use std::time::Duration;

use chrono::{DateTime, Datelike, NaiveTime, TimeDelta, Timelike, Utc};
use tidegate_detect::internal::Impact;
use tidegate_event::{Name, Resource};
use tidegate_mock_kurrentdb::Cluster;
use tidegate_router::{DailyUptime, Readings};

use super::issues::{FATAL, HEALTHY};
use super::{Change, Curve, Plot, Report, Scenario};
use crate::nodes::DISK;

const NODES: [&str; 3] = ["orders-1:2113", "orders-2:2113", "orders-3:2113"];
const VOLUME: &str = "/var/lib/kurrentdb";

/// The starts of the scenarios.
const HIGH_LOAD: u32 = 5 * 60;
const OUTAGE: u32 = 24 * 60;
const STALL: u32 = 44 * 60;

const DAY: u32 = 86_400;
/// The average number of events that clients write in a second.
const EVENTS: f64 = 40.0;
/// The bytes that they, their links and the statistics of the server add to the log in a day.
const DAILY_BYTES: f64 = 2.06e9;
/// The share of each volume that is used at the start.
const USED: f64 = 0.61;
/// The interruptions before the start: the age in days, the length in seconds, and the kind. They are older than the closed
/// issues that the page lists.
const EARLIER: [(i64, i64, Impact); 2] = [(19, 230, Impact::NoWrites), (11, 720, Impact::Unreachable)];

/// The volumes keep the growth of the earlier days for a month.
const GROWING: Curve = Curve(&[(0, USED), (30 * DAY, USED + 30.0 * DAILY_BYTES / DISK as f64)]);

// Log lines get the current time when they are played.
const LOST_3: &str = r#"{"@t":"2026-01-01T00:00:00Z","@l":"Information","@mt":"Looks like node [orders-3:1112] is DEAD (TCP connection lost). Issuing a gossip to confirm."}"#;
const LOST_2: &str = r#"{"@t":"2026-01-01T00:00:00Z","@l":"Information","@mt":"Looks like node [orders-2:1112] is DEAD (TCP connection lost). Issuing a gossip to confirm."}"#;
const NO_QUORUM: &str =
    r#"{"@t":"2026-01-01T00:00:00Z","@l":"Information","@mt":"=== NO QUORUM EMERGED WITHIN TIMEOUT... RETIRING..."}"#;
const START_2: &str =
    r#"{"@t":"2026-01-01T00:00:00Z","@l":"Information","@mt":"========== [orders-2:2113] SYSTEM START..."}"#;
const START_3: &str =
    r#"{"@t":"2026-01-01T00:00:00Z","@l":"Information","@mt":"========== [orders-3:2113] SYSTEM START..."}"#;

pub(crate) const DEMO: Scenario = Scenario {
    name: "demo",
    length: u32::MAX,
    scenes: &[
        (0, HEALTHY),
        (HIGH_LOAD, "The load of {1} rises"),
        (OUTAGE, "The disks of {3} and {2} fail, and the cluster accepts no writes"),
        (STALL, "A consumer acknowledges no messages"),
    ],
    changes: &[
        (0, Change::Cluster(|cluster| cluster.set_write_rate(0.0))),
        // The other metrics would double the time that the first hour takes.
        (0, Change::Cluster(Cluster::keep_monitored_metrics)),
        (0, Change::EachSecond(write_events)),
        (HIGH_LOAD, Change::EachSecond(|cluster, second| play("core-load", cluster, second))),
        (OUTAGE, Change::EachSecond(|cluster, second| play("cluster-unavailable", cluster, second))),
        (OUTAGE + 60, log(3, FATAL)),
        (OUTAGE + 61, log(1, LOST_3)),
        (OUTAGE + 150, log(2, FATAL)),
        (OUTAGE + 151, log(1, LOST_2)),
        (OUTAGE + 153, log(1, NO_QUORUM)),
        (OUTAGE + 274, log(2, START_2)),
        (OUTAGE + 275, log(3, START_3)),
        (STALL, Change::Cluster(Cluster::stall_subscription)),
    ],
    plots: &[
        Plot { tasks: Curve(&[(0, 1.6)]), memory: Curve(&[(0, 0.70), (3_600, 0.72)]), disk: GROWING },
        Plot { tasks: Curve(&[(0, 1.2)]), memory: Curve(&[(0, 0.66), (3_600, 0.67)]), disk: GROWING },
        Plot { tasks: Curve(&[(0, 1.1)]), memory: Curve(&[(0, 0.64), (3_600, 0.66)]), disk: GROWING },
    ],
};

const fn log(node: usize, line: &'static str) -> Change {
    Change::Report(Report::Log { node, line })
}

/// Applies a second of the scenario with this name, until that ends.
fn play(name: &str, cluster: &Cluster, second: u32) {
    if let Some(scenario) = Scenario::all().find(|scenario| scenario.name == name && second < scenario.length) {
        // These scenarios change only the cluster, so there are no signals.
        scenario.inject(second, cluster, |_| Resource::new());
    }
}

/// Varies the write rate, and the figures that follow it.
fn write_events(cluster: &Cluster, second: u32) {
    let wave = |period: f64| (f64::from(second) * TAU / period).sin();
    let load = 1.0 + 0.2 * wave(1_700.0) + 0.08 * wave(310.0) + 0.05 * wave(67.0);
    cluster.workload(|workload| workload.groups.iter_mut().for_each(|group| group.rate = EVENTS * load));
    for (node, period) in [(1, 170.0), (2, 230.0), (3, 290.0)] {
        let seconds = |usual: f64| Duration::from_secs_f64(usual * load * (1.0 + 0.3 * wave(period)));
        cluster.set_cpu(node, 25.0 * load);
        cluster.set_gc_pause(node, seconds(0.04));
        cluster.set_queue_delay(node, seconds(0.06));
    }
}

impl Scenario {
    /// The time after which the demo has had its outage, and has an open issue.
    #[doc(hidden)]
    pub const DEMO_PAST: Duration = Duration::from_hours(1);

    /// Returns whether the nodes follow the clock for ever, like those of a real cluster.
    pub(crate) fn is_endless(&self) -> bool {
        self.name == DEMO.name
    }

    /// Returns the names of the nodes; `None` if they are named by their addresses.
    pub(crate) fn node_names(&self) -> Option<Vec<Name>> {
        self.is_endless().then(|| NODES.map(Name::from).to_vec())
    }
}

/// Returns the daily history of the month before `start`. Playing it would take an hour.
pub(crate) fn earlier_days(cluster: &Resource, start: DateTime<Utc>) -> Readings {
    let readings = Readings::default();
    let midnight = |age| start.date_naive().and_time(NaiveTime::MIN).and_utc() - TimeDelta::days(age);
    let first = i64::from(DailyUptime::DAYS) - 1;
    let mut since = midnight(first);
    for (age, seconds, impact) in EARLIER {
        let began = midnight(age) + TimeDelta::hours(3);
        readings.add_past_period(cluster, since..began, Impact::None);
        since = began + TimeDelta::seconds(seconds);
        readings.add_past_period(cluster, began..since, impact);
    }
    readings.add_past_period(cluster, since..start, Impact::None);

    for day in (0..=first).map(midnight) {
        let days_left = (start - day).as_seconds_f64() / f64::from(DAY);
        for at in (0..1_440).map(|minute| day + TimeDelta::minutes(minute)).take_while(|at| *at < start) {
            let demand = demand(at) * (1.0 - days_left / 90.0);
            readings.add_past_usage(cluster, at, 0.35 + 1.4 * demand, 0.64 + 0.18 * demand);
        }
        readings.add_past_bytes(cluster, day.date_naive(), DAILY_BYTES * days_left.min(1.0));
        for node in NODES {
            let volume = cluster.clone().with_node(node).with_part(VOLUME);
            readings.add_past_bytes(&volume, day.date_naive(), USED * DISK as f64 - DAILY_BYTES * days_left);
        }
    }
    readings
}

/// Returns the demand from 0 to 1. It peaks at noon, and is lower at weekends.
fn demand(at: DateTime<Utc>) -> f64 {
    let peak = if at.weekday().number_from_monday() > 5 { 0.45 } else { 1.0 };
    peak * (f64::from(at.hour()) * TAU / 48.0).sin().powi(6)
}
