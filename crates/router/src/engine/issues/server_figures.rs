//! Applies the result of the fallback, which selects a server's own load, memory and volumes.

use tidegate_detect::internal::{Selected, ServerFigures};
use tidegate_event::Sample;

use super::Issues;
use super::readers::Provenance;
use crate::engine::effects::Effects;

impl Issues {
    /// Sends the detectors the server figures that no host source measures.
    pub(super) fn take_server_figures(&mut self, carrier: &Sample, figures: &ServerFigures, effects: &mut Effects) {
        let now = self.clock.now();
        let threshold = |kind: &str| self.detectors.threshold(kind, &carrier.resource);
        let Selected { signals, ended, database_volumes } =
            self.fallback.select(carrier, figures, &self.ledger, &threshold, now);
        self.readings.set_database_volumes(&carrier.resource, database_volumes);
        self.coverage.set_server_samples(&carrier.resource, &signals);
        for signal in signals {
            self.observe_from(Provenance { is_fallback: true, is_derived: false }, &signal, &mut Vec::new(), effects);
        }
        for (issue, cause) in ended {
            self.forget_issues(std::slice::from_ref(&issue));
            effects.events.extend(self.ledger.close(&issue.key, cause, now));
        }
    }
}
