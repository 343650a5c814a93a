//! The members of a cluster, including those that have left the gossip. Times are seconds since 1970.
//!
//! A node that returns with another address is a new member. Nothing links it to the former one, which stays in the gossip
//! for 30 minutes. So the dead members beyond the size of the cluster count as replaced.

mod last_seen;
mod names;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterChange, Name, NodeState};

use self::last_seen::LastSeen;
pub(super) use self::names::Standby;
use super::GossipSettings;
use super::entries::Entries;
use super::response::{Gossip, GossipMember};
use crate::address::Address;

/// The time in which the gossip notices a death. A new pod can start before that.
pub(super) const NOTICE_TIME: i64 = 10;
/// The time in which a new member can replace a dead one.
const NEW_FOR: i64 = 60;
/// The longest time from the death of a replica to the start of its replacement. Replicas have no size that would show one.
const REPLICA_GAP: i64 = 300;
/// The most former addresses of a member.
const FORMER_LIMIT: usize = 8;
/// The most removed addresses that are kept after they have left the gossip. A node may still have one as a seed.
const REMOVED_LIMIT: usize = 32;

#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Members {
    list: Vec<KnownMember>,
    /// The addresses of removed and replaced members, oldest first.
    removed: Vec<Address>,
    /// The addresses that are not polled as nodes.
    standby: BTreeMap<Name, Standby>,
    /// The addresses in the key `removed`, each with the process that it meant.
    dismissed: BTreeMap<Address, Option<Name>>,
}

#[derive(Debug, Hash, Serialize, Deserialize)]
pub(super) struct KnownMember {
    /// The address that it advertises to clients, or its internal one behind a shared gateway.
    pub(super) address: Address,
    /// Its internal and former addresses, oldest first.
    others: Vec<Address>,
    pub(super) is_read_only: bool,
    /// The address at which it is polled.
    pub(super) polled_as: Option<Name>,
    /// A configured address that last led to it, but is not polled. Commands accept it as a name.
    unused_alias: Option<Name>,
    /// The process that last responded at the polled address.
    responded: Option<Name>,
    pub(super) last_seen: Option<LastSeen>,
    dead_since: Option<i64>,
    /// When it joined, while it can still replace a member.
    joined_at: Option<i64>,
}

/// The effects of a round on the members.
#[derive(Debug, Default)]
pub(super) struct Turnover {
    pub(super) changes: Vec<ClusterChange>,
    /// The names whose issues must close, with the reason.
    pub(super) ended: Vec<(Name, String)>,
    /// The members that were already dead when this round first listed them, in the order of their deaths.
    found_dead: Vec<Address>,
}

impl KnownMember {
    pub(super) fn name(&self) -> Name {
        self.polled_as.clone().unwrap_or_else(|| self.address.name())
    }

    pub(super) fn is_alive(&self) -> bool {
        self.dead_since.is_none()
    }

    /// Returns the part of its state that does not depend on the round.
    pub(super) fn to_state(&self) -> NodeState {
        let mut node = NodeState::new(self.name());
        node.is_read_only = self.is_read_only;
        node.addresses = self.addresses().map(Address::name).filter(|address| *address != node.name).collect();
        node.addresses.extend(self.unused_alias.clone());
        node
    }

    pub(super) fn has_address(&self, address: &Address) -> bool {
        self.addresses().any(|known| known == address)
    }

    /// Returns whether it is dead, and these views list it neither as a member nor as a seed. A lasting name may still return.
    fn has_left(&self, views: &[&Gossip]) -> bool {
        !self.is_alive() && self.alias().is_none() && !views.iter().any(|view| self.is_listed_in(view))
    }

    fn is_replica_at(&self, address: &Address) -> bool {
        self.is_read_only && (self.address == *address || self.name() == address.name())
    }

    fn addresses(&self) -> impl Iterator<Item = &Address> {
        std::iter::once(&self.address).chain(&self.others)
    }

    fn add_address(&mut self, address: &Address) {
        if !self.has_address(address) {
            self.others.push(address.clone());
            self.others.drain(..self.others.len().saturating_sub(FORMER_LIMIT));
        }
    }

    /// Returns its polled address, unless the gossip has that too. Such a name may outlast the member.
    fn alias(&self) -> Option<Name> {
        self.polled_as.clone().filter(|name| self.addresses().all(|address| address.name() != *name))
    }
}

impl Members {
    pub(super) fn iter(&self) -> impl Iterator<Item = &KnownMember> + Clone {
        self.list.iter()
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = &KnownMember> + Clone {
        self.iter().filter(|member| !member.is_read_only)
    }

    pub(super) fn get(&self, address: &Address) -> Option<&KnownMember> {
        self.iter().find(|member| member.address == *address)
    }

    pub(super) fn removed(&self) -> &[Address] {
        &self.removed
    }

    /// Returns whether a current or former member has had this address.
    pub(super) fn has_address(&self, address: &Address) -> bool {
        self.removed.contains(address) || self.iter().any(|member| member.has_address(address))
    }

    /// Adds the new members of a round, and records which ones are alive.
    pub(super) fn update(&mut self, entries: &Entries<'_>, now: i64, turnover: &mut Turnover) {
        let is_first_round = self.list.is_empty();
        // A single view can list a replaced member as alive for a moment.
        self.removed.retain(|address| !entries.get(address).is_some_and(|entry| entry.is_alive_for_all));
        let excess = self.removed.len().saturating_sub(REMOVED_LIMIT);
        self.removed.extract_if(.., |address| !entries.contains_key(address)).take(excess).for_each(drop);
        for (&address, entry) in entries {
            if self.get(address).is_none() && !self.removed.contains(address) {
                self.add(address, entry.best, (entry.best.alive && !is_first_round).then_some(now));
                turnover.found_dead.extend((!entry.best.alive).then(|| address.clone()));
            }
        }
        turnover.found_dead.sort_by_cached_key(|address| entries.get(address).map(|entry| entry.best.recency()));
        for member in &mut self.list {
            let entry = entries.get(&member.address).map(|entry| entry.best);
            if let Some(entry) = entry {
                member.is_read_only = entry.read_only;
                entry.superseded.iter().chain(&entry.internal).for_each(|address| member.add_address(address));
            }
            // A new pod can get the former IP address of another one.
            let others =
                || entries.iter().filter(|(address, entry)| ***address != member.address && entry.is_alive_for_all);
            member.others.retain(|former| {
                !others().any(|(address, entry)| *address == former || entry.best.internal.as_ref() == Some(former))
            });
            let is_alive = entry.is_some_and(|entry| entry.alive);
            member.dead_since = (!is_alive).then(|| member.dead_since.unwrap_or(now));
        }
    }

    fn add(&mut self, address: &Address, entry: &GossipMember, joined_at: Option<i64>) {
        self.list.push(KnownMember {
            address: address.clone(),
            others: Vec::new(),
            is_read_only: entry.read_only,
            polled_as: None,
            unused_alias: None,
            responded: None,
            last_seen: None,
            dead_since: None,
            joined_at,
        });
    }

    /// Ends the time in which the new members can replace others.
    pub(super) fn settle(&mut self, now: i64) {
        for member in &mut self.list {
            member.joined_at.take_if(|joined| (now - *joined).abs() > NEW_FOR);
        }
    }

    /// Removes the voters beyond `size` that were never seen alive, oldest first. `views`: those that have a leader.
    pub(super) fn remove_found_dead(
        &mut self,
        size: usize,
        views: &[&Gossip],
        settings: &GossipSettings,
        turnover: &mut Turnover,
    ) {
        let found_dead = turnover.found_dead.clone();
        let is_known_voter = |member: &KnownMember| !member.is_read_only && !found_dead.contains(&member.address);
        // A dead member that its peers list is a better name than one that has left the gossip.
        let has_left =
            |voter: &&KnownMember| !views.is_empty() && voter.has_left(views) && !settings.lists(&voter.name());
        let size = size + self.voters().filter(has_left).count();
        for address in &found_dead {
            if self.voters().count() <= size || self.get(address).is_none_or(|member| member.is_read_only) {
                continue;
            }
            // This member started and died between two rounds.
            let restarted = self.last_died(is_known_voter);
            turnover.changes.extend(restarted.map(|member| ClusterChange::Restarted(member.name())));
            if let Some(name) = self.take(address).and_then(|member| member.polled_as) {
                turnover.ended.push(removal(name));
            }
        }
    }

    /// Replaces or removes the dead voters beyond `size`. `views`: those that have a leader.
    pub(super) fn remove_excess_voters(
        &mut self,
        size: usize,
        views: &[&Gossip],
        now: i64,
        settings: &GossipSettings,
        turnover: &mut Turnover,
    ) {
        let has_old_voters = !self.has_only_new_voters();
        let found_dead = std::mem::take(&mut turnover.found_dead);
        while self.voters().count() > size {
            let dead = || self.voters().filter(|member| !member.is_alive() && !found_dead.contains(&member.address));
            let Some(new) = self.newcomer(|member| !member.is_read_only) else {
                // After a resize, a node that is still configured or has died last is the most likely to be needed.
                let removed = dead().min_by_key(|member| (settings.lists(&member.name()), member.dead_since));
                let Some(address) = removed.map(|member| member.address.clone()) else { return };
                self.remove(&address, turnover);
                continue;
            };
            let has_alias = new.alias().is_some();
            // The DNS name of one of the dead members will soon lead to the new one.
            let is_recent = new.joined_at.is_some_and(|joined| (now - joined).abs() <= NEW_FOR);
            if is_recent && !has_alias && dead().count() > 1 && dead().any(|member| member.alias().is_some()) {
                return;
            }
            // The gossip may not have noticed the death of its predecessor yet.
            let is_long_dead = |member: &KnownMember| member.dead_since.is_some_and(|died| now - died > NEW_FOR);
            let has_just_joined = new.joined_at.is_some_and(|joined| (now - joined).abs() <= NOTICE_TIME);
            if has_old_voters && has_just_joined && dead().all(is_long_dead) {
                return;
            }
            // Two different lasting names are two different nodes. New voters still expect the ones that they have as seeds.
            let is_expected =
                |member: &KnownMember| !has_old_voters && views.iter().any(|view| member.is_seed_in(view));
            let former = dead().max_by_key(|member| {
                (!(has_alias && member.alias().is_some()), !is_expected(member), member.dead_since)
            });
            let Some(former) = former.map(|member| member.address.clone()) else { return };
            self.replace(&former, &new.address.clone(), turnover);
        }
    }

    /// Removes the dead replicas that are configured as removed, were never polled, or have returned with a new address.
    pub(super) fn remove_replicas(&mut self, settings: &GossipSettings, turnover: &mut Turnover) {
        for (address, process) in self.dismissed.clone() {
            let is_meant = |member: &KnownMember| member.responded.is_none() || member.responded == process;
            if let Some(member) = self.last_died(|member| member.is_replica_at(&address) && is_meant(member)) {
                self.remove(&member.address.clone(), turnover);
            }
        }
        self.list.retain(|member| !member.is_read_only || member.is_alive() || member.polled_as.is_some());
        let is_discovered =
            |member: &KnownMember| member.is_read_only && member.polled_as.iter().any(|name| !settings.lists(name));
        while let Some(new) = self.newcomer(is_discovered)
            && let Some(dead) = self.last_died(is_discovered)
            && let Some((joined, died)) = new.joined_at.zip(dead.dead_since)
            && (-NOTICE_TIME..=REPLICA_GAP).contains(&(joined - died))
        {
            self.replace(&dead.address.clone(), &new.address.clone(), turnover);
        }
    }

    /// Records the processes that the new addresses in the key `removed` mean.
    pub(super) fn dismiss(&mut self, removed: &[Address]) {
        self.dismissed.retain(|address, _| removed.contains(address));
        for address in removed {
            let replica = self.list.iter().find(|member| member.is_replica_at(address));
            self.dismissed.entry(address.clone()).or_insert_with(|| replica?.responded.clone());
        }
    }

    /// Returns the addresses in the key `removed` at which another process has responded since.
    pub(super) fn returned(&self) -> Vec<Name> {
        let has_returned = |(address, process): &(&Address, &Option<Name>)| {
            self.iter().any(|member| {
                member.is_replica_at(address) && member.responded.is_some() && member.responded != **process
            })
        };
        self.dismissed.iter().filter(has_returned).map(|(address, _)| address.name()).collect()
    }

    /// Returns whether all running voters have just joined.
    pub(super) fn has_only_new_voters(&self) -> bool {
        self.voters().all(|voter| !voter.is_alive() || voter.joined_at.is_some())
    }

    /// Removes the dead voters that have left these views.
    pub(super) fn remove_unlisted(&mut self, views: &[&Gossip], turnover: &mut Turnover) {
        while let Some(voter) = self.last_died(|member| !member.is_read_only && member.has_left(views)) {
            self.remove(&voter.address.clone(), turnover);
        }
    }

    fn last_died(&self, is_selected: impl Fn(&KnownMember) -> bool) -> Option<&KnownMember> {
        self.iter().filter(|member| !member.is_alive() && is_selected(member)).max_by_key(|member| member.dead_since)
    }

    fn newcomer(&self, is_selected: impl Fn(&KnownMember) -> bool) -> Option<&KnownMember> {
        let new = self.iter().filter(|member| member.is_alive() && member.joined_at.is_some() && is_selected(member));
        new.max_by_key(|member| member.joined_at)
    }

    fn remove(&mut self, address: &Address, turnover: &mut Turnover) {
        if let Some(name) = self.take(address).map(|member| member.name()) {
            turnover.changes.push(ClusterChange::Left(name.clone()));
            turnover.ended.push(removal(name));
        }
    }

    fn replace(&mut self, dead: &Address, new: &Address, turnover: &mut Turnover) {
        let Some((former, member)) = self.take(dead).zip(self.get_mut(new)) else { return };
        member.joined_at = None;
        member.unused_alias = former.alias().filter(|_| member.polled_as.is_some()).or(former.unused_alias.clone());
        member.polled_as = member.polled_as.take().or_else(|| former.alias());
        former.others.iter().chain([&former.address]).for_each(|address| member.add_address(address));
        let (node, by) = (former.name(), member.name());
        if node == by {
            self.standby.remove(&node);
        } else {
            turnover.ended.push((node.clone(), format!("The new member {by} has taken the place of {node}.")));
            turnover.changes.push(ClusterChange::Replaced { node, by });
        }
    }

    fn take(&mut self, address: &Address) -> Option<KnownMember> {
        let member = self.list.extract_if(.., |member| member.address == *address).next()?;
        self.removed.push(address.clone());
        self.standby.extend(member.polled_as.clone().map(|name| (name, Standby::Removed)));
        Some(member)
    }

    fn get_mut(&mut self, address: &Address) -> Option<&mut KnownMember> {
        self.list.iter_mut().find(|member| member.address == *address)
    }
}

fn removal(name: Name) -> (Name, String) {
    let reason = format!("{name} has been removed from the cluster.");
    (name, reason)
}
