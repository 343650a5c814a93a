//! Completes findings with the last state of their cluster.

use std::cell::LazyCell;
use std::cmp::Ordering;
use std::sync::Arc;

use tidegate_event::internal::{Kind, Sign, is_name_of, node, stated, with_node_address};
use tidegate_event::{ClusterState, IssueEvent, IssueKey, Name, NodeState, Origin, Reading, Resource};

use super::updates::Trigger;
use super::{Entry, Ledger};
use crate::compose::troubles::{Neighbour, SHARED_KINDS};
use crate::invocation::Invocation;
use crate::kurrentdb::consensus::Impact;
use crate::kurrentdb::log::LINES;
use crate::kurrentdb::plan;
use crate::{ClusterRound, IssueDetails, NodeFatal, PendingIssue};

impl Ledger {
    /// Records a gossip round. It includes [`observe_gossip`](Self::observe_gossip).
    ///
    /// Returns the updates of the issues whose node must no longer be started, or may be started again, and those of crashes.
    #[doc(hidden)]
    pub fn observe_round(&mut self, round: &ClusterRound<'_>) -> Vec<IssueEvent> {
        self.observe_gossip(round.views);
        let cluster = &round.views.resource;
        let before = self.composer.clusters.insert(cluster.cluster.clone(), Arc::clone(&round.state));
        let mut keys = self.add_leader_to_crashes(round);
        let has_new_advice = before.as_ref().is_some_and(|before| plan::has_other_bans(before, &round.state));
        if let Some(before) = before.as_ref().filter(|_| has_new_advice) {
            self.end_truncations(cluster, &plan::former_copies(before, &round.state), &round.state);
        }
        if before.is_none() || has_new_advice {
            // The finding of a detector that writes the plan itself follows.
            let is_planned = |entry: &&Entry| entry.report.has_sign(&Sign::Planned);
            let all = self.entries_in(cluster.cluster.clone()).filter(|entry| !is_planned(entry));
            let own = all.map(|entry| &entry.last.key).filter(|key| key.origin() == Origin::Own);
            keys = own.filter(|key| cluster.covers(key.resource())).cloned().collect();
        } else if before.as_ref().is_some_and(|before| plan::has_other_outage(before, &round.state)) {
            self.mark_plans(cluster, None);
        }
        let at = round.views.at;
        let trigger = match before {
            None => Trigger::FirstRound,
            Some(_) if has_new_advice => Trigger::Advice,
            Some(_) => Trigger::Ordinary,
        };
        let update = |key| {
            // A logged crash gets no finding while its node is down, so the round stands in for one.
            let is_logged = is_from_log(&self.find(key)?.evidence);
            if is_logged { self.update_or_repeat(key, trigger, at) } else { self.update(key, trigger, at) }
        };
        let events = keys.iter().filter_map(update).collect();
        for key in keys {
            self.open.entry(key).and_modify(|entry| entry.has_former_words &= !is_from_log(&entry.last.evidence));
        }
        events
    }

    /// Returns the last event of each open issue with the same cluster as `resource`, sorted by key.
    pub(crate) fn open_in_cluster(&self, resource: &Resource) -> impl Iterator<Item = &IssueEvent> + use<'_> {
        self.entries_in(resource.cluster.clone()).map(|entry| &entry.last)
    }

    /// Returns the issues of the same cluster whose troubles a plan may need, except those whose problem has ended.
    pub(super) fn neighbours(&self, issue: &IssueKey) -> impl Iterator<Item = Neighbour<'_>> + Clone + use<'_> {
        let cluster = issue.resource().cluster.clone();
        let of_kind = move |kind: &'static str| {
            let first = IssueKey::new(kind, Resource { cluster: cluster.clone(), ..Resource::new() });
            let entries = self.open.range(&first..);
            entries
                .take_while(move |(key, _)| **key.kind() == *kind && key.resource().cluster == first.resource().cluster)
        };
        let present = SHARED_KINDS.into_iter().flat_map(of_kind).filter(|(_, entry)| entry.report.phase.has_problem());
        present.map(|(_, entry)| Neighbour { key: &entry.subject, report: &entry.report })
    }

    /// Returns the last event of each open issue whose problem exists, with its present plan.
    #[cfg(test)]
    pub(crate) fn plans(&self) -> Vec<(&IssueEvent, plan::Plan)> {
        let plan = |entry: &Entry| {
            let (key, cluster) = (&entry.subject, self.composer.cluster(&entry.subject)?);
            Some(crate::compose::troubles::plan(cluster, key, &entry.report, self.neighbours(key)).0)
        };
        let is_read = |entry: &&Entry| entry.report.phase.has_problem() && !entry.report.has_sign(&Sign::Planned);
        self.open.values().filter(is_read).filter_map(|entry| Some((&entry.last, plan(entry)?))).collect()
    }

    /// The keys are sorted by kind and then by cluster, so it jumps over the other clusters in each kind.
    pub(super) fn entries_in(&self, cluster: Option<Name>) -> impl Iterator<Item = &Entry> {
        let mut rest = self.open.range::<IssueKey, _>(..);
        std::iter::from_fn(move || {
            loop {
                let (key, entry) = rest.next()?;
                let kind = match key.resource().cluster.cmp(&cluster) {
                    Ordering::Equal => return Some(entry),
                    Ordering::Less => key.kind().clone(),
                    Ordering::Greater => format!("{}\0", key.kind()).into(),
                };
                rest = self.open.range(IssueKey::new(kind, Resource { cluster: cluster.clone(), ..Resource::new() })..);
            }
        })
    }

    /// Records in each earlier crash of a cluster whether that has a leader. Returns the issues in which this has changed.
    fn add_leader_to_crashes(&mut self, round: &ClusterRound<'_>) -> Vec<IssueKey> {
        let cluster = &round.views.resource;
        let has_leader = LazyCell::new(|| match Impact::of(round.views, &round.state) {
            Impact::None | Impact::WriteWaits => Some(true),
            Impact::NoWrites if round.state.leaders.is_empty() => Some(false),
            // These have an alert of their own, which "has a leader" would seem to contradict.
            Impact::NoWrites | Impact::SeveralLeaders | Impact::NoReadableLeader | Impact::Unreachable => None,
        });
        let first = (!self.open.is_empty()).then(|| IssueKey::new(NodeFatal::KIND, cluster.clone()));
        let crashes = first.map(|first| self.open.range_mut(first..)).into_iter().flatten();
        let crashes = crashes.take_while(|(key, _)| **key.kind() == *NodeFatal::KIND && cluster.covers(key.resource()));
        let mut changed = Vec::new();
        for (key, entry) in crashes.filter(|(key, entry)| Kind::of(key).is_some() && entry.gone.is_none()) {
            let known = &mut entry.report.circumstances.has_leader;
            if round.views.at > entry.last.began_at() && *known != *has_leader {
                *known = *has_leader;
                changed.push(key.clone());
            }
        }
        changed
    }

    /// Records in the truncations of these nodes that their events are deleted.
    fn end_truncations(&mut self, cluster: &Resource, nodes: &[&Name], state: &ClusterState) {
        let is_of_node = |entry: &&Entry| {
            node(&entry.subject).and_then(|name| state.resolve(name)).is_some_and(|node| nodes.contains(&&node.name))
        };
        let entries = self.entries_in(cluster.cluster.clone()).filter(is_of_node);
        for key in entries.map(|entry| entry.last.key.clone()).collect::<Vec<_>>() {
            self.open.entry(key).and_modify(|entry| entry.report.end_truncation());
        }
    }

    /// Sets the form of the `tidegate` commands in remedies.
    #[doc(hidden)]
    pub fn set_invocation(&mut self, invocation: Invocation) {
        self.composer.platforms.invocation = invocation;
    }

    /// Completes the remedy of a pending issue of this kind, as for an open one.
    #[doc(hidden)]
    pub fn complete_pending(&self, kind: &Name, pending: &mut PendingIssue) {
        let key = IssueKey::new(kind.clone(), pending.resource.clone());
        pending.remedy = self.composer.pending_remedy(&key, pending, self.neighbours(&key));
    }

    /// Removes the last state of a cluster. Has no effect for a node or a part.
    #[doc(hidden)]
    pub fn forget_cluster(&mut self, resource: &Resource) {
        if resource.node.is_none() && resource.part.is_none() {
            self.composer.clusters.remove(&resource.cluster);
        }
    }

    /// Returns the polled node that a log names in another way.
    #[doc(hidden)]
    pub fn polled_node(&self, log: &Resource) -> Option<&Name> {
        let name = log.node.as_ref()?;
        Some(&self.composer.clusters.get(&log.cluster)?.resolve(name)?.name).filter(|polled| *polled != name)
    }

    /// Adds the polled node to an issue from a log, so that the node's mutes cover it.
    pub(super) fn with_polled_node(&self, key: IssueKey, details: &IssueDetails) -> IssueKey {
        if key.origin() != Origin::Own || !is_from_log(&details.evidence) {
            return key;
        }
        let earlier = || stated(&self.find(&key)?.key).node_address.as_ref();
        let address = self.polled_node(key.resource()).or_else(earlier).or_else(|| self.shared_host(&key)).cloned();
        with_node_address(key, address)
    }

    /// Returns the name of a log if several nodes run on that host. It then stands for none of them.
    fn shared_host<'a>(&self, log: &'a IssueKey) -> Option<&'a Name> {
        let (name, state) = log.resource().node.as_ref().zip(self.composer.cluster(log))?;
        let fits = |node: &NodeState| node.names().any(|address| is_name_of(name, address));
        (state.resolve(name).is_none() && state.nodes.iter().any(fits)).then_some(name)
    }
}

fn is_from_log(evidence: &[Reading]) -> bool {
    evidence.iter().any(|reading| *reading.name == *LINES)
}
