//! Converts state of format 1.
//!
//! It had a journal of issues and notifications, which each integration read at its own pace, and records that refer to
//! positions in it. The new state is written in one transaction; only then the journal is emptied.

mod format_1;
mod lane;

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, Event, IssueEvent};
use tidegate_store::{Change, EventLog, Position, StateStore, StoreError, StoreErrorKind};

pub(crate) use self::format_1::{BOOK, Converted, NOTE};
use self::format_1::{Book, Note};
use self::lane::JournalLane;
use crate::error::store_error;
use crate::lane::hash;
use crate::saved::events::{SourcePosition, save_issue};
use crate::saved::logs::{end_of, look_through};
use crate::saved::notifications::Notifications;
use crate::saved::reader::Records;
use crate::saved::record::Record;
use crate::{Integration, RouterError};

/// Converts the state if it is of format 1, and empties the journal.
///
/// # Errors
/// When a store fails, a record is unreadable, or the journal ends too early.
pub async fn migrate(
    journal: &dyn EventLog,
    state: &Arc<dyn StateStore>,
    integrations: &[Integration],
    random: Random,
    now: DateTime<Utc>,
) -> Result<(), RouterError> {
    let failed = |error| store_error("cannot convert the state of format 1", error);
    let end = end_of(journal).await.map_err(failed)?;
    if Converted::find(&**state, Converted::KEY).await.map_err(failed)?.is_none() {
        let changes = if is_used(journal, end, &**state).await.map_err(failed)? {
            tracing::info!("converting the state of format 1");
            convert(journal, end, state, integrations, random, now).await.map_err(failed)?
        } else {
            vec![Converted {}.put(Converted::KEY)]
        };
        state.save(&changes).await.map_err(failed)?;
    }
    journal.release(end).await.map_err(failed)
}

async fn is_used(journal: &dyn EventLog, end: Position, state: &dyn StateStore) -> Result<bool, StoreError> {
    let mut has_events = false;
    look_through(journal, Position::START, end, |_, _| {
        has_events = true;
        false
    })
    .await?;
    Ok(has_events || !journal.marks().await?.is_empty() || Book::find(state, BOOK).await?.is_some())
}

/// Returns all changes from format 1 to the current one.
async fn convert(
    journal: &dyn EventLog,
    end: Position,
    state: &Arc<dyn StateStore>,
    integrations: &[Integration],
    random: Random,
    now: DateTime<Utc>,
) -> Result<Vec<Change>, StoreError> {
    let book = Book::find(&**state, BOOK).await?.unwrap_or_default();
    check_end(end, state, &book).await?;
    let mut changes = Vec::new();
    let mut lanes = Vec::new();
    for integration in integrations {
        lanes.extend(JournalLane::load(&**state, integration, end, now).await?);
    }
    let mut reader = Reader::new(&book, lanes, random, now);
    let missing = look_through(journal, Position::START, end, |position, event| {
        reader.read(position, event);
        true
    })
    .await?;
    // What is missing before the snapshot was deleted, because it was not needed any more.
    let lost = if book.position == Position::START { 0 } else { missing.saturating_sub(book.position.number() - 1) };
    if lost > 0 {
        tracing::error!(lost, "the journal has lost events; an issue that closed in them may stay open");
        reader.ledger.skip_lost(lost);
    }
    let marks = journal.marks().await?;
    for issue in Note::unwritten(&**state, &marks).await? {
        reader.add(issue, end);
    }
    reader.finish(&mut changes);

    for mark in marks.into_iter().filter(|mark| !mark.name.contains('/')) {
        changes.push(SourcePosition::change(&mark.name, mark.number, mark.cursor));
    }
    changes.extend(format_1::deletions(&**state).await?);
    changes.push(Converted {}.put(Converted::KEY));
    Ok(changes)
}

/// Refuses a journal that ends before a position in the state: it is another one, or an older copy.
async fn check_end(end: Position, state: &Arc<dyn StateStore>, book: &Book) -> Result<(), StoreError> {
    // Unreadable records are reported later.
    let farthest = Records::new(Arc::clone(state)).farthest().await.map_or(book.position, |[read, _]| read);
    if end >= farthest {
        return Ok(());
    }
    let context = format!(
        "the journal ends at {end} and was read up to {farthest}: it is another one or an older copy; open it so that it \
         continues after that (`Records::farthest`, `DiskLogOptions::with_least_end`), or start with an empty state"
    );
    Err(StoreError::new(StoreErrorKind::Damaged, context))
}

/// Reads the journal as the routers of format 1 did.
struct Reader {
    snapshot: Position,
    ledger: Ledger,
    notifications: Notifications,
    changes: Vec<Change>,
    lanes: Vec<JournalLane>,
    /// The last event of each episode in the journal.
    last: BTreeMap<EpisodeId, IssueEvent>,
    now: DateTime<Utc>,
}

impl Reader {
    fn new(book: &Book, lanes: Vec<JournalLane>, random: Random, now: DateTime<Utc>) -> Self {
        let mut ledger = Ledger::new(random);
        ledger.restore(book.open.iter().cloned());
        let mut notifications = Notifications::default();
        let seen = book.seen.iter().filter_map(|(hash, revision)| {
            let hash = u128::from_str_radix(hash, 16).ok()?;
            Some(notifications.add_hashed(hash, *revision, None).0)
        });
        let changes = seen.flatten().collect();
        let last = BTreeMap::new();
        Self { snapshot: book.position, ledger, notifications, changes, lanes, last, now }
    }

    fn is_read(&self, issue: &IssueEvent) -> bool {
        self.last.get(&issue.episode).is_some_and(|last| last.sequence >= issue.sequence)
    }

    fn read(&mut self, position: Position, event: &Arc<Event>) {
        match &**event {
            // A repeated append can be in the journal twice.
            Event::Issue(issue) if self.is_read(issue) => return,
            Event::Issue(issue) => {
                if position >= self.snapshot {
                    self.ledger.fold(issue);
                }
                self.last.insert(issue.episode, (**issue).clone());
            }
            Event::Notification(notification) if self.notifications.is_new(notification) => {
                self.changes.extend(self.notifications.add(notification, false).0);
            }
            Event::Notification(_) | Event::Log(_) | Event::Metric(_) => {}
        }
        self.lanes.iter_mut().for_each(|lane| lane.read(position, event, self.now));
    }

    /// Adds an event that was sent before the journal had it.
    fn add(&mut self, issue: IssueEvent, end: Position) {
        if self.is_read(&issue) {
            return;
        }
        // The journal has lost the close of the episode before.
        let is_other = self.ledger.find(&issue.key).is_some_and(|open| open.episode != issue.episode);
        if is_other && let Some(close) = self.ledger.close(&issue.key, "It closed before it opened again.", issue.at) {
            self.read(end, &Arc::new(Event::from(close)));
        }
        self.read(end, &Arc::new(Event::from(issue)));
    }

    /// Adds the records of the open issues, the deliveries, and all events that still wait.
    fn finish(mut self, changes: &mut Vec<Change>) {
        changes.append(&mut self.changes);
        let mut issues: BTreeMap<EpisodeId, IssueEvent> =
            self.ledger.open().map(|issue| (issue.episode, issue.clone())).collect();
        for event in self.lanes.iter().flat_map(|lane| lane.alerts.outbox.pending()) {
            match &**event {
                Event::Issue(issue) => {
                    let last = self.last.get(&issue.episode).filter(|last| last.sequence > issue.sequence);
                    issues.entry(issue.episode).or_insert_with(|| last.unwrap_or(issue).clone());
                }
                Event::Notification(notification) => {
                    let id_hash = hash(&notification.id);
                    let notification = (**notification).clone();
                    let revision = notification.revision;
                    changes.extend(self.notifications.add_hashed(id_hash, revision, Some(notification)).0);
                }
                Event::Log(_) | Event::Metric(_) => {}
            }
        }
        changes.extend(issues.values().map(save_issue));
        for JournalLane { alerts, .. } in &mut self.lanes {
            alerts.outbox.save_all();
            alerts.take_changes(0, changes);
            changes.push(alerts.record());
        }
    }
}
