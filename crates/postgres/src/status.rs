//! The lease and the agents of a shard.

use std::time::Duration;

use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::Row;

use crate::error::column;

/// One row for each agent, or a single row without an agent.
pub(crate) const QUERY: &str = "
    SELECT s.phase, s.epoch, s.holder, s.address, extract(epoch FROM s.expires_at - now())::float8,
           a.name, a.address, a.version, extract(epoch FROM now() - a.seen_at)::float8, s.running
    FROM (SELECT) one
    LEFT JOIN tidegate_shard s ON s.name = $1
    LEFT JOIN tidegate_agent a ON a.shard = $1
    ORDER BY a.name";

/// The identity of an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentInfo {
    /// The name, unique in the shard.
    pub name: String,
    /// The URL at which the other agents reach this one.
    pub address: String,
    /// The version of the program.
    pub version: String,
}

impl AgentInfo {
    /// Creates the identity of an agent.
    pub fn new(name: impl Into<String>, address: impl Into<String>, version: impl Into<String>) -> Self {
        Self { name: name.into(), address: address.into(), version: version.into() }
    }
}

/// The lease and the agents of a shard. All times are by the database's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardStatus {
    /// Whether agents can use the shard.
    pub phase: Phase,
    /// The number of takeovers. It can repeat after a failover of the database.
    pub epoch: u64,
    /// The last holder of the lease, also after the lease has expired. `None` after a release.
    pub holder: Option<Holder>,
    /// The registered agents, sorted by name.
    pub agents: Vec<AgentStatus>,
}

/// The holder of a lease.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// The name of the agent.
    pub name: String,
    /// The URL of the agent. Empty during an import or export.
    pub address: String,
    /// The time until the lease expires; zero if it has expired.
    pub remaining: Duration,
    /// Whether the agent has [started its router](crate::PostgresState::mark_running).
    pub running: bool,
}

/// A registered agent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentStatus {
    /// The name of the agent.
    pub name: String,
    /// The URL of the agent.
    pub address: String,
    /// The version of the agent.
    pub version: String,
    /// Whether the agent holds a lease that has not expired.
    pub active: bool,
    /// The time since its last poll or renewal.
    pub last_seen: Duration,
}

/// The stage of a shard in a move of its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Phase {
    /// Agents can use the shard.
    Ready,
    /// An import is running or was interrupted.
    Importing,
    /// An export has moved the state elsewhere.
    Moved,
}

impl Phase {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Importing => "importing",
            Self::Moved => "moved",
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, StoreError> {
        let phase = [Self::Ready, Self::Importing, Self::Moved].into_iter().find(|phase| phase.as_str() == text);
        phase.ok_or_else(|| {
            StoreError::new(StoreErrorKind::Damaged, format!("the shard has the unknown phase `{text}`"))
        })
    }

    /// Returns an error unless agents can use `shard`.
    pub(crate) fn check(self, shard: &str) -> Result<(), StoreError> {
        match self {
            Self::Ready => Ok(()),
            Self::Importing => Err(StoreError::new(
                StoreErrorKind::InUse,
                format!(
                    "the import into shard `{shard}` is not complete; wait for it, or repeat `tidegate state import`"
                ),
            )),
            Self::Moved => Err(StoreError::new(
                StoreErrorKind::Invalid,
                format!(
                    "the state of shard `{shard}` was moved to a folder; move it back with `tidegate state import`"
                ),
            )),
        }
    }
}

impl ShardStatus {
    /// Returns whether the lease is released or has expired.
    pub fn is_free(&self) -> bool {
        self.holder.as_ref().is_none_or(|holder| holder.remaining.is_zero())
    }

    /// Reads the result of [`QUERY`].
    pub(crate) fn from_rows(rows: &[Row]) -> Result<Self, StoreError> {
        let mut status = Self { phase: Phase::Ready, epoch: 0, holder: None, agents: Vec::new() };
        let Some(first) = rows.first() else { return Ok(status) };
        if let Some(phase) = column(first, 0)? {
            status.phase = Phase::parse(phase)?;
            status.epoch = column::<i64>(first, 1)?.unsigned_abs();
        }
        if let Some(name) = column(first, 2)? {
            let (address, remaining, running) = (column(first, 3)?, duration(first, 4)?, column(first, 9)?);
            status.holder = Some(Holder { name, address, remaining, running });
        }
        for row in rows {
            let Some(name) = column::<Option<String>>(row, 5)? else { continue };
            let active = !status.is_free() && status.holder.as_ref().is_some_and(|holder| holder.name == name);
            let last_seen = duration(row, 8)?;
            status.agents.push(AgentStatus {
                name,
                address: column(row, 6)?,
                version: column(row, 7)?,
                active,
                last_seen,
            });
        }
        Ok(status)
    }
}

/// Reads seconds. A negative number is zero.
fn duration(row: &Row, index: usize) -> Result<Duration, StoreError> {
    Ok(Duration::try_from_secs_f64(column(row, index)?).unwrap_or_default())
}
