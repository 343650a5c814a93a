//! Follows the positions of the members in the log, to find blocked writers, writes that wait and index rebuilds.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Commits, Name};

use super::response::{Epoch, GossipMember};

/// For this number of seconds after a commit, a cluster counts as accepting writes. It covers a regular round.
const RECENT: f64 = 45.0;

/// The last event of a complete index is at most this far from the end of the log, in bytes.
const LARGEST_EVENT: u64 = 16 << 20;
/// The seconds without a commit that need no second sign. An explicit transaction also appends without one.
const LONG_TRANSACTION: f64 = 900.0;
/// The seconds after which a start counts as a rebuild: if it began in the first half of the log, and otherwise. Each start
/// reads the latest events into the index again.
const REBUILD_AFTER: (f64, f64) = (30.0, 300.0);

/// The best entry of each member in a round.
type Entries = BTreeMap<Name, GossipMember>;

/// The positions of a cluster in earlier rounds.
#[derive(Debug)]
pub(crate) struct Positions {
    /// The speed of the nodes' time relative to real time.
    pace: f64,
    /// The flushed position of each member, and since when it has been below the written one.
    writers: BTreeMap<Name, (u64, Option<Moment>)>,
    /// The first indexed position of each member that is starting, and its time.
    starting: BTreeMap<Name, (u64, DateTime<Utc>)>,
    /// Whether the metrics of the leader show failing calls or a blocked queue.
    pub(crate) leader_has_failures: bool,
    /// Whether they show successful appends since the last round.
    pub(crate) leader_has_appended: bool,
    /// Whether it stays the leader without showing a majority. It may then commit without the nodes that do not follow it.
    pub(crate) leader_is_lone: bool,
    leader: Option<Leader>,
    /// The waits from before the source was opened, until a round has entries.
    restored: Option<Waits>,
}

/// The waits that continue after a reload or a restart. It is empty for a healthy, idle cluster.
#[derive(Debug, Clone, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Waits {
    writers: BTreeMap<Name, (u64, Option<Moment>)>,
    starting: BTreeMap<Name, (u64, DateTime<Utc>)>,
    leader: Option<Leader>,
}

/// The result of a round.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Progress {
    pub(crate) commits: Commits,
    /// How long each blocked writer has flushed nothing.
    pub(crate) blocked: BTreeMap<Name, Duration>,
    /// The share of the log in each index that is being rebuilt.
    pub(crate) rebuilt: BTreeMap<Name, f64>,
    /// Whether a writer or a write has not moved since the last round.
    pub(crate) is_blocked: bool,
    /// Whether a write is not committed yet. That is normal in a single round.
    pub(crate) has_open_write: bool,
}

#[derive(Debug, Clone, Hash, Serialize, Deserialize)]
struct Leader {
    name: Name,
    epoch: Option<Epoch>,
    written: u64,
    indexed: u64,
    /// The time of the last round, and of the one before the last commit.
    at: DateTime<Utc>,
    committed_after: Option<DateTime<Utc>>,
    /// The end of the oldest write that was seen before a majority had flushed it, and when.
    open_write: Option<(u64, Moment)>,
    /// The first round in which the log has grown without a commit, and the number of such rounds.
    uncommitted: Option<(Moment, u32)>,
    /// Whether a second sign has confirmed that these writes hang.
    is_confirmed: bool,
}

/// The time of a round, and that of an entry in it.
#[derive(Debug, Clone, Copy, Hash, Serialize, Deserialize)]
struct Moment {
    at: DateTime<Utc>,
    stamp: Option<DateTime<Utc>>,
}

impl Moment {
    /// Returns the seconds since `earlier`. They must have passed for both clocks: an entry that is only repeated shows
    /// nothing new.
    fn since(self, earlier: Self, pace: f64) -> f64 {
        let local = (self.at - earlier.at).as_seconds_f64() * pace;
        let remote = self.stamp.zip(earlier.stamp).map(|(now, then)| (now - then).as_seconds_f64().abs());
        remote.map_or(local.abs(), |remote| remote.min(local.abs()))
    }
}

impl Positions {
    pub(crate) fn new(pace: f64) -> Self {
        Self {
            pace,
            writers: BTreeMap::new(),
            starting: BTreeMap::new(),
            leader_has_failures: false,
            leader_has_appended: false,
            leader_is_lone: false,
            leader: None,
            restored: None,
        }
    }

    pub(super) fn with_waits(self, waits: Waits) -> Self {
        Self { restored: Some(waits), ..self }
    }

    pub(super) fn waits(&self) -> Waits {
        self.restored.clone().unwrap_or_else(|| {
            let mut writers = self.writers.clone();
            writers.retain(|_, (_, since)| since.is_some());
            let leader =
                self.leader.clone().filter(|leader| leader.open_write.is_some() || leader.uncommitted.is_some());
            // The time of the last round would cause a write in each one.
            let leader = leader.map(|leader| Leader { at: DateTime::UNIX_EPOCH, committed_after: None, ..leader });
            Waits { writers, starting: self.starting.clone(), leader }
        })
    }

    /// Continues the restored waits whose positions have not moved since.
    fn resume(&mut self, entries: &Entries) {
        let Some(Waits { mut writers, starting, leader }) = self.restored.take() else { return };
        writers.retain(|name, (flushed, _)| entries.get(name).is_some_and(|entry| entry.flushed == Some(*flushed)));
        let is_same = |leader: &Leader| {
            let entry = entries.get(&leader.name);
            entry.is_some_and(|entry| entry.epoch == leader.epoch && entry.indexed == Some(leader.indexed))
        };
        (self.writers, self.starting, self.leader) = (writers, starting, leader.filter(is_same));
    }

    /// Evaluates a round. `leader`: the leader of the cluster, if it has exactly one. `voters`: the size of the cluster.
    /// `at`: the steady time of the round.
    pub(crate) fn of_round(
        &mut self,
        entries: &Entries,
        leader: Option<&Name>,
        voters: usize,
        at: DateTime<Utc>,
    ) -> Progress {
        let mut progress = Progress::default();
        if !entries.is_empty() {
            self.resume(entries);
        }
        self.writers.retain(|name, _| entries.is_empty() || entries.contains_key(name));
        self.starting.retain(|name, _| entries.is_empty() || entries.get(name).is_some_and(is_starting));
        for (name, member) in entries.iter().filter(|(_, member)| member.alive) {
            if is_starting(member) {
                let share = self.rebuilt(name, member, at);
                progress.rebuilt.extend(share.map(|share| (name.clone(), share)));
            } else if let Some(seconds) = self.blocked(name, member, at) {
                progress.is_blocked |= seconds > 0.0;
                progress.blocked.insert(name.clone(), duration(seconds));
            }
        }
        if let Some(leader) = leader {
            self.add_commits(leader, entries, voters, at, &mut progress);
        }
        progress
    }

    /// Returns for how long the writer of a member has not flushed. It is 0 if only a later round can show that.
    fn blocked(&mut self, name: &Name, member: &GossipMember, at: DateTime<Utc>) -> Option<f64> {
        let flushed = member.flushed?;
        let now = Moment { at, stamp: member.stamp };
        let is_unflushed = member.written > Some(flushed);
        let last = self.writers.remove(name);
        let since = last.filter(|(position, _)| *position == flushed).and_then(|(_, since)| since);
        self.writers.insert(name.clone(), (flushed, is_unflushed.then(|| since.unwrap_or(now))));
        match since {
            _ if !is_unflushed => None,
            Some(since) => Some(now.since(since, self.pace)).filter(|seconds| *seconds > 0.0),
            None => last.is_none().then_some(0.0),
        }
    }

    /// Returns the share of the log that a starting member has in its index; `None` if it is not rebuilding the index.
    fn rebuilt(&mut self, name: &Name, member: &GossipMember, at: DateTime<Utc>) -> Option<f64> {
        let (indexed, flushed) = (member.indexed?, member.flushed?);
        let (first, since) = self.starting.entry(name.clone()).or_insert((indexed, at));
        *first = indexed.min(*first);
        // After a scavenge, a complete index is far from the end of the log too.
        let has_advanced = indexed > *first;
        let share = indexed as f64 / flushed as f64;
        let limit = if *first < flushed / 2 { REBUILD_AFTER.0 } else { REBUILD_AFTER.1 };
        let has_lasted = (at - *since).as_seconds_f64() * self.pace >= limit;
        (has_advanced && has_lasted && (share < 0.99 || flushed.saturating_sub(indexed) > LARGEST_EVENT))
            .then_some(share)
    }

    /// Adds whether the cluster commits, or else for how long which members have held up a write.
    fn add_commits(
        &mut self,
        name: &Name,
        entries: &Entries,
        voters: usize,
        at: DateTime<Utc>,
        progress: &mut Progress,
    ) -> Option<()> {
        let entry = entries.get(name)?;
        let (written, flushed, indexed) = (entry.written?, entry.flushed?, entry.indexed?);
        let durable = flushed.min(self.flushed_by_majority(entries, voters)?);
        let now = Moment { at, stamp: entry.stamp };
        // A shorter log has been restored or truncated.
        let last = self.leader.take().filter(|leader| leader.name == *name && leader.written <= written);
        let is_new = last.is_none();
        let leader = self.leader.insert(last.unwrap_or_else(|| Leader::new(name, written, indexed, at)));
        let has_grown = written > leader.written;
        leader.advance(entry, durable, now);
        // An append without events is committed, but leaves the commit position as it is.
        if self.leader_has_appended {
            leader.uncommitted = None;
        }

        progress.has_open_write = leader.open_write.is_some();
        let has_waited = |since: Moment| Some(now.since(since, self.pace)).filter(|seconds| *seconds > 0.0 || is_new);
        let unflushed = leader.open_write.and_then(|(end, since)| {
            let nodes = if flushed < end { vec![name.clone()] } else { voters_before(end, entries) };
            Some((nodes, has_waited(since)?))
        });
        // A scavenge moves the end of the log once.
        let uncommitted = leader.uncommitted.filter(|(_, rounds)| *rounds >= 2);
        let is_long = |since: Moment| has_grown && now.since(since, self.pace) >= LONG_TRANSACTION;
        leader.is_confirmed =
            uncommitted.is_some_and(|(since, _)| leader.is_confirmed || self.leader_has_failures || is_long(since));
        let uncommitted = uncommitted
            .filter(|_| leader.is_confirmed)
            .and_then(|(since, _)| Some((vec![name.clone()], has_waited(since)?)));
        if let Some((nodes, seconds)) = unflushed.or(uncommitted) {
            progress.is_blocked |= seconds > 0.0;
            if !nodes.is_empty() {
                progress.commits = Commits::Waiting { nodes, waited: duration(seconds) };
            }
        } else if leader.committed_after.is_some_and(|then| (at - then).as_seconds_f64() * self.pace <= RECENT) {
            progress.commits = Commits::Seen;
        }
        Some(())
    }

    /// Returns the position that a majority has on its disks. Dead members do not count, because the gossip keeps replaced ones.
    fn flushed_by_majority(&self, entries: &Entries, voters: usize) -> Option<u64> {
        let live = entries.values().filter(|member| member.alive && !member.read_only);
        let counted = live.filter(|member| !self.leader_is_lone || member.is_settled());
        let mut positions: Vec<Option<u64>> = counted.map(|member| member.flushed).collect();
        positions.sort_by(|a, b| b.cmp(a));
        // There is a leader, so these members suffice for a commit, even if the expected size is larger.
        let voters = if voters / 2 < positions.len() { voters } else { positions.len() };
        *positions.get(voters / 2)?
    }
}

impl Leader {
    fn new(name: &Name, written: u64, indexed: u64, at: DateTime<Utc>) -> Self {
        let name = name.clone();
        Self {
            name,
            epoch: None,
            written,
            indexed,
            at,
            committed_after: None,
            open_write: None,
            uncommitted: None,
            is_confirmed: false,
        }
    }

    /// Records the leader's entry in a round. `durable`: the position that it and a majority have flushed.
    fn advance(&mut self, entry: &GossipMember, durable: u64, now: Moment) {
        let written = entry.written.unwrap_or(self.written);
        let indexed = entry.indexed.unwrap_or(self.indexed);
        let has_committed = indexed > self.indexed;
        if has_committed {
            self.committed_after = Some(self.at);
        }
        let waiting = self.open_write.filter(|(end, _)| *end > durable && !has_committed);
        self.open_write = waiting.or((written > durable).then_some((written, now)));
        // An election appends a record that is no commit.
        if has_committed || self.epoch != entry.epoch {
            self.uncommitted = None;
        } else if written > self.written {
            self.uncommitted.get_or_insert((now, 0)).1 += 1;
        }
        self.epoch.clone_from(&entry.epoch);
        (self.written, self.indexed, self.at) = (written, indexed, now.at);
    }
}

fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
}

fn is_starting(member: &GossipMember) -> bool {
    member.state == "Initializing"
}

/// Returns the live voting members that do not have the log up to `end` on their disks.
fn voters_before(end: u64, entries: &Entries) -> Vec<Name> {
    let is_before = |member: &GossipMember| member.alive && !member.read_only && member.flushed < Some(end);
    entries.iter().filter(|(_, member)| is_before(member)).map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests;
