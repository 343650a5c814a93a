use std::cmp::Ordering;
use std::collections::{HashMap, VecDeque};

use tidegate_event::{IssueKey, Notification, Severity};

/// The maximum number of ids remembered: about 1 MiB.
const MAX_IDS: usize = 10_000;

type Sha256 = [u8; 32];

/// The latest acknowledged notifications. The router has stored them too, but reading its store takes longer.
#[derive(Debug, Default)]
pub(super) struct Acknowledged {
    /// By the hash of the id, so that long ids take no more memory.
    entries: HashMap<Sha256, Entry>,
    /// The order in which entries were added. An id is in it again for each new revision.
    order: VecDeque<(u64, Sha256)>,
    added: u64,
}

#[derive(Debug)]
struct Entry {
    summary: Summary,
    /// The value of `added` when this revision was added.
    number: u64,
}

/// The parts of a notification that a repetition must have in common with it. The text may differ.
#[derive(Debug, Clone, Copy)]
pub(super) struct Summary {
    id: Sha256,
    revision: u32,
    /// The hash of kind and resource.
    subject: Sha256,
    severity: Severity,
}

impl Summary {
    pub(super) fn of(notification: &Notification) -> Self {
        let subject = IssueKey::new(notification.kind.clone(), notification.resource.clone());
        let Notification { revision, severity, .. } = *notification;
        Self { id: hash(&notification.id), revision, subject: hash(&subject.id()), severity }
    }

    /// Compares a notification with the acknowledged one that has the same id.
    pub(super) fn compare(self, acknowledged: Self) -> Known {
        match self.revision.cmp(&acknowledged.revision) {
            Ordering::Less => Known::Yes,
            Ordering::Equal if (self.subject, self.severity) == (acknowledged.subject, acknowledged.severity) => {
                Known::Yes
            }
            Ordering::Equal => Known::Conflict,
            Ordering::Greater => Known::No,
        }
    }
}

/// Whether a notification was acknowledged before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Known {
    No,
    /// This revision or a later one was acknowledged.
    Yes,
    /// Its id and revision belong to another kind, resource or severity.
    Conflict,
}

impl Acknowledged {
    pub(super) fn find(&self, summary: Summary) -> Known {
        self.entries.get(&summary.id).map_or(Known::No, |entry| summary.compare(entry.summary))
    }

    /// Adds a notification. Returns whether a concurrent request was faster.
    pub(super) fn add(&mut self, summary: Summary) -> Known {
        let known = self.find(summary);
        if known != Known::No {
            return known;
        }
        self.added += 1;
        self.entries.insert(summary.id, Entry { summary, number: self.added });
        self.order.push_back((self.added, summary.id));
        while self.order.len() > MAX_IDS {
            let Some((number, id)) = self.order.pop_front() else { break };
            if self.entries.get(&id).is_some_and(|entry| entry.number == number) {
                self.entries.remove(&id);
            }
        }
        Known::No
    }
}

fn hash(text: &str) -> Sha256 {
    hmac_sha256::Hash::hash(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;
    use tidegate_event::Resource;

    use super::*;

    fn notification(id: &str, revision: u32) -> Notification {
        Notification::new(id, "backup", "Backup completed.", DateTime::UNIX_EPOCH).with_revision(revision)
    }

    fn summary(id: &str, revision: u32) -> Summary {
        Summary::of(&notification(id, revision))
    }

    #[test]
    fn revisions_up_to_the_acknowledged_one_are_known() {
        let mut acknowledged = Acknowledged::default();
        acknowledged.add(summary("a", 4));
        let known = [3, 4, 5].map(|revision| acknowledged.find(summary("a", revision)));
        assert_eq!(known, [Known::Yes, Known::Yes, Known::No]);
        assert_eq!(acknowledged.find(summary("b", 0)), Known::No);
        acknowledged.add(summary("a", 3));
        assert_eq!(acknowledged.find(summary("a", 4)), Known::Yes, "an earlier revision changes nothing");
    }

    #[test]
    fn an_id_used_for_another_resource_is_a_conflict() {
        let mut acknowledged = Acknowledged::default();
        acknowledged.add(summary("a", 0));
        let other_resource = notification("a", 0).with_resource(Resource::new().with_cluster("orders"));
        assert_eq!(acknowledged.find(Summary::of(&other_resource)), Known::Conflict);
        let other_message = Notification { message: "Done.".to_owned(), ..notification("a", 0) };
        assert_eq!(acknowledged.find(Summary::of(&other_message)), Known::Yes);
    }

    #[test]
    fn the_oldest_ids_are_forgotten() {
        let mut acknowledged = Acknowledged::default();
        for number in 0..MAX_IDS + 10 {
            acknowledged.add(summary(&number.to_string(), 0));
            acknowledged.add(summary("updated", u32::try_from(number).expect("small")));
        }
        assert!(acknowledged.entries.len() <= MAX_IDS && acknowledged.order.len() == MAX_IDS);
        let last = (MAX_IDS + 9).to_string();
        assert_eq!([summary("0", 0), summary(&last, 0)].map(|one| acknowledged.find(one)), [Known::No, Known::Yes]);
        assert_eq!(acknowledged.find(summary("updated", 0)), Known::Yes);
    }
}
