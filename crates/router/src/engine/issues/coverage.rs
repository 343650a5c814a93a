//! Updates the coverage, and passes its losses to the detector `not-measured`.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_detect::Coverage;
use tidegate_detect::internal::{CoverageTracker, DataChange, MissingData};
use tidegate_event::{Name, Signal};

use super::Issues;
use super::readers::Provenance;

impl Issues {
    pub(in crate::engine) fn coverage(&self) -> Vec<Coverage> {
        self.coverage.list()
    }

    pub(in crate::engine) fn tracks_coverage(&self) -> bool {
        self.coverage.is_enabled()
    }

    pub(in crate::engine) fn coverage_tracker(&mut self) -> &mut CoverageTracker {
        &mut self.coverage
    }

    pub(in crate::engine) fn missing_data(&self) -> Vec<MissingData> {
        self.coverage.missing_data()
    }

    /// Passes an intake to the coverage, and logs the changes in the missing data.
    pub(in crate::engine) fn update_coverage(&mut self, source: &Name, signals: &[Signal], now: DateTime<Utc>) {
        for change in self.coverage.observe_at(source, signals, now) {
            match change {
                DataChange::Missing(resource, cause) => tracing::warn!(%resource, cause, "measurements are missing"),
                DataChange::Restored(resource) => tracing::warn!(%resource, "measurements are available again"),
            }
        }
    }

    pub(super) fn check_blind_spots(&mut self, now: DateTime<Utc>) {
        if !self.blind_spots.is_due(now) {
            return;
        }
        let mut found = BTreeMap::new();
        self.call_detectors(None, |detector, _| {
            found.extend(detector.blind_spot().map(|spot| (Name::from(detector.kind()), spot)));
        });
        let skipped = if found.is_empty() { Vec::new() } else { self.demand.skipped() };
        let metrics = self.detectors.received_metrics().chain(skipped.iter().map(|name| &**name));
        self.blind_spots.update(found, metrics, now);
        self.coverage.set_blind_spots(self.blind_spots.iter());
    }

    pub(super) fn check_coverage(&mut self, now: DateTime<Utc>) {
        let (samples, changes) = self.coverage.tick(now, |resource| self.ledger.is_retired(resource));
        changes.iter().for_each(log_losses);
        for sample in samples {
            self.observe_derived(sample, Provenance::default());
        }
    }
}

fn log_losses(coverage: &Coverage) {
    let resource = coverage.name();
    let mut lost = coverage.lines.iter().filter(|line| line.is_lost).peekable();
    if lost.peek().is_none() {
        tracing::info!(resource, "coverage is restored");
    }
    for line in lost {
        tracing::warn!(resource, kinds = line.subject(), cause = line.reason, fix = line.fix, "coverage is lost");
    }
}
