//! The agents that share a state, as seen by one of them.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_base::Secret;
use tidegate_event::time;
use tidegate_http::tls;
use tidegate_router::RefusedPosts;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::StatusError;
use crate::access::{Area, Token};
use client::Client;
use kept::KeptAlerts;

pub(crate) mod client;
pub(crate) mod forwarded;
pub(crate) mod kept;
pub(crate) mod relay;
pub(crate) mod routes;

/// The role of this agent and the list of all agents, for [`Status::with_peers`](crate::Status::with_peers) and
/// [`Standby`](crate::Standby). Clones share their state.
///
/// Use one value for the life of the process: it also holds the alerts that a standby could not forward yet.
#[derive(Clone)]
pub struct Peers(Arc<Shared>);

struct Shared {
    name: String,
    client: Client,
    position: watch::Sender<Position>,
    agents: watch::Sender<Vec<AgentStatus>>,
    alerts: KeptAlerts,
    /// The senders that this agent has refused as a standby, until the active agent has them.
    refused_posts: RefusedPosts,
    callers: Mutex<BTreeSet<String>>,
}

#[derive(Debug, Clone)]
enum Position {
    /// With the address of the active agent.
    Standby(Option<String>),
    Active {
        epoch: u64,
        until: Instant,
    },
}

/// The role of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum AgentRole {
    /// It runs the router and delivers.
    Active,
    /// It runs the router, but its lease has run out.
    Paused,
    /// It is ready to take over.
    Standby,
    /// It has stopped polling the shared state.
    Missing,
}

/// An agent in the list on the status page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AgentStatus {
    /// The name.
    pub name: String,
    /// The URL at which the other agents reach it.
    pub address: String,
    /// The role.
    pub role: AgentRole,
    /// The version of tidegate.
    pub version: String,
    /// When it last polled the shared state or renewed its lease.
    #[serde(serialize_with = "serialize_time")]
    pub seen_at: DateTime<Utc>,
}

/// The response of an agent to [`Peers::role_of`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PeerRole {
    /// The name of the agent.
    pub name: String,
    /// Its role; never [`Missing`](AgentRole::Missing).
    pub role: AgentRole,
    /// The number of its takeover; `None` for a standby.
    pub epoch: Option<u64>,
}

impl Peers {
    /// Creates the state of the agent `name`, which begins as a standby without an active agent.
    ///
    /// All agents need the same `token`. Requests to them use no proxy, and trust the certificate authorities of this
    /// machine and those in `authorities`, which is PEM or empty.
    ///
    /// # Errors
    /// [`Certificate`](crate::StatusErrorKind::Certificate) if `authorities` is invalid.
    pub fn new(name: impl Into<String>, token: Secret, authorities: &[u8]) -> Result<Self, StatusError> {
        Self::with_tls(name.into(), token, tls::configure(authorities, None).map_err(StatusError::authorities)?)
    }

    /// Like [`new`](Self::new), with a CA file that each new connection reads again.
    ///
    /// # Errors
    /// [`Certificate`](crate::StatusErrorKind::Certificate) if the file is unreadable or invalid.
    pub fn from_ca_file(name: impl Into<String>, token: Secret, ca_file: Option<&Path>) -> Result<Self, StatusError> {
        Self::with_tls(name.into(), token, tls::from_files(ca_file, None, None).map_err(StatusError::authorities)?)
    }

    fn with_tls(name: String, token: Secret, tls: tls::Tls) -> Result<Self, StatusError> {
        Ok(Self(Arc::new(Shared {
            name,
            client: Client::new(Token::new(Area::Peers, Some(token)), tls)?,
            position: watch::Sender::new(Position::Standby(None)),
            agents: watch::Sender::default(),
            alerts: KeptAlerts::default(),
            refused_posts: RefusedPosts::default(),
            callers: Mutex::default(),
        })))
    }

    /// Makes this agent a standby. `active` is the URL of the active agent, such as `https://agent1:2115`.
    pub fn set_standby(&self, active: Option<&str>) {
        let active = active.map(|address| address.trim_end_matches('/').to_owned());
        self.0.position.send_replace(Position::Standby(active));
    }

    /// Makes this agent the active one of the takeover `epoch`. After `until`, it counts as [paused](AgentRole::Paused).
    pub fn set_active(&self, epoch: u64, until: Instant) {
        self.0.position.send_replace(Position::Active { epoch, until });
    }

    /// Replaces the list of all agents, which includes this one.
    pub fn set_agents(&self, agents: Vec<AgentStatus>) {
        self.0.agents.send_replace(agents);
    }

    /// Returns the list of all agents.
    pub fn agents(&self) -> Vec<AgentStatus> {
        let mut agents = self.0.agents.borrow().clone();
        // The list is outdated while the shared state is unavailable.
        for agent in agents.iter_mut().filter(|agent| agent.name == self.0.name) {
            agent.role = self.role();
        }
        agents
    }

    /// Returns the role of this agent.
    pub fn role(&self) -> AgentRole {
        self.own_role().role
    }

    /// Requests the role of the agent at the URL `address`.
    ///
    /// # Errors
    /// [`Peer`](crate::StatusErrorKind::Peer) if it does not respond within `time_limit`, or has another token.
    pub async fn role_of(&self, address: &str, time_limit: Duration) -> Result<PeerRole, StatusError> {
        let query = form_urlencoded::Serializer::new(String::new()).append_pair(routes::FROM, self.name()).finish();
        let request = Request::get(format!("{}?{query}", routes::ROLE)).body(Body::empty());
        let body = self.0.client.call(address, request, time_limit).await;
        let body = body.map_err(|failure| StatusError::peer(address, failure.reason))?;
        serde_json::from_slice(&body).map_err(|_| StatusError::peer(address, "the response is not a role".to_owned()))
    }

    /// Returns the names of the [listed](Self::set_agents) agents that have [requested](Self::role_of) the role of this
    /// one since the last call.
    pub fn take_callers(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.callers())
    }

    fn add_caller(&self, name: &str) {
        if self.0.agents.borrow().iter().any(|agent| agent.name == name) {
            self.callers().insert(name.to_owned());
        }
    }

    fn callers(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.callers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn own_role(&self) -> PeerRole {
        let (role, epoch) = match *self.0.position.borrow() {
            Position::Standby(_) => (AgentRole::Standby, None),
            Position::Active { epoch, until } if Instant::now() < until => (AgentRole::Active, Some(epoch)),
            Position::Active { epoch, .. } => (AgentRole::Paused, Some(epoch)),
        };
        PeerRole { name: self.0.name.clone(), role, epoch }
    }

    /// Returns the address to which a standby forwards.
    pub(crate) fn active_address(&self) -> Option<String> {
        self.0.position.borrow().active_address().map(str::to_owned)
    }

    /// Completes when the agent at `address` is no longer the active one.
    pub(crate) async fn replaced(&self, address: &str) {
        let mut position = self.0.position.subscribe();
        // The sender lives as long as `self`.
        let _ = position.wait_for(|position| position.active_address() != Some(address)).await;
    }

    pub(crate) fn name(&self) -> &str {
        &self.0.name
    }

    pub(crate) fn client(&self) -> &Client {
        &self.0.client
    }

    pub(crate) fn alerts(&self) -> &KeptAlerts {
        &self.0.alerts
    }

    pub(crate) fn refused_posts(&self) -> &RefusedPosts {
        &self.0.refused_posts
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers").field("name", &self.0.name).field("role", &self.role()).finish_non_exhaustive()
    }
}

impl Position {
    fn active_address(&self) -> Option<&str> {
        match self {
            Self::Standby(active) => active.as_deref(),
            Self::Active { .. } => None,
        }
    }
}

impl AgentRole {
    /// Returns the name in the API: `active`, `paused`, `standby` or `missing`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Paused => "paused",
            Self::Standby => "standby",
            Self::Missing => "missing",
        }
    }
}

impl AgentStatus {
    /// Creates an entry of the list.
    pub fn new(
        name: impl Into<String>,
        address: impl Into<String>,
        role: AgentRole,
        version: impl Into<String>,
        seen_at: DateTime<Utc>,
    ) -> Self {
        Self { name: name.into(), address: address.into(), role, version: version.into(), seen_at }
    }
}

fn serialize_time<S: serde::Serializer>(at: &DateTime<Utc>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&time::format(*at))
}
