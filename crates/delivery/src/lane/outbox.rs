//! The events that wait for one integration, and what its destination has.
//!
//! The outbox sends an event once it is saved, has a [`Plan`] and is not held. It repeats the event until the service accepts
//! it, or rejects it for good. The pipeline sets plans and holds; notifications and replays need neither.
//!
//! A held alert still receives an edit that shows an acknowledgement or a mute. Its event stays in the outbox until the hold
//! ends.

mod agent;
mod closing;
mod delivered;
mod drain;
mod entry;
mod handover;
mod overflow;
mod overtaking;
mod plan;
mod progress;
mod proof;
mod put;
mod queue;
mod rejections;
mod restore;
mod saving;
mod send;
mod settle;
mod storm;
mod timers;
mod verdict;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use slab::Slab;
use tidegate_event::{EpisodeId, IssueKey, Name};
use tidegate_sink::{DeliveryId, DeliveryNamespace, Profile};

pub(crate) use self::closing::closed_by_hand;
pub(crate) use self::delivered::{Delivered, Fingerprint, Received};
use self::entry::Entry;
pub(crate) use self::entry::{Waiting, read_episode};
pub(crate) use self::plan::{Plan, Purpose};
pub(crate) use self::progress::Progress;
use self::proof::Proof;
pub(crate) use self::proof::Unproven;
use self::queue::{Queue, Turn};
use self::rejections::Rejections;
use self::saving::Saving;
pub use self::saving::Unsaved;
use self::send::Call;
pub use self::send::Next;
use self::storm::Storm;
pub use self::timers::LaneTimers;
use super::again::Again;
use super::{Subject, Ticket, later};
use crate::Policy;

/// Delivers the issues, groups and notifications of one integration: one event at a time for each subject.
#[derive(Debug)]
pub(crate) struct Outbox {
    integration: Name,
    ids: DeliveryNamespace,
    /// The same for issues. Unlike a notification, an open issue must reach a service again after its alert was closed there.
    issue_ids: DeliveryNamespace,
    profile: Profile,
    policy: Policy,
    entries: Slab<Entry>,
    index: HashMap<Subject, usize, foldhash::fast::FixedState>,
    /// The entries with an event to send.
    queue: Queue,
    turns: u64,
    /// The only entries that are sent, during the drain before a removal.
    draining: Option<BTreeSet<usize>>,
    /// Notifications without an event to send, oldest first. Some have been sent again since.
    idle: BTreeSet<(DateTime<Utc>, usize)>,
    /// The entries that have had an exclusion.
    excluded: Vec<usize>,
    calls: BTreeMap<Ticket, Call>,
    next_ticket: u64,
    proof: Proof,
    /// The duration of the last request, if a call has several.
    request_time: Duration,
    /// The dead letters that are delivered again.
    again: Again,
    rejections: Rejections,
    storm: Storm,
    saving: Saving,
    /// The issues and groups whose [`Progress`] has changed without the pipeline, such as by the end of a call.
    progressed: Vec<IssueKey>,
    /// The issues that the pipeline must route again, such as those that were moved into the digest.
    rerouted: Vec<IssueKey>,
    /// The IDs of the alerts that former recipients have in the same account.
    taken_ids: BTreeSet<String>,
    /// The hash of the router's name, if the destination is a pager.
    agent: Option<u32>,
    /// How far the machine's clock is ahead of `now`.
    pub(crate) clock_offset: TimeDelta,
    /// Whether the router stops, and no later one will send the messages that wait for their time.
    pub(crate) is_last_run: bool,
    given_up: u64,
    /// The number of events that became dead letters after a rejection.
    pub(super) rejected: u64,
}

impl Outbox {
    pub(super) fn new(integration: Name, profile: &Profile, policy: &Policy) -> Self {
        let ids = DeliveryId::namespace(&integration);
        Self {
            ids,
            issue_ids: ids,
            integration,
            profile: profile.clone(),
            policy: policy.clone(),
            entries: Slab::new(),
            index: HashMap::default(),
            queue: Queue::default(),
            turns: 0,
            draining: None,
            idle: BTreeSet::new(),
            excluded: Vec::new(),
            calls: BTreeMap::new(),
            next_ticket: 0,
            proof: Proof::default(),
            request_time: Duration::ZERO,
            again: Again::default(),
            rejections: Rejections::default(),
            storm: Storm::default(),
            saving: Saving::default(),
            progressed: Vec::new(),
            rerouted: Vec::new(),
            taken_ids: BTreeSet::new(),
            agent: None,
            clock_offset: TimeDelta::zero(),
            is_last_run: false,
            given_up: 0,
            rejected: 0,
        }
    }

    /// Applies a changed configuration with the same destination.
    pub(super) fn configure(&mut self, profile: &Profile, policy: &Policy) {
        self.profile = profile.clone();
        self.policy = policy.clone();
    }

    /// Gives the deliveries of issues other IDs than in earlier lanes of this name.
    pub(crate) fn set_id_salt(&mut self, salt: Option<u64>) {
        self.issue_ids = salt.map_or(self.ids, |salt| self.ids.within(salt));
    }

    /// Returns the namespace for the deliveries of a subject.
    fn ids_of(&self, subject: &Subject) -> DeliveryNamespace {
        match subject {
            Subject::Issue(_) => self.issue_ids,
            Subject::Notification(_) => self.ids,
        }
    }

    pub(crate) fn integration(&self) -> &Name {
        &self.integration
    }

    pub(crate) fn profile(&self) -> &Profile {
        &self.profile
    }

    pub(crate) fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the issues and groups that need a new decision, some of them twice.
    pub(crate) fn progressed(&self) -> &[IssueKey] {
        &self.progressed
    }

    /// Returns and forgets [`progressed`](Self::progressed).
    pub(crate) fn take_progressed(&mut self) -> Vec<IssueKey> {
        std::mem::take(&mut self.progressed)
    }

    /// Returns and forgets the issues that the pipeline must route again.
    pub(crate) fn take_rerouted(&mut self) -> Vec<IssueKey> {
        std::mem::take(&mut self.rerouted)
    }

    /// Returns the number of issues and notifications that wait or are being sent.
    pub(super) fn waiting(&self) -> usize {
        self.queue.len() + self.in_flight()
    }

    fn in_flight(&self) -> usize {
        self.calls.values().map(|call| call.deliveries.len()).sum()
    }

    /// Returns the size of the waiting events in memory.
    pub(super) fn waiting_bytes(&self) -> usize {
        let in_flight = self.calls.values().flat_map(|call| &call.deliveries).map(|(id, _)| *id);
        let ids = self.queue.iter().map(|turn| turn.entry).chain(in_flight);
        ids.filter_map(|id| self.entries.get(id)).map(Entry::waiting_bytes).sum()
    }

    pub(super) fn given_up(&self) -> u64 {
        self.given_up
    }

    /// Returns whether no call is running, and no event is due in the next 30 s.
    pub(super) fn is_flushed(&self, now: DateTime<Utc>) -> bool {
        self.calls.is_empty() && self.queue.first_due().is_none_or(|at| at > later(now, Duration::from_secs(30)))
    }

    fn find(&self, issue: &IssueKey) -> Option<usize> {
        self.index.get(&Subject::Issue(issue.clone())).copied()
    }

    /// Returns the entry of a subject, and adds one if there is none.
    fn entry_of(&mut self, subject: Subject) -> usize {
        let new = |subject: &Subject| Entry::new(subject.clone(), agent::of(subject, self.agent));
        *self.index.entry(subject).or_insert_with_key(|subject| self.entries.insert(new(subject)))
    }

    /// Reports an entry to the pipeline, unless it is a notification.
    fn report_progress(&mut self, id: usize) {
        self.progressed.extend(self.entries[id].issue().cloned());
    }

    /// Saves the entry with the next save, puts it at its place in the queue, and removes it if nothing is left.
    fn changed(&mut self, id: usize, now: DateTime<Utc>) {
        self.saving.changed.insert(id);
        self.schedule(id, now);
        if self.entries[id].episodes.is_empty() && self.entries[id].in_flight.is_none() {
            self.remove(id);
        }
    }

    /// Puts an entry at its place in the queue.
    fn schedule(&mut self, id: usize, now: DateTime<Utc>) {
        let entry = &mut self.entries[id];
        entry.check_overtaking(now);
        let before = entry.turn.take();
        if let Some(turn) = &before {
            self.queue.remove(turn);
        }
        if let Some(due) = entry.due(now) {
            self.turns += 1;
            // An entry that is due already keeps its place.
            let kept = before.filter(|turn| turn.due <= now && due <= now);
            let (due, order) = kept.map_or((due, self.turns), |turn| (turn.due, turn.order));
            let turn = Turn { due, order, entry: id, rank: entry.rank(), class: entry.class() };
            self.queue.insert(*entry.turn.insert(turn));
        } else if let Some(since) = entry.idle_since() {
            self.idle.insert((since, id));
        }
    }

    /// Removes an episode and its record. Call [`changed`](Self::changed) next.
    fn remove_episode(&mut self, id: usize, episode: EpisodeId) {
        let entry = &mut self.entries[id];
        entry.episodes.retain(|known| known.id != episode);
        if self.rejections.remove(id) {
            entry.not_before = None;
        }
        self.saving.deleted.push(entry.subject.record(episode));
    }

    fn remove(&mut self, id: usize) {
        let entry = self.entries.remove(id);
        self.index.remove(&entry.subject);
        self.rejections.remove(id);
        if let Some(issue) = entry.issue() {
            self.saving.sent_unsaved.remove(issue);
        }
        if let Some(turn) = &entry.turn {
            self.queue.remove(turn);
        }
        self.saving.deleted.extend(entry.episodes.iter().map(|episode| entry.subject.record(episode.id)));
        self.saving.changed.remove(&id);
    }
}
