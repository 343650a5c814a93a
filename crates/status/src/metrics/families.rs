//! The metrics of issues and integrations.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_event::{IssueEvent, Origin, Severity};
use tidegate_router::{Calls, Coverage, CoverageState, Health, IntegrationStatus, ResponseTimes};

use super::text::{Kind, Text};

/// Counts the open issues by kind and severity, and those without current measurements.
pub(super) fn issues(text: &mut Text, issues: &[IssueEvent]) {
    let (mut open, mut stale) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, usize>::new());
    // A rule on these metrics would count its own alert, and never end.
    for issue in issues.iter().filter(|issue| issue.key.origin() == Origin::Own) {
        *open.entry((&**issue.key.kind(), issue.severity)).or_default() += 1;
        *stale.entry(&**issue.key.kind()).or_default() += usize::from(issue.stale);
    }
    text.family("tidegate_issues_open", Kind::Gauge, "Open issues, without Prometheus alerts.");
    for ((kind, severity), count) in open {
        text.sample(&[("kind", kind), ("severity", severity.as_str())], count);
    }
    text.family("tidegate_issues_stale", Kind::Gauge, "Those of the open issues that have no current measurements.");
    for (kind, count) in stale {
        text.sample(&[("kind", kind)], count);
    }
}

/// Counts the clusters and machines by kind and state.
pub(super) fn coverage(text: &mut Text, all: &[Coverage]) {
    let mut counts = BTreeMap::<&str, [usize; 3]>::new();
    for (index, state) in CoverageState::ALL.into_iter().enumerate() {
        for kind in all.iter().flat_map(|coverage| coverage.kinds(state)) {
            counts.entry(kind).or_default()[index] += 1;
        }
    }
    text.family("tidegate_coverage", Kind::Gauge, "Clusters and machines, by whether a kind of issue is watched.");
    for (kind, counts) in counts {
        for (state, count) in CoverageState::ALL.into_iter().zip(counts) {
            text.sample(&[("kind", kind), ("state", state.as_str())], count);
        }
    }
}

pub(super) fn integrations(text: &mut Text, integrations: &[IntegrationStatus]) {
    text.family("tidegate_integration_state", Kind::Gauge, "1 for the current state of the integration, otherwise 0.");
    for one in integrations {
        let current = state(&one.health);
        for state in STATES {
            text.sample(&[("integration", &one.name), ("state", state)], u8::from(state == current));
        }
    }
    text.family("tidegate_integration_waiting_events", Kind::Gauge, "Events that wait in memory or are being sent.");
    for one in integrations {
        text.sample(&[("integration", &one.name), ("type", "alerts")], one.issues_waiting);
        text.sample(&[("integration", &one.name), ("type", "logs")], one.batch_waiting);
    }
    let by_name = |text: &mut Text, value: fn(&IntegrationStatus) -> u64| {
        for one in integrations {
            text.sample(&[("integration", &one.name)], value(one));
        }
    };
    text.family("tidegate_integration_waiting_bytes", Kind::Gauge, "The size of these events in memory.");
    by_name(text, |one| one.waiting_bytes as u64);
    let help = "How long the oldest undelivered log line or sample has waited since its timestamp; 0 if none waits.";
    text.family("tidegate_integration_oldest_waiting_seconds", Kind::Gauge, help);
    by_name(text, |one| one.batch_delay.map_or(0, |delay| delay.num_seconds().unsigned_abs()));
    text.family("tidegate_integration_delivered_total", Kind::Counter, "Events that the service accepted.");
    by_name(text, |one| one.delivered);
    text.family("tidegate_integration_rejected_total", Kind::Counter, "Events that the service rejected.");
    by_name(text, |one| one.rejected);
    text.family("tidegate_integration_dropped_total", Kind::Counter, "Events that were dropped before delivery.");
    by_name(text, |one| one.lost + one.given_up);
    text.family("tidegate_integration_dead_letters", Kind::Gauge, "Rejected events that are kept for a retry.");
    by_name(text, |one| one.dead_letters as u64);
    text.family("tidegate_integration_requests_total", Kind::Counter, "Attempts to deliver events, by result.");
    for one in integrations {
        let Calls { accepted, rejected, failed, .. } = one.calls;
        for (result, count) in [("accepted", accepted), ("rejected", rejected), ("failed", failed)] {
            text.sample(&[("integration", &one.name), ("result", result)], count);
        }
    }
    text.family("tidegate_integration_request_duration_seconds", Kind::Histogram, "The duration of these attempts.");
    for one in integrations {
        let buckets = Calls::LIMITS.into_iter().zip(one.calls.durations);
        histogram(text, ("integration", &one.name), buckets, one.calls.count(), one.calls.total_duration);
    }
}

pub(super) fn response_times(text: &mut Text, times: &BTreeMap<Severity, ResponseTimes>) {
    for (severity, times) in times {
        let buckets = ResponseTimes::LIMITS.into_iter().zip(times.durations);
        histogram(text, ("severity", severity.as_str()), buckets, times.count, times.total_duration);
    }
}

/// Adds the samples of a histogram. Each bucket has its upper limit, and a count without those of the lower buckets.
fn histogram(
    text: &mut Text,
    label: (&str, &str),
    buckets: impl Iterator<Item = (Duration, u64)>,
    count: u64,
    sum: Duration,
) {
    let mut so_far = 0;
    for (limit, in_bucket) in buckets {
        so_far += in_bucket;
        text.part("_bucket", &[label, ("le", &limit.as_secs_f64().to_string())], so_far);
    }
    text.part("_bucket", &[label, ("le", "+Inf")], count);
    text.part("_sum", &[label], sum.as_secs_f64());
    text.part("_count", &[label], count);
}

const STATES: [&str; 4] = ["working", "failing", "paused", "stopped"];

fn state(health: &Health) -> &'static str {
    match health {
        Health::Working => "working",
        Health::Failing { .. } => "failing",
        Health::Paused { .. } => "paused",
        Health::Stopped { .. } => "stopped",
    }
}
