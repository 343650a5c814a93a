//! Decides from a few successive states whether a node may stop.

use tidegate_detect::internal::{SetupWarning, plan};
use tidegate_event::figure::bytes;
use tidegate_event::internal::{host, is_name_of, short_host};
use tidegate_event::{ClusterState, MemberRole, Name, NodeState, Presence, Resource};

use super::StopCheck;

const ELECTION: &str = "An election is running, or has just ended.";

/// Judges the node with this name. `first` is the state at the start of the check.
pub(super) fn judge(name: &str, first: &ClusterState, later: &[ClusterState]) -> StopCheck {
    let last = later.last().unwrap_or(first);
    // A script that stops a node also starts it again.
    if let Some(advice) = find(name, last).ok().and_then(|node| plan::for_copies(last, node.names())) {
        return StopCheck { reasons: vec![advice], is_final: true, ..StopCheck::default() };
    }
    let mut check = judge_majority(name, first, later);
    check.notes.extend(plan::for_members(last));
    check
}

fn judge_majority(name: &str, first: &ClusterState, later: &[ClusterState]) -> StopCheck {
    let no = |reason, is_final| StopCheck { reasons: vec![reason], is_final, ..StopCheck::default() };
    let last = later.last().unwrap_or(first);
    if let Some(address) = std::iter::once(first).chain(later).flat_map(|state| &state.setup.foreign).next() {
        return no(format!("The configured address {address} leads to another cluster."), false);
    }
    let (leader, leader_now) = match steady_leader(first, later) {
        Ok(leader) => leader,
        Err(reason) => return no(reason, false),
    };
    let size = first.size.for_stop_check().max(last.size.for_stop_check());
    let live = || first.voters().filter(|node| node.is_alive());
    let target = match find(name, first) {
        Ok(target) => target,
        Err(reason) => return no(reason, live().count() >= size && !last.size.is_in_doubt),
    };
    let needed = size.saturating_sub(usize::from(!target.is_read_only));
    if needed <= size / 2 {
        return no(format!("A cluster of size {size} has no majority without it, so writes would stop."), true);
    }

    let others: Vec<&NodeState> = live().filter(|node| node.member != target.member).collect();
    // Followers receive only what the leader has flushed.
    let end = leader.written.min(leader_now.flushed);
    let check = |node: &&NodeState| {
        let end = if node.member == leader.member { leader.written } else { end };
        check_rounds(node, &others, first, later).and_then(|now| check_log(now, end, leader)).err()
    };
    let mut reasons: Vec<String> = others.iter().filter_map(check).collect();
    // If the size is only assumed, any further address may be a voter.
    if others.len() < needed || last.size.is_assumed() {
        let absent = first.voters().filter(|node| !node.is_alive() && node.member != target.member);
        reasons.extend(absent.filter_map(|node| require_response(node).err()));
    }
    if others.len() < needed {
        reasons.push(format!("Only {} of {size} voting nodes would be left.", others.len()));
        if last.size.of_processes > Some(last.size.voters) && last.size.reported.is_none() {
            reasons.push(format!(
                "The nodes have run as a cluster of {size}, and keep their ClusterSize until they restart. If they already \
                 have a lower one, use a user in $ops, which can read it."
            ));
        }
    }
    let mut notes = notes(&target, leader, leader_now);
    if let Some(warning) = SetupWarning::Size.details(&Resource::new(), last) {
        let sentences = if last.size.is_in_doubt { &mut reasons } else { &mut notes };
        sentences.push(format!("{} {}", warning.cause, warning.remedy));
    }
    let assumed_size = (last.size.is_assumed() && !last.size.is_in_doubt).then_some(size);
    notes.extend(assumed_size.map(|size| {
        format!("This assumes {size} voting nodes. For the exact size, use a user in $ops or set `expected_nodes`.")
    }));
    StopCheck { reasons, notes, assumed_size, ..StopCheck::default() }
}

/// Returns the leader in the first and the last round, if it leads in the same epoch in all of them.
fn steady_leader<'a>(
    first: &'a ClusterState,
    later: &'a [ClusterState],
) -> Result<(&'a NodeState, &'a NodeState), String> {
    let leader = unanimous_leader(first)?;
    let mut now = leader;
    for state in later {
        now = unanimous_leader(state)?;
        if now.instance != leader.instance || now.epoch != leader.epoch {
            return Err(ELECTION.to_owned());
        }
    }
    Ok((leader, now))
}

fn unanimous_leader(state: &ClusterState) -> Result<&NodeState, String> {
    let failure = state.nodes.iter().find_map(|node| Some((&node.name, node.error.as_ref()?)));
    match (state.leader(), failure) {
        _ if state.is_leader_disputed => Err("The nodes disagree on the leader.".to_owned()),
        (Some(leader), _) => require_response(leader).map(|()| leader),
        (None, Some((name, error))) if !state.nodes.iter().any(NodeState::is_alive) => {
            Err(format!("No node can be read. {name}: {error}."))
        }
        (None, _) => Err("The cluster has no leader.".to_owned()),
    }
}

fn require_response(node: &NodeState) -> Result<(), String> {
    let name = &node.name;
    Err(match (node.presence, &node.error) {
        (Presence::Up, _) => return Ok(()),
        (Presence::Dead, _) => format!("Node {name} is dead."),
        (Presence::Missing, _) => format!("Node {name} is missing."),
        (Presence::NotReachableFromHere, Some(error)) => format!(
            "Node {name} is alive, but its advertised address cannot be reached from here: {error}. List a reachable \
             address for each node."
        ),
        (_, Some(error)) => format!("Node {name} cannot be read: {error}."),
        (_, None) => format!("No polled address leads to node {name}. List the addresses of all nodes."),
    })
}

/// Returns the node with this address, pod, host or first part of its host. Its other and former addresses count too.
pub(super) fn find(name: &str, state: &ClusterState) -> Result<NodeState, String> {
    let wanted = name.rsplit("://").next().unwrap_or(name).trim_end_matches('/').to_ascii_lowercase();
    let is_named = |name: &Name| {
        let port = &name[host(name).len()..];
        is_name_of(wanted.strip_suffix(port).filter(|short| *short == short_host(name)).unwrap_or(&wanted), name)
    };
    // Another node may have had the same address earlier.
    let mut found: Vec<&NodeState> = state.nodes.iter().filter(|node| is_named(&node.name)).collect();
    if found.is_empty() {
        found.extend(state.nodes.iter().filter(|node| node.names().any(is_named)));
    }
    let problem = match (found.first(), state.removed.iter().find(|name| is_named(name))) {
        (Some(node), _) if found.iter().all(|other| other.member == node.member) => return Ok(NodeState::clone(node)),
        (Some(_), _) => "Several members have",
        (None, Some(removed)) => {
            let mut node = NodeState::new(removed.clone());
            (node.presence, node.is_read_only) = (Presence::Dead, true);
            return Ok(node);
        }
        (None, None) => "No member has",
    };
    let names: Vec<&str> = state.nodes.iter().map(|node| &*node.name).collect();
    Err(format!("{problem} this name. The members are {}.", names.join(", ")))
}

/// Checks one of the voters that would be left, which are `others`. Returns its last state.
fn check_rounds<'a>(
    node: &'a NodeState,
    others: &[&NodeState],
    first: &'a ClusterState,
    later: &'a [ClusterState],
) -> Result<&'a NodeState, String> {
    let name = &node.name;
    let (mut before, mut last) = (node, node);
    for state in std::iter::once(first).chain(later) {
        let now = state.node(name).ok_or_else(|| format!("Node {name} has not responded in each round."))?;
        require_response(now)?;
        let own_state = now.state.as_ref().ok_or_else(|| format!("Node {name} does not list itself."))?;
        if !matches!(now.role, Some(MemberRole::Leader | MemberRole::Follower)) {
            return Err(format!("Node {name} is in state {own_state}."));
        }
        if now.instance != node.instance {
            return Err(format!("Node {name} has just restarted."));
        }
        if let Some(other) = others.iter().find(|other| now.unreached_peers.contains(&other.name)) {
            return Err(format!("Node {name} cannot reach node {}.", other.name));
        }
        (before, last) = (last, now);
    }
    if last.keeps_restarting() {
        return Err(format!("Node {name} has started {} times in the last 15 minutes.", last.recent_starts));
    }
    // One interval without a flush is enough here, unlike for an alert. An entry that is only repeated shows nothing new.
    let is_new = (last.reported_at, last.written) != (before.reported_at, before.written);
    if is_new && last.flushed.is_some() && last.written > last.flushed && last.flushed == before.flushed {
        return Err(format!("Node {name} has not flushed its last write to its disk."));
    }
    Ok(last)
}

/// Checks that a node has the leader's log up to `end` on its disk.
fn check_log(node: &NodeState, end: Option<u64>, leader: &NodeState) -> Result<(), String> {
    let name = &node.name;
    match (node.flushed, end) {
        (Some(flushed), Some(end)) if flushed < end => {
            Err(format!("The log on the disk of node {name} is at least {} behind.", bytes((end - flushed) as f64)))
        }
        (Some(_), Some(_)) if node.epoch == leader.epoch => Ok(()),
        (Some(_), Some(_)) => Err(format!("Node {name} is in another epoch than the leader.")),
        _ => Err(format!("Node {name} does not report its position in the log.")),
    }
}

fn notes(target: &NodeState, leader: &NodeState, leader_now: &NodeState) -> Vec<String> {
    let name = &target.name;
    let mut notes = Vec::new();
    if leader_now.flushed.is_some() && leader_now.flushed < leader.written {
        notes.push(format!("The writer of the leader {} is blocked, so the cluster commits no writes.", leader.name));
    } else if target.member == leader.member {
        notes.push(format!("Node {name} is the leader, so writes will pause for an election."));
    }
    if target.presence == Presence::Dead {
        notes.push(format!("The leader already lists node {name} as dead."));
    }
    notes
}
