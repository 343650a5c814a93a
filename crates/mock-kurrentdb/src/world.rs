use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;

use super::State;
use super::backup::Branch;
use super::builder::Settings;
use super::connectors::Connectors;
use super::consumers::Consumers;
use super::elections::{Election, Repetitions};
use super::entry::{Entry, Guid};
use super::gossip::Pending;
use super::log::Truncation;
use super::node::{Endpoint, Node, Process};
use super::roles::{CATCH_UP_RATE, CAUGHT_UP};
use super::secondary_index::{LastEvents, SecondaryIndex};
use super::streams::Streams;
use super::workload::Workload;

/// The duration of a step of the simulation.
pub(crate) const STEP: Duration = Duration::from_millis(100);
/// The time after which a silent replication connection counts as lost.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(3);
/// The shortest time without a connection during a restart, and the maximum random addition.
const SHORTEST_START: Duration = Duration::from_secs(4);
const START_SPREAD: Duration = Duration::from_secs(7);
/// The time in which a starting node does not respond.
const START_HANGS: Duration = Duration::from_millis(200);

/// The state of the simulation.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) now: DateTime<Utc>,
    next_step: DateTime<Utc>,
    pub(crate) settings: Settings,
    pub(crate) nodes: Vec<Node>,
    /// The network group of each node. Nodes of different groups cannot reach each other.
    pub(crate) groups: Vec<usize>,
    pub(crate) elections: Vec<Election>,
    pub(crate) repetitions: Option<Repetitions>,
    /// Gossip exchanges without a response.
    pub(crate) pending: Vec<Pending>,
    pub(crate) consumers: Consumers,
    pub(crate) connectors: Connectors,
    pub(crate) last_events: LastEvents,
    pub(crate) streams: Streams,
    pub(crate) workload: Option<Workload>,
    /// The former addresses of nodes, each with its dead entry.
    pub(crate) former: Vec<(Endpoint, Entry)>,
    /// The expiry date of the license.
    pub(crate) license: Option<DateTime<Utc>>,
    /// The end of the committed events, and the bytes of those that were lost.
    pub(crate) committed: i64,
    pub(crate) lost: i64,
    /// The parts of all logs, by the ID of their epoch.
    pub(crate) branches: BTreeMap<Guid, Branch>,
    pub(crate) random: Random,
}

impl World {
    pub(crate) fn new(now: DateTime<Utc>, settings: Settings, nodes: Vec<Node>, random: Random) -> Self {
        Self {
            now,
            next_step: now + STEP,
            settings,
            groups: vec![0; nodes.len()],
            nodes,
            elections: Vec::new(),
            repetitions: None,
            pending: Vec::new(),
            consumers: Consumers::new(),
            connectors: Connectors::new(),
            last_events: LastEvents::new(now),
            streams: Streams::new(now),
            workload: None,
            former: Vec::new(),
            license: None,
            committed: 0,
            lost: 0,
            branches: BTreeMap::new(),
            random,
        }
    }

    pub(crate) fn advance(&mut self, time: Duration, step: Duration) {
        let until = self.now.checked_add_signed(TimeDelta::from_std(time).unwrap_or(TimeDelta::MAX));
        let until = until.unwrap_or(DateTime::<Utc>::MAX_UTC);
        while self.next_step <= until {
            self.now = self.next_step;
            self.step(step);
            self.next_step = self.now + step;
        }
        self.now = until;
    }

    fn step(&mut self, step: Duration) {
        for index in 0..self.nodes.len() {
            self.nodes[index].host.advance(step);
            self.run_process(index);
        }
        self.write(step);
        for index in 0..self.nodes.len() {
            self.replicate(index);
        }
        for index in 0..self.nodes.len() {
            if self.nodes[index].is_up() {
                self.commit(index);
                self.check_connections(index);
                self.update_state(index);
                self.upload(index);
            }
        }
        self.hold_elections();
        for index in 0..self.nodes.len() {
            self.gossip(index);
        }
        self.time_out_exchanges();
    }

    fn run_process(&mut self, index: usize) {
        let now = self.now;
        match self.nodes[index].process {
            Process::Starting { runs, .. } if runs <= now => self.begin(index),
            Process::Stopping { until, again } if until <= now => {
                self.log_shut_down(index);
                self.end(index);
                if again {
                    self.start(index);
                }
            }
            _ => {}
        }
    }

    /// Ends the process of a node, which loses its view.
    pub(crate) fn end(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        (node.process, node.leader, node.without_quorum_since) = (Process::Down, None, None);
        (node.faults.http, node.faults.unflushed) = (None, None);
        node.view = vec![None; node.view.len()];
        node.statuses.clear();
        node.reported.clear();
        node.scavenged_at = None;
        node.secondary_index = SecondaryIndex::Live;
        if let Some(upload) = &mut node.upload {
            upload.attempt = 0;
        }
        // No node saves its gossip.
        if self.nodes.iter().all(|node| !node.process.runs()) {
            self.former.clear();
        }
    }

    /// Ends the process of a node after `time`, and starts it again if `again`.
    pub(crate) fn stop(&mut self, index: usize, time: Duration, again: bool) {
        self.log_shutting_down(index);
        let until = self.now + time;
        let node = &mut self.nodes[index];
        (node.process, node.leader) = (Process::Stopping { until, again }, None);
        self.set_state(index, State::ShuttingDown);
    }

    /// Starts the process of a node.
    pub(crate) fn start(&mut self, index: usize) {
        let start = self.settings.start;
        let node = &mut self.nodes[index];
        let (refuses, hangs) =
            start.unwrap_or_else(|| (SHORTEST_START + node.random.duration(START_SPREAD), START_HANGS));
        let listens = self.now + refuses;
        node.process = Process::Starting { listens, runs: listens + hangs };
        node.started = self.now;
        node.earlier_records = self.workload.as_ref().map_or(0, |workload| workload.records);
        (node.version, node.size) = (node.next_version, node.next_size);
        node.instance = Guid::new(&mut node.random);
    }

    /// Starts gossip. The view contains the node itself and the configured addresses.
    fn begin(&mut self, index: usize) {
        if let Truncation::Pending { leader } = self.nodes[index].truncation {
            self.nodes[index].truncation = Truncation::None;
            self.truncate(index, leader);
            self.log_truncated(index);
            return self.end(index);
        }
        let (now, size) = (self.now, self.nodes.len());
        let dns = self.settings.dns_seeds.clone();
        let has_names = dns.is_empty() && !self.runs_alone(index);
        let seeds: Vec<bool> = self.nodes.iter().map(|node| has_names && node.is_seed).collect();
        let node = &mut self.nodes[index];
        (node.process, node.rounds, node.gossips_at) = (Process::Running, 0, now);
        (node.state, node.since, node.resigned, node.elections) = (State::Initializing, now, false, 0);
        node.record_status(State::Initializing.status(), now.timestamp());
        node.lost = vec![None; size];
        let stamp = node.stamp(now);
        node.dns_seeds = dns.into_iter().map(|host| (host, Entry::placeholder(stamp))).collect();
        node.view = seeds.into_iter().map(|is_seed| is_seed.then(|| Entry::placeholder(stamp))).collect();
        self.refresh(index);
    }

    /// Updates the entry of a node about itself.
    pub(crate) fn refresh(&mut self, index: usize) {
        let own = self.nodes[index].own_entry(self.now);
        self.nodes[index].view[index] = Some(own);
    }

    pub(crate) fn set_state(&mut self, index: usize, state: State) {
        let now = self.now;
        if self.nodes[index].state == State::Leader && state != State::Leader {
            self.nodes[index].reported = self.consumers.measured(self.nodes[index].writer);
            self.nodes[index].reported_series = self.workload.iter().flat_map(Workload::leader_series).collect();
        }
        self.nodes[index].set_state(state, now);
        self.refresh(index);
    }

    /// Appends events to the logs of leaders.
    fn write(&mut self, step: Duration) {
        #[expect(clippy::cast_possible_truncation, reason = "the bytes of one step")]
        let bytes = (self.settings.write_rate * step.as_secs_f64()) as i64;
        let mut has_leader = false;
        for node in self.nodes.iter_mut().filter(|node| node.is_up() && node.state == State::Leader) {
            if let Some(unflushed) = &mut node.faults.unflushed {
                *unflushed = bytes.max(*unflushed);
                continue;
            }
            node.writer += bytes;
            self.last_events.append(bytes, self.now);
            if let Some(workload) = &mut self.workload {
                let appended = workload.advance(step, &self.consumers, &mut node.writer);
                self.last_events.append(appended, self.now);
            }
            has_leader = true;
        }
        if has_leader {
            self.consumers.advance(step);
            self.streams.advance(self.now);
        }
    }

    /// Replicates events from the leader of a node.
    fn replicate(&mut self, index: usize) {
        let node = &self.nodes[index];
        let Some(leader) = node.leader.filter(|_| node.is_up() && !node.faults.stalled) else { return };
        if self.detection_time(index, leader).is_some() {
            return;
        }
        let (head, epoch) = (self.nodes[leader].writer, self.nodes[leader].epoch);
        let is_idle = self.nodes[leader].faults.unflushed.is_some()
            || (self.settings.write_rate == 0.0 && self.workload.is_none());
        let node = &mut self.nodes[index];
        if let Some(unflushed) = &mut node.faults.unflushed {
            if *unflushed == 0 {
                *unflushed = (head - node.writer).max(0);
            }
        } else if node.state.follows() || node.state == State::CatchingUp {
            #[expect(clippy::cast_possible_wrap, reason = "some hundred bytes")]
            let behind = node.random.below(if is_idle { 1 } else { CAUGHT_UP }) as i64;
            node.writer = node.writer.max((head - behind).min(node.writer + CATCH_UP_RATE / 10));
            node.epoch = epoch;
        }
    }

    /// Returns whether the network connects two nodes.
    pub(crate) fn is_connected(&self, one: usize, other: usize) -> bool {
        self.groups[one] == self.groups[other]
    }

    /// Returns the time until `one` detects that `other` does not respond; `None` if it responds.
    pub(crate) fn detection_time(&self, one: usize, other: usize) -> Option<Duration> {
        if !self.is_connected(one, other) || self.nodes[other].is_frozen() {
            Some(HEARTBEAT_TIMEOUT)
        } else if self.nodes[other].process.runs() {
            None
        } else {
            // Its connections are closed.
            Some(Duration::ZERO)
        }
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.nodes.len()).filter(|index| !self.nodes[*index].replica)
    }
}
