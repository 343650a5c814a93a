//! The saved parts of stories: the responses of people, and the mutes that have ended.
//!
//! A mute is saved once, not for each issue, because it can hold thousands.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate_event::{Acknowledgement, EpisodeId, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::{StoryEntry, StoryKind};
use crate::history::retention::{Limits, RetentionIndex, saved_at};
use crate::saved::record::Record;
use crate::{Mute, size};

/// The start of the keys of responses, which continue with the episode, and that of mutes. A number follows.
const RESPONSES: &str = "story/issue/";
const MUTES: &str = "story/mute/";
/// Longer than closed issues are kept, because the time counts from the response.
const MAX_AGE: TimeDelta = TimeDelta::days(30);
const MAX_RESPONSE_BYTES: usize = 16 << 20;
/// Each story reads all mutes.
const MAX_MUTE_BYTES: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) struct EndedMute {
    #[serde(with = "time")]
    at: DateTime<Utc>,
    pub(crate) mute: Mute,
    /// The person who ended it; empty if it has expired, or the person is unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) author: String,
}

impl Record for EndedMute {
    const SPACE: Space = Space::Snapshot;
}

impl Record for StoryEntry {
    const SPACE: Space = Space::Snapshot;
}

/// Writes the records for [`Records::stories`](crate::Records::stories), and limits them by age and size.
#[derive(Debug)]
pub struct StoryLog {
    responses: NumberedRecords,
    mutes: NumberedRecords,
}

impl StoryLog {
    /// Reads the keys of the saved records.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        Ok(Self {
            responses: NumberedRecords::load(state, RESPONSES, MAX_RESPONSE_BYTES).await?,
            mutes: NumberedRecords::load(state, MUTES, MAX_MUTE_BYTES).await?,
        })
    }

    /// Returns whether an episode was acknowledged at any time.
    pub fn was_acknowledged(&self, episode: EpisodeId) -> bool {
        self.last_key(episode).is_some()
    }

    /// Returns the change that deletes the last response to an episode.
    pub fn forget_last(&mut self, episode: EpisodeId) -> Option<Change> {
        let key = self.last_key(episode)?;
        self.responses.keys.remove(&key);
        self.responses.retention.forget(&key);
        Some(Change::delete(Space::Snapshot, &*key))
    }

    fn last_key(&self, episode: EpisodeId) -> Option<Arc<str>> {
        let prefix = prefix(episode);
        self.responses.keys.range(Arc::from(&*prefix)..).take_while(|key| key.starts_with(&prefix)).last().cloned()
    }

    /// Returns the change that records an acknowledgement.
    pub fn acknowledged(&mut self, episode: EpisodeId, given: &Acknowledgement, at: DateTime<Utc>) -> Change {
        let Acknowledgement { author, note, until, .. } = given.clone();
        let entry = StoryEntry { author, note, until, ..StoryEntry::new(StoryKind::Acknowledged, at) };
        self.responses.add(&prefix(episode), &entry, at)
    }

    /// Returns the change that records the end of an acknowledgement: who took it back, or else its cause, such as `the
    /// severity has risen`. The other text is empty.
    pub fn unacknowledged(&mut self, episode: EpisodeId, author: &str, cause: &str, at: DateTime<Utc>) -> Change {
        let entry = StoryEntry::new(StoryKind::Unacknowledged, at);
        let entry = StoryEntry { author: author.to_owned(), note: cause.to_owned(), ..entry };
        self.responses.add(&prefix(episode), &entry, at)
    }

    /// Returns the change that records a mute that has ended by `now`. `author` has ended it, and may be empty.
    pub fn mute_ended(&mut self, mut mute: Mute, author: String, now: DateTime<Utc>) -> Change {
        mute.end = mute.end.min(now);
        self.mutes.add(MUTES, &EndedMute { at: now, mute, author }, now)
    }

    /// Returns the deletions of the oldest records above the limits.
    pub fn expire(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        let mut changes = self.responses.expire(now);
        changes.extend(self.mutes.expire(now));
        changes
    }
}

/// The keys of one kind of record.
#[derive(Debug)]
struct NumberedRecords {
    keys: BTreeSet<Arc<str>>,
    retention: RetentionIndex,
    /// The number in the last key.
    number: u64,
}

impl NumberedRecords {
    async fn load(state: &dyn StateStore, prefix: &str, bytes: usize) -> Result<Self, StoreError> {
        let retention = RetentionIndex::new(Limits { age: MAX_AGE, groups: usize::MAX, bytes });
        let mut records = Self { keys: BTreeSet::new(), retention, number: 0 };
        for (key, value) in state.load(Space::Snapshot, prefix).await? {
            let number = key.rsplit('/').next().and_then(|number| number.parse().ok());
            records.number = records.number.max(number.unwrap_or_default());
            let at = saved_at(&value);
            records.note(&Change::put(Space::Snapshot, key, value), at);
        }
        Ok(records)
    }

    fn add(&mut self, prefix: &str, record: &(impl Record + Serialize), at: DateTime<Utc>) -> Change {
        self.number = self.number.saturating_add(1);
        let change = record.put(format!("{prefix}{:012}", self.number));
        self.note(&change, at);
        change
    }

    fn note(&mut self, change: &Change, at: DateTime<Utc>) {
        self.keys.insert(Arc::from(&*change.key));
        self.retention.note(&change.key, 0, size(change), at);
    }

    fn expire(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        let mut deletions = Vec::new();
        for (key, _) in self.retention.expire(now) {
            self.keys.remove(&*key);
            deletions.push(Change::delete(Space::Snapshot, key));
        }
        deletions
    }
}

fn prefix(episode: EpisodeId) -> String {
    format!("{RESPONSES}{episode}/")
}

pub(super) async fn responses(state: &dyn StateStore, episode: EpisodeId) -> Result<Vec<StoryEntry>, StoreError> {
    read(state, &prefix(episode)).await
}

/// Returns the responses to all episodes, by the text of their IDs.
pub(crate) async fn all_responses(state: &dyn StateStore) -> Result<HashMap<String, Vec<StoryEntry>>, StoreError> {
    let mut responses: HashMap<String, Vec<StoryEntry>> = HashMap::new();
    for (key, value) in state.load(StoryEntry::SPACE, RESPONSES).await? {
        let episode = key.trim_start_matches(RESPONSES).split('/').next().unwrap_or_default();
        responses.entry(episode.to_owned()).or_default().extend(StoryEntry::read(&key, &value).ok());
    }
    Ok(responses)
}

pub(crate) async fn ended_mutes(state: &dyn StateStore) -> Result<Vec<EndedMute>, StoreError> {
    read(state, MUTES).await
}

/// Reads records in the order in which they were written. Unreadable ones are left out.
async fn read<T: Record + DeserializeOwned>(state: &dyn StateStore, prefix: &str) -> Result<Vec<T>, StoreError> {
    Ok(T::readable(state, prefix).await?.into_iter().map(|(_, record)| record).collect())
}
