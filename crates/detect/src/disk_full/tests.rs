//! Volumes that fill in different ways.

use tidegate_event::{Resource, Severity};

use super::*;
use crate::test_util::{Receive, at, cause, cluster, details, gap, node, observe, open_issue, restored, retired, tick};
use crate::{Condition, Finding};

mod build;
mod fills;
mod life;
mod line;
mod texts;

const GIB: f64 = 1024.0 * 1024.0 * 1024.0;
/// The size of every volume: one percent is 10 GiB.
const SIZE_BYTES: f64 = 1000.0 * GIB;
/// The time between measurements, in seconds.
const EACH: i64 = 30;

fn volume(name: &str) -> Resource {
    node(name).with_part("/data")
}

fn detector() -> DiskFullSoon {
    DiskFullSoon::builder().build().expect("valid")
}

fn measure(detector: &mut DiskFullSoon, name: &str, seconds: i64, percent: f64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (sample, value) in [(system::VOLUME_SIZE, SIZE_BYTES), (system::VOLUME_USED, SIZE_BYTES * percent / 100.0)] {
        let sample = Sample::new(sample, volume(name), value, "By", at(seconds)).expect("finite");
        detector.receive(&Signal::from(sample), &mut findings);
    }
    findings
}

/// Measures volume `a` from minute `from` to minute `to`. `percent` returns the used share at a minute.
fn fill(detector: &mut DiskFullSoon, from: i64, to: i64, percent: impl Fn(f64) -> f64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for seconds in (from * 60..to * 60).step_by(usize::try_from(EACH).expect("positive")) {
        detector.tick(at(seconds), &mut findings);
        findings.extend(measure(detector, "a", seconds, percent(seconds as f64 / 60.0)));
    }
    findings
}

/// Returns the changes of the result with their minutes: `84 warning`, `200 cleared`.
fn changes(findings: &[Finding]) -> Vec<String> {
    let mut last = "";
    let mut changes = Vec::new();
    for finding in findings {
        let verdict = match &finding.condition {
            Condition::Met(details) => details.severity.as_str(),
            Condition::Cleared { .. } => "cleared",
            Condition::Unknown { .. } => "unknown",
        };
        if last != verdict {
            changes.push(format!("{} {verdict}", (finding.at - at(0)).num_minutes()));
        }
        last = verdict;
    }
    changes
}

/// Returns the changes for a volume that is measured for some minutes.
fn run(minutes: i64, percent: impl Fn(f64) -> f64) -> Vec<String> {
    changes(&fill(&mut detector(), 0, minutes, percent))
}

/// Grows from 60 % by 10 % per hour.
fn ramp(minute: f64) -> f64 {
    60.0 + minute / 6.0
}
