//! Rules on metrics.

use std::collections::HashMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::{Condition, Detector, Finding, Inputs, RuleStatus, SeriesState, SeriesStatus};
use tidegate_event::{Event, IssueEvent, IssueKey, Labels, Name, Resource, Sample, Signal};

use crate::RuleAlert;
use overflow::Overflow;
use query::Sides;
use series::Series;
use settings::{Settings, Trigger};

mod builder;
mod counter;
mod identity;
mod limit;
mod overflow;
mod query;
mod ratio;
mod series;
mod settings;
#[cfg(test)]
mod tests;
mod texts;

pub use builder::MetricRuleBuilder;
pub use limit::Limit;
pub use query::Query;

/// The part in the gap of a source that cannot read the metrics of a node.
const METRICS: &str = "metrics";
/// The time for the rest of a response to arrive, in milliseconds.
const SETTLE: i64 = 1_000;

/// A map by the [hash](identity) of a node or series, so that a lookup copies no names.
type ById<T> = HashMap<u64, T, foldhash::fast::FixedState>;

/// A detector that compares each series of a metric with a limit, or reports absent series.
///
/// Each series has its own issue. Missing data closes no issue; it marks the issue as stale.
///
/// ```
/// use std::time::Duration;
/// use tidegate_detect::Detector;
/// use tidegate_rules::{Limit, MetricRule, Query, RuleAlert};
///
/// let query = Query::value("queue_depth").with_matchers(r#"queue="mail""#.parse()?);
/// let open = Limit::above(100.0).with_duration(Duration::from_secs(300));
/// let rule = MetricRule::builder(RuleAlert::new("mail-queue"), query, open).build()?;
/// assert_eq!(rule.kind(), "mail-queue");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct MetricRule {
    settings: Settings,
    nodes: ById<Node>,
    /// The number of series that count towards `max_series`.
    used: usize,
    overflow: Overflow,
    /// The ratios that wait for more samples, by node and series.
    waiting: Vec<(u64, u64)>,
    /// The issues of an earlier version of the rule, with the cause to close them at the next tick.
    obsolete: Vec<(IssueKey, &'static str)>,
    /// Whether the issue about a metric without any series is open.
    is_missing: bool,
    /// The last resource whose metrics could not be read, and the time.
    unread: Option<(Resource, i64)>,
    /// Whether the issue about a metric without any series names such a resource.
    names_unread: bool,
    /// The times of the first and the last tick, in milliseconds.
    ticks: Option<(i64, i64)>,
    /// The time of the next search for silent series.
    next_sweep: i64,
}

/// The series of one node.
#[derive(Debug)]
struct Node {
    resource: Resource,
    series: ById<Series>,
}

impl MetricRule {
    /// Creates a builder for a rule that opens an issue for each series beyond the limit.
    pub fn builder(alert: RuleAlert, query: Query, open: Limit) -> MetricRuleBuilder {
        MetricRuleBuilder::new(alert, query, Trigger::new(open))
    }

    /// Creates a builder for a rule that opens an issue for each series without a sample for `duration`, and one issue if
    /// there has been no series at all. The time does not count while the source reports a gap for the node.
    pub fn absent(alert: RuleAlert, query: Query, duration: Duration) -> MetricRuleBuilder {
        MetricRuleBuilder::new(alert, query, Trigger::Absent(limit::to_ms(duration)))
    }

    /// Returns the rule in words, such as `queue_depth above 100 for 5 min`.
    pub fn description(&self) -> String {
        self.settings.description()
    }

    fn new(settings: Settings) -> Self {
        Self {
            settings,
            nodes: ById::default(),
            used: 0,
            overflow: Overflow::default(),
            waiting: Vec::new(),
            obsolete: Vec::new(),
            is_missing: false,
            unread: None,
            names_unread: false,
            ticks: None,
            next_sweep: i64::MIN,
        }
    }

    /// Returns the time of the last tick.
    fn now(&self) -> Option<i64> {
        self.ticks.map(|(_, last)| last)
    }

    fn sample(&mut self, sample: &Sample, sides: Sides, findings: &mut Vec<Finding>) {
        let at = sample.at.timestamp_millis();
        // Silence is measured by the ticks, because the source may have another clock.
        let received = self.now().map_or(at, |now| at.clamp(now, now + SETTLE));
        let (settings, query) = (&self.settings, &self.settings.query);
        let node_id = identity::of_node(&sample.resource);
        let id = identity::of_series(sample.resource.part.as_ref(), query.paired(&sample.labels));
        let has_room = self.used < settings.max_series;
        let known = self.nodes.get_mut(&node_id).and_then(|node| node.series.get_mut(&id));
        let series = match known {
            Some(series) if has_room || !series.would_grow(sample) => series,
            None if has_room => {
                let labels = query.paired_labels(&sample.labels);
                self.used += 1;
                self.next_sweep = self.next_sweep.min(received + settings.silence());
                if std::mem::take(&mut self.is_missing) {
                    findings.push(settings.returned(Resource::new(), &Labels::new(), at));
                }
                add(&mut self.nodes, &sample.resource, Series::new(settings, sample.resource.part.clone(), labels))
            }
            known => {
                if let Some(series) = known.filter(|_| sides.is_dividend) {
                    series.leave_out_dividend(at);
                }
                return self.overflow.add(sample, received);
            }
        };
        let (weight, was_waiting, was_silent) = (series.weight(), series.is_waiting(), series.is_silent());
        series.add(settings, sample, sides, received, findings);
        self.used = (self.used + series.weight()).saturating_sub(weight);
        if series.is_waiting() && !was_waiting {
            self.waiting.push((node_id, id));
        }
        if was_silent {
            self.next_sweep = self.next_sweep.min(received + settings.silence());
        }
    }

    /// Continues an issue that was open before a restart or reload.
    fn resume(&mut self, issue: &IssueEvent) {
        let (settings, resource) = (&self.settings, issue.key.resource());
        if *resource == overflow::resource() {
            return self.overflow.resume();
        }
        let (part, labels) = identity::parse(resource.part.as_ref());
        let origin = Resource { part: part.clone(), ..resource.clone() };
        let is_same = issue.evidence.first().is_some_and(|reading| reading.name == settings.reading_name);
        if !is_same || settings.query.paired_labels(&labels) != labels {
            self.obsolete.push((issue.key.clone(), "The rule has changed and no longer measures this value."));
        } else if resource.is_empty() && matches!(settings.trigger, Trigger::Absent(_)) {
            self.is_missing = true;
        } else if !settings.query.has_series(&origin, &labels) {
            self.obsolete.push((issue.key.clone(), "The rule no longer matches this series."));
        } else {
            let id = identity::of_series(part.as_ref(), labels.iter());
            let node = self.nodes.get(&identity::of_node(resource));
            self.used += usize::from(node.is_none_or(|node| !node.series.contains_key(&id)));
            add(&mut self.nodes, resource, Series::new(settings, part, labels)).resume(settings, issue);
            self.next_sweep = i64::MIN;
        }
    }

    fn gap(&mut self, resource: &Resource, why: &str, findings: &mut Vec<Finding>) {
        let now = self.now();
        let part = resource.part.as_ref().filter(|part| &***part != METRICS);
        let owner = Resource { part: None, ..resource.clone() };
        if part.is_none() && !owner.is_empty() {
            self.unread = Some((owner.clone(), now.unwrap_or(i64::MAX)));
        }
        let mut mark = |node: &mut Node| {
            for series in node.series.values_mut().filter(|series| part.is_none() || part == series.part.as_ref()) {
                series.gap(&self.settings, &node.resource, why, now, findings);
            }
        };
        if owner.cluster.is_some() && owner.node.is_some() {
            self.nodes.get_mut(&identity::of_node(&owner)).into_iter().for_each(&mut mark);
        } else {
            self.nodes.values_mut().filter(|node| owner.covers(&node.resource)).for_each(&mut mark);
        }
    }

    fn remove(&mut self, resource: &Resource) {
        let owner = Resource { part: None, ..resource.clone() };
        for node in self.nodes.values_mut().filter(|node| owner.is_empty() || owner.covers(&node.resource)) {
            node.series.retain(|_, series| !resource.covers(&series.resource(&node.resource)));
        }
        self.count();
    }

    /// Evaluates the ratios whose samples have had time to arrive.
    fn settle(&mut self, now: i64, findings: &mut Vec<Finding>) {
        self.waiting.retain(|(node, id)| {
            let Some(node) = self.nodes.get_mut(node) else { return false };
            let Some(series) = node.series.get_mut(id) else { return false };
            if (now - series.received).abs() > SETTLE {
                series.settle(&self.settings, &node.resource, findings);
            }
            series.is_waiting()
        });
    }

    /// Reports silent series, and removes those without an issue.
    fn sweep(&mut self, now: i64, findings: &mut Vec<Finding>) {
        self.next_sweep = i64::MAX;
        for node in self.nodes.values_mut() {
            node.series.retain(|_, series| {
                let next = series.sweep(&self.settings, &node.resource, now, findings);
                self.next_sweep = self.next_sweep.min(next.unwrap_or(i64::MAX));
                next.is_some()
            });
        }
        self.count();
    }

    /// Returns the finding for a metric without any series, if it is new or a target has failed or recovered.
    fn missing(&mut self, duration: i64, started: i64, now: i64) -> Option<Finding> {
        let unread = self.unread.as_ref().filter(|(_, at)| now - at <= duration).map(|(resource, _)| resource);
        let is_reported = self.is_missing && self.names_unread == unread.is_some();
        (self.is_missing, self.names_unread) = (true, unread.is_some());
        (!is_reported).then(|| self.settings.missing(unread, started, now))
    }

    fn count(&mut self) {
        self.nodes.retain(|_, node| !node.series.is_empty());
        self.used = self.all().map(|(_, series)| series.weight()).sum();
    }

    fn all(&self) -> impl Iterator<Item = (&Resource, &Series)> {
        self.nodes.values().flat_map(|node| node.series.values().map(|series| (&node.resource, series)))
    }
}

/// Adds a series to the node of `resource`.
fn add<'a>(nodes: &'a mut ById<Node>, resource: &Resource, series: Series) -> &'a mut Series {
    let new = || Node { resource: Resource { part: None, ..resource.clone() }, series: ById::default() };
    let node = nodes.entry(identity::of_node(resource)).or_insert_with(new);
    node.series.entry(identity::of_series(series.part.as_ref(), series.labels.iter())).or_insert(series)
}

/// Sorts the findings by issue, so that their order does not depend on hashes.
fn sort(findings: &mut [Finding]) {
    findings.sort_by(|one, other| one.key.cmp(&other.key));
}

impl Detector for MetricRule {
    fn kind(&self) -> &str {
        self.settings.alert.name()
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_metrics(self.settings.query.metrics().cloned())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => {
                if let Some(sides) = self.settings.query.select(sample) {
                    self.sample(sample, sides, findings);
                }
            }
            Signal::Event(Event::Issue(issue)) if **issue.key.kind() == *self.kind() && !issue.is_closed() => {
                self.resume(issue);
            }
            Signal::Gap { resource, why } => {
                let first = findings.len();
                self.gap(resource, why, findings);
                sort(&mut findings[first..]);
            }
            Signal::Retired { resource, .. } | Signal::Restored { resource } => self.remove(resource),
            Signal::Event(_) | Signal::Views(_) => {}
        }
    }

    fn tick(&mut self, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let (now, first) = (at.timestamp_millis(), findings.len());
        let is_set_back = self.now().is_some_and(|last| now < last);
        let started = self.ticks.map_or(now, |(started, _)| started.min(now));
        self.ticks = Some((started, now));
        findings.extend(self.obsolete.drain(..).map(|(key, cause)| Finding::new(key, Condition::cleared(cause), at)));
        self.settle(now, findings);
        if now >= self.next_sweep || is_set_back {
            self.sweep(now, findings);
        }
        if let Trigger::Absent(duration) = self.settings.trigger {
            self.unread = self.unread.take().map(|(resource, at)| (resource, at.min(now)));
            if !self.nodes.is_empty() {
                // If the last series is retired, the time starts again.
                self.ticks = Some((now, now));
            } else if now - started >= duration {
                findings.extend(self.missing(duration, started, now));
            }
        }
        findings.extend(self.overflow.tick(&self.settings, now));
        sort(&mut findings[first..]);
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        let Trigger::Limit { open, .. } = self.settings.trigger else { return None };
        let metric: &Name = self.settings.query.whole_metric().filter(|_| open.is_above)?;
        Some((metric, open.value))
    }

    fn status(&self) -> Option<RuleStatus> {
        let matched = self.all().filter(|(_, series)| series.is_matched());
        let mut all: Vec<_> = matched.map(|(node, series)| (series.rank(&self.settings), node, series)).collect();
        let mut status = RuleStatus::new(self.description());
        status.matched = all.len();
        status.left_out = self.overflow.len();
        all.sort_unstable_by(|(one, ..), (other, ..)| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        let first = all.into_iter().take(RuleStatus::MAX_SERIES);
        status.series = first.map(|(_, node, series)| series.status(&self.settings, node)).collect();
        if self.is_missing {
            status.series.push(SeriesStatus::new(Resource::new(), SeriesState::Open));
        }
        Some(status)
    }
}
