//! Finds the nodes that stay the leader. Such a node accepts writes, because it would step down without a majority.
//!
//! The gossip may not show that majority: replication has its own port, and a node with `ClusterSize=1` needs no follower.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_detect::internal::plan::leader_without_follower;
use tidegate_detect::internal::{LEADER_PROOF, to_ms};
use tidegate_event::{ClusterState, MemberRole, Name, NodeState, Presence};

#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Terms {
    /// The term of each member whose last response said that it leads.
    members: BTreeMap<Name, Term>,
    /// The last lone leader, until a leader shows a majority. It may have events that the others lack.
    last_lone: Option<Name>,
}

#[derive(Debug, Hash, Serialize, Deserialize)]
struct Term {
    process: Option<Name>,
    epoch: Option<Name>,
    leads: Age,
    /// The first round of the term, in milliseconds. The cursor of an earlier release lacks it.
    #[serde(default)]
    began_at: Option<i64>,
    /// `None` while it lists a majority as its followers.
    lacks_majority: Option<Age>,
    /// `None` if it has a majority, or has stayed the leader without any follower.
    minority: Option<Minority>,
}

/// The followers of a leader without a majority.
#[derive(Debug, Clone, Copy, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Minority {
    Follows,
    /// In milliseconds.
    LostAt(i64),
}

/// How long the responses of a node have shown something. It has no end time, so that a steady cluster causes no write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Age {
    /// In milliseconds.
    Since(i64),
    Proven,
}

impl Terms {
    /// Processes a round, and adds the nodes that stay the leader to its state. `now`: the time of the nodes, in milliseconds.
    pub(super) fn observe(&mut self, state: &mut ClusterState, now: i64) {
        self.members.retain(|member, _| state.nodes.iter().any(|node| node.member == *member));
        for node in state.nodes.iter().filter(|node| node.presence == Presence::Up) {
            let last = self.members.remove(&node.member);
            if node.role == Some(MemberRole::Leader) {
                self.members.insert(node.member.clone(), Term::after(last, node, state, now));
            }
        }
        for node in &mut state.nodes {
            let term = self.members.get(&node.member).filter(|term| term.process == node.instance);
            node.had_follower = term.is_some_and(|term| term.minority.is_some());
        }
        // A node that has reported the size 1 needs no further proof.
        let is_size_one = state.size.of_leader == Some(1);
        let lone = self.leading(state, |term| term.is_lone() || (is_size_one && term.lacks_majority.is_some()));
        state.lone_leader = lone.first().map(|node| node.name.clone());
        let mut leaders: Vec<Name> = lone.iter().map(|node| node.member.clone()).chain(state.leaders.clone()).collect();
        // A leader that was just cut off keeps its role for some seconds, so it does not count next to its successor.
        if leaders.is_empty() {
            leaders.extend(self.leading(state, |term| term.leads == Age::Proven).into_iter().map(|node| node.member));
        }
        leaders.sort();
        leaders.dedup();
        state.leaders = leaders;

        let shows_majority = |leader: &NodeState| leader.followers.is_some() && !state.lacks_majority(leader);
        let alone = leader_without_follower(state).cloned();
        self.last_lone = alone.clone().or(self.last_lone.take());
        self.last_lone.take_if(|name| state.has_follower(name) || state.leader().is_some_and(shows_majority));
        state.former_lone_leader = self.last_lone.clone().filter(|_| alone.is_none());
    }

    /// Returns whether the only leader has proved that it stays the leader.
    pub(super) fn has_lasting_leader(&self, state: &ClusterState) -> bool {
        let lasting = self.leading(state, |term| term.leads == Age::Proven);
        state.leader().is_some_and(|leader| state.lone_leader.is_some() || lasting.contains(leader))
    }

    /// Returns the time since the first round in the term of the leader; zero without a leader.
    pub(super) fn leader_age(&self, state: &ClusterState, now: i64) -> Duration {
        let began_at = state.leader().and_then(|leader| self.members.get(&leader.member)?.began_at);
        Duration::from_millis(began_at.and_then(|at| u64::try_from(now - at).ok()).unwrap_or_default())
    }

    /// Returns the nodes that lead in this round, and whose term is selected.
    fn leading(&self, state: &ClusterState, is_selected: impl Fn(&Term) -> bool) -> Vec<NodeState> {
        let leads = |node: &&NodeState| {
            let term = self.members.get(&node.member).filter(|term| term.process == node.instance);
            node.role == Some(MemberRole::Leader) && term.is_some_and(&is_selected)
        };
        state.voters().filter(leads).cloned().collect()
    }
}

impl Term {
    /// Returns the term after a further response of the leader.
    fn after(last: Option<Self>, node: &NodeState, state: &ClusterState, now: i64) -> Self {
        let lacks_majority = state.lacks_majority(node);
        // A lone leader elects itself again whenever a peer arrives.
        let continues = |term: &Self| term.epoch == node.epoch || (term.is_lone() && lacks_majority);
        let last = last.filter(|term| term.process == node.instance).filter(continues);
        let minority = match last.as_ref().and_then(|term| term.minority) {
            _ if state.has_follower(&node.name) => lacks_majority.then_some(Minority::Follows),
            Some(Minority::Follows) => Some(Minority::LostAt(now)),
            Some(Minority::LostAt(at)) if (now - at).abs() < to_ms(LEADER_PROOF) => Some(Minority::LostAt(at)),
            _ => None,
        };
        Self {
            minority,
            process: node.instance.clone(),
            epoch: node.epoch.clone(),
            began_at: last.as_ref().and_then(|term| term.began_at).or(Some(now)),
            leads: Age::after(last.as_ref().map(|term| term.leads), now),
            lacks_majority: lacks_majority.then(|| Age::after(last.and_then(|term| term.lacks_majority), now)),
        }
    }

    fn is_lone(&self) -> bool {
        self.lacks_majority == Some(Age::Proven)
    }
}

impl Age {
    fn after(last: Option<Self>, now: i64) -> Self {
        match last {
            Some(Self::Since(since)) if now - since < to_ms(LEADER_PROOF) => Self::Since(since.min(now)),
            Some(_) => Self::Proven,
            None => Self::Since(now),
        }
    }
}
