use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::figure::{span, time};
use tidegate_event::{Event, LogRecord, Presence, Resource, Severity, Signal};

use super::{Clock, LoggedIssue, MAX_NODES, is_from_database, quote};
use crate::clock::to_ms;
use crate::common::Common;
use crate::figure::{duration, on};
use crate::remedy::{Remedy, Target};
use crate::resources::Resources;
use crate::{ClusterRound, ClusterRounds, Condition, DetectError, DetectErrorKind, Finding, Inputs, IssueDetails};

/// Implements the builder and the detector of a kind of outage, which differ only in the lines that open an issue.
/// `$problem` receives each line, and the field `$state` if there is one.
macro_rules! outage_detector {
    ($detector:ident, $builder:ident, $subject:literal, $problem:path $(, $state:ident)?) => {
        impl $builder {
            /// Sets the time without another such line after which the issue of a running node closes. Default: 10 minutes.
            pub fn with_quiet(mut self, quiet: Duration) -> Self {
                self.settings.quiet = quiet;
                self
            }

            $crate::common::common_settings!(settings.common, severity = "by the line", stale_after = "5 minutes");

            /// Returns the time without another such line after which the issue of a running node closes.
            pub fn quiet(&self) -> Duration {
                self.settings.quiet
            }

            /// Creates the detector.
            ///
            /// # Errors
            /// If a duration is zero.
            pub fn build(self) -> Result<$detector, DetectError> {
                Ok($detector { outages: self.settings.build($detector::KIND, $subject)? $(, $state: Default::default())? })
            }
        }

        impl Detector for $detector {
            fn kind(&self) -> &str {
                Self::KIND
            }

            fn inputs(&self) -> $crate::Inputs {
                $crate::log::outage::Outages::inputs()
            }

            fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
                self.outages.observe(signal, |record| $problem(record $(, &mut self.$state)?), findings);
            }

            fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
                self.outages.tick(now, findings);
            }

            fn blind_spot(&self) -> Option<$crate::BlindSpot> {
                self.outages.nodes.blind_spot()
            }

            fn forget_issue(&mut self, issue: &tidegate_event::IssueEvent) {
                self.outages.nodes.remove(issue.key.resource());
            }
        }
    };
}
pub(super) use outage_detector;

/// A metric that every running node reports.
pub(super) const UP_TIME: &str = "kurrentdb.proc_up_time_seconds";

/// Issues that a log line opens because a node has stopped, or will. They close at a sign that the node is running,
/// after some time without another such line.
#[derive(Debug)]
pub(super) struct Outages {
    settings: Settings,
    /// What the lines report, such as `fatal error`.
    subject: &'static str,
    pub(super) nodes: Resources<LoggedIssue>,
    rounds: ClusterRounds,
}

#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// The time without another line after which the issue of a running node closes.
    pub(super) quiet: Duration,
    pub(super) common: Common<Option<Severity>>,
}

/// A line that opens an issue.
#[derive(Debug, Clone, Copy)]
pub(super) struct Problem {
    pub(super) severity: Severity,
    /// The start of the summary, before the node.
    pub(super) summary: &'static str,
    /// The cause in words, before the quoted line.
    pub(super) cause: &'static str,
    /// The remedy, if the default of the detector does not fit.
    pub(super) remedy: Option<&'static str>,
    /// Whether the line only repeats an earlier one.
    pub(super) repeats: bool,
}

impl Settings {
    pub(super) fn new(remedy: fn(&Target<'_>) -> String) -> Self {
        let quiet = Duration::from_mins(10);
        let stale_after = Duration::from_mins(5);
        Self { quiet, common: Common::new(None, Remedy::command(remedy), stale_after) }
    }

    pub(super) fn build(self, kind: &str, subject: &'static str) -> Result<Outages, DetectError> {
        for (field, value) in [("quiet", self.quiet), ("stale_after", self.common.stale_after)] {
            if to_ms(value) == 0 {
                let context = format!("{field} is 0; it must be longer, such as 5 min");
                return Err(DetectError::new(DetectErrorKind::Missing, context));
            }
        }
        self.common.check()?;
        let nodes = Resources::new(kind, self.common.stale_after, MAX_NODES);
        Ok(Outages { settings: self, subject, nodes, rounds: ClusterRounds::default() })
    }
}

impl Outages {
    pub(super) fn inputs() -> Inputs {
        ClusterRounds::inputs().with_logs().with_metrics([UP_TIME])
    }

    /// Processes a signal. `problem` returns whether a line opens an issue if the database wrote it.
    pub(super) fn observe(
        &mut self,
        signal: &Signal,
        problem: impl FnOnce(&LogRecord) -> Option<Problem>,
        findings: &mut Vec<Finding>,
    ) {
        if !self.nodes.is_empty()
            && let Some(round) = self.rounds.observe(signal)
        {
            return self.gossip(&round, findings);
        }
        match signal {
            // `is_from_database` parses the fields, so it runs only for the few lines that can change an issue.
            Signal::Event(Event::Log(record)) => match problem(record) {
                Some(problem) if is_from_database(record) => self.open(record, problem, findings),
                None if self.nodes.is_open_for(record) && is_from_database(record) => {
                    self.runs(&self.nodes.writer(record), record.at, Clock::Node, findings);
                }
                _ => {}
            },
            Signal::Event(Event::Metric(sample)) => {
                if !self.nodes.is_empty() && *sample.name == *UP_TIME {
                    self.runs(&self.nodes.logged_name(&sample.resource), sample.at, Clock::Agent, findings);
                }
            }
            other => self.nodes.observe(other, findings),
        }
    }

    fn open(&mut self, record: &LogRecord, problem: Problem, findings: &mut Vec<Finding>) {
        let Common { severity, remedy, .. } = &self.settings.common;
        let own_remedy = problem.remedy.filter(|_| matches!(remedy, Remedy::Command { .. }));
        let writer = self.nodes.writer(record);
        let line = quote(record);
        let reason = format!("{} {}", problem.cause, line.split(". ").next().unwrap_or_default());
        let details = |evidence| IssueDetails {
            severity: severity.unwrap_or(problem.severity),
            summary: format!("{}{}", problem.summary, on(&writer)),
            cause: format!("{} {line}", problem.cause),
            remedy: own_remedy.map_or_else(|| remedy.text_for(&writer), Into::into),
            evidence,
        };
        let earlier = self.nodes.get(&writer).and_then(|node| node.state.details.as_ref());
        let repeats =
            problem.repeats && earlier.is_none_or(|earlier| earlier.severity >= severity.unwrap_or(problem.severity));
        self.nodes.failure(record, repeats, Some(reason.into()), details, findings);
    }

    /// Each node that responds with its own state is running.
    fn gossip(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        for node in state.nodes.iter().filter(|node| node.presence == Presence::Up && node.state.is_some()) {
            let resource = views.resource.clone().with_node(node.name.clone());
            self.runs(&self.nodes.logged_name(&resource), views.at, Clock::Agent, findings);
        }
    }

    /// Processes a sign that a node is running: closes its issue if there was no other line for long enough.
    fn runs(&mut self, resource: &Resource, at: DateTime<Utc>, clock: Clock, findings: &mut Vec<Finding>) {
        let enough = to_ms(self.settings.quiet);
        let subject = self.subject;
        let resolved = |issue: &mut LoggedIssue| {
            let quiet = issue.quiet(clock, at.timestamp_millis());
            let quiet = (quiet >= enough).then(|| span(TimeDelta::milliseconds(quiet)))?;
            Some(format!("No other {subject} was seen for {quiet}, and the node was running at {}.", time(at)))
        };
        self.nodes.other_sign(resource, at, resolved, findings);
    }

    /// Reports silent nodes. Their issues keep the logged cause: the node may be silent because of it.
    pub(super) fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || format!("There has been no sign of the node for {}.", duration(self.settings.common.stale_after));
        let earlier = findings.len();
        self.nodes.tick(now, why, findings);
        for finding in &mut findings[earlier..] {
            let node = self.nodes.get(finding.key.resource());
            if let Condition::Unknown { why } = &mut finding.condition
                && let Some(details) = node.and_then(|node| node.state.details.as_ref())
            {
                *why = format!("{} {why}", details.cause);
            }
        }
    }
}
