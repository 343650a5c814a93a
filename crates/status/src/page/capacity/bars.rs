//! A chart with one bar for each of the last 30 days.

use chrono::NaiveDate;
use tidegate_event::figure;
use tidegate_event::internal::Trace;
use tidegate_router::{Course, DailyPoint, DailyUptime};

use crate::page::chart::{HEIGHT, WIDTH, last_days, round_up, tenths};

const DAY_WIDTH: f64 = WIDTH / DailyUptime::DAYS as f64;

pub(super) struct Bars {
    pub(super) title: String,
    pub(super) summary: String,
    /// A sentence about missing data.
    pub(super) note: Option<String>,
    /// The metric, unit and threshold, without points.
    pub(super) scale: Course,
    /// Oldest first.
    pub(super) days: Vec<(NaiveDate, Option<Bar>)>,
}

pub(super) struct Bar {
    pub(super) value: f64,
    /// The busiest hour, if that is higher than the value.
    pub(super) peak: f64,
    pub(super) text: String,
}

impl Bars {
    /// Of two points with one date, the later one counts.
    pub(super) fn of_bytes(title: String, days: &[DailyPoint], limit: Option<f64>, today: NaiveDate) -> Self {
        let days = month(today, |date| {
            let value = days.iter().rfind(|day| day.date == date)?.bytes;
            Some(Bar { value, peak: value, text: figure::bytes(value) })
        });
        let scale = Course { metric: "".into(), unit: "By".into(), limit, points: Trace::default() };
        let summary = figure::bytes(highest(&days));
        let bars = Self { title, summary: format!("{summary} so far"), note: None, scale, days };
        if bars.has_history() { Self { summary: format!("highest {summary}"), ..bars } } else { bars }
    }

    pub(super) fn has_data(&self) -> bool {
        self.days.iter().any(|(_, bar)| bar.is_some())
    }

    pub(super) fn has_history(&self) -> bool {
        self.days.iter().filter(|(_, bar)| bar.is_some()).count() > 1
    }

    /// Returns the value at the upper edge.
    pub(super) fn top(&self) -> f64 {
        let top = round_up(highest(&self.days).max(self.scale.limit.unwrap_or_default()), &self.scale);
        if top > 0.0 { top } else { 1.0 }
    }

    /// Returns the function from a value to its y coordinate.
    fn y_axis(&self) -> impl Fn(f64) -> f64 {
        let top = self.top();
        move |value| tenths((1.0 - value.max(0.0) / top) * HEIGHT)
    }

    pub(super) fn limit_y(&self) -> Option<f64> {
        self.scale.limit.map(self.y_axis())
    }

    /// Returns the classes and SVG paths of the bars, from back to front.
    pub(super) fn paths(&self) -> [(&'static str, String); 3] {
        let (mut missing, mut peaks, mut values) = (String::new(), String::new(), String::new());
        let y = self.y_axis();
        for (index, (_, bar)) in (0..).zip(&self.days) {
            let left = f64::from(index) * DAY_WIDTH;
            let path = |top: f64, margin: f64| {
                format!("M{} {HEIGHT}V{top}h{}V{HEIGHT}z", left + margin, DAY_WIDTH - 2.0 * margin)
            };
            if let Some(bar) = bar {
                peaks += &path(y(bar.peak), 2.0);
                values += &path(y(bar.value), 2.0);
            } else {
                missing += &path(0.0, 0.0);
            }
        }
        [("missing", missing), ("peak", peaks), ("value", values)]
    }

    /// Returns the text of each day as JSON, for `charts.js`.
    pub(super) fn texts(&self) -> serde_json::Value {
        self.days
            .iter()
            .map(|(date, bar)| format!("{date}: {}", bar.as_ref().map_or("no data", |bar| &bar.text)))
            .collect()
    }
}

pub(super) fn month(today: NaiveDate, bar: impl Fn(NaiveDate) -> Option<Bar>) -> Vec<(NaiveDate, Option<Bar>)> {
    last_days(today).map(|date| (date, bar(date))).collect()
}

fn highest(days: &[(NaiveDate, Option<Bar>)]) -> f64 {
    days.iter().filter_map(|(_, bar)| Some(bar.as_ref()?.peak)).fold(0.0, f64::max)
}
