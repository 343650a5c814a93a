//! The majority that the running processes require. A process reads its `ClusterSize` only at its start.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterSize, MemberRole, Name};

use super::entries::{Entries, live_voters};
use super::response::GossipMember;

#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Majority {
    /// The size that each voting process has reported, or else the most voters that were seen with it.
    sizes: BTreeMap<Name, usize>,
    #[serde(skip)]
    of_processes: Option<usize>,
    #[serde(skip)]
    of_leader: Option<usize>,
}

impl Majority {
    /// Records the sizes of the processes. `reported`: by process. More voters than `limit` are a replacement in progress.
    pub(super) fn observe(&mut self, entries: &Entries<'_>, reported: &BTreeMap<Name, usize>, limit: usize) {
        let sizes = &mut self.sizes;
        let leaders: Vec<&GossipMember> = live_voters(entries).filter(|entry| entry.is_live_leader()).collect();
        if !leaders.is_empty() {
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
        self.of_leader = match leaders[..] {
            [leader] => reported.get(&leader.instance).copied(),
            _ => None,
        };
    }

    pub(super) fn complete(&self, size: &mut ClusterSize) {
        size.of_processes = self.of_processes;
        size.of_leader = self.of_leader;
    }
}
