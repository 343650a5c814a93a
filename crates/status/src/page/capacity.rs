//! The last 30 days of a cluster's load, memory, disk and writes.

mod bars;

use std::fmt::Write as _;

use askama::Template;
use chrono::{NaiveDate, TimeDelta};
use tidegate_detect::kinds::charts;
use tidegate_event::internal::{Kind, Trace};
use tidegate_event::{IssueEvent, Name, Reading, Resource, figure};
use tidegate_health::internal::not_watched;
use tidegate_router::{ClusterFigures, Course, CoverageLine, DailyPoint, DailyUsage, Readings, VolumeFigures};

use self::bars::{Bar, Bars, month};
use crate::api::clusters::Details;
use crate::monitor::Monitor;

/// A figure whose remedy is a larger instance.
struct Usage {
    kind: &'static str,
    metric: &'static str,
    /// The setting that a KurrentDB source needs for it.
    setting: &'static str,
    /// The inverse of the smallest step that is shown.
    precision: f64,
}

const LOAD: Usage =
    Usage { kind: "core-load", metric: "tidegate.core_load", setting: "physical_cores", precision: 1e2 };
const MEMORY: Usage =
    Usage { kind: "memory-usage", metric: "tidegate.memory_usage", setting: "physical_memory", precision: 1e3 };

#[derive(Template)]
#[template(path = "capacity.html")]
pub(super) struct Capacity {
    charts: Vec<Bars>,
}

/// The data for the charts of one cluster.
struct Cluster<'a> {
    readings: &'a Readings,
    members: Vec<Resource>,
    figures: &'a ClusterFigures,
    not_watched: &'a [CoverageLine],
    today: NaiveDate,
}

impl Capacity {
    pub(super) fn of_cluster(monitor: &Monitor, details: &Details) -> Option<Self> {
        let cluster = Cluster::new(monitor, details.cluster.name.as_ref()?, &details.figures, &details.not_watched);
        let writes = Bars::of_bytes("data written per day".to_owned(), &cluster.figures.days, None, cluster.today);
        let charts = cluster.load_and_memory().into_iter().chain(cluster.disk());
        Some(Self { charts: charts.chain(writes.has_data().then_some(writes)).collect() })
    }

    /// Returns the load and the memory of the cluster, if the issue is about those of a member.
    pub(super) async fn of_issue(monitor: &Monitor, issue: &IssueEvent) -> Option<Self> {
        Kind::of(&issue.key).filter(|kind| [LOAD.kind, MEMORY.kind].contains(&kind.name))?;
        let resource = issue.key.resource();
        let (name, snapshot) = (resource.cluster.as_ref()?, monitor.snapshot().await.ok()?);
        let figures = monitor.handle.readings().figures(Some(name), monitor.now());
        let not_watched = not_watched(&snapshot, Some(name));
        let cluster = Cluster::new(monitor, name, &figures, &not_watched);
        cluster.member(resource.node.as_ref())?;
        let charts: Vec<_> = cluster.load_and_memory().into_iter().filter(Bars::has_data).collect();
        (!charts.is_empty()).then_some(Self { charts })
    }

    /// Returns whether there is data of more than one day. A chart with a single bar would be a grey box.
    fn has_history(&self) -> bool {
        self.charts.iter().any(Bars::has_history)
    }
}

impl<'a> Cluster<'a> {
    fn new(monitor: &'a Monitor, name: &Name, figures: &'a ClusterFigures, not_watched: &'a [CoverageLine]) -> Self {
        let readings = monitor.handle.readings();
        Self { readings, members: readings.members(name), figures, not_watched, today: monitor.now().date_naive() }
    }

    fn member(&self, node: Option<&Name>) -> Option<&Resource> {
        self.members.get(self.members.binary_search_by_key(&node, |member| member.node.as_ref()).ok()?)
    }

    fn load_and_memory(&self) -> [Bars; 2] {
        [self.usage(&LOAD, &self.figures.core_load), self.usage(&MEMORY, &self.figures.memory_usage)]
    }

    fn usage(&self, usage: &Usage, days: &[DailyUsage]) -> Bars {
        let limits: Vec<_> = self.members.iter().map(|node| self.readings.limit_at(node, usage.metric)).collect();
        let limit = limits.iter().flatten().copied().reduce(f64::min);
        let minutes: u32 = days.iter().map(|day| u32::from(day.minutes)).sum();
        let total: f64 = days.iter().map(|day| day.average * f64::from(day.minutes)).sum();
        let hours: Vec<f64> = days.iter().filter_map(|day| day.busiest_hour).collect();
        let mut summary =
            usage.describe(total / f64::from(minutes.max(1)), hours.iter().copied().reduce(f64::max), minutes);
        if let Some(limit) = limit {
            let (text, above) = (usage.text(limit), hours.iter().filter(|hour| usage.round(**hour) > limit).count());
            // Writing to a String cannot fail.
            let _ = match hours.len() {
                // The days do not record which member was the highest.
                _ if limits.iter().any(|own| *own != Some(limit)) => write!(summary, "; lowest threshold {text}"),
                0 | 1 => write!(summary, "; threshold {text}"),
                all => write!(summary, "; {above} of {all} days had an hour above {text}"),
            };
        }
        let days = month(self.today, |date| {
            let DailyUsage { average, busiest_hour, minutes, .. } = *days.iter().find(|day| day.date == date)?;
            let text = usage.describe(average, busiest_hour, minutes.into());
            Some(Bar { value: average, peak: busiest_hour.unwrap_or_default().max(average), text })
        });
        let scale = Course { metric: usage.metric.into(), unit: "1".into(), limit, points: Trace::default() };
        Bars { title: charts::title(usage.metric), summary, note: self.missing(usage), scale, days }
    }

    /// Names the setting if no member has the figure, or else the nodes without it.
    fn missing(&self, Usage { kind, metric, setting, .. }: &Usage) -> Option<String> {
        let mut samples = self.members.iter().filter_map(|node| self.readings.node(node)).flat_map(|node| node.samples);
        if !samples.any(|sample| *sample.name == **metric) {
            return Some(format!(
                "No member reports it. It needs {setting} in the KurrentDB source, or a host source whose node is a member."
            ));
        }
        let gaps = self.not_watched.iter().filter(|line| line.kinds.iter().any(|other| **other == **kind));
        let nodes: Vec<&str> = gaps.flat_map(|line| &line.nodes).map(|node| &**node).collect();
        (!nodes.is_empty()).then(|| format!("Currently not measured on {}.", nodes.join(", ")))
    }

    /// Returns the fullest database volume. Another one may be fuller, but it does not grow with the database.
    fn disk(&self) -> Option<Bars> {
        // Rounded, so that the chart does not alternate between equal nodes.
        let free = |volume: &VolumeFigures| (volume.free / volume.size * 100.0).round();
        let volumes = self.figures.volumes.iter().filter_map(|one| Some((one, self.member(one.node.as_ref())?)));
        let (volume, node) =
            volumes.min_by(|(a, _), (b, _)| b.is_database.cmp(&a.is_database).then(free(a).total_cmp(&free(b))))?;
        let share = self.readings.limit_at(&node.clone().with_part(volume.name.clone()), "tidegate.disk_usage");
        let (used, limit) = (volume.size - volume.free, share.map(|share| share * volume.size));
        let mut days = volume.days.clone();
        days.extend(volume.current.then_some(DailyPoint { date: self.today, bytes: used }));

        let on = volume.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        let when = if volume.current { "now" } else { "last measured" };
        let threshold = limit.map(|limit| format!("; threshold {}", figure::bytes(limit))).unwrap_or_default();
        Some(Bars {
            summary: format!("{when} {} of {}{threshold}", figure::bytes(used), figure::bytes(volume.size)),
            ..Bars::of_bytes(format!("used space of {}{on}", volume.name), &days, limit, self.today)
        })
    }
}

impl Usage {
    fn round(&self, value: f64) -> f64 {
        (value * self.precision).round() / self.precision
    }

    fn text(&self, value: f64) -> String {
        figure::reading(&Reading::new(self.metric, self.round(value), "1"))
    }

    fn describe(&self, average: f64, busiest_hour: Option<f64>, minutes: u32) -> String {
        let hour = busiest_hour.map(|hour| format!(", busiest hour {}", self.text(hour)));
        let measured = (minutes < DailyUsage::WHOLE_DAY.into())
            .then(|| format!(" (measured for {})", figure::span(TimeDelta::minutes(minutes.into()))));
        format!("average {}{}{}", self.text(average), hour.unwrap_or_default(), measured.unwrap_or_default())
    }
}
