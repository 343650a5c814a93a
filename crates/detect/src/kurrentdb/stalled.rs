use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::fleet;
use tidegate_event::internal::with_incident;
use tidegate_event::{Event, IssueEvent, IssueKey, LogRecord, Resource, Sample, Severity, Signal};

use crate::clock::to_ms;
use crate::common::{Common, common_settings};
use crate::figure::{capitalized, duration};
use crate::internal::waiting_to_close;
use crate::kurrentdb::consumer_reading::{ConsumerReading, Details, Unlinked};
use crate::list::{self, List};
use crate::remedy::{Remedy, Target};
use crate::resources::Resources;
use crate::scope::{Parts, Scope};
use crate::{
    BlindSpot, Condition, DetectError, DetectErrorKind, Detector, Finding, Inputs, IssueDetails, PendingIssue,
    Threshold,
};
use consumer::{Consumer, Kind, Stall, StallChange};
use services::Services;
pub use services::omit_stalled_streams;
pub use subsystem::PART as SUBSYSTEM_PART;

mod backlog;
mod consumer;
mod parking;
mod problem;
mod progress;
mod projection;
mod round;
mod services;
mod subscription;
mod subsystem;
#[cfg(test)]
mod tests;

/// The start of the line that a leader logs when a subscription faults.
const FAULT: &str = "A non-recoverable error has occurred in persistent subscription";
const OPEN_AFTER: Duration = Duration::from_mins(10);
const STALE_AFTER: Duration = Duration::from_mins(1);
const MAX_CONSUMERS: usize = fleet::MAX_PARTS;

/// The detector of consumers that stand still although there is work: `projection-stalled` and `subscription-stalled`.
///
/// - A [projection](Self::projection) **opens** after 10 minutes with work and without progress. It has work if it has not read
///   the whole log, has buffered events or pending writes, is behind the other projections, misses writes of
///   clients, or is starting or stopping. If the leader runs no projections at
///   all, one issue opens after 3 minutes.
/// - A persistent [subscription](Self::subscription) **opens** after 10 minutes in which messages are unfinished and none
///   finishes, in which it parks each message, in which the low points of its backlog rise, or in which the system projection of
///   its stream misses writes. It opens at once if the leader logs a fault. Subscriptions with the same group name that stop
///   together list each other, and the router sends one alert for them.
/// - **Closes** with progress, when a projection has no more work or is stopped, or when the consumer is deleted. After a
///   restart of a projection, that must last for a minute.
/// - **Missing data**: after a minute without measurements, the state is unknown, and the 10 minutes begin again.
///
/// The issue belongs to the cluster, because only the leader measures.
///
/// **Limits** of `subscription-stalled`: it can open for a working consumer that handles a backlog at about one message a second,
/// and parks 8 to 30 % of the messages itself. It can miss:
/// - one message that is retried for ever while the others finish;
/// - a consumer that parks each message after retries, or on a stream with `$maxCount`, which opens `subscription-parked`;
/// - a handler that throws only after 15 s, with a high `minCheckPointCount`;
/// - a failing handler, if the source cannot read the details of the group;
/// - a filtered group on `$all` that falls behind.
///
/// **Inputs**: the leader's `kurrentdb.projection_*` or `kurrentdb.persistent_sub_*` metrics, which [`Detector::inputs`]
/// lists, with the label `projection`, or `event_stream_id` and `group_name`. For subscriptions, optionally log lines and
/// the details from the KurrentDB source.
#[derive(Debug)]
pub struct Stalled {
    settings: StalledBuilder,
    scope: Scope,
    parts: Parts,
    consumers: Resources<Consumer>,
    services: Services,
    /// The detector for all projections together.
    subsystem: Option<Threshold>,
}

// Users may rely on these. Only the boxed wording of `subsystem` lacks them, and that has no state.
impl UnwindSafe for Stalled {}
impl RefUnwindSafe for Stalled {}

/// The settings of a [`Stalled`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct StalledBuilder {
    subject: &'static Subject,
    open_after: Duration,
    common: Common<Option<Severity>>,
}

/// A kind of consumer.
#[derive(Debug)]
struct Subject {
    kind: &'static str,
    consumer: Kind,
    noun: &'static str,
    /// The start of the names of its metrics.
    metrics: &'static str,
    /// The part of the resource.
    part: &'static str,
    list: &'static List,
    remedy: fn(&Target<'_>) -> String,
}

const PROJECTION: Subject = Subject {
    kind: "projection-stalled",
    consumer: Kind::Projection,
    noun: "projection",
    metrics: "kurrentdb.projection_",
    part: list::PROJECTION,
    list: &list::PROJECTIONS,
    remedy: projection::restart,
};

const SUBSCRIPTION: Subject = Subject {
    kind: "subscription-stalled",
    consumer: Kind::Subscription,
    noun: "subscription",
    metrics: "kurrentdb.persistent_sub_",
    part: list::SUBSCRIPTION,
    list: &list::SUBSCRIPTIONS,
    remedy: problem::check_consumer,
};

impl StalledBuilder {
    common_settings!(
        common,
        severity = "warning for a single projection or a growing backlog, otherwise error",
        stale_after = "60 s"
    );

    fn new(subject: &'static Subject) -> Self {
        Self {
            subject,
            open_after: OPEN_AFTER,
            common: Common::new(None, Remedy::command(subject.remedy), STALE_AFTER),
        }
    }

    /// Sets after how long without progress the issue opens. Default: 10 minutes.
    pub fn with_open_after(mut self, open_after: Duration) -> Self {
        self.open_after = open_after;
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
        self.common.check()?;
        let scope = Scope { parts: vec![self.subject.part.into()], is_cluster: true };
        let consumers = Resources::new(self.subject.kind, self.common.stale_after, MAX_CONSUMERS);
        let subsystem = (self.subject.consumer == Kind::Projection).then(|| subsystem::threshold(&self)).transpose()?;
        Ok(Stalled {
            settings: self,
            scope,
            parts: Parts::default(),
            consumers,
            services: Services::default(),
            subsystem,
        })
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
        if !ConsumerReading::has_metric(&sample.name) && !sample.has_payload() {
            return self.consumers.observe_list(self.settings.subject.list, sample, findings);
        }
        let Some(resource) = self.scope.resource(sample, &mut self.parts) else { return };
        let open_after = to_ms(self.settings.open_after);
        let kind = self.settings.subject.consumer;
        let is_in_incident = self.services.is_in_incident(&resource);
        let mut left = None;
        let verdict = self.consumers.update(&resource, sample.at.timestamp_millis(), |consumer, times| {
            // The list of the other streams can change in each round.
            consumer.state.must_report |= is_in_incident;
            let (verdict, activity) =
                consumer.advance(times).then(|| consumer.finish_round(kind, open_after, times.at)).unzip();
            if let Some(activity) = activity.flatten() {
                left = self.services.update(&resource, activity);
                consumer.state.has_stopped = Some(self.services.contains(&resource));
                consumer.state.is_presumed = self.services.is_presumed(&resource);
            }
            consumer.state.add(sample);
            verdict
        });
        let mut incident = None;
        let condition = match verdict {
            None | Some(StallChange::Same) => return,
            Some(StallChange::Met(mut stall)) => {
                incident = stall.incident.take();
                self.services.check_start(&resource, stall.since);
                Condition::Met(self.details(&resource, stall, sample))
            }
            Some(StallChange::Settling(cause)) => {
                return findings.push(waiting_to_close(
                    IssueKey::new(self.kind(), resource.into_owned()),
                    cause,
                    sample.at,
                ));
            }
            Some(StallChange::Recovered(cause)) => {
                if left.is_some_and(|issue| self.services.keep_open(&resource, issue, cause)) {
                    return;
                }
                Condition::cleared(cause)
            }
        };
        let mut finding = self.consumers.finding(&resource, condition, sample.at);
        finding.key = incident.into_iter().fold(finding.key, with_incident);
        self.services.complete(&mut finding);
        findings.push(finding);
    }

    /// Records the fault of a subscription. Its next round opens the issue.
    fn fault(&mut self, record: &LogRecord) -> Option<()> {
        let id = record.fields.get("subscriptionId")?;
        let (stream, group) = id.as_str()?.rsplit_once("::")?;
        let cluster = Resource { cluster: record.resource.cluster.clone(), ..Resource::new() };
        let resource = cluster.with_part(format!("subscription {group} on {stream}"));
        self.consumers.update_existing(&resource, record.at.timestamp_millis(), |consumer, times| {
            consumer.state.subscription.faulted_at = Some(times.at);
            Some(())
        })
    }

    fn details(&self, resource: &Resource, stall: Stall, sample: &Sample) -> IssueDetails {
        IssueDetails {
            severity: self.settings.common.severity.unwrap_or(stall.severity),
            summary: format!("{} {}", capitalized(&resource.to_string()), stall.problem),
            cause: stall.cause,
            remedy: self.settings.common.remedy.text_with(stall.remedy, sample),
            evidence: stall.evidence,
        }
    }
}

impl Detector for Stalled {
    fn kind(&self) -> &str {
        self.consumers.kind()
    }

    fn inputs(&self) -> Inputs {
        let StalledBuilder { subject, common, .. } = &self.settings;
        let own = ConsumerReading::metrics().filter(|name| name.starts_with(subject.metrics));
        let of_groups = || Inputs::none().with_logs().with_marker(Details::METRIC).with_marker(Unlinked::METRIC);
        let others = self.subsystem.as_ref().map_or_else(of_groups, Threshold::inputs);
        others.with_metrics(own).with_metrics(subject.list.metrics()).with_metrics(common.remedy.metric())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        if let Some(subsystem) = &mut self.subsystem {
            match signal {
                Signal::Event(Event::Issue(issue)) if issue.key.resource().part.as_deref() == Some(subsystem::PART) => {
                    return subsystem.observe(signal, findings);
                }
                Signal::Event(Event::Issue(_)) => {}
                _ => subsystem.observe(signal, findings),
            }
        }
        match signal {
            Signal::Event(Event::Log(record)) if record.message.starts_with(FAULT) => _ = self.fault(record),
            Signal::Event(Event::Metric(sample)) if sample.name.starts_with(self.settings.subject.metrics) => {
                self.sample(sample, findings);
            }
            Signal::Event(Event::Metric(sample)) => self.settings.common.remedy.observe(sample),
            Signal::Event(Event::Issue(issue)) if **issue.key.kind() == *SUBSCRIPTION.kind => {
                self.services.resume(issue);
                self.consumers.observe(signal, findings);
            }
            other => self.consumers.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let settings = &self.settings;
        let why = || {
            format!(
                "The {} has not been measured for {}.",
                settings.subject.noun,
                duration(settings.common.stale_after)
            )
        };
        self.consumers.tick(now, why, findings);
        self.services.retain(|one| self.consumers.get(one).is_some_and(|one| one.is_open() || one.is_active()));
        self.services.tick(now, findings);
        if let Some(subsystem) = &mut self.subsystem {
            subsystem.tick(now, findings);
        }
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let pending = |(resource, consumer): (&Resource, &Consumer)| {
            let (problem, severity) = consumer.pending.as_ref()?;
            let summary = format!("{} {problem}", capitalized(&resource.to_string()));
            let details = IssueDetails::new(self.settings.common.severity.unwrap_or(*severity), summary);
            Some(PendingIssue::of(resource.clone(), details.with_cause("The last measurements show no progress.")))
        };
        let subsystem = self.subsystem.iter().flat_map(|subsystem| subsystem.pending(cluster));
        subsystem.chain(self.consumers.without_issue(cluster).filter_map(pending)).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.consumers.blind_spot()
    }

    /// Returns a line for the consumers, and one for the subsystem.
    fn save_progress(&self) -> Option<String> {
        let consumers = self.consumers.save_progress("");
        let subsystem = self.subsystem.as_ref().and_then(Threshold::save_progress);
        let has_progress = consumers.is_some() || subsystem.is_some();
        has_progress.then(|| format!("{}\n{}", consumers.unwrap_or_default(), subsystem.unwrap_or_default()))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let Some((of_consumers, of_subsystem)) = saved.split_once('\n') else { return };
        self.consumers.restore_progress("", of_consumers, pause);
        // Otherwise the first stream of a stopped service would open its issue alone.
        for (resource, consumer) in self.consumers.states().filter(|(_, one)| one.has_stopped == Some(true)) {
            // The restored times leave out the pause.
            let since = consumer.subscription.progress.busy_since();
            self.services.restore(resource, since.map(|since| since - to_ms(pause)), consumer.is_presumed);
        }
        if let Some(subsystem) = &mut self.subsystem {
            subsystem.restore_progress(of_subsystem, pause);
        }
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.services.forget(issue.key.resource());
        self.consumers.remove(issue.key.resource());
        if let Some(subsystem) = &mut self.subsystem {
            subsystem.forget_issue(issue);
        }
    }
}
