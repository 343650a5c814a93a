//! Saves the pending times and the rates of a rule, so that they survive a restart.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_detect::internal::to_ms;

use super::series::Series;
use super::{MetricRule, identity};

#[derive(Serialize, Deserialize)]
struct Progress<S> {
    /// The rule in words. A changed rule starts again.
    rule: String,
    /// Each with whether its issue is open.
    series: Vec<(S, bool)>,
    /// Since when a rule for absent series has had none at all, in milliseconds.
    missing_since: Option<i64>,
    is_missing_expected: bool,
    /// When `max_series` last left out a sample, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    left_out_at: Option<i64>,
}

impl MetricRule {
    pub(super) fn progress(&self) -> Option<String> {
        if !self.may_have_progress.load(Ordering::Relaxed) && self.overflow.last().is_none() {
            return None;
        }
        let all = self.series.iter().map(|(_, series)| series);
        let saved = all.filter(|series| series.has_progress(&self.settings));
        let progress = Progress {
            rule: self.description(),
            series: saved.map(|series| (series, series.is_open())).collect(),
            missing_since: self.missing.since().filter(|_| self.series.is_empty()),
            is_missing_expected: self.missing.is_expected,
            left_out_at: self.overflow.last(),
        };
        if progress.series.is_empty() && progress.missing_since.is_none() && progress.left_out_at.is_none() {
            self.may_have_progress.store(self.settings.is_absent() || !self.waiting.is_empty(), Ordering::Relaxed);
            return None;
        }
        serde_json::to_string(&progress).ok()
    }

    pub(super) fn restore(&mut self, text: &str, pause: Duration) {
        let progress = serde_json::from_str::<Progress<Series>>(text).ok();
        let Some(progress) = progress.filter(|progress| progress.rule == self.description()) else { return };
        self.missing.restore(progress.missing_since.map(|since| since + to_ms(pause)));
        self.missing.is_expected = progress.is_missing_expected;
        self.overflow.restore(progress.left_out_at.map(|at| at.saturating_add(to_ms(pause))));
        for (saved, was_open) in progress.series {
            let id = identity::of_series(&saved.origin, saved.labels.iter());
            // Its issue has closed after the save, perhaps because the series is gone for good.
            if was_open && self.series.get(&id).is_none() {
                continue;
            }
            self.series.insert(id, Series::new(&self.settings, saved.origin.clone(), saved.labels.clone()));
            self.series.update(&id, |series| series.restore(&self.settings, saved, was_open, pause));
        }
    }
}
