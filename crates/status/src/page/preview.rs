//! The summary of the issues that a change would cover, for the template `preview.html`.

use std::collections::BTreeMap;

use tidegate_event::{IssueEvent, Name, Severity};

/// The most issues that a preview names.
const NAMED: usize = 10;
/// The most clusters in one line. The others are folded.
const NAMED_CLUSTERS: usize = 20;

pub(super) struct Preview {
    pub(super) count: usize,
    /// The number of each kind and severity, the most severe first.
    pub(super) kinds: Vec<(Severity, Name, usize)>,
    pub(super) first: Vec<IssueEvent>,
    /// Each cluster with the number of its issues, such as `orders (3)`. Issues without a cluster come first.
    clusters: Vec<String>,
}

impl Preview {
    /// `issues` are in the order of the list.
    pub(super) fn new(issues: &[&IssueEvent]) -> Self {
        let mut kinds: BTreeMap<_, usize> = BTreeMap::new();
        let mut clusters: BTreeMap<_, usize> = BTreeMap::new();
        for issue in issues {
            *kinds.entry((issue.severity, issue.key.kind())).or_default() += 1;
            *clusters.entry(issue.key.resource().cluster.as_deref()).or_default() += 1;
        }
        let kinds = kinds.into_iter().rev().map(|((severity, kind), count)| (severity, kind.clone(), count));
        let clusters = clusters.into_iter().map(|(name, count)| format!("{} ({count})", name.unwrap_or("no cluster")));
        let first = issues.iter().take(NAMED).map(|issue| (*issue).clone()).collect();
        Self { count: issues.len(), kinds: kinds.collect(), first, clusters: clusters.collect() }
    }

    /// Returns the first clusters, and the number of the others.
    pub(super) fn clusters(&self) -> String {
        match self.clusters.split_at_checked(NAMED_CLUSTERS) {
            Some((first, others @ [_, ..])) => format!("{} and {} more", first.join(", "), others.len()),
            _ => self.clusters.join(", "),
        }
    }

    /// Returns the clusters that [`clusters`](Self::clusters) only counts.
    pub(super) fn other_clusters(&self) -> &[String] {
        self.clusters.get(NAMED_CLUSTERS..).unwrap_or_default()
    }
}
