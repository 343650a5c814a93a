//! The state of one series. Times are in milliseconds.

use tidegate_detect::{Finding, SeriesState, SeriesStatus};
use tidegate_event::{IssueEvent, Labels, Name, Resource, Sample, Severity};

use super::counter::{Counter, Value};
use super::identity;
use super::query::Sides;
use super::ratio::{Ratio, Undefined};
use super::settings::{Settings, Trigger};
use super::texts::{self, Unit};

/// The shortest time between findings that only change the value. Their texts are costly.
const REPORT_INTERVAL: i64 = 60_000;
/// The time of a series that waits for the first tick.
const NEXT_TICK: i64 = i64::MAX;

#[derive(Debug)]
pub(super) struct Series {
    pub(super) part: Option<Name>,
    pub(super) labels: Labels,
    pub(super) unit: Unit,
    input: Input,
    /// When the last sample was received, by the clock of the ticks.
    pub(super) received: i64,
    /// When the last value was received.
    measured: i64,
    /// The last value and its time.
    last: Option<(f64, i64)>,
    undefined: Option<Undefined>,
    /// Whether data is missing since the last value.
    is_silent: bool,
    /// The time of the first of the consecutive values that would open or close the issue.
    since: Option<i64>,
    /// Boxed, because there are many series and few issues.
    issue: Option<Box<Issue>>,
}

#[derive(Debug)]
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
}

impl Issue {
    fn new(began: i64) -> Self {
        Self { began, reported: None, stale: None, is_critical: false }
    }
}

impl Series {
    pub(super) fn new(settings: &Settings, part: Option<Name>, labels: Labels) -> Self {
        let is_ratio = settings.query.divisor.is_some();
        Self {
            part,
            labels,
            unit: Unit::None,
            input: if is_ratio { Input::Ratio(Ratio::default()) } else { Input::Single(Counter::default()) },
            received: NEXT_TICK,
            measured: NEXT_TICK,
            last: None,
            undefined: None,
            is_silent: false,
            since: None,
            issue: None,
        }
    }

    pub(super) fn resume(&mut self, settings: &Settings, issue: &IssueEvent) {
        let held = match settings.trigger {
            Trigger::Limit { open, .. } => open.duration,
            Trigger::Absent(duration) => duration,
        };
        let began = issue.opened_at.timestamp_millis() - held;
        let is_critical = settings.critical.is_some() && issue.severity == Severity::Critical;
        // A rule that is kept through a reload still has the issue.
        self.issue.get_or_insert(Box::new(Issue { is_critical, ..Issue::new(began) }));
    }

    /// Returns the resource of the issue.
    pub(super) fn resource(&self, node: &Resource) -> Resource {
        Resource { part: identity::format(self.part.as_ref(), &self.labels), ..node.clone() }
    }

    /// Returns how many series this one counts as.
    pub(super) fn weight(&self) -> usize {
        self.ratio().map_or(1, |ratio| ratio.len().max(1))
    }

    /// Returns whether `sample` would add a series to a sum. A ratio always has room for two.
    pub(super) fn would_grow(&self, sample: &Sample) -> bool {
        self.ratio().is_some_and(|ratio| ratio.len() >= 2 && !ratio.has(sample))
    }

    pub(super) fn leave_out_dividend(&mut self, at: i64) {
        if let Input::Ratio(ratio) = &mut self.input {
            ratio.left_out = Some(at);
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.ratio().is_some_and(|ratio| ratio.waiting.is_some())
    }

    /// Returns `false` for a ratio that has only ever had one side.
    pub(super) fn is_matched(&self) -> bool {
        self.issue.is_some() || self.last.is_some() || self.ratio().is_none_or(Ratio::has_both_sides)
    }

    pub(super) fn is_silent(&self) -> bool {
        self.is_silent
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
            self.settle(settings, &sample.resource, findings);
        }
        self.measured = self.measured.min(received);
        match &mut self.input {
            Input::Single(counter) if counter.is_old(settings, at) => {}
            Input::Single(counter) => {
                let value = counter.add(settings, at, sample.value()).filter(|value| value.number.is_finite());
                (self.received, self.unit) = (received, Unit::of(sample));
                self.evaluate(settings, &sample.resource, value.ok_or(Undefined::Missing), at, findings);
            }
            Input::Ratio(ratio) => {
                self.received = received;
                if ratio.add(settings, sample, sides) {
                    self.settle(settings, &sample.resource, findings);
                }
            }
        }
    }

    /// Evaluates a ratio that waits.
    pub(super) fn settle(&mut self, settings: &Settings, node: &Resource, findings: &mut Vec<Finding>) {
        let Input::Ratio(ratio) = &mut self.input else { return };
        let Some(at) = ratio.waiting.take() else { return };
        let value = ratio.value(settings, at);
        self.evaluate(settings, node, value, at, findings);
    }

    fn evaluate(
        &mut self,
        settings: &Settings,
        node: &Resource,
        value: Result<Value, Undefined>,
        at: i64,
        findings: &mut Vec<Finding>,
    ) {
        self.undefined = value.err();
        let is_interrupted = self.undefined.is_some_and(|undefined| undefined != Undefined::OneSide);
        if is_interrupted || self.last.is_some_and(|(_, last)| (at - last).abs() > settings.stale_after) {
            self.since = None;
        }
        let Ok(value) = value else { return };
        (self.last, self.measured, self.is_silent) = (Some((value.number, at)), self.received, false);
        let Trigger::Limit { open, close } = settings.trigger else {
            if self.issue.take().is_some() {
                findings.push(settings.returned(self.resource(node), &self.labels, at));
            }
            return;
        };
        let limit = if self.issue.is_some() { close } else { open };
        // A partial rate proves only that the rate is high. A partial ratio may open an issue, but not close it.
        let is_proof = if self.ratio().is_some() { self.issue.is_none() } else { limit.is_above };
        let is_met = limit.is_met(value.number) && (is_proof || !value.is_partial);
        self.since = is_met.then(|| self.since.unwrap_or(at));
        if let Some(began) = self.since.take_if(|since| at - *since >= limit.duration) {
            if self.issue.take().is_some() {
                return findings.push(settings.cleared(self, node, value, at));
            }
            self.issue = Some(Box::new(Issue::new(began)));
        }
        let can_rise = open.is_above || self.ratio().is_some();
        let Some(issue) = &mut self.issue else { return };
        let is_beyond = settings.is_critical(value.number);
        let is_critical = if value.is_partial { issue.is_critical || (can_rise && is_beyond) } else { is_beyond };
        let is_due = issue.reported.is_none_or(|(reported, reported_at)| {
            let has_changed = reported.total_cmp(&value.number).is_ne();
            (has_changed && (at - reported_at).abs() >= REPORT_INTERVAL) || issue.is_critical != is_critical
        });
        if is_due && (!value.is_partial || open.is_met(value.number)) {
            (issue.reported, issue.stale) = (Some((value.number, at)), None);
            issue.is_critical = is_critical;
            let began = issue.began;
            findings.push(settings.met(self, node, value, is_critical, began, at));
        }
    }

    /// Processes a failed measurement.
    pub(super) fn gap(
        &mut self,
        settings: &Settings,
        node: &Resource,
        why: &str,
        now: Option<i64>,
        findings: &mut Vec<Finding>,
    ) {
        self.settle(settings, node, findings);
        // The source has explained the silence, so it counts from now.
        self.measured = now.unwrap_or(NEXT_TICK);
        if matches!(settings.trigger, Trigger::Absent(_)) {
            return;
        }
        self.mark_stale(settings, node, why, now.or(self.last.map(|(_, at)| at)).unwrap_or(0), findings);
    }

    fn mark_stale(&mut self, settings: &Settings, node: &Resource, why: &str, now: i64, findings: &mut Vec<Finding>) {
        (self.since, self.is_silent) = (None, true);
        let Some(issue) = self.issue.as_mut().filter(|issue| issue.stale.as_deref() != Some(why)) else { return };
        (issue.reported, issue.stale) = (None, Some(why.to_owned()));
        findings.push(settings.unknown(self, node, why, now));
    }

    /// Reports the series if it is silent. Returns the time of the next check, or `None` if the series can be removed.
    pub(super) fn sweep(
        &mut self,
        settings: &Settings,
        node: &Resource,
        now: i64,
        findings: &mut Vec<Finding>,
    ) -> Option<i64> {
        // After a restart, or if the clock was set back, silence counts from now.
        self.received = self.received.min(now);
        self.measured = self.measured.min(now);
        let deadline = self.measured + settings.silence();
        let is_absent = matches!(settings.trigger, Trigger::Absent(_));
        if !is_absent && self.issue.is_none() && now - self.received > settings.memory() {
            return None;
        }
        if now < deadline {
            return Some(deadline);
        }
        if is_absent {
            if !std::mem::replace(&mut self.is_silent, true) {
                let began = self.last.map_or(self.measured, |(_, at)| at);
                let began = self.issue.get_or_insert(Box::new(Issue::new(began))).began;
                findings.push(settings.absent(self, node, began, now));
            }
            return Some(i64::MAX);
        }
        let silence = now - self.received.max(self.measured);
        if self.issue.is_some() && settings.close_absent.is_some_and(|duration| silence >= duration) {
            findings.push(settings.gone(self, node, now));
            return None;
        }
        if self.issue.is_some() {
            let undefined = self.undefined.filter(|_| now - self.received <= settings.stale_after);
            self.mark_stale(settings, node, &settings.why_stale(undefined), now, findings);
        }
        (self.since, self.is_silent) = (None, true);
        Some(now + settings.stale_after)
    }

    /// Returns the state, and the distance from the limit.
    pub(super) fn rank(&self, settings: &Settings) -> (SeriesState, f64) {
        let state = match (&self.issue, self.since) {
            (Some(_), _) => SeriesState::Open,
            (None, Some(_)) => SeriesState::Pending,
            _ if self.is_silent || self.undefined.is_some() || self.last.is_none() => SeriesState::Unknown,
            _ => SeriesState::Ok,
        };
        match (settings.trigger, self.last) {
            (Trigger::Limit { open, .. }, Some((value, _))) => (state, -open.excess(value)),
            _ => (state, 0.0),
        }
    }

    pub(super) fn status(&self, settings: &Settings, node: &Resource) -> SeriesStatus {
        let status = SeriesStatus::new(self.resource(node), self.rank(settings).0);
        let Some((value, at)) = self.last else { return status };
        status.with_last(settings.reading(self.unit, value), texts::date(at))
    }
}
