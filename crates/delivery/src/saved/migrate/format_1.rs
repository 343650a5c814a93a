//! The records of format 1.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Severity};
use tidegate_sink::Receipt;
use tidegate_store::{Change, Mark, Position, Space, StateStore, StoreError};

use crate::lane::{Delivered, Subject, Waiting, hash};
use crate::saved::record::Record;

pub(crate) const BOOK: &str = "book";
pub(crate) const NOTE: &str = "ahead";
/// The mark of the journal with the number of the last [`Note`] that it contains.
const NOTE_MARK: &str = "router/ahead";

/// The snapshot of the open issues and the seen notifications.
#[derive(Default, Deserialize)]
pub(super) struct Book {
    /// The snapshot contains the journal before this position.
    pub(super) position: Position,
    pub(super) open: Vec<IssueEvent>,
    /// The hashes and revisions, oldest first.
    pub(super) seen: Vec<(String, u32)>,
}

impl Record for Book {
    const SPACE: Space = Space::Snapshot;
}

/// Issue events that were sent while the journal could not be written.
#[derive(Deserialize)]
pub(super) struct Note {
    number: u64,
    issues: Vec<IssueEvent>,
}

impl Record for Note {
    const SPACE: Space = Space::Snapshot;
}

impl Note {
    /// Returns the events that the journal may not contain.
    pub(super) async fn unwritten(state: &dyn StateStore, marks: &[Mark]) -> Result<Vec<IssueEvent>, StoreError> {
        let written = marks.iter().find(|mark| *mark.name == *NOTE_MARK).map_or(0, |mark| mark.number);
        let note = Self::find(state, NOTE).await?;
        Ok(note.filter(|note| note.number > written).map(|note| note.issues).unwrap_or_default())
    }
}

/// The record of a lane.
#[derive(Deserialize)]
pub(super) struct Lane {
    pub(super) position: Position,
    pub(super) destination: Name,
    /// Issue events before this position were sent to another destination.
    #[serde(default)]
    pub(super) since: Position,
}

impl Record for Lane {
    const SPACE: Space = Space::Lane;
}

/// The delivery state of an issue or notification.
#[derive(Deserialize)]
pub(super) struct KeyRecord {
    subject: KeySubject,
    /// The record contains the journal before this position.
    pub(super) from: Position,
    told: Option<Told>,
    #[serde(default)]
    pending: Vec<Arc<Event>>,
    #[serde(default)]
    salts: Vec<u64>,
    #[serde(default)]
    ahead: Option<Ahead>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum KeySubject {
    Issue(IssueKey),
    Notification(Name),
}

/// The last episode that was sent.
#[derive(Deserialize)]
struct Told {
    episode: EpisodeId,
    seen: bool,
    settled: bool,
    order: u64,
    severity: Option<Severity>,
    #[serde(default)]
    at: Option<DateTime<Utc>>,
    #[serde(default)]
    prior: Option<(Name, Receipt)>,
    #[serde(default)]
    attempts: u32,
}

#[derive(Deserialize)]
struct Ahead {
    #[serde(default)]
    over: Vec<EpisodeId>,
}

impl Record for KeyRecord {
    const SPACE: Space = Space::Key;
}

impl KeyRecord {
    pub(super) fn subject(&self) -> Subject {
        match &self.subject {
            KeySubject::Issue(key) => Subject::Issue(key.clone()),
            KeySubject::Notification(id) => Subject::Notification(hash(id)),
        }
    }

    /// Returns the episodes whose close was sent.
    pub(super) fn closed(&self) -> impl Iterator<Item = EpisodeId> {
        let told = self.told.iter().filter(|told| told.settled).map(|told| told.episode);
        told.chain(self.ahead.iter().flat_map(|ahead| ahead.over.iter().copied()))
    }

    /// Returns the episodes with something left to send, now or later.
    pub(super) fn episodes(&self, destination: &Name) -> Vec<(EpisodeId, Delivered, Option<Waiting>)> {
        let salts = self.salts.iter().copied().chain(std::iter::repeat(0));
        let waiting = self.pending.iter().zip(salts).map(|(event, salt)| Waiting::new(Arc::clone(event), salt));
        let mut episodes: Vec<(EpisodeId, Delivered, Option<Waiting>)> =
            waiting.map(|waiting| (waiting.stamp().episode, Delivered::default(), Some(waiting))).collect();
        if let Some(told) = self.told.as_ref().filter(|told| !told.settled) {
            let delivered = Delivered {
                // An attempt may have been under way.
                is_seen: true,
                order: told.order,
                accepted: told.severity.zip(told.at).filter(|_| told.seen),
                receipt: told
                    .prior
                    .as_ref()
                    .filter(|(known, _)| known == destination)
                    .map(|(_, receipt)| receipt.clone()),
                attempts: told.attempts,
                ..Delivered::default()
            };
            match episodes.iter_mut().find(|(episode, ..)| *episode == told.episode) {
                Some((_, known, _)) => *known = delivered,
                None => episodes.insert(0, (told.episode, delivered, None)),
            }
        }
        episodes
    }
}

/// The record that the journal was converted.
#[derive(Serialize, Deserialize)]
pub(crate) struct Converted {}

impl Record for Converted {
    const SPACE: Space = Space::Snapshot;
}

impl Converted {
    pub(crate) const KEY: &str = "journal";
}

/// Returns the deletion of the records that have no meaning any more.
pub(super) async fn deletions(state: &dyn StateStore) -> Result<Vec<Change>, StoreError> {
    let mut deletions = vec![Change::delete(Space::Snapshot, BOOK), Change::delete(Space::Snapshot, NOTE)];
    let keys = state.load(Space::Key, "").await?.into_iter().map(|(key, _)| key);
    // `<integration>/<destination>/i/<issue>`
    let keys = keys.filter(|key| key.split('/').count() == 4);
    deletions.extend(keys.map(|key| Change::delete(Space::Key, key)));
    let lanes = state.load(Space::Lane, "").await?.into_iter().map(|(key, _)| key);
    deletions.extend(lanes.filter(|key| key.ends_with("/next")).map(|key| Change::delete(Space::Lane, key)));
    Ok(deletions)
}
