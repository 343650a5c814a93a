//! Composes the texts of an event from the words of its detector. No other code edits these texts.
//!
//! The ledger keeps each issue as its detector has worded it. Every event is composed from those texts, in this order: the
//! borrowed remedies, the safeguard, the platform's commands, the notes, the stability, the title of an ended problem, the
//! state after a crash, and the paths of a machine. Where the result differs from the original texts, the issue's record has both.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidegate_event::internal::{
    Circumstances, Comeback, Composed, Hints, Kind, NODE_AGENT_PART, NOT_MEASURED, RECOVERED, Reported, Stated,
    has_host_path, hints, node_names, stated, with_nodes, without_host_paths,
};
use tidegate_event::{ClusterState, EpisodeId, IssueEvent, IssueKey, Name, Origin, Stability};

use crate::kinds::commands::Platforms;
use crate::kinds::notes::Notes;
use crate::kinds::title;
use crate::lenders::Lenders;
use crate::{IssueDetails, safeguard};

/// The end of the cause of an unstable issue.
pub const UNSTABLE: &str = " The issue opened again within an hour, so it closes after 15 minutes without the problem.";
pub(crate) const GONE: &str = " The issue closes in 15 minutes unless the problem returns.";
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

/// The last statement of a detector about an issue.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// The problem, in the words of the last finding that has shown it.
    pub(crate) details: IssueDetails,
    pub(crate) phase: Phase,
    pub(crate) stated: Stated,
    pub(crate) stability: Stability,
    pub(crate) circumstances: Circumstances,
    /// The remedy that was sent before a restart. It applies until the first gossip round shows whether it is still needed.
    pub(crate) sent_remedy: Option<Name>,
}

/// The state of the problem. The text replaces the cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Phase {
    Present,
    /// The data is missing.
    Stale(String),
    /// The value is normal, and the detector waits before the close.
    Recovered(String),
    /// The problem of an unstable issue is gone, and may return.
    Gone(String),
    Closed(String),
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
        let mut circumstances = report.circumstances;
        let own = &report.details.remedy;
        let lenders = match report.phase {
            Phase::Present | Phase::Stale(_) => Lenders::of(key, own, self.cluster(key), open),
            Phase::Recovered(_) | Phase::Gone(_) | Phase::Closed(_) => Lenders::default(),
        };
        // 1. The borrowed remedies and the safeguard, and 2. the commands of the platform.
        let remedy = match (self.cluster(key), &report.sent_remedy) {
            // A restored issue of a whole cluster has no nodes until its next finding.
            (state, Some(sent)) if state.is_none() || node_names(key).next().is_none() => sent.clone(),
            (state, _) => {
                let remedy = self.remedy(key, own, &lenders);
                let of_safeguard =
                    state.map(|state| safeguard::circumstances(state, key, own, &remedy)).unwrap_or_default();
                let (is_outage, lenders) = (circumstances.is_outage, lenders.count());
                circumstances = Circumstances { is_outage, lenders, ..of_safeguard }.with_remarks_of(circumstances);
                remedy
            }
        };
        let with_episode = |start| format!("{start}`tidegate close {episode}`").into();
        let remedy = self.with_invocation(key, remedy.strip_suffix(CLOSE).map(with_episode).unwrap_or(remedy));
        // 3. The notes, and 4. the stability.
        let notes = || lenders.causes() + &self.notes.of(key, self.cluster(key));
        let (cause, notes) = match &report.phase {
            Phase::Present if report.stability == Stability::Unstable => (&report.details.cause, notes() + UNSTABLE),
            Phase::Present => (&report.details.cause, notes()),
            Phase::Gone(cause) => (cause, GONE.to_owned()),
            Phase::Stale(cause) | Phase::Recovered(cause) | Phase::Closed(cause) => (cause, String::new()),
        };
        // 5. The title of a problem that has ended.
        let title = match report.phase {
            Phase::Present | Phase::Stale(_) if !report.stated.within_limit => None,
            Phase::Stale(_) | Phase::Closed(_) => title::of(key),
            Phase::Present | Phase::Recovered(_) | Phase::Gone(_) => {
                title::of(key).map(|title| format!("{RECOVERED}{title}"))
            }
        };
        // 6. The state of the node and its cluster after a crash.
        let is_current = |comeback: &Comeback| *comeback == Comeback::WasBack || report.phase == Phase::Present;
        let node = circumstances.comeback.filter(is_current).map_or("", Comeback::line);
        let cluster = circumstances.leader_line();
        let (summary, cause) =
            (title.unwrap_or_else(|| report.details.summary.clone() + node + cluster), format!("{cause}{notes}"));
        // 7. The paths of a machine that a pod measures.
        let notes = (!notes.is_empty()).then(|| notes.as_str().into());
        let composed = Composed { stability: report.stability, notes, circumstances, is_on_host: self.is_on_host(key) };
        if composed.is_on_host || (**key.kind() == *NOT_MEASURED && self.is_measured_by_pod(key)) {
            let remedy = without_host_paths(&remedy).into();
            return Message {
                summary: without_host_paths(&summary),
                cause: without_host_paths(&cause),
                remedy,
                composed,
            };
        }
        Message { summary, cause, remedy, composed }
    }

    fn is_on_host(&self, key: &IssueKey) -> bool {
        key.resource().part.as_deref().is_some_and(has_host_path) && self.is_measured_by_pod(key)
    }

    fn is_measured_by_pod(&self, key: &IssueKey) -> bool {
        Kind::of(key).is_some() && self.platforms.measuring_pod(key.resource()).is_some()
    }

    /// Returns the remedy to send instead of the detector's `own`: one that erases no events, with the cluster's commands.
    fn remedy(&self, key: &IssueKey, own: &Name, lenders: &Lenders<'_>) -> Name {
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
        let remedy =
            self.with_invocation(&key, self.remedy(&key, &own, &Lenders::of(&key, &own, self.cluster(&key), open)));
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

impl Report {
    /// Creates the report of a finding that shows the problem.
    pub(crate) fn new(key: &IssueKey, details: IssueDetails, is_unstable: bool) -> Self {
        let stability = if is_unstable { Stability::Unstable } else { Stability::Steady };
        let Hints { is_outage, comeback, .. } = *hints(key);
        let circumstances = Circumstances { is_outage, comeback, ..Circumstances::default() };
        Self {
            details,
            phase: Phase::Present,
            stated: stated(key).clone(),
            stability,
            circumstances,
            sent_remedy: None,
        }
    }

    /// Restores the report from which an event was composed.
    pub(crate) fn of(issue: &IssueEvent) -> Self {
        let details = reported(issue);
        let phase = match issue.stability() {
            Stability::Recovering => Phase::Gone(without_notes(issue).to_owned()),
            _ if issue.stale => Phase::Stale(issue.cause.clone()),
            _ if stated(&issue.key).within_limit && details.cause != without_notes(issue) => {
                Phase::Recovered(issue.cause.clone())
            }
            _ => Phase::Present,
        };
        let sent_remedy = (details.remedy != issue.remedy).then(|| issue.remedy.clone());
        let Composed { stability, circumstances, .. } = *issue.facts.composed();
        Self { details, phase, stated: stated(&issue.key).clone(), stability, circumstances, sent_remedy }
    }

    /// Enters a phase in which the detector no longer shows the problem.
    pub(crate) fn enter(&mut self, phase: Phase) {
        match phase {
            Phase::Present => {}
            Phase::Stale(_) => self.stated.catching_up = false,
            Phase::Recovered(_) => self.stated.within_limit = true,
            Phase::Gone(_) => self.stability = Stability::Recovering,
            Phase::Closed(_) => {
                (self.stability, self.circumstances) = (Stability::Steady, Circumstances::default());
                (self.stated.reason, self.stated.within_limit, self.stated.catching_up) = (None, false, false);
            }
        }
        self.phase = phase;
    }

    /// Returns its texts that differ from those of a `message`.
    pub(crate) fn differences(&self, message: &Message) -> Reported {
        let IssueDetails { summary, cause, remedy, .. } = &self.details;
        Reported {
            summary: (*summary != message.summary).then(|| summary.clone()),
            cause: (*cause != message.cause).then(|| cause.clone()),
            remedy: (*remedy != message.remedy).then(|| remedy.clone()),
        }
    }
}

/// Returns an issue in the words of its detector. A detector that continues an issue after a restart must use these.
pub(crate) fn reported(issue: &IssueEvent) -> IssueDetails {
    let Reported { summary, cause, remedy } = issue.facts.memo().reported.as_deref().cloned().unwrap_or_default();
    IssueDetails {
        severity: issue.severity,
        summary: summary.unwrap_or_else(|| issue.summary.clone()),
        cause: cause.unwrap_or_else(|| without_notes(issue).to_owned()),
        remedy: remedy.unwrap_or_else(|| without_former_advice(issue)),
        evidence: issue.evidence.clone(),
    }
}

/// Returns the remedy of a restored event. If an earlier version has replaced it by its safeguard, the detector's own is lost.
fn without_former_advice(issue: &IssueEvent) -> Name {
    let is_replaced = |kind: &&Kind| !kind.is_permanent && issue.remedy.contains("Recover a cluster\" in the manual");
    let guide = |kind: &Kind| format!("Follow `tidegate guide {}`.", kind.name).into();
    Kind::of(&issue.key).filter(is_replaced).map_or_else(|| issue.remedy.clone(), guide)
}

/// Returns the cause of a restored event without the sentences that were added to it.
fn without_notes(issue: &IssueEvent) -> &str {
    // Earlier versions did not save the notes.
    let notes = issue.facts.composed().notes.as_deref().unwrap_or(match issue.stability() {
        Stability::Recovering => GONE,
        Stability::Unstable => UNSTABLE,
        _ => "",
    });
    issue.cause.strip_suffix(notes).unwrap_or(&issue.cause)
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
    fn advice_of_an_earlier_version_is_not_taken_for_that_of_the_detector() {
        let mut issue = IssueEvent::new(
            IssueKey::new("node-fatal", node("a")),
            EpisodeId::new(at(0), [0; 10]),
            Severity::Critical,
            "",
            at(0),
        );
        issue.remedy = "Keep all nodes except b stopped. Follow \"Recover a cluster\" in the manual.".into();
        let report = Report::of(&issue);
        assert_eq!(
            (&*report.details.remedy, report.sent_remedy),
            ("Follow `tidegate guide node-fatal`.", Some(issue.remedy))
        );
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
