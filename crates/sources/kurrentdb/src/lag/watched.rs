//! The state of one consumer between the rounds.

use std::time::Duration;

use tidegate_detect::Lag;
use tidegate_event::internal::{Shortage, Supply};
use tokio::time::Instant;

use super::Consumer;
use super::checkpoint::Store;
use super::failure::Failure;
use super::history::History;
use super::search::{End, Job, Search};
use super::session::Session;
use super::stores::Fetched;
use super::trend::{Point, Trend};
use crate::grpc::{Read, ReadError};
use crate::source::Inner;

pub(super) struct Watched {
    pub(super) search: Search,
    turn: u64,
    history: History,
    trend: Trend,
    pub(super) result: Result<End, Failure>,
    /// When its checkpoint was read.
    read_at: Instant,
    pub(super) lag: Lag,
    has_warned: bool,
}

impl Watched {
    pub(super) fn new(search: Search) -> Self {
        Self {
            search,
            turn: 0,
            history: History::default(),
            trend: Trend::default(),
            result: Err(Failure::Waiting),
            read_at: Instant::now(),
            lag: Lag::Unreadable,
            has_warned: false,
        }
    }

    /// Updates the checkpoint. Returns the job of searching the events after it.
    pub(super) async fn start<'a>(
        &'a mut self,
        consumer: &'a Consumer,
        store: &Store,
        fetched: Option<Fetched>,
        session: &Session<'_>,
    ) -> Option<Job<'a>> {
        let (checkpoint, read_at) = match store {
            Store::Stream(checkpoint) => {
                let is_suspect =
                    matches!(self.lag, Lag::Behind { age, done_in: None, .. } if age > consumer.max_lag / 2);
                let connection = if is_suspect { session.leader().await } else { &session.main };
                (checkpoint.read(connection).await, Instant::now())
            }
            Store::External(_) if fetched.is_none() && self.result.is_err() => return None,
            Store::External(_) if fetched.is_none() && self.search.is_assumed => (Ok(Some(0)), self.read_at),
            Store::External(_) => fetched.unwrap_or((Ok(self.search.checkpoint), self.read_at)),
        };
        self.read_at = read_at;
        let checkpoint = match checkpoint {
            Ok(Some(0)) if consumer.checkpoint.is_metric() => self.replace_zero(consumer, session).await,
            other => other.inspect(|_| self.search.is_assumed = false),
        };
        self.search.move_to(checkpoint.map_err(|failure| self.result = Err(failure)).ok()?);
        Some(Job { consumer, search: &mut self.search, turn: &mut self.turn, result: &mut self.result })
    }

    /// Returns the position for a gauge of 0, which lasts from a restart of the consumer until its next event.
    /// Without an earlier position, only new events count.
    async fn replace_zero(&mut self, consumer: &Consumer, session: &Session<'_>) -> Result<Option<u64>, Failure> {
        if self.search.checkpoint.is_some() {
            return Ok(self.search.checkpoint);
        }
        let read = if consumer.reads_all() { Read::LastOfAll } else { Read::Last(&consumer.stream) };
        let last = async { session.main.read(&read).await?.single().await };
        let last = last.await.map_err(|error| Failure::read(&consumer.stream, error))?;
        self.search.is_assumed = last.is_some();
        Ok(last.map(|event| if consumer.reads_all() { event.position.commit } else { event.revision }))
    }

    pub(super) fn assess(&mut self, consumer: &Consumer, inner: &Inner, started: Instant) -> Lag {
        let end = match self.result {
            Ok(end) => end,
            Err(Failure::Outage) => return Lag::Outage,
            Err(Failure::NoStream(_) | Failure::Read(_, ReadError::InvalidPosition)) if self.search.was_valid => {
                return self.search.checkpoint.map_or(Lag::Unreadable, |checkpoint| Lag::Lost { checkpoint });
            }
            Err(_) => return Lag::Unreadable,
        };
        self.search.was_valid |= self.search.checkpoint > Some(0);
        let since = |instant: Instant| instant.elapsed().as_secs_f64() * inner.gossip.intervals.pace;
        let now = since(started);
        let Search { checkpoint, scanned, ref found, .. } = self.search;
        let scanned = scanned.map(|scanned| scanned.commit);
        if let Some(position) = end.position {
            self.history.add_end(now, position, found.as_ref().map_or(scanned, |event| event.position.checked_sub(1)));
        }
        let from_checkpoint = |position: u64| position.saturating_sub(checkpoint.unwrap_or_default());
        let backlog = end.position.map(from_checkpoint);
        if end.is_exceeded {
            return Lag::Ahead { checkpoint: checkpoint.unwrap_or_default(), end: end.position.unwrap_or_default() };
        }
        let Some(event) = found else {
            if end.position.is_some() && scanned >= end.position {
                self.trend = Trend::default();
                return if self.search.is_assumed { Lag::Unreadable } else { Lag::None };
            }
            let percent = scanned.map_or(0, from_checkpoint).saturating_mul(100) / backlog.unwrap_or(u64::MAX).max(1);
            return Lag::Scanning { percent: percent.try_into().unwrap_or_default() };
        };
        let reported = end.date.unwrap_or_else(|| inner.client.clock.system_time()) - event.appended;
        let in_stream = self.history.plausible_age(event.position, reported.as_seconds_f64(), now);
        // A system projection links each event at once. An application can link old events at any time.
        let linked_after = (event.appended - event.created).as_seconds_f64().max(0.0);
        let until_linked = if consumer.stream.starts_with('$') { linked_after } else { 0.0 };
        // The checkpoint from a slow store is old, and the consumer may have handled the event since.
        let lag = (in_stream + until_linked - since(self.read_at)).max(0.0);
        Lag::Behind {
            checkpoint,
            event: event.address.clone(),
            age: Duration::try_from_secs_f64(lag.round()).unwrap_or_default(),
            done_in: self.trend.estimate(Point { at: now, checkpoint, lag, backlog }, consumer.max_lag.as_secs_f64()),
        }
    }

    pub(super) fn supply(&self, consumer: &Consumer, inner: &Inner) -> Supply {
        let name = &consumer.name;
        match (&self.result, &self.lag) {
            (_, Lag::Lost { .. }) => Supply::Available,
            (Err(failure), _) => failure.supply(name, inner.client.credentials.as_ref()),
            (_, Lag::Scanning { percent }) => {
                Shortage::Interrupted.because(&format!("the log scan for consumer {name} is at {percent} %"), "")
            }
            (_, Lag::Unreadable) => Shortage::Interrupted
                .because(&format!("the checkpoint metric of consumer {name} is 0, so only new events are checked"), ""),
            _ => Supply::Available,
        }
    }

    /// Logs a setting that does not work. No issue opens for a consumer that was never watched.
    pub(super) fn warn_once(&mut self, supply: &Supply, inner: &Inner) {
        let is_own = !matches!(self.result, Err(Failure::Read(_, ReadError::Node(_))));
        if let Some(lack) =
            supply.lack().filter(|lack| is_own && lack.shortage == Shortage::Missing && !self.has_warned)
        {
            tracing::warn!(resource = %inner.cluster, reason = %lack.reason, fix = %lack.fix, "a consumer is not watched");
            self.has_warned = true;
        }
        self.has_warned &= self.result.is_err();
    }
}
