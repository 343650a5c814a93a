//! The event types that a consumer seems to ignore. Many libraries save no checkpoint after such an event.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

/// The most types that are saved in each set, and the bytes of each.
const MAX_TYPES: usize = 200;
const MAX_LENGTH: usize = 300;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Types {
    /// The checkpoint was seen to stop at these types.
    handled: BTreeSet<Name>,
    /// It has only passed these.
    passed: BTreeSet<Name>,
}

impl Types {
    pub(super) fn add_stop(&mut self, name: &str) {
        self.passed.remove(name);
        if self.handled.len() < MAX_TYPES && name.len() <= MAX_LENGTH {
            self.handled.insert(name.into());
        }
    }

    pub(super) fn add_pass(&mut self, name: &str) {
        // With a full set of handled types, this one may be missing in it.
        let has_room = self.passed.len().max(self.handled.len()) < MAX_TYPES && name.len() <= MAX_LENGTH;
        if has_room && !self.is_handled(name) {
            self.passed.insert(name.into());
        }
    }

    pub(super) fn is_handled(&self, name: &str) -> bool {
        self.handled.contains(name)
    }

    pub(super) fn is_ignored(&self, name: &str) -> bool {
        self.passed.contains(name)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.handled.is_empty() && self.passed.is_empty()
    }
}
