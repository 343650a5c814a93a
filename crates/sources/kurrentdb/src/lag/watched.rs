//! The state of one consumer between the rounds.

mod assess;
mod review;

use tidegate_detect::internal::LagNote;
use tidegate_detect::{Lag, LagReading};
use tidegate_event::internal::{Shortage, Supply};
use tokio::time::Instant;

use self::review::Review;
use super::Consumer;
use super::checkpoint::Store;
use super::failure::{Failure, StoreFailure};
use super::history::History;
use super::search::{End, Job, Search};
use super::session::Session;
use super::stores::Fetched;
use super::trend::Trend;
use crate::source::Inner;

pub(super) struct Watched {
    pub(super) search: Search,
    turn: u64,
    history: History,
    trend: Trend,
    review: Review,
    pub(super) result: Result<End, Failure>,
    /// Whether there is a position to search from in this round.
    is_ready: bool,
    /// Why that position is only the last known one.
    pub(super) stale: Option<StoreFailure>,
    /// When its checkpoint was read.
    read_at: Instant,
    /// When the search has last reached a waiting event or the end.
    completed_at: Instant,
    pub(super) lag: Lag,
    note: Option<LagNote>,
}

impl Watched {
    pub(super) fn new(search: Search) -> Self {
        Self {
            search,
            turn: 0,
            history: History::default(),
            trend: Trend::default(),
            review: Review::default(),
            result: Err(Failure::Waiting),
            is_ready: false,
            stale: None,
            read_at: Instant::now(),
            completed_at: Instant::now(),
            lag: Lag::Unreadable,
            note: None,
        }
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
                self.review.add_checkpoint(checkpoint);
            }
            Err(Failure::Checkpoint(failure)) if !matches!(failure, StoreFailure::Rejected(_)) => {
                self.stale = Some(failure);
                // Without any known position, only new events count.
                if search.checkpoint.is_none() && !search.is_assumed {
                    let end = session.last_position(&consumer.stream).await?;
                    search.is_assumed = true;
                    search.move_to(end);
                }
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Returns the job of searching the events after the checkpoint.
    pub(super) fn job<'a>(&'a mut self, consumer: &'a Consumer) -> Option<Job<'a>> {
        self.is_ready.then_some(Job {
            consumer,
            search: &mut self.search,
            turn: &mut self.turn,
            result: &mut self.result,
        })
    }

    pub(super) fn reading(&self, consumer: &Consumer) -> LagReading {
        let mut reading =
            LagReading::new(consumer.name.clone(), consumer.stream.clone(), consumer.max_lag, self.lag.clone());
        reading.note.clone_from(&self.note);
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
            _ if self.note == Some(LagNote::Unmatched) && self.review.has_checked_prefixes() => Shortage::Partial
                .because(
                    &format!("no event has matched the prefixes of consumer {name} yet"),
                    "compare them with the event that `tidegate check --probe` shows; letter case matters",
                ),
            _ => Supply::Available,
        }
    }
}
