//! The changes of a node's state.

use std::time::Duration;

use super::log::Truncation;
use super::workload::Workload;
use super::world::World;
use super::{State, Version};

/// The speed of a node that catches up, in bytes per second.
pub(crate) const CATCH_UP_RATE: i64 = 64 * 1024 * 1024;
/// The maximum distance of a follower from its leader in bytes.
pub(crate) const CAUGHT_UP: u64 = 1_024;

const INITIALIZING: Duration = Duration::from_millis(300);
const DISCOVERING: Duration = Duration::from_secs(3);
const SUBSCRIBING: Duration = Duration::from_millis(200);
const CATCHING_UP: Duration = Duration::from_millis(200);
const BECOMING_LEADER: Duration = Duration::from_millis(400);
const RESIGNING: Duration = Duration::from_millis(300);
/// The time after which a leader without a quorum resigns.
const WITHOUT_QUORUM: Duration = Duration::from_secs(3);
/// The size of the events that only one node has, in bytes.
pub(crate) const OWN_EVENTS: i64 = 4_096;
/// The time in which a node ends that must truncate its log.
const TRUNCATING: Duration = Duration::from_secs(6);
/// After this time without its leader, the return of a node leads to several elections.
const CUT_OFF: Duration = Duration::from_secs(10);

impl World {
    /// Detects lost connections to other nodes.
    pub(crate) fn check_connections(&mut self, index: usize) {
        let mut lost = Vec::new();
        for other in (0..self.nodes.len()).filter(|other| *other != index) {
            let Some(detection) = self.detection_time(index, other) else {
                self.nodes[index].lost[other] = None;
                continue;
            };
            let since = *self.nodes[index].lost[other].get_or_insert(self.now);
            if (self.now - since).to_std().unwrap_or_default() >= detection {
                lost.push(other);
            }
        }
        match self.nodes[index].leader {
            Some(leader) if leader == index => {
                for other in &lost {
                    self.mark_dead(index, *other);
                }
                self.check_quorum(index, &lost);
            }
            Some(leader) if lost.contains(&leader) => {
                self.mark_dead(index, leader);
                self.lose_leader(index, State::PreReplica);
            }
            Some(leader) if self.nodes[leader].leader != Some(leader) => self.lose_leader(index, State::PreReplica),
            _ => {}
        }
    }

    fn check_quorum(&mut self, index: usize, lost: &[usize]) {
        let replicates = |voter: &usize| *voter == index || !(lost.contains(voter) || self.runs_alone(*voter));
        let connected = self.voters().filter(replicates).count();
        if connected >= self.quorum(index) {
            self.nodes[index].without_quorum_since = None;
            return;
        }
        let since = *self.nodes[index].without_quorum_since.get_or_insert(self.now);
        if (self.now - since).to_std().unwrap_or_default() >= WITHOUT_QUORUM {
            self.step_down(index);
        }
    }

    pub(crate) fn step_down(&mut self, index: usize) {
        self.nodes[index].without_quorum_since = None;
        self.lose_leader(index, State::Unknown);
    }

    /// Removes the leader of a node. `state` is its next state if it can vote.
    fn lose_leader(&mut self, index: usize, state: State) {
        let node = &mut self.nodes[index];
        node.leader = None;
        if node.state != State::ShuttingDown {
            let state = if node.replica { State::ReadOnlyLeaderless } else { state };
            self.set_state(index, state);
        }
    }

    /// Changes to the next state if it is due.
    pub(crate) fn update_state(&mut self, index: usize) {
        let node = &self.nodes[index];
        let lasted = |time| node.for_at_least(time, self.now);
        match node.state {
            State::Initializing if lasted(INITIALIZING) => {
                let next = if node.replica { State::ReadOnlyLeaderless } else { State::DiscoverLeader };
                self.set_state(index, next);
            }
            State::DiscoverLeader if self.runs_alone(index) => {
                self.nodes[index].leader = Some(index);
                self.lead(index);
            }
            State::DiscoverLeader | State::Unknown | State::ReadOnlyLeaderless => self.find_leader(index),
            State::PreReplica if node.leader.is_none() => self.find_leader(index),
            State::PreReplica | State::PreReadOnlyReplica if lasted(SUBSCRIBING) && node.reconnects_at <= self.now => {
                self.subscribe(index);
            }
            State::CatchingUp if lasted(CATCHING_UP) && self.has_caught_up(index) => {
                self.set_state(index, State::Follower);
            }
            State::PreLeader if lasted(BECOMING_LEADER) => self.lead(index),
            State::Leader if !self.runs_alone(index) && self.sees_newer_leader(index) => self.step_down(index),
            State::ResigningLeader if lasted(RESIGNING) => {
                self.nodes[index].resigned = true;
                self.step_down(index);
            }
            _ => {}
        }
    }

    fn find_leader(&mut self, index: usize) {
        let node = &self.nodes[index];
        let leads = |other: &usize| {
            let entry = node.view[*other].as_ref();
            let is_visible = entry.is_some_and(|entry| entry.alive && entry.state == State::Leader);
            let leads = self.nodes[*other].state == State::Leader && self.detection_time(index, *other).is_none();
            *other != index && is_visible && leads
        };
        // If there are two leaders, the one with the newer epoch.
        let found = (0..self.nodes.len()).filter(leads).max_by_key(|other| self.nodes[*other].epoch.number);
        if let Some(leader) = found {
            let state = if node.replica { State::PreReadOnlyReplica } else { State::PreReplica };
            let was_cut_off = node.state == State::PreReplica && node.for_at_least(CUT_OFF, self.now);
            let outvotes = node.was_rejected && node.state == State::DiscoverLeader && node.version >= Version::V26_1;
            self.nodes[index].leader = Some(leader);
            self.set_state(index, state);
            if outvotes && self.runs_alone(leader) {
                self.outvote(index, leader);
            } else if was_cut_off {
                self.repeat_elections();
            }
        } else if node.state == State::DiscoverLeader && node.for_at_least(DISCOVERING, self.now) {
            self.set_state(index, State::Unknown);
        }
    }

    /// Starts to follow the leader, and truncates the log to the leader's.
    fn subscribe(&mut self, index: usize) {
        let Some(leader) = self.nodes[index].leader else { return };
        if self.nodes[leader].state != State::Leader || !self.admits(leader, index) {
            return;
        }
        if self.nodes[index].truncation == Truncation::Needed || self.has_lost_events(index, leader) {
            self.log_truncation_needed(index, (self.nodes[index].writer - OWN_EVENTS).max(0));
            self.nodes[index].truncation = Truncation::Pending { leader };
            return self.stop(index, TRUNCATING, false);
        }
        self.truncate(index, leader);
        // A read-only replica does not report that it is behind.
        let state = if self.nodes[index].replica { State::ReadOnlyReplica } else { State::CatchingUp };
        self.set_state(index, state);
    }

    fn has_caught_up(&self, index: usize) -> bool {
        let node = &self.nodes[index];
        let head = node.leader.map_or(i64::MAX, |leader| self.nodes[leader].writer);
        head - node.writer <= i64::try_from(CAUGHT_UP).unwrap_or(i64::MAX)
    }

    /// Starts a new epoch.
    pub(crate) fn lead(&mut self, index: usize) {
        if self.nodes[index].state != State::Leader {
            self.consumers.restart();
            self.workload.iter_mut().for_each(Workload::restart);
        }
        self.begin_epoch(index);
        self.nodes[index].resigned = false;
        self.set_state(index, State::Leader);
    }

    /// Returns whether there is another leader with a newer epoch.
    fn sees_newer_leader(&self, index: usize) -> bool {
        let node = &self.nodes[index];
        let others = node.view.iter().enumerate().filter(|(other, _)| *other != index);
        others
            .filter_map(|(_, entry)| entry.as_ref())
            .any(|entry| entry.alive && entry.state == State::Leader && entry.epoch.number > node.epoch.number)
    }
}
