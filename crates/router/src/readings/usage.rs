//! The daily load and memory usage of a cluster, from one value a minute: the highest among its members.

use std::collections::BTreeSet;

use chrono::{DateTime, NaiveDate, TimeDelta, Utc};
use tidegate_event::{Name, Resource};

use super::days::{Day, Days};
use super::{DailyUptime, DailyUsage, FIRST_ROUND, Node, Nodes, Readings, State, index, node_resource};

/// The metrics of [`History::usage`](super::daily::History::usage).
const METRICS: [&str; 2] = ["tidegate.core_load", "tidegate.memory_usage"];
/// The measured minutes from which an hour can be the busiest one. With fewer, a short spike would look like an hour.
const HALF_HOUR: u16 = 30;
const HOUR_SECONDS: i64 = 3_600;

#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) days: Days<UsageDay>,
    /// The last measured hour, by its start. Its day's `busiest_hour` does not include it yet.
    pub(super) hour: Option<(DateTime<Utc>, Mean)>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct UsageDay {
    pub(super) date: NaiveDate,
    pub(super) mean: Mean,
    pub(super) busiest_hour: Option<f32>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Mean {
    pub(super) value: f32,
    pub(super) minutes: u16,
}

impl Readings {
    /// Returns the nodes that count for the [daily usage](DailyUsage) of a cluster, sorted by name.
    #[doc(hidden)]
    pub fn members(&self, cluster: &Name) -> Vec<Resource> {
        let cluster = Resource::new().with_cluster(cluster.clone());
        members(&self.lock().nodes, &cluster).map(|(name, _)| node_resource(&cluster.cluster, name)).collect()
    }
}

/// Returns the nodes in the gossip of a cluster; without gossip, all its machines.
fn members<'a>(
    nodes: &'a Nodes<Node>,
    cluster: &Resource,
) -> impl Iterator<Item = (&'a Option<Name>, &'a Node)> + Clone {
    let nodes = nodes.of(&cluster.cluster);
    let state = nodes.clone().find_map(|(_, node)| node.gossip.as_ref()?.state.as_deref());
    nodes.filter(move |(name, _)| {
        state.is_none_or(|state| name.as_ref().is_some_and(|name| state.resolve(name).is_some()))
    })
}

impl State {
    /// Adds the current values of all clusters, unless this minute has them. The samples cannot set the pace, because the
    /// members differ in their intervals and clocks.
    pub(super) fn measure_usage(&mut self, now: DateTime<Utc>) {
        let minute = now.timestamp() / 60;
        if std::mem::replace(&mut self.usage_minute, minute) == minute {
            return;
        }
        let clusters: BTreeSet<Name> = self.nodes.keys().filter_map(|(cluster, _)| cluster.clone()).collect();
        for cluster in clusters.into_iter().map(|name| Resource::new().with_cluster(name)) {
            let is_polled = self.nodes.of(&cluster.cluster).any(|(_, node)| node.gossip.is_some());
            let series = members(&self.nodes, &cluster).flat_map(|(_, node)| &node.series);
            // After a start, the first gossip round may yet show that a machine is no member.
            let series = series.filter(|(_, series)| is_polled || now - series.origin >= FIRST_ROUND);
            let highest = METRICS.map(index).map(|metric| {
                let current = series.clone().filter(|((own, _), series)| Some(*own) == metric && !series.has_gap(now));
                current.map(|(_, series)| series.last.value()).reduce(f64::max)
            });
            if highest.iter().any(Option::is_some) {
                self.clusters.daily.add_usage(&cluster, now, highest, is_polled);
            }
        }
    }
}

impl Usage {
    /// Adds the value of one minute.
    pub(super) fn add(&mut self, at: DateTime<Utc>, value: f64) {
        let start = DateTime::UNIX_EPOCH + TimeDelta::hours(at.timestamp() / HOUR_SECONDS);
        if let Some((former, mean)) = self.hour.take_if(|(former, _)| *former != start) {
            self.days.entry(former.date_naive()).add_hour(mean);
        }
        self.hour.get_or_insert((start, Mean::default())).1.add(value);
        self.days.entry(at.date_naive()).mean.add(value);
    }

    pub(super) fn until(&self, today: NaiveDate) -> Vec<DailyUsage> {
        let figures = |mut day: UsageDay| {
            if let Some((_, mean)) = self.hour.filter(|(start, _)| start.date_naive() == day.date) {
                day.add_hour(mean);
            }
            let round = |value| f64::from(thousandths(value)) / 1e3;
            let (average, busiest_hour) = (round(day.mean.value), day.busiest_hour.map(round));
            DailyUsage { date: day.date, average, busiest_hour, minutes: day.mean.minutes }
        };
        self.days.until(today).into_iter().map(figures).collect()
    }
}

impl UsageDay {
    fn add_hour(&mut self, hour: Mean) {
        if hour.minutes >= HALF_HOUR {
            self.busiest_hour = Some(self.busiest_hour.unwrap_or_default().max(hour.value));
        }
    }
}

impl Day for UsageDay {
    const KEPT: u8 = DailyUptime::DAYS;

    fn empty(date: NaiveDate) -> Self {
        Self { date, ..Self::default() }
    }

    fn date(&self) -> NaiveDate {
        self.date
    }
}

impl Mean {
    #[expect(clippy::cast_possible_truncation, reason = "only three decimals are kept")]
    fn add(&mut self, value: f64) {
        // A clock that was set back repeats minutes.
        self.minutes = self.minutes.saturating_add(1).min(DailyUsage::WHOLE_DAY);
        self.value += ((value as f32).clamp(0.0, f32::MAX) - self.value) / f32::from(self.minutes);
    }
}

/// Rounds a value as it is saved and reported.
#[expect(clippy::cast_possible_truncation, reason = "the value is rounded, and the cast saturates")]
pub(super) fn thousandths(value: f32) -> i32 {
    (value * 1e3).round() as i32
}
