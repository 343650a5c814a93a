//! Decides which open issues explain another one. Such a *lender* adds its cause and its remedy to that issue.
//!
//! The gossip only shows that a node is down. Its log shows why, and so what must happen before its next start.

use tidegate_event::internal::{Kind, node, nodes, share_node, stated};
use tidegate_event::{ClusterState, IssueEvent, IssueKey, Name, Presence};

use crate::compose::reported;
use crate::kinds::commands::Platforms;
use crate::kurrentdb::start::{START_TWICE, Start};
use crate::remedy::{plain_name, with_period};
use crate::{LogTruncation, NodeFatal};

/// The most lenders in one message, so that it stays readable.
const MAX_LENDERS: usize = 3;

/// The issues that explain one issue. Truncations come first, because only their step cannot be done later.
#[derive(Default)]
pub(crate) struct Lenders<'a>(Vec<&'a IssueEvent>);

/// Returns whether the issues of a kind can be lenders.
pub(crate) fn can_lend(issue: &IssueKey) -> bool {
    Kind::of(issue).is_some_and(|lender| Kind::ALL.iter().any(|kind| kind.explained_by.contains(&lender.name)))
}

impl<'a> Lenders<'a> {
    /// Selects the lenders of an issue with its `own` remedy. `open`: the issues whose problem exists.
    pub(crate) fn of(
        issue: &IssueKey,
        own: &str,
        cluster: Option<&ClusterState>,
        open: impl Iterator<Item = &'a IssueEvent>,
    ) -> Self {
        let Some(kind) = Kind::of(issue).filter(|kind| !kind.explained_by.is_empty()) else { return Self::default() };
        let starts_any_node = match Start::of(own) {
            Start::None => false,
            Start::Named { .. } => nodes(issue).len() != 1,
            Start::All { .. } => true,
        };
        let runs = |other: &IssueKey| {
            node(other).and_then(|name| cluster?.resolve(name)).is_some_and(|node| node.presence == Presence::Up)
        };
        let explains = |IssueEvent { key: other, facts, .. }: &IssueEvent| {
            kind.explained_by.contains(&&**other.kind())
                && facts.circumstances().comeback.is_none()
                && other.resource().cluster == issue.resource().cluster
                && if starts_any_node { !runs(other) } else { share_node(issue, other) }
        };
        let mut lenders: Vec<&IssueEvent> = open.filter(|other| explains(other)).collect();
        lenders.sort_by_cached_key(|lender| (!is_truncation(lender), !share_node(issue, &lender.key)));
        Self(lenders)
    }

    pub(crate) fn count(&self) -> u8 {
        u8::try_from(self.0.len()).unwrap_or(u8::MAX)
    }

    /// Returns a sentence with the cause of each, with a leading space.
    pub(crate) fn causes(&self) -> String {
        let cause = |lender: &&IssueEvent| {
            let reason = stated(&lender.key).reason.as_deref().unwrap_or(&lender.cause);
            format!(" {}: {}.", reported(lender).summary, reason.trim_end_matches('.'))
        };
        self.0.iter().take(MAX_LENDERS).map(cause).collect()
    }

    /// Returns the `own` remedy of an issue, with their remedies instead of the start of their nodes.
    pub(crate) fn remedy(&self, issue: &IssueKey, own: &Name, platforms: &Platforms) -> Name {
        if self.0.is_empty() {
            return own.clone();
        }
        let start = Start::of(own);
        let is_about_one = nodes(issue).len() == 1 && !matches!(start, Start::All { .. });
        let lent = self.steps(issue, is_about_one, platforms);
        match start {
            Start::None => format!("{lent} {own}"),
            Start::Named { after, .. } if is_about_one => format!("{lent}{after}"),
            Start::Named { before, after } => format!("{before}{lent} Start any other node that has stopped.{after}"),
            Start::All { before, from } => format!("{before}{lent} {from}"),
        }
        .into()
    }

    fn steps(&self, issue: &IssueKey, is_about_one: bool, platforms: &Platforms) -> String {
        let name = |lender: &IssueEvent| plain_name(node(&lender.key).map_or("the node", |name| name));
        let step = |lender: &&IssueEvent| {
            let remedy = reported(lender).remedy;
            let remedy = platforms.adapt(&lender.key, &remedy).unwrap_or(remedy);
            // The repair after a fatal error decides on the start.
            let mut all = self.0.iter().map(|other| &other.key).chain([issue]);
            let has_crashed = all.any(|other| **other.kind() == *NodeFatal::KIND && share_node(other, &lender.key));
            let first_step = if has_crashed { remedy.split_once(START_TWICE).map(|(first, _)| first) } else { None };
            let remedy = with_period(first_step.unwrap_or(&remedy).trim_end());
            if is_about_one { remedy } else { format!("For {}: {remedy}", name(lender)) }
        };
        let (shown, others) = self.0.split_at(self.0.len().min(MAX_LENDERS));
        let refer =
            |lender: &&IssueEvent| format!("For {}, first follow its `{}` alert.", name(lender), lender.key.kind());
        shown.iter().map(step).chain(others.iter().map(refer)).collect::<Vec<_>>().join(" ")
    }
}

fn is_truncation(issue: &IssueEvent) -> bool {
    **issue.key.kind() == *LogTruncation::KIND
}
