//! Elections of a leader.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::State;
use super::world::World;

/// The shortest duration of an election, and the maximum random addition.
const SHORTEST: Duration = Duration::from_millis(500);
const SPREAD: Duration = Duration::from_secs(1);
/// The interval of the elections after the return of a follower.
const REPEATED: TimeDelta = TimeDelta::seconds(2);

/// A running election among the nodes of a network group.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Election {
    group: usize,
    until: DateTime<Utc>,
}

/// Elections that the current leader wins again, which changes only the epoch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Repetitions {
    left: u64,
    next: DateTime<Utc>,
}

impl World {
    /// Elects the current leader again five to eight times, as a cluster does after the return of a follower.
    pub(crate) fn repeat_elections(&mut self) {
        self.repetitions = Some(Repetitions { left: 5 + self.random.below(4), next: self.now });
    }

    fn hold_repeated_election(&mut self) {
        let Some(Repetitions { left: left @ 1.., next }) = self.repetitions else { return };
        if next <= self.now {
            self.repetitions = Some(Repetitions { left: left - 1, next: next + REPEATED });
            let leaders: Vec<usize> = self.voters().filter(|voter| self.nodes[*voter].state == State::Leader).collect();
            for leader in leaders {
                self.nodes[leader].elections += 1;
                self.lead(leader);
            }
        }
    }

    pub(crate) fn hold_elections(&mut self) {
        self.hold_repeated_election();
        let now = self.now;
        let (done, mut running): (Vec<_>, Vec<_>) = self.elections.drain(..).partition(|one| one.until <= now);
        for election in done {
            self.elect_among(&self.candidates(election.group));
        }
        let mut groups: Vec<usize> = self.voters().map(|voter| self.groups[voter]).collect();
        groups.sort_unstable();
        groups.dedup();
        for group in groups {
            let is_running = running.iter().any(|one| one.group == group);
            if !is_running && self.can_elect(&self.candidates(group)) {
                let until = now + SHORTEST + self.random.duration(SPREAD);
                running.push(Election { group, until });
            }
        }
        self.elections = running;
    }

    /// Lets a restarted node and the voters that wait for the same lone leader elect one of their own, if they are a majority.
    pub(crate) fn outvote(&mut self, index: usize, lone_leader: usize) {
        let waits = |voter: &usize| *voter != lone_leader && self.nodes[*voter].leader == Some(lone_leader);
        let voters: Vec<usize> = self.voters().filter(waits).collect();
        if self.can_elect(&voters) {
            self.elect_among(&voters);
            self.nodes[lone_leader].leader = self.nodes[index].leader;
            self.set_state(lone_leader, State::PreReplica);
        }
    }

    /// Returns the voters of a group without a leader.
    fn candidates(&self, group: usize) -> Vec<usize> {
        let is_candidate = |voter: &usize| {
            let node = &self.nodes[*voter];
            let is_waiting = matches!(node.state, State::Unknown | State::PreReplica) && node.leader.is_none();
            self.groups[*voter] == group && node.is_up() && node.firewall.is_none() && is_waiting
        };
        self.voters().filter(is_candidate).collect()
    }

    fn can_elect(&self, voters: &[usize]) -> bool {
        voters.iter().map(|voter| self.quorum(*voter)).max().is_some_and(|quorum| voters.len() >= quorum)
    }

    fn elect_among(&mut self, voters: &[usize]) {
        if !self.can_elect(voters) {
            return;
        }
        let rank = |voter: &&usize| {
            let node = &self.nodes[**voter];
            (!node.resigned, node.epoch.number, node.writer, std::cmp::Reverse(**voter))
        };
        let Some(winner) = voters.iter().max_by_key(rank).copied() else { return };
        self.former.iter_mut().for_each(|(_, entry)| entry.state = State::Unknown);
        for voter in voters.iter().copied() {
            let stamp = self.nodes[voter].stamp(self.now);
            let node = &mut self.nodes[voter];
            (node.leader, node.resigned) = (Some(winner), false);
            node.elections += 1;
            // All others are unknown until they report their state.
            for (member, entry) in node.view.iter_mut().enumerate().filter(|(member, _)| *member != voter) {
                let Some(entry) = entry else { continue };
                entry.state = if member == winner { State::Leader } else { State::Unknown };
                entry.alive |= member == winner;
                entry.stamp = stamp;
            }
            self.set_state(voter, if voter == winner { State::PreLeader } else { State::PreReplica });
        }
    }
}
