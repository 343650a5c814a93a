//! Adds lost coverage to `not-measured`.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::NOT_MEASURED;
use tidegate_event::{Event, IssueEvent, Reading, Resource, Sample, Severity, Signal};

use crate::figure::on;
use crate::resources::{Resources, State, join_progress, split_progress};
use crate::sequence::Sequence;
use crate::{BlindSpot, Condition, CoverageLine, Detector, Finding, Inputs, IssueDetails, PendingIssue, Threshold};

/// The number of kinds that a cluster or machine has lost. Its sample carries the lost lines of the coverage.
pub const COVERAGE_LOST: &str = "tidegate.coverage_lost";
/// The most kinds in a summary, and the most reasons in a cause.
const NAMED: usize = 3;

/// The detector `not-measured`: an issue for each node without metrics, and one for each cluster that has lost coverage.
#[derive(Debug)]
pub struct NotMeasured {
    nodes: Threshold,
    losses: Resources<Loss>,
}

/// The payload of [`COVERAGE_LOST`].
#[derive(Debug, PartialEq)]
struct LostCoverage {
    lost: Vec<CoverageLine>,
    /// The milliseconds for which a source has been silent.
    silent_for: Option<i64>,
}

/// The samples in a row with a loss.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Loss(Sequence);

impl State for Loss {
    fn reset(&mut self) {
        self.0.end();
    }

    fn skip(&mut self, pause: i64) {
        self.0.skip(pause);
    }
}

impl NotMeasured {
    /// Adds lost coverage to [`Threshold::not_measured`]. It opens after the same time.
    ///
    /// It is at most a warning, unless a source has stopped sending data.
    pub fn new(nodes: Threshold) -> Self {
        // The coverage limits the number of clusters.
        Self { losses: Resources::new(NOT_MEASURED, nodes.stale_after, usize::MAX), nodes }
    }

    fn observe_loss(&mut self, sample: &Sample) -> Option<Condition> {
        let resource = &sample.resource;
        let LostCoverage { lost, silent_for } = sample.payload()?;
        if lost.is_empty() {
            let was_open = self.losses.get(resource)?.is_open();
            self.losses.remove(resource);
            let cause = "The data is available again, or tidegate no longer needs it.";
            return was_open.then(|| Condition::cleared(cause));
        }
        let span = self.nodes.rules.open.span;
        self.losses.update(resource, sample.at.timestamp_millis(), |loss, times| {
            loss.advance(times);
            loss.clear_unknown();
            if let Some(silence) = silent_for.filter(|silence| *silence >= span.milliseconds) {
                loss.open(times.at - silence);
            }
            (loss.is_open() || loss.state.0.extend(times.at, span))
                .then(|| loss.open(loss.state.0.began_at().unwrap_or(times.at)))
        })?;
        let severity =
            if silent_for.is_some() { self.nodes.severity } else { self.nodes.severity.min(Severity::Warning) };
        Some(Condition::Met(details(resource, lost, severity)))
    }
}

/// Returns the sample of [`COVERAGE_LOST`] for the coverage of a cluster or machine.
pub(crate) fn loss_sample(
    resource: &Resource,
    lines: &[CoverageLine],
    silent_for: Option<i64>,
    at: DateTime<Utc>,
) -> Sample {
    let lost: Vec<CoverageLine> = lines.iter().filter(|line| line.is_lost).cloned().collect();
    Sample::carrying(COVERAGE_LOST, resource.clone(), LostCoverage { lost, silent_for }, at)
}

fn details(resource: &Resource, lost: &[CoverageLine], severity: Severity) -> IssueDetails {
    let mut kinds: Vec<&str> = lost.iter().flat_map(|line| &line.kinds).map(|kind| &**kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let named = if kinds.len() <= NAMED { kinds.join(", ") } else { format!("{} kinds of issue", kinds.len()) };
    let cause = |line: &CoverageLine| format!("Not watched: {}. {}", line.subject(), line.reason);
    let causes: Vec<String> = lost.iter().take(NAMED).map(cause).collect();
    let mut fixes: Vec<&str> = lost.iter().take(NAMED).map(|line| &*line.fix).filter(|fix| !fix.is_empty()).collect();
    fixes.dedup();
    fixes.push("To see the whole coverage: `tidegate status --all`");
    IssueDetails::new(severity, format!("tidegate no longer watches {named}{}", on(resource)))
        .with_cause(causes.join(" "))
        .with_remedy(fixes.join(" "))
        .with_evidence([Reading::new(COVERAGE_LOST, kinds.len() as f64, "{kind}")])
}

impl Detector for NotMeasured {
    fn kind(&self) -> &str {
        NOT_MEASURED
    }

    fn inputs(&self) -> Inputs {
        self.nodes.inputs().with_metrics([COVERAGE_LOST])
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) if *sample.name == *COVERAGE_LOST => {
                let condition = self.observe_loss(sample);
                findings.extend(condition.map(|condition| self.losses.finding(&sample.resource, condition, sample.at)));
            }
            Signal::Event(Event::Issue(issue)) if issue.evidence.iter().any(|one| *one.name == *COVERAGE_LOST) => {
                self.losses.observe(signal, findings);
            }
            Signal::Retired { .. } | Signal::Restored { .. } => {
                self.losses.observe(signal, findings);
                self.nodes.observe(signal, findings);
            }
            _ => self.nodes.observe(signal, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.nodes.tick(now, findings);
        self.losses.tick(now, || "The source has not reported whether the data is back.".to_owned(), findings);
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        self.nodes.pending(cluster)
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.nodes.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        join_progress(self.nodes.save_progress(), self.losses.save_progress(""))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let (nodes, losses) = split_progress(saved);
        self.nodes.restore_progress(nodes, pause);
        self.losses.restore_progress("", losses, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.nodes.forget_issue(issue);
        self.losses.remove(issue.key.resource());
    }
}
