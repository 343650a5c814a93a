use std::fmt;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Detector, Finding, Inputs, RuleStatus};
use tidegate_event::internal::{Trace, map_times};
use tidegate_event::{Event, IssueEvent, Signal};

use crate::cluster::Inner;
use crate::time::Scale;

/// The maximum simulated time of a tick after the last sample, before the end of the scenario.
const MAX_LEAD: TimeDelta = TimeDelta::seconds(30);
/// The maximum simulated time in seconds that is filled with ticks.
const MAX_TICKS: i64 = 600;

/// A detector in the simulated time of a [`Cluster`](crate::Cluster), where "for 5 minutes" takes some seconds.
///
/// The router and its integrations keep real time, so that rate limits, `Retry-After` and update intervals of real
/// services stay valid. This wrapper converts signals and ticks to simulated time, and findings back.
///
/// - The detector gets a tick for each simulated second, and one before each sample or round of gossip.
/// - Before the end of the scenario, ticks are at most 30 simulated seconds ahead of the last sample or round.
///   Otherwise a program that is suspended for three seconds would look like a silent cluster.
///
/// [`Cluster::accelerate`](crate::Cluster::accelerate) creates it.
pub struct Accelerated<D> {
    detector: D,
    cluster: Arc<Inner>,
    /// The simulated time of the last tick.
    last_tick: Option<DateTime<Utc>>,
    /// The real time of the last sample or round of gossip.
    last_signal: Option<DateTime<Utc>>,
}

impl<D: Detector> Accelerated<D> {
    pub(crate) fn new(detector: D, cluster: Arc<Inner>) -> Self {
        Self { detector, cluster, last_tick: None, last_signal: None }
    }

    /// Ticks each simulated second up to `now`.
    fn advance(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let last = self.last_tick.replace(now).unwrap_or(now);
        let seconds = (now - last).num_seconds();
        if seconds <= MAX_TICKS {
            let ticks = (1..=seconds).map_while(|second| last.checked_add_signed(TimeDelta::seconds(second)));
            for at in ticks.filter(|at| *at < now) {
                self.detector.tick(at, findings);
            }
        }
        self.detector.tick(now, findings);
    }

    /// Returns the simulated time for a tick at the real time `now`.
    fn tick_time(&self, now: DateTime<Utc>) -> DateTime<Utc> {
        let simulated = self.cluster.scale.simulated_time(now);
        match self.last_signal {
            Some(last) if self.cluster.position().elapsed < self.cluster.story.duration() => {
                let latest = self.cluster.scale.simulated_time(last).checked_add_signed(MAX_LEAD);
                latest.map_or(simulated, |latest| latest.min(simulated))
            }
            _ => simulated,
        }
    }

    fn convert_back(&self, findings: &mut [Finding]) {
        for finding in findings {
            map_times(&mut finding.key, |at| self.cluster.scale.real_time(at));
            finding.at = self.cluster.scale.real_time(finding.at);
        }
    }
}

impl<D: Detector> Detector for Accelerated<D> {
    fn kind(&self) -> &str {
        self.detector.kind()
    }

    fn wrapped(&self) -> Option<&dyn Detector> {
        Some(&self.detector)
    }

    fn wrapped_mut(&mut self) -> Option<&mut dyn Detector> {
        Some(&mut self.detector)
    }

    /// Also receives the samples of other detectors, because every sample advances the simulated time.
    fn inputs(&self) -> Inputs {
        Inputs::passive().union(self.detector.inputs())
    }

    fn status(&self) -> Option<RuleStatus> {
        let mut status = self.detector.status()?;
        for (_, at) in status.series.iter_mut().filter_map(|series| series.last.as_mut()) {
            *at = self.cluster.scale.real_time(*at);
        }
        Some(status)
    }

    /// The detector's trace has simulated times, so a chart uses the findings.
    fn trace(&self, _: &IssueEvent) -> Option<Trace> {
        None
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        let earlier = findings.len();
        // Logs, notifications and restored issues may be old.
        let at = match signal {
            Signal::Event(Event::Metric(sample)) => Some(sample.at),
            Signal::Views(views) => Some(views.at),
            _ => None,
        };
        if let Some(at) = at {
            self.last_signal = self.last_signal.max(Some(at));
            let at = self.cluster.scale.simulated_time(at);
            if self.last_tick.is_none_or(|last| last < at) {
                self.advance(at, findings);
            }
        }
        self.detector.observe(&simulated(signal, self.cluster.scale), findings);
        self.convert_back(&mut findings[earlier..]);
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let earlier = findings.len();
        self.advance(self.tick_time(now), findings);
        self.convert_back(&mut findings[earlier..]);
    }
}

impl<D: Detector> fmt::Debug for Accelerated<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Accelerated")
            .field("kind", &self.detector.kind())
            .field("scale", &self.cluster.scale)
            .finish_non_exhaustive()
    }
}

/// Returns `signal` with all its times converted.
fn simulated(signal: &Signal, scale: Scale) -> Signal {
    let mut signal = signal.clone();
    let convert = |at: &mut DateTime<Utc>| *at = scale.simulated_time(*at);
    match &mut signal {
        Signal::Event(Event::Metric(sample)) => convert(&mut sample.at),
        Signal::Event(Event::Log(record)) => convert(&mut record.at),
        Signal::Event(Event::Notification(notification)) => convert(&mut notification.at),
        Signal::Event(Event::Issue(issue)) => {
            convert(&mut issue.opened_at);
            convert(&mut issue.at);
            map_times(&mut issue.key, |at| scale.simulated_time(at));
        }
        Signal::Views(views) => convert(&mut views.at),
        Signal::Gap { .. } | Signal::Retired { .. } | Signal::Restored { .. } => {}
    }
    signal
}

#[cfg(test)]
mod tests;
