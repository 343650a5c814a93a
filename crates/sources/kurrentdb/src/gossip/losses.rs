//! Finds lost events: a leader has an unknown epoch that begins below the position that an earlier leader had committed.
//!
//! Only the own entry of a leader counts, while its majority follows it or it stays the leader without one. A restarted node also
//! reports events that were never replicated, and peers list the winner of an election as the leader before it has its epoch.

use std::hash::{Hash, Hasher};

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterChange, ClusterState, EventLoss, Name, NodeState};

use super::entries::Entries;
use super::members::{KnownMember, Members};
use super::response::{Gossip, GossipMember};
use super::{NODE_LIMIT, NodeGossip, successes};
use crate::address::Address;

/// The number of epochs remembered. A frozen leader reports its old one when it continues.
const EPOCH_LIMIT: usize = 8;
/// The number of losses remembered. Those without copies are dropped first.
const LOSS_LIMIT: usize = 8;
/// The seconds after which the time of an unchanged position is saved again.
const TIME_STEP: i64 = 300;

#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Losses {
    /// The IDs of the leaders' epochs, oldest first.
    epochs: Vec<Name>,
    committed: Option<Committed>,
    /// A sign that the next round confirms or refutes.
    suspected: Option<EventLoss>,
    confirmed: Vec<EventLoss>,
}

/// The last commit position of the latest epoch.
#[derive(Debug, Serialize, Deserialize)]
struct Committed {
    position: u64,
    /// In seconds since 1970.
    seen_at: i64,
    /// The process of the leader.
    process: Name,
    /// The members at that time. They may be replaced before the next leader is elected.
    holders: Vec<Holder>,
    /// The addresses of the former members.
    removed: Vec<Address>,
}

#[derive(Debug, Hash, Serialize, Deserialize)]
struct Holder {
    name: Name,
    address: Address,
    /// The position of its last event, if it was down.
    stopped_at: Option<u64>,
}

/// The data of a round.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub(super) responses: &'a [NodeGossip],
    pub(super) entries: &'a Entries<'a>,
    pub(super) members: &'a Members,
    pub(super) at: DateTime<Utc>,
    /// Whether the leader has proved that it stays the leader.
    pub(super) has_lasting_leader: bool,
}

/// A leader whose position counts.
struct Leader<'a> {
    name: Name,
    view: &'a Gossip,
    entry: &'a GossipMember,
    epoch: Name,
    epoch_start: u64,
}

impl Hash for Committed {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.position, self.seen_at / TIME_STEP, &self.process, &self.holders, &self.removed).hash(hasher);
    }
}

impl Losses {
    /// Processes a round, and adds the losses to its state.
    pub(super) fn observe(&mut self, round: Evidence<'_>, state: &mut ClusterState) {
        let leader = round.leader(state);
        match (self.suspected.take(), &leader) {
            (Some(loss), Some(leader)) if !self.refutes(&loss, leader, round) => self.confirm(loss, state),
            (Some(loss), None) if round.has_witness(&loss) => self.confirm(loss, state),
            (suspected, None) => self.suspected = suspected,
            (_, Some(leader)) => self.suspected = self.find_sign(leader, round, state),
        }
        if let Some(leader) = leader.as_ref().filter(|_| self.suspected.is_none()) {
            self.follow(leader, round);
        }
        for loss in self.confirmed.iter_mut().chain(&mut self.suspected) {
            round.update_copies(loss, leader.as_ref(), state);
        }
        state.losses = self.confirmed.iter().chain(&self.suspected).cloned().collect();
    }

    /// Returns whether the next round must follow within seconds.
    pub(super) fn awaits_confirmation(&self) -> bool {
        self.suspected.is_some()
    }

    /// Keeps only the confirmed losses, for the move to another cluster.
    pub(super) fn without_positions(self) -> Self {
        Self { confirmed: self.confirmed, ..Self::default() }
    }

    fn confirm(&mut self, loss: EventLoss, state: &mut ClusterState) {
        self.committed.iter_mut().for_each(|committed| committed.position = loss.from);
        if self.confirmed.len() >= LOSS_LIMIT {
            self.confirmed.remove(self.confirmed.iter().position(|loss| loss.copies.is_empty()).unwrap_or_default());
        }
        self.confirmed.push(loss);
        state.changes.push(ClusterChange::EventsLost);
    }

    fn find_sign(&self, leader: &Leader<'_>, round: Evidence<'_>, state: &ClusterState) -> Option<EventLoss> {
        let committed = self.committed.as_ref()?;
        if self.epochs.contains(&leader.epoch) || leader.epoch_start >= committed.position {
            return None;
        }
        // A single configured address can lead to any node. And names move to a cluster that has received a copy of all events.
        let is_copy = leader.epoch_start == 0 && leader.entry.indexed >= Some(committed.position);
        let has_names = state.setup.configured.len() > 1 && !is_copy;
        let was_member = |address: &Address| {
            committed.removed.contains(address) || committed.holders.iter().any(|holder| holder.address == *address)
        };
        let is_known = |voter: &KnownMember| {
            was_member(&voter.address)
                || (has_names && committed.holders.iter().any(|holder| holder.name == voter.name()))
        };
        // The entries of retired members are already deleted from the responses.
        let lists_former_member = leader.voters().any(was_member)
            || committed.holders.iter().any(|holder| state.removed.contains(&holder.address.name()));
        let copies =
            committed.holders.iter().filter(|holder| holder.stopped_at.is_none_or(|end| end >= leader.epoch_start));
        let mut loss = EventLoss::default();
        (loss.epoch, loss.leader) = (leader.epoch.clone(), leader.name.clone());
        (loss.from, loss.to) = (leader.epoch_start, committed.position);
        loss.last_seen_at = DateTime::from_timestamp(committed.seen_at, 0)?;
        loss.may_be_migration =
            !lists_former_member && !round.members.voters().filter(|voter| voter.is_alive()).any(is_known);
        // A pod that has replaced a holder may have its volume.
        let names =
            copies.flat_map(|holder| [&holder.name, state.node(&holder.name).map_or(&holder.name, |node| &node.name)]);
        loss.copies = names.cloned().collect();
        loss.copies.dedup();
        Some(loss)
    }

    /// Returns whether the sign came from an outdated leader. A process gives up committed events only by a restart.
    fn refutes(&self, loss: &EventLoss, leader: &Leader<'_>, round: Evidence<'_>) -> bool {
        let had_events =
            |entry: &GossipMember| self.committed.iter().any(|committed| committed.process == entry.instance);
        let is_followed_by_them = round.live_voters().any(|entry| had_events(entry) && leader.leads(entry));
        self.epochs.contains(&leader.epoch) || (leader.epoch_start >= loss.to && is_followed_by_them)
    }

    /// Records the commit position of a leader, unless its epoch is outdated.
    fn follow(&mut self, leader: &Leader<'_>, round: Evidence<'_>) {
        if !self.epochs.contains(&leader.epoch) {
            add(&mut self.epochs, leader.epoch.clone(), EPOCH_LIMIT);
        } else if self.epochs.last() != Some(&leader.epoch) {
            return;
        }
        let holder = |member: &KnownMember| {
            let is_current = round.entries.get(&member.address).is_some_and(|entry| leader.leads(entry.best));
            let stopped_at = member.last_position().filter(|_| !is_current);
            Holder { name: member.name(), address: member.address.clone(), stopped_at }
        };
        self.committed = Some(Committed {
            position: leader.entry.indexed.unwrap_or_default(),
            seen_at: round.at.timestamp(),
            process: leader.entry.instance.clone(),
            holders: round.members.iter().map(holder).collect(),
            removed: round.members.removed().to_vec(),
        });
    }
}

impl<'a> Evidence<'a> {
    fn leader(self, state: &ClusterState) -> Option<Leader<'a>> {
        let name = state.leader()?.name.clone();
        let entry = self.running(&name).filter(|entry| entry.is_live_leader())?;
        let view = successes(self.responses).find(|view| view.own_member() == Some(entry))?;
        let epoch = entry.epoch.as_ref()?;
        let leader = Leader { name, view, entry, epoch: epoch.id.as_str().into(), epoch_start: epoch.start()? };
        let is_followed =
            self.live_voters().filter(|entry| leader.leads(entry)).count() > self.live_voters().count() / 2;
        (is_followed || self.has_lasting_leader).then_some(leader)
    }

    /// Returns whether a node other than its leader reports the epoch of a loss as its own.
    fn has_witness(self, loss: &EventLoss) -> bool {
        let others = self.responses.iter().filter(|(name, _)| *name != loss.leader).flat_map(|(_, gossip)| gossip);
        others.filter_map(|view| view.own_member()?.epoch.as_ref()).any(|epoch| epoch.id == *loss.epoch)
    }

    /// Adds the nodes that have replaced a copy, and removes those that follow the leader or have none of the events.
    fn update_copies(self, loss: &mut EventLoss, leader: Option<&Leader<'_>>, state: &ClusterState) {
        for change in &state.changes {
            let is_successor = |member: &&NodeState| match change {
                ClusterChange::Replaced { node, by } => loss.copies.contains(node) && member.name == *by,
                // Its new pod may have ended before it counted as the replacement.
                ClusterChange::Left(node) => loss.copies.contains(node) && member.is_down(),
                _ => false,
            };
            let successors = state.nodes.iter().filter(is_successor).map(|member| member.name.clone());
            for name in successors.filter(|name| !loss.copies.contains(name)).collect::<Vec<_>>() {
                add(&mut loss.copies, name, NODE_LIMIT);
            }
        }
        let Some(leader) = leader else { return };
        let has_none = |entry: &GossipMember| leader.leads(entry) || entry.written.is_some_and(|end| end <= loss.from);
        loss.copies.retain(|name| !self.running(name).is_some_and(has_none));
    }

    /// Returns the entry of the member with this name, if it is alive.
    fn running(self, name: &Name) -> Option<&'a GossipMember> {
        let member = self.members.iter().find(|member| member.name() == *name || member.address.name() == *name)?;
        Some(self.entries.get(&member.address)?.best).filter(|entry| entry.alive)
    }

    fn live_voters(self) -> impl Iterator<Item = &'a GossipMember> {
        super::entries::live_voters(self.entries)
    }
}

impl Leader<'_> {
    /// Returns the addresses of the voters in its gossip, including dead ones and seeds.
    fn voters(&self) -> impl Iterator<Item = &Address> {
        let entries = self.view.members.iter().filter(|entry| !entry.read_only);
        let seeds = self.view.seeds.iter().flat_map(|seed| &seed.address);
        entries.flat_map(|entry| entry.internal.iter().chain([&entry.client])).chain(seeds)
    }

    /// Returns whether a member has the history of this leader.
    fn leads(&self, entry: &GossipMember) -> bool {
        entry.alive && entry.is_settled() && entry.epoch == self.entry.epoch
    }
}

fn add<T>(list: &mut Vec<T>, item: T, limit: usize) {
    list.push(item);
    list.drain(..list.len().saturating_sub(limit));
}
