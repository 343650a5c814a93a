//! Closes the issues from log lines after the source of these lines was removed. Only another line could close some of them.

use chrono::{DateTime, Utc};
use tidegate_detect::{Condition, Detector, Finding, Inputs, LogTruncation, NodeFatal, RuleStatus, ScavengeFailed};
use tidegate_event::{Event, IssueKey, Resource, Signal};

use crate::ConfiguredSource;

const LOG_DETECTORS: [&str; 3] = [NodeFatal::KIND, LogTruncation::KIND, ScavengeFailed::KIND];

/// Lets a detector of log lines close the issues that none of `sources` covers. Other detectors are returned as they are.
pub(crate) fn limit_to_sources(detector: Box<dyn Detector>, sources: &[ConfiguredSource]) -> Box<dyn Detector> {
    // Any source that does not poll may read logs, and one without resources may read those of any node.
    let readers = || sources.iter().filter(|one| one.measure_interval.is_none() && one.round_interval.is_none());
    let reads_any_node =
        sources.iter().any(|source| source.has_node_agents) || readers().any(|reader| reader.resources.is_empty());
    if !LOG_DETECTORS.contains(&detector.kind()) || reads_any_node {
        return detector;
    }
    let resources = readers().flat_map(|reader| reader.resources.clone()).collect();
    Box::new(Limited { detector, resources, unread: Vec::new() })
}

struct Limited {
    detector: Box<dyn Detector>,
    /// The resources whose logs are read.
    resources: Vec<Resource>,
    /// The open issues of other resources, until the next tick.
    unread: Vec<IssueKey>,
}

#[deny(clippy::missing_trait_methods)]
impl Detector for Limited {
    fn kind(&self) -> &str {
        self.detector.kind()
    }

    fn inputs(&self) -> Inputs {
        self.detector.inputs()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Issue(issue))
                if !self.resources.iter().any(|read| read.covers(issue.key.resource())) =>
            {
                self.unread.push(issue.key.clone());
            }
            other => self.detector.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        for key in self.unread.drain(..) {
            findings.push(Finding::new(
                key,
                Condition::cleared("The configuration has no source for the log of this node."),
                now,
            ));
        }
        self.detector.tick(now, findings);
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        self.detector.metric_limit()
    }

    fn status(&self) -> Option<RuleStatus> {
        self.detector.status()
    }
}
