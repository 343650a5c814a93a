//! A cluster of three nodes, and the signals that its sources would submit.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{
    ClusterSize, ClusterState, ClusterViews, Fields, LogLevel, LogRecord, Member, MemberRole, Name, NodeState,
    NodeView, Presence, Resource, Sample, Signal, SizeSource, View, ViewError, ViewErrorKind,
};

use super::schedule::NodeChange;
use crate::world::resource;

const NODES: [&str; 3] = ["db-1:2113", "db-2:2113", "db-3:2113"];

pub(super) struct Cluster {
    /// The start of each node's process; `None` while it is down.
    started_at: [Option<DateTime<Utc>>; 3],
    /// The node that leads, or that is the first candidate.
    leader: usize,
    is_electing: bool,
    /// The usage of a disk, in percent.
    pub(super) disk: u8,
}

impl Cluster {
    pub(super) fn new(now: DateTime<Utc>) -> Self {
        Self { started_at: [Some(now - TimeDelta::days(1)); 3], leader: 0, is_electing: false, disk: 50 }
    }

    /// Returns the line that the node logs.
    pub(super) fn change(&mut self, node: usize, change: NodeChange, now: DateTime<Utc>) -> Option<LogRecord> {
        self.started_at[node] = (change == NodeChange::Start).then_some(now);
        self.is_electing |= node == self.leader;
        let (level, message) = match change {
            NodeChange::Crash => (LogLevel::Fatal, "Host terminated unexpectedly."),
            NodeChange::Truncate { is_committed: false } => (LogLevel::Information, "OFFLINE TRUNCATION IS NEEDED."),
            NodeChange::Truncate { is_committed: true } => {
                (LogLevel::Error, "ATTEMPT TO TRUNCATE EPOCH WITH COMMITTED RECORDS.")
            }
            NodeChange::Stop | NodeChange::Start => return None,
        };
        let line = LogRecord::new(resource(NODES[node]), message, now).with_level(level);
        Some(line.with_fields(Fields::from_iter([("ProcessId", 7)])))
    }

    pub(super) fn elect(&mut self) {
        self.is_electing = true;
    }

    /// Returns the samples of a poll.
    pub(super) fn samples(&self, now: DateTime<Utc>) -> Vec<Signal> {
        let up_time = |(node, started_at): (&str, Option<DateTime<Utc>>)| {
            let seconds = (now - started_at?).as_seconds_f64().max(0.0);
            Some(Sample::new("kurrentdb.proc_up_time_seconds", resource(node), seconds, "s", now).expect("finite"))
        };
        let volume = Sample::volume(&resource(NODES[2]), "/data", u64::from(self.disk) << 30, 100 << 30, now);
        NODES.into_iter().zip(self.started_at).filter_map(up_time).chain(volume).map(Signal::from).collect()
    }

    /// Returns a gossip round, and ends an election that has a majority.
    pub(super) fn gossip(&mut self, voters: usize, now: DateTime<Utc>) -> [Signal; 2] {
        let running: Vec<usize> = (1..=3).map(|next| (self.leader + next) % 3).filter(|it| self.runs(*it)).collect();
        let has_majority = running.len() > 1;
        let leader = (has_majority && !self.is_electing).then_some(self.leader);
        if leader.is_none() {
            self.is_electing = !has_majority;
            self.leader = running.first().copied().unwrap_or_default();
        }
        let mut state = ClusterState::default();
        state.size = ClusterSize::new(voters, SizeSource::Configured);
        state.leaders.extend(leader.map(|leader| Name::from(NODES[leader])));
        state.nodes = (0..NODES.len()).map(|node| self.node(node, leader)).collect();
        let view = |node: &NodeState| {
            let view = node
                .error
                .clone()
                .map_or_else(|| Ok(View::new(node.name.clone(), state.nodes.iter().map(member))), Err);
            NodeView { node: node.name.clone(), view }
        };
        let nodes = state.nodes.iter().map(view).collect();
        let views =
            ClusterViews { resource: Resource::new().with_cluster("orders"), at: now, expected: Some(3), nodes };
        Arc::new(state).into_signals(views)
    }

    fn runs(&self, node: usize) -> bool {
        self.started_at[node].is_some()
    }

    fn node(&self, index: usize, leader: Option<usize>) -> NodeState {
        let mut node = NodeState::new(NODES[index].into());
        let Some(started_at) = self.started_at[index] else {
            node.presence = Presence::Dead;
            node.error = Some(ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() });
            return node;
        };
        let (role, state) = match leader {
            Some(leader) if leader == index => (MemberRole::Leader, "Leader"),
            Some(_) => (MemberRole::Follower, "Follower"),
            None => (MemberRole::Leaderless, "Unknown"),
        };
        node.presence = Presence::Up;
        node.role = Some(role);
        node.state = Some(state.into());
        node.instance = Some(format!("{index}-{}", started_at.timestamp()).into());
        node
    }
}

fn member(node: &NodeState) -> Member {
    Member {
        node: node.name.clone(),
        state: node.state.clone().unwrap_or_else(|| "Unknown".into()),
        role: node.role.unwrap_or(MemberRole::Leaderless),
        alive: node.is_alive(),
        read_only: false,
        written: None,
        details: Vec::new(),
    }
}
