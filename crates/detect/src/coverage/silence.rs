//! Finds the sources that have stopped sending data without an error. Times are milliseconds since the start.

use std::collections::BTreeMap;

use tidegate_event::internal::{Need, Shortage, Supply};
use tidegate_event::{Name, Resource};

use super::part::{Entry, Role};
use super::scope::Scope;
use crate::cadence::Cadence;

/// The shortest silence that counts.
const SHORTEST: i64 = 300_000;
/// The number of intervals that a silence must last.
const INTERVALS: i64 = 3;
/// Signals within this time belong to one measurement.
const ONE_MEASUREMENT: i64 = 5_000;

/// The times at which a source has sent the gossip of a cluster, or the samples of a node.
#[derive(Debug)]
pub(super) struct Arrivals {
    measured_at: i64,
    /// The time of the last signal, or of a later failure that has its own issue.
    silent_since: i64,
    cadence: Cadence,
    has_stopped: bool,
}

/// The reports of a source that are out of date.
#[derive(Debug)]
pub(super) struct Silence {
    stopped: Stopped,
    supply: Supply,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Stopped {
    gossip: bool,
    samples: bool,
}

impl Arrivals {
    fn new(now: i64) -> Self {
        Self { measured_at: now, silent_since: now, cadence: Cadence::default(), has_stopped: false }
    }

    fn add(&mut self, now: i64) {
        if now - self.measured_at >= ONE_MEASUREMENT {
            self.cadence.add(now - std::mem::replace(&mut self.measured_at, now));
        }
        (self.silent_since, self.has_stopped) = (now, false);
    }

    /// Returns whether they were regular and have stopped. `declared`: the interval that the source has reported, or 0.
    fn check(&mut self, declared: i64, now: i64) -> bool {
        let limit = self.cadence.interval().map(|seen| SHORTEST.max(INTERVALS * seen.max(declared)));
        self.has_stopped |= limit.is_some_and(|limit| now - self.silent_since >= limit);
        self.has_stopped
    }
}

impl Silence {
    fn new(source: &Name, stopped: Stopped) -> Self {
        let sender = if source.is_empty() { "the program".to_owned() } else { format!("the source {source}") };
        let fix = format!("check why {sender} sends nothing. If that is intended, retire the cluster or node");
        Self { stopped, supply: Shortage::Missing.because(&format!("{sender} has stopped sending data"), &fix) }
    }

    /// Returns the supply that replaces a report, if that is out of date.
    pub(super) fn replace(&self, entry: &Entry) -> Option<&Supply> {
        let has_stopped = match entry.need {
            Need::Gossip => self.stopped.gossip,
            need => self.stopped.samples && (need.is_scraped() || need == Need::NamedVolumes),
        };
        (has_stopped && entry.supply.shortage() < Some(Shortage::Missing)).then_some(&self.supply)
    }
}

impl Scope {
    /// Records that a source has sent the gossip of a cluster, or samples of a node.
    pub(super) fn add_arrival(&mut self, source: &Name, resource: &Resource, now: i64) {
        let mut feeds = self.parts.get_mut(resource).into_iter().flat_map(|part| &mut part.feeds);
        if let Some(feed) = feeds.find(|feed| feed.source == *source) {
            feed.arrivals.get_or_insert_with(|| Arrivals::new(now)).add(now);
        }
    }

    /// Restarts the wait for some sources or nodes, because another issue reports their failure.
    pub(super) fn excuse(&mut self, is_failing: impl Fn(&Name, Role) -> bool, now: i64) {
        for part in self.parts.values_mut() {
            let failing = part.feeds.iter_mut().filter(|feed| is_failing(&feed.source, part.role));
            for arrivals in failing.filter_map(|feed| feed.arrivals.as_mut()).filter(|one| !one.has_stopped) {
                arrivals.silent_since = now;
            }
        }
    }

    /// Stops waiting for a source that was removed or replaced.
    pub(super) fn remove_arrivals(&mut self, source: &Name) {
        for feed in self.parts.values_mut().flat_map(|part| &mut part.feeds).filter(|feed| feed.source == *source) {
            feed.arrivals = None;
        }
    }

    /// Marks the reports of silent sources as out of date.
    ///
    /// A single node counts only while the gossip shows that it is up, because it may have been removed.
    pub(super) fn check_silence(&mut self, now: i64) {
        let mut has_any_stopped = false;
        for (resource, part) in &mut self.parts {
            let declared = if resource.node.is_none() { self.gossip_interval } else { 0 };
            for arrivals in part.feeds.iter_mut().filter_map(|feed| feed.arrivals.as_mut()) {
                has_any_stopped |= arrivals.check(declared, now);
            }
        }
        if self.silent_for.take().is_none() && !has_any_stopped {
            return;
        }
        let has_stopped_everywhere = self.stopped_sources();
        for (resource, part) in &mut self.parts {
            for feed in &mut part.feeds {
                let own = feed.arrivals.as_ref().filter(|arrivals| arrivals.has_stopped);
                let stopped = Stopped {
                    gossip: own.is_some() && resource.node.is_none(),
                    samples: (own.is_some() && part.role == Role::Up)
                        || has_stopped_everywhere.get(&feed.source) == Some(&true),
                };
                let stopped = (stopped != Stopped::default()).then_some(stopped);
                if stopped != feed.silence.as_ref().map(|silence| silence.stopped) {
                    feed.silence = stopped.map(|stopped| Box::new(Silence::new(&feed.source, stopped)));
                    self.has_changed = true;
                }
                self.silent_for = self.silent_for.max(stopped.and(own).map(|own| now - own.silent_since));
            }
        }
        self.is_loss_confirmed |= self.silent_for.is_some();
    }

    /// Returns for each source of samples whether those of all nodes have stopped.
    fn stopped_sources(&self) -> BTreeMap<Name, bool> {
        let mut sources = BTreeMap::new();
        for feed in self.parts.iter().filter(|(resource, _)| resource.node.is_some()).flat_map(|(_, part)| &part.feeds)
        {
            if let Some(arrivals) = feed.arrivals.as_ref().filter(|arrivals| arrivals.cadence.interval().is_some()) {
                *sources.entry(feed.source.clone()).or_insert(true) &= arrivals.has_stopped;
            }
        }
        sources
    }
}
