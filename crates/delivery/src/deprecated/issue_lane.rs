#![allow(deprecated, reason = "it implements what is deprecated")]

use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_event::{Event, Name};
use tidegate_sink::{Outcome, Profile, SinkError};
use tidegate_store::{Change, Position, Space, StoreError};

use crate::lane::{Action, AlertLane, DeadLetter, Gate, Next, Stamp, Subject, Ticket, Unsaved};
use crate::pipeline::Singles;
use crate::saved::migrate::{JournalLane, KeyRecord};
use crate::saved::record::Record;
use crate::{Events, Policy, Subscription};

/// The start of the names of the records with events.
const EVENTS: &str = "event/";
/// The time of the calls that have none. The lane decides again in `next`, with the real time.
const NO_TIME: DateTime<Utc> = DateTime::<Utc>::MIN_UTC;

/// The open issues at a position in a journal.
#[deprecated(since = "0.1.0", note = "use a `Router`, which delivers issues and notifications without a journal")]
#[derive(Debug, Clone, Default)]
#[doc(hidden)]
pub struct Openings {
    /// The position.
    pub at: Position,
    /// The last event of each open issue.
    pub issues: Vec<Arc<Event>>,
    /// If not 0, issues that were delivered before are sent again, with ids derived from this salt.
    pub salt: u64,
}

/// Delivers the issues and notifications of a journal to a sink, driven by a program of its own.
#[deprecated(since = "0.1.0", note = "use a `Router`, which delivers issues and notifications without a journal")]
#[derive(Debug)]
#[doc(hidden)]
pub struct IssueLane {
    integration: Name,
    journal: JournalLane,
    window_bytes: usize,
    /// The end of the journal at the start.
    end: Position,
    openings: Option<Openings>,
    /// The last event of each record.
    events: Events,
    changes: Vec<Change>,
    /// The number of durable saves.
    saves: u64,
    /// The position in the running save, and in the last durable one.
    saving: Option<Position>,
    saved: Option<Position>,
}

impl IssueLane {
    /// Creates a lane for a new destination, with the open issues. It reads notifications `from` an earlier position.
    pub fn begin(
        integration: Name,
        subscription: Subscription,
        profile: &Profile,
        policy: &Policy,
        from: Position,
        openings: &Openings,
    ) -> Self {
        let alerts =
            AlertLane::new(integration.clone(), subscription, profile, policy).into_standalone(Singles::default());
        let journal = JournalLane::new(alerts, from.min(openings.at), openings.at);
        let mut lane = Self {
            integration,
            journal,
            window_bytes: policy.window_bytes,
            end: openings.at,
            openings: None,
            events: Events::new(),
            changes: Vec::new(),
            saves: 0,
            saving: None,
            saved: None,
        };
        for issue in &openings.issues {
            lane.read(openings.at, issue);
        }
        lane
    }

    /// Restores a lane from its records at the saved `position`. `end` is the end of the journal.
    ///
    /// Returns an error for each unreadable record. The lane works without those.
    pub fn resume(
        integration: Name,
        subscription: Subscription,
        profile: &Profile,
        policy: &Policy,
        position: Position,
        end: Position,
        records: &[(String, Bytes)],
    ) -> (Self, Vec<StoreError>) {
        let mut lane = Self::begin(integration, subscription, profile, policy, position, &Openings::default());
        lane.journal.position = position;
        lane.end = end;
        lane.saved = Some(position);
        let prefix = format!("{}/{EVENTS}", lane.integration);
        let (events, others): (Vec<_>, Vec<_>) = records.iter().partition(|(key, _)| key.starts_with(&prefix));
        let event =
            |(key, bytes): &(String, Bytes)| Some((key[prefix.len()..].into(), serde_json::from_slice(bytes).ok()?));
        lane.events = events.into_iter().filter_map(event).collect();
        let mut episodes = Vec::new();
        for (key, bytes) in others {
            match KeyRecord::read(key, bytes) {
                Ok(record) => lane.journal.restore(&record, NO_TIME),
                Err(_) => episodes.push((key.clone(), bytes.clone())),
            }
        }
        let unreadable = lane.journal.alerts.restore_standalone(&episodes, &lane.events, NO_TIME);
        let waiting: Vec<Arc<Event>> = lane.journal.alerts.outbox.pending().cloned().collect();
        for event in &waiting {
            lane.keep(event);
        }
        (lane, unreadable)
    }

    fn read(&mut self, position: Position, event: &Arc<Event>) {
        self.journal.read(position, event, NO_TIME);
        self.keep(event);
    }

    /// Keeps an event for its record if the subscription has selected it.
    fn keep(&mut self, event: &Arc<Event>) {
        let (Some(subject), stamp) = (Subject::of(event), Stamp::of(event)) else { return };
        if self.journal.alerts.outbox.last_order(&subject, stamp.episode) == Some(stamp.order) {
            self.events.insert(subject.record(stamp.episode), Arc::clone(event));
        }
    }

    /// Adds the event at `position` of the journal.
    pub fn offer(&mut self, position: Position, event: &Arc<Event>) {
        if position >= self.journal.position {
            self.read(position, event);
            self.advance(Position::new(position.number().saturating_add(1)));
        }
    }

    /// Records that everything before `next` was offered.
    pub fn advance(&mut self, next: Position) {
        self.journal.position = self.journal.position.max(next);
    }

    /// Sends open issues once the lane has read up to their position.
    pub fn tell(&mut self, openings: Openings) {
        self.openings = Some(openings);
    }

    /// Returns the salt for the current open issues, if those from `tell` were outdated.
    pub fn wants_openings(&self) -> Option<u64> {
        self.openings.as_ref().filter(|openings| openings.at < self.position()).map(|openings| openings.salt)
    }

    /// Adds dead letters whose retry was [requested](DeadLetter::asked), as new deliveries.
    pub fn offer_again(&mut self, letters: Vec<DeadLetter>) {
        for letter in letters {
            let event = Arc::clone(&letter.event);
            self.changes.extend(self.journal.alerts.offer_letter(letter, false, NO_TIME));
            self.keep(&event);
        }
    }

    /// Returns the next step.
    pub fn next(&mut self, gate: &mut Gate, now: DateTime<Utc>) -> Action {
        let position = self.position();
        if let Some(openings) = self.openings.take_if(|openings| openings.at == position) {
            for event in &openings.issues {
                self.journal.alerts.offer_again(event, openings.salt, now);
                self.keep(event);
            }
        }
        if self.saving.is_none() {
            self.collect_changes();
            if !self.changes.is_empty() || self.saved != Some(position) {
                self.saving = Some(position);
                self.changes.push(self.journal.alerts.record(position));
                return Action::Save(std::mem::take(&mut self.changes));
            }
        }
        if self.is_behind() {
            return Action::Idle;
        }
        match self.journal.alerts.next(gate, self.saves, Unsaved::Wait, now) {
            Next::Deliver(ticket, batch) => Action::Deliver(ticket, batch),
            Next::Wait(Some(at)) if at > now => Action::SleepUntil(at),
            Next::Wait(_) => Action::Idle,
        }
    }

    /// Adds the changed records to the next save, each with its event.
    fn collect_changes(&mut self) {
        let mut records = Vec::new();
        self.journal.alerts.take_changes(self.saves + 1, &mut records);
        for change in records {
            let name = change.key.split_once('/').map_or("", |(_, name)| name);
            let key = format!("{}/{EVENTS}{name}", self.integration);
            if change.value.is_none() {
                self.events.remove(name);
                self.changes.push(Change::delete(Space::Key, key));
            } else if let Some(event) = self.events.get(name) {
                // Plain data with string keys cannot fail to serialise.
                self.changes.push(Change::put(Space::Key, key, serde_json::to_vec(event).unwrap_or_default()));
            }
            self.changes.push(change);
        }
    }

    /// Records that the last save is durable.
    pub fn saved(&mut self) {
        if let Some(position) = self.saving.take() {
            self.saved = Some(position);
            self.saves += 1;
        }
    }

    /// Records the result of a delivery.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) {
        self.changes.extend(self.journal.alerts.settle(ticket, result, gate, now));
    }

    /// Has no effect any more: everything is saved at once.
    pub fn checkpoint(&mut self) {}

    /// Deletes these records of earlier destinations.
    pub fn supersede(&mut self, keys: Vec<String>) {
        self.changes.extend(keys.into_iter().map(|key| Change::delete(Space::Key, key)));
    }

    /// Has no effect any more.
    pub fn appended(&mut self, _end: Position) {}

    /// Returns whether everything is saved.
    pub fn is_saved(&self) -> bool {
        self.saving.is_none() && self.changes.is_empty() && self.saved == Some(self.position())
    }

    /// Returns whether the lane has yet to read events that were in the journal at the start.
    pub fn is_behind(&self) -> bool {
        self.position() < self.end
    }

    /// Returns how many bytes of the journal may be offered.
    pub fn room(&self) -> usize {
        let room = self.window_bytes.saturating_sub(self.waiting_bytes());
        if self.is_behind() { room.max(1) } else { room }
    }

    /// Returns the position to read from.
    pub fn position(&self) -> Position {
        self.journal.position
    }

    /// Returns the position before which the lane no longer needs the journal.
    pub fn durable_position(&self) -> Option<Position> {
        self.saved
    }

    /// Returns the number of events that wait or are being sent.
    pub fn waiting(&self) -> usize {
        self.journal.alerts.waiting()
    }

    /// Returns their approximate size in memory.
    pub fn waiting_bytes(&self) -> usize {
        self.journal.alerts.waiting_bytes()
    }

    /// Returns the number of episodes dropped before they were sent, because the window was full.
    pub fn given_up(&self) -> u64 {
        self.journal.alerts.given_up()
    }

    /// Returns whether everything was delivered, except for updates that wait for their interval.
    pub fn is_flushed(&self, now: DateTime<Utc>) -> bool {
        !self.is_behind() && self.journal.alerts.is_flushed(now)
    }
}

#[cfg(test)]
mod tests;
