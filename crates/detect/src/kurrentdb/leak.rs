use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::figure::number;
use tidegate_event::fleet;
use tidegate_event::{Event, IssueEvent, Name, Reading, Resource, Sample, Severity, Signal};

use crate::clock::to_ms;
use crate::common::{Common, common_settings};
use crate::figure::{duration, on};
use crate::resources::Resources;
use crate::{BlindSpot, Condition, DetectError, DetectErrorKind, Detector, Finding, Inputs, IssueDetails};
use growth::{Clients, Leak, LeakChange, START};

mod growth;
#[cfg(test)]
mod tests;

/// The metrics, each with the name of what it counts.
const METRICS: [(&str, &str); 2] =
    [("kurrentdb.current_incoming_grpc_calls", "calls"), ("kurrentdb.kestrel_connections", "connections")];
/// The counters that show the load, each with a label and its value. Batch appends are no calls of their own.
const LOAD: [(&str, &str, &str); 2] =
    [("kurrentdb.incoming_grpc_calls", "kind", "total"), ("kurrentdb.io_events", "activity", "written")];
const MAX_NODES: usize = fleet::MAX_NODES;
const REMEDY: &str = "Find the client with the most connections or traffic, on the node: `ss -tni 'sport = :2113'`. Restart it, \
                      and make it reuse its connection and end the subscriptions that it no longer needs.";

/// The `client-leak` detector: finds nodes whose open gRPC calls or connections grow for hours.
///
/// It compares the lowest number in each half hour, so bursts and deployments do not count.
///
/// - **Opens** when that number has grown for 4 hours, at least in every second half hour, has doubled, and has grown by at least 200.
///   It takes 12 hours if the rate of calls and writes has grown too, or if the node had nearly as many in the last 8 days.
/// - **Closes** when half of the growth is gone, or after 4 hours without growth.
/// - **Missing data**: after a minute without measurements, the state is unknown.
///
/// **Inputs**: `kurrentdb.current_incoming_grpc_calls` or `kurrentdb.kestrel_connections`; optionally
/// `kurrentdb.incoming_grpc_calls` with `kind="total"` and `kurrentdb.io_events` with `activity="written"`.
#[derive(Debug)]
pub struct ClientLeak {
    settings: ClientLeakBuilder,
    nodes: Resources<Clients>,
}

/// The settings of a [`ClientLeak`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct ClientLeakBuilder {
    open_after: Duration,
    common: Common<Severity, Name>,
}

impl ClientLeakBuilder {
    common_settings!(common, severity = "warning", stale_after = "60 s");

    /// Sets how long the number must grow. It is compared eight times in that time. Default: 4 hours.
    pub fn with_open_after(mut self, open_after: Duration) -> Self {
        self.open_after = open_after;
        self
    }

    /// Returns how long the number must grow.
    pub fn open_after(&self) -> Duration {
        self.open_after
    }

    /// Creates the detector.
    ///
    /// # Errors
    /// If `open_after` is zero, or `stale_after` is less than three times the polling interval.
    pub fn build(self) -> Result<ClientLeak, DetectError> {
        if to_ms(self.open_after) == 0 {
            let context = "open.for is 0; it must be longer, such as 4 h".to_owned();
            return Err(DetectError::new(DetectErrorKind::Missing, context));
        }
        self.common.check()?;
        let nodes = Resources::new(ClientLeak::KIND, self.common.stale_after, MAX_NODES);
        Ok(ClientLeak { settings: self, nodes })
    }
}

impl ClientLeak {
    /// The kind of issue.
    pub const KIND: &'static str = "client-leak";

    /// Returns the default settings.
    pub fn builder() -> ClientLeakBuilder {
        ClientLeakBuilder {
            open_after: Duration::from_hours(4),
            common: Common::new(Severity::Warning, REMEDY.into(), Duration::from_mins(1)),
        }
    }

    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let is_sample = |(name, label, value): (&str, &str, &str)| {
            *sample.name == *name && sample.labels.value(label).is_some_and(|own| **own == *value)
        };
        if let Some(counter) = LOAD.into_iter().position(is_sample) {
            self.nodes.update_existing(&sample.resource, sample.at.timestamp_millis(), |node, _| {
                node.state.work[counter].replace(sample.value())
            });
        }
        let Some(metric) = METRICS.iter().position(|(name, _)| *sample.name == **name) else { return };
        let open_after = to_ms(self.settings.open_after);
        let verdict = self.nodes.update(&sample.resource, sample.at.timestamp_millis(), |node, times| {
            // Both metrics have the same time.
            node.advance(times);
            node.measure(metric, sample.value(), times.at, open_after)
        });
        let noun = METRICS[metric].1;
        let now = number(sample.value());
        let condition = match verdict {
            None => return,
            Some(LeakChange::Met(leak)) => Condition::Met(self.details(&sample.resource, leak, sample.value())),
            Some(LeakChange::Fallen) => Condition::cleared(format!("The open {noun} have fallen to {now}.")),
            Some(LeakChange::Steady(_)) => {
                let time = duration(self.settings.open_after);
                Condition::cleared(format!("The open {noun} have not grown for {time}, and are at {now}."))
            }
        };
        let grew_at = if let Some(LeakChange::Steady(at)) = verdict { at } else { None };
        findings.push(self.nodes.finding(&sample.resource, condition, sample.at).last_seen(grew_at));
    }

    fn details(&self, resource: &Resource, leak: Leak, value: f64) -> IssueDetails {
        let (metric, noun) = METRICS[leak.metric];
        let cause = format!(
            "The open {noun} have grown for at least {}, from {} to {}. A client may leak them.",
            duration(self.settings.open_after),
            number(leak.start),
            number(value)
        );
        IssueDetails::new(self.settings.common.severity, format!("Open {noun}{} keep growing", on(resource)))
            .with_cause(cause)
            .with_remedy(self.settings.common.remedy.clone())
            .with_evidence([Reading::new(metric, value, "1"), Reading::new(START, leak.start, "1")])
    }
}

impl Detector for ClientLeak {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_metrics(METRICS.map(|(name, _)| name)).with_metrics(LOAD.map(|(name, ..)| name))
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample, findings),
            other => self.nodes.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || {
            format!(
                "The calls and connections have not been measured for {}.",
                duration(self.settings.common.stale_after)
            )
        };
        self.nodes.tick(now, why, findings);
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.nodes.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.nodes.save_progress(&duration(self.settings.open_after))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.nodes.restore_progress(&duration(self.settings.open_after), saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.nodes.remove(issue.key.resource());
    }
}
