//! Scripted measurements for the standard thresholds.

use tidegate_event::{IssueEvent, Sample, Severity, Signal};

use super::*;
use crate::test_util::{Receive, at, cluster, details, gap, node, open_issue, restored, retired};

mod build;
mod engine;
mod heap;
mod memory;
mod model;
mod table;
mod texts;

fn sample(name: &str, resource: &Resource, value: f64, seconds: i64) -> Signal {
    Signal::from(Sample::new(name, resource.clone(), value, "1", at(seconds)).expect("finite"))
}

/// A step of a test, at a second.
#[derive(Debug, Clone)]
enum Step {
    /// A measured ratio of node `a`.
    Ratio(i64, f64),
    /// A measured ratio of another node.
    RatioOf(&'static str, i64, f64),
    Tick(i64),
    Signal(Signal),
}
use Step::{Ratio, RatioOf, Tick};

/// Creates an equal ratio every `step` seconds, from `from` to `to`.
fn steady(from: i64, to: i64, step: usize, ratio: f64) -> Vec<Step> {
    (from..=to).step_by(step).map(|seconds| Ratio(seconds, ratio)).collect()
}

/// A standard threshold.
#[derive(Debug, Clone, Copy)]
struct Subject {
    builder: fn() -> ThresholdBuilder,
    numerator: &'static str,
    denominator: &'static str,
    part: Option<&'static str>,
}

const CORE_LOAD: Subject = Subject {
    builder: Threshold::core_load,
    numerator: "system.load.1m",
    denominator: "system.cpu.physical.count",
    part: None,
};
const DISK_USAGE: Subject = Subject {
    builder: Threshold::disk_usage,
    numerator: "system.filesystem.used",
    denominator: "system.filesystem.size",
    part: Some("/var"),
};
const MEMORY_USAGE: Subject = Subject {
    builder: Threshold::memory_usage,
    numerator: "system.memory.used",
    denominator: "system.memory.total",
    part: None,
};

impl Subject {
    fn detector(self) -> Threshold {
        (self.builder)().build().expect("valid")
    }

    fn resource(self, name: &str) -> Resource {
        Resource { part: self.part.map(Into::into), ..node(name) }
    }

    fn measure(self, name: &str, seconds: i64, ratio: f64) -> [Signal; 2] {
        let resource = self.resource(name);
        // A power of two, so that the ratio is exact.
        [
            sample(self.denominator, &resource, 1024.0, seconds),
            sample(self.numerator, &resource, 1024.0 * ratio, seconds),
        ]
    }

    /// Returns an issue that was open before a restart.
    fn issue_from_before(self, severity: Severity) -> IssueEvent {
        let details = IssueDetails {
            severity,
            summary: "Open".to_owned(),
            cause: "Before the restart.".to_owned(),
            remedy: "Look.".into(),
            evidence: Vec::new(),
        };
        open_issue(self.detector().kind(), self.resource("a"), details)
    }

    fn play(self, detector: &mut Threshold, steps: &[Step]) -> Vec<Finding> {
        let mut findings = Vec::new();
        for step in steps {
            let signals = match step {
                Ratio(seconds, ratio) => self.measure("a", *seconds, *ratio).to_vec(),
                RatioOf(name, seconds, ratio) => self.measure(name, *seconds, *ratio).to_vec(),
                Step::Signal(signal) => vec![signal.clone()],
                Tick(seconds) => {
                    detector.tick(at(*seconds), &mut findings);
                    Vec::new()
                }
            };
            for signal in &signals {
                detector.receive(signal, &mut findings);
            }
        }
        findings
    }

    /// Returns the changes of the result, such as `120 warning` or `300 cleared`. Nodes other than `a` are named.
    fn verdicts(self, steps: &[Step]) -> Vec<String> {
        changes(&self.play(&mut self.detector(), steps))
    }
}

fn changes(findings: &[Finding]) -> Vec<String> {
    let mut last = std::collections::HashMap::new();
    let mut changes = Vec::new();
    for finding in findings {
        let verdict = match &finding.condition {
            Condition::Met(details) => details.severity.as_str(),
            Condition::Cleared { .. } => "cleared",
            Condition::Unknown { .. } => "unknown",
        };
        if last.insert(finding.key.clone(), verdict) == Some(verdict) {
            continue;
        }
        let seconds = (finding.at - at(0)).num_seconds();
        let name = finding.key.resource().node.as_deref().unwrap_or_default();
        let name = if name == "a" { String::new() } else { format!(" {name}") };
        changes.push(format!("{seconds} {verdict}{name}"));
    }
    changes
}

fn show(issue: IssueEvent) -> Step {
    Step::Signal(issue.into())
}
