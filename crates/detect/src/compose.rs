//! Composes the texts of an event from the words of its detector. No other code of the ledger edits these texts.
//!
//! The ledger keeps each issue as its detector has worded it, in a [`Report`]. Where the composed texts differ, the issue's record has both.
//!
//! A remedy passes these stages: the steps of its lenders, the safeguard, the commands of the platform, its episode, the form of the
//! `tidegate` commands, and the paths of a machine.

mod report;

use std::collections::BTreeMap;
use std::sync::Arc;

use tidegate_event::internal::{
    Circumstances, Comeback, Composed, Kind, NODE_AGENT_PART, NOT_MEASURED, RECOVERED, has_host_path, node_names,
    with_nodes, without_host_paths,
};
use tidegate_event::{ClusterState, EpisodeId, IssueEvent, IssueKey, Name, Origin, Stability};

pub(crate) use self::report::{Phase, Report, reported};
use crate::kinds::commands::Platforms;
use crate::kinds::notes::Notes;
use crate::kinds::title;
use crate::kurrentdb::lenders::Lenders;
use crate::kurrentdb::safeguard;
use crate::remedy::with_period;
use crate::unstable::{GONE, UNSTABLE};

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

impl Composer {
    /// Composes a message. `open`: the issues whose problem exists, one of which may explain this one.
    pub(crate) fn compose<'a>(
        &self,
        key: &IssueKey,
        episode: EpisodeId,
        report: &Report,
        open: impl Iterator<Item = &'a IssueEvent>,
    ) -> Message {
        let lenders = match report.phase {
            Phase::Present | Phase::Stale(_) => Lenders::of(key, report.remedy(), self.cluster(key), open),
            Phase::Recovered(_) | Phase::Gone(_) | Phase::Closed(_) => Lenders::default(),
        };
        let (remedy, circumstances) = self.present_or_sent_remedy(key, report, &lenders);
        let remedy = self.with_invocation(key, with_episode(remedy, episode));
        let notes = self.notes(key, report, &lenders);
        let (summary, cause) = (summary(key, report), cause(report) + &notes);
        let notes = (!notes.is_empty()).then(|| notes.into());
        let composed = Composed { stability: report.stability, notes, circumstances, is_on_host: self.is_on_host(key) };
        let has_host_paths = composed.is_on_host || (**key.kind() == *NOT_MEASURED && self.is_measured_by_pod(key));
        let message = Message { summary, cause, remedy, composed };
        if has_host_paths { message.without_host_paths() } else { message }
    }

    /// Returns the [safe remedy](Self::safe_remedy) and its circumstances. Until the cluster is known, those from before a restart stay.
    fn present_or_sent_remedy(&self, key: &IssueKey, report: &Report, lenders: &Lenders<'_>) -> (Name, Circumstances) {
        let state = self.cluster(key);
        // A restored issue of a whole cluster has no nodes until its next finding.
        if let Some(sent) = &report.sent_remedies.with_remarks
            && (state.is_none() || node_names(key).next().is_none())
        {
            return (sent.clone(), report.circumstances);
        }
        let remedy = self.safe_remedy(key, report.remedy(), lenders);
        let of_safeguard = state.map(|state| safeguard::circumstances(state, key, report.remedy(), &remedy));
        let (is_outage, lenders) = (report.circumstances.is_outage, lenders.count());
        let circumstances = Circumstances { is_outage, lenders, ..of_safeguard.unwrap_or_default() };
        (remedy, circumstances.with_remarks_of(report.circumstances))
    }

    /// Returns the sentences after the cause, each with a leading space.
    fn notes(&self, key: &IssueKey, report: &Report, lenders: &Lenders<'_>) -> String {
        let stability = if report.stability == Stability::Unstable { UNSTABLE } else { "" };
        match report.phase {
            Phase::Present => lenders.causes() + &self.notes.of(key, self.cluster(key)) + stability,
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

    /// Returns the remedy to send instead of the detector's `own`: one that erases no events, with the cluster's commands.
    fn safe_remedy(&self, key: &IssueKey, own: &Name, lenders: &Lenders<'_>) -> Name {
        let own = lenders.remedy(key, own, &self.platforms);
        let advice = self.cluster(key).and_then(|state| safeguard::for_issue(state, key, &own));
        let remedy = advice.map_or(own, Name::from);
        self.platforms.adapt(key, &remedy).unwrap_or(remedy)
    }

    /// Returns the remedy of a problem that has no issue yet. Without one from its detector, a built-in kind refers to its guide.
    pub(crate) fn pending_remedy<'a>(
        &self,
        key: &IssueKey,
        own: Option<Name>,
        open: impl Iterator<Item = &'a IssueEvent>,
    ) -> Option<Name> {
        let own =
            own.or_else(|| Some(format!("If it lasts, follow `tidegate guide {}`.", Kind::of(key)?.name).into()))?;
        // A pending problem of a whole cluster does not name its nodes, so it may be about any last copy.
        let copies =
            if key.resource().node.is_none() { self.cluster(key).map(ClusterState::last_copies) } else { None };
        let key = with_nodes(key.clone(), copies.into_iter().flatten().cloned().collect());
        let remedy = self
            .with_invocation(&key, self.safe_remedy(&key, &own, &Lenders::of(&key, &own, self.cluster(&key), open)));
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
    use crate::IssueDetails;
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
        let remedy = composer.pending_remedy(&outage, Some("Start a.".into()), [].into_iter()).expect("a remedy");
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
