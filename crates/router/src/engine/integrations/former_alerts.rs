//! Answers the requests of [`FormerPagers`](crate::FormerPagers).

use std::sync::Arc;

use tidegate_delivery::{Deliveries, Fate, FormerAlert, Integration};
use tidegate_detect::Ledger;
use tidegate_store::Change;

use super::Integrations;
use super::state::IntegrationState;

impl IntegrationState {
    fn deliveries(&self) -> Deliveries<'_> {
        Deliveries { integration: &self.integration, lane: &self.alerts, state: &self.pipeline }
    }
}

impl Integrations {
    /// Returns the open alerts of the integrations with the names of `pagers`, which will close them.
    pub(in crate::engine) fn pager_alerts(&self, pagers: &[Integration], ledger: &Ledger) -> Vec<FormerAlert> {
        let now = self.stores.clock.now() + self.clock_offset;
        let alerts = |pager: &Integration| Some(self.all.get(pager.name())?.deliveries().alerts(pager, ledger, now));
        pagers.iter().filter_map(alerts).flatten().collect()
    }

    /// Returns the index and the fate of the first alert that need not wait. Also returns the deletion of its record.
    pub(in crate::engine) fn release_former(
        &mut self,
        alerts: &[Arc<FormerAlert>],
        ledger: &Ledger,
    ) -> (Option<(usize, Fate)>, Option<Change>) {
        let pagers = self.all.values().filter(|state| state.integration.has_incidents());
        let pagers: Vec<_> = pagers.map(IntegrationState::deliveries).collect();
        let mut fates =
            alerts.iter().enumerate().filter_map(|(index, it)| Some((index, it, it.fate(&pagers, ledger)?)));
        let Some((index, alert, fate)) = fates.next() else { return (None, None) };
        (Some((index, fate)), self.removed.forget_alert(alert.integration.name(), alert.episode()))
    }
}
