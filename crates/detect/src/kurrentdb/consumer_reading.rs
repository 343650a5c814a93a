//! The only decoder for the metrics of projections and persistent subscriptions.
//!
//! The source, the detectors, the status page and the essential metrics all pass their samples through it.

use serde::{Deserialize, Serialize};
use tidegate_event::{Reading, Sample};

pub use self::checkpoints::Checkpoints;
pub(crate) use self::checkpoints::explained_by_parking;
pub(crate) use self::details::LogPosition;
pub use self::details::{Details, Exposure, GroupDetails, Unlinked};
pub use self::projection::ProjectionReading;
pub use self::subscription::{Backlog, MIN_CHECKPOINT, SubscriptionReading};

mod checkpoints;
mod details;
mod projection;
mod subscription;
#[cfg(test)]
mod tests;

/// The values of a projection or a subscription in one response of the leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<Option<f64>>", into = "Vec<Option<f64>>")]
pub enum ConsumerReading {
    /// No sample has arrived.
    #[default]
    Empty,
    /// The values of a projection.
    Projection(ProjectionReading),
    /// The values of a subscription.
    Subscription(SubscriptionReading),
}

/// A value for the status page and the metrics. `None` means that the server has reported it as unknown.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConsumerFigure {
    /// 1 while a projection runs, otherwise 0.
    Running(f64),
    /// The share of the log that a projection has read.
    Progress(Option<f64>),
    /// The number of a subscription's clients.
    Connections(f64),
    /// The number of its parked messages.
    Parked(f64),
    /// Its backlog.
    Backlog(Option<Backlog>),
}

/// The metric that fills a field of the reading `R`.
struct Field<R> {
    metric: &'static str,
    /// The unit in the evidence; `None` for flags.
    unit: Option<&'static str>,
    value: fn(&mut R) -> &mut Option<f64>,
    /// Returns the figure that the field completes.
    figure: fn(&R) -> Option<ConsumerFigure>,
}

impl<R: Copy> Field<R> {
    const fn new(metric: &'static str, unit: Option<&'static str>, value: fn(&mut R) -> &mut Option<f64>) -> Self {
        Self { metric, unit, value, figure: |_| None }
    }

    const fn with_figure(self, figure: fn(&R) -> Option<ConsumerFigure>) -> Self {
        Self { figure, ..self }
    }

    fn get(&self, mut reading: R) -> Option<f64> {
        *(self.value)(&mut reading)
    }

    fn set(&self, mut reading: R, value: f64) -> R {
        *(self.value)(&mut reading) = Some(value);
        reading
    }
}

impl ConsumerReading {
    /// Returns the names of all metrics, in the order of the saved form.
    pub(crate) fn metrics() -> impl Iterator<Item = &'static str> {
        projection::FIELDS.iter().map(|field| field.metric).chain(subscription::FIELDS.iter().map(|field| field.metric))
    }

    pub(crate) fn has_metric(name: &str) -> bool {
        Self::metrics().any(|metric| metric == name)
    }

    /// Adds a sample, and returns the figure that it completes. Ignores other metrics.
    pub fn add(&mut self, sample: &Sample) -> Option<ConsumerFigure> {
        let has_other_reason = || sample.labels.value("reason").is_none_or(|reason| &**reason != "max-retries");
        if *sample.name == *subscription::PARK_REQUESTS && has_other_reason() {
            return None;
        }
        self.set(&sample.name, sample.value())
    }

    pub(crate) fn set(&mut self, metric: &str, value: f64) -> Option<ConsumerFigure> {
        if let Some(field) = projection::FIELDS.iter().find(|field| field.metric == metric) {
            let reading = field.set(self.projection(), value);
            *self = Self::Projection(reading);
            return (field.figure)(&reading);
        }
        let field = subscription::FIELDS.iter().find(|field| field.metric == metric)?;
        let reading = field.set(self.subscription(), value);
        *self = Self::Subscription(reading);
        (field.figure)(&reading)
    }

    /// Returns the values of a projection. A subscription has none of them.
    pub fn projection(&self) -> ProjectionReading {
        if let Self::Projection(reading) = self { *reading } else { ProjectionReading::default() }
    }

    /// Returns the values of a subscription. A projection has none of them.
    pub fn subscription(&self) -> SubscriptionReading {
        if let Self::Subscription(reading) = self { *reading } else { SubscriptionReading::default() }
    }

    /// Fills the missing values with `earlier` ones.
    pub(crate) fn or(&self, earlier: &Self) -> Self {
        match *self {
            Self::Empty => *earlier,
            Self::Projection(reading) => Self::Projection(fill(&projection::FIELDS, reading, earlier.projection())),
            Self::Subscription(reading) => {
                Self::Subscription(fill(&subscription::FIELDS, reading, earlier.subscription()))
            }
        }
    }

    /// Returns the values for the evidence of an issue.
    pub(crate) fn evidence(&self) -> Vec<Reading> {
        let readings = evidence(&projection::FIELDS, self.projection())
            .chain(evidence(&subscription::FIELDS, self.subscription()));
        readings.filter(|reading| reading.value < subscription::DELETED).collect()
    }
}

fn fill<R: Copy>(fields: &[Field<R>], mut reading: R, mut earlier: R) -> R {
    for field in fields {
        let value = (field.value)(&mut reading);
        *value = value.or(*(field.value)(&mut earlier));
    }
    reading
}

fn evidence<R: Copy>(fields: &[Field<R>], reading: R) -> impl Iterator<Item = Reading> {
    fields.iter().filter_map(move |field| Some(Reading::new(field.metric, field.get(reading)?, field.unit?)))
}

impl From<Vec<Option<f64>>> for ConsumerReading {
    fn from(saved: Vec<Option<f64>>) -> Self {
        let mut reading = Self::Empty;
        for (metric, value) in Self::metrics().zip(saved) {
            if let Some(value) = value {
                reading.set(metric, value);
            }
        }
        reading
    }
}

/// The saved form has a value for each metric, without the missing ones at the end.
impl From<ConsumerReading> for Vec<Option<f64>> {
    fn from(reading: ConsumerReading) -> Self {
        let mut values: Self = projection::FIELDS.iter().map(|field| field.get(reading.projection())).collect();
        values.extend(subscription::FIELDS.iter().map(|field| field.get(reading.subscription())));
        values.truncate(values.iter().rposition(Option::is_some).map_or(0, |last| last + 1));
        values
    }
}
