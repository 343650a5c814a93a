mod deprecated;
mod digest;
mod duplicates;
mod holds;
mod offer;
mod open;
mod pipeline;
mod restore;
mod schedule;
mod settle;
mod unsaved;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use slab::Slab;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Notice};
use tidegate_sink::{Delivery, DeliveryId, DeliveryNamespace, Profile};
use tidegate_store::{Change, Position, Space};

use super::again::Again;
use super::entry::{Entry, Waiting};
use super::queue::Queue;
use super::record::{LaneRecord, alerts_key};
use super::subject::Subject;
use super::{Admission, Gate, Ticket, later, sooner};
use crate::pipeline::Action;
use crate::saved::record::Record;
use crate::{Integration, Policy, Subscription};
use deprecated::OwnHolds;
pub(crate) use pipeline::Progress;

/// How long a call with several requests should take at most. A more severe event waits for its end.
const LONGEST_CALL: Duration = Duration::from_millis(100);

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
    queue: Queue,
    turns: u64,
    /// The delivered issues that wait for a reminder.
    reminders: BTreeSet<(DateTime<Utc>, usize)>,
    /// The duration of the last request, if a call has several.
    request_time: Duration,
    /// Notifications without an event to send, oldest first. Some have been sent again since.
    idle: BTreeSet<(DateTime<Utc>, usize)>,
    tickets: BTreeMap<Ticket, Call>,
    next_ticket: u64,
    /// The dead letters that are delivered again.
    again: Again,
    /// The episodes in the digest, and when the new issues of the last minute were sent.
    digest: BTreeSet<EpisodeId>,
    new_sent: VecDeque<DateTime<Utc>>,
    /// The issues that were moved into the digest, and the groups whose delivery has ended, for the pipeline.
    digested: Vec<IssueKey>,
    settled_groups: BTreeSet<IssueKey>,
    own_holds: OwnHolds,
    /// The issues that are held as duplicates, with the end of the hold once the other alert has closed.
    duplicates: BTreeMap<IssueKey, Option<DateTime<Utc>>>,
    given_up: u64,
    /// Whether every event that notifies people is sent without its save.
    sends_pages_unsaved: bool,
    /// The issues that were sent and are not saved yet.
    sent_unsaved: BTreeSet<IssueKey>,

    /// The entries and the names of the records that must be saved or deleted.
    changed: BTreeSet<usize>,
    deleted: Vec<String>,
    must_save: bool,
}

/// A running call of the sink.
#[derive(Debug)]
struct Call {
    began: DateTime<Utc>,
    /// With their entries.
    deliveries: Vec<(usize, Delivery)>,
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
            queue: Queue::default(),
            reminders: BTreeSet::new(),
            request_time: Duration::ZERO,
            turns: 0,
            idle: BTreeSet::new(),
            tickets: BTreeMap::new(),
            next_ticket: 0,
            again: Again::default(),
            digest: BTreeSet::new(),
            new_sent: VecDeque::new(),
            digested: Vec::new(),
            settled_groups: BTreeSet::new(),
            own_holds: OwnHolds::default(),
            must_save: false,
            duplicates: BTreeMap::new(),
            given_up: 0,
            sends_pages_unsaved: false,
            sent_unsaved: BTreeSet::new(),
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
        let is_muted = self.holds_back(&subject);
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
            self.sent_unsaved.remove(issue);
        }
        self.deleted.extend(entry.episodes.iter().map(|episode| entry.subject.record(episode.id)));
        if let Some(turn) = &entry.turn {
            self.queue.remove(turn);
        }
        if let Some(at) = entry.reminder_at {
            self.reminders.remove(&(at, id));
        }
        self.changed.remove(&id);
    }

    /// Returns the next step. Events are sent once the save with their number is durable.
    pub fn next(&mut self, gate: &mut Gate, durable: u64, unsaved: Unsaved, now: DateTime<Utc>) -> Next {
        self.forget_saved(durable, unsaved);
        self.queue_reminders(now);
        let reminder = self.reminders.first().map(|(at, _)| *at);
        let first = self.queue.first_due();
        if first.is_none_or(|at| at > now) {
            return Next::Wait(sooner(first, reminder));
        }
        let most = match gate.admission(now) {
            Admission::Open => self.batch_size(now),
            Admission::HalfOpen => 1,
            Admission::Until(at) => return Next::Wait(Some(at)),
            Admission::Closed => return Next::Wait(None),
        };
        self.limit_new(now);
        let (sends_pages, limits) = (self.sends_pages_unsaved, self.limits());
        let may_go = |entry: &Entry| {
            entry.is_saved(durable)
                || (sends_pages && (entry.has_page(limits, now) || entry.closes_unsaved_alert(durable)))
                || (unsaved != Unsaved::Wait && entry.has_new_issue() && !entry.was_muted)
                || (unsaved == Unsaved::SendLastWord && entry.is_about_store())
        };
        let mut picked = Vec::new();
        while picked.len() < most
            && let Some(turn) = self.queue.pop(now, |id| may_go(&self.entries[id]))
        {
            if self.drop_needless_closes(turn.entry, now) {
                self.must_save = true;
                self.changed(turn.entry, now);
            } else {
                let entry = &self.entries[turn.entry];
                self.sent_unsaved.extend(entry.issue().filter(|_| !entry.is_saved(durable)).cloned());
                picked.push(turn.entry);
            }
        }
        if picked.is_empty() {
            return Next::Wait(sooner(self.queue.next_due(now), reminder));
        }
        let deliveries: Vec<(usize, Delivery)> =
            picked.into_iter().filter_map(|id| Some((id, self.prepare(id, now)?))).collect();
        gate.started(now);
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let batch = deliveries.iter().map(|(id, delivery)| self.entries[*id].for_sink(delivery)).collect();
        self.tickets.insert(ticket, Call { began: now, deliveries });
        Next::Deliver(ticket, batch)
    }

    /// Returns the most events for the next call.
    fn batch_size(&self, now: DateTime<Utc>) -> usize {
        let batch = self.profile.batch();
        let calls = self.profile.concurrency();
        match (self.profile.has_separate_requests(), self.profile.rate()) {
            (false, _) => batch,
            (true, Some(_)) => 1,
            (true, None) => {
                let in_time = LONGEST_CALL.as_micros().checked_div(self.request_time.as_micros());
                let batch =
                    in_time.and_then(|count| usize::try_from(count).ok()).map_or(batch, |count| count.clamp(1, batch));
                self.queue.due(now).take(batch.saturating_mul(calls)).count().div_ceil(calls)
            }
        }
    }

    fn prepare(&mut self, id: usize, now: DateTime<Utc>) -> Option<Delivery> {
        self.count_new(id, now);
        let limits = self.limits();
        let entry = &mut self.entries[id];
        let action = entry.decision(limits, now)?.action;
        let episode = entry.episodes.iter_mut().find(|episode| episode.pending.is_some())?;
        let waiting = episode.pending.take()?;
        episode.action = Some(action);
        let delivered = &mut episode.delivered;
        delivered.order = delivered.order.max(waiting.step().order);
        delivered.attempts = delivered.attempts.wrapping_add(1);
        let mut identity = identity(&waiting);
        let mut event = Arc::clone(&waiting.event);
        if let Event::Issue(issue) = &*waiting.event {
            let has_ended = delivered.may_be_acknowledged && issue.acknowledgement().is_none() && !issue.is_closed();
            let notice = if has_ended { Some(Notice::AcknowledgementEnded) } else { action.notice() };
            if let Some(notice) = notice {
                event = Arc::new(IssueEvent::clone(issue).with_notice(notice).into());
            }
        }
        // A reminder repeats an event. The time of the last notification is the same after a crash.
        if let Some(received) = delivered.received().filter(|_| action == Action::Remind) {
            identity = format!("{identity}/reminder/{}", received.notified_at.timestamp_millis());
        }
        let delivery = Delivery {
            id: self.ids.of(identity),
            event,
            prior: delivered.receipt.clone(),
            maybe_applied: delivered.is_seen,
        };
        entry.in_flight = Some(waiting);
        entry.was_muted = false;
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
            if !entry.is_muted || entry.episodes.iter().any(|episode| episode.delivered.is_seen) {
                entry.first_saved_with.get_or_insert(number);
            }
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
        self.queue.len() + self.tickets.values().map(|call| call.deliveries.len()).sum::<usize>()
    }

    /// Returns the size of the waiting events in memory.
    pub fn waiting_bytes(&self) -> usize {
        let in_flight = self.tickets.values().flat_map(|call| &call.deliveries).map(|(id, _)| *id);
        let ids = self.queue.iter().map(|turn| turn.entry).chain(in_flight);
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
        self.tickets.is_empty() && self.queue.first_due().is_none_or(|at| at > later(now, Duration::from_secs(30)))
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
