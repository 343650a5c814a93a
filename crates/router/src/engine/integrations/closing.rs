//! Closes the alerts of an integration that is about to be removed.

use tidegate_delivery::{ClosingLane, Health, RouterError};
use tidegate_detect::Ledger;
use tidegate_event::Name;

use super::Integrations;
use crate::engine::effects::Effects;

/// The progress of the closes.
#[derive(Debug, Default)]
pub(crate) struct Closing {
    /// `None` until the running deliveries have ended.
    pub(crate) open_alerts: Option<usize>,
    /// Whether retries cannot close the open alerts, such as with a revoked key.
    pub(crate) is_refused: bool,
    pub(crate) last_error: Option<String>,
}

impl Integrations {
    /// Lets an integration send only the closes of its alerts from now on.
    pub(in crate::engine) fn close_alerts(
        &mut self,
        name: &Name,
        retries_now: bool,
        ledger: &Ledger,
        effects: &mut Effects,
    ) -> Result<Closing, RouterError> {
        let now = self.stores.clock.now();
        let state = self.find(name)?;
        state.is_suspended = true;
        // A running delivery may open an alert, or return its receipt.
        if state.closes.is_none() && state.gate.in_flight() == 0 {
            state.closes =
                Some(ClosingLane::new(&state.alerts, ledger.open().chain(state.pipeline.open_groups()), now));
            // These wait in the suspended lane, and restore the alerts if the integration stays.
            self.offer_open(name, ledger, effects);
        }
        let state = self.find(name)?;
        let Some(closes) = &mut state.closes else { return Ok(Closing::default()) };
        if retries_now {
            closes.retry(&mut state.gate, now);
        }
        let is_paused = matches!(state.gate.health(), Health::Paused { .. } | Health::Stopped { .. });
        Ok(Closing {
            open_alerts: Some(closes.open_alerts()),
            is_refused: is_paused || closes.is_finished(),
            last_error: state.error().or_else(|| state.results.last_error.clone().map(|(_, why)| why)),
        })
    }
}
