use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, Name, Resource, Sample, Severity, Signal};

use crate::clock::to_ms;
use crate::figure::{capitalized, duration};
use crate::list::{self, List};
use crate::remedy::{Remedy, Target};
use crate::resources::Resources;
use crate::scope::Scope;
use crate::{Condition, DetectError, DetectErrorKind, Detector, Finding, Inputs, IssueDetails};
use consumer::{Consumer, Stall, Verdict};

mod consumer;
mod metrics;
#[cfg(test)]
mod tests;

const OPEN_AFTER: Duration = Duration::from_mins(10);
const STALE_AFTER: Duration = Duration::from_mins(1);
const MAX_CONSUMERS: usize = 100_000;

/// The detector of consumers that stand still although there is work: `projection-stalled` and `subscription-stalled`.
///
/// - **Opens** after 10 minutes without progress. A [projection](Self::projection) has work if it is running, and has not
///   read the whole log or has buffered events or pending writes. A persistent [subscription](Self::subscription) has work
///   if it has received an event since its last progress, because a checkpoint may stay a few events behind the end.
/// - **Closes** with the next progress, when a projection has no more work or is stopped, or when the consumer is deleted.
/// - **Missing data**: after a minute without measurements, the state is unknown, and the 10 minutes begin again.
///
/// The issue belongs to the cluster, because only the leader measures.
#[derive(Debug)]
pub struct Stalled {
    settings: StalledBuilder,
    scope: Scope,
    consumers: Resources<Consumer>,
}

/// The settings of a [`Stalled`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct StalledBuilder {
    subject: &'static Subject,
    open_after: Duration,
    severity: Severity,
    stale_after: Duration,
    source_interval: Option<Duration>,
    remedy: Remedy,
}

/// A kind of consumer.
#[derive(Debug)]
struct Subject {
    kind: &'static str,
    noun: &'static str,
    /// The start of the names of its metrics.
    metrics: &'static str,
    /// The part of the resource.
    part: &'static str,
    severity: Severity,
    list: &'static List,
    remedy: fn(&Target<'_>) -> String,
}

const PROJECTION: Subject = Subject {
    kind: "projection-stalled",
    noun: "projection",
    metrics: "kurrentdb.projection_",
    part: list::PROJECTION,
    severity: Severity::Warning,
    list: &list::PROJECTIONS,
    remedy: |target| {
        let disable = target.post("/projection/{projection}/command/disable");
        let enable = target.post("/projection/{projection}/command/enable");
        format!("Look for errors of the projection in the leader's log, then restart it: {disable} && {enable}")
    },
};

const SUBSCRIPTION: Subject = Subject {
    kind: "subscription-stalled",
    noun: "subscription",
    metrics: "kurrentdb.persistent_sub_",
    part: list::SUBSCRIPTION,
    severity: Severity::Error,
    list: &list::SUBSCRIPTIONS,
    remedy: |target| {
        let info = target.url("/subscriptions/{event_stream_id}/{group_name}/info");
        format!(
            "Start the consumer, or restart it if it acknowledges no messages. To list the connections: curl -u admin {info}"
        )
    },
};

impl StalledBuilder {
    fn new(subject: &'static Subject) -> Self {
        Self {
            subject,
            open_after: OPEN_AFTER,
            severity: subject.severity,
            stale_after: STALE_AFTER,
            source_interval: None,
            remedy: Remedy::command(subject.remedy),
        }
    }

    /// Sets after how long without progress the issue opens. Default: 10 minutes.
    pub fn with_open_after(mut self, open_after: Duration) -> Self {
        self.open_after = open_after;
        self
    }

    /// Sets the severity. Default: [`Severity::Warning`] for projections, [`Severity::Error`] for subscriptions.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets after how long without a measurement the state is unknown. Default: 60 s.
    pub fn with_stale_after(mut self, stale_after: Duration) -> Self {
        self.stale_after = stale_after;
        self
    }

    /// Sets the polling interval of the source. [`build`](Self::build) then checks that `stale_after` is at least three
    /// times as long.
    pub fn with_source_interval(mut self, interval: Duration) -> Self {
        self.source_interval = Some(interval);
        self
    }

    /// Sets the recommended action, as a sentence.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Remedy::Text(remedy.into());
        self
    }

    /// Returns after how long without progress the issue opens.
    pub fn open_after(&self) -> Duration {
        self.open_after
    }

    /// Creates the detector.
    ///
    /// # Errors
    /// If `open_after` is zero, or `stale_after` is less than three times the polling interval.
    pub fn build(self) -> Result<Stalled, DetectError> {
        if to_ms(self.open_after) == 0 {
            let context = "open.for is 0; it must be longer, such as 10 min".to_owned();
            return Err(DetectError::new(DetectErrorKind::Missing, context));
        }
        crate::threshold::check_stale_after(self.stale_after, self.source_interval)?;
        let scope = Scope { parts: vec![self.subject.part.into()], is_cluster: true };
        let consumers = Resources::new(self.subject.kind, self.stale_after, MAX_CONSUMERS);
        Ok(Stalled { settings: self, scope, consumers })
    }
}

impl Stalled {
    /// Returns the default settings of `projection-stalled`. Severity: warning.
    pub fn projection() -> StalledBuilder {
        StalledBuilder::new(&PROJECTION)
    }

    /// Returns the default settings of `subscription-stalled`. Severity: error.
    pub fn subscription() -> StalledBuilder {
        StalledBuilder::new(&SUBSCRIPTION)
    }

    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let Some(metric) = metrics::index(&sample.name) else {
            return self.consumers.observe_list(self.settings.subject.list, sample, findings);
        };
        let Some(resource) = self.scope.resource(sample) else { return };
        let open_after = to_ms(self.settings.open_after);
        let verdict = self.consumers.update(&resource, sample.at.timestamp_millis(), |consumer, times| {
            let verdict = consumer.advance(times).then(|| consumer.finish_round(open_after, times.at));
            consumer.state.add(metric, sample.value(), times.at);
            verdict
        });
        let noun = self.settings.subject.noun;
        let condition = match verdict {
            None | Some(Verdict::Same) => return,
            Some(Verdict::Met(stall)) => Condition::Met(self.details(&resource, stall, sample)),
            Some(Verdict::Progress) => Condition::cleared(format!("The {noun} makes progress again.")),
            Some(Verdict::Stopped) => Condition::cleared(format!("The {noun} is no longer running.")),
            Some(Verdict::Idle) => Condition::cleared(format!("The {noun} reports no waiting events.")),
        };
        findings.push(self.consumers.finding(&resource, condition, sample.at));
    }

    fn details(&self, resource: &Resource, stall: Stall, sample: &Sample) -> IssueDetails {
        let noun = self.settings.subject.noun;
        let since = tidegate_event::figure::time(DateTime::from_timestamp_millis(stall.since).unwrap_or_default());
        let state = stall.state.map(|state| format!(" {state}")).unwrap_or_default();
        IssueDetails {
            severity: self.settings.severity,
            summary: format!("{} has stopped making progress", capitalized(&resource.to_string())),
            cause: format!("The {noun} has made no progress since {since}, although there are more events.{state}"),
            remedy: self.settings.remedy.text(sample),
            evidence: stall.evidence,
        }
    }
}

impl Detector for Stalled {
    fn kind(&self) -> &str {
        self.consumers.kind()
    }

    fn inputs(&self) -> Inputs {
        let StalledBuilder { subject, remedy, .. } = &self.settings;
        let own = metrics::METRICS.into_iter().map(|(name, ..)| name).filter(|name| name.starts_with(subject.metrics));
        Inputs::none().with_metrics(own).with_metrics(subject.list.metrics()).with_metrics(remedy.metric())
    }

    #[inline]
    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) if sample.name.starts_with(self.settings.subject.metrics) => {
                self.sample(sample, findings);
            }
            Signal::Event(Event::Metric(sample)) => self.settings.remedy.observe(sample),
            other => self.consumers.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let settings = &self.settings;
        let why =
            || format!("The {} has not been measured for {}.", settings.subject.noun, duration(settings.stale_after));
        self.consumers.tick(now, why, findings);
    }
}
