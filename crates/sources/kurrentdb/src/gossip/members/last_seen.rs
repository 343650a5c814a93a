//! The signs by which a member is recognised. Its address alone is not enough, because another cluster can get that.

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

use super::{KnownMember, Members};
use crate::gossip::entries::Entries;
use crate::gossip::response::{Gossip, GossipMember};

/// The most elections, and the most bytes, between a member's last entry and a log that continues it.
const ELECTIONS: i64 = 10;
const BYTES: u64 = 1 << 30;

/// The last entry of a member while it clearly belonged to the cluster.
#[derive(Debug, Hash, Serialize, Deserialize)]
pub(in crate::gossip) struct LastSeen {
    process: Name,
    /// The number of its epoch.
    epoch: Option<i64>,
    /// The position of its last event.
    position: Option<u64>,
}

impl KnownMember {
    /// Returns whether an entry has the process with which it was last seen.
    pub(in crate::gossip) fn runs(&self, entry: &GossipMember) -> bool {
        self.last_seen.as_ref().is_some_and(|seen| seen.process == entry.instance)
    }

    pub(in crate::gossip) fn last_position(&self) -> Option<u64> {
        self.last_seen.as_ref()?.position
    }

    pub(in crate::gossip) fn is_at(&self, entry: &GossipMember) -> bool {
        self.address == entry.client || entry.internal.as_ref() == Some(&self.address)
    }

    pub(in crate::gossip) fn is_seed_in(&self, view: &Gossip) -> bool {
        view.seeds.iter().flat_map(|seed| &seed.address).any(|seed| self.has_address(seed))
    }

    /// Returns whether a view lists it as a member or as a seed.
    pub(in crate::gossip) fn is_listed_in(&self, view: &Gossip) -> bool {
        self.is_seed_in(view) || view.members.iter().any(|entry| self.is_at(entry))
    }

    /// Returns whether the epoch of an entry begins shortly after the member's last event.
    pub(in crate::gossip) fn is_continued_by(&self, entry: &GossipMember) -> bool {
        let distance = || {
            let (seen, epoch) = self.last_seen.as_ref().zip(entry.epoch.as_ref())?;
            Some((epoch.number.checked_sub(seen.epoch?)?, epoch.start()?.checked_sub(seen.position?)?))
        };
        distance().is_some_and(|(elections, bytes)| (1..=ELECTIONS).contains(&elections) && bytes <= BYTES)
    }
}

impl Members {
    /// Returns whether there is a cluster to recognise.
    pub(in crate::gossip) fn is_known(&self) -> bool {
        self.voters().any(|voter| voter.last_seen.is_some())
    }

    /// Records the entries of the processes that these views of the cluster list.
    pub(in crate::gossip) fn record(&mut self, entries: &Entries<'_>, views: &[&Gossip]) {
        for member in &mut self.list {
            let Some(entry) = entries.get(&member.address).map(|entry| entry.best) else { continue };
            let is_listed = views.iter().flat_map(|view| &view.members).any(|other| other.instance == entry.instance);
            if is_listed && (entry.alive || member.last_seen.is_none()) {
                let epoch = entry.epoch.as_ref().map(|epoch| epoch.number);
                member.last_seen = Some(LastSeen { process: entry.instance.clone(), epoch, position: entry.indexed });
            }
        }
    }

    /// Completes the members from the cursor of an earlier release, which has only the processes that have responded.
    pub(in crate::gossip) fn upgrade(&mut self) {
        for member in &mut self.list {
            let process = member.responded.clone().unwrap_or_default();
            member.last_seen = Some(LastSeen { process, epoch: None, position: None });
        }
    }
}
