//! Reports the rules that have no matching data, such as one whose metric does not exist, and the detectors at a limit.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::BlindSpot;
use tidegate_event::{Name, text};

const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(2);

#[derive(Default)]
pub(super) struct BlindSpots {
    /// The last blind spot of each kind, and its text with the nearest name.
    reported: BTreeMap<Name, (BlindSpot, String)>,
    /// The number of metrics at the last check.
    metrics: usize,
    checked_at: DateTime<Utc>,
}

impl BlindSpots {
    pub(super) fn is_due(&self, now: DateTime<Utc>) -> bool {
        (now - self.checked_at).abs() >= CHECK_INTERVAL
    }

    /// Records the present blind spots, and logs the changes. `metrics`: the names that the sources have sent.
    pub(super) fn update<'a>(
        &mut self,
        found: BTreeMap<Name, BlindSpot>,
        metrics: impl Iterator<Item = &'a str>,
        now: DateTime<Utc>,
    ) {
        self.checked_at = now;
        let metrics: &[&str] = &if found.is_empty() { Vec::new() } else { metrics.collect() };
        let has_new_metrics = std::mem::replace(&mut self.metrics, metrics.len()) != metrics.len();
        for (rule, (spot, _)) in self.reported.extract_if(.., |rule, _| !found.contains_key(rule)) {
            log_end(&rule, &spot);
        }
        for (rule, spot) in found {
            let last = self.reported.get(&rule);
            // The search is slow, so it is repeated only for new names.
            if !has_new_metrics && last.is_some_and(|(last, _)| *last == spot) {
                continue;
            }
            let nearest = spot.unknown_metric.as_ref().and_then(|metric| nearest(metric, metrics));
            let why = nearest.map_or_else(|| spot.why.clone(), |name| format!("{} Did you mean `{name}`?", spot.why));
            if last.is_none_or(|(_, last)| *last != why) {
                log_start(&rule, &spot, &why);
            }
            self.reported.insert(rule, (spot, why));
        }
    }

    /// Returns each kind with its blind spot and its text.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Name, &BlindSpot, &str)> {
        self.reported.iter().map(|(kind, (spot, why))| (kind, spot, why.as_str()))
    }

    pub(super) fn text(&self, kind: &str) -> Option<String> {
        self.reported.get(kind).map(|(_, why)| why.clone())
    }
}

fn log_start(kind: &Name, spot: &BlindSpot, why: &str) {
    if spot.is_at_limit {
        tracing::warn!(detector = %kind, why, "the detector has reached its limit");
    } else if spot.ignores_data() {
        tracing::warn!(detector = %kind, why, "the detector cannot use some samples");
    } else {
        tracing::warn!(rule = %kind, why, "the rule has no matching data");
    }
}

fn log_end(kind: &Name, spot: &BlindSpot) {
    if spot.ignores_data() {
        tracing::info!(detector = %kind, "the detector no longer ignores resources");
    } else {
        tracing::info!(rule = %kind, "the rule has data now");
    }
}

/// Returns the name with a typo, or else the shortest one with a further prefix or suffix, such as `_total`.
fn nearest<'a>(metric: &str, known: &[&'a str]) -> Option<&'a str> {
    let mut known: Vec<&str> = known.iter().copied().filter(|name| *name != metric).collect();
    known.sort_by_key(|name| (name.len(), *name));
    let longer = || known.iter().copied().find(|name| name.starts_with(metric) || name.ends_with(metric));
    text::nearest(metric, known.iter().copied()).or_else(longer)
}
