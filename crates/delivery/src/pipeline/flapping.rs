//! Keeps the time of an escalation running while an issue resolves and returns.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_detect::Ledger;
use tidegate_event::{IssueEvent, IssueKey, Labels, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::decide::received_at;
use super::timers::Timers;
use crate::saved::record::Record;

/// The start of the record names.
const FLAPPING: &str = "flapping/";

/// An escalation that the next episode of an issue can continue.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Continuation {
    issue: IssueKey,
    /// The time from which `escalate_after` counts.
    #[serde(with = "time")]
    since: DateTime<Utc>,
    /// An episode that opens at this time or later has its own time.
    #[serde(with = "time")]
    until: DateTime<Utc>,
}

impl Record for Continuation {
    const SPACE: Space = Space::Catalog;
}

impl Continuation {
    pub(crate) fn name(issue: &IssueKey) -> String {
        format!("{FLAPPING}{}", issue.id())
    }

    /// Returns the time from which `escalate_after` counts for the latest episode of an issue.
    pub(crate) fn start(last: Option<&Self>, issue: &IssueEvent) -> DateTime<Utc> {
        let received_at = received_at(issue);
        last.filter(|last| received_at < last.until).map_or(received_at, |last| last.since.min(received_at))
    }
}

/// The continuations of all issues. One lasts until its time has passed, or the episode that is open then has closed.
#[derive(Debug, Default)]
pub(super) struct Flapping {
    all: BTreeMap<IssueKey, Continuation>,
    timers: Timers<IssueKey>,
}

impl Flapping {
    /// Reads the records, and deletes unreadable ones.
    pub(super) async fn load(state: &dyn StateStore, changes: &mut Vec<Change>) -> Result<Self, StoreError> {
        let mut flapping = Self::default();
        for (name, bytes) in state.load(Continuation::SPACE, FLAPPING).await? {
            match Continuation::read(&name, &bytes) {
                Ok(continuation) => flapping.insert(continuation),
                Err(_) => changes.push(Change::delete(Continuation::SPACE, name)),
            }
        }
        Ok(flapping)
    }

    /// Returns the time from which `escalate_after` counts.
    pub(super) fn start(&self, issue: &IssueEvent, now: DateTime<Utc>) -> DateTime<Utc> {
        // The clock may have been set back.
        Continuation::start(self.all.get(&issue.key), issue).min(now)
    }

    /// Lets an episode that opens before `until` count from `since`.
    pub(super) fn keep(&mut self, issue: &IssueKey, since: DateTime<Utc>, until: DateTime<Utc>) -> Change {
        let continuation = Continuation { issue: issue.clone().with_annotations(Labels::new()), since, until };
        let change = continuation.put(Continuation::name(issue));
        self.insert(continuation);
        change
    }

    /// Lets the next episode start its own time.
    pub(super) fn forget(&mut self, issue: &IssueKey) -> Option<Change> {
        self.remove(issue).map(|_| Change::delete(Continuation::SPACE, Continuation::name(issue)))
    }

    /// Forgets the issues that have not returned in time.
    pub(super) fn expire(&mut self, ledger: &Ledger, now: DateTime<Utc>) -> Vec<Change> {
        let ended = self.timers.take_due(now).into_iter().filter(|issue| ledger.find(issue).is_none());
        ended.filter_map(|issue| self.forget(&issue)).collect()
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }

    fn insert(&mut self, continuation: Continuation) {
        self.remove(&continuation.issue);
        self.timers.insert(continuation.until, continuation.issue.clone());
        self.all.insert(continuation.issue.clone(), continuation);
    }

    fn remove(&mut self, issue: &IssueKey) -> Option<Continuation> {
        let continuation = self.all.remove(issue)?;
        self.timers.remove(continuation.until, issue.clone());
        Some(continuation)
    }
}
