use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::fleet;
use tidegate_event::internal::{as_catching_up, with_incident};
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Resource, Sample, Severity, Signal};

pub(crate) use self::alert::CHECK_PROJECTION;
use self::progress::{ConsumerHealth, Problem, Progress};
pub use self::reading::{Lag, LagIncident, LagNote, LagReading};
use crate::clock::to_ms;
use crate::common::{Common, common_settings};
use crate::figure::{capitalized, duration};
use crate::internal::{replaced, waiting_to_close};
use crate::resources::{Resources, Tracked};
use crate::{BlindSpot, Condition, DetectError, Detector, Finding, Inputs, IssueDetails, PendingIssue, list};

mod alert;
mod progress;
mod reading;
#[cfg(test)]
mod tests;

const MAX_CONSUMERS: usize = fleet::MAX_PARTS;

/// The `consumer-lagging` detector: finds stale read models from each [`LagReading`].
///
/// - **Opens** an error when an event has waited for `max_lag` without a new highest checkpoint, or when the checkpoint stays invalid.
///   It is also an error if the projection of its stream has not run for `max_lag` while applications write.
///   Opens a warning if the consumer advances without catching up, has no checkpoint yet, or if its checkpoint is unreadable
///   and no event has arrived since.
///   If the checkpoint is readable again and the consumer stays stopped, a new issue replaces the error.
/// - **Closes** at half of `max_lag`, or after 2 minutes below `max_lag`.
/// - **Missing data**: after a minute without a known lag, the state is unknown.
///
/// **Inputs**: a [`LagReading`] for each consumer.
#[derive(Debug)]
pub struct ConsumerLagging {
    settings: ConsumerLaggingBuilder,
    consumers: Resources<Progress>,
}

/// The settings of a [`ConsumerLagging`] detector. Each consumer has its own threshold.
#[derive(Debug, Clone)]
#[must_use]
pub struct ConsumerLaggingBuilder {
    common: Common<Option<Severity>, Option<Name>>,
}

impl ConsumerLaggingBuilder {
    common_settings!(common, severity = "error, or warning while the consumer advances", stale_after = "60 s");

    /// Creates the detector.
    ///
    /// # Errors
    /// If `stale_after` is less than three times the polling interval.
    pub fn build(self) -> Result<ConsumerLagging, DetectError> {
        self.common.check()?;
        let consumers = Resources::new(ConsumerLagging::KIND, self.common.stale_after, MAX_CONSUMERS);
        Ok(ConsumerLagging { settings: self, consumers })
    }

    fn details(
        &self,
        resource: &Resource,
        problem: Problem,
        reading: &LagReading,
        progress: &Progress,
    ) -> IssueDetails {
        let mut details = alert::details(resource, problem, reading, progress.highest());
        details.severity = self.common.severity.unwrap_or(details.severity);
        details.remedy = self.common.remedy.clone().unwrap_or(details.remedy);
        details
    }

    /// Adds the findings if the condition has changed.
    fn judge(
        &self,
        consumer: &mut Tracked<Progress>,
        sample: &Sample,
        mut reading: LagReading,
        findings: &mut Vec<Finding>,
    ) {
        let key = || IssueKey::new(ConsumerLagging::KIND, sample.resource.clone());
        consumer.state.correct_age(&mut reading.lag);
        let at = sample.at.timestamp_millis();
        let was_unknown = consumer.clear_unknown();
        let former = consumer.state.reported.map(|(problem, _)| problem);
        let is_open = consumer.is_open();
        consumer.state.pending = None;
        let problem = match consumer.state.assess(&reading, at) {
            ConsumerHealth::Healthy => {
                consumer.close();
                consumer.state.close();
                let cleared = || Condition::cleared(alert::resolution(former, &reading));
                return findings.extend(is_open.then(|| Finding::new(key(), cleared(), sample.at)));
            }
            ConsumerHealth::Settling if is_open => {
                consumer.state.is_settling = true;
                return findings.push(waiting_to_close(key(), &alert::resolution(former, &reading), sample.at));
            }
            ConsumerHealth::Confirmed(problem) if is_open || problem != Problem::CatchingUp => problem,
            ConsumerHealth::Pending(problem) if is_open && former == Some(problem) => problem,
            // The lag is too high again, but one reading does not show that the consumer has stopped.
            ConsumerHealth::Pending(Problem::Stopped | Problem::FallingBehind)
                if is_open && consumer.state.is_settling =>
            {
                Problem::FallingBehind
            }
            ConsumerHealth::Pending(problem) => {
                consumer.state.pending = Some((problem, reading));
                return;
            }
            ConsumerHealth::Confirmed(_) | ConsumerHealth::Settling | ConsumerHealth::Undecided => return,
        };
        let state = &mut consumer.state;
        // The alert about the store may be acknowledged, so a consumer that stays dead needs its own.
        let was_alive = matches!(former, Some(Problem::Paused | Problem::FallingBehind | Problem::CatchingUp));
        state.blames_store |= problem == Problem::Unreadable && (!is_open || was_alive);
        let is_dead = matches!(problem, Problem::Stopped | Problem::Repeating);
        if is_dead && state.blames_store && state.has_outlasted_store(&reading, at) {
            findings.push(replaced(key(), alert::STORE_HAS_RETURNED, sample.at));
            state.close();
            state.incident = None;
        }
        // An older issue stays out of an incident. Its alert may be acknowledged, and would hide the other consumers.
        let is_stop = !matches!(problem, Problem::FallingBehind | Problem::CatchingUp | Problem::Ahead);
        if !is_stop || (is_open && state.incident.is_none()) {
            reading.incident = None;
        }
        let incident = reading.incident.as_ref().map(|incident| incident.id.clone());
        let has_same_incident = std::mem::replace(&mut state.incident, incident) == state.incident;
        let has_returned = std::mem::take(&mut state.is_settling);
        let report = Some((problem, to_ms(reading.lag.age().unwrap_or_default())));
        if std::mem::replace(&mut state.reported, report) == report
            && !was_unknown
            && !has_returned
            && has_same_incident
        {
            return;
        }
        consumer.open(consumer.state.start(problem).unwrap_or(at));
        let key = consumer.state.incident.iter().cloned().fold(key(), with_incident);
        let key = if problem == Problem::CatchingUp { as_catching_up(key) } else { key };
        let condition = Condition::Met(self.details(&sample.resource, problem, &reading, &consumer.state));
        findings.push(Finding::new(key, condition, sample.at).since(consumer.began_at()));
    }
}

impl ConsumerLagging {
    /// The kind of issue.
    pub const KIND: &'static str = "consumer-lagging";

    /// Returns the default settings.
    pub fn builder() -> ConsumerLaggingBuilder {
        ConsumerLaggingBuilder { common: Common::new(None, None, Duration::from_mins(1)) }
    }

    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let Some(reading) = LagReading::from_sample(sample) else {
            return self.consumers.observe_list(&list::CONSUMERS, sample, findings);
        };
        self.consumers.update(&sample.resource, sample.at.timestamp_millis(), |consumer, times| {
            if matches!(reading.lag, Lag::Scanning { .. } | Lag::Outage | Lag::Unreadable) {
                consumer.state.assess(&reading, times.at);
                return None;
            }
            consumer.advance(times).then(|| self.settings.judge(consumer, sample, reading, findings))
        });
    }
}

impl Detector for ConsumerLagging {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_metrics([LagReading::METRIC]).with_metrics(list::CONSUMERS.metrics())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample, findings),
            other => self.consumers.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || format!("The lag has not been measured for {}.", duration(self.settings.common.stale_after));
        self.consumers.tick(now, why, findings);
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let pending = |(resource, progress): (&Resource, &Progress)| {
            let (problem, reading) = progress.pending.as_ref()?;
            // It is too early to state why the consumer is behind.
            let is_early = matches!(problem, Problem::Stopped | Problem::Repeating | Problem::FallingBehind);
            let assumed = if is_early { Problem::FallingBehind } else { *problem };
            let details = self.settings.details(resource, assumed, reading, progress);
            let behind = || format!("{} is {}", capitalized(&resource.to_string()), reading.lag);
            let early = || {
                IssueDetails::new(details.severity, behind())
                    .with_cause("Its checkpoint is behind the end of its stream.")
            };
            Some(PendingIssue::of(resource.clone(), if is_early { early() } else { details }))
        };
        self.consumers.without_issue(cluster).filter_map(pending).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.consumers.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.consumers.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.consumers.restore_progress("", saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.consumers.remove(issue.key.resource());
    }
}
