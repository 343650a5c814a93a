//! The state of one series. Times are in milliseconds.

mod evaluation;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_detect::internal::{Gap, NEXT_TICK, Pause, Sequence, Subject, TARGET_FAILING, step_back, to_ms};
use tidegate_detect::{Finding, PendingIssue, SeriesState, SeriesStatus};
use tidegate_event::internal::{METRICS_PART, Trace};
use tidegate_event::{IssueEvent, Labels, Resource, Sample, Severity, figure};

use super::counter::Counter;
use super::identity;
use super::query::Sides;
use super::ratio::{Ratio, Undefined};
use super::settings::{Settings, Trigger};
use super::texts::{self, Unit};

/// Its serialized form is its progress.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Series {
    /// The resource of its samples.
    pub(super) origin: Resource,
    pub(super) labels: Labels,
    #[serde(skip)]
    pub(super) unit: Unit,
    input: Input,
    /// When the last sample was received, by the clock of the ticks.
    pub(super) received: i64,
    /// When the last value was received.
    measured: i64,
    /// The time of the last value.
    last_at: Option<i64>,
    pause: Pause,
    /// The last value, if there was one since the start.
    #[serde(skip)]
    last: Option<f64>,
    #[serde(skip)]
    trace: Trace,
    #[serde(skip)]
    undefined: Option<Undefined>,
    /// Whether data is missing since the last value.
    #[serde(skip)]
    is_silent: bool,
    /// Whether its target has responded without it.
    has_ended: bool,
    /// The consecutive values that would open or close the issue.
    sequence: Sequence,
    /// Boxed, because there are many series and few issues.
    #[serde(skip)]
    issue: Option<Box<Issue>>,
}

#[derive(Debug, Serialize, Deserialize)]
enum Input {
    Single(Counter),
    Ratio(Ratio),
}

#[derive(Debug)]
struct Issue {
    began: i64,
    /// The value and time of the last finding, unless the next one must not wait.
    reported: Option<(f64, i64)>,
    /// The reported reason why the issue is stale.
    stale: Option<String>,
    is_critical: bool,
    /// Whether the last finding had a value that would close the issue.
    is_normal: bool,
    /// The largest reported distance beyond the limit.
    worst: f64,
}

impl Issue {
    fn new(began: i64) -> Self {
        Self { began, reported: None, stale: None, is_critical: false, is_normal: false, worst: 0.0 }
    }
}

impl Series {
    pub(super) fn new(settings: &Settings, origin: Resource, labels: Labels) -> Self {
        let is_ratio = settings.query.divisor.is_some();
        Self {
            origin,
            labels,
            unit: Unit::None,
            input: if is_ratio { Input::Ratio(Ratio::default()) } else { Input::Single(Counter::default()) },
            received: NEXT_TICK,
            measured: NEXT_TICK,
            last_at: None,
            pause: Pause::default(),
            last: None,
            trace: Trace::default(),
            undefined: None,
            is_silent: false,
            has_ended: false,
            sequence: Sequence::default(),
            issue: None,
        }
    }

    /// Returns the resource of the issue.
    pub(super) fn resource(&self) -> Resource {
        Resource { part: identity::format(self.origin.part.as_ref(), &self.labels), ..self.origin.clone() }
    }

    /// Returns whether `sample` would add a series to a sum. A ratio always has room for two.
    pub(super) fn would_grow(&self, sample: &Sample) -> bool {
        self.ratio().is_some_and(|ratio| ratio.len() >= 2 && !ratio.has(sample))
    }

    /// Records that `max_series` has left out a sample of a ratio.
    pub(super) fn leave_out(&mut self, sides: Sides, at: i64) {
        if let Input::Ratio(ratio) = &mut self.input
            && sides.is_dividend
        {
            ratio.left_out = Some(at);
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.ratio().is_some_and(|ratio| ratio.waiting.is_some())
    }

    /// Returns `false` for a ratio that has only ever had one side.
    pub(super) fn is_matched(&self) -> bool {
        self.issue.is_some() || self.last_at.is_some() || self.ratio().is_none_or(Ratio::has_both_sides)
    }

    pub(super) fn is_open(&self) -> bool {
        self.issue.is_some()
    }

    /// Returns whether it has anything that a restart would lose.
    pub(super) fn has_progress(&self, settings: &Settings) -> bool {
        // The silence of an open issue counts until it is stale, or closes.
        settings.is_absent() || settings.query.rate.is_some() || self.sequence.since().is_some() || self.is_open()
    }

    /// Continues a saved series. `was_open`: whether it had an issue then.
    pub(super) fn restore(&mut self, settings: &Settings, saved: Self, was_open: bool, pause: Duration) {
        *self = Self { issue: self.issue.take(), ..saved };
        self.pause.extend(pause);
        self.skip_silence(to_ms(pause));
        if was_open != self.is_open() || self.pause.is_too_long() {
            self.sequence.end();
        }
        // The increase during a long pause does not show the present rate.
        let is_long = settings.query.rate.is_some_and(|over| to_ms(pause) > over.max(settings.stale_after) / 2);
        if is_long && !self.pause.is_too_long() {
            self.skip_step();
        }
    }

    fn skip_step(&mut self) {
        match &mut self.input {
            Input::Single(counter) => counter.skip_step(),
            Input::Ratio(ratio) => ratio.skip_step(),
        }
    }

    /// Moves its times if the clock was set back before the sample at `at`. `now`: the time of the last tick.
    #[inline]
    pub(super) fn follow_clock(&mut self, at: i64, now: Option<i64>) {
        let last = if let Input::Single(counter) = &self.input { counter.at() } else { self.last_at };
        let Some(step) = last.zip(now).and_then(|(last, now)| step_back(last, at, now)) else { return };
        self.last_at = self.last_at.map(|last| last + step);
        self.sequence.skip(step);
        // As after a restart, the time since the last sample is unknown.
        self.skip_step();
        self.pause.extend(Duration::from_millis(1));
    }

    /// Leaves a time out of the silence since the last sample.
    pub(super) fn skip_silence(&mut self, time: i64) {
        self.received = self.received.saturating_add(time);
        self.measured = self.measured.saturating_add(time);
    }

    /// Records that the target has responded without a series of it. A rate and a sum still have a value then.
    pub(super) fn end(&mut self, settings: &Settings, sample: &Sample, findings: &mut Vec<Finding>) {
        if let Input::Ratio(ratio) = &mut self.input
            && !settings.query.summed().is_empty()
            && !ratio.end(sample)
        {
            return;
        }
        self.settle(settings, findings);
        self.has_ended = true;
        if settings.query.rate.is_none() {
            self.sequence.end();
        }
    }

    fn ratio(&self) -> Option<&Ratio> {
        if let Input::Ratio(ratio) = &self.input { Some(ratio) } else { None }
    }

    pub(super) fn add(
        &mut self,
        settings: &Settings,
        sample: &Sample,
        sides: Sides,
        received: i64,
        findings: &mut Vec<Finding>,
    ) {
        let at = sample.at.timestamp_millis();
        if self.ratio().is_some_and(|ratio| ratio.is_later(at)) {
            self.settle(settings, findings);
        }
        self.measured = self.measured.min(received);
        self.has_ended = false;
        match &mut self.input {
            Input::Single(counter) if counter.is_old(settings, at) => {}
            Input::Single(counter) => {
                let value = counter.add(settings, at, sample.value());
                (self.received, self.unit) = (received, Unit::of(sample));
                self.evaluate(settings, value.ok_or(Undefined::Missing), at, findings);
            }
            Input::Ratio(ratio) => {
                self.received = received;
                if ratio.add(settings, sample, sides) {
                    self.settle(settings, findings);
                }
            }
        }
    }

    /// Evaluates a ratio that waits.
    pub(super) fn settle(&mut self, settings: &Settings, findings: &mut Vec<Finding>) {
        let Input::Ratio(ratio) = &mut self.input else { return };
        let Some(at) = ratio.waiting.take() else { return };
        let value = ratio.value(settings, at);
        self.evaluate(settings, value, at, findings);
    }

    pub(super) fn trace(&self) -> Trace {
        let with_last = |(value, at)| self.trace.ending_with(texts::date(at), value);
        self.last.zip(self.last_at).map_or_else(|| self.trace.clone(), with_last)
    }

    fn mark_silent(&mut self) {
        self.trace.interrupt();
        self.sequence.end();
        self.is_silent = true;
    }

    fn mark_stale(&mut self, settings: &Settings, why: &str, now: i64, findings: &mut Vec<Finding>) {
        self.mark_silent();
        let Some(issue) = self.issue.as_mut().filter(|issue| issue.stale.as_deref() != Some(why)) else { return };
        (issue.reported, issue.stale) = (None, Some(why.to_owned()));
        findings.push(settings.unknown(self, why, now));
    }

    /// Reports the series if it is silent. Returns the time of the next check, or `None` if the series can be removed.
    pub(super) fn check(&mut self, settings: &Settings, now: i64, findings: &mut Vec<Finding>) -> Option<i64> {
        // After a restart, or if the clock was set back, silence counts from now.
        self.received = self.received.min(now);
        self.measured = self.measured.min(now);
        let deadline = self.measured + settings.silence();
        let is_absent = settings.is_absent();
        if !is_absent && self.issue.is_none() && now - self.received > settings.memory() {
            return None;
        }
        let closes_at = self.closes_at(settings);
        if now >= closes_at {
            findings.push(settings.gone(self, now));
            return None;
        }
        if now < deadline {
            return Some(deadline.min(closes_at));
        }
        if is_absent {
            if !std::mem::replace(&mut self.is_silent, true) {
                let began = self.last_at.unwrap_or(self.measured);
                let began = self.issue.get_or_insert(Box::new(Issue::new(began))).began;
                findings.push(settings.absent(self, began, now));
            }
            return Some(i64::MAX);
        }
        if self.issue.is_some() {
            let undefined = self.undefined.filter(|_| now - self.received <= settings.stale_after);
            self.mark_stale(settings, &settings.why_stale(undefined), now, findings);
        }
        self.mark_silent();
        Some(closes_at.min(now + settings.stale_after))
    }

    /// Returns when `close.absent` closes the issue; `i64::MAX` for never.
    fn closes_at(&self, settings: &Settings) -> i64 {
        let Some(duration) = settings.close_absent.filter(|_| self.is_open()) else { return i64::MAX };
        // Without a response, the request to the target may still fail.
        let duration = if self.has_ended { duration } else { duration.max(settings.silence()) };
        self.received.max(self.measured) + duration
    }

    /// Returns the state, and the distance from the limit.
    pub(super) fn rank(&self, settings: &Settings) -> (SeriesState, f64) {
        let state = match (&self.issue, self.sequence.since()) {
            (Some(_), _) => SeriesState::Open,
            (None, Some(_)) => SeriesState::Pending,
            _ if self.is_silent || self.has_ended || self.undefined.is_some() || self.last.is_none() => {
                SeriesState::Unknown
            }
            _ => SeriesState::Ok,
        };
        match (settings.trigger, self.last) {
            (Trigger::Limit { open, .. }, Some(value)) => (state, -open.excess(value)),
            _ => (state, 0.0),
        }
    }

    pub(super) fn pending(&self, settings: &Settings) -> Option<PendingIssue> {
        let value = self.last.filter(|_| self.rank(settings).0 == SeriesState::Pending)?;
        let reading = figure::reading(&settings.reading(self.unit, value));
        let summary = format!("{}: {reading} on {}", settings.alert.name(), self.resource());
        let mut pending = PendingIssue::new(self.resource(), settings.alert.severity(), summary);
        pending.is_observation = self.sequence.count() == 1;
        pending.cause = Some(format!("Rule: {}.", settings.description()));
        pending.remedy = Some(settings.default_remedy().into());
        Some(pending)
    }

    pub(super) fn status(&self, settings: &Settings) -> SeriesStatus {
        let status = SeriesStatus::new(self.resource(), self.rank(settings).0);
        let Some((value, at)) = self.last.zip(self.last_at) else { return status };
        status.with_last(settings.reading(self.unit, value), texts::date(at))
    }
}

impl Subject for Series {
    /// The [hash](identity::of_series), so that a lookup copies no names.
    type Key = u64;
    type Settings = Settings;

    fn origin(&self, _: &u64) -> &Resource {
        &self.origin
    }

    fn of_issue(issue: &IssueEvent, settings: &Settings) -> Result<(u64, Self), &'static str> {
        let resource = issue.key.resource();
        let (part, labels) = identity::parse(resource.part.as_ref());
        let origin = Resource { part, ..resource.clone() };
        if !settings.measures(issue) || settings.query.paired_labels(&labels) != labels {
            return Err("The rule has changed and no longer measures this value.");
        }
        if !settings.query.has_series(&origin, &labels) {
            return Err("The rule no longer matches this series.");
        }
        Ok((identity::of_series(&origin, labels.iter()), Self::new(settings, origin, labels)))
    }

    fn resume(&mut self, issue: &IssueEvent, settings: &Settings, _now: Option<i64>) {
        let began = issue.began_at().timestamp_millis();
        let is_critical = settings.critical.is_some() && issue.severity == Severity::Critical;
        self.issue.get_or_insert(Box::new(Issue { is_critical, ..Issue::new(began) }));
    }

    fn gap(&mut self, _: &u64, gap: Gap<'_>, settings: &Settings, findings: &mut Vec<Finding>) {
        // A source without a cluster and a node does not measure the series of others.
        let has_owner = |resource: &Resource| resource.cluster.is_some() || resource.node.is_some();
        if has_owner(&self.origin) && !has_owner(gap.resource) {
            return;
        }
        // These series report the failed scrape, so they continue.
        if matches!((&*settings.query.metric, self.last), ("up", Some(0.0)) | (TARGET_FAILING, Some(1.0))) {
            return;
        }
        self.settle(settings, findings);
        // The source has explained the silence, so it counts from now.
        self.measured = gap.now.unwrap_or(NEXT_TICK);
        self.has_ended = false;
        if !settings.is_absent() {
            let at = gap.now.or(self.last_at).unwrap_or(0);
            self.mark_stale(settings, gap.why, at, findings);
        }
    }

    fn affected_by(gap: &Resource) -> Option<Resource> {
        let part = gap.part.clone().filter(|part| **part != *METRICS_PART);
        Some(Resource { part, ..gap.clone() })
    }

    fn belongs_to(&self, _: &u64, retired: &Resource) -> bool {
        retired.covers(&self.resource())
    }

    /// Each series in the sums of a ratio counts, and a vanished series does not.
    fn weight(&self) -> usize {
        if self.has_ended || self.is_silent {
            return 0;
        }
        self.ratio().map_or(1, |ratio| ratio.len().max(1))
    }
}
