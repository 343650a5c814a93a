use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use tidegate_event::{ControlPlaneEvent, IssueKey, Notification, Severity};
use tidegate_store::{Change, Space, StateStore};

use crate::lane::{NOTIFICATIONS, hash};
use crate::saved::record::Record;
use crate::{RouterError, store_error};

/// How many notifications are remembered.
const LIMIT: usize = 65_536;

/// The record of a notification.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NotificationRecord {
    /// Increases with each notification.
    number: u64,
    revision: u32,
    /// Missing if the record was converted from an older format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) notification: Option<Notification>,
    /// Whether it [needs a recipient](needs_recipient), and no integration has subscribed to it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    lacks_recipient: bool,
}

impl Record for NotificationRecord {
    const SPACE: Space = Space::Snapshot;
}

/// Returns the last saved revision of the notification with this id.
///
/// # Errors
/// When the store fails, or the record is unreadable.
pub async fn load_notification(state: &dyn StateStore, id: &str) -> Result<Option<Notification>, RouterError> {
    let record = NotificationRecord::find(state, &key(hash(id))).await;
    let record = record.map_err(|error| store_error("cannot read a notification", error))?;
    Ok(record.and_then(|record| record.notification))
}

/// Returns whether the sender of a notification must learn that nobody receives it. A control plane's event has its own effect.
pub fn needs_recipient(notification: &Notification) -> bool {
    notification.severity >= Severity::Error && ControlPlaneEvent::from_kind(&notification.kind).is_none()
}

/// The last revision of each notification, so that a repeated one is not delivered again.
#[derive(Debug, Default)]
pub struct Notifications {
    /// By the hash of the id.
    known: HashMap<u128, Known, foldhash::fast::FixedState>,
    /// The hashes, by number.
    order: BTreeMap<u64, u128>,
}

#[derive(Debug, Clone, Copy)]
struct Known {
    revision: u32,
    number: u64,
    /// The hashes of its cluster, and of its kind and resource.
    cluster: Option<u64>,
    topic: Option<u64>,
    severity: Option<Severity>,
    lacks_recipient: bool,
}

impl Known {
    fn of(record: &NotificationRecord) -> Self {
        let notification = record.notification.as_ref();
        Self {
            revision: record.revision,
            number: record.number,
            cluster: notification.and_then(cluster),
            topic: notification.map(topic),
            severity: notification.map(|notification| notification.severity),
            lacks_recipient: record.lacks_recipient,
        }
    }
}

fn cluster(notification: &Notification) -> Option<u64> {
    notification.resource.cluster.as_deref().map(short_hash)
}

fn topic(notification: &Notification) -> u64 {
    short_hash(&IssueKey::new(notification.kind.clone(), notification.resource.clone()).id())
}

fn short_hash(text: &str) -> u64 {
    u64::try_from(hash(text) >> 64).unwrap_or_default()
}

impl Notifications {
    /// Adds a suffix to an id that another notification has, so that it neither replaces that one nor counts as its repetition.
    pub fn distinguish(&self, notification: &mut Notification) {
        let taken = self.find(notification).and_then(|known| known.cluster);
        // Writing to a String cannot fail.
        if let Some(own) = taken.and_then(|taken| cluster(notification).filter(|own| *own != taken)) {
            let _ = write!(notification.id, "-{own:016x}");
        }
        // A later revision may change the kind, the node or the severity.
        let taken = self.find_revision(notification).and_then(|known| known.topic);
        if let Some(own) = taken.and_then(|taken| Some(topic(notification)).filter(|own| *own != taken)) {
            let _ = write!(notification.id, "-{own:016x}");
        }
        let taken = self.find_revision(notification).and_then(|known| known.severity);
        if taken.is_some_and(|taken| taken != notification.severity) {
            let _ = write!(notification.id, "-{}", notification.severity);
        }
    }

    fn find_revision(&self, notification: &Notification) -> Option<&Known> {
        self.find(notification).filter(|known| known.revision == notification.revision)
    }

    /// Returns whether this revision [needs a recipient](needs_recipient), and had none when it last arrived.
    pub fn lacks_recipient(&self, notification: &Notification) -> bool {
        self.find_revision(notification).is_some_and(|known| known.lacks_recipient)
    }

    fn find(&self, notification: &Notification) -> Option<&Known> {
        self.known.get(&hash(&notification.id))
    }

    /// Returns the position of a notification among all; `None` unless it is the last revision.
    pub fn number(&self, notification: &Notification) -> Option<u64> {
        self.find_revision(notification).map(|known| known.number)
    }

    /// Returns the position of the next notification.
    pub fn next_number(&self) -> u64 {
        self.order.last_key_value().map_or(0, |(number, _)| number + 1)
    }

    /// Restores a saved record.
    pub(crate) fn restore(&mut self, key: &str, record: &NotificationRecord) {
        let hash = key.strip_prefix(NOTIFICATIONS).and_then(|hash| u128::from_str_radix(hash, 16).ok());
        if let Some(hash) = hash {
            self.order.insert(record.number, hash);
            self.known.insert(hash, Known::of(record));
        }
    }

    /// Returns whether the notification has a higher revision than the known one.
    pub fn is_new(&self, notification: &Notification) -> bool {
        self.find(notification).is_none_or(|known| notification.revision > known.revision)
    }

    /// Returns whether there is a higher revision.
    pub fn has_newer(&self, notification: &Notification) -> bool {
        self.find(notification).is_some_and(|known| known.revision > notification.revision)
    }

    /// Remembers a notification. Returns the changes that save this, and the hash of the oldest one if it is forgotten.
    pub fn add(&mut self, notification: &Notification, lacks_recipient: bool) -> (Vec<Change>, Option<u128>) {
        let (number, revision) = (self.next_number(), notification.revision);
        let record = NotificationRecord { number, revision, notification: Some(notification.clone()), lacks_recipient };
        self.insert(hash(&notification.id), &record)
    }

    /// Remembers a revision by the hash of its id.
    pub(crate) fn add_hashed(
        &mut self,
        hash: u128,
        revision: u32,
        notification: Option<Notification>,
    ) -> (Vec<Change>, Option<u128>) {
        let record = NotificationRecord { number: self.next_number(), revision, notification, lacks_recipient: false };
        self.insert(hash, &record)
    }

    fn insert(&mut self, hash: u128, record: &NotificationRecord) -> (Vec<Change>, Option<u128>) {
        if let Some(before) = self.known.insert(hash, Known::of(record)) {
            self.order.remove(&before.number);
        }
        self.order.insert(record.number, hash);
        let forgotten = (self.order.len() > LIMIT).then(|| self.order.pop_first()).flatten().map(|(_, hash)| hash);
        let mut changes = vec![record.put(key(hash))];
        if let Some(hash) = forgotten {
            self.known.remove(&hash);
            changes.push(Change::delete(Space::Snapshot, key(hash)));
        }
        (changes, forgotten)
    }
}

/// Returns the key of the record.
fn key(hash: u128) -> String {
    format!("{NOTIFICATIONS}{hash:032x}")
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn notification(id: &str, revision: u32) -> Notification {
        Notification::new(id, "kind", "message", DateTime::UNIX_EPOCH).with_revision(revision)
    }

    #[test]
    fn the_saved_hashes_never_change() {
        let backup = notification("1", 0).with_resource(tidegate_event::Resource::new().with_cluster("orders"));
        assert_eq!((cluster(&backup), topic(&backup)), (Some(0x1c16_8adb_00d2_08e4), 0xac7f_62b1_9f43_f8f5));
    }

    #[test]
    fn a_notification_is_new_once_for_each_higher_revision() {
        let mut notifications = Notifications::default();
        let mut is_new = |id: &str, revision: u32| {
            let notification = notification(id, revision);
            let is_new = notifications.is_new(&notification);
            if is_new {
                notifications.add(&notification, false);
            }
            is_new
        };
        assert_eq!([0, 0, 2, 1, 2, 3].map(|revision| is_new("a", revision)), [true, false, true, false, false, true]);
        assert!(is_new("b", 0));
        let has_newer = [2, 3].map(|revision| notifications.has_newer(&notification("a", revision)));
        assert_eq!(has_newer, [true, false]);
    }

    #[test]
    fn the_oldest_notifications_are_forgotten_at_the_limit() {
        let mut notifications = Notifications::default();
        for number in 0..LIMIT {
            assert_eq!(notifications.add(&notification(&number.to_string(), 0), false).1, None);
        }
        notifications.add(&notification("0", 1), false);
        assert_eq!(notifications.add(&notification("new", 0), false).1, Some(hash("1")));
        assert!(notifications.is_new(&notification("1", 0)) && !notifications.is_new(&notification("0", 1)));
        assert_eq!((notifications.order.len(), notifications.known.len()), (LIMIT, LIMIT));
    }

    #[test]
    fn saved_notifications_are_restored() {
        let change = Notifications::default().add(&notification("a", 4), false).0.remove(0);
        let record = NotificationRecord::read(&change.key, &change.value.expect("a put")).expect("readable");
        let mut restored = Notifications::default();
        restored.restore(&change.key, &record);
        assert!(!restored.is_new(&notification("a", 4)) && restored.is_new(&notification("a", 5)));
    }
}
