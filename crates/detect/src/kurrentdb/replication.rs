use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::fleet;
use tidegate_event::{IssueEvent, MemberRole, Presence, Resource, Signal};

use crate::clock::to_ms;
use crate::figure::duration;
use crate::kinds::REPLICATION_LAG;
use crate::resources::{Resources, Times, Tracked};
use crate::sequence::Rules;
use crate::{BlindSpot, ClusterRound, ClusterRounds, Condition, Detector, Finding, Inputs, PendingIssue};
use alert::Nodes;
use follower::{Follower, Lag, LagChange};

mod alert;
mod builder;
mod follower;
#[cfg(test)]
mod tests;

pub use builder::ReplicationLagBuilder;

/// The `replication-lag` detector: finds followers and read-only replicas that are far behind their leader.
///
/// The lag is the difference between the [written](tidegate_event::Member::written) log of the leader and of the node.
/// Each value comes from the node's own entry in the same round of gossip, because entries about other nodes are
/// seconds old. The issue is on the node, by its configured name.
///
/// - **Opens** after 10 minutes with more than 64 MiB in every round. A member that is catching up may take hours, so
///   it is an issue only if its lag has not shrunk by at least 1/64 of the limit (1 MiB) for 10 minutes. The same applies
///   to read-only replicas, because their state does not show whether they are catching up.
/// - **Closes** after two rounds and one minute below 64 MiB, or when the node becomes the leader. It also closes when
///   the node has not been measured for 100 s and is no longer polled, or no longer a member in the leader's gossip.
/// - **Missing data**: a round counts only if the node responded and exactly one leader reports its position. After 100
///   s without such a round, the state is unknown, and counting starts again.
///
/// **Inputs**: [gossip rounds](tidegate_event::ClusterViews) whose members have `written`.
#[derive(Debug)]
pub struct ReplicationLag {
    settings: ReplicationLagBuilder,
    rules: Rules,
    rounds: ClusterRounds,
    nodes: Resources<Follower>,
}

impl ReplicationLag {
    /// The kind of issue.
    pub const KIND: &'static str = "replication-lag";

    /// Returns the default settings.
    pub fn builder() -> ReplicationLagBuilder {
        ReplicationLagBuilder::standard()
    }

    /// Returns the number of monitored nodes.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    fn round(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        let Some(leader) = state.leader() else { return };
        let Some(leader_written) = leader.own_position() else { return };
        for member in &state.nodes {
            let Some(written) = member.own_position() else { continue };
            let lag = Lag {
                written,
                leader_written,
                leads: member.member == leader.member,
                // A new replica has the state of a current one while it copies the log.
                catching_up: member.role == Some(MemberRole::CatchingUp) || member.is_read_only,
            };
            let resource = views.resource.clone().with_node(member.name.clone());
            self.node(&Nodes { resource: &resource, member, leader: &leader.name }, lag, views.at, findings);
        }
    }

    /// Closes the issues of nodes that have left the cluster.
    fn close_departed(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        let silence = to_ms(self.settings.stale_after());
        for resource in self.nodes.open_and_silent(&views.resource, views.at.timestamp_millis(), silence) {
            let node = state.nodes.iter().find(|node| node.is_polled() && Some(&node.name) == resource.node.as_ref());
            let cause = match node.map(|node| node.presence) {
                None => "The node is no longer monitored.",
                Some(Presence::Missing) => "The node does not respond, and the leader no longer lists it as a member.",
                Some(_) => continue,
            };
            self.nodes.remove(&resource);
            findings.push(self.nodes.finding(&resource, Condition::cleared(cause), views.at));
        }
    }

    fn node(&mut self, nodes: &Nodes<'_>, lag: Lag, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let resource = nodes.resource;
        let ms = at.timestamp_millis();
        let round =
            |node: &mut Tracked<Follower>, times: Times| node.advance(times).then(|| node.round(&self.rules, lag, ms));
        // A leader is only updated if it has a state from when it was a follower.
        let verdict = if lag.leads {
            self.nodes.update_existing(resource, ms, round)
        } else {
            self.nodes.update(resource, ms, round)
        };
        let condition = match verdict {
            None | Some(LagChange::Same) => return,
            Some(LagChange::Met(behind)) => Condition::Met(nodes.met(&self.settings, lag, behind)),
            Some(LagChange::Cleared) => nodes.cleared(&self.settings, lag),
        };
        let has_caught_up = lag.leads || lag.bytes() < self.settings.close().limit();
        findings.push(self.nodes.measured(resource, condition, has_caught_up, at));
    }
}

impl Detector for ReplicationLag {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        ClusterRounds::inputs()
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        Some((REPLICATION_LAG, self.rules.open.limit))
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match self.rounds.observe(signal) {
            Some(round) => {
                self.round(&round, findings);
                self.close_departed(&round, findings);
            }
            None => self.nodes.observe(signal, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || {
            let silent = duration(self.settings.stale_after());
            format!(
                "The replication lag has not been measured for {silent}. It requires the log positions of the node and of \
                 exactly one leader."
            )
        };
        self.nodes.tick(now, why, findings);
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let pending = |(resource, follower): (&Resource, &Follower)| {
            Some(PendingIssue::of(resource.clone(), alert::pending(resource, &self.settings, follower.pending()?)))
        };
        self.nodes.without_issue(cluster).filter_map(pending).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.nodes.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.nodes.save_progress(&format!("{:?}", self.rules))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.nodes.restore_progress(&format!("{:?}", self.rules), saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.nodes.remove(issue.key.resource());
    }
}

// The default settings.
const LIMIT: f64 = 64.0 * 1024.0 * 1024.0;
const OPEN_AFTER: Duration = Duration::from_mins(10);
const CLOSE_AFTER: Duration = Duration::from_mins(1);
const CLOSE_ROUNDS: u32 = 2;
/// Three rounds of gossip at the usual two a minute, with some margin.
const STALE_AFTER: Duration = Duration::from_secs(100);
/// The maximum number of nodes.
const MAX_NODES: usize = fleet::MAX_NODES;
