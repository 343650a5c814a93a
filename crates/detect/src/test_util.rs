//! Helpers for the tests of the detectors.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::internal::stated;
use tidegate_event::{Event, IssueEvent, IssueKey, Member, MemberRole, Resource, Signal};

use crate::{Condition, Detector, Finding, IssueDetails, Ledger};

/// Returns a time, in seconds after a fixed start.
pub(crate) fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century")
}

pub(crate) fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

pub(crate) fn node(name: &str) -> Resource {
    cluster().with_node(name)
}

pub(crate) fn leader(name: &str) -> Member {
    Member {
        node: name.into(),
        state: "Leader".into(),
        role: MemberRole::Leader,
        alive: true,
        read_only: false,
        written: None,
        details: Vec::new(),
    }
}

pub(crate) fn gap(resource: Resource) -> Signal {
    Signal::Gap { resource, why: "Refused.".to_owned() }
}

pub(crate) fn retired(resource: Resource) -> Signal {
    Signal::Retired { resource, why: "Sold.".to_owned() }
}

pub(crate) fn restored(resource: Resource) -> Signal {
    Signal::Restored { resource }
}

pub(crate) trait Receive: Detector {
    /// Passes a signal on as the router does, so that a test fails if its metric is missing in the detector's inputs.
    fn receive(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) if !self.inputs().has_metric(&sample.name) => {}
            Signal::Event(Event::Log(_)) if !self.inputs().has_logs() => {}
            _ => self.observe(signal, findings),
        }
    }
}

impl<T: Detector + ?Sized> Receive for T {}

pub(crate) fn observe(detector: &mut impl Detector, signal: &Signal) -> Vec<Finding> {
    let mut findings = Vec::new();
    detector.receive(signal, &mut findings);
    findings
}

pub(crate) fn tick(detector: &mut impl Detector, seconds: i64) -> Vec<Finding> {
    let mut findings = Vec::new();
    detector.tick(at(seconds), &mut findings);
    findings
}

/// Replaces a detector as a restart of the router does. `findings`: all earlier ones, which give the open issues.
pub(crate) fn restart<D: Detector>(detector: &mut D, mut new: D, findings: &[Finding], pause: u64) {
    let mut ledger = Ledger::new(Random::seeded(1));
    for finding in findings {
        ledger.apply(finding.clone());
    }
    for issue in ledger.open() {
        observe(&mut new, &issue.clone().into());
    }
    if let Some(saved) = detector.save_progress() {
        new.restore_progress(&saved, Duration::from_secs(pause));
    }
    *detector = new;
}

pub(crate) fn details(finding: &Finding) -> &IssueDetails {
    match &finding.condition {
        Condition::Met(details) => details,
        other => panic!("not met: {other:?}"),
    }
}

/// Returns the cause, or the reason why the state is unknown.
pub(crate) fn cause(finding: &Finding) -> &str {
    match &finding.condition {
        Condition::Met(details) => &details.cause,
        Condition::Cleared { cause, .. } => cause,
        Condition::Unknown { why } => why,
    }
}

/// Returns the result of each finding with its second: `6 met`, `36 cleared`.
pub(crate) fn verdicts(findings: &[Finding]) -> Vec<String> {
    let verdict = |finding: &Finding| match &finding.condition {
        Condition::Met(_) => "met",
        Condition::Cleared { .. } => "cleared",
        Condition::Unknown { .. } if stated(&finding.key).within_limit => "recovered",
        Condition::Unknown { .. } => "unknown",
    };
    findings.iter().map(|finding| format!("{} {}", (finding.at - at(0)).num_seconds(), verdict(finding))).collect()
}

/// Returns the event of an open issue, as a detector receives it at startup.
pub(crate) fn open_issue(kind: &str, resource: Resource, details: IssueDetails) -> IssueEvent {
    let finding = Finding { key: IssueKey::new(kind, resource), condition: Condition::Met(details), at: at(0) };
    Ledger::new(Random::seeded(1)).apply(finding).expect("opens")
}

/// Returns the resources with a pending issue in [`cluster`], and asserts that another cluster has none.
#[track_caller]
pub(crate) fn pending(detector: &impl Detector) -> Vec<Resource> {
    assert_eq!(detector.pending(&Resource::new().with_cluster("billing")), []);
    detector.pending(&cluster()).into_iter().map(|issue| issue.resource).collect()
}

/// Returns whether a step between measurements is too long, unless two of the last four were about as long, or the only one.
pub(crate) fn is_gap(step: i64, earlier: &[i64], stale_after: i64) -> bool {
    let similar = earlier.iter().rev().take(4).filter(|earlier| 2 * step <= 3 * **earlier).count();
    step > stale_after && similar < earlier.len().clamp(1, 2)
}
