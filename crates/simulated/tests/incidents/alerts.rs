//! Replays an incident in paused time, and collects the alerts that a console would print.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::{IssueEvent, Notice};
use tidegate_router::RouterBuilder;
use tidegate_simulated::Cluster;
use tokio::time::{Instant, timeout};

use crate::console::{Events, ScriptedClock, router, text};
use crate::incident::Incident;
use crate::setup::{RECORDED, Setup};

/// The time in which a replay repeats the first responses.
const BEFORE: Duration = Duration::from_secs(90);

/// An episode of an issue. Times are seconds of the recording.
#[derive(Default)]
pub(crate) struct Alert {
    /// The severity, summary, resource and cause of each event.
    pub(crate) texts: Vec<(i64, String)>,
    pub(crate) closed: Option<i64>,
}

impl Alert {
    pub(crate) fn is_open_at(&self, at: i64) -> bool {
        self.texts[0].0 <= at && self.closed.is_none_or(|closed| at < closed)
    }
}

/// Returns the alerts of an agent that starts `offset` seconds after the first second, up to the last line.
pub(crate) fn replay(incident: &Incident, setup: &Setup, offset: f64) -> Vec<Alert> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let events = runtime.expect("a runtime").block_on(run(incident, setup, 1.0 + offset, |router| router));
    let mut alerts: BTreeMap<_, Alert> = BTreeMap::new();
    for event in events {
        let at = ((event.at - incident.started).num_milliseconds() + 500).div_euclid(1_000);
        let alert = alerts.entry((event.opened_at, event.episode)).or_default();
        if event.is_closed() {
            alert.closed = Some(at);
        } else if !event.stale && event.notice() != Some(Notice::Reminder) {
            alert.texts.push((at, text(&event).replace(&setup.network(), RECORDED)));
        }
    }
    alerts.into_values().filter(|alert| !alert.texts.is_empty()).collect()
}

/// Returns the events that the console receives from the second `start` on. The time must be paused.
pub(crate) async fn run(
    incident: &Incident,
    setup: &Setup,
    start: f64,
    configure: impl FnOnce(RouterBuilder) -> RouterBuilder,
) -> Vec<IssueEvent> {
    let clock = ScriptedClock(incident.started + Duration::from_secs_f64(start) - BEFORE, Instant::now());
    let recording = incident.recording_from(start, &setup.network());
    let cluster = Cluster::builder().with_cluster("orders").with_recording(recording);
    let cluster = setup.build(cluster.with_speed(1.0).with_clock(clock)).await;
    assert_eq!(cluster.scenes()[1].at, BEFORE);
    let events = Events::default();
    let router = router(clock, &events).with_source_watching(cluster.clone(), cluster.resources());
    let router = configure(router).with_random(Random::seeded(1)).build().expect("valid settings");
    let ended = timeout(BEFORE + Duration::from_secs_f64(incident.end() - start), router.run()).await;
    assert!(ended.is_err(), "the router has stopped: {ended:?}");
    std::mem::take(&mut events.lock().expect("no panic"))
}
