//! Finds the restarts and new versions of nodes and the changes of the leader in the gossip, and saves them.

use std::collections::{BTreeMap, VecDeque};

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_detect::ClusterConsensus;
use tidegate_event::{ClusterViews, Detail, IssueKey, Member, Name, Resource, View, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::{TimelineEntry, TimelineKind};
use crate::saved::record::Record;

/// The start of the record names.
const CLUSTERS: &str = "timeline/";
const MAX_CLUSTERS: usize = 1_000;
/// The limits for each cluster. Each change rewrites the record of its cluster.
const MAX_CHANGES: usize = 200;
const MAX_MEMBERS: usize = 32;
const MAX_NAMES: usize = 4 * MAX_MEMBERS;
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
    leader: Option<Leader>,
    nodes: Recent,
    /// The IDs of the nodes' processes. Other nodes may list an old one for a while.
    instances: Recent,
    /// The last version of each of `nodes`.
    #[serde(default)]
    versions: BTreeMap<Name, Name>,
    changes: VecDeque<ClusterChange>,
}

impl Record for Cluster {
    const SPACE: Space = Space::Catalog;
}

#[derive(Debug, Serialize, Deserialize)]
struct Leader {
    node: Name,
    /// Until a node has responded once, its address is its name.
    address: Option<Name>,
}

#[derive(Debug, Serialize, Deserialize)]
struct ClusterChange {
    #[serde(with = "time")]
    at: DateTime<Utc>,
    node: Name,
    /// `None` for a restart or a new version.
    former_leader: Option<Name>,
    /// The former and the new version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    versions: Option<(Name, Name)>,
    is_after_gap: bool,
}

/// The names that were seen last.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Recent(VecDeque<Name>);

impl ClusterLog {
    /// Reads the records. An unreadable one is replaced after the next gossip of its cluster.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        let records = state.load(Cluster::SPACE, CLUSTERS).await?;
        let clusters = records.iter().filter_map(|(key, value)| Cluster::read(key, value).ok());
        Ok(Self { clusters: clusters.map(|cluster| (cluster.name.clone(), cluster)).collect() })
    }

    /// Returns the changes to save after a round of gossip; usually none.
    pub fn observe(&mut self, views: &ClusterViews) -> Vec<Change> {
        let mut changes = Vec::new();
        let Some(name) = &views.resource.cluster else { return changes };
        if self.clusters.len() >= MAX_CLUSTERS && !self.clusters.contains_key(name) {
            let unused = self.clusters.extract_if(.., |_, cluster| views.at - cluster.at > UNUSED).next();
            let Some((unused, _)) = unused else { return changes };
            changes.push(Change::delete(Cluster::SPACE, key(&unused)));
        }
        let new = || Cluster { name: name.clone(), ..Cluster::default() };
        let cluster = self.clusters.entry(name.clone()).or_insert_with(new);
        if cluster.observe(views) {
            changes.push(cluster.put(key(name)));
        }
        changes
    }
}

impl Cluster {
    /// Returns whether the record has changed.
    fn observe(&mut self, views: &ClusterViews) -> bool {
        let is_after_gap = !self.is_monitored || views.at - self.at > GAP;
        let change = |node: &Name, former_leader| ClusterChange {
            at: views.at,
            node: node.clone(),
            former_leader,
            versions: None,
            is_after_gap,
        };
        let responses = views.nodes.iter().filter_map(|node| node.view.as_ref().ok());
        let members: Vec<&Member> = responses.clone().flat_map(|view| view.members.iter().take(MAX_MEMBERS)).collect();
        if members.is_empty() {
            return false;
        }
        self.at = views.at;
        self.is_monitored = true;

        let mut has_changed = false;
        for member in &members {
            let is_new = member.detail("instance").is_some_and(|instance| self.instances.add(instance));
            if is_new && self.nodes.0.contains(&member.node) {
                self.changes.push_back(change(&member.node, None));
            }
            has_changed |= is_new;
        }
        // Afterwards, because the first views of a node may disagree about its instance.
        for member in &members {
            has_changed |= self.nodes.add(&member.node);
        }

        for (node, version) in responses.filter_map(own_version) {
            let former = self.versions.insert(node.clone(), version.clone());
            has_changed |= former.as_ref() != Some(version);
            if let Some(former) = former.filter(|former| former != version) {
                self.changes
                    .push_back(ClusterChange { versions: Some((former, version.clone())), ..change(node, None) });
            }
        }
        self.versions.retain(|node, _| self.nodes.0.contains(node));

        if let [leader] = ClusterConsensus::leaders(views).as_slice()
            && let Some(member) = members.iter().find(|member| member.node == *leader)
        {
            let address = member.detail("address");
            let former = self.leader.replace(Leader { node: member.node.clone(), address: address.cloned() });
            has_changed |= former.as_ref().is_none_or(|former| former.node != member.node);
            let is_other = |former: &Leader| {
                former.node != member.node && (address.is_none() || former.address.as_ref() != address)
            };
            self.changes.extend(former.filter(is_other).map(|former| change(&member.node, Some(former.node))));
        }
        self.changes.drain(..self.changes.len().saturating_sub(MAX_CHANGES));
        has_changed
    }
}

impl Recent {
    /// Returns whether the name is new.
    fn add(&mut self, name: &Name) -> bool {
        let known = self.0.iter().position(|known| known == name).and_then(|index| self.0.remove(index));
        self.0.push_back(name.clone());
        if self.0.len() > MAX_NAMES {
            self.0.pop_front();
        }
        known.is_none()
    }
}

/// Returns the name and version of the responding node. Other nodes may list its former version for a while.
fn own_version(view: &View) -> Option<(&Name, &Name)> {
    let own = view.own.as_ref()?;
    let member = view.members.iter().take(MAX_MEMBERS).find(|member| member.node == *own)?;
    Some((own, member.detail(Detail::VERSION)?))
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

fn entry(change: ClusterChange) -> TimelineEntry {
    let ClusterChange { at, node, former_leader, versions, is_after_gap } = change;
    let entry = match (former_leader, versions) {
        (Some(former), _) => {
            TimelineEntry::new(TimelineKind::LeaderChanged, at, format!("{node} has replaced {former} as the leader"))
        }
        (None, Some((former, new))) => {
            TimelineEntry::new(TimelineKind::VersionChanged, at, format!("{node} has changed from {former} to {new}"))
        }
        (None, None) => TimelineEntry::new(TimelineKind::Restarted, at, format!("{node} has restarted")),
    };
    let details =
        is_after_gap.then(|| "Noticed after a gap in the monitoring; it may have happened earlier.".to_owned());
    TimelineEntry { details, node: Some(node), ..entry }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{MemberRole, NodeView};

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
        let view = View { digest: 0, own: Some(reporter.into()), seeds: 0, members: vec![member] };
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
            assert_eq!(cluster.observe(&gossip(reporter, version)), is_saved, "{reporter}: {version}");
            cluster = serde_json::from_slice(&serde_json::to_vec(&cluster).expect("JSON")).expect("readable");
        }
        let summaries: Vec<_> = cluster.changes.into_iter().map(|change| entry(change).summary).collect();
        assert_eq!(summaries, ["a has restarted", "a has changed from 24.10.14 to 26.1.0"]);
    }
}
