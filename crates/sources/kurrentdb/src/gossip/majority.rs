//! The majority that the running processes require. A process reads its `ClusterSize` only at its start.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterSize, ClusterState, MemberRole, Name};

use super::entries::{Entries, live_voters};
use super::response::{Gossip, GossipMember};
use super::{NodeGossip, successes};

/// The seconds after which a commit no longer depends on a follower that has left.
const LAST_ACKNOWLEDGEMENT: f64 = 5.0;

/// The part of the [`Majority`] that is saved.
#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct MajorityMemory {
    /// The size that each voting process has reported, or else the most voters that were seen with it.
    sizes: BTreeMap<Name, usize>,
    lone_leader: Option<LoneLeader>,
}

#[derive(Debug, Hash, Serialize, Deserialize)]
struct LoneLeader {
    node: Name,
    process: Name,
}

#[derive(Debug, Default)]
pub(super) struct Majority {
    pub(super) saved: MajorityMemory,
    term: Option<Term>,
    of_processes: Option<usize>,
    of_leader: Option<usize>,
    at_most: Option<usize>,
}

/// The rounds in which one process has led the same number of voters.
#[derive(Debug)]
struct Term {
    leader: Name,
    voters: usize,
    /// Whether the leader began with an empty log, so that it is no survivor.
    is_new_database: bool,
    /// In seconds.
    since: f64,
    /// The commit position once no other voter could have acknowledged a write.
    position: Option<u64>,
}

impl Majority {
    pub(super) fn new(saved: MajorityMemory) -> Self {
        Self { saved, ..Self::default() }
    }

    /// Records the sizes of the processes. `reported`: by process. More voters than `limit` are a replacement in progress.
    pub(super) fn observe_sizes(&mut self, entries: &Entries<'_>, reported: &BTreeMap<Name, usize>, limit: usize) {
        let sizes = &mut self.saved.sizes;
        if live_voters(entries).any(GossipMember::is_live_leader) {
            sizes.retain(|process, _| entries.values().any(|entry| entry.best.instance == *process));
        }
        let voting =
            || live_voters(entries).filter(|entry| matches!(entry.role(), MemberRole::Leader | MemberRole::Follower));
        let together = voting().count().min(limit);
        for entry in voting() {
            let size = sizes.entry(entry.instance.clone()).or_default();
            *size = reported.get(&entry.instance).copied().unwrap_or(together.max(*size));
        }
        self.of_processes = live_voters(entries).filter_map(|entry| sizes.get(&entry.instance)).max().copied();
    }

    /// Records the size that the leader's behaviour allows. `now`: the time of the nodes, in seconds.
    pub(super) fn observe_leader(
        &mut self,
        responses: &[NodeGossip],
        entries: &Entries<'_>,
        reported: &BTreeMap<Name, usize>,
        now: f64,
    ) {
        let last = self.term.take();
        (self.of_leader, self.at_most) = (None, None);
        let mut leaders = live_voters(entries).filter(|entry| entry.is_live_leader());
        let Some(leader) = leaders.next().filter(|_| leaders.next().is_none()) else { return };
        let voters = live_voters(entries).filter(|entry| entry.is_settled()).count();
        let last = last.filter(|term| term.leader == leader.instance && term.voters == voters);
        let is_new_database = leader.epoch.as_ref().is_some_and(|epoch| epoch.position == 0);
        let new = || Term { leader: leader.instance.clone(), voters, is_new_database, since: now, position: None };
        let term = self.term.insert(last.unwrap_or_else(new));
        if now - term.since >= LAST_ACKNOWLEDGEMENT {
            term.position = term.position.or(leader.indexed);
        }
        let has_committed = term.position.is_some() && leader.indexed > term.position;
        let has_no_peers = |view: &Gossip| view.members.iter().filter(|entry| !entry.read_only).eq([leader]);
        let was_alone = self.saved.lone_leader.as_ref().is_some_and(|lone| lone.process == leader.instance);
        let is_alone = voters == 1 && (was_alone || successes(responses).any(has_no_peers));
        self.of_leader = reported.get(&leader.instance).copied();
        // A leader that commits writes has a majority, so its cluster cannot be larger than this.
        self.at_most = self.of_leader.or((has_committed || is_alone).then(|| 2 * voters - 1));
    }

    pub(super) fn complete(&self, size: &mut ClusterSize) {
        (size.of_processes, size.of_leader, size.at_most) = (self.of_processes, self.of_leader, self.at_most);
    }

    /// Returns the member whose events the other voters lack, because it leads or has last led alone.
    pub(super) fn lone_leader(&mut self, state: &ClusterState) -> Option<Name> {
        let has_others = state.size.voters > 1 || state.voters().count() > 1;
        if let Some((leader, term)) = state.leader().zip(self.term.as_ref()) {
            if has_others && self.at_most == Some(1) && !term.is_new_database {
                self.saved.lone_leader = Some(LoneLeader { node: leader.name.clone(), process: term.leader.clone() });
            } else if !has_others || term.voters > 1 {
                self.saved.lone_leader = None;
            }
        }
        self.saved.lone_leader.as_ref().map(|lone| lone.node.clone())
    }
}
