//! The last 30 days of a cluster's load, memory, disk and writes, as bar charts.

use std::fmt::Write as _;

use askama::Template;
use chrono::{NaiveDate, TimeDelta};
use tidegate_detect::kinds::charts;
use tidegate_event::internal::{Kind, Trace};
use tidegate_event::{IssueEvent, Name, Resource, figure};
use tidegate_router::{ClusterFigures, Course, CoverageLine, DailyPoint, DailyUptime, DailyUsage, VolumeFigures};

use super::chart::{HEIGHT, WIDTH, round_up, tenths};
use crate::monitor::Monitor;

/// The kinds of issue whose remedy is a larger instance, with their metrics.
const USAGE: [(&str, &str); 2] = [("core-load", "tidegate.core_load"), ("memory-usage", "tidegate.memory_usage")];
const DAY_WIDTH: f64 = WIDTH / DailyUptime::DAYS as f64;

#[derive(Template)]
#[template(path = "capacity.html")]
pub(super) struct Capacity {
    charts: Vec<Bars>,
}

struct Bars {
    title: String,
    summary: String,
    /// The reasons for missing data, with their fixes.
    notes: Vec<String>,
    /// The metric, unit and threshold, without points.
    scale: Course,
    /// Each of the 30 days, oldest first.
    days: Vec<(NaiveDate, Option<Bar>)>,
}

struct Bar {
    value: f64,
    /// The busiest hour, or else the value.
    peak: f64,
    text: String,
}

impl Capacity {
    pub(super) fn of_cluster(
        monitor: &Monitor,
        name: &Name,
        figures: &ClusterFigures,
        not_watched: &[CoverageLine],
    ) -> Self {
        let mut charts = usage(monitor, name, figures);
        for (chart, (kind, _)) in charts.iter_mut().zip(USAGE) {
            let lines = not_watched.iter().filter(|line| line.kinds.iter().any(|other| **other == *kind));
            chart.notes = lines.map(note).collect();
        }
        let today = monitor.now().date_naive();
        let free = |volume: &VolumeFigures| volume.free / volume.size;
        // The root volume is often fuller, but it does not grow with the database.
        let fullest =
            figures.volumes.iter().min_by(|a, b| b.is_database.cmp(&a.is_database).then(free(a).total_cmp(&free(b))));
        if let Some(VolumeFigures { node, name: path, size, days, .. }) = fullest {
            let resource = Resource { cluster: Some(name.clone()), node: node.clone(), part: Some(path.clone()) };
            let limit = monitor.handle.readings().limit_at(&resource, "tidegate.disk_usage").map(|share| share * size);
            let on = node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
            charts.push(Bars::of_bytes(format!("used space of {path}{on}"), days, limit, today));
        }
        if !figures.days.is_empty() {
            charts.push(Bars::of_bytes("log writes per day".to_owned(), &figures.days, None, today));
        }
        Self { charts }
    }

    /// Returns the load and the memory of the cluster, if the issue is about one of them.
    pub(super) fn of_issue(monitor: &Monitor, issue: &IssueEvent) -> Option<Self> {
        Kind::of(&issue.key).filter(|kind| USAGE.iter().any(|(name, _)| *name == kind.name))?;
        let name = issue.key.resource().cluster.as_ref()?;
        let mut charts = usage(monitor, name, &monitor.handle.readings().figures(Some(name), monitor.now()));
        charts.retain(Bars::has_data);
        (!charts.is_empty()).then_some(Self { charts })
    }
}

/// Returns the charts of [`USAGE`]. If the thresholds of the nodes differ, they show the lowest one.
fn usage(monitor: &Monitor, cluster: &Name, figures: &ClusterFigures) -> Vec<Bars> {
    let (readings, now) = (monitor.handle.readings(), monitor.now());
    let members = readings.members(cluster);
    let chart = |((_, metric), days): ((_, &str), &Vec<_>)| {
        let limit = members.iter().filter_map(|node| readings.limit_at(node, metric)).reduce(f64::min);
        Bars::of_usage(metric, days, limit, now.date_naive())
    };
    USAGE.into_iter().zip([&figures.core_load, &figures.memory_usage]).map(chart).collect()
}

fn note(line: &CoverageLine) -> String {
    let scope = if line.nodes.is_empty() { "" } else { "Some nodes are not measured. " };
    format!("{scope}{} {}", line.reason, line.fix)
}

impl Bars {
    fn of_usage(metric: &str, days: &[DailyUsage], limit: Option<f64>, today: NaiveDate) -> Self {
        let scale = Course { metric: metric.into(), unit: "1".into(), limit, points: Trace::default() };
        let text = |average, hour| format!("average {}, busiest hour {}", scale.text(average), scale.text(hour));
        let measured = |minutes: u32| {
            let is_short = minutes < DailyUsage::WHOLE_DAY.into();
            if is_short {
                format!(" (measured for {})", figure::span(TimeDelta::minutes(minutes.into())))
            } else {
                String::new()
            }
        };
        let minutes: u32 = days.iter().map(|day| u32::from(day.minutes)).sum();
        let average =
            days.iter().map(|day| day.average * f64::from(day.minutes)).sum::<f64>() / f64::from(minutes.max(1));
        let mut summary =
            text(average, days.iter().map(|day| day.busiest_hour).fold(0.0, f64::max)) + &measured(minutes);
        if let Some(limit) = limit {
            let above = days.iter().filter(|day| day.busiest_hour > limit).count();
            let noun = if days.len() == 1 { "day" } else { "days" };
            // Writing to a String cannot fail.
            let _ = write!(summary, "; busiest hour above {} on {above} of {} {noun}", scale.text(limit), days.len());
        }
        let days = month(today, |date| {
            let day = days.iter().find(|day| day.date == date)?;
            let text = text(day.average, day.busiest_hour) + &measured(day.minutes.into());
            Some(Bar { value: day.average, peak: day.busiest_hour, text })
        });
        Self { title: charts::title(metric), summary, notes: Vec::new(), scale, days }
    }

    fn of_bytes(title: String, days: &[DailyPoint], limit: Option<f64>, today: NaiveDate) -> Self {
        let days = month(today, |date| {
            let value = days.iter().find(|day| day.date == date)?.bytes;
            Some(Bar { value, peak: value, text: figure::bytes(value) })
        });
        let threshold = limit.map(|limit| format!("; threshold {}", figure::bytes(limit))).unwrap_or_default();
        let summary = format!("highest {}{threshold}", figure::bytes(highest(&days)));
        let scale = Course { metric: "".into(), unit: "By".into(), limit, points: Trace::default() };
        Self { title, summary, notes: Vec::new(), scale, days }
    }

    fn has_data(&self) -> bool {
        self.days.iter().any(|(_, bar)| bar.is_some())
    }

    /// Returns the value at the upper edge.
    fn top(&self) -> f64 {
        let top = round_up(highest(&self.days).max(self.scale.limit.unwrap_or_default()), &self.scale);
        if top > 0.0 { top } else { 1.0 }
    }

    fn y(&self, value: f64) -> f64 {
        tenths((1.0 - value.max(0.0) / self.top()) * HEIGHT)
    }

    fn limit_y(&self) -> Option<f64> {
        self.scale.limit.map(|limit| self.y(limit))
    }

    /// Returns the classes and SVG paths of the bars, from back to front.
    fn paths(&self) -> [(&'static str, String); 3] {
        let (mut missing, mut peaks, mut values) = (String::new(), String::new(), String::new());
        for (index, (_, bar)) in (0..).zip(&self.days) {
            let left = f64::from(index) * DAY_WIDTH;
            let path = |top: f64, margin: f64| {
                format!("M{} {HEIGHT}V{top}h{}V{HEIGHT}z", left + margin, DAY_WIDTH - 2.0 * margin)
            };
            if let Some(bar) = bar {
                peaks += &path(self.y(bar.peak), 2.0);
                values += &path(self.y(bar.value), 2.0);
            } else {
                missing += &path(0.0, 0.0);
            }
        }
        [("missing", missing), ("peak", peaks), ("value", values)]
    }

    /// Returns the text of each day as JSON, for `charts.js`.
    fn texts(&self) -> serde_json::Value {
        self.days
            .iter()
            .map(|(date, bar)| format!("{date}: {}", bar.as_ref().map_or("no data", |bar| &bar.text)))
            .collect()
    }
}

fn month(today: NaiveDate, bar: impl Fn(NaiveDate) -> Option<Bar>) -> Vec<(NaiveDate, Option<Bar>)> {
    (0..DailyUptime::DAYS).rev().map(|age| today - TimeDelta::days(age.into())).map(|date| (date, bar(date))).collect()
}

fn highest(days: &[(NaiveDate, Option<Bar>)]) -> f64 {
    days.iter().filter_map(|(_, bar)| Some(bar.as_ref()?.peak)).fold(0.0, f64::max)
}
