use std::convert::Infallible;
use std::future::{Future, pending};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use tidegate_router::Handle;
use tokio::net::TcpListener;

use crate::connections::Connections;
use crate::intake::{self, Intake, forward, heartbeats};
use crate::monitor::Monitor;
use crate::peers::relay;
use crate::peers::routes as peer_routes;
use crate::{
    Notifications, OtherAccounts, Peers, Standby, StatusError, StatusPage, Tls, alertmanager, api, cloud, health,
    metrics, page, proxy, response, standby,
};

/// The time limit for open requests at shutdown. A client that does not read must not delay the end of the program.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// An HTTP server for health checks, notifications, the status page and its JSON API.
#[derive(Debug, Clone)]
pub struct Status {
    handle: Handle,
    notifications: Option<Notifications>,
    page: Option<StatusPage>,
    accepts_alerts: bool,
    notes: Arc<[String]>,
    tls: Option<Tls>,
    peers: Option<Peers>,
    other_accounts: OtherAccounts,
    is_only_for_node_agents: bool,
}

impl Status {
    /// Creates a server with the health checks of a router.
    pub fn new(handle: Handle) -> Self {
        Self {
            handle,
            notifications: None,
            page: None,
            accepts_alerts: false,
            notes: Arc::default(),
            tls: None,
            peers: None,
            other_accounts: OtherAccounts::default(),
            is_only_for_node_agents: false,
        }
    }

    /// Creates a server with only the route for the [node agents](Notifications::with_node_agents) of `notifications`.
    ///
    /// Add [a certificate](Self::with_tls), because their requests carry a token.
    #[doc(hidden)]
    pub fn for_node_agents(handle: Handle, notifications: Notifications) -> Self {
        Self { is_only_for_node_agents: true, ..Self::new(handle).with_notifications(notifications) }
    }

    /// Adds `POST /v1/notifications`. Default: not served.
    pub fn with_notifications(mut self, notifications: Notifications) -> Self {
        self.notifications = Some(notifications);
        self
    }

    /// Adds Alertmanager's API under `/api/v2/`, with `/-/healthy` and `/-/ready`. Default: not served.
    ///
    /// Posting alerts needs the token of the [notifications](Self::with_notifications). The other requests need the
    /// [page](Self::with_page) and its token.
    pub fn with_alerts(mut self) -> Self {
        self.accepts_alerts = true;
        self
    }

    /// Adds the status page at `/` and the JSON API under `/api/v1/`. Default: not served.
    pub fn with_page(mut self, page: StatusPage) -> Self {
        self.page = Some(page);
        self
    }

    /// Sets the `notes` in responses of `/health/ready`: hints about the configuration, such as a detector whose
    /// metrics no source measures.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Self {
        self.notes = notes.into_iter().collect();
        self
    }

    /// Sets the access of the machine's other accounts. Default: they need a configured token.
    #[doc(hidden)]
    pub fn with_other_accounts(mut self, access: OtherAccounts) -> Self {
        self.other_accounts = access;
        self
    }

    /// Serves HTTPS instead of HTTP. Default: HTTP. It has no effect on [`into_service`](Self::into_service).
    ///
    /// To renew the certificate, serve [the same listener](Bound::listener) with a new `Status`.
    pub fn with_tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Makes this the server of one of several agents. Default: a single agent.
    ///
    /// It then shows all agents, and accepts the requests that a [`Standby`] forwards. [`Bound::serve`] also submits the
    /// alerts that this agent has kept as a standby.
    pub fn with_peers(mut self, peers: Peers) -> Self {
        self.peers = Some(peers);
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
        Bound::new(Server::Status(Box::new(self)), listener.into())
    }

    /// Returns the routes, for use in your own axum 0.8 server, also below a path: `nest("/ops", status.into_service())`.
    ///
    /// Serve them with `into_make_service_with_connect_info::<SocketAddr>()`: without the client's address,
    /// all clients need a token.
    ///
    /// An open page renews its event stream every 5 s, so it delays a graceful shutdown by at most that time.
    pub fn into_service(self) -> Router {
        let (peers, other_accounts) = (self.peers.clone(), self.other_accounts.clone());
        with_peers(other_accounts.protect(self.into_routes().all), peers)
    }

    fn into_routes(self) -> Routes {
        let (mut service, mut paths, mut only_pages) = (Router::new(), Vec::new(), None);
        if let Some(node_agents) = self.notifications.as_ref().and_then(|one| one.node_agents.clone()) {
            service = service.route(forward::PATH, forward::route(self.handle.clone(), node_agents));
            paths.push(forward::PATH);
        }
        if self.is_only_for_node_agents {
            return Routes { all: with_fallback(service, paths, self.handle), pages: None, has_token: false };
        }
        let notes = self.notes;
        let ready = async move |State(handle): State<Handle>| health::ready(&handle, &notes).await;
        service = service.route("/health/live", get(async || health::live())).route("/health/ready", get(ready));
        let peers = self.peers.clone();
        let active = async move |State(handle): State<Handle>| health::active(&handle, peers.as_ref());
        let peers = self.peers.clone();
        let metrics = async move |State(handle): State<Handle>| metrics::metrics(&handle, peers.as_ref()).await;
        service = service.route(health::ACTIVE, get(active)).route(metrics::PATH, get(metrics));
        if let Some(peers) = &self.peers {
            service = service.merge(peer_routes::role(peers.clone()));
        }
        paths.extend(["/health/live", "/health/ready", health::ACTIVE, metrics::PATH]);
        let integrations = self.page.as_ref().and_then(|page| page.integrations.clone());
        let monitor = self.page.map(|page| Arc::new(Monitor::new(self.handle.clone(), page, self.peers.clone())));
        let has_token = monitor.as_ref().is_some_and(|monitor| monitor.has_token());
        if self.accepts_alerts {
            let intake = Arc::new(Intake::new(self.handle.clone(), self.notifications.clone().unwrap_or_default()));
            if let Some(peers) = &self.peers {
                service = service.merge(peer_routes::alerts(peers.clone(), Arc::clone(&intake)));
            }
            service = service.merge(alertmanager::service(intake, monitor.clone()));
            paths.push(alertmanager::ALERTS);
        }
        if let Some(notifications) = self.notifications {
            let has_heartbeats = !notifications.heartbeats.is_empty();
            service = service.merge(heartbeats::service(Intake::new(self.handle.clone(), notifications.clone())));
            let intake = Intake::new(self.handle.clone(), notifications).with_page(monitor.clone());
            service = service.route(intake::PATH, intake::route(intake));
            paths.push(intake::PATH);
            paths.extend(has_heartbeats.then_some(heartbeats::PATH));
        }
        if let Some(monitor) = monitor {
            if let Some(integrations) = integrations {
                service = service.merge(cloud::service(Arc::clone(&monitor), integrations));
                paths.extend(cloud::PATHS);
            }
            let pages = api::service(Arc::clone(&monitor)).merge(page::service(Arc::clone(&monitor)));
            let not_found = async || response::not_found(&["/"].into_iter().chain(api::paths()).collect::<Vec<_>>());
            only_pages = Some(pages.clone().fallback(not_found).with_state(self.handle.clone()));
            service = service.merge(pages);
            paths.extend(["/"].into_iter().chain(api::paths()));
        }
        Routes { all: with_fallback(service, paths, self.handle), pages: only_pages, has_token }
    }
}

/// Responds to unknown paths with the valid ones.
fn with_fallback(service: Router<Handle>, paths: Vec<&'static str>, handle: Handle) -> Router {
    service.fallback(async move || response::not_found(&paths)).with_state(handle)
}

pub(crate) struct Routes {
    pub(crate) all: Router,
    /// The page and the JSON API.
    pub(crate) pages: Option<Router>,
    /// Whether they have a token.
    pub(crate) has_token: bool,
}

pub(crate) async fn listen(address: SocketAddr) -> Result<TcpListener, StatusError> {
    TcpListener::bind(address).await.map_err(|error| StatusError::new(address, error))
}

fn with_peers(service: Router, peers: Option<Peers>) -> Router {
    peers.into_iter().fold(service, peer_routes::with_authentication)
}

#[derive(Debug, Clone)]
pub(crate) enum Server {
    Status(Box<Status>),
    Standby(Standby),
}

impl Server {
    fn into_connections(self) -> Connections {
        match self {
            Self::Status(status) => {
                let (tls, peers) = (status.tls.clone(), status.peers.clone());
                let external_url = status.page.as_ref().map(|page| page.external_url.clone()).unwrap_or_default();
                let other_accounts = status.other_accounts.clone();
                let refused = status.accepts_alerts.then(|| status.handle.refused_posts().clone());
                let service =
                    with_peers(other_accounts.protect(proxy::with_sub_path(status.into_routes(), external_url)), peers);
                Connections::new(service, tls, refused)
            }
            Self::Standby(standby) => {
                let (tls, refused) = (standby.tls.clone(), standby.peers.refused_posts().clone());
                Connections::new(standby.into_service(), tls, Some(refused))
            }
        }
    }

    /// Passes the alerts that a standby has kept to the active agent, which can be this one.
    async fn submit_kept_alerts(&self) -> Infallible {
        match self {
            Self::Status(status) => {
                let Some(peers) = &status.peers else { return pending().await };
                let intake = Intake::new(status.handle.clone(), Notifications::new());
                let submit = |alerts| relay::submit(peers, &intake, alerts);
                peers.alerts().drain(submit, || relay::progress(peers, &intake)).await
            }
            Self::Standby(Standby { peers, .. }) => tokio::select! {
                never = standby::alerts::forward_kept(peers) => never,
                never = standby::alerts::forward_refusals(peers) => never,
            },
        }
    }
}

/// A [`Status`] or [`Standby`] server that listens at an address.
#[derive(Debug)]
pub struct Bound {
    server: Server,
    listener: Arc<TcpListener>,
    address: SocketAddr,
}

impl Bound {
    pub(crate) fn new(server: Server, listener: Arc<TcpListener>) -> Result<Self, StatusError> {
        let address = listener.local_addr().map_err(|error| StatusError::new("the listener", error))?;
        Ok(Self { server, listener, address })
    }

    /// Returns the address, with the actual port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the listener, to serve the same address with a new [`Status`] after this one. Clients that connect in
    /// between wait.
    pub fn listener(&self) -> Arc<TcpListener> {
        Arc::clone(&self.listener)
    }

    /// Serves requests until `stop` completes, then finishes the open ones for up to 2 s. Keeps running when the router
    /// has stopped, and reports that as unready.
    ///
    /// # Errors
    /// None at present.
    pub async fn serve(self, stop: impl Future<Output = ()> + Send + 'static) -> Result<(), StatusError> {
        let Self { server, listener, address } = self;
        tracing::info!(%address, "serving the status");
        let mut connections = server.clone().into_connections();
        let serve = async move {
            tokio::select! {
                never = connections.accept(&listener) => match never {},
                () = stop => {}
            }
            drop(listener);
            connections.stop(SHUTDOWN_TIMEOUT).await;
        };
        tokio::select! {
            never = server.submit_kept_alerts() => match never {},
            () = serve => Ok(()),
        }
    }
}
