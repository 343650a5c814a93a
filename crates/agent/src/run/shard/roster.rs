//! The agents of a shard. Their addresses are kept in the state folder, for a start without the database.

use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::TimeDelta;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::SharedState;
use tidegate::postgres::{self, Phase, ShardStatus};
use tidegate::status::{AgentRole, AgentStatus, Peers};
use tidegate::store::{StoreError, StoreErrorKind};

use crate::failure::{Failure, chain};
use crate::program::command;
use crate::state_files;

/// The file with the addresses. It also marks the folder as that of a shard.
const FILE: &str = "peers.json";
/// The most peers whose role is requested. Replaced containers leave addresses behind.
const MAX_PEERS: usize = 32;

/// The addresses of the other agents.
#[derive(Clone)]
pub(super) struct Roster {
    dir: PathBuf,
    addresses: Vec<String>,
}

impl Roster {
    pub(super) fn read(dir: &Path) -> Self {
        let addresses = serde_json::from_str(&state_files::read(dir, FILE).unwrap_or_default()).unwrap_or_default();
        Self { dir: dir.to_owned(), addresses }
    }

    pub(super) fn addresses(&self) -> Vec<String> {
        self.addresses.clone()
    }

    /// Replaces the addresses by those of the agents that were seen last, except `own`.
    pub(super) fn update(&mut self, status: &ShardStatus, own: &str) {
        let mut agents: Vec<_> = status.agents.iter().filter(|agent| agent.address != own).collect();
        agents.sort_by_key(|agent| agent.last_seen);
        let mut addresses: Vec<_> = agents.iter().take(MAX_PEERS).map(|agent| agent.address.clone()).collect();
        addresses.sort();
        addresses.dedup();
        if addresses != self.addresses {
            self.addresses = addresses;
            // A slow disk must not delay a renewal.
            let roster = self.clone();
            drop(tokio::task::spawn_blocking(move || roster.save()));
        }
    }

    pub(super) fn save(&self) {
        let text = serde_json::to_vec(&self.addresses).map_err(Into::into);
        if let Err(error) = text.and_then(|text| state_files::replace(&self.dir, FILE, &text)) {
            tracing::warn!(%error, file = %self.dir.join(FILE).display(), "cannot save the addresses of the other agents");
        }
    }
}

/// Returns whether the last agent in this state folder had `[shared_state]`.
pub(crate) fn is_shard_folder(dir: &Path) -> bool {
    dir.join(FILE).exists()
}

/// Makes the state folder that of a single agent.
pub(crate) fn forget_folder(dir: &Path) {
    let _ = state_files::remove(dir, FILE); // usually there is none
}

/// Returns the client for the other agents.
pub(super) fn peers(settings: &SharedState) -> Result<Peers, Failure> {
    let invalid = |reason: String| Failure::Failed(format!("`shared_state.ca_file`: {reason}"));
    Peers::from_ca_file(settings.name(), settings.token().clone(), settings.ca_file())
        .map_err(|error| invalid(chain(&error)))
}

/// Checks that agents can use the shard.
pub(super) fn check_phase(status: &ShardStatus) -> Result<(), StoreError> {
    if status.phase == Phase::Ready {
        return Ok(());
    }
    let problem = format!(
        "the shard was exported, or its import is incomplete; run `{command}`",
        command = command("state import")
    );
    Err(StoreError::new(StoreErrorKind::Invalid, problem))
}

/// Returns the agents with their roles. One that has not polled for a lease is missing.
pub(super) fn statuses(status: &ShardStatus, lease: Duration) -> Vec<AgentStatus> {
    let now = SystemClock::new().now();
    let describe = |agent: &postgres::AgentStatus| {
        let role = match agent.last_seen {
            _ if agent.active => AgentRole::Active,
            age if age < lease => AgentRole::Standby,
            _ => AgentRole::Missing,
        };
        let seen_at = TimeDelta::from_std(agent.last_seen).ok().and_then(|age| now.checked_sub_signed(age));
        AgentStatus::new(&agent.name, &agent.address, role, &agent.version, seen_at.unwrap_or_default())
    };
    status.agents.iter().map(describe).collect()
}
