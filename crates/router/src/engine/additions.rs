//! The sources and integrations that the handle has added. After a restart, the router keeps their state until they return.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::{Events, Notifications, Record};
use tidegate_event::{Event, Name};
use tidegate_store::{Change, LogReader, Position, Selection, Space, StoreError};

use crate::RouterBuilder;

const PREFIX: &str = "added/";
const SOURCES: &str = "added/source/";
const INTEGRATIONS: &str = "added/integration/";
/// How long the router waits for them.
const PATIENCE: TimeDelta = TimeDelta::hours(1);

/// The name of an added component.
#[derive(Clone, Copy)]
pub(super) enum Added<'a> {
    Source(&'a str),
    Integration(&'a str),
}

impl Added<'_> {
    fn key(self) -> String {
        match self {
            Self::Source(name) => format!("{SOURCES}{name}"),
            Self::Integration(name) => format!("{INTEGRATIONS}{name}"),
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Addition {
    /// Whether it reads the bulk log.
    has_lines: bool,
    /// The number of the first notification that it has missed; `None` while it runs.
    missed_from: Option<u64>,
}

impl Record for Addition {
    const SPACE: Space = Space::Catalog;
}

#[derive(Default)]
pub(super) struct Additions {
    is_enabled: bool,
    /// By the key of the record.
    awaited: BTreeMap<String, Addition>,
    /// The number of those that read the bulk log.
    awaited_readers: usize,
    /// The notifications that an awaited integration has missed, by number.
    missed: BTreeMap<u64, Arc<Event>>,
    /// The end of the wait; `None` if only the program can end it, or it is over.
    deadline: Option<DateTime<Utc>>,
}

impl Additions {
    /// Reads the records, and returns their changes. `parts` is mutable because a builder is not `Sync`.
    pub(super) async fn load(
        parts: &mut RouterBuilder,
        events: &Events,
        notifications: &Notifications,
        now: DateTime<Utc>,
    ) -> Result<(Self, Vec<Change>), StoreError> {
        let mut additions = Self { is_enabled: !parts.is_complete, ..Self::default() };
        let mut changes = Vec::new();
        if parts.is_complete {
            return Ok((additions, changes));
        }
        for (key, bytes) in Arc::clone(&parts.state).load(Addition::SPACE, PREFIX).await? {
            let addition = Addition::read(&key, &bytes)?;
            additions.awaited.insert(key, addition);
        }
        let sources = parts.sources.iter().map(|source| Added::Source(&source.name));
        for key in sources.chain(parts.integrations.iter().map(|one| Added::Integration(one.name()))).map(Added::key) {
            changes.extend(additions.awaited.remove(&key).map(|_| Change::delete(Addition::SPACE, key)));
        }
        for (key, addition) in additions.awaited.iter_mut().filter(|(key, _)| key.starts_with(INTEGRATIONS)) {
            addition.missed_from.get_or_insert(notifications.next_number());
            changes.push(addition.put(key));
        }
        for event in events.values() {
            additions.keep(event, notifications);
        }
        additions.awaited_readers = additions.awaited.values().filter(|addition| addition.has_lines).count();
        additions.deadline = (additions.is_waiting() && !parts.is_takeover).then(|| now + PATIENCE);
        Ok((additions, changes))
    }

    pub(super) fn is_waiting(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Returns whether all have returned, or their time is up.
    pub(super) fn is_due(&self, now: DateTime<Utc>) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now || !self.is_waiting())
    }

    /// Returns whether an awaited integration reads the bulk log. Its filters are unknown, so all lines must stay.
    pub(super) fn needs_lines(&self) -> bool {
        self.awaited_readers > 0
    }

    /// Returns the awaited integrations that read the bulk log, as readers that wait for everything.
    pub(super) fn awaited_readers(&self) -> impl Iterator<Item = LogReader> {
        let names =
            self.awaited.iter().filter(|(_, one)| one.has_lines).filter_map(|(key, _)| key.strip_prefix(INTEGRATIONS));
        let (delivered, read) = (Position::START, Position::START);
        names.map(move |name| LogReader {
            name: name.into(),
            selection: Selection::all(),
            saved: delivered,
            delivered,
            read,
        })
    }

    pub(super) fn awaited_sources(&self) -> impl Iterator<Item = Name> {
        self.awaited.keys().filter_map(|key| key.strip_prefix(SOURCES)).map(Name::from)
    }

    /// Returns whether it keeps the notifications for an integration that has not been added again.
    pub(super) fn awaits_integration(&self) -> bool {
        self.is_waiting() && self.awaited.values().any(|one| one.missed_from.is_some())
    }

    /// Keeps a notification for the awaited integrations.
    pub(super) fn keep(&mut self, event: &Arc<Event>, notifications: &Notifications) {
        let is_missed =
            |number: &u64| self.awaited.values().filter_map(|one| one.missed_from).any(|first| first <= *number);
        if self.is_waiting()
            && let Some(number) = number(event, notifications).filter(is_missed)
        {
            self.missed.insert(number, Arc::clone(event));
        }
        // The router stores a limited number of notifications.
        while let Some(oldest) =
            self.missed.first_entry().filter(|oldest| number(oldest.get(), notifications).is_none())
        {
            oldest.remove();
        }
    }

    /// Returns the last revisions of the notifications that an awaited integration has missed.
    pub(super) fn missed_by(&self, integration: &str, notifications: &Notifications) -> Vec<Arc<Event>> {
        let first = self.awaited.get(&Added::Integration(integration).key()).and_then(|addition| addition.missed_from);
        let missed = first.into_iter().flat_map(|first| self.missed.range(first..)).map(|(_, event)| event);
        missed.filter(|event| number(event, notifications).is_some()).cloned().collect()
    }

    pub(super) fn add(&mut self, added: Added<'_>, has_lines: bool) -> Option<Change> {
        self.end_wait(added);
        self.is_enabled.then(|| Addition { has_lines, missed_from: None }.put(added.key()))
    }

    pub(super) fn remove(&mut self, added: Added<'_>) -> Option<Change> {
        self.end_wait(added);
        self.is_enabled.then(|| Change::delete(Addition::SPACE, added.key()))
    }

    fn end_wait(&mut self, added: Added<'_>) {
        if self.awaited.remove(&added.key()).is_some_and(|addition| addition.has_lines) {
            self.awaited_readers -= 1;
        }
    }

    /// Ends the wait. Returns the deletions for those that have not returned.
    pub(super) fn finish(&mut self) -> Vec<Change> {
        self.deadline = None;
        self.missed.clear();
        self.awaited_readers = 0;
        std::mem::take(&mut self.awaited).into_keys().map(|key| Change::delete(Addition::SPACE, key)).collect()
    }
}

fn number(event: &Event, notifications: &Notifications) -> Option<u64> {
    let Event::Notification(notification) = event else { return None };
    notifications.number(notification)
}
