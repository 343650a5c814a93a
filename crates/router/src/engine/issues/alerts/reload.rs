//! Passes the times of the alerts to the next router at a reload. The state lacks their usual repetitions.

use std::mem::take;

use chrono::{DateTime, Utc};
use foldhash::HashMap;
use tidegate_event::IssueKey;

use super::addresses::Addresses;
use super::{Alerts, Freeze, OpenAlert};
use crate::RefusedPosts;

/// The times that only a running router has.
pub(in crate::engine::issues) struct Unsaved {
    open: HashMap<IssueKey, OpenAlert>,
    addresses: Addresses,
    refused_posts: RefusedPosts,
    called_at: DateTime<Utc>,
    freeze: Option<Freeze>,
}

impl Alerts {
    pub(in crate::engine::issues) fn take_unsaved(&mut self) -> Unsaved {
        Unsaved {
            open: take(&mut self.open),
            addresses: take(&mut self.addresses),
            refused_posts: self.refused_posts.clone(),
            called_at: self.called_at,
            freeze: self.freeze,
        }
    }

    /// Replaces the grace time of a start by the times from `before` a reload. A slow reload counts as a freeze.
    pub(in crate::engine::issues) fn resume(&mut self, before: Unsaved) {
        for (key, former) in before.open {
            if let Some(open) = self.open.get_mut(&key) {
                open.record = former.record;
                (open.resolved_by_one, open.held_since) = (former.resolved_by_one, former.held_since);
            }
        }
        self.schedule_checks();
        self.addresses = before.addresses;
        for (address, cause) in before.refused_posts.take() {
            self.refused_posts.add(address, cause);
        }
        (self.called_at, self.freeze) = (before.called_at, before.freeze);
    }
}
