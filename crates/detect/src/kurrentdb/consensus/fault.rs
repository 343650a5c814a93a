//! The faults that a round of gossip can show, and their texts.

use tidegate_event::internal::{Sign, Trouble, host};
use tidegate_event::{ClusterState, Name, ViewError, ViewErrorKind};

use super::commits::check_disks;
use super::words::{list, machines, with_verb};
use crate::figure::elapsed;
use crate::kinds::commands::ERRORS;
use crate::remedy::{plain_name, repair_replication};

/// The first state of a node. It lasts for minutes with a large database.
pub(super) const STARTING: &str = "Initializing";
/// The states in which a node has not looked for its peers yet.
pub(super) const FIRST_STATES: [&str; 2] = [STARTING, "DiscoverLeader"];
pub(crate) const CHECK_MEMBERS: &str =
    "Check that more than half of the voting members run, and the network between them.";
/// The advice for a leader whose followers may be a majority, because the cluster has become smaller.
pub(crate) const SET_SIZE: &str = " If that port is open, set `expected_nodes` to the `ClusterSize` of the nodes.";

/// A problem of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeFault {
    /// Its gossip cannot be read. The other nodes may list it as dead or as alive.
    Unreadable {
        error: ViewError,
        dead_for: Vec<Name>,
        alive_for: Vec<Name>,
        /// Whether there is no connection, and the other nodes have none either.
        is_down: bool,
    },
    /// It does not replicate, and refuses the credentials. It may lack the part of the log that has the password.
    StuckAndRefusing,
    /// These nodes list it as dead.
    Dead {
        reporters: Vec<Name>,
    },
    /// It is no longer listed, and the cluster has too few voting members.
    Missing,
    /// It is down, and the leader already has all voters of its size.
    Surplus {
        leader: Name,
        size: usize,
        /// Whether it has logged that the leader shut it down.
        is_logged: bool,
    },
    /// It and all other nodes that respond list each other as dead, while those reach each other.
    CutOff {
        others: Vec<Name>,
    },
    /// It and some other nodes list each other as dead.
    BrokenLink {
        others: Vec<Name>,
        reached: Vec<Name>,
    },
    /// It is in a state that should last for seconds only.
    Unsettled {
        state: Name,
    },
    /// Its view does not have the leader of the cluster.
    Leaderless {
        state: Name,
    },
    /// It runs, in a cluster without a leader.
    Waiting,
    /// It has had another fault, and has only just begun to look for the leader.
    Joining,
    /// It is the leader in its own view, which has no majority.
    FalseLeader,
    /// It stays the leader, but lists no majority as its followers.
    NoMajority {
        trouble: Box<Trouble>,
        /// The nodes that respond, although it does not list them as alive.
        unreached: Vec<Name>,
    },
    NotInOwnView,
    SeedsOnly,
    /// It has a fault, after this number of recent starts.
    Restarting {
        starts: u32,
    },
    /// It is starting, and has this share of its log in its index.
    Rebuilding {
        percent: i64,
    },
    /// It has flushed nothing for this number of milliseconds, although it has written more.
    BlockedWriter {
        blocked: i64,
    },
}

/// A problem that belongs to no single node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ClusterFault {
    Leaders(Vec<Name>),
    /// The number of voting members is not the expected one.
    Voters {
        found: usize,
        expected: usize,
        reporters: Vec<Name>,
        /// The dead addresses that may be the missing members.
        suspects: Vec<Name>,
    },
    /// The nodes that report the same view, for each view, and the first difference.
    Differ {
        groups: Vec<Vec<Name>>,
        difference: Option<String>,
    },
}

impl NodeFault {
    pub(super) fn is_down(&self) -> bool {
        matches!(self, Self::Unreadable { is_down: true, .. })
    }

    /// Returns whether the node may have stopped.
    pub(super) fn is_silent(&self) -> bool {
        match self {
            Self::Unreadable { error, .. } => is_silent(error.kind),
            other => matches!(other, Self::Dead { .. } | Self::Missing),
        }
    }

    /// Returns whether the node has opened its database, but follows no leader.
    pub(super) fn seeks_leader(&self) -> bool {
        match self {
            Self::Unsettled { state } => ![STARTING, "ShuttingDown", "Shutdown"].contains(&&**state),
            other => matches!(other, Self::Leaderless { .. } | Self::SeedsOnly),
        }
    }

    /// Describes the fault in a few words.
    pub(super) fn headline(&self, node: &Name) -> String {
        match self {
            Self::Unreadable { is_down: true, .. } => format!("node {node} is down"),
            Self::Unreadable { error, .. } => format!("node {node} {}", failure(error.kind)),
            Self::StuckAndRefusing => format!("node {node} does not replicate, and refuses the credentials"),
            Self::Dead { .. } => format!("node {node} is listed as dead"),
            Self::Missing => format!("node {node} is missing"),
            Self::Surplus { is_logged: true, .. } => format!("node {node} was shut down as surplus"),
            Self::Surplus { .. } => format!("node {node} is down, and would be surplus"),
            Self::CutOff { .. } => format!("node {node} is cut off from the others"),
            Self::BrokenLink { others, reached } if others.len() == 1 || reached.is_empty() => {
                let mut ends = [std::slice::from_ref(node), others].concat();
                ends.sort();
                format!("nodes {} cannot reach each other", list(&ends))
            }
            Self::BrokenLink { others, .. } => format!("node {node} cannot reach {}", list(others)),
            Self::Unsettled { state } if &**state == STARTING => format!("node {node} is still starting"),
            Self::Unsettled { state } => format!("node {node} is stuck in state {state}"),
            Self::Leaderless { .. } => format!("node {node} does not see the leader"),
            Self::Waiting => format!("node {node} is waiting for a leader"),
            Self::Joining => format!("node {node} is joining the cluster"),
            Self::FalseLeader => format!("node {node} acts as a second leader"),
            Self::NoMajority { .. } => format!("node {node} leads without showing a majority"),
            Self::NotInOwnView => format!("node {node} does not list itself"),
            Self::SeedsOnly => format!("node {node} has found no other member"),
            Self::Restarting { .. } => format!("node {node} keeps restarting"),
            Self::Rebuilding { percent } => format!("node {node} is rebuilding its index ({percent} %)"),
            Self::BlockedWriter { .. } => format!("the writer of node {node} is blocked"),
        }
    }

    /// Describes the observations in one sentence.
    pub(super) fn cause(&self, node: &Name) -> String {
        match self {
            Self::Unreadable { error, dead_for, alive_for, .. } => {
                let others = match (dead_for.as_slice(), alive_for.as_slice()) {
                    ([], []) => String::new(),
                    ([], alive_for) => format!("; {} it as alive", with_verb(alive_for, "list")),
                    (dead_for, _) => format!("; {} it as dead", with_verb(dead_for, "list")),
                };
                format!("Cannot read {node}: {}{others}.", error.message.trim_end_matches('.'))
            }
            Self::StuckAndRefusing => format!(
                "{node} responds with 401. The other nodes report that it is behind, and that its log position does not advance."
            ),
            Self::Dead { reporters } => format!("{} {node} as dead.", with_verb(reporters, "list")),
            Self::Missing => format!("No node lists {node} any more, and the cluster has too few voting members."),
            Self::Surplus { leader, size, .. } => format!(
                "The leader {leader} has all {size} voting nodes of its ClusterSize, and shuts down any further one."
            ),
            Self::CutOff { others } => {
                format!("{node} responds, but lists {} as dead, and they list it as dead.", list(others))
            }
            Self::BrokenLink { others, reached } => {
                let reached =
                    if reached.is_empty() { String::new() } else { format!("; it reaches {}", list(reached)) };
                format!("{node} responds, but lists {} as dead, and is listed as dead in turn{reached}.", list(others))
            }
            Self::Unsettled { state } if &**state == STARTING => {
                format!("{node} is in state {state}, in which it opens and verifies its database and its index.")
            }
            Self::Unsettled { state } => format!("{node} is in state {state}, which usually lasts for seconds."),
            Self::Leaderless { state } => format!("{node} is in state {state}, but follows no leader with a majority."),
            Self::Waiting => format!("{node} is running, but no node leads a majority."),
            Self::Joining => format!("{node} is running, and does not follow the leader yet."),
            Self::FalseLeader => format!("{node} lists itself as leader, but the majority follows another node."),
            Self::NoMajority { unreached, .. } => {
                let unreached = if unreached.is_empty() {
                    String::new()
                } else {
                    format!("; {}, but it does not reach them by gossip", with_verb(unreached, "respond"))
                };
                format!("{node} stays the leader, but lists no majority of the voting members as followers{unreached}.")
            }
            Self::NotInOwnView => format!("The gossip of {node} has no entry for the node itself."),
            Self::SeedsOnly => format!("The gossip of {node} lists only seeds."),
            Self::Restarting { starts } => format!("{node} has started {starts} times in the last 15 minutes."),
            Self::Rebuilding { percent } => {
                format!("{node} has indexed {percent} % of its log, and joins the cluster when it has finished.")
            }
            Self::BlockedWriter { blocked } => {
                format!(
                    "{node} has flushed nothing to its disk for at least {}, although data waits.",
                    elapsed(*blocked)
                )
            }
        }
    }

    /// Returns the trouble, with the next step. `do_others_lead`: the writes depend on the other nodes.
    pub(super) fn trouble(&self, node: &Name, do_others_lead: bool) -> Trouble {
        let keep_others = if do_others_lead { " Keep the other nodes running." } else { "" };
        let name = plain_name(node);
        let machine = host(&name);
        let with_sign = |sign| Trouble::new(sign, [node.clone()]);
        let repair = |text: String| with_sign(Sign::Running).with_repair(text);
        let guess = |text: String| Trouble { guess: Some(text.into()), ..with_sign(Sign::Running) };
        match self {
            Self::Unreadable { error, .. } => of_failure(error.kind, std::slice::from_ref(node)),
            Self::Dead { .. } => with_sign(Sign::Silent),
            Self::Missing => with_sign(Sign::Missing),
            Self::Surplus { .. } => with_sign(Sign::Surplus).with_afterwards(format!(
                "Starting {name} cannot help yet. To keep it, finish the resize or replacement, or raise ClusterSize on all \
                 nodes."
            )),
            Self::NoMajority { trouble, .. } => Trouble::clone(trouble),
            Self::StuckAndRefusing => repair(repair_replication(&name)),
            Self::Rebuilding { .. } => repair(format!(
                "Do not restart {name}: it would repeat a part of the work. A large database needs hours, and the progress \
                 pauses during index merges.{keep_others}"
            )),
            Self::BlockedWriter { .. } => repair(format!("{}{keep_others}", check_disks(std::slice::from_ref(node)))),
            Self::Waiting => guess(CHECK_MEMBERS.to_owned()),
            Self::Joining => guess("Wait: a node usually joins within seconds.".to_owned()),
            Self::Unsettled { state } if &**state == "ReadOnlyLeaderless" => guess(format!(
                "On {machine}, check that GossipSeed or ClusterDns leads to the current voting nodes. Read the errors: {ERRORS}"
            )),
            Self::CutOff { others } | Self::BrokenLink { others, .. } => with_sign(Sign::Running).with_afterwards(format!(
                "Check the network from {name} to {}, also the replication port, and their certificates.",
                list(others)
            )),
            Self::SeedsOnly | Self::NotInOwnView => with_sign(Sign::Running).with_afterwards(format!(
                "On {machine}, check GossipSeed or ClusterDns, the address that the node advertises, and port 2113."
            )),
            Self::Unsettled { .. } | Self::Leaderless { .. } | Self::FalseLeader | Self::Restarting { .. } => {
                guess(format!("Read the errors on {machine}: {ERRORS}"))
            }
        }
    }
}

impl ClusterFault {
    /// Describes the fault in a few words.
    pub(super) fn headline(&self) -> String {
        match self {
            Self::Voters { found, expected, .. } if found + 1 < *expected => {
                format!("{} of {expected} voting members are missing", expected - found)
            }
            Self::Voters { found, expected, .. } if found < expected => "a member is missing".to_owned(),
            Self::Voters { .. } => "there are more members than expected".to_owned(),
            Self::Leaders(_) | Self::Differ { .. } => "the nodes disagree".to_owned(),
        }
    }

    /// Describes the observations in one sentence.
    pub(super) fn cause(&self) -> String {
        match self {
            Self::Leaders(leaders) => format!("{} are each listed as leader.", list(leaders)),
            Self::Voters { found, expected, reporters, suspects } => {
                let seeds =
                    if suspects.is_empty() { String::new() } else { format!("; dead seeds: {}", list(suspects)) };
                let members = if *found == 1 { "member" } else { "members" };
                format!("{} {found} voting {members} instead of {expected}{seeds}.", with_verb(reporters, "list"))
            }
            Self::Differ { difference: Some(difference), .. } => format!("The views differ: {difference}."),
            Self::Differ { groups, difference: None } => {
                let each: Vec<String> = groups.iter().map(|group| format!("one from {}", list(group))).collect();
                format!("There are {} different views: {}.", groups.len(), each.join(", "))
            }
        }
    }

    /// Returns the next step.
    pub(super) fn remedy(&self) -> &'static str {
        match self {
            Self::Voters { found, expected, .. } if found > expected => {
                "Set `expected_nodes` to the ClusterSize of the nodes. If that is right, look for a node that you have removed."
            }
            Self::Voters { .. } => {
                "Check that every node runs. If the size of the cluster has changed, set `expected_nodes` of the source."
            }
            Self::Leaders(_) | Self::Differ { .. } => {
                "Check the network between the nodes, and their ClusterSize. The status page shows the view of each node."
            }
        }
    }
}

/// Returns whether a node that fails in this way has sent nothing, so that it may be down.
pub(crate) fn is_silent(kind: ViewErrorKind) -> bool {
    matches!(kind, ViewErrorKind::Refused | ViewErrorKind::TimedOut)
}

/// Describes a failed request, with the node as the subject.
pub(super) fn failure(kind: ViewErrorKind) -> &'static str {
    match kind {
        ViewErrorKind::Refused | ViewErrorKind::TimedOut => "does not respond",
        ViewErrorKind::Tls => "fails the TLS handshake",
        ViewErrorKind::Unauthorized => "requires valid credentials",
        ViewErrorKind::Unavailable => "responds with an error",
        ViewErrorKind::Malformed => "returns an invalid response",
        ViewErrorKind::ForeignCluster => "belongs to another cluster",
        _ => "cannot be read",
    }
}

/// Returns the trouble of nodes whose requests fail.
pub(super) fn of_failure(kind: ViewErrorKind, nodes: &[Name]) -> Trouble {
    let repair = match kind {
        ViewErrorKind::Tls => format!("Check the certificate of {}, and `ca_file` of the source.", list(nodes)),
        ViewErrorKind::Unauthorized => {
            "Correct `credentials` or `bearer_token` of the source, then run `tidegate check --probe`.".to_owned()
        }
        ViewErrorKind::Malformed | ViewErrorKind::ForeignCluster => {
            format!("Check which program listens at {}, and correct `nodes` of the source.", list(nodes))
        }
        ViewErrorKind::Unavailable => format!("Read the errors on {}: {ERRORS}", machines(nodes)),
        _ => return Trouble::new(Sign::Silent, nodes.iter().cloned()),
    };
    Trouble::default().with_repair(repair)
}

/// Returns the trouble of leaders without a visible majority. The gossip does not show whether one runs alone, or is cut off.
pub(super) fn of_leaders(state: &ClusterState, leaders: &[Name], may_have_shrunk: bool) -> Trouble {
    if !matches!(leaders, [leader] if state.has_follower(leader)) {
        return Trouble::new(Sign::Leaders { may_have_shrunk }, leaders.iter().cloned());
    }
    let set_size = if may_have_shrunk { SET_SIZE } else { "" };
    let leader = list(leaders);
    let repair = format!("Keep {leader} and its followers running, and check port 2113 between the nodes.{set_size}");
    Trouble::default().with_repair(repair)
}
