use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::figure::{span, time};
use tidegate_event::internal::Trouble;
use tidegate_event::{Event, LogRecord, Name, Presence, Resource, Sample, Severity, Signal};

use super::comeback::{Aftermath, Work};
use super::old_crashes::OldCrashes;
use super::{
    Clock, LogTruncation, LoggedIssue, MAX_NODES, NodeFatal, Reported, cut_line, fatal, is_from_database, quote,
    storage,
};
use crate::clock::to_ms;
use crate::common::Common;
use crate::figure::{duration, on};
use crate::kurrentdb::plan;
use crate::remedy::Target;
use crate::resources::Resources;
use crate::{ClusterRound, ClusterRounds, Condition, DetectError, DetectErrorKind, Finding, Inputs, IssueDetails};

/// Implements the builder and the detector of a kind of outage, which differ only in the lines that open an issue.
/// `$problem` receives each line, and the field `$state` if there is one. `$aftermath` receives the cause of a restored issue.
macro_rules! outage_detector {
    ($detector:ident, $builder:ident, $subject:literal, $aftermath:path, $problem:path $(, $state:ident)?) => {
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
                Ok($detector { outages: self.settings.build($detector::KIND, $subject, $aftermath)? $(, $state: Default::default())? })
            }
        }

        impl Detector for $detector {
            fn kind(&self) -> &str {
                Self::KIND
            }

            fn inputs(&self) -> $crate::Inputs {
                $crate::kurrentdb::log::outage::Outages::inputs()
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

            fn save_progress(&self) -> Option<String> {
                let progress = self.outages.nodes.save_progress("");
                $(
                    let rest = $crate::resources::join_progress(self.$state.save(), self.outages.old_crashes.save());
                    let progress = $crate::resources::join_progress(progress, rest);
                )?
                progress
            }

            fn restore_progress(&mut self, saved: &str, pause: Duration) {
                let parts = $crate::resources::split_progress(saved);
                self.outages.nodes.restore_unordered(parts.0, pause);
                $(
                    let (state, old_crashes) = $crate::resources::split_progress(parts.1);
                    self.$state.restore(state);
                    self.outages.old_crashes.restore(old_crashes);
                )?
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
    /// Returns the aftermath of an issue from before the start of the agent, by its cause.
    aftermath: fn(&str) -> Aftermath,
    pub(super) nodes: Resources<LoggedIssue>,
    pub(super) old_crashes: OldCrashes,
    rounds: ClusterRounds,
}

#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// The time without another line after which the issue of a running node closes.
    pub(super) quiet: Duration,
    pub(super) common: Common<Option<Severity>, Option<Name>>,
    /// The trouble of a line without its own.
    trouble: StateTrouble,
}

/// A function that states the trouble of a node.
pub(super) type StateTrouble = fn(&Target<'_>) -> Trouble;

/// A line that opens an issue.
#[derive(Debug, Clone, Copy)]
pub(super) struct Problem {
    pub(super) severity: Severity,
    /// The start of the summary, before the node.
    pub(super) summary: &'static str,
    /// The cause in words, before the quoted line.
    pub(super) cause: &'static str,
    /// The trouble, if the default of the detector does not fit.
    pub(super) trouble: Option<StateTrouble>,
    /// `None` if the line does not show it.
    pub(super) aftermath: Option<Aftermath>,
    pub(super) relation: Relation,
}

/// The relation of a line to the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relation {
    /// It reports a problem of its own.
    New,
    /// Shortly after another line, it only repeats that one.
    Repeat,
    /// Like a repeat, and it also precedes a worse line. So an open issue keeps a worse title and cause, as it keeps its severity.
    Prelude,
    /// The process was already shutting down, so the cause of an open issue is the better one.
    Consequence,
}

impl Settings {
    pub(super) fn new(trouble: StateTrouble) -> Self {
        let quiet = Duration::from_mins(10);
        let stale_after = Duration::from_mins(5);
        Self { quiet, common: Common::new(None, None, stale_after), trouble }
    }

    pub(super) fn build(
        self,
        kind: &str,
        subject: &'static str,
        aftermath: fn(&str) -> Aftermath,
    ) -> Result<Outages, DetectError> {
        for (field, value) in [("quiet", self.quiet), ("stale_after", self.common.stale_after)] {
            if to_ms(value) == 0 {
                let context = format!("{field} is 0; it must be longer, such as 5 min");
                return Err(DetectError::new(DetectErrorKind::Missing, context));
            }
        }
        self.common.check()?;
        let nodes = Resources::new(kind, self.common.stale_after, MAX_NODES);
        Ok(Outages {
            settings: self,
            subject,
            aftermath,
            nodes,
            old_crashes: OldCrashes::default(),
            rounds: ClusterRounds::default(),
        })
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
        let has_nodes = !self.nodes.is_empty() || !self.old_crashes.is_empty();
        if let Signal::Views(_) = signal {
            self.old_crashes.note_gossip();
        }
        if has_nodes && let Some(round) = self.rounds.observe(signal) {
            return self.gossip(&round, findings);
        }
        match signal {
            Signal::Event(Event::Log(record)) => {
                let restored = cut_line::restore(record);
                let record = restored.as_ref().unwrap_or(record);
                // `is_from_database` parses the fields, so it runs only for the few lines that can change an issue.
                match problem(record) {
                    Some(problem) if restored.is_some() || is_from_database(record) => {
                        self.open_unless_old(record, problem, findings);
                    }
                    None if self.nodes.is_open_for(record) && is_from_database(record) => {
                        self.runs(&self.nodes.writer(record), record.at, Clock::Node, findings);
                    }
                    None if !self.old_crashes.is_empty() => {
                        self.old_crashes.observe(record, TimeDelta::milliseconds(to_ms(self.settings.quiet)));
                    }
                    _ => {}
                }
            }
            Signal::Event(Event::Metric(sample)) => {
                if has_nodes && *sample.name == *UP_TIME {
                    self.up_time(sample, findings);
                }
            }
            other => self.nodes.observe(other, findings),
        }
    }

    /// A line that must page also opens the old crashes of its node, which may be its cause.
    fn open_unless_old(&mut self, record: &LogRecord, problem: Problem, findings: &mut Vec<Finding>) {
        let may_wait = self.nodes.kind() == NodeFatal::KIND && fatal::is_harmless_later(&problem);
        if may_wait && !self.nodes.is_open_for(record) && self.old_crashes.hold(record) {
            return;
        }
        let earlier = self.old_crashes.take(&self.nodes.writer(record));
        self.open_old_crashes(&earlier, findings);
        self.open(record, problem, findings);
        // The later lines of a backlog would close the issue before anybody is paged.
        let quiet = to_ms(self.settings.quiet);
        let arrival = self.old_crashes.now().map(|now| now.timestamp_millis());
        let is_about_data = match self.nodes.kind() {
            NodeFatal::KIND => !may_wait,
            LogTruncation::KIND => true,
            _ => storage::is_damage(&problem),
        };
        if let Some(arrival) =
            arrival.filter(|arrival| is_about_data && arrival - record.at.timestamp_millis() > quiet / 2)
        {
            self.edit(&self.nodes.writer(record), record.at, |issue| {
                issue.open_until = Some(arrival.saturating_add(quiet));
            });
        }
    }

    fn open_old_crashes(&mut self, lines: &[LogRecord], findings: &mut Vec<Finding>) {
        for (line, problem) in lines.iter().filter_map(|line| Some((line, fatal::crash(line)?))) {
            self.open(line, problem, findings);
        }
    }

    fn open(&mut self, record: &LogRecord, problem: Problem, findings: &mut Vec<Finding>) {
        let Common { severity, remedy, .. } = &self.settings.common;
        let severity = severity.unwrap_or(problem.severity);
        let writer = self.nodes.writer(record);
        let earlier = self.nodes.get(&writer).map(|node| &node.state);
        let is_no_worse = earlier.and_then(|issue| issue.details.as_ref()).is_none_or(|old| old.severity >= severity);
        let line = quote(record);
        let trouble = problem.trouble.unwrap_or(self.settings.trouble)(&Target::of(&writer));
        let mut new = Reported {
            details: IssueDetails::new(severity, format!("{}{}", problem.summary, on(&writer)))
                .with_cause(format!("{} {line}", problem.cause))
                .with_remedy(remedy.clone().unwrap_or_else(|| plan::remedy(&trouble))),
            reason: Some(format!("{} {}", problem.cause, line.split(". ").next().unwrap_or_default()).into()),
            trouble: Some(Arc::new(trouble)),
        };
        if let Some(old) = earlier.and_then(LoggedIssue::reported)
            && problem.relation == Relation::Prelude
            && old.details.summary != new.details.summary
        {
            (new.details.summary, new.details.cause, new.reason) = (old.details.summary, old.details.cause, old.reason);
        }
        let unresolved = earlier.filter(|issue| issue.returned.remark.is_none());
        let former = unresolved.and_then(|issue| Some((issue.reported()?, self.aftermath(issue))));
        let is_crash = match problem.aftermath {
            Some(Aftermath::Damage) => false,
            Some(Aftermath::FullHeap) => true,
            _ => problem.trouble.is_none(),
        };
        let (reported, aftermath) = match former {
            None => (new, problem.aftermath.unwrap_or_else(|| (self.aftermath)(problem.cause))),
            Some((old, left)) if problem.relation == Relation::Consequence && is_no_worse => (old, left),
            // A further crash repairs no chunk.
            Some((old, left @ Aftermath::Damage)) if is_crash => {
                let details = IssueDetails { remedy: old.details.remedy, ..new.details };
                (Reported { details, trouble: old.trouble, ..new }, left)
            }
            Some((_, left @ Aftermath::Damage)) => (new, left),
            Some((_, left)) => (new, problem.aftermath.unwrap_or(left)),
        };
        self.nodes.failure(record, problem.relation != Relation::New && is_no_worse, reported, findings);
        self.edit(&writer, record.at, |issue| issue.aftermath = Some(aftermath));
    }

    fn aftermath(&self, issue: &LoggedIssue) -> Aftermath {
        issue.aftermath.unwrap_or_else(|| (self.aftermath)(issue.details.as_ref().map_or("", |details| &details.cause)))
    }

    /// Changes the state of an open issue.
    fn edit<T>(&mut self, node: &Resource, at: DateTime<Utc>, edit: impl FnOnce(&mut LoggedIssue) -> T) -> Option<T> {
        self.nodes.update_existing(node, at.timestamp_millis(), |node, _| Some(edit(&mut node.state)))
    }

    /// The up time also shows a restart that the gossip has missed, because the log or the agent was late.
    fn up_time(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let node = self.nodes.logged_name(&sample.resource);
        self.edit(&node, sample.at, |issue| issue.returned.has_restarted |= issue.has_started_since(sample));
        self.runs(&node, sample.at, Clock::Agent, findings);
    }

    /// Each node that responds with its own state is running.
    fn gossip(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        for node in state.nodes.iter().filter(|node| node.presence == Presence::Up && node.state.is_some()) {
            let resource = views.resource.clone().with_node(node.name.clone());
            self.runs(&self.nodes.logged_name(&resource), views.at, Clock::Agent, findings);
        }
        for resource in self.nodes.of_cluster(&views.resource).into_iter().cloned().collect::<Vec<_>>() {
            findings.extend(self.comeback(&resource, round));
        }
    }

    /// Returns the finding for a node that is back, or no longer is.
    fn comeback(&mut self, resource: &Resource, round: &ClusterRound<'_>) -> Option<Finding> {
        let node = round.state.resolve(resource.node.as_ref()?)?;
        let left = self.aftermath(&self.nodes.get(resource)?.state).remedy()?;
        let has_own_remedy = self.settings.common.remedy.is_some();
        let work = Work { left: (!has_own_remedy).then_some(left), covers_stop: self.nodes.kind() == NodeFatal::KIND };
        let details = self.edit(resource, round.views.at, |issue| {
            let has_changed = issue.returned.observe(node, &round.state, work, round.views.at);
            if has_changed { issue.details.clone() } else { None }
        })??;
        Some(self.nodes.finding_with_reason(resource, Condition::Met(details), round.views.at))
    }

    /// Processes a sign that a node is running: closes its issue if there was no other line for long enough.
    fn runs(&mut self, resource: &Resource, at: DateTime<Utc>, clock: Clock, findings: &mut Vec<Finding>) {
        if let Clock::Agent = clock {
            self.old_crashes.note_running(resource);
        }
        let enough = to_ms(self.settings.quiet);
        let (subject, now) = (self.subject, self.old_crashes.now().map(|now| now.timestamp_millis()));
        let resolved = |issue: &mut LoggedIssue| {
            let quiet = issue.quiet(clock, at.timestamp_millis());
            let has_paged = issue.open_until.is_none_or(|until| now >= Some(until));
            let quiet = (quiet >= enough && has_paged).then(|| span(TimeDelta::milliseconds(quiet)))?;
            Some(format!("No other {subject} was seen for {quiet}, and the node was running at {}.", time(at)))
        };
        self.nodes.other_sign(resource, at, resolved, findings);
    }

    /// Reports silent nodes. Their issues keep the logged cause: the node may be silent because of it.
    pub(super) fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let old_crashes = self.old_crashes.tick(now);
        self.open_old_crashes(&old_crashes, findings);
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
