//! Saves the changes of each cluster for its timeline.

use std::collections::{BTreeMap, VecDeque};

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_detect::ClusterRound;
use tidegate_detect::internal::ClusterHistory;
use tidegate_event::fleet;
use tidegate_event::{ClusterChange, IssueKey, Name, Resource, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::{TimelineEntry, TimelineKind};
use crate::saved::record::Record;

/// The start of the record names.
const CLUSTERS: &str = "timeline/";
const MAX_CLUSTERS: usize = fleet::MAX_CLUSTERS;
/// The limit for each cluster. Each change rewrites the record of its cluster.
const MAX_CHANGES: usize = 200;
/// After this time without gossip, the time of a change is uncertain.
const GAP: TimeDelta = TimeDelta::minutes(5);
/// A cluster without gossip for this time makes room for another.
const UNUSED: TimeDelta = TimeDelta::days(1);

/// Writes the restarts, new versions and new leaders for [`Records::timeline`](crate::Records::timeline).
#[derive(Debug)]
pub struct ClusterLog {
    clusters: BTreeMap<Name, Cluster>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Cluster {
    name: Name,
    /// The time of the last round of gossip; in the record, that of the last change.
    at: DateTime<Utc>,
    /// Whether `at` is from this run of the router.
    #[serde(skip)]
    is_monitored: bool,
    /// Only used for a source that sends no state.
    #[serde(flatten)]
    history: ClusterHistory,
    changes: VecDeque<SavedChange>,
}

impl Record for Cluster {
    const SPACE: Space = Space::Catalog;
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct SavedChange {
    #[serde(with = "time")]
    at: DateTime<Utc>,
    node: Name,
    /// `None` for a restart or a new version.
    former_leader: Option<Name>,
    /// The former and the new version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    versions: Option<(Name, Name)>,
    /// The former address of a node that has restarted with a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    replaces: Option<Name>,
    is_after_gap: bool,
}

impl ClusterLog {
    /// Reads the records. An unreadable one is replaced after the next gossip of its cluster.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        let clusters = Cluster::readable(state, CLUSTERS).await?.into_iter();
        Ok(Self { clusters: clusters.map(|(_, cluster)| (cluster.name.clone(), cluster)).collect() })
    }

    /// Forgets a cluster, and returns the deletion of its record.
    pub fn remove(&mut self, cluster: &str) -> Option<Change> {
        self.clusters.remove(cluster).map(|_| Change::delete(Cluster::SPACE, key(cluster)))
    }

    /// Returns the changes to save after a round of gossip; usually none.
    pub fn observe(&mut self, round: &ClusterRound<'_>) -> Vec<Change> {
        let views = round.views;
        let mut changes = Vec::new();
        let Some(name) = &views.resource.cluster else { return changes };
        if self.clusters.len() >= MAX_CLUSTERS && !self.clusters.contains_key(name) {
            let unused = self.clusters.extract_if(.., |_, cluster| views.at - cluster.at > UNUSED).next();
            let Some((unused, _)) = unused else { return changes };
            changes.push(Change::delete(Cluster::SPACE, key(&unused)));
        }
        let new = || Cluster { name: name.clone(), ..Cluster::default() };
        let cluster = self.clusters.entry(name.clone()).or_insert_with(new);
        if cluster.observe(round) {
            changes.push(cluster.put(key(name)));
        }
        changes
    }
}

impl Cluster {
    /// Returns whether the record has changed.
    fn observe(&mut self, round: &ClusterRound<'_>) -> bool {
        let ClusterRound { views, state, .. } = round;
        if views.nodes.iter().all(|node| node.view.is_err()) {
            return false;
        }
        let is_after_gap = !self.is_monitored || views.at - self.at > GAP;
        self.at = views.at;
        self.is_monitored = true;
        let before = self.history.clone();
        let changes = if round.is_derived { self.history.observe(views, state) } else { state.changes.clone() };
        let has_changed = !changes.is_empty() || self.history != before;
        let saved = changes.into_iter().filter_map(SavedChange::new);
        self.changes.extend(saved.map(|change| SavedChange { at: views.at, is_after_gap, ..change }));
        self.changes.drain(..self.changes.len().saturating_sub(MAX_CHANGES));
        has_changed
    }
}

impl SavedChange {
    fn new(change: ClusterChange) -> Option<Self> {
        let of = |node| Self { node, ..Self::default() };
        Some(match change {
            ClusterChange::Restarted(node) => of(node),
            ClusterChange::Replaced { node, by } => Self { replaces: Some(node), ..of(by) },
            ClusterChange::NewLeader { node, former } => Self { former_leader: Some(former), ..of(node) },
            ClusterChange::NewVersion { node, former, version } => {
                Self { versions: Some((former, version)), ..of(node) }
            }
            _ => return None,
        })
    }
}

/// Returns the name of a record. The ID of an issue has a limited length, unlike the name of a cluster.
fn key(cluster: &str) -> String {
    format!("{CLUSTERS}{}", IssueKey::new("cluster", Resource::new().with_cluster(cluster)).id())
}

/// Returns the saved changes of a cluster.
pub(super) async fn entries(state: &dyn StateStore, cluster: &str) -> Result<Vec<TimelineEntry>, StoreError> {
    let key = key(cluster);
    let records = state.load(Cluster::SPACE, &key).await?;
    let record = records.iter().find(|(found, _)| *found == key).and_then(|(_, value)| Cluster::read(&key, value).ok());
    Ok(record.into_iter().flat_map(|cluster| cluster.changes).map(entry).collect())
}

fn entry(change: SavedChange) -> TimelineEntry {
    let SavedChange { at, node, former_leader, versions, replaces, is_after_gap } = change;
    let entry = match (former_leader, versions) {
        (Some(former), _) => {
            TimelineEntry::new(TimelineKind::LeaderChanged, at, format!("{node} has replaced {former} as the leader"))
        }
        (None, Some((former, new))) => {
            TimelineEntry::new(TimelineKind::VersionChanged, at, format!("{node} has changed from {former} to {new}"))
        }
        (None, None) => {
            let summary = match replaces {
                Some(former) => format!("{node} has started in place of {former}"),
                None => format!("{node} has restarted"),
            };
            TimelineEntry::new(TimelineKind::Restarted, at, summary)
        }
    };
    let details =
        is_after_gap.then(|| "Noticed after a gap in the monitoring; it may have happened earlier.".to_owned());
    TimelineEntry { details, node: Some(node), ..entry }
}

#[cfg(test)]
mod tests {
    use tidegate_detect::ClusterRounds;
    use tidegate_event::{ClusterViews, Detail, Member, MemberRole, NodeView, Signal, View};

    use super::*;

    /// Returns a round in which `reporter` lists the node `a` with this version.
    fn gossip(reporter: &str, version: &str) -> ClusterViews {
        let member = Member {
            node: "a".into(),
            state: "Follower".into(),
            role: MemberRole::Follower,
            alive: true,
            read_only: false,
            written: None,
            details: vec![Detail { name: Detail::VERSION.into(), value: version.into() }],
        };
        let peer = Member { node: "b".into(), details: Vec::new(), ..member.clone() };
        let view = View { digest: 0, own: Some(reporter.into()), seeds: 0, members: vec![member, peer] };
        let nodes = vec![NodeView { node: reporter.into(), view: Ok(view) }];
        ClusterViews { resource: Resource::new(), at: DateTime::UNIX_EPOCH, expected: None, nodes }
    }

    #[test]
    fn a_record_without_versions_gets_each_new_version_once() {
        let old = br#"{"version": 1, "name": "orders", "at": "2026-11-24T03:00:00Z", "leader": null,
            "nodes": ["a"], "instances": [],
            "changes": [{"at": "2026-11-24T03:00:00Z", "node": "a", "former_leader": null, "is_after_gap": false}]}"#;
        let mut cluster = Cluster::read("old", old).expect("readable");
        for (reporter, version, is_saved) in
            [("a", "24.10.14", true), ("a", "26.1.0", true), ("b", "24.10.14", false), ("a", "26.1.0", false)]
        {
            let signal = Signal::Views(gossip(reporter, version));
            let round = ClusterRounds::default().observe(&signal).expect("a round");
            assert_eq!(cluster.observe(&round), is_saved, "{reporter}: {version}");
            cluster = serde_json::from_slice(&serde_json::to_vec(&cluster).expect("JSON")).expect("readable");
        }
        let summaries: Vec<_> = cluster.changes.into_iter().map(|change| entry(change).summary).collect();
        assert_eq!(summaries, ["a has restarted", "a has changed from 24.10.14 to 26.1.0"]);
    }
}
