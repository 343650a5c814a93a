//! The state of one consumer between the rounds.

mod assess;
mod prefixes;

use tidegate_detect::internal::LagNote;
use tidegate_detect::{Lag, LagReading};
use tidegate_event::internal::{Shortage, Supply};
use tokio::time::Instant;

use super::Consumer;
use super::checkpoint::Store;
use super::failure::{Failure, StoreFailure};
use super::history::History;
use super::search::{End, Job, Search};
use super::session::Session;
use super::stores::Fetched;
use super::trend::Trend;
use crate::grpc::ReadError;
use crate::source::Inner;

pub(super) struct Watched {
    pub(super) search: Search,
    /// The search for an event after the first failed read of the checkpoint, while the reads fail.
    since_failure: Option<Box<Search>>,
    turn: u64,
    history: History,
    trend: Trend,
    /// The checkpoint and the time of the last check of the prefixes.
    prefixes_at: Option<(u64, Instant)>,
    /// The turn and the result of the search since the first failed read.
    failure_job: (u64, Result<End, Failure>),
    pub(super) result: Result<End, Failure>,
    /// Whether there is a position to search from in this round.
    is_ready: bool,
    /// Why that position is only the last known one.
    pub(super) stale: Option<StoreFailure>,
    /// When its checkpoint was read.
    read_at: Instant,
    pub(super) lag: Lag,
    note: Option<LagNote>,
}

impl Watched {
    pub(super) fn new(mut search: Search) -> Self {
        Self {
            since_failure: search.since_failure.take(),
            search,
            turn: 0,
            history: History::default(),
            trend: Trend::default(),
            prefixes_at: None,
            failure_job: (0, Err(Failure::Waiting)),
            result: Err(Failure::Waiting),
            is_ready: false,
            stale: None,
            read_at: Instant::now(),
            lag: Lag::Unreadable,
            note: None,
        }
    }

    /// Returns the part that must survive a restart.
    pub(super) fn to_saved(&self, consumer: &Consumer, store: &Store) -> Search {
        let mut saved = self.search.to_saved(consumer, store);
        saved.since_failure.clone_from(&self.since_failure);
        saved
    }

    /// Updates the checkpoint. `fetched` is `None` while an external store has not responded.
    pub(super) async fn read_checkpoint(
        &mut self,
        consumer: &Consumer,
        store: &Store,
        fetched: Option<Fetched>,
        session: &Session<'_>,
    ) {
        let (checkpoint, read_at) = match (store, fetched) {
            (Store::Stream(checkpoint), _) => {
                let is_suspect = self.note != Some(LagNote::CatchingUp)
                    && matches!(self.lag, Lag::Behind { age, done_in: None, .. } if age > consumer.max_lag / 2);
                let connection = if is_suspect { session.leader().await } else { &session.main };
                (checkpoint.read(connection).await, Instant::now())
            }
            (Store::External(_), Some(fetched)) => fetched,
            (Store::External(_), None) => {
                self.is_ready = self.result.is_ok();
                return;
            }
        };
        self.read_at = read_at;
        self.stale = None;
        self.is_ready = true;
        if let Err(failure) = self.apply(checkpoint, consumer, session).await {
            self.result = Err(failure);
            self.is_ready = false;
        }
    }

    async fn apply(
        &mut self,
        checkpoint: Result<Option<u64>, Failure>,
        consumer: &Consumer,
        session: &Session<'_>,
    ) -> Result<(), Failure> {
        let search = &mut self.search;
        match checkpoint {
            Ok(checkpoint) => {
                search.move_to(checkpoint);
                search.is_assumed = false;
                // Emmett saves 0 before its first event.
                search.has_saved |= checkpoint > consumer.reads_all().then_some(0);
                self.since_failure = None;
            }
            Err(Failure::Checkpoint(failure)) if !matches!(failure, StoreFailure::Rejected(_)) => {
                self.stale = Some(failure);
                let lacks_position = search.checkpoint.is_none() && !search.is_assumed;
                // A restore can remove the position of the first failure.
                let last_result = std::mem::replace(&mut self.failure_job.1, Err(Failure::Waiting));
                let is_lost = matches!(
                    last_result,
                    Ok(End { is_exceeded: true, .. }) | Err(Failure::Read(_, ReadError::InvalidPosition))
                );
                if self.since_failure.is_none() || lacks_position || is_lost {
                    let end = session.last_position(&consumer.stream).await?;
                    self.since_failure.insert(Box::default()).move_to(end);
                    // Without any known position, only new events count.
                    if lacks_position {
                        search.is_assumed = true;
                        search.move_to(end);
                    }
                }
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Returns the search after the checkpoint, and that since the first failed read until it has found an event.
    pub(super) fn jobs<'a>(&'a mut self, consumer: &'a Consumer) -> impl Iterator<Item = Job<'a>> {
        let (turn, result) = &mut self.failure_job;
        let second = self.since_failure.as_mut().filter(|search| search.events == 0);
        let second = second.map(|search| Job { consumer, search, turn, result });
        let first = Job { consumer, search: &mut self.search, turn: &mut self.turn, result: &mut self.result };
        self.is_ready.then(|| second.into_iter().chain([first])).into_iter().flatten()
    }

    pub(super) fn reading(&self, consumer: &Consumer) -> LagReading {
        let mut reading =
            LagReading::new(consumer.name.clone(), consumer.stream.clone(), consumer.max_lag, self.lag.clone());
        reading.note.clone_from(&self.note);
        reading.event_type =
            self.search.found.as_ref().map(|event| event.event_type.clone()).filter(|name| !name.is_empty());
        reading
    }

    pub(super) fn supply(&self, consumer: &Consumer, inner: &Inner) -> Supply {
        let name = &consumer.name;
        match (&self.result, &self.stale, &self.lag) {
            (.., Lag::Lost { .. }) => Supply::Available,
            (Err(failure), ..) => failure.supply(name, inner.client.credentials.as_ref()),
            (_, Some(failure), _) => failure.supply(name),
            (.., Lag::Scanning { percent }) => {
                Shortage::Interrupted.because(&format!("the log scan for consumer {name} is at {percent} %"), "")
            }
            _ if self.note == Some(LagNote::Unmatched) && self.prefixes_at.is_some() => Shortage::Partial.because(
                &format!("no event has matched the prefixes of consumer {name} yet"),
                "compare them with the event that `tidegate check --probe` shows; letter case matters",
            ),
            _ => Supply::Available,
        }
    }
}
