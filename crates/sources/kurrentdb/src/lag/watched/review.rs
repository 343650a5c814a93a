//! Learns from the events that a consumer has passed: whether its prefixes match, and which types it ignores.
//!
//! These reads are rare. A consumer that works needs them at most once.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use tidegate_detect::Lag;
use tokio::time::Instant;

use super::Watched;
use crate::grpc::{ReadError, Record};
use crate::lag::checkpoint::Store;
use crate::lag::lookup::Lookup;
use crate::lag::{Consumer, LagSettings};

/// The number of remembered checkpoints, and how many of them one review reads separately.
const CHECKPOINTS: usize = 64;
const SAMPLES: usize = 8;
/// The time after which prefixes without a match are checked again.
const RECHECK: Duration = Duration::from_mins(10);

#[derive(Default)]
pub(super) struct Review {
    /// The last checkpoints whose event types are unknown, the latest first.
    checkpoints: VecDeque<u64>,
    /// The checkpoint at the last review of the types.
    types_at: Option<u64>,
    /// The checkpoint and the time of the last check of the prefixes.
    prefixes_at: Option<(u64, Instant)>,
}

impl Review {
    pub(super) fn add_checkpoint(&mut self, checkpoint: Option<u64>) {
        if let Some(new) = checkpoint.filter(|new| self.checkpoints.front() != Some(new)) {
            // Positions from before a restore may be invalid.
            self.checkpoints.retain(|earlier| *earlier < new);
            self.checkpoints.push_front(new);
            self.checkpoints.truncate(CHECKPOINTS);
        }
    }

    pub(super) fn has_checked_prefixes(&self) -> bool {
        self.prefixes_at.is_some()
    }
}

impl Watched {
    /// Returns the consumer's own checkpoint, if the last search from it has worked.
    pub(in crate::lag) fn valid_checkpoint(&self) -> Option<u64> {
        let is_valid = self.result.as_ref().is_ok_and(|end| !end.is_exceeded);
        self.search.checkpoint.filter(|_| is_valid && self.search.has_saved && !self.search.is_assumed)
    }

    /// Searches the passed events for a match, unless there has been one. Returns whether it has read any.
    pub(in crate::lag) async fn check_prefixes(
        &mut self,
        consumer: &Consumer,
        settings: &LagSettings,
        lookup: &mut Lookup<'_>,
    ) -> bool {
        let is_needed = consumer.selection.has_prefixes() && !self.search.has_matched;
        let is_due =
            |now: &u64| self.review.prefixes_at.is_none_or(|(last, at)| last != *now && at.elapsed() >= RECHECK);
        let Some(checkpoint) = self.valid_checkpoint().filter(|now| is_needed && is_due(now)) else { return false };
        self.review.prefixes_at = Some((checkpoint, Instant::now()));
        let matches = |(_, event): &(u64, Record)| settings.is_work(consumer, event);
        self.search.has_matched = lookup.at(consumer, checkpoint).await.is_ok_and(|events| events.iter().any(matches))
            || lookup.before(consumer, checkpoint).await.is_ok_and(|events| events.iter().any(matches));
        true
    }

    /// Lets the search skip the ignored types, if the consumer is about to count as stopped. `step`: the time since the last round.
    pub(in crate::lag) async fn review_types(
        &mut self,
        (consumer, store): &(Consumer, Store),
        settings: &LagSettings,
        lookup: &mut Lookup<'_>,
        step: Duration,
    ) {
        let Lag::Behind { checkpoint: Some(checkpoint), age, .. } = self.lag else { return };
        let is_suspect = self.valid_checkpoint() == Some(checkpoint) && age + step > consumer.max_lag / 2;
        if !is_suspect || consumer.selection.types.is_some() {
            return;
        }
        if self.review.types_at == Some(checkpoint)
            || self.learn(checkpoint, consumer, store, settings, lookup).await.is_ok()
        {
            self.review.types_at = Some(checkpoint);
            self.search.skip_ignored();
        }
    }

    /// Reads until the type of the waiting event is known to be handled, or there is no more evidence.
    async fn learn(
        &mut self,
        checkpoint: u64,
        consumer: &Consumer,
        store: &Store,
        settings: &LagSettings,
        lookup: &mut Lookup<'_>,
    ) -> Result<(), ReadError> {
        let types = &mut self.search.types;
        let waiting = self.search.found.as_ref().map(|event| &event.event_type);
        let Some(waiting) = waiting.filter(|name| !types.is_handled(name)) else { return Ok(()) };
        if let Some((_, event)) = lookup.at(consumer, checkpoint).await?.first() {
            types.add_stop(&event.event_type);
        }
        if types.is_handled(waiting) {
            return Ok(());
        }
        let earlier = lookup.before(consumer, checkpoint).await?;
        let mut stops: BTreeSet<u64> =
            self.review.checkpoints.drain(..).filter(|stop| (1..checkpoint).contains(stop)).collect();
        if let Store::Stream(saved) = store {
            stops.extend(earlier.iter().filter_map(|(_, event)| saved.position_in(event)));
        }
        for (position, event) in earlier.iter() {
            match (stops.remove(position), settings.is_work(consumer, event)) {
                (true, true) => types.add_stop(&event.event_type),
                (false, true) => types.add_pass(&event.event_type),
                (_, false) => {}
            }
        }
        for stop in stops.into_iter().rev().take(SAMPLES) {
            if types.is_ignored(waiting)
                && let Some((_, event)) = lookup.at(consumer, stop).await?.first()
            {
                types.add_stop(&event.event_type);
            }
        }
        Ok(())
    }
}
