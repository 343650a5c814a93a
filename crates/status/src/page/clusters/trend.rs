//! The charts on the cluster page. All have the same time axis, of at most an hour.

use chrono::{DateTime, Utc};
use tidegate_detect::internal::CONSUMER_LAG;
use tidegate_detect::kinds::charts::{self, BACKLOG, WRITES};
use tidegate_event::Resource;
use tidegate_router::{Course, Readings};

use super::{COLUMNS, layout};
use crate::api::clusters::{Details, Latest, Node};
use crate::page::chart::{Axis, Chart};

/// The number of consumers with a chart. Those with issues come first.
const CONSUMERS: usize = 8;

/// A metric of a node.
pub(super) struct Trend {
    pub(super) chart: Chart,
    /// The latest value as text, and its time.
    pub(super) value: String,
    pub(super) at: DateTime<Utc>,
    pub(super) is_current: bool,
    pub(super) is_above_limit: bool,
}

/// Returns the metrics of a node: lag, load, memory and disks first.
pub(super) fn of_node<'a>(readings: &Readings, node: &'a Node) -> Vec<(&'a Latest, Course)> {
    let mut all: Vec<&Latest> =
        node.readings.iter().filter(|one| node.shows(one.sample.resource.part.as_ref())).collect();
    all.sort_by_cached_key(|latest| {
        COLUMNS.iter().position(|(name, _)| **name == *latest.sample.name).unwrap_or(usize::MAX)
    });
    all.into_iter()
        .filter_map(|latest| Some((latest, readings.course(&latest.sample.resource, &latest.sample.name)?)))
        .collect()
}

/// Returns the writes of a cluster and the lag or backlog of its consumers, with their titles and resources.
pub(super) fn of_cluster(readings: &Readings, details: &Details) -> Vec<(String, Resource, Course)> {
    let cluster = Resource { cluster: details.cluster.name.clone(), ..Resource::new() };
    let lags = details.consumers.iter().map(|one| {
        (one.issues.is_empty(), format!("consumer {}", one.name), CONSUMER_LAG, Some(one.max_lag_seconds as f64))
    });
    let backlogs = details.subscriptions.iter().map(|one| {
        let part = format!("subscription {} on {}", one.name, one.stream.as_deref().unwrap_or_default());
        (one.issues.is_empty(), part, BACKLOG, None)
    });
    let mut consumers: Vec<_> = lags.chain(backlogs).collect();
    consumers.sort_by_key(|(is_healthy, ..)| *is_healthy);
    let consumers = consumers.into_iter().filter_map(|(_, part, metric, limit)| {
        let title = format!("{} of {part}", charts::title(metric));
        let resource = cluster.clone().with_part(part);
        let course = Course { limit, ..readings.course(&resource, metric)? };
        Some((title, resource, course))
    });
    let writes = readings.course(&cluster, WRITES).map(|course| (charts::title(WRITES), cluster.clone(), course));
    writes.into_iter().chain(consumers.take(CONSUMERS)).collect()
}

impl Trend {
    pub(super) fn new(latest: &Latest, course: &Course, axis: &Axis) -> Self {
        let sample = &latest.sample;
        Self {
            chart: Chart::with_state(layout::label(sample), course, axis, latest.current),
            value: layout::value(sample),
            at: sample.at,
            is_current: latest.current,
            is_above_limit: latest.current && course.limit.is_some_and(|limit| sample.value() > limit),
        }
    }
}
