//! Passes the failure and the limits of an integration to its successor after a reload.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{Gate, Integration, LaneTimers};
use tidegate_event::Name;

use super::Integrations;
use super::drops::Drops;

/// The timers of one integration. The times are on the steady clock of its router.
pub(in crate::engine) struct IntegrationTimers {
    access: Access,
    /// How far the machine's clock was ahead.
    clock_offset: TimeDelta,
    gate: Gate,
    lane: LaneTimers,
    drops: Option<Drops>,
    has_accepted: bool,
    last_success: Option<DateTime<Utc>>,
    last_error: Option<(DateTime<Utc>, String)>,
}

/// The settings with which an integration has reached its service. A failure proves nothing about other ones.
#[derive(PartialEq)]
struct Access {
    destination: Name,
    address: Option<u32>,
    credential: Option<u32>,
    lacks_setting: bool,
}

impl Access {
    fn of(integration: &Integration) -> Self {
        let profile = integration.profile();
        Self {
            destination: profile.destination().clone(),
            address: profile.address_hash(),
            credential: profile.credential_hash(),
            lacks_setting: integration.failure().is_some(),
        }
    }
}

impl Integrations {
    pub(in crate::engine) fn timers(&self) -> impl Iterator<Item = (&Name, IntegrationTimers)> {
        self.all.values().map(|state| {
            let timers = IntegrationTimers {
                access: Access::of(&state.integration),
                clock_offset: self.clock_offset,
                gate: state.gate.clone(),
                lane: state.alerts.timers(),
                drops: state.issue.drops,
                has_accepted: state.has_accepted,
                last_success: state.results.last_success,
                last_error: state.results.last_error.clone(),
            };
            (state.integration.name(), timers)
        })
    }

    /// Continues the timers of an integration. Returns `false` if it has another destination or key now.
    pub(in crate::engine) fn resume(&mut self, name: &Name, before: IntegrationTimers) -> bool {
        let (step, now) = (before.clock_offset - self.clock_offset, self.stores.clock.now());
        let Some(state) = self.all.get_mut(name).filter(|state| Access::of(&state.integration) == before.access) else {
            return false;
        };
        state.gate.resume(before.gate, step, now);
        state.alerts.resume(before.lane, step, now);
        state.issue.drops = before.drops.map(|drops| drops.shifted(step));
        state.has_accepted = before.has_accepted;
        state.results.last_success = before.last_success.map(|at| at + step);
        state.results.last_error = before.last_error.map(|(at, why)| (at + step, why));
        true
    }
}
