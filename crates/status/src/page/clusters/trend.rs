//! The chart of a metric of a node. All have the same time axis: the last hour.

use std::fmt::Write as _;
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{Reading, figure};
use tidegate_router::Readings;

use super::{COLUMNS, layout};
use crate::api::clusters::{Latest, Node};

const WIDTH: f64 = 240.0;
const HEIGHT: f64 = 48.0;
/// The space above and below the values.
const MARGIN: f64 = 3.0;
const LENGTH: TimeDelta = TimeDelta::hours(1);

type Time = DateTime<Utc>;

pub(super) struct Trend {
    pub(super) title: String,
    /// The latest value as text, and its time.
    pub(super) value: String,
    pub(super) at: Time,
    pub(super) is_current: bool,
    pub(super) is_above_limit: bool,
    /// The limit as text, and its position from the top.
    pub(super) limit: Option<(String, f64)>,
    /// The SVG path of the values.
    pub(super) line: String,
    /// The left edge and the width of each gap.
    pub(super) gaps: Vec<(f64, f64)>,
    /// The text alternative of the chart.
    pub(super) description: String,
}

impl Trend {
    /// Returns the charts of a node: lag, load, memory and disks first.
    pub(super) fn all(readings: &Readings, node: &Node, now: Time) -> Vec<Self> {
        let mut all: Vec<&Latest> = node.readings.iter().collect();
        all.sort_by_key(|latest| {
            COLUMNS.iter().position(|(name, _)| **name == *latest.sample.name).unwrap_or(usize::MAX)
        });
        let trend = |latest: &Latest| {
            let sample = &latest.sample;
            let points = readings.history(&sample.resource, &sample.name);
            let gaps = readings.gaps(&sample.resource, &sample.name);
            Self::new(latest, points, gaps, readings.limit_at(&sample.resource, &sample.name), now)
        };
        all.into_iter().map(trend).collect()
    }

    fn new(
        latest: &Latest,
        mut points: Vec<(Time, f64)>,
        mut gaps: Vec<Range<Time>>,
        limit: Option<f64>,
        now: Time,
    ) -> Self {
        let sample = &latest.sample;
        let start = now - LENGTH;
        points.push((sample.at, sample.value()));
        points.retain(|(at, _)| *at >= start);
        gaps.retain(|gap| gap.end > start);
        let highest = points.iter().map(|(_, value)| *value).reduce(f64::max);
        let top = highest.into_iter().chain(limit).fold(f64::MIN_POSITIVE, f64::max) * 1.1;
        let x = |at: Time| tenths(((at - start).as_seconds_f64() / LENGTH.as_seconds_f64()).clamp(0.0, 1.0) * WIDTH);
        let y = |value: f64| tenths(HEIGHT - MARGIN - value.max(0.0) / top * (HEIGHT - 2.0 * MARGIN));

        let mut line = String::new();
        let mut previous: Option<Time> = None;
        for (at, value) in points {
            let gap = gaps.iter().find(|gap| previous.is_some_and(|previous| previous < gap.end) && gap.end <= at);
            // A point covers the samples up to the gap. `h0` makes a single one visible.
            let _ = match (previous, gap) {
                (None, _) => write!(line, "M{} {}h0", x(at), y(value)),
                (_, Some(gap)) => write!(line, "H{}M{} {}h0", x(gap.start), x(at), y(value)),
                (_, None) => write!(line, "L{} {}", x(at), y(value)),
            };
            previous = Some(at);
        }
        if !latest.current {
            gaps.push(sample.at..now);
        }

        let text = |value: f64| {
            figure::reading(&Reading::new(sample.name.clone(), layout::rounded(value), sample.unit.clone()))
        };
        let description = match (highest, gaps.len()) {
            (None, _) => "No data in the last hour".to_owned(),
            (Some(highest), 0) => format!("Last hour: at most {}", text(highest)),
            (Some(highest), 1) => format!("Last hour: at most {}, 1 gap", text(highest)),
            (Some(highest), count) => format!("Last hour: at most {}, {count} gaps", text(highest)),
        };
        Self {
            title: layout::label(sample),
            value: layout::value(sample),
            at: sample.at,
            is_current: latest.current,
            is_above_limit: latest.current && limit.is_some_and(|limit| sample.value() > limit),
            limit: limit.map(|limit| (text(limit), y(limit))),
            line,
            gaps: gaps.iter().map(|gap| (x(gap.start), tenths(x(gap.end) - x(gap.start)).max(0.0))).collect(),
            description,
        }
    }
}

fn tenths(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use tidegate_event::{Resource, Sample};

    use super::*;

    fn at(minute: i64) -> Time {
        DateTime::UNIX_EPOCH + TimeDelta::minutes(minute)
    }

    #[test]
    fn line_stops_at_a_gap_and_at_the_last_sample() {
        let sample = Sample::new("tidegate.disk_usage", Resource::new(), 1.0, "1", at(45)).expect("finite");
        let points = vec![(at(-5), 0.5), (at(10), 0.0), (at(12), 0.0), (at(30), 1.0)];
        let gaps = vec![at(-4)..at(-1), at(13)..at(30)];
        let trend = Trend::new(&Latest { sample, current: false }, points, gaps, Some(0.55), at(60));
        assert_eq!(trend.line, "M40 45h0L48 45H52M120 6.8h0L180 6.8");
        assert_eq!(trend.gaps, [(52.0, 68.0), (180.0, 60.0)]);
        assert_eq!(trend.limit, Some(("55 %".to_owned(), 24.0)));
        assert_eq!(trend.description, "Last hour: at most 100 %, 2 gaps");
        assert!(!trend.is_above_limit, "an old value is no current fault");
    }
}
