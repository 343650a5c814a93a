//! The data of a cluster that the detectors keep for more than a round. Times are in milliseconds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterState, Name, NodeState, Resource, Sample};

use super::availability::Availability;
use super::fault::NodeFault;
use super::links::Links;
use super::streak::Streak;
use super::surplus::Surplus;
use super::timing::Timing;
use super::{ClusterConsensusBuilder, ConsensusCheck, Focus, positions};
use crate::ClusterRound;
use crate::clock::to_ms;
use crate::kurrentdb::cluster::{LEADER_PROOF, samples};
use crate::resources::State;
use crate::sequence::{Sequence, Span};

/// After this time without a start, a node has left its crash loop.
const LONGEST_CRASH: i64 = 60_000;
/// The time in which the round arrives that proves a leader.
const PROOF_MARGIN: i64 = 5_000;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct History {
    #[serde(skip)]
    timing: Timing,
    links: Links,
    #[serde(skip)]
    pub(super) surplus: Surplus,
    /// The samples since the last round, for a source that sends no state.
    #[serde(skip)]
    pub(super) samples: Vec<Sample>,
    /// The writes or writers that waited in the last round, each with a summary.
    #[serde(skip)]
    pub(super) stalls: Vec<(Resource, String)>,
    /// The latest rounds in a row in which the cluster was unavailable.
    outage: Streak,
    /// The last round of an outage that has lasted for long enough to open an issue.
    outage_at: Option<i64>,
    /// The first of the latest rounds with an unproven leader.
    unproven_since: Option<i64>,
    /// The number of recent starts of each node that has any, and the time of the last one.
    starts: BTreeMap<Name, (u32, i64)>,
    /// The nodes with a fault in the last round, each with the rounds in which it has looked for the leader since.
    joining: BTreeMap<Name, Sequence>,
}

/// A round in the light of the earlier ones.
pub(super) struct Assessment {
    pub(super) check: ConsensusCheck,
    pub(super) timing: Timing,
    /// Whether the cluster is unavailable, but not yet for long enough to open an issue.
    pub(super) is_new_outage: bool,
    /// Whether a later round may prove that the cluster has a leader.
    pub(super) awaits_proof: bool,
    /// Whether an outage has just ended.
    pub(super) is_converging: bool,
    /// The nodes with a new start, except those in a crash loop.
    pub(super) restarted: Vec<Name>,
}

impl State for History {
    fn reset(&mut self) {
        self.links = Links::default();
        self.outage.reset();
        self.unproven_since = None;
        self.joining.clear();
    }

    /// The reports of links keep their times, because a link may have recovered during the pause.
    fn skip(&mut self, pause: i64) {
        self.outage.skip(pause);
        self.joining.values_mut().for_each(|rounds| rounds.skip(pause));
        let starts = self.starts.values_mut().map(|(_, at)| at);
        self.outage_at.iter_mut().chain(&mut self.unproven_since).chain(starts).for_each(|at| *at += pause);
    }

    fn rewind(&mut self, step: i64) {
        self.skip(step);
        self.joining.values_mut().for_each(Sequence::end);
    }

    fn has_progress(&self) -> bool {
        self.outage.has_fault() || !self.links.is_empty() || !self.starts.is_empty() || !self.joining.is_empty()
    }
}

impl History {
    pub(super) fn add_sample(&mut self, sample: &Sample) {
        if samples::METRICS.contains(&&*sample.name) {
            self.samples.retain(|other| other.name != sample.name || other.resource != sample.resource);
            self.samples.push(sample.clone());
        } else {
            self.timing.observe(sample);
        }
    }

    pub(super) fn assess(
        &mut self,
        round: &ClusterRound<'_>,
        settings: &ClusterConsensusBuilder,
        at: i64,
    ) -> Assessment {
        let ClusterRound { views, state, .. } = round;
        let to_open = self.timing.to_open(settings.open_rounds);
        let mut check = ConsensusCheck::after(views, state, &mut self.links);
        self.stalls = match settings.focus {
            Focus::Availability => positions::waiting_write(state, &views.resource).into_iter().collect(),
            Focus::Nodes => positions::waiting_writers(state, &views.resource),
        };
        positions::add_faults(&mut check, state, to_open.milliseconds);
        let restarted = self.add_starts(state, at);
        self.name_crash_loops(&mut check, at);
        self.surplus.explain(&mut check.node_faults, state);
        check.surplus.clone_from(&self.surplus.nodes);
        self.excuse_joining(&mut check, &restarted, at, to_open);
        let has_leader = check.leader().is_some();
        // Only a source that sends the state can prove a leader.
        let is_unproven = !round.is_derived && matches!(check.availability, Availability::Unproven(_));
        self.unproven_since = is_unproven.then(|| self.unproven_since.unwrap_or(at));
        let awaits_proof = self.unproven_since.is_some_and(|since| at - since < to_ms(LEADER_PROOF) + PROOF_MARGIN);
        let is_new_outage = self.count_outage(has_leader, at, to_open) || awaits_proof;
        let is_converging = has_leader && self.outage_at.is_some_and(|last| (at - last).abs() <= to_open.milliseconds);
        Assessment { check, timing: self.timing, is_new_outage, awaits_proof, is_converging, restarted }
    }

    /// Counts a round. Returns whether the cluster has been unavailable for less than `span`.
    fn count_outage(&mut self, has_leader: bool, at: i64, span: Span) -> bool {
        if has_leader {
            // An outage that flickers must be confirmed too, or it would hold the issues of its nodes for ever.
            self.outage.add_good(at, span);
            if self.outage.good_rounds() >= self.timing.rounds_to_end() {
                self.outage.reset();
            }
            return false;
        }
        let is_confirmed = self.outage.add_bad(at, span);
        if is_confirmed {
            self.outage_at = Some(at);
        }
        !is_confirmed
    }

    fn add_starts(&mut self, state: &ClusterState, now: i64) -> Vec<Name> {
        let has_starts = |name: &Name| state.nodes.iter().any(|node| node.name == *name && node.recent_starts > 0);
        self.starts.retain(|name, (_, at)| has_starts(name) || (now - *at).abs() <= LONGEST_CRASH);
        let mut restarted = Vec::new();
        for node in state.nodes.iter().filter(|node| node.recent_starts > 0) {
            let (starts, at) = self.starts.entry(node.name.clone()).or_insert((0, now));
            if std::mem::replace(starts, node.recent_starts) < node.recent_starts {
                *at = now;
                restarted.extend((!node.keeps_restarting()).then(|| node.name.clone()));
            }
        }
        restarted
    }

    /// Gives a node that returns as much time to join as a new issue would.
    fn excuse_joining(&mut self, check: &mut ConsensusCheck, restarted: &[Name], at: i64, to_open: Span) {
        let mut before = std::mem::take(&mut self.joining);
        before.extend(restarted.iter().map(|node| (node.clone(), Sequence::default())));
        for (node, fault) in &mut check.node_faults {
            if !fault.seeks_leader() {
                self.joining.insert(node.clone(), Sequence::default());
            } else if let Some(mut rounds) = before.remove(node)
                && !rounds.extend(at, to_open)
            {
                *fault = NodeFault::Joining;
                self.joining.insert(node.clone(), rounds);
            }
        }
    }

    /// Replaces the faults of nodes in a crash loop, which change every few seconds.
    fn name_crash_loops(&self, check: &mut ConsensusCheck, now: i64) {
        for (node, fault) in &mut check.node_faults {
            if let Some(&(starts, at)) = self.starts.get(node)
                && starts >= NodeState::CRASH_LOOP
                && (now - at).abs() <= LONGEST_CRASH
            {
                *fault = NodeFault::Restarting { starts };
            }
        }
    }
}
