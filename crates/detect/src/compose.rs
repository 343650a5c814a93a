//! Composes the texts of an event from the words of its detector. No other code of the ledger edits these texts.
//!
//! The ledger keeps each issue as its detector has worded it, in a [`Report`]. Where the composed texts differ, the issue's record has both.
//!
//! A remedy passes these stages: the plan of its cluster, the commands of the platform, its episode, the form of the
//! `tidegate` commands, and the paths of a machine.

mod report;
pub(crate) mod troubles;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidegate_event::internal::{
    Circumstances, Comeback, Composed, Kind, NODE_AGENT_PART, NOT_MEASURED, Precaution, RECOVERED, Sign, has_host_path,
    node_names, with_hints, with_nodes, without_host_paths,
};
use tidegate_event::{ClusterState, EpisodeId, IssueKey, Name, Origin, Resource, Stability};

pub(crate) use self::report::{Phase, Report, reported, saved_trouble};
use self::troubles::{Neighbour, Neighbours};
use crate::kinds::commands::Platforms;
use crate::kinds::notes::Notes;
use crate::kinds::title;
use crate::kurrentdb::plan::{self, Scope};
use crate::remedy::with_period;
use crate::unstable::{GONE, UNSTABLE};
use crate::{EventsLost, IssueDetails, PendingIssue};

/// The command in a remedy that closes only its own episode. The ID of the issue would also close a later one.
pub(crate) const CLOSE: &str = "`tidegate close EPISODE`";

/// The facts about the clusters that complete a detector's texts.
#[derive(Debug, Clone, Default)]
pub(crate) struct Composer {
    pub(crate) notes: Notes,
    pub(crate) platforms: Platforms,
    /// The state after the last gossip round, by cluster.
    pub(crate) clusters: BTreeMap<Option<Name>, Arc<ClusterState>>,
}

/// The texts of an event, and the facts that describe them.
pub(crate) struct Message {
    pub(crate) summary: String,
    pub(crate) cause: String,
    pub(crate) remedy: Name,
    pub(crate) composed: Composed,
}

/// The remedy of an issue by the plan of its cluster.
struct Advice {
    remedy: Name,
    circumstances: Circumstances,
    /// The sentences about the causes that other issues have found, each with a leading space.
    causes: String,
}

impl Composer {
    /// Composes a message. `open`: the issues of its cluster whose troubles its plan may need.
    pub(crate) fn compose<'a>(
        &self,
        key: &IssueKey,
        episode: EpisodeId,
        report: &Report,
        open: impl Iterator<Item = Neighbour<'a>>,
    ) -> Message {
        let Advice { remedy, circumstances, causes } = self.present_or_sent_advice(key, report, open);
        let remedy = self.with_invocation(key, with_episode(remedy, episode));
        let notes = self.notes(key, report, causes);
        let (summary, cause) = (summary(key, report), cause(report) + &notes);
        let notes = (!notes.is_empty()).then(|| notes.into());
        let composed = Composed { stability: report.stability, notes, circumstances, is_on_host: self.is_on_host(key) };
        let has_host_paths = composed.is_on_host || (**key.kind() == *NOT_MEASURED && self.is_measured_by_pod(key));
        let message = Message { summary, cause, remedy, composed };
        if has_host_paths { message.without_host_paths() } else { message }
    }

    /// Returns the [advice](Self::advice). Until the cluster is known, the remedy from before a restart stays.
    fn present_or_sent_advice<'a>(
        &self,
        key: &IssueKey,
        report: &Report,
        open: impl Iterator<Item = Neighbour<'a>>,
    ) -> Advice {
        let advice = self.advice(key, report, open);
        let known = &report.circumstances;
        // A restored issue of a whole cluster has no nodes until its next finding.
        if let Some(sent) = &report.sent_remedies.with_remarks
            && (self.cluster(key).is_none() || node_names(key).next().is_none())
        {
            return Advice { remedy: sent.clone(), circumstances: known.clone(), ..advice };
        }
        let circumstances = Circumstances { is_outage: known.is_outage, ..advice.circumstances.with_remarks_of(known) };
        Advice { circumstances, ..advice }
    }

    /// Returns the sentences after the cause, each with a leading space.
    fn notes(&self, key: &IssueKey, report: &Report, causes: String) -> String {
        let stability = if report.stability == Stability::Unstable { UNSTABLE } else { "" };
        match report.phase {
            Phase::Present => causes + &self.notes.of(key, self.cluster(key)) + stability,
            Phase::Gone(_) => GONE.to_owned(),
            Phase::Stale(_) | Phase::Recovered(_) | Phase::Closed(_) => String::new(),
        }
    }

    fn is_on_host(&self, key: &IssueKey) -> bool {
        key.resource().part.as_deref().is_some_and(has_host_path) && self.is_measured_by_pod(key)
    }

    fn is_measured_by_pod(&self, key: &IssueKey) -> bool {
        Kind::of(key).is_some() && self.platforms.measuring_pod(key.resource()).is_some()
    }

    /// Returns the remedy to send instead of the detector's: one that erases no events, with the cluster's commands.
    fn advice<'a>(&self, key: &IssueKey, report: &Report, open: impl Iterator<Item = Neighbour<'a>>) -> Advice {
        let unknown = ClusterState::default();
        let cluster = self.cluster(key).unwrap_or(&unknown);
        let mut advice =
            Advice { remedy: report.remedy().clone(), circumstances: Circumstances::default(), causes: String::new() };
        match report.trouble.as_ref().map(|trouble| &trouble.sign) {
            _ if Kind::of(key).is_none() => {}
            Some(Sign::Planned) => {
                let is_loss = **key.kind() == *EventsLost::KIND;
                let scope = if is_loss { Scope::of(cluster, key) } else { Scope::members(cluster) };
                let plan = plan::without_troubles(cluster, &scope);
                let known = || report.circumstances.clone();
                advice.circumstances = self.cluster(key).map_or_else(known, |_| plan.circumstances());
            }
            _ if !troubles::reads_troubles(key, report) && !plan::has_other_bans(cluster, &unknown) => {}
            _ => {
                let (plan, own, others) = troubles::plan(cluster, key, report, open);
                // The words of a wrapper or of the configuration stay as they are, unless the cluster needs other steps.
                if own.custom.is_none() || !plan.equals(&plan::alone(&own)) {
                    advice.remedy = plan.words_with(&|nodes, text| self.for_nodes(key, nodes, &others, text)).into();
                }
                (advice.circumstances, advice.causes) = (plan.circumstances(), others.causes(key, plan.is_whole));
            }
        }
        advice.remedy = self.platforms.adapt(key, &advice.remedy).unwrap_or(advice.remedy);
        advice
    }

    /// Returns the precautions in the plan of an issue.
    pub(crate) fn precautions<'a>(
        &self,
        key: &IssueKey,
        report: &Report,
        open: &(impl Iterator<Item = Neighbour<'a>> + Clone),
    ) -> BTreeSet<Precaution> {
        let of = |report: &Report| self.advice(key, report, open.clone()).circumstances.precautions;
        report.without_remarks().iter().chain([report]).flat_map(of).collect()
    }

    /// Returns a step of a plan with the commands for its own nodes, which need not be those of the issue.
    fn for_nodes(&self, key: &IssueKey, nodes: &[Name], others: &Neighbours<'_>, step: String) -> String {
        let own = |node: &Name| key.resource().node.as_ref().filter(|_| node_names(key).any(|name| name == node));
        let named = |node: &Name| others.logged_name(node).or_else(|| own(node)).unwrap_or(node).clone();
        let cluster = Resource { cluster: key.resource().cluster.clone(), ..Resource::new() };
        let subject = match nodes {
            [] => return step,
            [node] if own(node).is_some() && others.logged_name(node).is_none() => return step,
            [node] => IssueKey::new(crate::NodeFatal::KIND, cluster.with_node(named(node))),
            _ => with_nodes(IssueKey::new(crate::NodeFatal::KIND, cluster), nodes.iter().map(named).collect()),
        };
        self.platforms.adapt(&subject, &step).map_or(step, |adapted| adapted.to_string())
    }

    /// Returns the remedy of a problem that has no issue yet. Without one from its detector, a built-in kind refers to its guide.
    pub(crate) fn pending_remedy<'a>(
        &self,
        key: &IssueKey,
        pending: &PendingIssue,
        open: impl Iterator<Item = Neighbour<'a>>,
    ) -> Option<Name> {
        let guide = || Some(format!("If it lasts, follow `tidegate guide {}`.", Kind::of(key)?.name).into());
        let details = IssueDetails::new(pending.severity, "").with_remedy(pending.remedy.clone().or_else(guide)?);
        // A pending problem of a whole cluster does not name its nodes, so it may be about any last copy.
        let copies =
            if key.resource().node.is_none() { self.cluster(key).map(ClusterState::last_copies) } else { None };
        let stated = pending.trouble.iter().flat_map(|trouble| &trouble.nodes);
        let key = with_nodes(key.clone(), copies.into_iter().flatten().chain(stated).cloned().collect());
        let trouble = if pending.remedy.is_some() { pending.trouble.clone() } else { Some(Arc::default()) };
        let key = with_hints(key, |hints| hints.trouble = trouble);
        let remedy = self.with_invocation(&key, self.advice(&key, &Report::new(&key, details, false), open).remedy);
        Some(if self.is_on_host(&key) { without_host_paths(&remedy).into() } else { remedy })
    }

    /// Returns a remedy whose `tidegate` commands reach this agent. The alert of another program stays as it is.
    fn with_invocation(&self, key: &IssueKey, remedy: Name) -> Name {
        let invocation = &self.platforms.invocation;
        let adapted = match key.resource().part.as_deref() {
            _ if key.origin() != Origin::Own => None,
            Some(NODE_AGENT_PART) => {
                invocation.on_node(self.platforms.measuring_pod(key.resource()).cloned()).adapt(&remedy)
            }
            _ => invocation.adapt(&remedy),
        };
        adapted.map_or(remedy, Name::from)
    }

    pub(crate) fn cluster(&self, key: &IssueKey) -> Option<&ClusterState> {
        self.clusters.get(&key.resource().cluster).map(|state| &**state)
    }
}

impl Message {
    /// Removes the prefix under which a pod has mounted the volumes of its machine.
    fn without_host_paths(self) -> Self {
        let [summary, cause, remedy] = [&*self.summary, &self.cause, &self.remedy].map(without_host_paths);
        Self { summary, cause, remedy: remedy.into(), ..self }
    }
}

/// Puts the episode into a remedy that ends with [`CLOSE`].
fn with_episode(remedy: Name, episode: EpisodeId) -> Name {
    remedy.strip_suffix(CLOSE).map(|start| format!("{start}`tidegate close {episode}`").into()).unwrap_or(remedy)
}

/// Returns the title of a problem that has ended, or else the detector's summary with the remarks.
fn summary(key: &IssueKey, report: &Report) -> String {
    let title = match report.phase {
        Phase::Present | Phase::Stale(_) if !report.stated.within_limit => None,
        Phase::Stale(_) | Phase::Closed(_) => title::of(key),
        Phase::Present | Phase::Recovered(_) | Phase::Gone(_) => {
            title::of(key).map(|title| format!("{RECOVERED}{title}"))
        }
    };
    let node = match report.circumstances.comeback {
        Some(Comeback::IsBack) if report.phase == Phase::Present => "; the node is back",
        Some(Comeback::WasBack) => "; the node has joined and stopped again",
        Some(Comeback::IsBack) | None => "",
    };
    let cluster = match report.circumstances.has_leader {
        Some(true) => "; the cluster has a leader",
        Some(false) => "; the cluster has no leader",
        None => "",
    };
    title.unwrap_or_else(|| report.details.summary.clone() + node + cluster)
}

/// Returns the cause of the phase. The sentence of a remark follows the logged cause, if that is in it.
fn cause(report: &Report) -> String {
    let logged = &report.details.cause;
    let cause = match &report.phase {
        Phase::Present => logged,
        Phase::Stale(cause) | Phase::Recovered(cause) | Phase::Gone(cause) | Phase::Closed(cause) => cause,
    };
    match (&report.remark, cause.strip_prefix(logged)) {
        (Some(remark), Some(rest)) => with_period(logged) + &remark.sentence + rest,
        _ => cause.clone(),
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{EpisodeId, EventLoss, NodeState, Resource, Severity};

    use super::*;
    use crate::invocation::Invocation;
    use crate::test_util::{at, node};

    #[test]
    fn pending_outage_protects_the_last_copy_of_lost_events() {
        let mut loss = EventLoss::default();
        loss.copies = vec!["a".into()];
        let mut state = ClusterState::default();
        state.losses = vec![loss];
        let composer = Composer { clusters: [(Some("orders".into()), Arc::new(state))].into(), ..Composer::default() };
        let outage = IssueKey::new("cluster-unavailable", Resource::new().with_cluster("orders"));
        let details = IssueDetails::new(Severity::Critical, "No leader").with_remedy("Start a.");
        let pending = PendingIssue::of(outage.resource().clone(), details);
        let remedy = composer.pending_remedy(&outage, &pending, [].into_iter()).expect("a remedy");
        assert!(remedy.starts_with("Disable the automatic restart of a,"), "{remedy}");
    }

    #[test]
    fn license_alert_warns_of_the_shutdown_only_in_a_cluster_from_26_2() {
        for (kind, versions, shuts_down) in [
            ("license-expiry", &["26.2.0", "26.2.0", "26.2.0"][..], true),
            ("license-expiry", &["26.1.2", "26.1.2", "27.0.1"], true),
            ("license-expiry", &["26.1.2", "26.1.2", "26.1.2"], false),
            ("license-expiry", &["24.10.14", "24.10.14", "24.10.14"], false),
            ("license-expiry", &["26.2.2"], false),
            ("certificate-expiry", &["26.2.2", "26.2.2", "26.2.2"], false),
        ] {
            let mut state = ClusterState::default();
            state.size.voters = versions.len();
            state.nodes.resize_with(versions.len(), NodeState::default);
            for (node, version) in state.nodes.iter_mut().zip(versions) {
                node.version = Some((*version).into());
            }
            let key = IssueKey::new(kind, node("a"));
            let clusters = [(key.resource().cluster.clone(), Arc::new(state))].into();
            let report = Report::new(&key, IssueDetails::new(Severity::Warning, "It expires"), false);
            let composer = Composer { clusters, ..Composer::default() };
            let cause = composer.compose(&key, EpisodeId::new(at(0), [0; 10]), &report, [].into_iter()).cause;
            assert_eq!(cause.contains("all nodes of a cluster shut down"), shuts_down, "{kind} {versions:?}: {cause}");
        }
    }

    #[test]
    fn command_for_a_node_does_not_name_the_central_file() {
        let mut composer = Composer::default();
        composer.platforms.invocation = Invocation::new("tidegate", true, Some("/a"));
        for (part, flag) in [(NODE_AGENT_PART, ""), ("metrics", " --config /a")] {
            let key = IssueKey::new("not-measured", node("a").with_part(part));
            assert_eq!(
                *composer.with_invocation(&key, "`tidegate check`".into()),
                format!("`sudo tidegate check{flag}`")
            );
        }
    }
}
