//! The start, the duration and the worst value in each alert are those of the simulated cluster, and no page is late.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_router::{Integration, Route, RouteSettings, Selector, Subscription};
use tidegate_simulated::{Cluster, Scenario};
use tidegate_testkit::TokioClock;
use tokio::time::sleep;

use crate::console::{Events, router, sink};

const START: DateTime<Utc> = DateTime::from_timestamp(1_803_859_200, 0).expect("a valid time");
/// A gossip round and its confirmation, in seconds.
const POLL: i64 = 45;

/// The state of the mock in a scenario. Times are seconds.
#[derive(Clone, Copy)]
struct Truth {
    kind: &'static str,
    began: i64,
    /// `None` if only a person can close the issue.
    ended: Option<i64>,
    worst: Option<f64>,
    /// How precisely the detector can measure the times.
    precision: i64,
    /// How long after the end a page is still right, because no measurement can show the recovery earlier.
    proof: i64,
}

const fn truth(kind: &'static str, began: i64, ended: i64, worst: Option<f64>) -> Truth {
    Truth { kind, began, ended: Some(ended), worst, precision: POLL, proof: POLL }
}

/// Issues about log lines and elections notify for as long as they are open.
const fn occurrences(kind: &'static str, first: i64, last: i64, worst: Option<f64>) -> Truth {
    Truth { proof: 900, ..truth(kind, first, last, worst) }
}

const TRUTHS: &[Truth] = &[
    truth("certificate-expiry", 60, 270, Some(6.0)),
    truth("license-expiry", 60, 270, Some(20.0)),
    truth("projection-faulted", 60, 270, None),
    truth("projection-stalled", 30, 750, None),
    truth("projection-state-size", 60, 420, Some(15.0 / 16.0)),
    truth("subscription-parked", 30, 750, Some(7.0)),
    // The stream gets 12.5 events a second.
    truth("subscription-stalled", 30, 750, Some(720.0 * 12.5)),
    truth("cluster-unavailable", 150, 270, None),
    occurrences("unstable-leadership", 60, 240, Some(3.0)),
    Truth { proof: 4 * 70, ..truth("node-restarting", 60, 200, Some(3.0)) },
    // The node logs the problem once. Its next start only completes the truncation.
    occurrences("log-truncation", 30, 30, None),
    Truth { ended: None, ..truth("events-lost", 100, 0, None) },
    Truth { ended: None, ..truth("subscription-skipped", 150, 0, None) },
    // A single pause is no problem.
    truth("gc-pause", 60, 90, Some(1.4)),
    truth("queue-delay", 30, 420, Some(3.2)),
    truth("cluster-consensus", 60, 270, None),
    // At 2 MB a second, the lag passes 64 MiB after 34 s.
    truth("replication-lag", 64, 840, Some(810.0 * 2e6)),
    truth("not-measured", 30, 480, None),
    occurrences("node-fatal", 60, 60, None),
    truth("scavenge-failed", 60, 270, None),
    truth("scavenge-slow", 90 - 86_400, 270, Some(86_580.0)),
    occurrences("storage-errors", 60, 60, None),
    // The share covers the last minute.
    Truth { precision: POLL + 60, ..truth("calls-failing", 30, 420, None) },
    truth("client-leak", 0, 16_470, Some(42.0 + 0.05 * 16_470.0)),
    // The load average follows 11 tasks on 4 cores with a time constant of a minute.
    truth("core-load", 110, 240, Some(2.6)),
    truth("memory-usage", 90, 220, Some(0.93)),
    truth("disk-usage", 60, 360, Some(0.86)),
    // The problem is a forecast, which needs 30 minutes and has a point every 3.
    Truth { precision: 360, ..truth("disk-full-soon", 1_800, 2_400, None) },
    truth("volume-missing", 60, 270, None),
    // The source polls the connectors once a minute.
    Truth { precision: 75, ..truth("connector-failed", 60, 240, None) },
    // The node retries once a minute.
    Truth { precision: 60, ..truth("archive-failing", 30, 480, None) },
    // The source reports a stall after the gap has grown in four scrapes.
    Truth { precision: POLL + 4 * 15, ..truth("secondary-index-stalled", 30, 540, Some(510.0)) },
    truth("auto-scavenge-failed", 60, 240, None),
    truth("consumer-lagging", 30, 450, Some(420.0)),
];

/// Returns a pager with the routes that `tidegate init` writes.
fn pager(escalate_after: u64, pages: &Events) -> Integration {
    let route =
        |severity, settings| Route::new(Selector::default()).with_min_severity(severity).with_settings(settings);
    let subscription = Subscription::new([EventKind::Issue])
        .with_route(route(Severity::Critical, RouteSettings::default().with_repeat_interval(Duration::from_hours(1))))
        .with_route(route(
            Severity::Error,
            RouteSettings::default().with_escalate_after(Duration::from_mins(escalate_after)),
        ));
    Integration::new(format!("pager-{escalate_after}"), sink(pages.clone()), subscription)
}

/// Returns the last event of the scenario's issue, and the last second in which it has reached a pager for the first time.
async fn play(scenario: Scenario) -> (IssueEvent, Option<i64>) {
    let clock = TokioClock::starting_at(START);
    let cluster = Cluster::builder().with_scenario(scenario).with_speed(1.0).with_clock(clock).build().expect("valid");
    let [events, early, usual] = [(); 3].map(|()| Events::default());
    // Most scenarios end within the 15 minutes of `init`, so a second pager waits only for 5.
    let router = router(clock, &events).with_integration(pager(5, &early)).with_integration(pager(15, &usual));
    let router = router.with_source_watching(cluster.clone(), cluster.resources()).build().expect("valid settings");
    let (handle, running) = (router.handle(), tokio::spawn(router.run()));
    let last = |events: &Events| {
        events.lock().expect("no panic").iter().rfind(|event| **event.key.kind() == *scenario.name()).cloned()
    };
    let mut paged_at = [None; 2];
    for second in 1..=scenario.duration().as_secs().cast_signed() {
        sleep(Duration::from_secs(1)).await;
        for (at, pages) in paged_at.iter_mut().zip([&early, &usual]) {
            *at = at.or(last(pages).map(|_| second));
        }
    }
    handle.stop();
    drop(running.await.expect("no panic").expect("an orderly stop"));
    (last(&events).unwrap_or_else(|| panic!("{scenario:?} opens no issue")), paged_at[0].max(paged_at[1]))
}

fn errors(truth: Truth, last: &IssueEvent, paged_at: Option<i64>) -> Vec<String> {
    let mut errors = Vec::new();
    let began = (last.began_at() - START).num_seconds();
    if (began - truth.began).abs() > truth.precision {
        errors.push(format!("began at {began} s, not {}", truth.began));
    }
    let Some(ended) = truth.ended else { return errors };
    let duration = last.duration().num_seconds();
    if !last.is_closed() || (duration - (ended - truth.began)).abs() > truth.precision {
        errors.push(format!("{:?} after {duration} s, not {}", last.state, ended - truth.began));
    }
    let worst = last.worst_value().map(|reading| reading.value);
    if truth.worst.is_some_and(|expected| worst.is_none_or(|worst| (worst / expected - 1.0).abs() > 0.05)) {
        errors.push(format!("worst value {worst:?}, not {:?}", truth.worst));
    }
    errors.extend(
        paged_at.filter(|at| *at > ended + truth.proof).map(|at| format!("paged {} s after the end", at - ended)),
    );
    errors
}

#[tokio::test(start_paused = true)]
#[ignore = "a long simulation: run it with --ignored"]
async fn each_kind_has_true_times_and_values() {
    // These two only combine other kinds.
    check(|name| !["overview", "issue-digest"].contains(&name)).await;
}

#[tokio::test(start_paused = true)]
async fn crash_loop_has_true_times_and_does_not_page_after_its_end() {
    check(|name| name == "node-restarting").await;
}

async fn check(is_selected: impl Fn(&str) -> bool) {
    let mut wrong = Vec::new();
    for scenario in Scenario::all().filter(|scenario| is_selected(scenario.name())) {
        let truth =
            TRUTHS.iter().find(|truth| truth.kind == scenario.name()).expect("each scenario needs a row in TRUTHS");
        let (last, paged_at) = play(scenario).await;
        wrong.extend(errors(*truth, &last, paged_at).into_iter().map(|error| format!("{}: {error}", truth.kind)));
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}
