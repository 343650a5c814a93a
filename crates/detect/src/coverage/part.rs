//! The data that the sources have last had for one resource. Times are milliseconds since the start.

use tidegate_event::Name;
use tidegate_event::internal::{Need, Shortage, Supply};

use super::kinds::Kinds;
use super::server::ServerReport;
use super::silence::{Arrivals, Silence};

/// The time of a report that its source does not repeat.
pub(super) const LASTING: i64 = i64::MAX;

/// A cluster, node, volume or log.
#[derive(Debug, Default)]
pub(super) struct Part {
    pub(super) feeds: Vec<Feed>,
    pub(super) role: Role,
    /// The kinds that have been watched, and those of them that have lost their data.
    pub(super) watched: Kinds,
    pub(super) lost: Kinds,
    /// The time of a node's last list of volumes, or of the last list that had this volume.
    pub(super) listed_at: Option<i64>,
    /// When a machine last had a log, or needed none.
    log_seen_at: Option<i64>,
    /// The last figures of a node's server, with their time.
    pub(super) server: Option<Box<(ServerReport, i64)>>,
    /// The memory of a node in bytes.
    pub(super) memory_total: Option<f64>,
}

/// The reports of one source.
#[derive(Debug, Default)]
pub(super) struct Feed {
    pub(super) source: Name,
    /// The kinds that need them, also from before the start.
    pub(super) kinds: Kinds,
    pub(super) entries: Vec<Entry>,
    pub(super) arrivals: Option<Arrivals>,
    pub(super) silence: Option<Box<Silence>>,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) need: Need,
    pub(super) supply: Supply,
    pub(super) reported_at: i64,
}

/// The relation of a resource to the database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Role {
    #[default]
    Other,
    /// A node whose gossip is not polled.
    Scraped,
    /// A node that has responded in the last round of gossip.
    Up,
    Down,
    /// A live member that the source does not poll.
    Unpolled,
    /// A live member that the source has never reached.
    Unreachable,
}

impl Part {
    /// Adds the kinds that were watched with the data of a source before the start.
    pub(super) fn restore(&mut self, source: Name, watched: Kinds, lost: Kinds) {
        self.watched = self.watched.union(watched);
        self.lost = self.lost.union(lost);
        self.add_feed(Feed { source, kinds: watched, ..Feed::default() });
    }

    /// Records a report. Returns whether it differs from the last one.
    pub(super) fn set(&mut self, source: &Name, new: Entry) -> bool {
        if new.is_of_log() && !new.supply.is_absent() {
            self.log_seen_at = Some(new.reported_at);
        }
        let Some(feed) = self.feeds.iter_mut().find(|feed| feed.source == *source) else {
            self.add_feed(Feed {
                source: source.clone(),
                kinds: Kinds::needing(new.need),
                entries: vec![new],
                ..Feed::default()
            });
            return true;
        };
        if let Some(entry) = feed.entries.iter_mut().find(|entry| entry.need == new.need) {
            return std::mem::replace(entry, new).supply != entry.supply;
        }
        feed.kinds = feed.kinds.union(Kinds::needing(new.need));
        feed.entries.reserve_exact(1);
        feed.entries.push(new);
        true
    }

    /// Replaces the supply of some reports of a source that had the data. Returns whether there were any.
    pub(super) fn interrupt(&mut self, source: &Name, supply: &Supply, is_affected: impl Fn(&Entry) -> bool) -> bool {
        let mut has_changed = false;
        for entry in self.feeds.iter_mut().filter(|feed| feed.source == *source).flat_map(|feed| &mut feed.entries) {
            if entry.supply == Supply::Available && is_affected(entry) {
                entry.supply = supply.clone();
                has_changed = true;
            }
        }
        has_changed
    }

    /// Returns the best supply of all sources.
    pub(super) fn supply(&self, need: Need) -> Option<&Supply> {
        self.feeds.iter().filter_map(|feed| feed.supply(need)).min_by_key(|supply| supply.shortage())
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.feeds.iter().flat_map(|feed| &feed.entries)
    }

    /// Returns whether a machine has lost its log before `time`, or before the start.
    pub(super) fn has_lost_log_before(&self, time: i64) -> bool {
        !self.lost.is_empty() && self.log_seen_at.is_none_or(|seen| seen < time)
    }

    /// Returns when a source last measured the machine.
    pub(super) fn measured_at(&self) -> i64 {
        let figures = self.entries().filter(|entry| matches!(entry.need, Need::Machine(_)) && !entry.is_interrupted());
        figures.map(|entry| entry.reported_at).max().unwrap_or_default()
    }

    fn add_feed(&mut self, feed: Feed) {
        self.feeds.reserve_exact(1);
        self.feeds.push(feed);
    }
}

impl Feed {
    fn supply(&self, need: Need) -> Option<&Supply> {
        let entry = self.entries.iter().find(|entry| entry.need == need)?;
        Some(self.silence.as_ref().and_then(|silence| silence.replace(entry)).unwrap_or(&entry.supply))
    }
}

impl Entry {
    pub(super) fn is_interrupted(&self) -> bool {
        self.supply.shortage() == Some(Shortage::Interrupted)
    }

    pub(super) fn is_of_log(&self) -> bool {
        matches!(self.need, Need::Log(_))
    }
}
