//! The last events of issues and notifications, and the positions of the sources.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tidegate_event::{Cursor, EpisodeId, Event, IssueEvent};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};

use crate::lane::{ISSUES, NOTIFICATIONS};
use crate::saved::notifications::{NotificationRecord, Notifications};
use crate::saved::record::Record;

/// The last event of each episode and notification, by the name of its record.
pub type Events = BTreeMap<String, Arc<Event>>;

/// The start of the keys of source positions.
const POSITIONS: &str = "source/";

/// The records of [`Space::Snapshot`].
#[derive(Debug, Default)]
pub struct SavedEvents {
    /// The events.
    pub events: Events,
    /// The known notifications.
    pub notifications: Notifications,
    others: Vec<(String, Bytes)>,
}

impl SavedEvents {
    /// Reads the records. Unreadable events are left out.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        Self::load_prefix(state, "").await
    }

    /// Reads only the issues. The notifications can take gigabytes.
    pub(crate) async fn load_issues(state: &dyn StateStore) -> Result<Events, StoreError> {
        Ok(Self::load_prefix(state, ISSUES).await?.events)
    }

    async fn load_prefix(state: &dyn StateStore, prefix: &str) -> Result<Self, StoreError> {
        let mut saved = Self::default();
        for (key, value) in state.load(Space::Snapshot, prefix).await? {
            let event = if key.starts_with(ISSUES) {
                read_issue(&key, &value).map(|issue| Some(issue.into()))
            } else if key.starts_with(NOTIFICATIONS) {
                NotificationRecord::read(&key, &value).map(|record| {
                    saved.notifications.restore(&key, &record);
                    record.notification.map(Event::from)
                })
            } else {
                saved.others.push((key, value));
                continue;
            };
            match event {
                Ok(event) => saved.events.extend(event.map(|event| (key, Arc::new(event)))),
                Err(error) => tracing::error!(
                    error = &error as &dyn std::error::Error,
                    "a saved event is unreadable; its alert may stay open in the services"
                ),
            }
        }
        Ok(saved)
    }

    /// Returns the positions of the sources, by name.
    ///
    /// # Errors
    /// When one is unreadable.
    pub fn positions(&self) -> Result<Vec<(&str, SourcePosition)>, StoreError> {
        let positions = self.others.iter().filter_map(|(key, value)| Some((key.strip_prefix(POSITIONS)?, key, value)));
        positions.map(|(name, key, value)| Ok((name, SourcePosition::read(key, value)?))).collect()
    }
}

fn read_issue(key: &str, value: &[u8]) -> Result<IssueEvent, StoreError> {
    let unreadable = |error| StoreError::new(StoreErrorKind::Damaged, format!("the issue `{key}`")).with_source(error);
    serde_json::from_slice(value).map_err(unreadable)
}

/// Returns the last event of an episode.
pub(crate) async fn find_issue(state: &dyn StateStore, episode: EpisodeId) -> Result<Option<IssueEvent>, StoreError> {
    let records = state.load(Space::Snapshot, &format!("{ISSUES}{episode}")).await?;
    records.first().map(|(key, value)| read_issue(key, value)).transpose()
}

/// Returns the change that saves the last event of an episode.
pub fn save_issue(issue: &IssueEvent) -> Change {
    // Most issues fit.
    let mut value = Vec::with_capacity(1024);
    // Plain data with string keys cannot fail to serialise.
    let _ = serde_json::to_writer(&mut value, issue);
    Change::put(Space::Snapshot, format!("{ISSUES}{}", issue.episode), value)
}

/// Returns the change that deletes the last event of an episode.
pub fn forget_issue(episode: EpisodeId) -> Change {
    Change::delete(Space::Snapshot, format!("{ISSUES}{episode}"))
}

/// The position up to which the events of a source are durable. The bulk log has such positions too; the one with the
/// highest number counts.
#[derive(Debug, Serialize, Deserialize)]
pub struct SourcePosition {
    /// Increases with each position.
    pub number: u64,
    /// The position.
    pub cursor: Cursor,
}

impl Record for SourcePosition {
    const SPACE: Space = Space::Snapshot;
}

impl SourcePosition {
    /// Returns the change that saves the position of a source.
    pub fn change(source: &str, number: u64, cursor: Cursor) -> Change {
        Self { number, cursor }.put(format!("{POSITIONS}{source}"))
    }
}
