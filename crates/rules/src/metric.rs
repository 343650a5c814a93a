//! Rules on metrics.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::{Subject, Tracker, to_ms};
use tidegate_detect::{BlindSpot, Detector, Finding, Inputs, PendingIssue, RuleStatus, SeriesState, SeriesStatus};
use tidegate_event::internal::{METRIC_LABEL, SERIES_ENDED};
use tidegate_event::{Event, IssueEvent, Name, Resource, Sample, Signal};

use crate::RuleAlert;
use coverage::Coverage;
use missing::Missing;
use overflow::Overflow;
use query::Sides;
use series::Series;
use settings::{Settings, Trigger};

mod builder;
mod counter;
mod coverage;
mod identity;
mod limit;
mod missing;
mod overflow;
mod progress;
mod query;
mod ratio;
mod relabelled;
mod series;
mod settings;
#[cfg(test)]
mod tests;
mod texts;

pub use builder::MetricRuleBuilder;
pub use limit::Limit;
pub use query::Query;

/// The time for the rest of a response to arrive, in milliseconds.
const SETTLE: i64 = 1_000;

/// The most vanished series in addition to `max_series`. Those with an issue stay until it closes.
const MAX_VANISHED: usize = 100_000;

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
    series: Tracker<Series>,
    overflow: Overflow,
    missing: Missing,
    coverage: Coverage,
    /// False if no series has progress. Most rules have none, and the search would cost more than their samples.
    may_have_progress: AtomicBool,
    /// The time of the first tick.
    started_at: Option<i64>,
    /// The ratios that wait for more samples.
    waiting: Vec<u64>,
    /// The series that a rule for absent series has added since the last tick.
    new_series: Vec<u64>,
}

impl MetricRule {
    /// Creates a builder for a rule that opens an issue for each series beyond the limit.
    pub fn builder(alert: RuleAlert, query: Query, open: Limit) -> MetricRuleBuilder {
        MetricRuleBuilder::new(alert, query, Trigger::new(open))
    }

    /// Creates a builder for a rule that opens an issue for each series without a sample for `duration`, and one issue if
    /// there has been no series at all. The time does not count while the source reports a gap for the node.
    pub fn absent(alert: RuleAlert, query: Query, duration: Duration) -> MetricRuleBuilder {
        MetricRuleBuilder::new(alert, query, Trigger::Absent(to_ms(duration)))
    }

    /// Returns the rule in words, such as `queue_depth above 100 for 5 min`.
    pub fn description(&self) -> String {
        self.settings.description()
    }

    fn new(settings: Settings) -> Self {
        let series = Tracker::new(settings.alert.name().clone(), settings.max_series);
        Self {
            coverage: Coverage::new(&settings.query),
            settings,
            series,
            overflow: Overflow::default(),
            missing: Missing::default(),
            may_have_progress: AtomicBool::new(true),
            started_at: None,
            waiting: Vec::new(),
            new_series: Vec::new(),
        }
    }

    fn sample(&mut self, sample: &Sample, sides: Sides, findings: &mut Vec<Finding>) {
        let at = sample.at.timestamp_millis();
        // Silence is measured by the ticks, because the source may have another clock.
        let now = self.series.now();
        let received = now.map_or(at, |now| at.clamp(now, now + SETTLE));
        let settings = &self.settings;
        let id = identity::of_series(&sample.resource, settings.query.paired(&sample.labels));
        let has_room = self.series.has_room() && self.series.len() < settings.max_series.saturating_add(MAX_VANISHED);
        self.coverage.select(sides, received);
        if has_room && self.series.get(&id).is_none() {
            let labels = settings.query.paired_labels(&sample.labels);
            self.series.insert(id, Series::new(settings, sample.resource.clone(), labels));
            findings.extend(self.missing.close(settings, at));
            self.new_series.extend(settings.is_absent().then_some(id));
        }
        let is_added = self.series.update(&id, |series| {
            if !has_room && series.would_grow(sample) {
                series.leave_out(sides, at);
                return false;
            }
            let was_waiting = series.is_waiting();
            series.follow_clock(at, now);
            series.add(settings, sample, sides, received, findings);
            if series.is_waiting() && !was_waiting {
                self.waiting.push(id);
            }
            *self.may_have_progress.get_mut() |= series.has_progress(settings) || series.is_waiting();
            true
        });
        if is_added == Some(true) {
            self.series.check_at(received + settings.silence());
        } else {
            self.overflow.add(sample, received);
        }
    }

    /// Processes the sample that marks the end of a series.
    fn end(&mut self, marker: &Sample, findings: &mut Vec<Finding>) -> Option<()> {
        let query = &self.settings.query;
        let metric = marker.labels.value(METRIC_LABEL).filter(|metric| query.metrics().any(|own| own == *metric))?;
        let labels = marker.labels.iter().filter(|(name, _)| ***name != *METRIC_LABEL);
        let mut sample =
            marker.clone().with_labels(labels.map(|(name, value)| (name.clone(), value.clone())).collect());
        sample.name = metric.clone();
        query.select(&sample)?;
        let id = identity::of_series(&sample.resource, query.paired(&sample.labels));
        let received = self.series.update(&id, |series| {
            series.end(&self.settings, &sample, findings);
            series.received
        })?;
        self.series.check_at(received.saturating_add(self.settings.close_absent?));
        Some(())
    }

    /// Evaluates the ratios whose samples have had time to arrive.
    fn settle(&mut self, now: i64, findings: &mut Vec<Finding>) {
        let mut waits = |series: &mut Series| {
            if (now - series.received).abs() > SETTLE {
                series.settle(&self.settings, findings);
            }
            series.is_waiting()
        };
        self.waiting.retain(|id| self.series.update(id, &mut waits) == Some(true));
    }

    /// Returns whether an event is an open issue of this rule at `resource`.
    fn is_issue_at(&self, issue: &IssueEvent, resource: &Resource) -> bool {
        **issue.key.kind() == *self.kind() && !issue.is_closed() && issue.key.resource() == resource
    }

    /// Returns whether an event is the open issue about a metric without any series.
    fn is_missing_issue(&self, issue: &IssueEvent) -> bool {
        self.settings.is_absent() && self.is_issue_at(issue, &Resource::new()) && self.settings.measures(issue)
    }
}

impl Detector for MetricRule {
    fn kind(&self) -> &str {
        self.settings.alert.name()
    }

    fn inputs(&self) -> Inputs {
        Inputs::none()
            .with_metrics(self.settings.query.metrics().cloned())
            .with_marker(SERIES_ENDED)
            .with_fallback(!self.settings.is_absent())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => match self.settings.query.select(sample) {
                Some(sides) => self.sample(sample, sides, findings),
                None if *sample.name == *SERIES_ENDED => _ = self.end(sample, findings),
                None => self.coverage.reject(sample),
            },
            Signal::Event(Event::Issue(issue)) if self.is_issue_at(issue, &overflow::resource()) => {
                self.overflow.resume();
            }
            Signal::Event(Event::Issue(issue)) if self.is_missing_issue(issue) => self.missing.resume(),
            Signal::Gap { resource, .. } => {
                self.missing.note_gap(resource, self.series.now());
                self.series.observe(signal, &self.settings, findings);
            }
            other => self.series.observe(other, &self.settings, findings),
        }
    }

    fn tick(&mut self, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let now = at.timestamp_millis();
        self.started_at = Some(self.started_at.map_or(now, |started_at| started_at.min(now)));
        // A ratio may open the same issue again.
        self.series.close_uncovered(at, findings);
        self.settle(now, findings);
        self.remove_relabelled();
        self.series.tick(at, findings, |_, series, _, findings| series.check(&self.settings, now, findings));
        findings.extend(self.missing.tick(&self.settings, !self.series.is_empty(), now));
        findings.extend(self.overflow.tick(&self.settings, now));
    }

    /// Leaves a step forward out of the silence, because a slow source has had no chance to send a sample.
    fn step_clock(&mut self, step: TimeDelta) {
        let skipped = step.num_milliseconds().max(0);
        self.missing.restore(self.missing.since().map(|since| since + skipped));
        let ids: Vec<u64> = self.series.iter().map(|(id, _)| *id).collect();
        for id in ids {
            self.series.update(&id, |series| series.skip_silence(skipped));
        }
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let own = self.series.iter().filter(|(id, series)| series.origin(id).cluster == cluster.cluster);
        own.filter_map(|(_, series)| series.pending(&self.settings)).collect()
    }

    fn trace(&self, issue: &IssueEvent) -> Option<tidegate_event::internal::Trace> {
        // The reading of an absent series is the length of its silence.
        let (id, _) = Series::of_issue(issue, &self.settings).ok().filter(|_| !self.settings.is_absent())?;
        self.series.get(&id).map(Series::trace)
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        let now = self.series.now()?;
        let is_recent = |at: i64| now - at <= self.settings.stale_after;
        let has_series = || self.series.iter().any(|(_, series)| series.is_matched() && is_recent(series.received));
        let reports_absence = self.settings.is_absent() && !self.missing.is_expected;
        let lacks_data = || self.coverage.has_silent_side(&self.settings, now) || !has_series();
        let is_blind = !reports_absence && !is_recent(self.started_at?) && lacks_data();
        is_blind.then(|| self.coverage.explain(&self.settings, now))
    }

    fn save_progress(&self) -> Option<String> {
        self.progress()
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.restore(saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        if let Ok((id, _)) = Series::of_issue(issue, &self.settings) {
            self.series.remove(&id);
            self.missing.is_expected = self.settings.is_absent() && self.series.is_empty();
        }
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        let Trigger::Limit { open, .. } = self.settings.trigger else { return None };
        let metric: &Name = self.settings.query.whole_metric().filter(|_| open.is_above)?;
        Some((metric, open.value))
    }

    fn status(&self) -> Option<RuleStatus> {
        let matched = self.series.iter().map(|(_, series)| series).filter(|series| series.is_matched());
        let mut all: Vec<_> = matched.map(|series| (series.rank(&self.settings), series)).collect();
        let mut status = RuleStatus::new(self.description());
        status.matched = all.len();
        status.left_out = self.overflow.len();
        all.sort_unstable_by(|(one, ..), (other, ..)| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        let first = all.into_iter().take(RuleStatus::MAX_SERIES);
        status.series = first.map(|(_, series)| series.status(&self.settings)).collect();
        if self.missing.is_open() {
            status.series.push(SeriesStatus::new(Resource::new(), SeriesState::Open));
        }
        Some(status)
    }
}
