use std::sync::Mutex;
use std::time::Duration;

use tidegate_base::ManualClock;
use tidegate_detect::{Condition, SeriesState, SeriesStatus};
use tidegate_event::{
    ClusterViews, EpisodeId, Facts, IssueEvent, IssueKey, IssueState, LogRecord, Notification, Reading, Resource,
    Sample, Severity,
};

use super::*;
use crate::Cluster;

/// The observations of a [`Recorder`], with their simulated times in milliseconds since the start.
type Records = Arc<Mutex<Vec<(&'static str, i64)>>>;

/// A detector that records all times since a simulated start, and returns them as findings.
struct Recorder(Records, DateTime<Utc>);

impl Recorder {
    fn record(&self, name: &'static str, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let since = (at - self.1).num_milliseconds();
        self.0.lock().expect("no panic").push((name, since));
        let condition = Condition::Unknown { why: name.to_owned() };
        findings.push(Finding { key: IssueKey::new("recorder", Resource::new()), condition, at });
    }
}

impl Detector for Recorder {
    fn kind(&self) -> &'static str {
        "recorder"
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Issue(issue)) => {
                self.record("opened", issue.opened_at, findings);
                self.record("issue", issue.at, findings);
            }
            Signal::Event(event) => self.record("event", event.at(), findings),
            Signal::Views(views) => self.record("views", views.at, findings),
            Signal::Gap { .. } | Signal::Retired { .. } | Signal::Restored { .. } => {}
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.record("tick", now, findings);
    }

    fn status(&self) -> Option<RuleStatus> {
        let value = Reading::new("figure", 1.0, "1");
        let measured_at = self.1 + TimeDelta::seconds(4);
        let mut status = RuleStatus::new("a rule");
        status.series.push(SeriesStatus::new(Resource::new(), SeriesState::Ok).with_last(value, measured_at));
        Some(status)
    }
}

fn start() -> DateTime<Utc> {
    tidegate_base::Clock::now(&ManualClock::new())
}

fn at(millis: i64) -> DateTime<Utc> {
    start() + TimeDelta::milliseconds(millis)
}

/// Creates a recorder with simulated time at double speed.
fn recorder() -> (Accelerated<Box<dyn Detector>>, Cluster, Records) {
    let records = Records::default();
    let cluster = Cluster::builder().with_speed(2.0).with_clock(ManualClock::new()).build().expect("valid");
    let began = cluster.progress().cluster.scale.simulated_time(start());
    let boxed: Box<dyn Detector> = Box::new(Recorder(Arc::clone(&records), began));
    (cluster.accelerate(boxed), cluster, records)
}

fn take(records: &Records) -> Vec<(&'static str, i64)> {
    std::mem::take(&mut *records.lock().expect("no panic"))
}

fn sample(millis: i64) -> Signal {
    Sample::new("figure", Resource::new(), 1.0, "1", at(millis)).expect("finite").into()
}

fn observe(accelerated: &mut impl Detector, signal: impl Into<Signal>) -> Vec<DateTime<Utc>> {
    let mut findings = Vec::new();
    accelerated.observe(&signal.into(), &mut findings);
    findings.into_iter().map(|finding| finding.at).collect()
}

#[test]
fn converts_signals_to_simulated_time_and_findings_back() {
    let (mut accelerated, _cluster, records) = recorder();
    let issue = IssueEvent {
        key: IssueKey::new("recorder", Resource::new()),
        episode: EpisodeId::new(at(0), [0; 10]),
        sequence: 1,
        state: IssueState::Open,
        severity: Severity::Info,
        summary: String::new(),
        cause: String::new(),
        remedy: "".into(),
        evidence: Vec::new(),
        stale: false,
        opened_at: at(-3_000),
        at: at(-1_500),
        facts: Facts::default(),
    };
    let views = ClusterViews { resource: Resource::new(), at: at(2_000), expected: None, nodes: Vec::new() };
    let log = LogRecord::new(Resource::new(), "line", at(2_100));
    let notification = Notification::new("n", "kind", "message", at(2_200));

    assert_eq!(observe(&mut accelerated, issue), [at(-3_000), at(-1_500)]);
    assert_eq!(observe(&mut accelerated, sample(2_000)), [at(2_000), at(2_000)]);
    assert_eq!(observe(&mut accelerated, Signal::Views(views)), [at(2_000)]);
    assert_eq!(observe(&mut accelerated, log), [at(2_100)]);
    assert_eq!(observe(&mut accelerated, notification), [at(2_200)]);
    let expected = [
        ("opened", -6_000),
        ("issue", -3_000),
        ("tick", 4_000),
        ("event", 4_000),
        ("views", 4_000),
        ("event", 4_200),
        ("event", 4_400),
    ];
    assert_eq!(take(&records), expected);
}

#[test]
fn signals_without_a_time_stay_the_same() {
    let (mut accelerated, _cluster, records) = recorder();
    let resource = Resource::new().with_node("a");
    for signal in [
        Signal::Gap { resource: resource.clone(), why: "why".to_owned() },
        Signal::Retired { resource: resource.clone(), why: "why".to_owned() },
        Signal::Restored { resource },
    ] {
        assert_eq!(simulated(&signal, accelerated.cluster.scale), signal);
        assert!(observe(&mut accelerated, signal).is_empty());
    }
    assert_eq!(take(&records), []);
}

#[test]
fn ticks_each_simulated_second() {
    let (mut accelerated, _cluster, records) = recorder();
    let mut findings = Vec::new();
    accelerated.tick(at(0), &mut findings);
    accelerated.tick(at(1_000), &mut findings);
    assert_eq!(take(&records), [("tick", 0), ("tick", 1_000), ("tick", 2_000)]);
    assert_eq!(findings.iter().map(|finding| finding.at).collect::<Vec<_>>(), [at(0), at(500), at(1_000)]);
    observe(&mut accelerated, sample(1_700));
    assert_eq!(take(&records), [("tick", 3_000), ("tick", 3_400), ("event", 3_400)]);
    observe(&mut accelerated, sample(1_600));
    assert_eq!(take(&records), [("event", 3_200)], "time does not go back for a late sample");
}

#[test]
fn a_large_jump_of_the_clock_is_one_tick() {
    let (mut accelerated, _cluster, records) = recorder();
    accelerated.tick(at(0), &mut Vec::new());
    accelerated.tick(at(3_600_000), &mut Vec::new());
    accelerated.tick(at(0), &mut Vec::new());
    assert_eq!(take(&records), [("tick", 0), ("tick", 7_200_000), ("tick", 0)]);
}

#[test]
fn ticks_wait_for_signals_until_the_end() {
    let (mut accelerated, cluster, records) = recorder();
    assert_eq!(cluster.duration(), Duration::from_secs(450));
    observe(&mut accelerated, sample(10_000));
    accelerated.tick(at(60_000), &mut Vec::new());
    assert_eq!(take(&records).last(), Some(&("tick", 50_000)), "30 simulated seconds after the last sample");
    accelerated.cluster.position().elapsed = accelerated.cluster.story.duration();
    accelerated.tick(at(500_000), &mut Vec::new());
    assert_eq!(take(&records).last(), Some(&("tick", 1_000_000)), "the scenario has ended");
}

#[test]
fn findings_of_other_detectors_stay_the_same() {
    let (mut accelerated, _cluster, _records) = recorder();
    let condition = Condition::Unknown { why: String::new() };
    let other = Finding { key: IssueKey::new("other", Resource::new()), condition, at: at(9_999) };
    let mut findings = vec![other.clone()];
    accelerated.observe(&sample(1_000), &mut findings);
    accelerated.tick(at(1_000), &mut findings);
    assert_eq!(findings[0], other);
    assert_eq!(accelerated.kind(), "recorder");
}

#[test]
fn returns_the_status_in_real_time() {
    let (accelerated, _cluster, _records) = recorder();
    let status = accelerated.status().expect("a status");
    let (_, measured_at) = status.series[0].last.as_ref().expect("a value");
    assert_eq!(*measured_at, at(2_000));
}
