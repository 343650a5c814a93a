//! The positions of the senders, by which the central agent recognises repeated events.
//!
//! Lines count again if the state directory of a node is replaced, or if `tidegate replay` runs on the node. With a log
//! integration, a takeover just after a batch can also count that batch twice.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::wire::{Item, Pulse};

/// The most logs with a position. A further one replaces the one that has been silent for the longest time.
pub(crate) const MAX_LOGS: usize = 1000;

/// The positions, by the identity of the sender's log.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Positions(BTreeMap<u64, Position>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Position {
    /// The position after the last accepted event.
    next: u64,
    /// The time of the newest accepted pulse by the node's clock, in milliseconds.
    pulse: i64,
    /// The time of the last batch, in seconds.
    seen: i64,
}

impl Positions {
    /// Removes the items that were accepted before, and advances the positions.
    pub(crate) fn keep_new(&mut self, items: &mut Vec<Item>, now: DateTime<Utc>) {
        for item in &*items {
            self.forget_restored(item);
        }
        items.retain(|item| self.advance(item, now));
    }

    /// Forgets the position of a log that was restored from a backup. Such a log has a new pulse at an old position.
    fn forget_restored(&mut self, item: &Item) {
        let (Some((log, number)), Some(pulse)) = (item.position, Pulse::of(&item.event)) else { return };
        if self.0.get(&log).is_some_and(|known| number < known.next && pulse.at.timestamp_millis() > known.pulse) {
            tracing::warn!(node = %pulse.node, "the state folder of a node agent was restored or copied");
            self.0.remove(&log);
        }
    }

    /// Returns whether the item is new.
    fn advance(&mut self, item: &Item, now: DateTime<Utc>) -> bool {
        let Some((log, number)) = item.position else { return true };
        if self.0.len() >= MAX_LOGS
            && !self.0.contains_key(&log)
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, position)| position.seen)
        {
            self.0.remove(&oldest);
        }
        let position = self.0.entry(log).or_default();
        position.seen = now.timestamp();
        if number < position.next {
            return false;
        }
        position.next = number.saturating_add(1);
        if let Some(pulse) = Pulse::of(&item.event) {
            position.pulse = position.pulse.max(pulse.at.timestamp_millis());
        }
        true
    }
}
