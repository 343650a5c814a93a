//! Replays an incident in paused time, and collects the alerts that a console would print.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use tidegate_base::{Clock, Random};
use tidegate_detect::{Detector, NodeFatal, ScavengeFailed};
use tidegate_event::{Event, EventKind, IssueEvent, Notice};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_simulated::Cluster;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tokio::time::{Instant, timeout};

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

/// Returns the default detectors of an agent that reads the logs of the nodes.
fn detectors() -> Vec<Box<dyn Detector>> {
    let mut detectors = tidegate_detect::standard();
    detectors.push(Box::new(NodeFatal::builder().build().expect("valid settings")));
    detectors.push(Box::new(ScavengeFailed::new()));
    detectors
}

/// Returns the alerts of an agent that starts `offset` seconds after the first second, up to the last line.
pub(crate) fn replay(incident: &Incident, setup: &Setup, offset: f64) -> Vec<Alert> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let events = runtime.expect("a runtime").block_on(run(incident, setup, 1.0 + offset));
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

async fn run(incident: &Incident, setup: &Setup, start: f64) -> Vec<IssueEvent> {
    let clock = RecordedClock(incident.started + Duration::from_secs_f64(start) - BEFORE, Instant::now());
    let recording = incident.recording_from(start, &setup.network());
    let cluster = Cluster::builder().with_cluster("orders").with_recording(recording);
    let cluster = setup.build(cluster.with_speed(1.0).with_clock(clock)).await;
    assert_eq!(cluster.scenes()[1].at, BEFORE);
    let events = Arc::default();
    let console = Console { profile: Profile::new("console").with_separate_updates(), events: Arc::clone(&events) };
    let router = Router::builder()
        .with_source_watching(cluster.clone(), cluster.resources())
        .with_detectors(detectors())
        .with_integration(Integration::new("console", console, Subscription::new([EventKind::Issue])))
        .with_clock(clock)
        .with_random(Random::seeded(1))
        .build()
        .expect("valid settings");
    let ended = timeout(BEFORE + Duration::from_secs_f64(incident.end() - start), router.run()).await;
    assert!(ended.is_err(), "the router has stopped: {ended:?}");
    std::mem::take(&mut events.lock().expect("no panic"))
}

/// Returns the start of the text that the console sink prints, on one line.
fn text(event: &IssueEvent) -> String {
    let resource = event.key.resource().to_string();
    let location = if event.summary.contains(&resource) { String::new() } else { format!("where {resource}") };
    let text = format!("{} {} {location} cause {}", event.severity.as_str(), event.summary, event.cause);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A clock that has this time at this instant of tokio's time.
#[derive(Clone, Copy)]
struct RecordedClock(DateTime<Utc>, Instant);

impl Clock for RecordedClock {
    fn now(&self) -> DateTime<Utc> {
        self.0 + self.1.elapsed()
    }
}

/// A sink that receives the same events as the console sink.
struct Console {
    profile: Profile,
    events: Arc<Mutex<Vec<IssueEvent>>>,
}

#[async_trait]
impl Sink for Console {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        for delivery in batch {
            if let Event::Issue(issue) = &*delivery.event {
                self.events.lock().expect("no panic").push(IssueEvent::clone(issue));
            }
        }
        Ok(batch.iter().map(|_| Outcome::Accepted(None)).collect())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        unreachable!("no delivery fails")
    }
}
