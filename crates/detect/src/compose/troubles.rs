//! Collects the troubles of a cluster's open issues for the plan of one of them.
//!
//! The gossip only shows that a node is down. Its log shows why, and so what must happen before its next start.

use std::sync::Arc;

use tidegate_event::internal::{Comeback, Kind, Sign, Trouble, hints, node, nodes, share_node};
use tidegate_event::{ClusterState, IssueKey, Name};

use super::Report;
use crate::kurrentdb::plan::{self, Plan, Scope, Statement};
use crate::{ClusterConsensus, EventsLost, LogTruncation, NodeFatal};

/// The most causes of other issues in one message, so that it stays readable.
const MAX_CAUSES: usize = 3;
/// The kinds whose troubles can be part of the plans of other issues, in the order of their causes in a message.
pub(crate) const SHARED_KINDS: [&str; 4] =
    [LogTruncation::KIND, NodeFatal::KIND, ClusterConsensus::KIND, ClusterConsensus::UNAVAILABLE];

/// Another open issue whose problem exists.
#[derive(Clone, Copy)]
pub(crate) struct Neighbour<'a> {
    pub(crate) key: &'a IssueKey,
    pub(crate) report: &'a Report,
}

/// The other issues with a trouble that the plan of one issue may need.
#[derive(Default)]
pub(crate) struct Neighbours<'a> {
    issues: Vec<Neighbour<'a>>,
    /// In the order of the issues.
    statements: Vec<Statement>,
}

/// Returns the trouble of a finding. A wrapper can drop it from the key, and then the kind of issue shows the sign.
pub(super) fn of_finding(key: &IssueKey) -> Option<Arc<Trouble>> {
    hints(key).trouble.clone().or_else(|| of_kind(key))
}

pub(super) fn of_kind(key: &IssueKey) -> Option<Arc<Trouble>> {
    let sign = match Kind::of(key)?.name {
        NodeFatal::KIND => Sign::Crash { may_run: false },
        LogTruncation::KIND => Sign::Truncation,
        EventsLost::KIND => Sign::Planned,
        ClusterConsensus::UNAVAILABLE => Sign::Silent,
        ClusterConsensus::KIND if key.resource().part.is_none() => Sign::Silent,
        _ => return None,
    };
    Some(Arc::new(Trouble::new(sign, key.resource().node.clone())))
}

/// Returns whether an issue is about the cause of a stop, which other alerts quote.
pub(crate) fn is_logged_stop(issue: &IssueKey) -> bool {
    Kind::of(issue).is_some_and(|kind| [LogTruncation::KIND, NodeFatal::KIND].contains(&kind.name))
}

/// Returns whether the plan of an issue depends on the troubles of others.
pub(crate) fn reads_troubles(issue: &IssueKey, report: &Report) -> bool {
    let is_damage = report.trouble.as_ref().is_some_and(|trouble| matches!(trouble.sign, Sign::Damage { .. }));
    let reads = |kind: &Kind| !kind.explained_by.is_empty() || is_logged_stop(issue) || is_damage;
    report.phase.has_problem() && Kind::of(issue).is_some_and(reads)
}

/// Returns the plan for an issue, with the statements from which it was made.
pub(crate) fn plan<'a>(
    cluster: &ClusterState,
    key: &IssueKey,
    report: &Report,
    open: impl Iterator<Item = Neighbour<'a>>,
) -> (Plan, Statement, Neighbours<'a>) {
    let own = statement(cluster, key, report);
    let others =
        if reads_troubles(key, report) { Neighbours::of(cluster, key, &own, open) } else { Neighbours::default() };
    (plan::plan(cluster, &Scope::of(cluster, key), &own, &others.statements), own, others)
}

/// Returns the statement of an issue, with the names that its nodes have in the gossip.
fn statement(cluster: &ClusterState, key: &IssueKey, report: &Report) -> Statement {
    let is_crash = **key.kind() == *NodeFatal::KIND;
    let trouble = match report.remark.as_ref().map(|remark| remark.comeback) {
        _ if !report.phase.has_problem() => None,
        None => report.trouble.clone(),
        // The remedy of the remark starts the node.
        Some(Comeback::WasBack) if is_crash => of_kind(key),
        Some(Comeback::WasBack | Comeback::IsBack) => None,
    };
    let running = || Arc::new(Trouble::new(Sign::Running, key.resource().node.clone()));
    let mut statement = Statement::new(&trouble.unwrap_or_else(running), report.remedy());
    for name in &mut statement.trouble.nodes {
        let polled = node(key).filter(|_| key.resource().node.as_ref() == Some(name)).unwrap_or(name);
        *name = cluster.resolve(polled).map_or(polled, |node| &node.name).clone();
    }
    statement
}

impl<'a> Neighbours<'a> {
    /// `own`: the statement of the `issue`. `open`: the issues of its cluster that have one of the [`SHARED_KINDS`].
    fn of(
        cluster: &ClusterState,
        issue: &IssueKey,
        own: &Statement,
        open: impl Iterator<Item = Neighbour<'a>>,
    ) -> Self {
        let is_shared = |Neighbour { key, report }: &Neighbour<'_>| {
            let sign = report.trouble.as_ref().map(|trouble| &trouble.sign);
            let is_of_logs = is_logged_stop(key) && report.remark.is_none();
            *key != issue && (is_of_logs || matches!(sign, Some(Sign::Surplus | Sign::Leaders { .. })))
        };
        let mut issues: Vec<Neighbour<'a>> = open.filter(is_shared).collect();
        issues.sort_by_key(|other| (**other.key.kind() != *LogTruncation::KIND, !share_node(issue, other.key)));
        let read = |other: &Neighbour<'_>| {
            let mut statement = statement(cluster, other.key, other.report);
            let is_about_leaders = matches!(statement.trouble.sign, Sign::Leaders { .. });
            statement.is_near = !is_about_leaders && share_node(issue, other.key);
            // Without the gossip, two issues can name one node in different ways.
            if statement.is_near && nodes(issue).len() == 1 && own.trouble.sign != Sign::Outage {
                let own_name = own.trouble.nodes.first().filter(|_| issue.resource().node.is_some());
                statement.trouble.nodes = own_name.or(nodes(issue).first()).cloned().into_iter().collect();
            }
            if !statement.is_logged() {
                statement.custom = None;
            }
            statement
        };
        Self { statements: issues.iter().map(read).collect(), issues }
    }

    /// Returns a sentence with each logged cause that the plan of an issue repairs, with a leading space.
    pub(super) fn causes(&self, issue: &IssueKey, is_whole: bool) -> String {
        let kinds = Kind::of(issue).map_or(&[][..], |kind| kind.explained_by);
        let explains = |(other, statement): &(&Neighbour<'_>, &Statement)| {
            kinds.contains(&&**other.key.kind()) && (statement.is_near || (is_whole && !is_logged_stop(issue)))
        };
        let cause = |(Neighbour { report, .. }, _): (&Neighbour<'_>, _)| {
            let reason = report.stated.reason.as_deref().unwrap_or(&report.details.cause);
            format!(" {}: {}.", report.details.summary, reason.trim_end_matches('.'))
        };
        self.issues.iter().zip(&self.statements).filter(explains).take(MAX_CAUSES).map(cause).collect()
    }

    /// Returns the name that a node has in its log. That can show its pod, when its address does not.
    pub(super) fn logged_name(&self, node: &Name) -> Option<&Name> {
        let mut all = self.issues.iter().zip(&self.statements);
        let (issue, _) = all.find(|(_, statement)| statement.is_logged() && statement.trouble.nodes.contains(node))?;
        issue.key.resource().node.as_ref()
    }
}
