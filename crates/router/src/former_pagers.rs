//! Closes the alerts of the pagers that a reload has replaced or removed.
//!
//! The closes bypass the lanes and their gates, so a former key that fails pauses nothing. They are not saved, because the former
//! keys end with the process.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tidegate_delivery::{FormerAlert, former_alert_closed};
use tidegate_event::Name;
use tokio::time::{Instant, sleep};

use crate::handle::Request;
use crate::{Handle, Integration, RouterError, close_alert};

/// The time between two checks of the alerts that must wait.
const POLL: Duration = Duration::from_secs(2);
/// The time between two closes. The present key may share the rate limit of its account.
const PACE: Duration = Duration::from_secs(1);
/// The wait after the first failure of a key. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(10);
/// The failures in a row after which a key counts as revoked. They take about 40 minutes.
const MAX_FAILURES: u32 = 9;

/// The open alerts of former pagers. It outlives the routers of a program. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct FormerPagers(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    leaving: Vec<Integration>,
    alerts: Vec<Arc<FormerAlert>>,
    /// The failures in a row of each key, and the time of its next attempt.
    failures: BTreeMap<Key, (u32, Instant)>,
}

/// The name of an integration, and the hash of its key.
type Key = (Name, Option<u32>);

impl FormerPagers {
    /// Sets the pagers that the next router lacks. Their sinks must keep the former keys.
    pub fn set_leaving(&self, pagers: Vec<Integration>) {
        self.state().leaving = pagers;
    }

    /// Adds the open alerts of those pagers. Call it after [`prepare_handover`](Handle::prepare_handover), so that the router
    /// opens no further ones.
    pub async fn collect(&self, handle: &Handle) {
        let pagers = std::mem::take(&mut self.state().leaving);
        // If the router has ended, its result has the error.
        let alerts = handle.ask(|reply| Request::PagerAlerts(pagers, reply)).await.unwrap_or_default();
        self.state().alerts.extend(alerts.into_iter().map(Arc::new));
    }

    /// Closes each alert once another one has paged for its issues, or once these have closed. Cancel-safe.
    pub async fn run(&self, handle: &Handle) -> Infallible {
        loop {
            // The next router continues after an error.
            let wait = self.close_next(handle).await.unwrap_or(POLL);
            sleep(wait).await;
        }
    }

    /// Logs the alerts that stay open because the program ends.
    pub fn warn(&self) {
        for alert in &self.state().alerts {
            tracing::warn!(integration = %alert.integration.name(), alert = alert.summary(),
                "an alert of the former key may stay open; check it in the service");
        }
    }

    pub(crate) fn names(&self) -> BTreeSet<Name> {
        self.state().alerts.iter().map(|alert| alert.integration.name().clone()).collect()
    }

    /// Closes one alert. Returns the wait before the next one.
    async fn close_next(&self, handle: &Handle) -> Result<Duration, RouterError> {
        let due = self.state().due(Instant::now());
        if due.is_empty() {
            return Ok(POLL);
        }
        let released = handle.ask(|reply| Request::ReleaseFormerAlert(due.clone(), reply)).await?;
        let Some((alert, fate)) = released.and_then(|(index, fate)| Some((due.get(index)?, fate))) else {
            return Ok(POLL);
        };
        let Some(close) = alert.close(fate) else {
            self.state().remove(alert);
            return Ok(Duration::ZERO);
        };
        let result = close_alert(&alert.integration, &close).await;
        self.state().settle(alert, result, Instant::now());
        Ok(PACE)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the alerts whose key does not wait after a failure.
    fn due(&self, now: Instant) -> Vec<Arc<FormerAlert>> {
        let is_due = |alert: &&Arc<FormerAlert>| self.failures.get(&key(alert)).is_none_or(|(_, at)| *at <= now);
        self.alerts.iter().filter(is_due).cloned().collect()
    }

    fn remove(&mut self, alert: &Arc<FormerAlert>) {
        self.alerts.retain(|other| !Arc::ptr_eq(other, alert));
    }

    fn settle(&mut self, alert: &Arc<FormerAlert>, result: Result<(), String>, now: Instant) {
        self.remove(alert);
        let earlier = self.failures.remove(&key(alert)).map_or(0, |(count, _)| count);
        let integration = alert.integration.name();
        let Err(reason) = result else { return former_alert_closed(alert) };
        // The others go first, in case the service rejects only this one.
        self.alerts.push(Arc::clone(alert));
        if earlier + 1 < MAX_FAILURES {
            self.failures.insert(key(alert), (earlier + 1, now + FIRST_RETRY * 2_u32.pow(earlier)));
            if earlier == 0 {
                tracing::warn!(%integration, reason, "cannot close an alert of the former key; trying again");
            }
            return;
        }
        for left in self.alerts.extract_if(.., |other| key(other) == key(alert)) {
            tracing::warn!(%integration, alert = left.summary(), reason,
                "cannot close an alert of the former key; if it is still open, close it in the service");
        }
    }
}

fn key(alert: &FormerAlert) -> Key {
    (alert.integration.name().clone(), alert.integration.profile().address_hash())
}
