//! Events and deliveries for tests. They are always the same: about node `10.0.0.2:2113` of cluster `orders`, from
//! 2026-11-24T03:00:00Z on.
//!
//! ```
//! use tidegate_testkit::sample;
//!
//! let disk = sample::Episode::new("disk-usage");
//! let (open, worse, closed) = (disk.open(), disk.update(), disk.close());
//! assert_eq!((open.sequence, worse.sequence, closed.sequence), (1, 2, 3));
//! assert_eq!(open.episode, closed.episode);
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_event::{
    Acknowledgement, EpisodeId, Event, EventKind, Facts, IssueEvent, IssueKey, IssueState, LogLevel, LogRecord,
    Notification, Reading, Resource, Sample, Severity,
};
use tidegate_sink::{Delivery, DeliveryId};

use crate::ManualClock;

/// Returns the time of the samples: the start of a [`ManualClock`].
pub fn at() -> DateTime<Utc> {
    ManualClock::new().now()
}

/// Returns node `10.0.0.2:2113` of cluster `orders`.
pub fn node() -> Resource {
    Resource::new().with_cluster("orders").with_node("10.0.0.2:2113")
}

/// Returns the key of an issue of `kind` on [`node`].
pub fn key(kind: &str) -> IssueKey {
    IssueKey::new(kind, node())
}

/// Returns the id of an episode that opened `number` seconds after [`at`].
pub fn episode(number: u32) -> EpisodeId {
    let mut random = [0; 10];
    random[..4].copy_from_slice(&number.to_be_bytes());
    EpisodeId::new(at() + TimeDelta::seconds(i64::from(number)), random)
}

/// Returns the first event of an episode of `disk-usage`, a warning.
pub fn issue() -> IssueEvent {
    Episode::new("disk-usage").open()
}

/// Returns `issue`, acknowledged by `anna` with the note `restarting the node`.
pub fn acknowledged(issue: IssueEvent) -> IssueEvent {
    let acknowledgement = Acknowledgement::new("anna", issue.at).with_note("restarting the node");
    issue.with_acknowledgement(Some(acknowledgement))
}

/// Returns the first revision of the notification `id`, a warning.
pub fn notification(id: &str) -> Notification {
    Notification::new(id, "instances-provision-failed", "No instance could be had in eu-west-1a.", at())
        .with_severity(Severity::Warning)
        .with_resource(node())
}

/// Returns a log line with `message`, at level information.
pub fn log(message: &str) -> LogRecord {
    LogRecord::new(node(), message, at()).with_level(LogLevel::Information)
}

/// Returns a sample of the metric `name`.
///
/// # Panics
/// If `value` is not finite.
#[expect(clippy::unwrap_used, reason = "an invalid value is an error of the test")]
pub fn metric(name: &str, value: f64) -> Sample {
    Sample::new(name, node(), value, "1", at()).unwrap()
}

/// Returns an event of `kind`; each `number` gives a different one.
pub fn event(kind: EventKind, number: u32) -> Event {
    match kind {
        EventKind::Issue => Episode::numbered("disk-usage", number).open().into(),
        EventKind::Notification => notification(&format!("notification-{number}")).into(),
        EventKind::Log => log(&format!("line {number}")).into(),
        EventKind::Metric => metric("system.load.1m", f64::from(number)).into(),
    }
}

/// Returns the first attempt to deliver `event`. The same event always has the same delivery id.
pub fn delivery(event: impl Into<Event>) -> Delivery {
    let event = event.into();
    let identity = match &event {
        Event::Issue(issue) => format!("{} {} {}", issue.key.id(), issue.episode, issue.sequence),
        Event::Notification(notification) => format!("{} {}", notification.id, notification.revision),
        Event::Log(record) => format!("{} {} {}", record.resource, record.at, record.message),
        Event::Metric(sample) => {
            let labels: Vec<_> = sample.labels.iter().collect();
            format!("{} {} {} {} {labels:?}", sample.resource, sample.at, sample.name, sample.value())
        }
    };
    Delivery::new(DeliveryId::new("testkit", &format!("{} {identity}", event.kind())), Arc::new(event))
}

/// Creates the events of one episode, numbered in order.
#[derive(Debug)]
pub struct Episode {
    key: IssueKey,
    id: EpisodeId,
    severity: Severity,
    events: AtomicU32,
}

impl Episode {
    /// Creates the first episode of an issue of `kind` on [`node`], with severity warning.
    pub fn new(kind: &str) -> Self {
        Self::of(key(kind), episode(1))
    }

    /// Creates episode `number` of the issue with the part `volume-<number>`: each `number` is a different issue.
    pub fn numbered(kind: &str, number: u32) -> Self {
        Self::of(IssueKey::new(kind, node().with_part(format!("volume-{number}"))), episode(number))
    }

    /// Creates the episode `id` of the issue `key`.
    pub fn of(key: IssueKey, id: EpisodeId) -> Self {
        Self { key, id, severity: Severity::Warning, events: AtomicU32::new(0) }
    }

    /// Sets the severity.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Returns the key of the issue.
    pub fn key(&self) -> &IssueKey {
        &self.key
    }

    /// Returns the id of the episode.
    pub fn id(&self) -> EpisodeId {
        self.id
    }

    /// Returns the next event: open.
    pub fn open(&self) -> IssueEvent {
        self.next(IssueState::Open, self.severity)
    }

    /// Returns the next event: still open, with other figures. The same as a second [`open`](Episode::open).
    pub fn update(&self) -> IssueEvent {
        self.open()
    }

    /// Returns the next event: still open, with `severity`.
    pub fn update_at(&self, severity: Severity) -> IssueEvent {
        self.next(IssueState::Open, severity)
    }

    /// Returns the next event: closed.
    pub fn close(&self) -> IssueEvent {
        self.next(IssueState::Closed, self.severity)
    }

    /// Returns the next event, a minute after the last.
    fn next(&self, state: IssueState, severity: Severity) -> IssueEvent {
        let sequence = self.events.fetch_add(1, Ordering::SeqCst) + 1;
        let used = 0.80 + f64::from(sequence % 20) / 100.0;
        let (summary, cause) = match state {
            IssueState::Open => ("Disk over 80 % full", format!("Share {used:.2} of the disk used (limit 0.80).")),
            IssueState::Closed => ("Disk below 80 % full", "Share 0.71 of the disk used (limit 0.80).".to_owned()),
        };
        IssueEvent {
            key: self.key.clone(),
            episode: self.id,
            sequence,
            state,
            severity,
            summary: summary.to_owned(),
            cause,
            remedy: "Remove data, run a scavenge, or move to a larger disk.".into(),
            evidence: vec![Reading::new("tidegate.disk_usage", used, "1").with_limit(0.80)],
            stale: false,
            opened_at: at(),
            at: at() + TimeDelta::minutes(i64::from(sequence) - 1),
            facts: Facts::default(),
        }
    }
}
