//! Prolongs a hold that has ended: an inhibited warning often ends a second after its inhibitor.
//!
//! A released issue stays held for `group_interval`, or for `group_wait` if no interval is set. There is no such delay if the
//! issue leaves a mute because its severity has risen.

use std::collections::HashMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, time};
use tidegate_store::{Change, Space};

use super::timers::Timers;
use crate::saved::record::Record;
use crate::{lane, later};

/// The start of the record names.
pub(super) const RELEASED: &str = "released/";

/// When the hold of an issue has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ReleaseRecord {
    pub(super) episode: EpisodeId,
    #[serde(with = "time")]
    pub(super) at: DateTime<Utc>,
}

impl Record for ReleaseRecord {
    const SPACE: Space = Space::Catalog;
}

/// The issues that one destination holds back.
#[derive(Debug)]
pub(super) struct Releases {
    /// The start of its record names.
    prefix: String,
    held: HashMap<EpisodeId, Held, FixedState>,
    /// When to look at an issue again.
    timers: Timers<IssueKey>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Held {
    has_hold: bool,
    /// The start of the delay, while it lasts.
    released_at: Option<DateTime<Utc>>,
}

impl Releases {
    pub(super) fn new(destination: &str) -> Self {
        let prefix = format!("{RELEASED}{:032x}/", lane::hash(destination));
        Self { prefix, held: HashMap::default(), timers: Timers::default() }
    }

    /// Restores a record if it is one of this destination. Returns whether it is.
    pub(super) fn restore(&mut self, name: &str, record: &ReleaseRecord) -> bool {
        let is_own = name.starts_with(&self.prefix);
        if is_own {
            self.held.insert(record.episode, Held { has_hold: false, released_at: Some(record.at) });
        }
        is_own
    }

    /// Returns whether an issue is held back: while `has_hold`, and for `delay` after that. Another hold does not restart
    /// the delay. Otherwise an inhibitor that comes and goes would hold the issue for ever.
    pub(super) fn is_held(
        &mut self,
        issue: &IssueEvent,
        has_hold: bool,
        delay: Duration,
        now: DateTime<Utc>,
        changes: &mut Vec<Change>,
    ) -> bool {
        let episode = issue.episode;
        let name = || format!("{}{episode}", self.prefix);
        let before = self.held.remove(&episode).unwrap_or_default();
        let is_running = |at: &DateTime<Utc>| now < later(*at, delay);
        let running = before.released_at.map(|at| at.min(now)).filter(is_running);
        let begun = (before.has_hold && !has_hold).then_some(now).filter(is_running);
        let released_at = running.or(begun);
        let is_held = has_hold || released_at.is_some();
        let released_at = released_at.filter(|_| !issue.is_closed());
        if released_at != before.released_at {
            let put = |at| ReleaseRecord { episode, at }.put(name());
            changes.push(released_at.map_or_else(|| Change::delete(ReleaseRecord::SPACE, name()), put));
        }
        if let Some(at) = released_at {
            self.timers.insert(later(at, delay), issue.key.clone());
        }
        if is_held && !issue.is_closed() {
            self.held.insert(episode, Held { has_hold, released_at });
        }
        is_held
    }

    /// Forgets an issue that the integration does not receive. Returns the deletion of its record, if it has one.
    pub(super) fn forget(&mut self, episode: EpisodeId) -> Option<Change> {
        self.held.remove(&episode)?.released_at?;
        Some(Change::delete(ReleaseRecord::SPACE, format!("{}{episode}", self.prefix)))
    }

    /// Returns the start of the delay of an issue, while it lasts.
    pub(super) fn released_at(&self, episode: EpisodeId) -> Option<DateTime<Utc>> {
        self.held.get(&episode)?.released_at
    }

    /// Returns the issues whose delay has passed.
    pub(super) fn take_due(&mut self, now: DateTime<Utc>) -> Vec<IssueKey> {
        self.timers.take_due(now)
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }
}
