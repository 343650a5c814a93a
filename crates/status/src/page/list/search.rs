//! Finds the issues of a view, and assigns them to rows. This is the only work that is done for every issue.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name, Origin, Severity};
use tidegate_router::{IssueFilter, is_group};

use super::held::Held;
use super::query::{Query, View};
use crate::monitor::Current;

/// The fewest issues of a list whose rows are folded. A shorter one fits on a screen.
const LONG_LIST: usize = 13;
/// The fewest issues of one kind that share a row. The three nodes of a cluster keep their own.
const FOLD_FROM: usize = 4;

/// The issues that match a query.
#[derive(Default)]
pub(in crate::page) struct Found<'a> {
    /// In the order of [`rank`].
    pub(in crate::page) issues: Vec<&'a IssueEvent>,
    /// For each issue.
    folds: Vec<Fold>,
    pub(super) counts: Counts,
}

/// The IDs of the rows that an issue can be in.
#[derive(Clone, Copy, Default)]
struct Fold {
    group: Option<u64>,
    /// `None` if the issue is in the row of its group.
    kind: Option<u64>,
    /// The one of them that has enough members; `None` if the issue has its own row.
    row: Option<u64>,
}

/// The numbers of issues that match the filter.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) open: usize,
    pub(super) unacknowledged: usize,
    pub(super) acknowledged: usize,
    pub(super) muted: usize,
    /// In the current view, in the order of [`Severity::ALL`].
    pub(super) severities: [usize; 4],
}

/// Returns the order of the list: tidegate's own issues first, so that no flood of alerts hides a node.
pub(in crate::page) fn rank(issue: &IssueEvent) -> (bool, Reverse<Severity>, bool, Reverse<DateTime<Utc>>) {
    if issue.is_closed() {
        return (false, Reverse(Severity::Info), false, Reverse(issue.at));
    }
    let is_alert = issue.key.origin() != Origin::Own;
    (is_alert, Reverse(issue.severity), issue.acknowledgement().is_some(), Reverse(issue.opened_at))
}

impl<'a> Found<'a> {
    pub(in crate::page) fn new(
        current: &'a Current,
        closed: &'a [Arc<IssueEvent>],
        query: &Query,
        filter: &IssueFilter,
    ) -> Self {
        let mut found = Self::default();
        let held = Held::new(current.holds());
        let all = || current.snapshot.issues.iter().chain(closed.iter().map(|issue| &**issue));
        let candidates = query.group.map_or_else(|| all().collect(), |group| current.recipients().members(group));
        for issue in candidates.into_iter().filter(|issue| !is_group(&issue.key) && filter.matches(issue)) {
            let is_muted = !issue.is_closed() && held.contains(issue);
            let is_open = !issue.is_closed() && !is_muted;
            let is_acknowledged = !issue.is_closed() && issue.acknowledgement().is_some();
            let is_in_view = match query.view {
                View::Open => is_open,
                View::Unacknowledged => is_open && !is_acknowledged,
                View::Acknowledged => is_acknowledged,
                View::Muted => is_muted,
                View::Closed => issue.is_closed(),
            };
            found.counts.severities[issue.severity as usize] += usize::from(is_in_view);
            if query.severity.is_none_or(|severity| severity == issue.severity) {
                found.counts.open += usize::from(is_open);
                found.counts.unacknowledged += usize::from(is_open && !is_acknowledged);
                found.counts.acknowledged += usize::from(is_acknowledged);
                found.counts.muted += usize::from(is_muted);
                found.issues.extend(is_in_view.then_some(issue));
            }
        }
        found.issues.sort_by_cached_key(|issue| rank(issue));
        // The page of a group shows each member.
        let singles = || vec![Fold::default(); found.issues.len()];
        found.folds = if query.group.is_some() { singles() } else { folds(&found.issues, &Groups::new(all())) };
        if let Some(id) = &query.row {
            found.issues = found.members(id);
            found.folds = vec![Fold::default(); found.issues.len()];
        }
        found
    }

    /// Returns the issues of the row with this ID, which is the episode for a single issue. A link to a row stays
    /// valid when too few members are left to fold.
    pub(in crate::page) fn members(&self, id: &str) -> Vec<&'a IssueEvent> {
        let fold = u64::from_str_radix(id, 16).ok();
        let episode = crate::api::deserialize_id(id);
        let all = self.issues.iter().zip(&self.folds);
        let is_member = |own: &Fold| fold.is_some() && (own.group == fold || own.kind == fold);
        let members = all.filter(|(issue, own)| Some(issue.episode) == episode || is_member(own));
        members.map(|(issue, _)| *issue).collect()
    }

    /// Returns the issues of each row, with the ID of a row that has several.
    pub(super) fn rows(&self) -> Vec<(Option<u64>, Vec<&'a IssueEvent>)> {
        let mut rows: Vec<(Option<u64>, Vec<&IssueEvent>)> = Vec::new();
        let mut indices = HashMap::new();
        for (issue, fold) in self.issues.iter().zip(self.folds.iter().map(|fold| fold.row)) {
            let index = fold.map_or(rows.len(), |fold| *indices.entry(fold).or_insert(rows.len()));
            match rows.get_mut(index) {
                Some((_, members)) => members.push(issue),
                None => rows.push((fold, vec![issue])),
            }
        }
        rows
    }
}

/// Returns the row of each issue in a long list: its group if that has several members, or else its kind if that is frequent.
fn folds(issues: &[&IssueEvent], groups: &Groups<'_>) -> Vec<Fold> {
    let mut folds: Vec<_> = issues.iter().map(|issue| Fold { group: groups.find(issue), ..Fold::default() }).collect();
    fold_frequent(&mut folds, |fold| fold.group, 2);
    for (fold, issue) in folds.iter_mut().zip(issues).filter(|(fold, _)| fold.row.is_none()) {
        fold.kind = Some(hash_of([(issue.key.origin(), issue.key.kind())]));
    }
    fold_frequent(&mut folds, |fold| fold.kind, FOLD_FROM);
    if issues.len() < LONG_LIST {
        // The IDs stay, so that a link to a row still works after the list has become short.
        for fold in &mut folds {
            fold.row = None;
        }
    }
    folds
}

/// Puts the issues whose `id` occurs at least `least` times into the row with that ID.
fn fold_frequent(folds: &mut [Fold], id: fn(&Fold) -> Option<u64>, least: usize) {
    let mut counts: HashMap<u64, usize> = HashMap::new();
    for id in folds.iter().filter_map(id) {
        *counts.entry(id).or_default() += 1;
    }
    for fold in folds {
        fold.row = fold.row.or(id(fold).filter(|id| counts.get(id).is_some_and(|count| *count >= least)));
    }
}

/// The groups of all integrations by their labels, so that equal ones are one, and no route has to be evaluated.
struct Groups<'a> {
    /// The distinct lists of `group_by`, the most specific first.
    names: Vec<Vec<&'a Name>>,
    ids: HashSet<u64>,
}

impl<'a> Groups<'a> {
    fn new(issues: impl Iterator<Item = &'a IssueEvent>) -> Self {
        let mut names = BTreeSet::new();
        let mut ids = HashSet::new();
        for group in issues.filter(|issue| issue.key.origin() == Origin::Group) {
            let labels = || group.key.labels().iter().filter(|(name, _)| !name.starts_with("__"));
            names.insert(labels().map(|(name, _)| name).collect::<Vec<_>>());
            ids.insert(hash_of(labels()));
        }
        // A group without labels would hide all kinds in one row.
        let mut names: Vec<_> = names.into_iter().filter(|names| !names.is_empty()).collect();
        names.sort_by_cached_key(|names| Reverse((names.iter().any(|name| &***name == "alertname"), names.len())));
        Self { names, ids }
    }

    /// Returns the first group whose labels an alert has. An own issue has no labels, and so stays visible.
    fn find(&self, issue: &IssueEvent) -> Option<u64> {
        let labels = issue.key.labels();
        let complete = self.names.iter().filter(|names| names.iter().all(|name| labels.value(name).is_some()));
        let mut ids = complete.map(|names| hash_of(labels.iter().filter(|(name, _)| names.contains(name))));
        ids.find(|id| self.ids.contains(id))
    }
}

fn hash_of(parts: impl IntoIterator<Item = impl Hash>) -> u64 {
    let mut hasher = DefaultHasher::new();
    parts.into_iter().for_each(|part| part.hash(&mut hasher));
    hasher.finish()
}
