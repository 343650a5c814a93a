//! The server of an agent that waits to take over.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::routing::get;
use tokio::net::TcpListener;

use crate::access::{Area, Token};
use crate::intake::Gate;
use crate::peers::routes;
use crate::serve::{Server, listen};
use crate::{Bound, Notifications, OtherAccounts, Peers, StatusError, Tls, alertmanager, health, metrics};

pub(crate) mod alerts;
mod forward;

/// The HTTP server of a standby. It has its own health checks and metrics, and forwards all other requests to the
/// active agent, which checks the client's credentials. Without an active agent, it returns 503.
///
/// After a takeover, serve [the same listener](Bound::listener) with a [`Status`](crate::Status) that has
/// [the same peers](crate::Status::with_peers).
#[derive(Debug, Clone)]
pub struct Standby {
    pub(crate) peers: Peers,
    pub(crate) tls: Option<Tls>,
    alerts: Option<Notifications>,
    other_accounts: OtherAccounts,
}

impl Standby {
    /// Creates a server that forwards to the active agent of `peers`.
    pub fn new(peers: Peers) -> Self {
        Self { peers, tls: None, alerts: None, other_accounts: OtherAccounts::default() }
    }

    /// Keeps the alerts that are posted with the token of `notifications` until an active agent has saved them. Default:
    /// they are forwarded like other requests.
    ///
    /// The client receives 200 only once they are saved. After a takeover, the [`Status`](crate::Status) submits the rest.
    pub fn with_alerts(mut self, notifications: Notifications) -> Self {
        self.alerts = Some(notifications);
        self
    }

    /// Sets the access of the machine's other accounts. Default: they need a configured token.
    #[doc(hidden)]
    pub fn with_other_accounts(mut self, access: OtherAccounts) -> Self {
        self.other_accounts = access;
        self
    }

    /// Serves HTTPS instead of HTTP. Default: HTTP.
    pub fn with_tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Listens at `address`; port 0 selects a free port. Requests wait until [`Bound::serve`] runs.
    ///
    /// # Errors
    /// When the port is in use, the address does not exist on this machine, or the permission is missing.
    pub async fn bind(self, address: SocketAddr) -> Result<Bound, StatusError> {
        self.with_listener(listen(address).await?)
    }

    /// Uses an existing listener, such as [that of another server](Bound::listener).
    ///
    /// # Errors
    /// When the listener's address cannot be determined.
    pub fn with_listener(self, listener: impl Into<Arc<TcpListener>>) -> Result<Bound, StatusError> {
        Bound::new(Server::Standby(self), listener.into())
    }

    pub(crate) fn into_service(self) -> Router {
        let Self { peers, alerts, other_accounts, .. } = self;
        let (for_metrics, for_forward) = (peers.clone(), peers.clone());
        let forward = async move |request: Request| forward::forward(for_forward, request).await;
        let mut service = Router::new()
            .route("/health/live", get(async || health::live()))
            .route("/health/ready", get(async || health::standby_ready()))
            .route(health::ACTIVE, get(async || health::standby_active()))
            .route(metrics::PATH, get(async move || metrics::of_standby(&for_metrics)))
            .merge(routes::role(peers.clone()));
        if let Some(notifications) = alerts {
            let gate = Gate::new(Token::new(Area::Notifications, notifications.token));
            let accept = alerts::route(peers.clone(), gate).fallback(forward.clone());
            service = service.merge(alertmanager::of_standby(accept));
        }
        routes::with_authentication(other_accounts.protect(service.fallback(forward)), peers)
    }
}
