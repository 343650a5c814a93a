//! Computes the share of a node's gRPC calls that time out, or that are appends and fail.
//!
//! The server's own count of failed calls is no use: it includes each subscription that a client ends.

use std::collections::VecDeque;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{FAILED_CALLS, FAILED_CALLS_REASON, FEW_FAILED_CALLS};
use tidegate_event::Sample;

use crate::list::Origin;

/// The seconds that a share covers.
const WINDOW: f64 = 60.0;
/// The number of failures in that time from which the share counts. At night, a single one is a large share.
const ENOUGH_FAILURES: f64 = 5.0;

/// The counters of the last minute, oldest first.
#[derive(Debug, Default)]
pub(crate) struct FailedCalls {
    counts: VecDeque<(DateTime<Utc>, Counts)>,
    /// The source's own calls. They would hide the failures of a few clients.
    pub(crate) own_calls: f64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    all: Option<f64>,
    own: f64,
    timeouts: f64,
    failed_appends: f64,
    successful_appends: f64,
}

impl FailedCalls {
    /// Returns the share, after the more frequent kind of failure if there is one. `pace`: the speed of the node's time.
    pub(crate) fn measure(&mut self, samples: &[Sample], origin: Origin<'_>, pace: f64) -> Vec<Sample> {
        let counts = Counts::of(samples, self.own_calls);
        // The counters start at 0 when the node restarts.
        if self.counts.back().is_some_and(|(at, last)| counts.all < last.all || origin.at < *at) {
            self.counts.clear();
        }
        while self.counts.get(1).is_some_and(|(at, _)| (origin.at - *at).as_seconds_f64() * pace >= WINDOW) {
            self.counts.pop_front();
        }
        let first = self.counts.front().map(|(_, first)| *first);
        self.counts.push_back((origin.at, counts));
        let Some((reason, failed, share)) = first.and_then(|first| counts.share_since(first)) else {
            return Vec::new();
        };
        let reason = (share > 0.0).then(|| origin.gauge(FAILED_CALLS_REASON, &[("reason", reason)], 1.0)).flatten();
        // A single client that waits for each deadline makes few calls.
        let is_enough = failed >= ENOUGH_FAILURES || (failed > 1.0 && share > 0.5);
        let few = (share > 0.0 && !is_enough).then(|| origin.gauge(FEW_FAILED_CALLS, &[], 1.0)).flatten();
        reason.into_iter().chain(few).chain(origin.gauge(FAILED_CALLS, &[], share)).collect()
    }

    /// Returns whether more appends have succeeded than calls have failed since the scrape before.
    ///
    /// One success is not enough: the server also confirms a repeated event without a commit.
    pub(crate) fn has_appended(&self) -> bool {
        let mut latest = self.counts.iter().rev().map(|(_, counts)| counts);
        latest.next().zip(latest.next()).is_some_and(|(now, before)| {
            let failed = (now.failed_appends - before.failed_appends).max(now.timeouts - before.timeouts);
            now.successful_appends - before.successful_appends > failed
        })
    }
}

impl Counts {
    fn of(samples: &[Sample], own: f64) -> Self {
        let calls = |kind| {
            let mut counters = samples.iter().filter(|sample| &*sample.name == "kurrentdb.incoming_grpc_calls");
            counters.find(|sample| label(sample, "kind") == kind).map(Sample::value)
        };
        Self {
            all: calls("total"),
            own,
            timeouts: calls("deadline-exceeded").unwrap_or_default(),
            failed_appends: count_appends(samples, "failed"),
            successful_appends: count_appends(samples, "successful"),
        }
    }

    /// Returns the more frequent kind of failure with its number and its share. One call can count for both kinds.
    fn share_since(self, first: Self) -> Option<(&'static str, f64, f64)> {
        let timeouts = self.timeouts - first.timeouts;
        let appends = self.failed_appends - first.failed_appends;
        let (reason, failed) = if appends > timeouts { ("append", appends) } else { ("timeout", timeouts) };
        // A call can fail long after its start.
        let all = (self.all? - first.all? - (self.own - first.own)).max(failed);
        Some((reason, failed, if failed > 0.0 { failed / all } else { 0.0 }))
    }
}

/// Returns the number of appends over gRPC that have ended with a status.
pub(crate) fn count_appends(samples: &[Sample], status: &str) -> f64 {
    let calls = samples.iter().filter(|sample| &*sample.name == "kurrentdb.grpc_method_duration_seconds_count");
    let appends = calls.filter(|sample| label(sample, "activity").ends_with("append"));
    appends.filter(|sample| label(sample, "status") == status).map(Sample::value).sum()
}

fn label<'a>(sample: &'a Sample, name: &str) -> &'a str {
    sample.labels.value(name).map_or("", |value| value)
}
