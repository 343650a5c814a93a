//! Passes the timers of the sources to the next router at a reload.

use chrono::{DateTime, Utc};
use tidegate_event::Name;

use super::Sources;
use super::late_polls::{LatePolls, Load, Polls};

/// The timers of one source.
pub(in crate::engine) struct SourceTimers {
    unavailable: Option<(DateTime<Utc>, String)>,
    opened_at: Option<DateTime<Utc>>,
    last_data_at: Option<DateTime<Utc>>,
    polls: Option<Polls>,
}

/// The timers of the issue for late polls.
#[derive(Clone, Copy)]
pub(in crate::engine) struct PollTimers {
    load: Load,
    late_polls: LatePolls,
}

impl Sources {
    pub(in crate::engine) fn timers(&self) -> impl Iterator<Item = (Name, SourceTimers)> {
        self.all.values().map(|source| {
            let timers = SourceTimers {
                unavailable: source.unavailable.clone(),
                opened_at: source.opened_at,
                last_data_at: source.last_data_at,
                polls: source.polls,
            };
            (source.name.clone(), timers)
        })
    }

    pub(in crate::engine) fn resume(&mut self, name: &Name, before: SourceTimers) {
        let source = self.find(name).and_then(|number| self.all.get_mut(&number));
        let Some(source) = source.filter(|source| !*source.resting.borrow()) else { return };
        source.unavailable = before.unavailable;
        source.opened_at = before.opened_at;
        source.last_data_at = before.last_data_at;
        source.polls = before.polls;
    }

    pub(in crate::engine) fn poll_timers(&self) -> PollTimers {
        PollTimers { load: self.load, late_polls: self.late_polls }
    }

    pub(in crate::engine) fn resume_polls(&mut self, before: PollTimers) {
        (self.load, self.late_polls) = (before.load, before.late_polls);
    }
}
