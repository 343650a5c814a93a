//! Requests about the stored state. The running agent answers them; without one, the command calls the same code.

pub(crate) mod ack;
pub(crate) mod close;
pub(crate) mod clusters;
pub(crate) mod dead;
pub(crate) mod explain;
pub(crate) mod mute;
mod reach;
pub(crate) mod replay;
pub(crate) mod route;
pub(crate) mod selection;
mod stale;
pub(crate) mod status;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::config::Registry;
use tidegate::forward::Agents;
use tidegate::router::routing::Catalog;
use tidegate::router::{AlertSettings, Handle, Holds, Integration, MuteWindow, StateDir};

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::holds;
use crate::run::shard::Member;

/// Sent as JSON over the control socket.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Dead(dead::Request),
    Replay(replay::Request),
    Close(close::Request),
    /// The alerts of all integrations except these.
    LeftOpen {
        integrations: Vec<String>,
    },
    Ack(ack::Request),
    Mute(mute::Request),
    Explain(explain::Request),
    Route(route::Request),
    /// The recipients of the built-in alerts, as JSON.
    Routing,
    /// The status without options. Only the command of version 0.1.7 sends it.
    Status,
    StatusWith(status::Request),
    Clusters(clusters::Request),
    Reload,
}

/// Everything needed to answer a request.
#[derive(Clone)]
pub(crate) struct Tools {
    pub(crate) registry: Arc<Registry>,
    pub(crate) state: StateDir,
    pub(crate) integrations: Vec<Integration>,
    pub(crate) alerts: AlertSettings,
    pub(crate) catalog: Arc<Catalog>,
    /// The maintenance windows of a stopped agent. A running router has its own.
    pub(crate) windows: Vec<MuteWindow>,
    /// The running router, if there is one.
    pub(crate) handle: Option<Handle>,
    /// The running agent as a member of its shard, if it has one.
    pub(crate) member: Option<Arc<Member>>,
    /// The source `agents` of the running router.
    pub(crate) node_agents: Option<Agents>,
    /// The line for `status` if the running agent has no heartbeat.
    pub(crate) missing_heartbeat: &'static str,
    /// The command that prints the token of the status page, if the running agent has created it.
    pub(crate) login: Option<String>,
}

impl Tools {
    /// Creates the tools of a running router without integrations.
    #[cfg(test)]
    async fn of_router(handle: Handle, directory: &std::path::Path) -> Self {
        Self {
            registry: Arc::new(Registry::standard()),
            state: StateDir::open(directory, 1 << 30).await.expect("a new directory"),
            integrations: Vec::new(),
            alerts: AlertSettings::default(),
            catalog: Arc::default(),
            windows: Vec::new(),
            handle: Some(handle),
            member: None,
            node_agents: None,
            missing_heartbeat: "",
            login: None,
        }
    }

    /// Returns the text to print, or an error message.
    pub(crate) async fn answer(&self, request: Request) -> Result<String, String> {
        match request {
            Request::Dead(request) => dead::answer(self, request).await,
            Request::Replay(request) => replay::answer(self, request).await,
            Request::Close(request) => close::answer(self, request).await,
            Request::LeftOpen { integrations } => close::left_open(self, &integrations).await,
            Request::Ack(request) => ack::answer(self, request).await,
            Request::Mute(request) => mute::answer(self, request).await,
            Request::Explain(request) => explain::answer(self, request).await,
            Request::Route(request) => route::answer(self, request).await,
            Request::Routing => route::table(self).await,
            Request::Status => status::answer(self, status::Request::default()).await,
            Request::StatusWith(request) => status::answer(self, request).await,
            Request::Clusters(request) => clusters::answer(self.handle.as_ref(), request).await,
            Request::Reload => Err(format!("{PROGRAM} is not running; it reads the configuration when it starts")),
        }
    }

    pub(crate) fn integration(&self, name: &str) -> Result<&Integration, String> {
        let found = self.integrations.iter().find(|one| **one.name() == *name);
        found.ok_or_else(|| match self.integrations.as_slice() {
            [] => "this needs the configuration file with the integration: use --config".to_owned(),
            all => {
                let names: Vec<_> = all.iter().map(|one| &**one.name()).collect();
                format!("unknown integration {name:?}; the file has {}", names.join(", "))
            }
        })
    }

    /// Returns the holds of the running agent, or else the saved mutes and those of the file.
    pub(crate) async fn holds(&self) -> Result<Holds, String> {
        let Some(handle) = &self.handle else {
            let saved = self.state.records().mutes().await.map_err(|error| chain(&error))?;
            return Ok(holds::of_stopped_agent(saved, &self.windows));
        };
        let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
        Ok(snapshot.holds(SystemClock::new().now()))
    }
}
