//! Replays an incident in paused time, and collects the alerts that a console would print.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_event::{IssueEvent, Notice};
use tidegate_router::{Handle, RouterBuilder};
use tidegate_simulated::Cluster;
use tidegate_status::HealthReport;
use tidegate_testkit::TokioClock;
use tokio::time::{sleep, timeout};

use crate::console::{Events, router, text};
use crate::expected::Expected;
use crate::incident::Incident;
use crate::setup::{RECORDED, Setup};

/// The time in which a replay repeats the first responses.
const BEFORE: Duration = Duration::from_secs(90);

/// An episode of an issue. Times are seconds of the recording.
#[derive(Default)]
pub(crate) struct Alert {
    /// The severity, summary, resource and cause of each event.
    pub(crate) texts: Vec<(i64, String)>,
    pub(crate) remedies: Vec<(i64, String)>,
    pub(crate) closed: Option<i64>,
}

impl Alert {
    pub(crate) fn is_open_at(&self, at: i64) -> bool {
        self.texts[0].0 <= at && self.closed.is_none_or(|closed| at < closed)
    }
}

/// Returns the alerts of an agent that starts `offset` seconds after the first second, and its wrong verdicts.
pub(crate) fn replay(incident: &Incident, expected: &Expected, offset: f64) -> (Vec<Alert>, Vec<String>) {
    let setup = &expected.setup;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let mut errors = Vec::new();
    let check_verdict = async |handle: &Handle, clock: TokioClock| {
        let at = (clock.now() - incident.started).num_seconds();
        // The metrics begin with the recording, and each node needs a request.
        if at as f64 <= offset + 20.0 {
            return;
        }
        let Some(is_healthy) = expected.is_healthy_at(at) else { return };
        let reports = HealthReport::of_clusters(handle, &["orders"], clock.now()).await;
        let report = reports.expect("a running router").remove(0);
        if report.is_healthy() != is_healthy {
            errors.push(format!("at {at} s: {}", report.to_string().lines().take(2).collect::<String>()));
        }
    };
    let running = run_observed(incident, setup, 1.0 + offset, |router| router, check_verdict);
    let events = runtime.expect("a runtime").block_on(running);
    errors.extend(crate::agreeing::contradictions(&events));
    let mut alerts: BTreeMap<_, Alert> = BTreeMap::new();
    for event in events {
        let at = ((event.at - incident.started).num_milliseconds() + 500).div_euclid(1_000);
        let alert = alerts.entry((event.opened_at, event.episode)).or_default();
        if event.is_closed() {
            alert.closed = Some(at);
        } else if !event.stale && event.notice() != Some(Notice::Reminder) {
            // No destination shows the remedy of a recovered issue.
            let remedy = if event.is_recovered() { "" } else { &event.remedy };
            alert.remedies.push((at, remedy.replace(&setup.network(), RECORDED)));
            alert.texts.push((at, text(&event).replace(&setup.network(), RECORDED)));
        }
    }
    (alerts.into_values().filter(|alert| !alert.texts.is_empty()).collect(), errors)
}

/// Returns the events that the console receives from the second `start` on. The time must be paused.
pub(crate) async fn run(
    incident: &Incident,
    setup: &Setup,
    start: f64,
    configure: impl FnOnce(RouterBuilder) -> RouterBuilder,
) -> Vec<IssueEvent> {
    run_observed(incident, setup, start, configure, async |_, _| {}).await
}

/// Like [`run`], and calls `observe` every 5 s.
async fn run_observed(
    incident: &Incident,
    setup: &Setup,
    start: f64,
    configure: impl FnOnce(RouterBuilder) -> RouterBuilder,
    mut observe: impl AsyncFnMut(&Handle, TokioClock),
) -> Vec<IssueEvent> {
    let clock = TokioClock::starting_at(incident.started + Duration::from_secs_f64(start) - BEFORE);
    let recording = incident.recording_from(start, &setup.network());
    let cluster = Cluster::builder().with_cluster("orders").with_recording(recording);
    let started = incident.started;
    let cluster =
        setup.build(cluster.with_speed(1.0).with_clock(clock), move || (clock.now() - started).num_seconds()).await;
    assert_eq!(cluster.scenes()[1].at, BEFORE);
    let events = Events::default();
    let router = router(clock, &events).with_source_watching(cluster.clone(), cluster.resources());
    let router = configure(router).with_random(Random::seeded(1)).build().expect("valid settings");
    let handle = router.handle();
    let observing = async {
        loop {
            sleep(Duration::from_secs(5)).await;
            observe(&handle, clock).await;
        }
    };
    tokio::select! {
        ended = router.run() => panic!("the router has stopped: {ended:?}"),
        _ = timeout(BEFORE + Duration::from_secs_f64(incident.end() - start), observing) => {}
    }
    std::mem::take(&mut events.lock().expect("no panic"))
}
