//! Runs a source with the detectors and the ledger in tokio's time, which tests can pause.

use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::stream::BoxStream;
use tidegate_base::{Clock, Random};
use tidegate_detect::internal::CoverageTracker;
use tidegate_detect::{ClusterRounds, Detector, Finding, Ledger};
use tidegate_event::{Event, IssueEvent, Severity, Signal};
use tidegate_source::{Intake, Source, SourceError};
use tidegate_testkit::TokioClock;
use tokio::time::{Instant, sleep_until};

const SECOND: Duration = Duration::from_secs(1);
/// 2026-12-21 at 14:42:28.
const START: DateTime<Utc> = DateTime::from_timestamp(1_797_864_148, 0).expect("a valid time");

/// A source with the detectors that process its signals.
pub(crate) struct Monitor {
    intakes: BoxStream<'static, Result<Intake, SourceError>>,
    detectors: Vec<Box<dyn Detector>>,
    ledger: Ledger,
    rounds: ClusterRounds,
    pub(crate) coverage: CoverageTracker,
    /// Selects the signals of the source that reach the detectors.
    pub(crate) filter: Box<dyn Fn(&Signal) -> bool>,
    clock: TokioClock,
    /// The start of the clock.
    pub(crate) started: Instant,
    next_tick: Instant,
    /// All events of issues so far.
    pub(crate) events: Vec<IssueEvent>,
}

impl Monitor {
    pub(crate) fn clock() -> TokioClock {
        TokioClock::starting_at(START)
    }

    /// Opens a source that uses `clock`.
    pub(crate) async fn open(source: impl Source, detectors: Vec<Box<dyn Detector>>, clock: TokioClock) -> Self {
        Self {
            intakes: source.open(None).await.expect("an open source"),
            coverage: CoverageTracker::new(detectors.iter().map(Detector::kind)),
            filter: Box::new(|_| true),
            detectors,
            ledger: Ledger::new(Random::seeded(1)),
            rounds: ClusterRounds::default(),
            clock,
            started: Instant::now() - (clock.now() - START).to_std().expect("the clock of `Monitor::clock`"),
            next_tick: Instant::now() + SECOND,
            events: Vec::new(),
        }
    }

    /// Processes all signals until `end`, and ticks each second like the router.
    pub(crate) async fn run_until(&mut self, end: Instant) {
        while self.next_tick <= end {
            tokio::select! {
                Some(intake) = self.intakes.next() => {
                    intake.expect("no error").signals.iter().for_each(|signal| self.observe(signal));
                }
                () = sleep_until(self.next_tick) => {
                    self.next_tick += SECOND;
                    let (now, mut findings) = (self.now(), Vec::new());
                    self.detectors.iter_mut().for_each(|detector| detector.tick(now, &mut findings));
                    self.apply(findings);
                    for sample in self.coverage.tick(now, |_| false).0 {
                        self.observe(&sample.into());
                    }
                    self.events.extend(self.ledger.tick(now));
                }
            }
        }
    }

    /// Replaces the detectors as a restart of the router does.
    #[allow(dead_code, reason = "not every test restarts")]
    pub(crate) fn restart(&mut self, mut detectors: Vec<Box<dyn Detector>>) {
        for (new, old) in detectors.iter_mut().zip(&self.detectors) {
            for issue in self.ledger.open().filter(|issue| **issue.key.kind() == *old.kind()) {
                new.observe(&Signal::from(issue.clone()), &mut Vec::new());
            }
            if let Some(saved) = old.save_progress() {
                new.restore_progress(&saved, Duration::ZERO);
            }
        }
        self.detectors = detectors;
    }

    /// Processes a signal.
    pub(crate) fn observe(&mut self, signal: &Signal) {
        if !(self.filter)(signal) {
            return;
        }
        self.coverage.observe(&"cluster".into(), std::slice::from_ref(signal));
        if let Signal::Event(Event::Metric(sample)) = signal {
            self.ledger.observe(sample);
        }
        if let Some(round) = self.rounds.observe(signal) {
            self.events.extend(self.ledger.observe_round(&round));
        }
        let mut findings = Vec::new();
        self.detectors.iter_mut().for_each(|detector| detector.observe(signal, &mut findings));
        self.apply(findings);
    }

    fn apply(&mut self, findings: Vec<Finding>) {
        self.events.extend(findings.into_iter().filter_map(|finding| self.ledger.apply(finding)));
    }

    pub(crate) fn now(&self) -> DateTime<Utc> {
        self.clock.now()
    }

    /// Returns all issues, in the order in which they opened. Their times are relative to `start` and multiplied by
    /// `speed`.
    pub(crate) fn issues(&self, start: Instant, speed: f64) -> Vec<Issue> {
        let start = START + (start - self.started);
        let first = self.events.iter().filter(|event| event.sequence == 1);
        first.map(|first| Issue::new(first, &self.events, start, speed)).collect()
    }
}

/// An issue that has opened.
pub(crate) struct Issue {
    pub(crate) kind: String,
    /// The highest severity.
    pub(crate) severity: Severity,
    pub(crate) resource: String,
    /// In seconds.
    pub(crate) opened: f64,
    /// `None` if it is still open.
    pub(crate) closed: Option<f64>,
    /// The summary and the cause, as first sent.
    pub(crate) text: String,
}

impl Issue {
    /// Combines the events of an episode.
    fn new(first: &IssueEvent, events: &[IssueEvent], start: DateTime<Utc>, speed: f64) -> Self {
        let second = |event: &IssueEvent| ((event.at - start).as_seconds_f64() * speed).round();
        let mut episode = events.iter().filter(|event| event.episode == first.episode);
        Self {
            kind: first.key.kind().to_string(),
            severity: episode.clone().map(|event| event.severity).max().unwrap_or(first.severity),
            resource: first.key.resource().to_string(),
            opened: second(first),
            closed: episode.find(|event| event.is_closed()).map(second),
            text: format!("{} | {}", first.summary, first.cause),
        }
    }
}

impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, severity, resource, opened, closed, text } = self;
        let closed = closed.map_or_else(|| "the end".to_owned(), |second| format!("{second} s"));
        write!(f, "{opened} s to {closed}: {severity} {kind} of {resource}: {text}")
    }
}
