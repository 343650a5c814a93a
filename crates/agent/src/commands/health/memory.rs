//! Finds the losses and members that the agent has recorded for a cluster, also while it does not respond.

use std::path::Path;

use tidegate::config::Plan;
use tidegate::event::Cursor;
use tidegate::router::StateDir;
use tidegate::sources::kurrentdb::KurrentDb;

use crate::failure::chain;
use crate::run::control;
use crate::run::requests::clusters;

/// The location of the agent's state.
#[derive(Clone, Copy)]
pub(super) enum StateLocation<'a> {
    /// The command has only an address, or the agent keeps its state in memory.
    None,
    Directory(&'a Path),
    /// It is in a database. The directory has the agent's socket.
    Shared(&'a Path),
}

pub(super) enum Memory {
    OfAgent(Cursor),
    Saved {
        cursor: Cursor,
        is_agent_stopped: bool,
    },
    /// No agent has recorded anything about the cluster.
    None,
    /// The refusal of a standby.
    OnOtherAgent(String),
    /// There may be a record. The text is a clause with the reason.
    Unreadable(String),
}

impl<'a> StateLocation<'a> {
    pub(super) fn of(plan: &Plan, dir: Option<&'a Path>) -> Self {
        match dir {
            Some(dir) if plan.shared_state().is_some() => Self::Shared(dir),
            Some(dir) => Self::Directory(dir),
            None => Self::None,
        }
    }
}

impl Memory {
    pub(super) async fn of(cluster: &KurrentDb, location: StateLocation<'_>) -> Self {
        let (StateLocation::Directory(dir) | StateLocation::Shared(dir)) = location else { return Self::None };
        let is_agent_stopped = !control::may_have_socket(dir);
        let failure = if is_agent_stopped {
            "the agent is not running".to_owned()
        } else {
            match clusters::cursor(Some(dir), cluster).await {
                Ok(cursor) => return cursor.map_or(Self::None, Self::OfAgent),
                Err(missing) => match missing.of_standby() {
                    Some(refusal) => return Self::OnOtherAgent(refusal.to_owned()),
                    None => missing.reason().to_owned(),
                },
            }
        };
        if let StateLocation::Shared(_) = location {
            return Self::Unreadable(format!("{failure}; start it, or run the check on the active agent"));
        }
        match StateDir::saved_cursors(dir).await {
            Ok(saved) => {
                clusters::select(cluster, saved).map_or(Self::None, |cursor| Self::Saved { cursor, is_agent_stopped })
            }
            Err(error) => Self::Unreadable(format!("{failure}, and its state cannot be read: {}", chain(&error))),
        }
    }

    pub(super) fn cursor(&self) -> Option<Cursor> {
        match self {
            Self::OfAgent(cursor) | Self::Saved { cursor, .. } => Some(cursor.clone()),
            Self::None | Self::OnOtherAgent(_) | Self::Unreadable(_) => None,
        }
    }
}
