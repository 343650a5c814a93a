//! The charts, cluster state and log lines that are saved for an episode. `docs/internals/formats.md` describes the record.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::Trace;
use tidegate_event::{ClusterState, EpisodeId, LogRecord, Name, NodeState, Presence, Reading, figure, time};
use tidegate_store::Space;

use crate::error::store_error;
use crate::saved::record::Record;
use crate::{Records, RouterError};

/// The observations around an issue.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct Evidence {
    /// Its first summary; empty if the recording began later.
    pub opening: String,
    /// The later events that describe another problem.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub updates: Vec<Update>,
    /// The value that opened it.
    pub value: Option<Course>,
    /// The writes of its cluster.
    pub writes: Option<Course>,
    /// The nodes when it opened.
    pub nodes: Vec<NodeRecord>,
    /// Their later states, oldest first.
    pub changes: Vec<NodeRecord>,
    pub lines: Vec<LogRecord>,
    /// The only source of those lines, for a rule on a log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_source: Option<Name>,
}

/// A new diagnosis of an open issue.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Update {
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    pub summary: String,
    pub remedy: String,
}

/// The values of a metric over time.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Course {
    pub metric: Name,
    pub unit: Name,
    pub limit: Option<f64>,
    pub points: Trace,
}

/// The state of a node in one gossip round.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[doc(hidden)]
pub struct NodeRecord {
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    pub name: Name,
    /// A few words, such as `Leader, blocked`.
    pub state: String,
    pub is_faulty: bool,
    pub version: Option<Name>,
}

impl Record for Evidence {
    const SPACE: Space = Space::Catalog;
}

impl Evidence {
    pub const PREFIX: &str = "evidence/";

    pub fn key(episode: EpisodeId) -> String {
        format!("{}{episode}", Self::PREFIX)
    }

    pub fn courses(&self) -> impl Iterator<Item = &Course> {
        self.value.iter().chain(&self.writes).filter(|course| course.points.last_at().is_some())
    }
}

impl Course {
    /// Formats a value with its unit.
    pub fn text(&self, value: f64) -> String {
        let digits = match value.abs() {
            100.0.. => 1.0,
            1.0.. => 10.0,
            0.001.. => 1_000.0,
            _ => 1e6,
        };
        let rounded = (value * digits).round() / digits;
        match std::time::Duration::try_from_secs_f64(value).ok().and_then(|time| chrono::TimeDelta::from_std(time).ok())
        {
            Some(time) if &*self.unit == "s" && value >= 120.0 => figure::span(time),
            _ => figure::reading(&Reading::new(self.metric.clone(), rounded, self.unit.clone())),
        }
    }
}

impl NodeRecord {
    pub fn new(node: &NodeState, cluster: &ClusterState, at: DateTime<Utc>) -> Self {
        Self {
            at,
            name: node.name.clone(),
            state: fault(node, cluster).unwrap_or_else(|| role(node).to_owned()),
            is_faulty: Self::is_faulty(node, cluster),
            version: node.version.clone(),
        }
    }

    /// Returns whether a node has a fault, or a state in which it does not serve clients.
    pub fn is_faulty(node: &NodeState, cluster: &ClusterState) -> bool {
        fault(node, cluster).is_some() || !matches!(role(node), "Up" | "Leader" | "Follower" | "ReadOnlyReplica")
    }
}

fn role(node: &NodeState) -> &str {
    node.state.as_deref().unwrap_or("Up")
}

fn fault(node: &NodeState, cluster: &ClusterState) -> Option<String> {
    match node.presence {
        Presence::Dead | Presence::Missing => Some("Dead".to_owned()),
        Presence::Unreadable => Some("Unreachable".to_owned()),
        Presence::Unknown => Some("No data".to_owned()),
        _ if cluster.is_blocked(node) => Some(format!("{}, blocked", role(node))),
        _ if role(node) == "Leader" && !cluster.leaders.contains(&node.member) => Some("No majority".to_owned()),
        _ => None,
    }
}

impl Records {
    /// Returns the evidence of an episode; `None` if none was saved.
    ///
    /// # Errors
    /// When the store cannot be read.
    #[doc(hidden)]
    pub async fn evidence(&self, episode: EpisodeId) -> Result<Option<Evidence>, RouterError> {
        Evidence::find(&**self.state(), &Evidence::key(episode))
            .await
            .map_err(|error| store_error("cannot read the evidence", error))
    }
}
