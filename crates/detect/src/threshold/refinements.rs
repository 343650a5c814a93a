//! The additions to the limits of some standard thresholds.

use serde::{Deserialize, Serialize};

use crate::kinds::payloads::{Lifetime, Restarts};
use crate::machine::Heap;
use crate::remedy::{SCAVENGE_ROOM, WriteRemedy};
use crate::sequence::Rules;

/// The interruption up to which two ages belong to one task, in milliseconds.
const SAME_TASK: i64 = 10 * 60_000;

#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Refinements {
    /// The metric with which a source marks the next value as harmless.
    pub(crate) exemption: Option<&'static str>,
    /// The harmless values in words.
    pub(crate) exempted: &'static str,
    /// Whether only a value that was seen to grow is critical.
    pub(crate) is_critical_only_after_growth: bool,
    /// Whether the value is an age. Its source counts it again after each interruption, and reports 0 at the end.
    pub(crate) is_age: bool,
    /// Whether each value above 0 shows the problem, so that the threshold only delays the issue.
    pub(crate) begins_above_zero: bool,
    /// Whether the value counts starts, whose times the source may send.
    pub(crate) counts_starts: bool,
    /// Whether the limits for opening and closing, and the critical one, are defaults that shrink with a short lifetime.
    pub(crate) open_fits_lifetime: bool,
    pub(crate) critical_fits_lifetime: bool,
    /// Whether the heap of a server is a further part of its node.
    pub(crate) has_heap: bool,
    /// Whether its built-in remedies restart no node.
    pub(crate) is_repair: bool,
    /// The causes with a remedy of their own, by a part of their reason.
    pub(crate) remedies: &'static [(&'static str, WriteRemedy)],
    /// The remedy for a volume without room for a scavenge.
    pub(crate) without_room: Option<WriteRemedy>,
}

/// The earlier values of a series that the refinements need.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct History {
    /// The time of the first of the consecutive values above 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) above_zero_since: Option<i64>,
    /// The time of the last harmless value, in milliseconds.
    pub(super) exempt_at: Option<i64>,
    pub(super) lowest: Option<f64>,
    /// The last number of full collections of a heap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) collections: Option<f64>,
    /// The last reported age, and the sum of those before interruptions.
    last_age: f64,
    earlier_ages: f64,
    /// The time of the last age, in milliseconds.
    age_at: Option<i64>,
}

impl Refinements {
    /// Returns the names of the samples whose payload they need.
    pub(super) fn payloads(self) -> impl Iterator<Item = &'static str> {
        let fits_lifetime = self.open_fits_lifetime || self.critical_fits_lifetime;
        [(self.counts_starts, Restarts::METRIC), (fits_lifetime, Lifetime::METRIC), (self.has_heap, Heap::METRIC)]
            .into_iter()
            .filter_map(|(is_needed, name)| is_needed.then_some(name))
    }

    /// Returns the remedy for `reason`, or for the `unused` part of the capacity, if that has its own.
    pub(super) fn remedy(self, reason: Option<&str>, unused: f64) -> Option<WriteRemedy> {
        let of_reason = self.remedies.iter().find(|(part, _)| reason.is_some_and(|reason| reason.contains(*part)));
        match of_reason {
            Some((_, write)) => Some(*write),
            None if unused < SCAVENGE_ROOM => self.without_room,
            None => None,
        }
    }

    /// Returns the rules and the critical limit for a certificate. The limits are negative seconds.
    #[inline]
    pub(super) fn limits(
        self,
        mut rules: Rules,
        mut critical: Option<f64>,
        lifetime: Option<Lifetime>,
    ) -> (Rules, Option<f64>) {
        let Some(lifetime) = lifetime else { return (rules, critical) };
        if self.critical_fits_lifetime {
            critical = critical.map(|limit| limit.max(-lifetime.critical().as_secs_f64()));
        }
        if self.open_fits_lifetime {
            // A configured critical limit applies even if it is earlier.
            let limit = rules.open.limit.max(-lifetime.warning().as_secs_f64()).min(critical.unwrap_or(0.0));
            (rules.open.limit, rules.close.limit) = (limit, limit);
        }
        (rules, critical)
    }

    /// Records a value, and returns the one to compare with the limits.
    pub(super) fn apply(self, value: f64, at: i64, history: &mut Option<Box<History>>) -> f64 {
        if self.is_critical_only_after_growth {
            let lowest = &mut history.get_or_insert_default().lowest;
            *lowest = Some(lowest.map_or(value, |lowest| lowest.min(value)));
        }
        if self.begins_above_zero {
            let since = &mut history.get_or_insert_default().above_zero_since;
            *since = (value > 0.0).then(|| since.unwrap_or(at));
        }
        if !self.is_age {
            return value;
        }
        if value == 0.0 {
            *history = None;
            return value;
        }
        let history = history.get_or_insert_default();
        if value < history.last_age {
            history.earlier_ages += history.last_age;
        }
        history.last_age = value;
        history.age_at = Some(at);
        history.earlier_ages + value
    }
}

impl History {
    /// Returns the history of an issue that was open before a restart, from its last value.
    pub(super) fn resumed(value: f64, was_critical: bool) -> Self {
        Self { lowest: Some(if was_critical { 0.0 } else { value }), earlier_ages: value, ..Self::default() }
    }

    /// Returns whether the task of the last age may have ended unseen.
    pub(super) fn may_be_other_task(&self, at: i64) -> bool {
        self.age_at.is_some_and(|last| at - last > SAME_TASK)
    }

    pub(super) fn has_age(&self) -> bool {
        self.last_age > 0.0
    }
}
