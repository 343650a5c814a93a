//! The cursor of the source, which has everything that it remembers about its cluster.
//!
//! The format is `voters=N nodes=HASH started= JSON`. Earlier releases read only the learned size, and wrote
//! `voters=N nodes=HASH` with the optional lists `discovered=`, `replaced=` and `started=`.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};
use tidegate_detect::internal::ClusterHistory;
use tidegate_event::{Cursor, Name};
use tidegate_source::unnamed::Fit;

use super::GossipSettings;
use super::laggards::SavedLaggards;
use super::losses::Losses;
use super::majority::Majority;
use super::members::{Members, Standby};
use super::positions::Waits;
use super::size::SizeMemory;
use super::starts::Starts;
use super::terms::Terms;
use super::tracker::Move;
use crate::cursor::Parts;
use crate::saved_hash::SavedHash;

const JSON_START: &str = " started= ";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Memory {
    pub(super) configured: Vec<Name>,
    /// `None` in the cursor of an earlier release.
    pub(super) added: Option<Vec<Name>>,
    pub(super) strangers: Vec<Name>,
    pub(super) moved: Option<Move>,
    pub(super) majority: Majority,
    pub(super) terms: Terms,
    pub(super) laggards: SavedLaggards,
    pub(super) waits: Waits,
    pub(super) losses: Losses,
    pub(super) members: Members,
    pub(super) size: SizeMemory,
    pub(super) history: ClusterHistory,
    pub(super) starts: Starts,
    pub(super) needs_credentials: bool,
}

/// The borrowed form of [`Memory`].
#[derive(Hash, Serialize)]
pub(super) struct Snapshot<'a> {
    pub(super) cluster: Option<&'a Name>,
    pub(super) configured: Vec<Name>,
    pub(super) added: &'a [Name],
    pub(super) strangers: &'a [Name],
    pub(super) moved: Option<&'a Move>,
    pub(super) majority: &'a Majority,
    pub(super) terms: &'a Terms,
    pub(super) laggards: &'a SavedLaggards,
    pub(super) waits: Waits,
    pub(super) losses: &'a Losses,
    pub(super) members: &'a Members,
    pub(super) size: &'a SizeMemory,
    pub(super) history: &'a ClusterHistory,
    pub(super) starts: &'a Starts,
    pub(super) needs_credentials: bool,
}

impl Snapshot<'_> {
    /// Returns a hash that detects changes. It is not saved.
    pub(super) fn fingerprint(&self) -> u64 {
        BuildHasherDefault::<DefaultHasher>::new().hash_one(self)
    }

    pub(super) fn to_cursor(&self) -> Option<Cursor> {
        let voters = self.size.learned_voters().unwrap_or_default();
        let json = serde_json::to_string(self).ok()?;
        Some(Cursor::new(format!("voters={voters} nodes={:x}{JSON_START}{json}", hash(&self.configured))))
    }
}

impl Memory {
    /// Parses a cursor, and adapts it to the settings; `None` if it is not one of this source.
    pub(super) fn restore(cursor: &Cursor, settings: &GossipSettings) -> Option<Self> {
        let parts = Parts::of(Some(cursor));
        let Some((_, json)) = parts.gossip().split_once(JSON_START) else {
            return Self::parse_lists(parts.gossip(), settings);
        };
        let mut memory: Self = serde_json::from_str(json).ok()?;
        if memory.added.is_none() {
            memory.members.upgrade();
        }
        let is_added = |name: &Name| {
            let is_new = !memory.configured.contains(name) && memory.members.polled_at(name).is_none();
            is_new || memory.added.iter().flatten().any(|added| added == name)
        };
        memory.added = Some(settings.sorted_names().into_iter().filter(is_added).collect());
        if !settings.discover && settings.nodes.len() < memory.configured.len() {
            memory.size.shrink(&memory.members.remove_deleted(settings, &memory.configured));
        }
        memory.members.reconfigure(settings, &memory.configured);
        Some(memory)
    }

    /// Parses the cursor of an earlier release.
    fn parse_lists(text: &str, settings: &GossipSettings) -> Option<Self> {
        let field = |key: &str| text.split(' ').find_map(|field| field.strip_prefix(key));
        let list = |key| field(key).unwrap_or_default().split_terminator(',');
        let voters: usize = field("voters=")?.parse().ok()?;
        let has_same_nodes = u64::from_str_radix(field("nodes=")?, 16).ok()? == hash(&settings.sorted_names());
        let is_valid = voters > 0 && (has_same_nodes || field("discovered=").is_some());
        let mut memory = Self { size: SizeMemory::learned(is_valid.then_some(voters)), ..Self::default() };
        let discovered = if has_same_nodes && settings.discover { Standby::Unconfirmed } else { Standby::Outdated };
        for name in list("discovered=").map(Name::from).filter(|name| !settings.lists(name)) {
            memory.members.set_standby(name, discovered);
        }
        for name in list("replaced=").filter(|_| has_same_nodes) {
            memory.members.set_standby(name.into(), Standby::Removed);
        }
        for start in list("started=") {
            if let [seconds, instance, node] = start.splitn(3, '/').collect::<Vec<_>>()[..]
                && let Ok(seconds) = seconds.parse::<u32>()
            {
                memory.history.add_process(&node.into(), &instance.into());
                memory.starts.add(&node.into(), i64::from(seconds) * 1_000);
            }
        }
        Some(memory)
    }
}

/// Returns how well the cursor of any source fits these settings.
pub(crate) fn fit(cursor: &Cursor, settings: &GossipSettings) -> Fit {
    #[derive(Deserialize)]
    struct Owner {
        /// `None` in the cursor of 0.1.7 or earlier.
        cluster: Option<Name>,
        configured: Vec<Name>,
    }
    let parts = Parts::of(Some(cursor));
    let json = parts.gossip().split_once(JSON_START).map_or("", |(_, json)| json);
    let nodes = format!("nodes={:x}", hash(&settings.sorted_names()));
    let has_same_nodes = parts.gossip().split(' ').nth(1) == Some(&nodes);
    let Ok(Owner { cluster, configured }) = serde_json::from_str(json) else {
        return if has_same_nodes { Fit::Exact } else { Fit::Unknown };
    };
    let has_same_name = cluster.map(|cluster| Some(cluster) == settings.cluster.cluster);
    match (has_same_name, configured.iter().any(|node| settings.lists(node))) {
        (Some(true) | None, _) if has_same_nodes => Fit::Exact,
        (_, true) => Fit::Subject,
        (Some(true), false) => Fit::Cluster,
        (Some(false), false) => Fit::Foreign,
        (None, false) => Fit::Unknown,
    }
}

fn hash(nodes: &[Name]) -> u64 {
    SavedHash::new().list(nodes).finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_fits_by_its_nodes_and_its_cluster() {
        let source = crate::KurrentDb::builder("orders").with_nodes(["http://a:2113"]).build().expect("valid");
        let cursor = |node: &str, cluster: &str| {
            format!(r#"voters=1 nodes={:x}{JSON_START}{{{cluster}"configured":["{node}"]}}"#, hash(&[node.into()]))
        };
        let [own, other] = ["orders", "billing"].map(|name| format!(r#""cluster":"{name}","#));
        for (cursor, expected) in [
            (cursor("a:2113", &own), Fit::Exact),
            (cursor("a:2113", &other), Fit::Subject),
            (cursor("b:2113", &own), Fit::Cluster),
            (cursor("b:2113", &other), Fit::Foreign),
            // Those of earlier releases.
            (cursor("a:2113", ""), Fit::Exact),
            (cursor("b:2113", ""), Fit::Unknown),
            (format!("voters=1 nodes={:x}", hash(&["a:2113".into()])), Fit::Exact),
            (r#"{"v":1,"d":[],"f":[]}"#.to_owned(), Fit::Unknown),
        ] {
            assert_eq!(fit(&Cursor::new(&*cursor), &source.inner.gossip), expected, "{cursor}");
        }
    }

    /// The cursors of earlier releases have only this hash of their nodes.
    #[test]
    fn the_saved_hash_of_the_nodes_never_changes() {
        let of = |names: &[&str]| format!("{:x}", hash(&names.iter().copied().map(Name::from).collect::<Vec<_>>()));
        let three = ["127.0.45.5:24401", "127.0.45.5:24402", "127.0.45.5:24403"];
        assert_eq!(
            [of(&[]), of(&["db1:2113"]), of(&three)],
            ["bd60acb658c79e45", "8a12474d2b54ab9", "65ea7f96a662a10e"]
        );
    }
}
