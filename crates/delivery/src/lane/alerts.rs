mod digest;
mod duplicates;
mod mutes;
mod offer;
mod restore;
mod settle;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use slab::Slab;
use tidegate_event::{EpisodeId, Event, IssueKey, Name};
use tidegate_sink::{Delivery, DeliveryId, DeliveryNamespace, Profile};
use tidegate_store::{Change, Position, Space};

use super::again::Again;
use super::entry::{Entry, Waiting};
use super::record::{LaneRecord, alerts_key};
use super::subject::Subject;
use super::{Admission, Gate, Ticket, later};
use crate::record::Record;
use crate::{Inhibitions, Integration, MuteMatcher, Policy, Subscription};

/// The time and order of a place in the queue, and the entry.
type Turn = (DateTime<Utc>, u64, usize);

/// The next step of a lane.
#[derive(Debug)]
pub enum Next {
    /// Pass these to the sink, then call `settle` with the ticket.
    Deliver(Ticket, Vec<Delivery>),
    /// Nothing until this time, or until an event or outcome arrives.
    Wait(Option<DateTime<Utc>>),
}

/// The events that are sent although they are not saved. After a crash, the state does not know about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unsaved {
    /// None.
    Wait,
    /// New issues. Later events wait: after a crash, an older one would follow them.
    SendNewIssues,
    /// Also the close of the issue for the failing store, because the router stops.
    SendLastWord,
}

/// Delivers the issues and notifications of one integration: one event at a time for each subject, repeated until it is
/// accepted or rejected.
#[derive(Debug)]
pub struct AlertLane {
    integration: Name,
    ids: DeliveryNamespace,
    subscription: Subscription,
    profile: Profile,
    policy: Policy,

    entries: Slab<Entry>,
    index: HashMap<Subject, usize, foldhash::fast::FixedState>,
    /// The entries with an event to send.
    queue: BTreeSet<Turn>,
    turns: u64,
    /// Notifications without an event to send, oldest first. Some have been sent again since.
    idle: BTreeSet<(DateTime<Utc>, usize)>,
    tickets: BTreeMap<Ticket, Vec<(usize, Delivery)>>,
    next_ticket: u64,
    /// The dead letters that are delivered again.
    again: Again,
    /// The episodes in the digest, and when the new issues of the last minute were sent.
    digest: BTreeSet<EpisodeId>,
    new_sent: VecDeque<DateTime<Utc>>,
    /// The mutes in effect.
    mutes: Vec<MuteMatcher>,
    inhibitions: Inhibitions,
    /// The issues that are held as duplicates, with the end of the hold once the other alert has closed.
    duplicates: BTreeMap<IssueKey, Option<DateTime<Utc>>>,
    given_up: u64,

    /// The entries and the names of the records that must be saved or deleted.
    changed: BTreeSet<usize>,
    deleted: Vec<String>,
}

impl AlertLane {
    pub(crate) fn new(integration: Name, subscription: Subscription, profile: &Profile, policy: &Policy) -> Self {
        Self {
            ids: DeliveryId::namespace(&integration),
            integration,
            subscription: subscription.limited_to(profile.kinds()),
            profile: profile.clone(),
            policy: policy.clone(),
            entries: Slab::new(),
            index: HashMap::default(),
            queue: BTreeSet::new(),
            turns: 0,
            idle: BTreeSet::new(),
            tickets: BTreeMap::new(),
            next_ticket: 0,
            again: Again::default(),
            digest: BTreeSet::new(),
            new_sent: VecDeque::new(),
            mutes: Vec::new(),
            inhibitions: Inhibitions::default(),
            duplicates: BTreeMap::new(),
            given_up: 0,
            changed: BTreeSet::new(),
            deleted: Vec::new(),
        }
    }

    /// Applies a changed configuration with the same destination.
    pub fn configure(&mut self, integration: &Integration) {
        self.profile = integration.sink().profile().clone();
        self.policy = integration.policy().clone();
        self.subscription = integration.subscription().clone().limited_to(self.profile.kinds());
    }

    /// Returns the destination.
    pub fn destination(&self) -> &Name {
        self.profile.destination()
    }

    /// Returns the entry of a subject, and adds one if there is none.
    fn entry_of(&mut self, subject: Subject) -> usize {
        if let Some(id) = self.index.get(&subject) {
            return *id;
        }
        let is_muted = self.is_muted(&subject);
        let id = self.entries.insert(Entry { is_muted, ..Entry::new(subject.clone()) });
        self.index.insert(subject, id);
        id
    }

    /// Saves the entry with the next save, puts it at its place in the queue, and removes it if nothing is left.
    fn changed(&mut self, id: usize, now: DateTime<Utc>) {
        self.changed.insert(id);
        self.schedule(id, now);
        if self.entries[id].episodes.is_empty() && self.entries[id].in_flight.is_none() {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: usize) {
        let entry = self.entries.remove(id);
        self.index.remove(&entry.subject);
        if let Subject::Issue(issue) = &entry.subject {
            self.duplicates.remove(issue);
        }
        self.deleted.extend(entry.episodes.iter().map(|episode| entry.subject.record(episode.id)));
        if let Some((at, order)) = entry.turn {
            self.queue.remove(&(at, order, id));
        }
        self.changed.remove(&id);
    }

    /// Puts an entry at its place in the queue.
    fn schedule(&mut self, id: usize, now: DateTime<Utc>) {
        let update_interval = self.policy.update_interval.unwrap_or(self.profile.update_interval());
        let entry = &mut self.entries[id];
        let before = entry.turn.take();
        if let Some((at, order)) = before {
            self.queue.remove(&(at, order, id));
        }
        if let Some(due) = entry.due(now, update_interval, self.policy.group_wait) {
            self.turns += 1;
            // An entry that is due already keeps its place.
            let kept = before.filter(|(at, _)| *at <= now && due <= now);
            let (at, order) = *entry.turn.insert(kept.unwrap_or((due, self.turns)));
            self.queue.insert((at, order, id));
        } else if let Some(since) = entry.idle_since() {
            self.idle.insert((since, id));
        }
    }

    /// Returns the next step. Events are sent once the save with their number is durable.
    pub fn next(&mut self, gate: &mut Gate, durable: u64, unsaved: Unsaved, now: DateTime<Utc>) -> Next {
        if self.queue.first().is_none_or(|(at, ..)| *at > now) {
            return Next::Wait(self.queue.first().map(|(at, ..)| *at));
        }
        let most = match gate.admission(now) {
            Admission::Open => self.batch_size(now),
            Admission::HalfOpen => 1,
            Admission::Until(at) => return Next::Wait(Some(at)),
            Admission::Closed => return Next::Wait(None),
        };
        self.limit_new(now);
        let may_go = |entry: &Entry| {
            entry.saved_with.is_some_and(|number| number <= durable)
                || (unsaved != Unsaved::Wait && entry.has_new_issue() && !entry.was_muted)
                || (unsaved == Unsaved::SendLastWord && entry.is_about_store())
        };
        let due = self.queue.iter().take_while(|(at, ..)| *at <= now);
        let picked: Vec<Turn> = due.filter(|(.., id)| may_go(&self.entries[*id])).take(most).copied().collect();
        if picked.is_empty() {
            let later = self.queue.range((now, u64::MAX, usize::MAX)..).next();
            return Next::Wait(later.map(|(at, ..)| *at));
        }
        let deliveries: Vec<(usize, Delivery)> =
            picked.into_iter().filter_map(|turn| Some((turn.2, self.prepare(turn, now)?))).collect();
        gate.started(now);
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let batch = deliveries.iter().map(|(_, delivery)| delivery.clone()).collect();
        self.tickets.insert(ticket, deliveries);
        Next::Deliver(ticket, batch)
    }

    /// Returns the most events for the next call.
    fn batch_size(&self, now: DateTime<Utc>) -> usize {
        let (batch, calls) = (self.profile.batch(), self.profile.concurrency());
        let due = self.queue.iter().take_while(|(at, ..)| *at <= now);
        match (self.profile.has_separate_requests(), self.profile.rate()) {
            (false, _) => batch,
            (true, None) => due.take(batch.saturating_mul(calls)).count().div_ceil(calls),
            (true, Some(_)) => 1,
        }
    }

    fn prepare(&mut self, turn: Turn, now: DateTime<Utc>) -> Option<Delivery> {
        self.queue.remove(&turn);
        self.count_new(turn.2, now);
        let entry = &mut self.entries[turn.2];
        let episode = entry.episodes.iter_mut().find(|episode| episode.pending.is_some())?;
        let waiting = episode.pending.take()?;
        let delivered = &mut episode.delivered;
        delivered.order = delivered.order.max(waiting.step().order);
        delivered.attempts = delivered.attempts.wrapping_add(1);
        let delivery = Delivery {
            id: self.ids.of(identity(&waiting)),
            event: Arc::clone(&waiting.event),
            prior: delivered.receipt.clone(),
            maybe_applied: delivered.is_seen,
        };
        (entry.in_flight, entry.was_muted) = (Some(waiting), false);
        Some(delivery)
    }

    /// Adds the changes since the last save to the save `number`.
    pub fn take_changes(&mut self, number: u64, changes: &mut Vec<Change>) {
        // An episode can be deleted and then delivered again.
        let key = |name| format!("{}/{name}", self.integration);
        changes.extend(self.deleted.drain(..).map(|name| Change::delete(Space::Key, key(name))));
        for id in std::mem::take(&mut self.changed) {
            let entry = &mut self.entries[id];
            entry.saved_with.get_or_insert(number);
            changes.extend(entry.records(&self.integration));
        }
    }

    /// Returns the change that saves its destination. `position`: in the journal, if a program reads one.
    pub(crate) fn record(&self, position: Position) -> Change {
        LaneRecord::new(position, self.destination().clone()).put(alerts_key(&self.integration))
    }

    /// Saves all entries with the next save.
    pub(crate) fn save_all(&mut self) {
        self.changed = self.entries.iter().map(|(id, _)| id).collect();
    }

    /// Returns the deletion of all records.
    pub fn deletions(&self) -> impl Iterator<Item = Change> {
        let name = |entry: &Entry, id: EpisodeId| entry.subject.record(id);
        let entries = self.entries.iter().map(|(_, entry)| entry);
        let names = entries.flat_map(move |entry| entry.episodes.iter().map(move |episode| name(entry, episode.id)));
        let key = |name| format!("{}/{name}", self.integration);
        names.chain(self.deleted.iter().cloned()).map(move |name| Change::delete(Space::Key, key(name)))
    }

    /// Returns the order of the last known event of an episode.
    pub(crate) fn last_order(&self, subject: &Subject, episode: EpisodeId) -> Option<u64> {
        let entry = &self.entries[*self.index.get(subject)?];
        let episode = entry.episodes.iter().find(|known| known.id == episode)?;
        let waiting = episode.pending.as_ref().map_or(0, |waiting| waiting.step().order);
        Some(waiting.max(episode.delivered.order))
    }

    /// Returns the number of issues and notifications that wait or are being sent.
    pub fn waiting(&self) -> usize {
        self.queue.len() + self.tickets.values().map(Vec::len).sum::<usize>()
    }

    /// Returns the size of the waiting events in memory.
    pub fn waiting_bytes(&self) -> usize {
        let in_flight = self.tickets.values().flatten().map(|(id, _)| *id);
        let ids = self.queue.iter().map(|(.., id)| *id).chain(in_flight);
        ids.filter_map(|id| self.entries.get(id)).map(Entry::waiting_bytes).sum()
    }

    /// Returns the number of episodes that were dropped before they were sent.
    pub fn given_up(&self) -> u64 {
        self.given_up
    }

    /// Returns the waiting events.
    pub(crate) fn pending(&self) -> impl Iterator<Item = &Arc<Event>> {
        let episodes = self.entries.iter().flat_map(|(_, entry)| &entry.episodes);
        episodes.filter_map(|episode| Some(&episode.pending.as_ref()?.event))
    }

    /// Returns whether everything was delivered, except for updates that wait for their interval.
    pub fn is_flushed(&self, now: DateTime<Utc>) -> bool {
        self.tickets.is_empty() && self.queue.first().is_none_or(|(at, ..)| *at > later(now, Duration::from_secs(30)))
    }
}

/// Returns the text from which the id of a delivery is derived.
fn identity(waiting: &Waiting) -> String {
    let name = match &*waiting.event {
        Event::Issue(issue) => format!("issue/{}/{}", issue.episode, issue.sequence),
        Event::Notification(notification) => format!("notification/{}/{}", notification.revision, notification.id),
        Event::Log(_) | Event::Metric(_) => String::new(),
    };
    if waiting.salt == 0 { name } else { format!("{name}/{}", waiting.salt) }
}

#[cfg(test)]
mod tests;
