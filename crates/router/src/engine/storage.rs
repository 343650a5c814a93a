//! The writes to the state and to the bulk log, and everything that waits for them.

mod changes;
mod lines;
mod log_issues;
mod outage;
mod pace;
mod requests;
pub(super) mod store_issue;
mod writer;

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures_util::FutureExt;
use tidegate_delivery::{INTEGRATION_SPACES, Unsaved, end_of};
use tidegate_event::Name;
use tidegate_source::Ack;
use tidegate_store::{Change, EventBatch, LogReader, Mark, Position};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::changes::Changes;
pub(super) use self::lines::Lines;
use self::log_issues::LogIssues;
use self::pace::Pace;
pub(super) use self::pace::{MAX_WAIT, Paced};
pub(super) use self::requests::{ACKNOWLEDGEMENT_STAYS, ISSUES_STAY, MUTES_STAY, Reply, Requested};
use self::requests::{UnsavedRequests, not_saved};
pub(crate) use self::store_issue::StoreLocation;
pub(super) use self::store_issue::{Store, StoreFault};
use self::writer::{Batch, Writer, Written};
use super::effects::Effects;
use crate::handle::MuteChange;
use crate::intake_queue::IntakeQueue;
use crate::stores::Stores;
use crate::{Handle, RouterError};

/// How long a router that stops waits for a failing store.
pub(super) const LAST_SAVE: Duration = Duration::from_secs(5);
/// The time between two checks of a store without changes.
const STORE_CHECK: TimeDelta = TimeDelta::seconds(10);
/// How old the progress of the integrations may be in the bulk log: while that is filling up, and otherwise.
const READERS_AGE: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(1)];

pub(super) struct Storage {
    stores: Stores,
    location: StoreLocation,
    state: Writer<Changes>,
    bulk: Writer<Lines>,
    requests: UnsavedRequests,
    pace: Pace,
    log_issues: LogIssues,
    /// The number of the save with the last issue event that a log line has caused.
    last_log_event: u64,
    /// The most bytes in memory while a store fails.
    reserve: usize,
    intake_queue: IntakeQueue,
    drops_lines: bool,
    /// The error of the state during an outage, for the handle.
    outage: watch::Sender<Option<String>>,
    unsaved: Unsaved,
    /// Since when all stores work, while their issue is open.
    pub(super) well_since: Option<DateTime<Utc>>,
    /// The time of the last save without changes.
    checked_at: DateTime<Utc>,
    /// The end of the bulk log after the last write.
    written_to: Position,
    /// The numbers of logs and metrics that it has taken and written since the start.
    taken_lines: u64,
    written_lines: u64,
    /// The events before it were deleted from the bulk log.
    deleted_before: Position,
    deletions: JoinSet<()>,
    /// When the bulk log last got its readers, and the version of the integrations then.
    readers: Option<(Instant, u64)>,
}

/// The progress of the saves.
#[derive(Clone, Copy)]
pub(super) struct Saves {
    /// The number of the last save that is durable.
    pub(super) durable: u64,
    /// The number of the last save that may be durable.
    pub(super) maybe_durable: u64,
    /// The number of the next save.
    pub(super) next: u64,
    /// The events that are sent without their save.
    pub(super) unsaved: Unsaved,
}

/// The progress of the bulk log since the start.
#[derive(Clone, Copy)]
pub(super) struct LineCounts {
    /// The number of logs and metrics that were passed to the storage.
    pub(super) taken: u64,
    /// The number of those that are durable.
    pub(super) written: u64,
    /// The end of the bulk log after them.
    pub(super) end: Position,
}

/// The end of a write.
pub(super) enum Ended {
    Save(Written),
    Append(Written),
}

/// The result of a write.
pub(super) enum Settled {
    Saved,
    NotSaved,
    /// With the positions of the sources and the lines that are durable now; none after a failure.
    Appended(Vec<Mark>, Vec<EventBatch>),
}

impl Storage {
    pub(super) fn new(
        stores: Stores,
        location: StoreLocation,
        is_shared: bool,
        reserve: usize,
        handle: &Handle,
    ) -> Self {
        Self {
            stores,
            location,
            state: Writer::new(if is_shared { Store::SharedState } else { Store::State }),
            bulk: Writer::new(Store::Bulk),
            requests: UnsavedRequests::default(),
            pace: Pace::default(),
            log_issues: LogIssues::default(),
            last_log_event: 0,
            reserve,
            intake_queue: handle.intake_queue.clone(),
            drops_lines: false,
            outage: handle.outage.clone(),
            unsaved: Unsaved::Wait,
            well_since: None,
            checked_at: DateTime::UNIX_EPOCH,
            written_to: Position::START,
            taken_lines: 0,
            written_lines: 0,
            deleted_before: Position::START,
            deletions: JoinSet::new(),
            readers: None,
        }
    }

    pub(super) fn location(&self) -> &StoreLocation {
        &self.location
    }

    pub(super) fn saves(&self) -> Saves {
        let state = &self.state;
        Saves {
            durable: state.durable(),
            maybe_durable: state.maybe_durable(),
            next: state.number(),
            unsaved: self.unsaved,
        }
    }

    /// Adds changes that something waits for to the next save.
    pub(super) fn add(&mut self, changes: impl IntoIterator<Item = Change>) {
        self.state.next().add(changes);
    }

    /// Adds changes that can wait for others to the next save.
    pub(super) fn add_later(&mut self, changes: impl IntoIterator<Item = Change>) {
        self.state.next().add_later(changes);
    }

    pub(super) fn request_save(&mut self) {
        self.state.next().request();
    }

    /// Starts the next writes at once if there is anything to write, because no more will come.
    pub(super) fn flush(&mut self) {
        self.bulk.next().hurry();
        if self.state.next().due().is_some() {
            self.request_save();
        }
    }

    /// Returns the changes of the records of an integration that are not saved yet, the oldest first.
    pub(super) fn unsaved_changes(&self, integration: &str) -> Vec<Change> {
        let prefix = format!("{integration}/");
        let is_own = |change: &&Change| change.key.starts_with(&prefix) && INTEGRATION_SPACES.contains(&change.space);
        self.state.unsaved().flat_map(Changes::iter).filter(is_own).cloned().collect()
    }

    /// Returns whether there is memory for more changes of issues. Otherwise all sources wait until some are saved.
    pub(super) fn has_room(&self) -> bool {
        self.state.bytes() < self.reserve
    }

    pub(super) fn is_saved(&self) -> bool {
        self.state.is_done()
    }

    /// Returns the end of the bulk log after the last write.
    pub(super) fn written_to(&self) -> Position {
        self.written_to
    }

    pub(super) fn line_counts(&self) -> LineCounts {
        LineCounts { taken: self.taken_lines, written: self.written_lines, end: self.written_to }
    }

    pub(super) fn has_unwritten_lines(&self) -> bool {
        !self.bulk.is_done() || self.state.unsaved().flat_map(Changes::all_lines).any(|lines| lines.due().is_some())
    }

    /// Writes the lines of an input and completes its confirmations, once its changes and all earlier ones are durable.
    pub(super) fn add_lines(&mut self, mut lines: Lines) {
        lines.finish();
        self.taken_lines += lines.count();
        let is_for_logs = lines.acks.iter().chain(lines.paced.iter().map(|paced| &paced.ack)).any(Ack::is_for_logs);
        match self.state.last() {
            Some(changes) if is_for_logs => changes.log_lines.absorb(lines),
            Some(changes) => changes.lines.absorb(lines),
            None => self.pass_lines(lines),
        }
    }

    /// Completes a confirmation once all changes so far are durable.
    pub(super) fn confirm_after_save(&mut self, ack: Ack) {
        match self.state.last() {
            Some(changes) => changes.acks.push(ack),
            None => ack.complete(),
        }
    }

    /// Returns the size of the lines that are not durable.
    fn line_bytes(&self) -> usize {
        self.bulk.bytes() + self.state.unsaved().flat_map(Changes::all_lines).map(|lines| lines.bytes).sum::<usize>()
    }

    /// Returns whether lines that no source waits for are dropped, because a store fails and the reserve is full.
    /// Otherwise the sources would stop, and new issues would not be detected.
    pub(super) fn must_drop_lines(&mut self, reads: impl Iterator<Item = StoreFault>) -> bool {
        // A line keeps the room of its whole intake, which can be much larger.
        let is_full = self.line_bytes() >= self.reserve || self.intake_queue.is_filling();
        let must_drop = is_full && self.failure(reads).is_some();
        if must_drop && !self.drops_lines {
            tracing::warn!("logs and metrics are dropped until the store works again");
        }
        self.drops_lines = must_drop;
        must_drop
    }

    /// Passes the readers to the bulk log before a write, which may take it beyond its limit.
    fn update_readers(&mut self, version: u64, readers: impl FnOnce() -> Vec<LogReader>) {
        let ([filling, usual], bulk) = (READERS_AGE, &self.stores.bulk);
        let is_old = |age: Duration| age >= usual || (age >= filling && bulk.is_filling());
        if self.readers.is_none_or(|(at, known)| known != version || is_old(at.elapsed())) {
            self.readers = Some((Instant::now(), version));
            bulk.set_readers(readers());
        }
    }

    /// Starts the next save. `collect` adds the last changes to the save with this number.
    pub(super) fn write_state(&mut self, collect: impl FnOnce(u64, &mut Vec<Change>)) {
        let now = self.stores.clock.now();
        self.bypass_outage(now);
        if self.state.is_ready() {
            collect(self.state.number(), self.state.next().list());
            let state = Arc::clone(&self.stores.state);
            self.state.start(now, |changes| {
                let changes = changes.share();
                async move { state.save(&changes).await.map(|()| Position::START) }.boxed()
            });
        }
    }

    /// Starts the next write to the bulk log. `version` changes with the filters of its `readers`.
    pub(super) fn write_lines(&mut self, version: u64, readers: impl FnOnce() -> Vec<LogReader>) {
        if self.bulk.is_ready() {
            self.update_readers(version, readers);
            let (bulk, now) = (Arc::clone(&self.stores.bulk), self.stores.clock.now());
            let mark = self.stores.bulk_mark();
            self.bulk.start(now, |lines| {
                let marks = lines.marks.iter().cloned().chain([mark]).collect();
                let batches = lines.batches.clone();
                async move { bulk.append_batches(batches, marks).await }.boxed()
            });
        }
    }

    /// Returns when the next write can start.
    pub(super) fn ready_at(&self) -> Option<Instant> {
        self.state.ready_at().into_iter().chain(self.bulk.ready_at()).min()
    }

    /// Waits for the end of a write. Pass it to [`settle`](Self::settle). Cancel-safe.
    pub(super) async fn ended(&mut self) -> Ended {
        tokio::select! {
            biased;
            result = self.state.ended() => Ended::Save(result),
            result = self.bulk.ended() => Ended::Append(result),
        }
    }

    pub(super) fn settle(&mut self, ended: Ended) -> Settled {
        match ended {
            Ended::Save(result) => {
                let Some((changes, _)) = self.state.settle(result) else { return Settled::NotSaved };
                self.unsaved = Unsaved::Wait;
                changes.acks.into_iter().for_each(Ack::complete);
                let lines = Lines::of_mark(self.log_issues.forget_saved(self.state.durable()));
                self.pass_lines(lines);
                self.pass_lines(changes.lines);
                self.pass_lines(changes.log_lines);
                Settled::Saved
            }
            Ended::Append(result) => {
                let (mut lines, end) = self.bulk.settle(result).unwrap_or_default();
                let marks = std::mem::take(&mut lines.marks);
                self.written_to = self.written_to.max(end);
                self.written_lines += lines.count();
                let batches = std::mem::take(&mut lines.batches);
                self.complete(lines, end);
                Settled::Appended(marks, batches)
            }
        }
    }

    /// Passes lines on to the bulk log. Without any, completes the confirmations.
    fn pass_lines(&mut self, lines: Lines) {
        if lines.due().is_some() {
            self.bulk.next().absorb(lines);
        } else {
            self.complete(lines, Position::START);
        }
    }

    /// Completes the confirmations of durable lines. `end`: the end of the bulk log after them.
    fn complete(&mut self, lines: Lines, end: Position) {
        lines.acks.into_iter().for_each(Ack::complete);
        if !lines.paced.is_empty() {
            self.pace.hold(lines.paced, end, self.stores.clock.now());
        }
    }

    /// Completes the confirmations that need not wait for the integrations any more. `read_to` returns the position of an
    /// integration, or `None` if it is unavailable.
    pub(super) fn complete_paced(&mut self, now: DateTime<Utc>, read_to: impl Fn(&Name) -> Option<Position>) {
        if !self.pace.is_empty() {
            self.pace.complete(self.stores.bulk.is_filling(), now, read_to);
        }
    }

    pub(super) fn is_state_failing(&self) -> bool {
        self.state.fault().is_some_and(|fault| fault.is_failure(self.stores.clock.now()))
    }

    /// Checks that the state is not failing. `consequence` is a part of the error message.
    pub(super) fn check_state(&self, consequence: &str) -> Result<(), RouterError> {
        let failure = self.state.fault().filter(|fault| fault.is_failure(self.stores.clock.now()));
        failure.map_or(Ok(()), |fault| Err(not_saved(consequence, &fault.why)))
    }

    /// Keeps a request until the end of the next save.
    pub(super) fn await_save(&mut self, change: Requested, reply: Reply) {
        self.request_save();
        self.requests.add(change, self.state.number(), reply);
    }

    pub(super) fn unsaved_mute_changes(&self) -> impl Iterator<Item = &MuteChange> {
        self.requests.mute_changes()
    }

    /// Returns whether a change of this mute waits for its save.
    pub(super) fn is_mute_changing(&self, id: &Name) -> bool {
        self.unsaved_mute_changes().any(|change| change.id() == id)
    }

    /// Removes the oldest request if it is durable.
    pub(super) fn pop_saved_request(&mut self) -> Option<(Requested, Reply)> {
        self.requests.pop_saved(self.state.durable())
    }

    /// Refuses the waiting requests if the state has failed or takes too long. Returns their changes, the latest first.
    pub(super) fn refuse_requests(&mut self) -> Vec<Requested> {
        self.state.fault().map(|fault| self.requests.refuse(&fault)).unwrap_or_default()
    }

    /// Returns the oldest error of a store that is more than a slow call. `reads`: the errors of the integrations' reads.
    pub(super) fn failure(&self, reads: impl Iterator<Item = StoreFault>) -> Option<StoreFault> {
        self.faults(reads).into_iter().find(|fault| fault.is_failure(self.stores.clock.now()))
    }

    /// Returns the errors of the stores, the oldest first.
    fn faults(&self, reads: impl Iterator<Item = StoreFault>) -> Vec<StoreFault> {
        let mut faults: Vec<StoreFault> =
            self.state.fault().into_iter().chain(self.bulk.fault()).chain(reads).collect();
        faults.sort_by_key(|fault| fault.since);
        faults
    }

    /// Opens and closes the issue for a failing store. If issues cannot be saved for long, they are sent without that.
    pub(super) fn check(
        &mut self,
        reads: impl Iterator<Item = StoreFault>,
        has_issue: bool,
        now: DateTime<Utc>,
    ) -> Effects {
        if self.state.fault().is_some_and(|fault| fault.has_lasted(now)) {
            self.unsaved = Unsaved::SendNewIssues;
        }
        let condition =
            store_issue::condition(self.faults(reads), &self.location, has_issue, &mut self.well_since, now);
        Effects::of_reports(condition.map(|condition| (store_issue::key(), condition)))
    }

    /// Counts the time of slow calls from `now`, because the process has been frozen since `frozen_at`.
    pub(super) fn restart_timers(&mut self, frozen_at: DateTime<Utc>, now: DateTime<Utc>) {
        if self.unsaved == Unsaved::Wait {
            self.state.restart_call_timer(now);
        }
        if self.bulk.fault().is_some_and(|fault| !fault.has_lasted(frozen_at)) {
            self.bulk.restart_call_timer(now);
        }
    }

    /// Keeps only the last change of each record while the state fails, to make room.
    pub(super) fn merge_unsaved(&mut self, now: DateTime<Utc>) {
        if self.state.fault().is_some_and(|fault| fault.is_failure(now)) {
            self.state.next().merge();
        }
    }

    /// Requests a save without changes from time to time. Otherwise, a deleted state folder would go unnoticed.
    pub(super) fn probe_state(&mut self, now: DateTime<Utc>) {
        if self.state.is_done() && (now - self.checked_at).abs() >= STORE_CHECK {
            self.checked_at = now;
            self.request_save();
        }
    }

    /// Lets the bulk log delete the events before the position that every integration has `delivered`.
    pub(super) fn delete_lines(&mut self, delivered: Option<Position>) {
        let Some(position) = delivered.filter(|position| *position > self.deleted_before) else { return };
        self.deleted_before = position;
        let bulk = Arc::clone(&self.stores.bulk);
        while self.deletions.try_join_next().is_some() {}
        self.deletions.spawn(async move {
            if let Err(error) = bulk.release(position).await {
                tracing::warn!(error = &error as &dyn std::error::Error, "cannot delete old logs and metrics");
            }
        });
    }

    pub(super) fn bulk_bytes(&self) -> Option<u64> {
        self.stores.bulk.size_bytes()
    }

    /// Begins the stop. Returns whether issues are being sent unsaved, so that the issue for the store must close now.
    pub(super) fn begin_stop(&mut self) -> bool {
        self.pace.complete_all();
        let sends_unsaved = self.unsaved != Unsaved::Wait;
        if sends_unsaved {
            self.unsaved = Unsaved::SendLastWord;
        }
        sends_unsaved
    }

    /// Returns the end of the bulk log; `None` if that fails or takes long.
    pub(super) async fn end_of_bulk(&mut self) -> Option<Position> {
        tokio::time::timeout(LAST_SAVE, end_of(&*self.stores.bulk)).await.ok()?.ok()
    }

    pub(super) async fn shut_down(&mut self) {
        self.deletions.shutdown().await;
    }
}
