//! Combines samples into the datums of requests.

use std::collections::HashMap;

use aws_smithy_cbor::Encoder;
use chrono::{DateTime, TimeDelta, Utc};
use foldhash::fast::RandomState;
use smallvec::SmallVec;
use tidegate_event::{Labels, Resource, Sample};
use tidegate_sink::Reason;

use crate::body::{Dimensions, Metric};
use crate::name::{MAX_NAME, MAX_VALUE, RESOURCE, label, valid};
use crate::namespace::Origin;
use crate::unit::unit;

/// The most different values of a datum.
const MAX_VALUES: usize = 150;
/// The most dimensions of a datum.
const MAX_DIMENSIONS: usize = 30;
/// The highest age of a datum: two weeks, less the time for a request.
const MAX_AGE: TimeDelta = TimeDelta::minutes(2 * 7 * 24 * 60 - 1);
/// How far in the future a datum may be.
const MAX_AHEAD: TimeDelta = TimeDelta::hours(2);
/// The largest absolute value: 2^360.
const MAX_NUMBER: f64 = f64::from_bits((1023 + 360) << 52);

/// The smallest absolute value except 0: 2^-359. AWS documents this as a decimal number, and 2^-360 next to it.
const MIN_NUMBER: f64 = f64::from_bits((1023 - 359) << 52);

/// The size of a typical datum, to reserve memory.
const TYPICAL_BYTES: usize = 256;

/// Datums that are sent together, with the positions in the batch of their samples or issue.
#[derive(Debug, Clone)]
pub(crate) struct Piece {
    pub(crate) origin: Origin,
    pub(crate) datum_count: usize,
    /// The datums as they are in a request.
    pub(crate) encoded: Vec<u8>,
    pub(crate) places: SmallVec<[usize; 2]>,
}

/// Values with their positions in the batch. In a batch of many nodes, a series has only one.
type Values = SmallVec<[(f64, usize); 1]>;

/// A metric of CloudWatch in one minute.
#[derive(PartialEq, Eq, Hash)]
struct Series<'a> {
    name: &'a str,
    resource: &'a Resource,
    labels: &'a Labels,
    unit: &'a str,
    /// In seconds since the epoch.
    minute: i64,
}

/// Groups samples by series, in the order of their first samples.
pub(crate) struct Grouping<'a> {
    groups: HashMap<Series<'a>, usize, RandomState>,
    values: Vec<(Series<'a>, Values)>,
}

impl<'a> Grouping<'a> {
    pub(crate) fn with_capacity(series: usize) -> Self {
        let groups = HashMap::with_capacity_and_hasher(series, RandomState::default());
        Self { groups, values: Vec::with_capacity(series) }
    }

    /// Adds the sample at `place` of the batch.
    ///
    /// # Errors
    /// If CloudWatch would not accept it.
    pub(crate) fn add(&mut self, sample: &'a Sample, place: usize, now: DateTime<Utc>) -> Result<(), Reason> {
        check(sample, now)?;
        let series = || Series {
            name: &sample.name,
            resource: &sample.resource,
            labels: &sample.labels,
            unit: &sample.unit,
            minute: minute(sample.at),
        };
        let next = self.values.len();
        let group = *self.groups.entry(series()).or_insert(next);
        if group == next {
            self.values.push((series(), Values::new()));
        }
        // This includes -0.0, so that it counts as the same value as 0.0.
        let value = if sample.value().abs() < MIN_NUMBER { 0.0 } else { sample.value() };
        self.values[group].1.push((value, place));
        Ok(())
    }

    /// Returns the datums, and calls `reject` for samples with too many dimensions.
    pub(crate) fn pieces(self, chosen: Option<&[String]>, mut reject: impl FnMut(usize, Reason)) -> Vec<Piece> {
        let mut pieces = Vec::with_capacity(self.values.len());
        for (series, values) in self.values {
            let labels = series.labels.iter().map(|(name, value)| (&**name, &**value));
            let labels =
                labels.filter(|(name, _)| chosen.is_none_or(|chosen| chosen.iter().any(|label| label == name)));
            match dimensions(series.resource, labels) {
                Ok(dimensions) => series.combine(dimensions, values, &mut pieces),
                Err(reason) => values.into_iter().for_each(|(_, place)| reject(place, reason.clone())),
            }
        }
        pieces
    }
}

impl<'a> Series<'a> {
    /// Adds the datums for `values`: each different value once, with its count.
    fn combine(&self, dimensions: Dimensions<'a>, mut values: Values, pieces: &mut Vec<Piece>) {
        let metric = Metric { name: valid(self.name, MAX_NAME), dimensions, unit: unit(self.unit) };
        values.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut runs = values.chunk_by(|a, b| a.0.to_bits() == b.0.to_bits()).peekable();
        while runs.peek().is_some() {
            let (mut counted, mut places) = (SmallVec::<[_; 4]>::new(), SmallVec::new());
            for run in runs.by_ref().take(MAX_VALUES) {
                counted.push((run[0].0, run.len()));
                places.extend(run.iter().map(|(_, place)| *place));
            }
            let mut out = Encoder::new(Vec::with_capacity(TYPICAL_BYTES));
            metric.write(self.minute, &counted, &mut out);
            pieces.push(Piece { origin: Origin::of(self.name), datum_count: 1, encoded: out.into_writer(), places });
        }
    }
}

/// Returns the dimensions for a resource and labels. Empty values count as missing.
pub(crate) fn dimensions<'a>(
    resource: &'a Resource,
    labels: impl Iterator<Item = (&'a str, &'a str)>,
) -> Result<Dimensions<'a>, Reason> {
    let Resource { cluster, node, part } = resource;
    let names = RESOURCE.into_iter().zip([cluster, node, part]);
    let names = names.filter_map(|(name, value)| Some((name.into(), value.as_deref()?)));
    let dimensions: Dimensions<'a> = names
        .chain(labels.map(|(name, value)| (label(name), value)))
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| (name, valid(value, MAX_VALUE)))
        .collect();
    if dimensions.len() > MAX_DIMENSIONS {
        return Err(Reason::new(format!(
            "the metric has {} dimensions, but CloudWatch accepts {MAX_DIMENSIONS}; select fewer labels with `labels`",
            dimensions.len()
        )));
    }
    Ok(dimensions)
}

/// Returns the start of the minute in seconds since the epoch. CloudWatch aggregates by the minute.
pub(crate) fn minute(at: DateTime<Utc>) -> i64 {
    let seconds = at.timestamp();
    seconds - seconds.rem_euclid(60)
}

fn check(sample: &Sample, now: DateTime<Utc>) -> Result<(), Reason> {
    let (at, now) = (minute(sample.at), now.timestamp());
    let reason = if sample.name.is_empty() {
        "the metric has no name".to_owned()
    } else if at < now - MAX_AGE.num_seconds() {
        format!("the sample is from {}; CloudWatch accepts none older than two weeks", sample.at)
    } else if at > now + MAX_AHEAD.num_seconds() {
        format!(
            "the sample is from {}; CloudWatch accepts none over two hours ahead. Check the clock of its source",
            sample.at
        )
    } else if sample.value().abs() > MAX_NUMBER {
        format!("the value is {:e}; CloudWatch accepts values up to 2^360", sample.value())
    } else {
        return Ok(());
    };
    Err(Reason::new(reason))
}
