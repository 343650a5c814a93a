//! A visible row: one issue, or several that belong together.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name, Origin, Severity, text};
use tidegate_router::{Holds, MuteMatcher, RouterError};

use super::mark::{Mark, Marks};
use crate::page::mutes;

/// The most members that an opened row shows.
const MEMBERS: usize = 20;
/// The most labels of a row, and the most characters of its texts. The page of the issue has the rest.
const LABELS: usize = 8;
const LONGEST: usize = 250;

pub(super) struct Row {
    /// The episode of a single issue.
    pub(super) id: String,
    /// The issue, or the member that ranks first.
    pub(super) issue: IssueEvent,
    pub(super) count: usize,
    pub(super) severity: Severity,
    pub(super) is_recovered: bool,
    /// When the first member began, or the last one closed.
    pub(super) at: DateTime<Utc>,
    pub(super) title: String,
    /// The labels that all members share.
    pub(super) labels: Vec<(Name, Name)>,
    pub(super) acknowledged: usize,
    /// The mute, the inhibition or the other alert that holds it.
    pub(super) hold: Option<String>,
    pub(super) mark: Mark,
    /// Empty unless the row is opened.
    pub(super) members: Vec<Row>,
}

impl Row {
    /// Creates the row of `first`, or of all `issues` if there is a `fold`.
    pub(super) async fn new(
        fold: Option<u64>,
        first: &IssueEvent,
        issues: &[&IssueEvent],
        holds: &Holds,
        marks: &Marks<'_>,
    ) -> Result<Self, RouterError> {
        let mut labels = shared_labels(issues);
        labels.truncate(LABELS);
        let began_at = issues.iter().map(|issue| issue.began_at()).min();
        // No integration has an empty name, so only holds for all integrations apply.
        let hold = holds.reason(first, "").filter(|_| fold.is_none() && !first.is_closed());
        let mark = marks.read(issues).await?;
        Ok(Self {
            id: fold.map_or_else(|| first.episode.to_string(), |fold| format!("{fold:x}")),
            issue: first.clone(),
            count: issues.len(),
            is_recovered: issues.iter().all(|issue| issue.is_recovered()),
            severity: issues.iter().map(|issue| issue.severity).max().unwrap_or(first.severity),
            at: began_at.filter(|_| !first.is_closed()).unwrap_or(first.at),
            title: title(first, issues),
            labels,
            acknowledged: issues.iter().filter(|issue| issue.acknowledgement().is_some()).count(),
            hold: hold.map(|hold| hold.to_string()).or_else(|| mark.hold()),
            mark,
            members: Vec::new(),
        })
    }

    /// Adds the first members, each with the labels that distinguish it.
    pub(super) async fn open(
        &mut self,
        issues: &[&IssueEvent],
        holds: &Holds,
        marks: &Marks<'_>,
    ) -> Result<(), RouterError> {
        for issue in issues.iter().take(MEMBERS) {
            let mut member = Self::new(None, issue, &[issue], holds, marks).await?;
            member.distinguish(&self.labels);
            self.members.push(member);
        }
        Ok(())
    }

    /// Leaves only the labels that are not `shared` with its neighbours.
    pub(super) fn distinguish(&mut self, shared: &[(Name, Name)]) {
        self.labels = labels(&self.issue);
        self.labels.retain(|label| !shared.contains(label));
        self.labels.truncate(LABELS);
    }

    pub(super) fn is_own(&self) -> bool {
        self.issue.key.origin() == Origin::Own
    }

    /// Returns the cause of a single own issue. Its summary names the node already, so it needs no labels.
    pub(super) fn cause(&self) -> Option<String> {
        (self.is_own() && self.count == 1).then(|| text::line(&self.issue.cause, LONGEST))
    }

    /// Returns the criteria of a single own issue, which also cover its next episode.
    pub(super) fn criteria(&self) -> Option<String> {
        let key = &self.issue.key;
        let matcher = MuteMatcher::new().with_kind(key.kind().clone()).with_resource(key.resource().clone());
        (self.is_own() && self.count == 1).then(|| mutes::query(&matcher))
    }
}

/// Returns the labels that the row does not show in another way.
pub(in crate::page) fn labels(issue: &IssueEvent) -> Vec<(Name, Name)> {
    let is_own = issue.key.origin() == Origin::Own;
    let is_implied = |name: &str| name.starts_with("__") || name == "severity" || (is_own && name == "origin");
    let labels = issue.label_view();
    labels.iter().filter(|(name, _)| !is_implied(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the [`labels`] that all issues have.
pub(super) fn shared_labels(issues: &[&IssueEvent]) -> Vec<(Name, Name)> {
    let mut shared = issues.first().map(|first| labels(first)).unwrap_or_default();
    for issue in issues {
        let own = issue.label_view();
        shared.retain(|(name, value)| own.value(name) == Some(value));
    }
    shared
}

/// Returns the summary that all issues share, or else their kinds.
pub(super) fn title(first: &IssueEvent, issues: &[&IssueEvent]) -> String {
    if issues.iter().all(|issue| issue.summary == first.summary) {
        return text::line(&first.summary, LONGEST);
    }
    let kinds: BTreeSet<&str> = issues.iter().map(|issue| &**issue.key.kind()).collect();
    text::line(&kinds.into_iter().collect::<Vec<_>>().join(", "), LONGEST)
}
