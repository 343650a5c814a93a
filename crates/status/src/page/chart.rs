//! A line chart. The server draws it, and `charts.js` shows the value under the pointer.

use std::fmt::Write as _;
use std::ops::Range;

use chrono::{DateTime, Days, NaiveDate, TimeDelta, Utc};
use tidegate_event::Name;
use tidegate_router::{Course, DailyUptime};

use super::markers::Marker;

pub(super) const WIDTH: f64 = 600.0;
pub(super) const HEIGHT: f64 = 100.0;
/// A line that ends earlier than this before the chart does is followed by a gap.
const SILENCE: TimeDelta = TimeDelta::minutes(3);

type Time = DateTime<Utc>;

/// The time axis that the charts of a page share.
#[derive(Debug, Clone)]
pub(super) struct Axis {
    range: Range<Time>,
    pub(super) markers: Vec<Marker>,
}

#[derive(Debug)]
pub(super) struct Chart {
    pub(super) title: String,
    pub(super) axis: Axis,
    /// The values at the upper and the lower edge.
    pub(super) scale: [String; 2],
    /// The lowest and the highest value in words.
    pub(super) extent: String,
    /// The threshold as text, and its position from the top.
    pub(super) limit: Option<(String, f64)>,
    /// The SVG path of the values.
    pub(super) line: String,
    /// The left edge and the width of each gap.
    pub(super) gaps: Vec<(f64, f64)>,
    /// JSON: the position and the text of each point.
    pub(super) points: String,
    /// The text alternative.
    pub(super) description: String,
}

impl Axis {
    /// Creates an axis that starts at the first value within `range`, so that a short history fills the width.
    pub(super) fn new<'a>(
        courses: impl IntoIterator<Item = &'a Course>,
        range: Range<Time>,
        mut markers: Vec<Marker>,
    ) -> Self {
        let first = courses.into_iter().filter_map(|course| course.points.first_at()).min();
        let start = first.unwrap_or(range.start).max(range.start).min(range.end - TimeDelta::seconds(1));
        markers.retain(|marker| (start..=range.end).contains(&marker.at));
        Self { range: start..range.end, markers }
    }

    pub(super) fn last_hour<'a>(
        courses: impl IntoIterator<Item = &'a Course>,
        now: Time,
        markers: Vec<Marker>,
    ) -> Self {
        Self::new(courses, now - TimeDelta::hours(1)..now, markers)
    }

    /// Returns this axis for a chart of `node` or of the whole cluster, with the markers of its `own` issues.
    pub(super) fn for_chart(&self, node: Option<&Name>, own: impl Iterator<Item = Marker>) -> Self {
        let own = own.filter(|marker| (self.range.start..=self.range.end).contains(&marker.at));
        let applies = |marker: &&Marker| marker.node.as_ref().zip(node).is_none_or(|(marked, node)| marked == node);
        Self { range: self.range.clone(), markers: own.chain(self.markers.iter().filter(applies).cloned()).collect() }
    }

    pub(super) fn x(&self, at: impl std::borrow::Borrow<Time>) -> f64 {
        let share = (*at.borrow() - self.range.start).as_seconds_f64() / self.length().as_seconds_f64();
        tenths(share.clamp(0.0, 1.0) * WIDTH)
    }

    pub(super) fn ticks(&self) -> [Time; 3] {
        [self.range.start, self.range.start + self.length() / 2, self.range.end]
    }

    /// Returns the format of the ticks.
    pub(super) fn format(&self) -> &'static str {
        match self.length().num_minutes() {
            ..10 => "%H:%M:%S",
            10..1_440 => "%H:%M",
            _ => "%Y-%m-%d %H:%M",
        }
    }

    fn length(&self) -> TimeDelta {
        self.range.end - self.range.start
    }
}

impl Chart {
    pub(super) fn new(title: String, course: &Course, axis: &Axis) -> Self {
        let is_current = course.points.last_at().is_some_and(|at| axis.range.end - at <= SILENCE);
        Self::with_state(title, course, axis, is_current)
    }

    /// `is_current`: whether the last value is still valid at the end of the axis.
    pub(super) fn with_state(title: String, course: &Course, axis: &Axis, is_current: bool) -> Self {
        let lines = course.points.clone().since(axis.range.start).lines();
        let values = || lines.iter().flatten().map(|(_, value)| *value);
        let bottom = -round_up(-values().chain(course.limit).fold(0.0, f64::min), course);
        let top = round_up(values().chain(course.limit).fold(0.0, f64::max), course);
        let top = if top > bottom { top } else { 1.0 };
        let y = |value: f64| tenths((top - value) / (top - bottom) * HEIGHT);

        let mut path = String::new();
        for (index, (at, value)) in lines.iter().flat_map(|line| line.iter().enumerate()) {
            // `h0` makes a single point visible. Writing to a String cannot fail.
            let (command, end) = if index == 0 { ('M', "h0") } else { ('L', "") };
            let _ = write!(path, "{command}{} {}{end}", axis.x(at), y(*value));
        }
        let ends = lines.iter().filter_map(|line| line.last()).map(|(at, _)| axis.x(at));
        let starts = lines.iter().skip(1).filter_map(|line| line.first()).map(|(at, _)| axis.x(at));
        let gaps: Vec<_> = ends
            .zip(starts.chain((!is_current).then_some(WIDTH)))
            .map(|(from, to)| (from, tenths(to - from).max(0.0)))
            .collect();
        let points: Vec<_> = lines.iter().flatten().map(|(at, value)| (axis.x(at), course.text(*value))).collect();
        let extent = match [f64::min, f64::max].map(|select| values().reduce(select).map(|value| course.text(value))) {
            [Some(lowest), Some(highest)] if lowest != highest => format!("lowest {lowest}, highest {highest}"),
            [_, only] => only.unwrap_or("no data".to_owned()),
        };
        let description = match gaps.len() {
            0 => format!("{title}: {extent}"),
            1 => format!("{title}: {extent}, 1 gap"),
            count => format!("{title}: {extent}, {count} gaps"),
        };
        Self {
            title,
            axis: axis.clone(),
            scale: [course.text(top), if bottom < 0.0 { course.text(bottom) } else { "0".to_owned() }],
            extent,
            limit: course.limit.map(|limit| (course.text(limit), y(limit))),
            line: path,
            gaps,
            points: serde_json::to_string(&points).unwrap_or_default(),
            description,
        }
    }
}

/// Returns the dates of a daily chart, oldest first.
pub(super) fn last_days(today: NaiveDate) -> impl Iterator<Item = NaiveDate> {
    (0..DailyUptime::DAYS).rev().filter_map(move |age| today.checked_sub_days(Days::new(age.into())))
}

/// Returns the next round number for the edge of a chart.
pub(super) fn round_up(value: f64, course: &Course) -> f64 {
    if value <= 0.0 {
        return 0.0;
    }
    let unit = match &*course.unit {
        "By" => 1024_f64.powf(value.log(1024.0).floor()),
        "s" if value > 60.0 => 60.0,
        _ => 1.0,
    };
    let decade = unit * 10_f64.powf((value / unit).log10().floor());
    [1.0, 2.0, 3.0, 5.0, 10.0].into_iter().map(|factor| factor * decade).find(|edge| *edge >= value).unwrap_or(value)
}

pub(super) fn tenths(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(points: Vec<(u32, Option<f32>)>, now: i64) -> Chart {
        let course =
            Course { metric: "tidegate.disk_usage".into(), unit: "1".into(), limit: Some(0.8), points: points.into() };
        let axis = Axis::last_hour([&course], DateTime::UNIX_EPOCH + TimeDelta::seconds(now), Vec::new());
        Chart::new("disk".to_owned(), &course, &axis)
    }

    #[test]
    fn short_history_fills_the_width() {
        let chart = chart(vec![(0, Some(0.7)), (60, Some(0.8)), (120, Some(0.9))], 120);
        assert_eq!(chart.line, "M0 30h0L300 20L600 10");
        assert_eq!((&*chart.scale[0], chart.limit), ("100 %", Some(("80 %".to_owned(), 20.0))));
        assert_eq!(chart.points, r#"[[0.0,"70 %"],[300.0,"80 %"],[600.0,"90 %"]]"#);
    }

    #[test]
    fn missing_data_is_a_gap() {
        let chart = chart(vec![(0, Some(0.5)), (0, None), (200, Some(0.6))], 600);
        assert_eq!(chart.line, "M0 50h0M200 40h0");
        assert_eq!(chart.gaps, [(0.0, 200.0), (200.0, 400.0)]);
        assert_eq!(chart.description, "disk: lowest 50 %, highest 60 %, 2 gaps");
    }
}
