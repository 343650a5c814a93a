//! Turns the responses of each round into the state of the cluster. It sends no requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::ConsensusCheck;
use tidegate_detect::internal::{ClusterHistory, check_round, cluster_state, to_ms};
use tidegate_event::{ClusterChange, ClusterSize, ClusterState, ClusterViews, Cursor, Name, ViewError};

pub(super) use self::screening::Move;
use self::screening::Screening;
use super::comparison::Comparison;
use super::entries::Entries;
use super::laggards::Laggards;
use super::losses::{Evidence, Losses};
use super::majority::Majority;
use super::members::{KnownMember, Members, Turnover};
use super::memory::{Memory, Snapshot};
use super::positions::Positions;
use super::response::{Gossip, GossipMember};
use super::size::SizeTracker;
use super::starts::{StartCount, Starts};
use super::terms::Terms;
use super::{GossipSettings, NodeGossip, Outcome, entries, successes, views};
use crate::address::Address;
use crate::latest::Calls;

mod screening;

/// How long the start of a node counts.
const START_WINDOW: Duration = Duration::from_mins(15);

/// Decides the size, members, leader, restarts and commits of a cluster.
#[derive(Debug)]
pub(crate) struct ClusterTracker {
    pub(crate) settings: Arc<GossipSettings>,
    pub(super) members: Members,
    pub(super) size: SizeTracker,
    history: ClusterHistory,
    starts: Starts,
    positions: Positions,
    majority: Majority,
    terms: Terms,
    laggards: Laggards,
    losses: Losses,
    pub(super) screening: Screening,
    /// The addresses that were added to the configuration, and have not led to the cluster yet.
    added: Vec<Name>,
    /// The processes of the last other cluster that has responded next to this one.
    strangers: Vec<Name>,
    moved: Option<Move>,
    /// Whether the gossip required credentials in the last round with a response.
    pub(super) needs_credentials: bool,
    /// The fingerprint of the last cursor.
    saved: u64,
}

/// The inputs of a round besides the gossip.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    pub(crate) at: DateTime<Utc>,
    /// The same time by a clock that never steps.
    pub(crate) steady: DateTime<Utc>,
    /// The largest `ClusterSize`, and that of each process.
    pub(crate) reported_size: Option<usize>,
    pub(crate) reported_sizes: BTreeMap<Name, usize>,
    /// The uptimes of the voters in seconds, if the tracker [needs them](ClusterTracker::needs_uptimes).
    pub(crate) uptimes: Vec<f64>,
    /// The advertised addresses that have never responded.
    pub(crate) unreachable: BTreeMap<Address, ViewError>,
    pub(crate) calls: Calls,
}

/// The result of a round.
#[derive(Debug)]
pub(crate) struct Round {
    pub(crate) state: ClusterState,
    pub(crate) views: ClusterViews,
    pub(crate) outcome: Outcome,
    /// The responses, without removed members.
    pub(crate) responses: Vec<NodeGossip>,
    pub(crate) starts: Vec<StartCount>,
    /// The names whose issues must close, with the reason.
    pub(crate) ended: Vec<(Name, String)>,
    /// The dead replicas that were never polled. Nothing shows whether they were removed.
    pub(crate) dead_replicas: Vec<Name>,
    /// The time for which the leader has had its role at least, by the clock of the nodes.
    pub(crate) leader_age: Duration,
}

impl ClusterTracker {
    pub(crate) fn new(settings: Arc<GossipSettings>, cursor: Option<&Cursor>) -> Self {
        let mut memory = cursor.and_then(|cursor| Memory::restore(cursor, &settings)).unwrap_or_default();
        memory.members.dismiss(&settings.removed);
        Self {
            members: memory.members,
            size: SizeTracker::new(memory.size, settings.expected_voters.map(|voters| voters as usize)),
            history: memory.history,
            starts: memory.starts,
            positions: Positions::new(settings.intervals.pace).with_waits(memory.waits),
            majority: memory.majority,
            terms: memory.terms,
            laggards: Laggards::new(memory.laggards),
            screening: Screening::default(),
            added: memory.added.unwrap_or_default(),
            strangers: memory.strangers,
            moved: memory.moved,
            losses: memory.losses,
            needs_credentials: memory.needs_credentials,
            saved: 0,
            settings,
        }
    }

    /// Sets the size from a flag, unless the configured or the remembered one is larger.
    pub(crate) fn raise_size(&mut self, voters: usize) {
        self.size.configured = self.size.limit().max(Some(voters));
    }

    /// Returns the cursor if it has changed. Each one costs a write to the disk.
    pub(crate) fn take_cursor(&mut self) -> Option<Cursor> {
        let Self { ref members, ref history, ref starts, needs_credentials, .. } = *self;
        let configured = self.settings.sorted_names();
        let snapshot = Snapshot {
            cluster: self.settings.cluster.cluster.as_ref(),
            configured,
            added: &self.added,
            strangers: &self.strangers,
            moved: self.moved.as_ref(),
            majority: &self.majority,
            terms: &self.terms,
            laggards: &self.laggards.saved,
            waits: self.positions.waits(),
            losses: &self.losses,
            members,
            size: &self.size.saved,
            history,
            starts,
            needs_credentials,
        };
        let fingerprint = snapshot.fingerprint();
        let cursor = (fingerprint != self.saved).then(|| snapshot.to_cursor())?;
        self.saved = fingerprint;
        cursor
    }

    /// Returns whether only the uptimes can show if the dead voters in these responses were replaced.
    pub(super) fn needs_uptimes(&self, responses: &[NodeGossip]) -> bool {
        let mut members = successes(responses).filter(|gossip| gossip.follows_leader()).flat_map(|one| &one.members);
        self.size.limit().is_none() && members.any(|member| !member.alive && !member.read_only)
    }

    /// Processes the [screened](Self::screen) responses of a round.
    pub(crate) fn track(&mut self, mut responses: Vec<NodeGossip>, seen: &Observations) -> Round {
        let comparison = Comparison::new(successes(&responses));
        let has_responses = successes(&responses).next().is_some();
        let mut turnover = std::mem::take(&mut self.screening.turnover);
        self.size.set_reported(seen.reported_size);
        if has_responses {
            self.update_members(&comparison, &responses, seen, &mut turnover);
            self.members.rename_responses(&mut responses);
        }
        let (removed, dead_replicas) = self.delete_removed(&comparison, &mut responses);
        let size = self.size(&responses);
        let nodes = views::build(&comparison, &responses, &self.members);
        let expected = views::expected_voters(&size, self.size.saved.learned_voters(), &nodes);
        let views = ClusterViews { resource: self.settings.cluster.clone(), at: seen.at, expected, nodes };

        let remembered = self.members.iter().map(|member| {
            let mut node = member.to_state();
            node.error = seen.unreachable.get(&member.address).cloned();
            node
        });
        let mut state = cluster_state(&views, size, remembered.collect());
        state.removed = removed;
        state.setup = self.setup(seen.steady);
        #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
        let node_time = (self.seconds(seen) * 1_000.0) as i64;
        self.terms.observe(&mut state, node_time);
        state.changes = merge(self.history.observe(&views, &state), std::mem::take(&mut turnover.changes));
        let entries = entries::collect(&comparison, &responses);
        let has_lasting_leader = self.terms.has_lasting_leader(&state);
        self.losses.observe(
            Evidence {
                responses: &responses,
                entries: &entries,
                members: &self.members,
                at: seen.at,
                has_lasting_leader,
            },
            &mut state,
        );
        let progress = self.add_positions(&entries, seen, &mut state);
        self.laggards.observe(&mut state, node_time);
        let window = to_ms(self.start_window());
        let now = seen.steady.timestamp_millis();
        let starts = if has_responses {
            self.starts.count(&mut state, now, window, self.settings.intervals.pace)
        } else {
            Vec::new()
        };

        let check = check_round(&views, &state);
        self.size.learn(&state, &self.members, !check.is_bad(), self.seconds(seen));
        if !check.is_bad() {
            self.members.end_outdated(&self.settings, &mut turnover);
        }
        let outcome = self.outcome(&state, &check, progress);
        let leader_age = self.terms.leader_age(&state, node_time);
        Round { state, views, outcome, responses, starts, ended: turnover.ended, dead_replicas, leader_age }
    }

    /// Returns how long a start counts, in real time.
    pub(crate) fn start_window(&self) -> Duration {
        self.settings.intervals.real(START_WINDOW)
    }

    /// Returns the time of a round as the nodes count it, in seconds.
    fn seconds(&self, seen: &Observations) -> f64 {
        seen.steady.timestamp_millis() as f64 / 1_000.0 * self.settings.intervals.pace
    }

    fn update_members(
        &mut self,
        comparison: &Comparison,
        responses: &[NodeGossip],
        seen: &Observations,
        turnover: &mut Turnover,
    ) {
        let entries = entries::collect(comparison, responses);
        self.members.update(&entries, seen.steady.timestamp(), turnover);
        let has_only_new_voters = self.members.has_only_new_voters();
        self.members.learn_names(responses, &entries, &self.settings, turnover);
        let own = responses.iter().filter(|(name, _)| self.screening.own.contains(name)).flat_map(|(_, gossip)| gossip);
        let own: Vec<&Gossip> = own.collect();
        if self.members.is_known() || own.iter().any(|view| view.follows_leader()) {
            self.members.record(&entries, &own);
        }
        let led: Vec<&Gossip> = successes(responses).filter(|gossip| gossip.follows_leader()).collect();
        self.size.observe(&led, &entries, &self.members, &seen.uptimes);
        let limit = self.size.limit().max(self.size.saved.learned_voters()).unwrap_or_default();
        self.majority.observe(&entries, &seen.reported_sizes, limit);
        self.members.remove_replicas(&self.settings, turnover);
        let Some(limit) = self.size.retired_beyond(&self.size(responses)) else { return };
        self.members.remove_found_dead(limit, &led, &self.settings, turnover);
        // Without a leader, the views are too incomplete to remove a known member.
        if !led.is_empty() {
            self.members.remove_excess_voters(limit, &led, seen.steady.timestamp(), &self.settings, turnover);
            if has_only_new_voters {
                self.members.remove_unlisted(&led, turnover);
            }
            self.size.settle();
            self.members.settle(seen.steady.timestamp());
        }
    }

    fn size(&self, responses: &[NodeGossip]) -> ClusterSize {
        let is_voter = |(name, gossip): &&NodeGossip| match self.members.polled_at(name) {
            Some(KnownMember { is_read_only, .. }) => !is_read_only,
            None => gossip.is_err() && self.members.standby(name).is_none(),
        };
        let listed = responses.iter().filter(|(name, _)| self.settings.lists(name)).filter(is_voter).count();
        let mut size = self.size.size(&self.members, listed);
        self.majority.complete(&mut size);
        size
    }

    /// Deletes the entries that are no members. Returns their names, and those of the replicas that were never polled.
    fn delete_removed(&self, comparison: &Comparison, responses: &mut [NodeGossip]) -> (Vec<Name>, Vec<Name>) {
        let (mut removed, mut replicas) = (BTreeSet::new(), BTreeSet::new());
        for gossip in responses.iter_mut().flat_map(|(_, gossip)| gossip) {
            for entry in gossip.members.extract_if(.., |entry| self.members.get(comparison.address(entry)).is_none()) {
                let address = comparison.address(&entry);
                removed.insert(address.name());
                replicas.extend((entry.read_only && !self.members.has_address(address)).then(|| address.name()));
            }
        }
        (removed.into_iter().collect(), replicas.into_iter().collect())
    }

    fn add_positions(&mut self, entries: &Entries<'_>, seen: &Observations, state: &mut ClusterState) -> Outcome {
        let entries: BTreeMap<Name, GossipMember> =
            entries.iter().map(|(address, entry)| (self.members.name_of(address), entry.best.clone())).collect();
        let leader = state.leader();
        self.positions.leader_has_failures = leader.is_some_and(|leader| seen.calls.overloaded.contains(&leader.name));
        self.positions.leader_has_appended = leader.is_some_and(|leader| seen.calls.appending.contains(&leader.name));
        self.positions.leader_is_lone = state.lone_leader.is_some();
        let leader = leader.map(|leader| &leader.member);
        let progress = self.positions.of_round(&entries, leader, state.size.voters, seen.steady);
        for node in &mut state.nodes {
            let Some(entry) = entries.get(&node.member) else { continue };
            (node.written, node.flushed, node.reported_at) = (entry.written, entry.flushed, entry.stamp);
            node.blocked_for = progress.blocked.get(&node.member).copied();
            node.index_progress = progress.rebuilt.get(&node.member).copied();
        }
        state.commits = progress.commits;
        match () {
            () if progress.is_blocked => Outcome::Bad,
            () if progress.has_open_write => Outcome::OpenWrite,
            () => Outcome::Good,
        }
    }

    fn outcome(&self, state: &ClusterState, check: &ConsensusCheck, of_positions: Outcome) -> Outcome {
        if !state.broken_links.is_empty() {
            Outcome::BrokenLink
        } else if check.is_bad() || self.size.is_settling() || self.losses.awaits_confirmation() {
            Outcome::Bad
        } else {
            of_positions
        }
    }
}

/// Combines the changes of the processes and the members. A replacement at a reused address is only one start.
fn merge(mut processes: Vec<ClusterChange>, mut members: Vec<ClusterChange>) -> Vec<ClusterChange> {
    for change in &members {
        if let ClusterChange::Replaced { by, .. } = change {
            processes.retain(|change| !matches!(change, ClusterChange::Restarted(node) if node == by));
        }
    }
    members.append(&mut processes);
    members
}
