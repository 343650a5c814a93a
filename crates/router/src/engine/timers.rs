//! The timers that a reload passes to the next router, because the state does not have them.
//!
//! A restart loses them. It then gives senders, sources and services their whole time again.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use chrono::{DateTime, Utc};
use tidegate_detect::internal::LedgerTimers;
use tidegate_event::Name;

use super::Engine;
use super::integrations::IntegrationTimers;
use super::issues::AlertTimers;
use super::listeners::ListenerTimers;
use super::sources::{PollTimers, SourceTimers};

/// Holds the timers from the stop of a router until the start of the next one. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct TimerSlot(Arc<Mutex<Option<Timers>>>);

struct Timers {
    alerts: AlertTimers,
    ledger: LedgerTimers,
    polls: PollTimers,
    /// Since when all stores work, while their issue is open.
    stores_well_since: Option<DateTime<Utc>>,
    named: NamedTimers,
}

/// The timers of sources and integrations. Those of added ones wait until the program adds them again.
#[derive(Default)]
pub(super) struct NamedTimers {
    sources: BTreeMap<Name, SourceTimers>,
    integrations: BTreeMap<Name, (IntegrationTimers, Option<ListenerTimers>)>,
}

impl TimerSlot {
    fn replace(&self, timers: Option<Timers>) -> Option<Timers> {
        std::mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), timers)
    }
}

impl fmt::Debug for TimerSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TimerSlot").finish_non_exhaustive()
    }
}

impl Engine {
    /// Leaves the timers for the next router, after the stop.
    pub(super) fn leave_timers(&mut self) {
        let mut named = std::mem::take(&mut self.inherited);
        named.sources.extend(self.sources.timers());
        for (name, timers) in self.integrations.timers() {
            named.integrations.insert(name.clone(), (timers, self.listeners.timers(name)));
        }
        self.timer_slot.replace(Some(Timers {
            alerts: self.issues.take_alert_timers(),
            ledger: self.issues.ledger().timers(),
            polls: self.sources.poll_timers(),
            stores_well_since: self.storage.well_since,
            named,
        }));
    }

    /// Continues the timers of the former router, if there was one. The `changed` integrations begin without a failure.
    pub(super) fn resume_timers(&mut self, changed: &[Name]) {
        let Some(Timers { alerts, ledger, polls, stores_well_since, named }) = self.timer_slot.replace(None) else {
            return;
        };
        self.issues.resume_alerts(alerts);
        self.issues.resume_ledger(ledger);
        self.sources.resume_polls(polls);
        self.storage.well_since = stores_well_since;
        self.inherited = named;
        for name in changed {
            self.inherited.integrations.remove(name);
        }
        for name in self.sources.names() {
            self.resume_source(&name);
        }
    }

    pub(super) fn resume_source(&mut self, name: &Name) {
        if let Some(timers) = self.inherited.sources.remove(name) {
            self.sources.resume(name, timers);
        }
    }

    /// Continues the timers of an integration, once its listener runs.
    pub(super) fn resume_integration(&mut self, name: &Name) {
        let Some((timers, listener)) = self.inherited.integrations.remove(name) else { return };
        if self.integrations.resume(name, timers)
            && let Some(listener) = listener
        {
            self.listeners.resume(name, listener);
        }
    }
}
