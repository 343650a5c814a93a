//! Keeps the alerts of a refused sender open. Their expiry would report a problem as resolved that may persist.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::later;
use tidegate_event::IssueKey;

use super::addresses::Addresses;
use super::{Alerts, OpenAlert};
use crate::Alert;
use crate::engine::effects::Effects;

impl Alerts {
    /// Records the refusals that the server has reported since the last call.
    pub(super) fn take_refusals(&mut self, now: DateTime<Utc>, effects: &mut Effects) {
        for (address, cause) in self.refused_posts.take() {
            self.addresses.refuse(address, cause, now, effects);
        }
    }

    /// Records that the senders of `alerts` are accepted. One that was refused gets time to repeat its other alerts.
    pub(super) fn accept_senders(&mut self, alerts: &[(IssueKey, Alert)], now: DateTime<Utc>, effects: &mut Effects) {
        self.take_refusals(now, effects);
        let posts = alerts.chunk_by(|(_, one), (_, other)| one.posted_from == other.posted_from);
        for address in posts.filter_map(|post| post.first()?.1.posted_from) {
            let Some(grace) = self.addresses.accept(address, now, effects) else { continue };
            for open in self.open.values_mut().filter(|open| grace.includes(open.held_since)) {
                if open.record.senders.addresses().any(|sender| sender == address) {
                    open.record.postpone(later(now, self.settings.resolve_timeout));
                }
            }
        }
    }

    pub(in crate::engine::issues) fn step_clock(&mut self, step: TimeDelta) {
        self.addresses.step_clock(step);
        for since in self.open.values_mut().filter_map(|open| open.held_since.as_mut()) {
            *since += step;
        }
    }
}

impl OpenAlert {
    /// Extends an expired alert to `until` if one of its senders is refused.
    pub(super) fn hold_if_refused(&mut self, addresses: &mut Addresses, now: DateTime<Utc>, until: DateTime<Utc>) {
        if self.record.senders.addresses().any(|address| addresses.holds(address, self.held_since)) {
            self.held_since.get_or_insert(now);
            self.record.postpone(until);
        }
    }
}
