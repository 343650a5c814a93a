use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use tidegate_base::Random;
use tidegate_sink::{Probe, Profile, Rate, Reason, SinkError, SinkErrorKind};

use super::{later, sooner};
use crate::Policy;

/// The time between two attempts while the gate is paused.
const HALF_OPEN: Duration = Duration::from_mins(1);
/// The longest accepted `Retry-After`. A wrong date or unit in the header must not stop an integration for years. Real
/// quotas are for a day at most.
const LONGEST_WAIT: Duration = Duration::from_hours(24);
/// How long deliveries must fail until an issue opens.
const LONG: TimeDelta = TimeDelta::minutes(5);
/// How long a service must reject events until an issue opens. If only one event is invalid, another may pass in that time.
const REJECTING: Duration = Duration::from_secs(3);
/// How long a service can throttle all requests until the integration is shown as failing.
const BRIEF_THROTTLING: Duration = Duration::from_secs(5);
/// How long an outage has quick retries. Most restarts of a service end in this time.
const QUICK_PERIOD: Duration = Duration::from_secs(30);
/// The wait of the gate before a quick retry.
const QUICK_WAIT: Duration = Duration::from_millis(800);
/// A failed event waits up to this much longer than the gate, so that other events go first.
const QUICK_JITTER: Duration = Duration::from_millis(200);

/// The limits that the two lanes of an integration share: concurrency, rate, backoff and pauses.
///
/// A wait requested by the service (`Retry-After`) applies to both lanes, up to 24 hours.
#[derive(Debug, Clone)]
#[doc(hidden)]
pub struct Gate {
    concurrency: usize,
    in_flight: usize,
    bucket: Option<Bucket>,
    backoff: (Duration, Duration),
    has_quick_retries: bool,
    deduplicates: bool,
    random: Random,
    hold_until: Option<DateTime<Utc>>,
    failures: u32,
    /// The calls that were running at the last counted failure. Their failures have the same cause.
    overlapping: usize,
    failing_since: Option<DateTime<Utc>>,
    /// The time of the last failure.
    failed_at: Option<DateTime<Utc>>,
    shut: Option<Shut>,
    last_error: Option<SinkError>,
    /// The number of accepted events.
    accepted: u64,
    /// Since when the service has rejected events and accepted none, and its last response.
    rejecting: Option<(DateTime<Utc>, String)>,
    /// Whether the service has rejected an alert since its last success or failure.
    has_rejected_alert: bool,
}

#[derive(Debug, Clone, Copy)]
struct Shut {
    since: DateTime<Utc>,
    /// The time of the next attempt; `None`: when the configuration changes.
    next_try: Option<DateTime<Utc>>,
}

/// The health of an integration.
///
/// It serialises as an object with the variant in `state`, such as `{"state": "working"}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum Health {
    /// Deliveries succeed, or there are none.
    Working,
    /// The last deliveries failed or were rejected, and are retried. In the status of an integration, also: the service has rejected an alert that
    /// is still open, and accepted nothing since; or the integration only closes its alerts.
    Failing {
        /// The start of the failure.
        since: DateTime<Utc>,
        /// The last error.
        why: String,
    },
    /// The credentials or the destination are wrong. Events are kept, with one attempt a minute.
    Paused {
        /// The start of the failure.
        since: DateTime<Utc>,
        /// The error.
        why: String,
    },
    /// The endpoint no longer accepts events (410 Gone). Events are kept until the configuration changes.
    Stopped {
        /// The start of the failure.
        since: DateTime<Utc>,
        /// The response.
        why: String,
    },
}

/// The events of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Payload {
    /// Issues and notifications. A duplicate can notify people again.
    Alerts,
    /// Logs and metrics.
    Bulk,
}

/// Whether a delivery may start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Yes.
    Open,
    /// One delivery may start, as a test.
    HalfOpen,
    /// From this time on.
    Until(DateTime<Utc>),
    /// When a running delivery has ended, or the configuration changes.
    Closed,
}

impl Gate {
    /// Creates the gate of a sink.
    pub fn new(profile: &Profile, policy: &Policy, random: Random) -> Self {
        Self {
            concurrency: profile.concurrency(),
            in_flight: 0,
            bucket: profile.rate().map(Bucket::new),
            backoff: policy.backoff,
            has_quick_retries: policy.has_quick_retries,
            deduplicates: profile.deduplicates(),
            random,
            hold_until: None,
            failures: 0,
            overlapping: 0,
            failing_since: None,
            failed_at: None,
            shut: None,
            last_error: None,
            accepted: 0,
            rejecting: None,
            has_rejected_alert: false,
        }
    }

    /// Returns the number of accepted events.
    pub(crate) fn accepted(&self) -> u64 {
        self.accepted
    }

    pub(crate) fn count_accepted(&mut self, events: usize) {
        self.accepted += events as u64;
    }

    /// Records any rejection. It proves that the credentials are valid.
    pub(crate) fn rejected(&mut self, payload: Payload) {
        self.has_rejected_alert |= payload == Payload::Alerts;
        self.end_pause();
    }

    /// Ends a pause that waits for its next attempt.
    pub(crate) fn end_pause(&mut self) {
        self.shut.take_if(|shut| shut.next_try.is_some());
    }

    /// Allows the next attempt at once, unless the service has requested a wait.
    pub fn end_backoff(&mut self) {
        self.end_pause();
        self.hold_until = self.requested_wait();
    }

    /// Returns the end of the wait after a rate limit or a `Retry-After`, if that was the last error.
    pub fn requested_wait(&self) -> Option<DateTime<Utc>> {
        let is_request = |error: &SinkError| error.kind() == SinkErrorKind::Throttled || error.retry_after().is_some();
        self.hold_until.filter(|_| self.last_error.as_ref().is_some_and(is_request))
    }

    /// Records that the service seems to reject everything. The gate stays open, because the next event may pass.
    pub(crate) fn record_rejections(&mut self, reason: &Reason, now: DateTime<Utc>) {
        if self.shut.is_none() {
            let since = self.rejecting.as_ref().map_or(now, |(since, _)| *since);
            self.rejecting = Some((since, reason.to_string()));
            self.failing_since.get_or_insert(now);
            self.last_error = None;
        }
    }

    /// Returns whether the service seems to reject everything.
    #[doc(hidden)]
    pub fn is_rejecting(&self) -> bool {
        self.rejecting.is_some()
    }

    /// Counts the running deliveries of `before`, whose settings this gate replaces.
    #[doc(hidden)]
    pub fn replacing(self, before: &Self) -> Self {
        Self { in_flight: before.in_flight, accepted: before.accepted, ..self }
    }

    /// Continues the failure and the rate limit from `before` a reload. `step` is how far its clock was behind.
    ///
    /// The next attempt starts at once, because a secret may have been corrected. Only a wait that the service has requested stays.
    pub fn resume(&mut self, before: Self, step: TimeDelta, now: DateTime<Utc>) {
        let shift = |at: DateTime<Utc>| at.checked_add_signed(step).unwrap_or(at);
        self.hold_until = before.requested_wait().map(shift);
        (self.failures, self.accepted) = (before.failures, before.accepted);
        self.failing_since = before.failing_since.map(shift);
        self.failed_at = before.failed_at.map(shift);
        self.shut = before.shut.map(|shut| Shut { since: shift(shut.since), next_try: Some(now) });
        (self.last_error, self.has_rejected_alert) = (before.last_error, before.has_rejected_alert);
        self.rejecting = before.rejecting.map(|(since, why)| (shift(since), why));
        if let Some((bucket, former)) = self.bucket.as_mut().zip(before.bucket) {
            (bucket.tokens, bucket.counted_at) = (former.tokens, former.counted_at.map(shift));
        }
    }

    /// Starts no more deliveries, because the integration is being removed or another router takes over.
    pub fn leave(&mut self) {
        self.concurrency = 0;
    }

    /// Returns whether [`leave`](Self::leave) was called.
    pub fn has_left(&self) -> bool {
        self.concurrency == 0
    }

    /// Returns the health.
    pub fn health(&self) -> Health {
        let rejection = || self.rejecting.as_ref().map(|(_, why)| why.clone());
        let why = || self.last_error.as_ref().map(SinkError::words).or_else(rejection).unwrap_or_default();
        match (self.shut, self.failing_since) {
            (Some(Shut { since, next_try: None }), _) => Health::Stopped { since, why: why() },
            (Some(Shut { since, .. }), _) => Health::Paused { since, why: why() },
            (None, Some(since)) if !self.is_briefly_throttled(since) => Health::Failing { since, why: why() },
            (None, _) => Health::Working,
        }
    }

    /// Returns whether the only failure is a rate limit, and the next attempt is only seconds after its start.
    fn is_briefly_throttled(&self, since: DateTime<Utc>) -> bool {
        self.rejecting.is_none()
            && self.last_error.as_ref().is_some_and(|error| error.kind() == SinkErrorKind::Throttled)
            && self.failed_at.max(self.hold_until) <= Some(later(since, BRIEF_THROTTLING))
    }

    /// Returns the number of running deliveries.
    pub fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Returns whether the integration works and has no rate limit.
    pub(crate) fn is_unrestricted(&self) -> bool {
        self.bucket.is_none() && self.shut.is_none() && self.failing_since.is_none()
    }

    pub(crate) fn admission(&mut self, now: DateTime<Utc>) -> Admission {
        let is_stopped = self.shut.is_some_and(|shut| shut.next_try.is_none() || self.in_flight > 0);
        if is_stopped || self.in_flight >= self.concurrency {
            return Admission::Closed;
        }
        if let Some(at) = self.shut.and_then(|shut| shut.next_try).filter(|at| now < *at) {
            return Admission::Until(at);
        }
        let filled = self.bucket.as_mut().and_then(|bucket| bucket.ready_at(now));
        let held = self.hold_until.filter(|until| now < *until);
        match held.into_iter().chain(filled).max() {
            Some(at) => Admission::Until(at),
            None if self.shut.is_some() => Admission::HalfOpen,
            None => Admission::Open,
        }
    }

    pub(crate) fn started(&mut self, now: DateTime<Utc>) {
        self.in_flight += 1;
        if let Some(bucket) = &mut self.bucket {
            bucket.take();
        }
        self.probed(now);
    }

    #[doc(hidden)]
    pub fn ended(&mut self) {
        self.in_flight = self.in_flight.saturating_sub(1);
    }

    /// Returns when the sink should be probed; `None` if it works, or will not recover by itself.
    pub fn probe_at(&self) -> Option<DateTime<Utc>> {
        let ill_until = match (self.shut, self.failing_since) {
            (Some(shut), _) => shut.next_try?,
            (None, since) => since?,
        };
        (self.in_flight == 0 && self.concurrency > 0)
            .then(|| self.hold_until.map_or(ill_until, |held| held.max(ill_until)))
    }

    /// Records the start of a probe.
    pub fn probed(&mut self, now: DateTime<Utc>) {
        if let Some(shut) = &mut self.shut {
            shut.next_try = shut.next_try.map(|_| later(now, HALF_OPEN));
        }
    }

    /// Records a successful probe. An integration that is paused because of its credentials continues only if the probe
    /// has checked them.
    pub fn probed_well(&mut self, probe: &Probe) {
        let unauthorized = self.last_error.as_ref().is_some_and(|error| error.kind() == SinkErrorKind::Unauthorized);
        if probe.proves_credentials() || self.shut.is_none() || !unauthorized {
            self.answered();
        }
    }

    /// Records that the service accepted an event or rejected one for good, so it is available and the credentials are
    /// valid. Returns whether that ends an outage.
    pub fn answered(&mut self) -> bool {
        let outage = self.failures > 1 || self.shut.is_some() || self.rejecting.is_some();
        self.rejecting = None;
        self.has_rejected_alert = false;
        self.failures = 0;
        self.overlapping = 0;
        self.failing_since = None;
        if self.shut.is_none_or(|shut| shut.next_try.is_some()) {
            self.shut = None;
            self.last_error = None;
        }
        outage
    }

    /// Records a failed delivery or probe.
    pub fn failed(&mut self, error: &SinkError, now: DateTime<Utc>) {
        self.record_failure(error, Payload::Alerts, now);
    }

    /// Records a failed call that was [started](Self::started).
    pub(crate) fn call_failed(&mut self, error: &SinkError, payload: Payload, now: DateTime<Utc>) {
        // The service has not counted this request. Quick retries would otherwise use up the burst for the backlog.
        if let Some(bucket) = self.bucket.as_mut().filter(|_| error.kind() == SinkErrorKind::Unreachable) {
            bucket.give_back();
        }
        self.record_failure(error, payload, now);
    }

    fn record_failure(&mut self, error: &SinkError, payload: Payload, now: DateTime<Utc>) {
        if self.shut.is_some_and(|shut| shut.next_try.is_none()) {
            // The result of a delivery that started before the 410 response.
            return;
        }
        self.last_error = Some(error.clone());
        self.failed_at = Some(now);
        self.has_rejected_alert = false;
        if error.kind() == SinkErrorKind::Throttled {
            // After a pause, the throttling is not brief: nothing has been delivered since the pause began.
            self.failing_since = self.failing_since.or(self.shut.map(|shut| shut.since));
        }
        if error.is_of_item() {
            // The service responds, and the credentials are valid. Other events need not wait.
            self.shut = None;
            self.failing_since.get_or_insert(now);
            return;
        }
        let since = self.shut.map_or(now, |shut| shut.since);
        match error.kind() {
            SinkErrorKind::Gone => self.shut = Some(Shut { since, next_try: None }),
            SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured => {
                self.shut = Some(Shut { since, next_try: Some(later(now, HALF_OPEN)) });
            }
            SinkErrorKind::Throttled | SinkErrorKind::Unavailable => {
                // The credentials are valid.
                self.shut = None;
                self.back_off(error, payload, now);
            }
            SinkErrorKind::Unreachable | SinkErrorKind::Unconfirmed => self.back_off(error, payload, now),
        }
    }

    fn back_off(&mut self, error: &SinkError, payload: Payload, now: DateTime<Utc>) {
        if self.overlapping == 0 {
            self.failures = self.failures.saturating_add(1);
            self.overlapping = self.in_flight;
        } else {
            self.overlapping = self.in_flight.min(self.overlapping - 1);
        }
        self.failing_since.get_or_insert(now);
        let own = if self.is_quick(error, payload, now) { QUICK_WAIT } else { self.wait(self.failures) };
        let asked = error.retry_after().filter(|asked| !asked.is_zero());
        let wait = asked.map_or(own, |asked| asked.min(LONGEST_WAIT));
        let until = later(now, wait);
        self.hold_until = Some(self.hold_until.map_or(until, |held| held.max(until)));
    }

    /// Returns whether a recorded failure gets a quick retry. The first failure needs none: its wait is below a second.
    fn is_quick(&self, error: &SinkError, payload: Payload, now: DateTime<Utc>) -> bool {
        let is_early = self.failing_since.is_some_and(|since| (since..later(since, QUICK_PERIOD)).contains(&now));
        let is_outage = self.failures > 1 && error.kind().backs_off() && !error.is_of_item();
        let may_notify_twice = payload == Payload::Alerts && !self.deduplicates && error.kind().may_have_applied();
        self.has_quick_retries && is_early && is_outage && error.retry_after().is_none() && !may_notify_twice
    }

    /// Returns the wait of an event that has failed `failures` times, the last time with `error`.
    pub(crate) fn event_wait(
        &mut self,
        failures: u32,
        error: &SinkError,
        payload: Payload,
        now: DateTime<Utc>,
    ) -> Duration {
        // If the service has accepted other events since this one first failed, the event itself may be the cause.
        if failures <= self.failures && self.is_quick(error, payload, now) {
            QUICK_WAIT + self.random.duration(QUICK_JITTER)
        } else {
            self.wait(failures)
        }
    }

    /// Returns a random wait before the next attempt. Its maximum doubles with each failure.
    pub(crate) fn wait(&mut self, failures: u32) -> Duration {
        let (first, longest) = self.backoff;
        let factor = 1_u32.checked_shl(failures.saturating_sub(1)).filter(|factor| *factor != 0).unwrap_or(u32::MAX);
        self.random.duration(first.saturating_mul(factor).min(longest))
    }

    /// Returns whether the failure has lasted long enough to open an issue.
    pub fn is_unavailable(&self, now: DateTime<Utc>) -> bool {
        self.unavailable_from().is_some_and(|from| from <= now)
    }

    /// Returns whether the integration is paused or stopped, or its deliveries have failed for `duration`.
    pub(crate) fn has_failed_for(&self, duration: Duration, now: DateTime<Utc>) -> bool {
        self.shut.is_some() || self.failing_since.is_some_and(|since| later(since, duration) <= now)
    }

    /// Returns whether rejections are the only failure. The next event may then pass.
    pub(crate) fn is_only_rejecting(&self) -> bool {
        self.rejecting.is_some() && self.last_error.is_none()
    }

    /// Returns whether the service works, apart from the rejection of alerts. The alert lane judges those.
    pub fn is_reachable(&self) -> bool {
        self.health() == Health::Working || (self.has_rejected_alert && self.shut.is_none())
    }

    /// Returns when the failure has lasted long enough to open an issue.
    pub fn unavailable_from(&self) -> Option<DateTime<Utc>> {
        let shut = self.shut.map(|shut| shut.since);
        let failing = self.failing_since.map(|since| since.checked_add_signed(LONG).unwrap_or(since));
        let rejecting = self.rejecting.as_ref().map(|(since, _)| later(*since, REJECTING));
        shut.or(sooner(failing, rejecting))
    }
}

/// Holds up to `calls` tokens and fills evenly.
#[derive(Debug, Clone)]
struct Bucket {
    rate: Rate,
    tokens: f64,
    counted_at: Option<DateTime<Utc>>,
}

impl Bucket {
    fn new(rate: Rate) -> Self {
        Self { rate, tokens: f64::from(rate.calls()), counted_at: None }
    }

    /// Returns when the next token is available; `None` if there is one.
    fn ready_at(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let calls = f64::from(self.rate.calls());
        let elapsed = self.counted_at.map_or(TimeDelta::zero(), |at| now - at).to_std().unwrap_or_default();
        self.tokens = (self.tokens + calls * elapsed.as_secs_f64() / self.rate.per().as_secs_f64()).min(calls);
        self.counted_at = Some(now);
        // A rounding error must not cause a wait of zero.
        let missing = 1.0 - self.tokens;
        (missing > 1e-9).then(|| later(now, self.rate.per().mul_f64(missing / calls) + Duration::from_nanos(1)))
    }

    fn take(&mut self) {
        self.tokens -= 1.0;
    }

    fn give_back(&mut self) {
        self.tokens += 1.0;
    }
}

#[cfg(test)]
mod tests;
