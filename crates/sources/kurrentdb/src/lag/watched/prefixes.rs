//! Checks whether the prefixes of a consumer match any event that it has passed. A consumer that works needs that at most once.

use std::time::Duration;

use tokio::time::Instant;

use super::Watched;
use crate::grpc::Record;
use crate::lag::lookup::Lookup;
use crate::lag::{Consumer, LagSettings};

/// The time after which prefixes without a match are checked again.
const RECHECK: Duration = Duration::from_mins(10);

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
        let is_due = |now: &u64| self.prefixes_at.is_none_or(|(last, at)| last != *now && at.elapsed() >= RECHECK);
        let Some(checkpoint) = self.valid_checkpoint().filter(|now| is_needed && is_due(now)) else { return false };
        self.prefixes_at = Some((checkpoint, Instant::now()));
        let matches = |(_, event): &(u64, Record)| settings.is_work(consumer, event);
        self.search.has_matched = lookup.at(consumer, checkpoint).await.is_ok_and(|events| events.iter().any(matches))
            || lookup.before(consumer, checkpoint).await.is_ok_and(|events| events.iter().any(matches));
        true
    }
}
