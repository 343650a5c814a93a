//! Decides from some rounds of gossip whether a node may stop. Members are named by the address that they advertise.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use tidegate_event::figure::bytes;
use tidegate_event::{MemberRole, ViewError};

use super::StopCheck;
use crate::address::Address;
use crate::gossip::{Gossip, GossipMember};
use crate::node::Node;

const ELECTION: &str = "An election is running, or has just ended.";
/// The seconds in which the gossip notices a death. A new pod can start before that.
const NOTICE_TIME: f64 = 10.0;
/// The uptime in seconds up to which a member can be a replacement. The gossip drops a dead one after 30 minutes.
const NEW_MEMBER: f64 = 3_600.0;

/// The responses of the polled addresses.
pub(super) struct Round {
    pub(super) responses: Vec<(Node, Result<Gossip, ViewError>)>,
}

/// The facts that are not in the gossip.
#[derive(Default)]
pub(super) struct Setup {
    /// The number of voting nodes, from `ClusterSize` or `expected_nodes`.
    pub(super) size: Option<usize>,
    /// The number of configured addresses.
    pub(super) configured: usize,
    /// In seconds.
    pub(super) uptimes: BTreeMap<Address, f64>,
    pub(super) scavenging: Vec<Address>,
}

/// The gossip of a member, with its own entry.
#[derive(Clone, Copy)]
struct View<'a> {
    node: &'a Node,
    own: &'a GossipMember,
    members: &'a [GossipMember],
}

impl Round {
    fn views(&self) -> impl Iterator<Item = View<'_>> {
        self.responses.iter().filter_map(|(node, gossip)| {
            let gossip = gossip.as_ref().ok()?;
            Some(View { node, own: gossip.own_member()?, members: &gossip.members })
        })
    }

    /// Returns one polled address for each member that has responded. It prefers the advertised one, because another may
    /// lead to any node.
    pub(super) fn responding(&self) -> BTreeMap<Address, Node> {
        let mut views: Vec<View<'_>> = self.views().collect();
        views.sort_by_key(|view| view.node.address == view.own.client);
        views.into_iter().map(|view| (view.own.client.clone(), view.node.clone())).collect()
    }

    /// Returns the live members whose address was not polled.
    pub(super) fn unpolled(&self) -> BTreeSet<Address> {
        let live = self.views().flat_map(|view| view.members).filter(|member| member.alive);
        let is_new = |address: &Address| self.responses.iter().all(|(node, _)| node.address != *address);
        live.map(|member| member.client.clone()).filter(is_new).collect()
    }

    fn view_of(&self, member: &Address) -> Result<View<'_>, String> {
        self.views().find(|view| view.own.client == *member).ok_or_else(|| {
            match self.responses.iter().find(|(node, _)| node.address == *member) {
                Some((_, Err(error))) => format!("Node {member} cannot be read: {error}."),
                Some(_) => format!("Node {member} does not list itself."),
                None => format!("No polled address leads to node {member}. Check `nodes`, or set `discover = true`."),
            }
        })
    }

    fn leader(&self) -> Result<View<'_>, String> {
        let members = self.views().flat_map(|view| view.members);
        let leaders: BTreeSet<&Address> =
            members.filter(|member| member.is_live_leader()).map(|member| &member.client).collect();
        match (leaders.first(), self.responses.first()) {
            (Some(leader), _) if leaders.len() == 1 => self.view_of(leader).and_then(View::require_leader),
            (Some(_), _) => Err("The nodes disagree on the leader.".to_owned()),
            (None, Some((node, Err(error)))) if self.views().next().is_none() => {
                Err(format!("No node can be read. {}: {error}.", node.name))
            }
            (None, _) => Err("The cluster has no leader.".to_owned()),
        }
    }
}

impl<'a> View<'a> {
    fn require_leader(self) -> Result<Self, String> {
        if self.own.is_live_leader() { Ok(self) } else { Err(ELECTION.to_owned()) }
    }

    fn voters(self) -> impl Iterator<Item = &'a GossipMember> {
        self.members.iter().filter(|member| !member.read_only)
    }
}

pub(super) fn judge(name: &str, first: &Round, later: &[Round], setup: &Setup) -> StopCheck {
    let no = |reason, is_final| StopCheck { reasons: vec![reason], notes: Vec::new(), is_final };
    let leader = match steady_leader(first, later) {
        Ok(leader) => leader,
        Err(reason) => return no(reason, false),
    };
    let size = setup.size.unwrap_or_else(|| estimate_size(leader, setup));
    let live = || leader.voters().filter(|member| member.alive);
    let target = match find(name, leader, first) {
        Ok(target) => target,
        Err(reason) => return no(reason, live().count() >= size),
    };
    let needed = size.saturating_sub(usize::from(!target.read_only));
    if needed <= size / 2 {
        return no(format!("A cluster of size {size} has no majority without it, so writes would stop."), true);
    }

    let others: Vec<&GossipMember> = live().filter(|member| member.client != target.client).collect();
    let check = |member: &&GossipMember| check_member(member, leader.own, &others, first, later).err();
    let mut reasons: Vec<String> = others.iter().filter_map(check).collect();
    if others.len() < needed {
        let dead = leader.voters().filter(|member| !member.alive && member.client != target.client);
        reasons.extend(dead.map(|member| format!("Node {} is dead.", member.client)));
        reasons.push(format!("Only {} of {size} voting nodes would be left.", others.len()));
    }
    StopCheck { reasons, notes: notes(target, size, setup), is_final: false }
}

/// Returns the leader's view in the first round, if it leads in the same epoch in all rounds.
fn steady_leader<'a>(first: &'a Round, later: &[Round]) -> Result<View<'a>, String> {
    let leader = first.leader()?;
    for round in later {
        let now = round.leader()?.own;
        if now.instance != leader.own.instance || now.epoch != leader.own.epoch {
            return Err(ELECTION.to_owned());
        }
    }
    Ok(leader)
}

/// Returns the number of voting nodes; `None` if it is neither set nor can be estimated.
pub(super) fn size(round: &Round, setup: &Setup) -> Option<usize> {
    setup.size.or_else(|| Some(estimate_size(round.leader().ok()?, setup)))
}

/// Returns the number of voting nodes by the gossip. Nearly all clusters have an odd size.
///
/// A node that returns with another address leaves a dead member behind. So each new member can replace one that has died
/// before the latest start. Its own start would not do, because an election renews the times of dead members.
fn estimate_size(leader: View<'_>, setup: &Setup) -> usize {
    let (live, dead): (Vec<_>, Vec<_>) = leader.voters().partition(|member| member.alive);
    let uptimes = live.iter().filter_map(|member| setup.uptimes.get(&member.client).copied());
    let new: Vec<f64> = uptimes.filter(|uptime| *uptime < NEW_MEMBER).collect();
    let times_dead = dead.iter().filter_map(|member| Some((leader.own.stamp? - member.stamp?).as_seconds_f64()));
    let replaced =
        times_dead.filter(|time| new.iter().any(|uptime| *uptime < time + NOTICE_TIME)).take(new.len()).count();
    let replicas = leader.members.iter().filter(|member| member.read_only).count();
    (live.len() + dead.len() - replaced).max(setup.configured.saturating_sub(replicas)) | 1
}

/// Returns the member with this address, host or first part of its host. A polled address counts too.
fn find<'a>(name: &str, leader: View<'a>, round: &Round) -> Result<&'a GossipMember, String> {
    let wanted = name.rsplit("://").next().unwrap_or(name).trim_end_matches('/').to_ascii_lowercase();
    let is_named = |address: &Address| {
        let host = address.host();
        let short = host.split('.').next().filter(|_| host.parse::<IpAddr>().is_err()).unwrap_or(host);
        [&*address.to_string(), host, short, &format!("{short}:{}", address.port())].contains(&&*wanted)
    };
    let polled = round.responding();
    let is_polled_as = |member: &GossipMember| polled.get(&member.client).is_some_and(|node| is_named(&node.address));
    let mut found = leader.members.iter().filter(|member| is_named(&member.client) || is_polled_as(member));
    let problem = match (found.next(), found.next()) {
        (Some(member), None) => return Ok(member),
        (Some(_), Some(_)) => "Several members have",
        (None, _) => "No member has",
    };
    let mut names: Vec<String> = leader.members.iter().map(|member| member.client.to_string()).collect();
    names.sort();
    Err(format!("{problem} this name. The members are {}.", names.join(", ")))
}

/// Checks one of the voting members that would be left, which are `others`. `leader` is its entry in the first round.
fn check_member(
    member: &GossipMember,
    leader: &GossipMember,
    others: &[&GossipMember],
    first: &Round,
    later: &[Round],
) -> Result<(), String> {
    let name = &member.client;
    let (mut before, mut last) = (member, member);
    for round in std::iter::once(first).chain(later) {
        let View { own, members, .. } = round.view_of(name)?;
        if !matches!(own.role(), MemberRole::Leader | MemberRole::Follower) {
            return Err(format!("Node {name} is in state {}.", own.state));
        }
        if own.instance != member.instance {
            return Err(format!("Node {name} has just restarted."));
        }
        let is_reached = |other: &GossipMember| members.iter().any(|seen| seen.alive && seen.client == other.client);
        if let Some(other) = others.iter().find(|other| !is_reached(other)) {
            return Err(format!("Node {name} cannot reach node {}.", other.client));
        }
        (before, last) = (last, own);
    }
    // An entry that is only repeated shows nothing new.
    if last != before && last.flushed.is_some() && last.written > last.flushed && last.flushed == before.flushed {
        return Err(format!("Node {name} has not flushed its last write to its disk."));
    }
    match (last.flushed, leader.written) {
        (Some(flushed), Some(end)) if flushed < end => {
            Err(format!("The log on the disk of node {name} is at least {} behind.", bytes((end - flushed) as f64)))
        }
        (Some(_), Some(_)) if last.epoch == leader.epoch => Ok(()),
        (Some(_), Some(_)) => Err(format!("Node {name} is in another epoch than the leader.")),
        _ => Err(format!("Node {name} does not report its position in the log.")),
    }
}

fn notes(target: &GossipMember, size: usize, setup: &Setup) -> Vec<String> {
    let name = &target.client;
    let mut notes = Vec::new();
    if target.is_live_leader() {
        notes.push(format!("Node {name} is the leader, so writes will pause for an election."));
    }
    if !target.alive {
        notes.push(format!("The leader already lists node {name} as dead."));
    }
    if setup.scavenging.contains(&target.client) {
        notes.push(format!("Node {name} is running a scavenge, which would be interrupted."));
    }
    if setup.size.is_none() {
        notes.push(format!(
            "This assumes {size} voting nodes. For the exact size, use a user in $ops or set `expected_nodes`."
        ));
    }
    notes
}
