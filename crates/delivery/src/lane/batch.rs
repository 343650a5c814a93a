//! The lane for logs and metrics, which reads the bulk log.
//!
//! The engine puts the logs and metrics of an intake into an `EventBatch`, which the bulk log's cache and all batch lanes
//! share. The batch records the size of each event and where each metric begins, so a lane applies its filter once for each
//! metric.
//!
//! A lane with ordered data runs one call at a time. The sink sends the requests of that call in parallel, one for each log
//! stream or OTLP resource. If one fails, `Profile::with_strict_order` makes the later events of the same nodes wait for its
//! retry.
//!
//! A central agent that cannot save lines still needs the later ones for its detectors. The lane of a node agent then sends ahead
//! of its cursor, and returns to it once the central agent can save again.

mod call_sequence;
mod growth;
mod ids;
mod losses;
mod order;
mod queue;
mod rejections;
mod run;
mod send;
mod settle;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, EventKind, Name};
use tidegate_sink::{DeliveryId, DeliveryNamespace, Profile};
use tidegate_store::{Change, EventBatch, Position, Selection};

use self::growth::Growth;
pub use self::ids::log_position;
use self::losses::Losses;
use self::order::HeldStreams;
use self::queue::Queue;
use self::rejections::Search;
use self::run::{Origin, Run, RunState};
use super::again::Again;
use super::gate::{Admission, Gate};
use super::record::{LaneRecord, Rewound, batch_key};
use super::{Action, DeadLetter, Ticket, later, size, sooner};
use crate::saved::record::Record;
use crate::{Integration, MetricSelection, Policy, Subscription};

/// How often the cursor is saved. A crash repeats what was delivered since.
const INTERVAL: Duration = Duration::from_secs(1);
/// The most events that a crash repeats, unless the running calls alone have more.
const MAX_REPEATS: u64 = 10_000;
/// The cursor is saved at once when the next batch ends this far after the saved one, so that the lane rarely waits.
const SAVE_AFTER: u64 = MAX_REPEATS / 2;
/// The memory that each event takes that was settled before an earlier one. A crash repeats them, so they are limited.
const PASSED_BYTES: usize = 64;

/// Delivers logs and metrics to a sink, in batches and in order.
#[derive(Debug)]
#[doc(hidden)]
pub struct BatchLane {
    integration: Name,
    /// The key of its record, and the fields that do not change.
    key: String,
    log: Option<u64>,
    started_at: Option<DateTime<Utc>>,
    ids: DeliveryNamespace,
    subscription: Subscription,
    selection: Arc<Selection>,
    profile: Profile,
    policy: Policy,

    /// The events that wait.
    queue: Queue,
    /// The events of each running call.
    tickets: BTreeMap<Ticket, Queue>,
    next_ticket: u64,
    /// The size of all unfinished events.
    bytes: usize,
    /// The number of events that were settled since the cursor moved.
    passed: usize,
    position: Position,
    /// The end of the log at the start. Events before it may have been sent before.
    attempted_to: Position,
    unsaved: Option<Unsaved>,
    lost: u64,
    losses: Losses,
    /// The number of accepted events that the service has discarded, and its last reason.
    discarded: (u64, String),
    growth: Growth,
    flushing: bool,
    /// Set after a whole batch failed, so that later events do not overtake it.
    held_until: Option<DateTime<Utc>>,
    held_streams: HeldStreams,

    /// The changes of dead letters that wait to be saved. A sink can reject events faster than a store saves them.
    letters: Vec<Change>,
    again: Again,
    search: Search,
    rejected: u64,
    /// The part of the log that is delivered again.
    rewound: Option<Rewound>,
    saving: Option<Saving>,
    durable: Option<Position>,
    cursor_due: Option<DateTime<Utc>>,
    limits_repeats: bool,
}

/// The events that the central agent has passed to its detectors, but has not saved.
#[derive(Debug, Clone, Copy)]
struct Unsaved {
    from: Position,
    events: usize,
    since: DateTime<Utc>,
    /// The timestamp of the first one.
    oldest: Option<DateTime<Utc>>,
}

#[derive(Debug)]
enum Saving {
    /// With their size.
    DeadLetters(usize),
    Cursor(Position),
}

impl BatchLane {
    /// Creates a lane that starts at `position`, and saves that first.
    pub fn begin(
        integration: Name,
        subscription: Subscription,
        profile: &Profile,
        policy: &Policy,
        position: Position,
    ) -> Self {
        let subscription = subscription.limited_to(profile.kinds());
        Self {
            selection: Arc::new(subscription.bulk_selection(&integration)),
            ids: DeliveryId::namespace(&integration),
            key: batch_key(&integration),
            log: None,
            started_at: None,
            integration,
            subscription,
            profile: profile.clone(),
            policy: policy.clone(),
            queue: Queue::default(),
            tickets: BTreeMap::new(),
            next_ticket: 0,
            bytes: 0,
            passed: 0,
            position,
            attempted_to: position,
            unsaved: None,
            lost: 0,
            losses: Losses::default(),
            discarded: (0, String::new()),
            growth: Growth::default(),
            flushing: false,
            held_until: None,
            held_streams: HeldStreams::default(),
            letters: Vec::new(),
            again: Again::default(),
            search: Search::default(),
            rejected: 0,
            rewound: None,
            saving: None,
            durable: None,
            cursor_due: None,
            limits_repeats: false,
        }
    }

    /// Restores a lane at its saved `position`. The events before `end`, the end of the log at the start, may have been
    /// delivered before.
    pub fn resume(
        integration: Name,
        subscription: Subscription,
        profile: &Profile,
        policy: &Policy,
        position: Position,
        end: Position,
    ) -> Self {
        let lane = Self::begin(integration, subscription, profile, policy, position);
        Self { durable: Some(position), attempted_to: end, ..lane }
    }

    /// Sets the number of the log, which distinguishes the ids of its deliveries from those of other logs, and restores
    /// the part that is delivered again.
    pub(crate) fn of_log(self, number: u64, rewound: Option<Rewound>) -> Self {
        Self { ids: DeliveryId::namespace(&self.integration).within(number), log: Some(number), rewound, ..self }
    }

    /// Sets the key of its record, and the start time in that record.
    pub(crate) fn saved_as(self, key: String, started_at: Option<DateTime<Utc>>) -> Self {
        Self { key, started_at, ..self }
    }

    /// Applies a changed configuration.
    #[doc(hidden)]
    pub fn configure(&mut self, integration: &Integration) {
        self.profile = integration.profile().clone();
        self.policy = integration.policy().clone();
        self.subscription = integration.subscription().clone().limited_to(self.profile.kinds());
        self.selection = Arc::new(self.subscription.bulk_selection(&self.integration));
        self.growth = Growth::default();
    }

    /// Reads again from `first` on. Events that were delivered before get ids derived from `salt`. `end`: the end of the
    /// log. Returns the change that saves this.
    #[doc(hidden)]
    pub fn rewind(&mut self, first: Position, end: Position, salt: u64) -> Change {
        let cursor = self.cursor();
        let until = self.rewound.map_or(cursor, |before| before.until.max(cursor));
        self.read_again(first, end);
        self.rewound = Some(Rewound { until, salt });
        self.saving.take_if(|saving| matches!(saving, Saving::Cursor(_)));
        self.durable = Some(first);
        self.record(first)
    }

    /// Forgets the events in memory, and continues at `first`. The events before `end` may have been delivered.
    fn read_again(&mut self, first: Position, end: Position) {
        // The results of running calls are ignored.
        self.tickets.values_mut().for_each(|batch| *batch = Queue::default());
        self.queue = Queue::default();
        self.bytes = 0;
        self.passed = 0;
        self.position = first;
        self.attempted_to = end;
        self.held_until = None;
        self.again = Again::default();
        self.search = Search::default();
        self.unsaved = None;
    }

    /// Reads the undelivered events again, so that a narrower filter applies to them. Returns the change that saves this.
    #[doc(hidden)]
    pub fn filter_again(&mut self) -> Change {
        let salt = self.rewound.map_or(0, |rewound| rewound.salt);
        self.losses.forget_memory();
        self.rewind(self.cursor(), self.position.max(self.attempted_to), salt)
    }

    /// Returns whether it delivers an event.
    #[doc(hidden)]
    pub fn takes(&self, event: &Event) -> bool {
        self.subscription.takes(&self.integration, event)
    }

    /// Returns the events that it needs from the bulk log.
    #[doc(hidden)]
    pub fn selection(&self) -> &Arc<Selection> {
        &self.selection
    }

    /// Returns the metrics that it delivers, if any.
    #[doc(hidden)]
    pub fn metrics(&self) -> Option<&MetricSelection> {
        self.subscription.kinds().contains(EventKind::Metric).then(|| self.subscription.metrics())
    }

    fn record(&self, cursor: Position) -> Change {
        let record = LaneRecord::new(cursor, self.profile.destination().clone());
        LaneRecord { rewound: self.rewound, log: self.log, started_at: self.started_at, ..record }.put(self.key.clone())
    }

    /// Adds consecutive events of the bulk log, the first at `position`. Ignores those that were offered before.
    pub fn offer_batch(&mut self, mut position: Position, mut batch: EventBatch, now: DateTime<Utc>) {
        if self.profile.forwards() {
            self.losses.node = batch.iter().next().map(|event| event.resource().clone());
        }
        while !batch.is_empty() {
            let rewound = self.rewound.filter(|rewound| position < rewound.until);
            // The state of the events changes at each of these positions.
            let boundaries = [self.position, self.attempted_to].into_iter().chain(rewound.map(|rewound| rewound.until));
            let boundary = boundaries.filter(|boundary| *boundary > position).min();
            let count = boundary.and_then(|boundary| usize::try_from(boundary.number() - position.number()).ok());
            let part = batch.take_front(count.unwrap_or(usize::MAX));
            if position >= self.position {
                let origin = rewound.map_or(Origin::Log, |rewound| Origin::Replay { salt: rewound.salt });
                let state = RunState::new(origin, position < self.attempted_to, now);
                for (index, selected) in part.select(|event| self.takes(event)) {
                    self.enqueue(Run::new(position.after(index), selected, state));
                }
            }
            position = position.after(part.len());
            self.position = self.position.max(position);
        }
    }

    fn enqueue(&mut self, run: Run) {
        self.bytes += run.bytes();
        self.held_streams.enqueue(run, &mut self.queue);
    }

    /// Adds dead letters whose retry was [requested](DeadLetter::asked), as new deliveries after the waiting events.
    /// Filters do not apply. A crash before the delivery leaves them unchanged.
    pub fn offer_again(&mut self, letters: Vec<DeadLetter>, now: DateTime<Utc>) {
        for letter in letters {
            let Some(salt) = letter.asked else { continue };
            // The letter may come from another log.
            let id = DeliveryId::namespace(&self.integration).of(format!("again/{}/{salt}", letter.id));
            if self.again.take_on(id, letter.id) {
                let state = RunState::new(Origin::DeadLetter(id), true, now);
                for batch in EventBatch::divide([letter.event]) {
                    self.enqueue(Run::new(self.position, batch, state));
                }
            }
        }
    }

    /// Records that everything before `next` was offered. `lost` is the number of events before it that were missing.
    pub fn advance(&mut self, next: Position, lost: u64) {
        self.position = self.position.max(next);
        self.lost += lost;
        self.losses.add_unreadable(lost);
    }

    /// Sends incomplete batches without waiting.
    pub fn flush(&mut self) {
        self.flushing = true;
    }

    /// Sends the events now that wait because of a failure.
    #[doc(hidden)]
    pub fn end_backoff(&mut self, now: DateTime<Utc>) {
        self.held_until = None;
        self.held_streams = HeldStreams::default();
        self.queue.states_mut().for_each(|state| state.retry_at = state.retry_at.min(Some(now)));
    }

    /// Lets incomplete batches wait again.
    #[doc(hidden)]
    pub fn end_flush(&mut self) {
        self.flushing = false;
    }

    /// Sets whether the lane waits for the save of its cursor before a crash could repeat more than 10,000 events.
    #[doc(hidden)]
    pub fn limit_repeats(&mut self, is_limited: bool) {
        self.limits_repeats = is_limited;
    }

    /// Returns whether the next save should start at once, because the lane may soon wait for it.
    #[doc(hidden)]
    pub fn is_save_urgent(&self) -> bool {
        self.repeats() > SAVE_AFTER
    }

    /// Returns the most events that a crash would repeat after the next batch.
    fn repeats(&self) -> u64 {
        let last = self.queue.position(self.growth.size(&self.profile).events - 1);
        let end = last.map_or(self.position, |last| last.after(1));
        self.durable.map_or(0, |durable| end.number().saturating_sub(durable.number()))
    }

    /// Returns the next step.
    pub fn next(&mut self, gate: &mut Gate, now: DateTime<Utc>) -> Action {
        let mut wake = self.expire(now);
        if self.saving.is_none() && !self.letters.is_empty() {
            self.saving = Some(Saving::DeadLetters(self.letter_bytes()));
            return Action::Save(std::mem::take(&mut self.letters));
        }
        let cursor = self.cursor();
        let waits_for_save = self.limits_repeats && self.durable != Some(cursor) && self.repeats() > MAX_REPEATS;
        let may_send = self.tickets.len() < self.profile.batch_concurrency() && !waits_for_save;
        if let Some(at) =
            self.ready_at(now).filter(|_| may_send && self.letter_bytes() < self.policy.buffer_bytes.max(1))
        {
            match if at > now { Admission::Until(at) } else { gate.admission(now) } {
                // A paused integration is tried with a whole batch: a single event may be the problem itself.
                Admission::Open | Admission::HalfOpen => return self.send(gate, now),
                Admission::Until(at) => wake = sooner(wake, Some(at)),
                Admission::Closed => {}
            }
        }
        if self.saving.is_none() && self.durable != Some(cursor) {
            let due = *self.cursor_due.get_or_insert(later(now, INTERVAL));
            if due <= now || self.durable.is_none() || self.is_save_urgent() || self.flushing {
                self.cursor_due = None;
                self.saving = Some(Saving::Cursor(cursor));
                return Action::Save(vec![self.record(cursor)]);
            }
            wake = sooner(wake, Some(due));
        }
        wake.map_or(Action::Idle, Action::SleepUntil)
    }

    /// Returns the position before which everything is settled.
    #[doc(hidden)]
    pub fn cursor(&self) -> Position {
        let oldest = self.tickets.values().chain([&self.queue]).filter_map(Queue::front);
        oldest.map(Run::first).chain(self.unsaved.map(|unsaved| unsaved.from)).min().unwrap_or(self.position)
    }

    /// Records that the last save is durable.
    pub fn saved(&mut self) {
        if let Some(Saving::Cursor(cursor)) = self.saving.take() {
            self.durable = Some(cursor);
        }
    }

    /// Returns the size of the dead letters that are not durable yet.
    fn letter_bytes(&self) -> usize {
        let saving = if let Some(Saving::DeadLetters(bytes)) = self.saving { bytes } else { 0 };
        saving + self.letters.iter().map(size).sum::<usize>()
    }

    /// Returns how many bytes of the bulk log may be offered.
    pub fn room(&self) -> usize {
        let used = self.bytes + self.letter_bytes() + self.passed * PASSED_BYTES;
        self.policy.buffer_bytes.saturating_sub(used)
    }

    /// Returns the position to read from.
    pub fn position(&self) -> Position {
        self.position
    }

    /// Returns the position before which the lane no longer needs the bulk log.
    pub fn durable_position(&self) -> Option<Position> {
        self.durable
    }

    /// Returns the number of unfinished events.
    pub fn waiting(&self) -> usize {
        let unsaved = self.unsaved.map_or(0, |unsaved| unsaved.events);
        self.queue.len() + self.tickets.values().map(Queue::len).sum::<usize>() + unsaved
    }

    /// Returns since when the central agent cannot save its lines.
    #[doc(hidden)]
    pub fn unsaved_since(&self) -> Option<DateTime<Utc>> {
        self.unsaved.map(|unsaved| unsaved.since)
    }

    /// Returns the timestamp of the first unfinished event. Replays and dead letters do not count, because they are old anyway.
    pub fn oldest_waiting(&self) -> Option<DateTime<Utc>> {
        let queues = self.tickets.values().chain([&self.queue]);
        let runs = queues.filter_map(|queue| queue.runs().find(|run| run.state.origin == Origin::Log));
        runs.filter_map(|run| Some(run.events().iter().next()?.at()))
            .chain(self.unsaved.and_then(|unsaved| unsaved.oldest))
            .min()
    }

    /// Returns the approximate size of the unfinished events in memory.
    pub fn waiting_bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the number of events that were dropped or never read. An upper bound.
    pub fn lost(&self) -> u64 {
        self.lost
    }

    /// Returns the number of accepted events that the service has discarded, and its last reason.
    #[doc(hidden)]
    pub fn discarded(&self) -> (u64, &str) {
        (self.discarded.0, &self.discarded.1)
    }

    /// Returns the number of events that became dead letters.
    pub fn rejected(&self) -> u64 {
        self.rejected
    }

    /// Returns whether it has not yet read all events that were in the log at its start.
    pub fn has_unread_backlog(&self) -> bool {
        self.position < self.attempted_to
    }

    /// Returns whether all events before `end` were delivered, and those that were in the log at its start.
    #[doc(hidden)]
    pub fn has_delivered(&self, end: Position) -> bool {
        self.cursor() >= end.max(self.attempted_to) && !self.again.is_waiting()
    }

    /// Returns the number of events before `end`, or in the log at its start, that it has not read. Some may be for others.
    #[doc(hidden)]
    pub fn unread(&self, end: Position) -> u64 {
        self.unread_before(end.max(self.attempted_to))
    }

    /// Returns the number of events between its position and `end`.
    #[doc(hidden)]
    pub fn unread_before(&self, end: Position) -> u64 {
        // The first event has the position 1.
        end.number().saturating_sub(self.position.number().max(1))
    }

    /// Returns whether everything was delivered.
    pub fn is_flushed(&self) -> bool {
        self.waiting() == 0 && self.unsaved.is_none()
    }

    /// Returns whether everything is saved.
    pub fn is_saved(&self) -> bool {
        self.saving.is_none() && self.letters.is_empty() && self.durable == Some(self.cursor())
    }
}

#[cfg(test)]
mod tests;
