//! Issues as metrics for alarms: 1 while an issue is open, 0 once it is closed.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use aws_sdk_cloudwatch::types::StandardUnit;
use aws_smithy_cbor::Encoder;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use smallvec::smallvec;
use tidegate_event::{IssueEvent, IssueKey};
use tidegate_sink::{Delivery, Receipt};

use crate::body::Metric;
use crate::name::{MAX_NAME, valid};
use crate::namespace::Origin;
use crate::piece::{Piece, dimensions, minute};

const MINUTE: i64 = 60;
/// How far a close can be ahead. Each return of an issue within a minute moves its close a minute further.
///
/// Once the close is this far ahead, the alarm stays on until the issue closes again.
const MAX_AHEAD: i64 = 10 * MINUTE;

/// The closes that were written to a minute that has not passed yet. A new episode has no receipt that could show them.
///
/// They are not saved. If an issue opens, closes and recurs within a minute, a restart or reload in between leaves the
/// alarm off until the issue next changes.
#[derive(Debug, Default)]
pub(crate) struct RecentCloses(Mutex<HashMap<IssueKey, i64>>);

impl RecentCloses {
    /// Forgets the closes before `minute`.
    pub(crate) fn forget_before(&self, minute: i64) {
        self.lock().retain(|_, closed| *closed >= minute);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<IssueKey, i64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The last minute with a datum that shows the episode as open, in seconds since the epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct LastOpen {
    until: i64,
}

/// Returns the datums for an issue event at `place` of the batch, and the receipt for it.
///
/// CloudWatch aggregates by the minute: if a minute has a 1 and a 0, the `Maximum` of an alarm is 1, and stays 1 if no
/// data follows. Therefore a close is written to a minute after all those that show the episode as open, and an opening
/// is also written to the next minute, and to a later one that holds the close of the previous episode.
///
/// Times are those of the delivery, since alarms ignore late data for past minutes.
pub(crate) fn piece(
    issue: &IssueEvent,
    delivery: &Delivery,
    place: usize,
    closes: &RecentCloses,
    now: DateTime<Utc>,
) -> (Piece, Option<Receipt>) {
    let now = minute(now);
    let prior = delivery.prior.as_ref().and_then(|prior| prior.read::<LastOpen>().ok());
    let last_close = closes.lock().get(&issue.key).copied();
    let after = |minute: i64| (minute + MINUTE).clamp(now + MINUTE, now + MAX_AHEAD);
    let (minutes, value) = match (issue.is_closed(), prior) {
        (true, Some(LastOpen { until })) => (vec![after(until)], 0.0),
        // The opening may have been written to the next minute, and to that of the last close.
        (true, None) if delivery.maybe_applied => (vec![after(last_close.unwrap_or(now).max(now + MINUTE))], 0.0),
        (true, None) => (vec![now + MINUTE], 0.0),
        (false, Some(_)) => (vec![now], 1.0),
        (false, None) => {
            let later_close = last_close.filter(|closed| *closed > now + MINUTE);
            ([now, now + MINUTE].into_iter().chain(later_close).collect(), 1.0)
        }
    };
    if issue.is_closed() {
        closes.lock().extend(minutes.iter().map(|minute| (issue.key.clone(), *minute)));
    }
    let until = minutes.iter().copied().chain(prior.map(|prior| prior.until)).max().unwrap_or(now);
    let receipt = if issue.is_closed() { None } else { Receipt::new(&LastOpen { until }).ok() };
    // Alerts with the same resource would otherwise close each other.
    let id = (issue.key.origin() != tidegate_event::Origin::Own).then(|| issue.key.id());
    let name = format!("issue.{}", issue.key.kind());
    let metric = Metric {
        name: valid(&name, MAX_NAME),
        // With one label, there are never too many.
        dimensions: dimensions(issue.key.resource(), id.iter().map(|id| ("issue", id.as_str()))).unwrap_or_default(),
        unit: StandardUnit::None,
    };
    let mut out = Encoder::new(Vec::new());
    for minute in &minutes {
        metric.write(*minute, &[(value, 1)], &mut out);
    }
    (
        Piece { origin: Origin::Own, datum_count: minutes.len(), encoded: out.into_writer(), places: smallvec![place] },
        receipt,
    )
}

#[cfg(test)]
mod tests {
    use aws_sdk_cloudwatch::primitives::DateTime as Time;
    use chrono::TimeDelta;
    use minicbor::data::Token;
    use tidegate_testkit::sample::{self, Episode};

    use super::*;

    /// Returns the minutes of the datums after the start of the samples, their value and the receipt.
    fn put(delivery: &Delivery, seconds: i64) -> (Vec<i64>, f64, Option<Receipt>) {
        let tidegate_event::Event::Issue(issue) = &*delivery.event else { panic!("no issue") };
        let (piece, receipt) =
            piece(issue, delivery, 0, &RecentCloses::default(), sample::at() + TimeDelta::seconds(seconds));
        let number = |token| if let Ok(Token::F64(number)) = token { Some(number) } else { None };
        // Each datum has a time, then a value.
        let numbers: Vec<f64> = minicbor::Decoder::new(&piece.encoded).tokens().filter_map(number).collect();
        let times = numbers.iter().step_by(2).map(|seconds| Time::from_secs_f64(*seconds).secs());
        (times.map(|time| (time - sample::at().timestamp()) / MINUTE).collect(), numbers[1], receipt)
    }

    #[test]
    fn a_close_has_a_minute_of_its_own() {
        let disk = Episode::new("disk-usage");
        let (minutes, value, receipt) = put(&sample::delivery(disk.open()), 10);
        assert_eq!((minutes, value), (vec![0, 1], 1.0));
        let prior = receipt.expect("a receipt");
        // In the minute of the opening, in the next, and later.
        for (seconds, minute) in [(50, 2), (70, 2), (119, 2), (120, 3), (600, 11)] {
            let close = sample::delivery(disk.close()).with_prior(prior.clone()).with_maybe_applied();
            let (minutes, value, receipt) = put(&close, seconds);
            assert_eq!((minutes, value), (vec![minute], 0.0), "{seconds}");
            assert_eq!(receipt, None);
        }
        let (minutes, value, receipt) = put(&sample::delivery(disk.update()).with_prior(prior), 330);
        assert_eq!((minutes, value), (vec![5], 1.0));
        let close = sample::delivery(disk.close()).with_prior(receipt.expect("a receipt"));
        assert_eq!(put(&close, 331).0, [6], "after an update in the same minute");
    }

    #[test]
    fn a_close_follows_an_unconfirmed_opening() {
        let close = sample::delivery(Episode::new("disk-usage").close());
        assert_eq!(put(&close, 10).0, [1]);
        assert_eq!(put(&close.with_maybe_applied(), 10).0, [2]);
    }

    #[test]
    fn an_opening_outlasts_the_close_of_the_previous_episode() {
        let (before, after) = (Episode::new("disk-usage"), Episode::new("disk-usage"));
        let (_, _, receipt) = put(&sample::delivery(before.open()), 0);
        let (closed, _, _) = put(&sample::delivery(before.close()).with_prior(receipt.expect("a receipt")), 310);
        let (opened, _, _) = put(&sample::delivery(after.open()), 320);
        assert_eq!((closed, opened), (vec![6], vec![5, 6]), "the maximum of the last minute is 1");
    }
}
