//! The totals of the closed issues, for each day and kind. They are kept longer than the issues.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, text};
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::error::store_error;
use crate::saved::record::Record;
use crate::{Recap, Records, RouterError};

/// The start of the keys, which continue with the day in UTC and the kind.
const REVIEW: &str = "review/";
/// The most kinds of one day. Further ones share a record without a kind.
const MAX_KINDS: usize = 200;
/// The most characters of a kind, so that the key fits.
const LONGEST_KIND: usize = 200;

/// The totals of some closed episodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Totals {
    /// The number of episodes.
    pub count: u64,
    /// The number of those that someone was notified of.
    pub notified: u64,
    /// The number of those that were acknowledged.
    pub acknowledged: u64,
    seconds: u64,
    longest_seconds: u64,
    seconds_to_acknowledge: u64,
}

impl Record for Totals {
    const SPACE: Space = Space::Snapshot;
}

impl Totals {
    /// How many days are kept.
    pub const DAYS: u16 = 90;

    fn of(closed: &IssueEvent, recap: &Recap) -> Self {
        let seconds_until =
            |at: DateTime<Utc>| u64::try_from((at - closed.opened_at).num_seconds()).unwrap_or_default();
        let seconds = u64::try_from(closed.duration().num_seconds()).unwrap_or_default();
        Self {
            count: 1,
            notified: recap.notified().next().is_some().into(),
            acknowledged: recap.acknowledged_at.is_some().into(),
            seconds,
            longest_seconds: seconds,
            seconds_to_acknowledge: recap.acknowledged_at.map_or(0, seconds_until),
        }
    }

    /// Adds other episodes.
    pub fn add(&mut self, other: &Self) {
        self.count = self.count.saturating_add(other.count);
        self.notified = self.notified.saturating_add(other.notified);
        self.acknowledged = self.acknowledged.saturating_add(other.acknowledged);
        self.seconds = self.seconds.saturating_add(other.seconds);
        self.longest_seconds = self.longest_seconds.max(other.longest_seconds);
        self.seconds_to_acknowledge = self.seconds_to_acknowledge.saturating_add(other.seconds_to_acknowledge);
    }

    /// Returns the mean duration.
    pub fn mean(&self) -> TimeDelta {
        span(self.seconds / self.count.max(1))
    }

    /// Returns the longest duration.
    pub fn longest(&self) -> TimeDelta {
        span(self.longest_seconds)
    }

    /// Returns the mean time until the first acknowledgement; `None` if none was acknowledged.
    pub fn mean_to_acknowledge(&self) -> Option<TimeDelta> {
        self.seconds_to_acknowledge.checked_div(self.acknowledged).map(span)
    }
}

/// Writes the records for [`Records::review`], and deletes old ones.
#[derive(Debug, Default)]
pub struct ReviewLog {
    /// By key, so the oldest is first.
    all: BTreeMap<String, Totals>,
    unsaved: BTreeSet<String>,
}

impl ReviewLog {
    /// Reads the saved records. An unreadable one counts as empty.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        let records = state.load(Totals::SPACE, REVIEW).await?;
        let all = records.into_iter().map(|(key, value)| (key, serde_json::from_slice(&value).unwrap_or_default()));
        Ok(Self { all: all.collect(), unsaved: BTreeSet::new() })
    }

    /// Counts an episode that has closed.
    pub fn add(&mut self, closed: &IssueEvent, recap: &Recap) {
        let day = prefix(closed.at);
        let mut key = format!("{day}{}", text::line(closed.key.kind(), LONGEST_KIND));
        let kinds = || self.all.range(day.clone()..).take_while(|(key, _)| key.starts_with(&day)).count();
        if !self.all.contains_key(&key) && kinds() >= MAX_KINDS {
            key = day;
        }
        self.all.entry(key.clone()).or_default().add(&Totals::of(closed, recap));
        self.unsaved.insert(key);
    }

    /// Returns the records that have changed, and the deletions of old ones.
    pub fn take_changes(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        let kept = self.all.split_off(&first_key(Totals::DAYS, now));
        let old = std::mem::replace(&mut self.all, kept);
        let changed =
            std::mem::take(&mut self.unsaved).into_iter().filter_map(|key| Some(self.all.get(&key)?.put(key)));
        changed.chain(old.into_keys().map(|key| Change::delete(Totals::SPACE, key))).collect()
    }
}

impl Records {
    /// Returns the totals of each kind for this number of days up to today, the most frequent first. The empty kind stands for
    /// those beyond the limit of a day.
    ///
    /// # Errors
    /// When the store cannot be read.
    #[doc(hidden)]
    pub async fn review(&self, days: u16, now: DateTime<Utc>) -> Result<Vec<(String, Totals)>, RouterError> {
        let log = ReviewLog::load(&**self.state()).await;
        let log = log.map_err(|error| store_error("cannot read the totals of the closed issues", error))?;
        let mut kinds: HashMap<&str, Totals> = HashMap::new();
        for (key, totals) in log.all.range(first_key(days, now)..) {
            kinds.entry(key.splitn(3, '/').nth(2).unwrap_or_default()).or_default().add(totals);
        }
        let mut kinds: Vec<_> = kinds.into_iter().map(|(kind, totals)| (kind.to_owned(), totals)).collect();
        kinds.sort_by(|(one, of_one), (other, of_other)| (of_other.count, one).cmp(&(of_one.count, other)));
        Ok(kinds)
    }
}

fn prefix(at: DateTime<Utc>) -> String {
    format!("{REVIEW}{}/", at.date_naive())
}

fn first_key(days: u16, now: DateTime<Utc>) -> String {
    prefix(now.checked_sub_signed(TimeDelta::days(i64::from(days) - 1)).unwrap_or(now))
}

fn span(seconds: u64) -> TimeDelta {
    i64::try_from(seconds).ok().and_then(TimeDelta::try_seconds).unwrap_or(TimeDelta::MAX)
}

#[cfg(test)]
mod tests {
    use tidegate_event::{EpisodeId, IssueKey, Resource, Severity};
    use tidegate_store::MemoryState;

    use super::*;

    fn day(number: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::days(20_000 + number)
    }

    fn closed(kind: &str, opened_at: DateTime<Utc>, minutes: i64) -> IssueEvent {
        let key = IssueKey::new(kind, Resource::new());
        let issue = IssueEvent::new(key, EpisodeId::new(opened_at, [0; 10]), Severity::Warning, "", opened_at);
        IssueEvent { at: opened_at + TimeDelta::minutes(minutes), ..issue }
    }

    #[tokio::test]
    async fn totals_continue_after_a_restart_and_are_limited_by_age_and_number() {
        let records = Records::new(MemoryState::new());
        let acknowledged = Recap { acknowledged_at: Some(day(0) + TimeDelta::minutes(4)), ..Recap::default() };
        for (minutes, recap) in [(10, acknowledged), (30, Recap::default())] {
            let mut log = ReviewLog::load(&**records.state()).await.expect("readable");
            log.add(&closed("a/b", day(0), minutes), &recap);
            (0..500).for_each(|number| log.add(&closed(&format!("kind-{number}"), day(5), 1), &recap));
            records.state().save(&log.take_changes(day(5))).await.expect("saved");
        }
        let review = records.review(7, day(5)).await.expect("readable");
        assert_eq!((review.len(), &*review[0].0, review[0].1.count), (MAX_KINDS + 2, "", 600));
        let (kind, totals) = &review[1];
        let minutes = [Some(totals.mean()), Some(totals.longest()), totals.mean_to_acknowledge()];
        assert_eq!((&**kind, minutes), ("a/b", [20, 30, 4].map(|minutes| Some(TimeDelta::minutes(minutes)))));
        assert_eq!(records.review(5, day(5)).await.expect("readable").len(), MAX_KINDS + 1);

        let mut log = ReviewLog::load(&**records.state()).await.expect("readable");
        assert_eq!([89, 90, 95].map(|number| log.take_changes(day(number)).len()), [0, 1, MAX_KINDS + 1]);
    }
}
