//! The state of a projection or a subscription. Times are in milliseconds.

use chrono::DateTime;
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, Name, Reading, Sample, Severity, figure};

use super::projection::Projection;
use super::round::Samples;
use super::services::Activity;
use super::subscription::Subscription;
use crate::kurrentdb::consumer_reading::ConsumerReading;
use crate::remedy::Target;
use crate::resources::{State, Tracked};

/// After this time without progress, a consumer that certainly has work is a pending issue.
pub(super) const PENDING_AFTER: i64 = 4_000;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Consumer {
    round: Samples,
    /// Whether a round is being read.
    has_round: bool,
    /// Whether an open issue gets a finding even if the values are the same, such as after missing data.
    #[serde(rename = "was_unknown")]
    pub(super) must_report: bool,
    /// Only the one for its kind is used.
    #[serde(default, skip_serializing_if = "is_default")]
    projection: Projection,
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "Subscription::read")]
    pub(super) subscription: Subscription,
    /// The problem in the last round, as the summary after the name, with its default severity.
    #[serde(skip)]
    pub(super) pending: Option<(String, Severity)>,
    /// Whether the consumer of a subscription has stopped; `None` before the first round, and for a projection.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) has_stopped: Option<bool>,
    /// Whether it may be healthy, so that the issues of its service do not list it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) is_presumed: bool,
}

/// The kinds of consumers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Projection,
    Subscription,
}

/// The effect of a round.
#[derive(Debug)]
pub(super) enum StallChange {
    /// No change.
    Same,
    /// The issue is open.
    Met(Stall),
    /// The issue closes if this cause lasts.
    Settling(&'static str),
    /// The issue closes, with this cause.
    Recovered(&'static str),
}

/// The texts of an open issue.
#[derive(Debug)]
pub(super) struct Stall {
    /// The summary after the name of the consumer.
    pub(super) problem: String,
    /// When the problem began.
    pub(super) since: i64,
    /// The default severity.
    pub(super) severity: Severity,
    pub(super) cause: String,
    pub(super) remedy: fn(&Target<'_>) -> String,
    pub(super) evidence: Vec<Reading>,
    /// The ID that it shares with the other consumers that the cause lists.
    pub(super) incident: Option<Name>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Formats the time of a round.
pub(super) fn time(at: i64) -> String {
    figure::time(DateTime::from_timestamp_millis(at).unwrap_or_default())
}

impl State for Consumer {
    fn reset(&mut self) {
        self.round = Samples { known: self.round.known, ..Samples::default() };
        self.has_round = false;
        self.pending = None;
        self.projection.reset();
        self.subscription.reset();
    }

    fn skip(&mut self, pause: i64) {
        self.round.at += pause;
        self.projection.skip(pause);
        self.subscription.skip(pause);
    }

    fn rewind(&mut self, step: i64) {
        self.skip(step);
        self.subscription.faulted_at = self.subscription.faulted_at.map(|at| at + step);
    }

    /// Takes the values from the evidence, so that progress during the restart closes the issue.
    fn resume(&mut self, issue: &IssueEvent) {
        for reading in &issue.evidence {
            self.round.known.set(&reading.name, reading.value);
        }
        self.projection.resume(&issue.evidence);
        self.subscription.resume(&issue.evidence);
    }
}

impl Consumer {
    /// Adds a sample. One of an earlier round is ignored.
    pub(super) fn add(&mut self, sample: &Sample) {
        if self.has_round && self.round.at == sample.at.timestamp_millis() {
            self.round.add(sample);
        }
    }
}

impl Tracked<Consumer> {
    /// Judges the last round and begins the one at `next`. A round is complete when the next one begins, because its
    /// metrics arrive in any order. Only a subscription has an activity.
    pub(super) fn finish_round(&mut self, kind: Kind, open_after: i64, next: i64) -> (StallChange, Option<Activity>) {
        let was_unknown = self.clear_unknown();
        self.state.must_report |= was_unknown;
        let verdict = if self.state.has_round { self.judge(kind, open_after) } else { (StallChange::Same, None) };
        self.state.has_round = true;
        self.state.round.advance(next);
        verdict
    }

    fn judge(&mut self, kind: Kind, open_after: i64) -> (StallChange, Option<Activity>) {
        let began_at = self.began_at();
        let Consumer { round, must_report, projection, subscription, pending, .. } = &mut self.state;
        let mut is_new = std::mem::take(must_report) || round.has_changed();
        let (verdict, activity) = match kind {
            Kind::Projection => {
                let round = round.complete(ConsumerReading::projection);
                let verdict = projection.judge(&round, began_at, open_after);
                *pending = projection.pending(&round).map(|problem| (problem, Severity::Warning));
                (verdict, None)
            }
            Kind::Subscription => {
                let round = round.complete(ConsumerReading::subscription);
                let former = subscription.problem;
                let verdict = subscription.judge(&round, began_at, open_after);
                is_new |= subscription.problem != former;
                *pending = subscription.pending(&round, open_after).map(|problem| (problem, Severity::Error));
                (verdict, Some(subscription.activity(&round, open_after)))
            }
        };
        match &verdict {
            StallChange::Met(stall) if began_at.is_none() => self.open(stall.since),
            StallChange::Met(_) if !is_new => return (StallChange::Same, activity),
            StallChange::Settling(_) => self.state.must_report = true,
            StallChange::Recovered(_) => self.close(),
            StallChange::Met(_) | StallChange::Same => {}
        }
        (verdict, activity)
    }
}
