//! The listeners and certificates of the HTTP servers, which outlast a session.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use tidegate::config::Plan;
use tidegate::status::{Bound, Status, StatusError, StatusErrorKind, Tls};
use tokio::net::TcpListener;

use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::run::certificate;
use crate::run::unusable::Unusable;

/// The HTTP servers of the agent.
#[derive(Clone, Copy)]
pub(crate) enum ServerKind {
    Status,
    /// The separate server of the source `agents`, if it has `listen`.
    NodeAgents,
}

impl ServerKind {
    fn address(self, plan: &Plan) -> Option<SocketAddr> {
        match self {
            Self::Status => plan.status(),
            Self::NodeAgents => plan.node_listener().map(|settings| settings.address),
        }
    }

    /// Returns the paths of the certificate and its key.
    pub(super) fn tls_files(self, plan: &Plan) -> Option<(&Path, &Path)> {
        match self {
            Self::Status => plan.status_tls(),
            Self::NodeAgents => plan.node_listener().map(|settings| (&*settings.certificate, &*settings.key)),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Sockets {
    pub(crate) status: Socket,
    pub(crate) nodes: Socket,
}

impl Sockets {
    /// Creates sockets that do not listen yet. `tls` is the certificate of `[status]`, if it has been read.
    pub(crate) fn new(tls: Option<Tls>) -> Self {
        Self {
            status: Socket { tls, ..Socket::closed(ServerKind::Status) },
            nodes: Socket::closed(ServerKind::NodeAgents),
        }
    }

    /// Reads the certificates for a reload. Fails if one is unusable, or if a new one has expired.
    pub(crate) fn with_certificates_of(&self, plan: &Plan) -> Result<Self, Failure> {
        Ok(Self { status: self.status.with_certificate_of(plan)?, nodes: self.nodes.with_certificate_of(plan)? })
    }

    /// Logs the expired certificates. At the start, they must not stop the alerts.
    pub(crate) fn warn_of_expiry(&self) {
        for Socket { server, tls, .. } in [&self.status, &self.nodes] {
            if let Err(failure) = certificate::check_expiry(*server, tls.as_ref()) {
                tracing::warn!("{failure}");
            }
        }
    }

    /// Returns the certificates that differ from those `before`; `None` stands for a removed one.
    pub(crate) fn renewed_since(&self, before: &Self) -> Vec<Option<Tls>> {
        let pairs = [(&self.status, &before.status), (&self.nodes, &before.nodes)];
        pairs.into_iter().filter(|(new, old)| new.tls != old.tls).map(|(new, _)| new.tls.clone()).collect()
    }
}

#[derive(Clone)]
pub(crate) struct Socket {
    server: ServerKind,
    /// The configured address and its listener.
    pub(crate) listener: Option<(SocketAddr, Arc<TcpListener>)>,
    /// The certificate, if it has been read.
    pub(crate) tls: Option<Tls>,
    /// Whether the next session may run without the server: a reload must not stop a working one, or add a failing one.
    pub(crate) is_optional: bool,
}

impl Socket {
    fn closed(server: ServerKind) -> Self {
        Self { server, listener: None, tls: None, is_optional: false }
    }

    /// Returns the address at which the server listens.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.listener.as_ref()?.1.local_addr().ok()
    }

    fn with_certificate_of(&self, plan: &Plan) -> Result<Self, Failure> {
        // For a server that is off, the next session reads the certificate.
        let tls = if self.is_optional { None } else { certificate::read(self.server, plan)? };
        if tls != self.tls {
            certificate::check_expiry(self.server, tls.as_ref())?;
        }
        Ok(Self { tls, ..self.clone() })
    }

    /// Returns the settings of `plan` for this server; `None` if it has no such server.
    pub(crate) fn settings(&self, plan: &Plan) -> Option<Settings> {
        let address = self.server.address(plan)?;
        let tls = if self.tls.is_some() { Ok(self.tls.clone()) } else { certificate::load(self.server, plan) };
        Some(Settings { address, tls })
    }

    /// Binds the server that `create` returns, and adds the certificate. If an optional server cannot run, this adds the
    /// cause to `unusable`.
    pub(crate) async fn serve(
        &mut self,
        settings: Option<Settings>,
        unusable: &mut Vec<Unusable>,
        create: impl FnOnce() -> Status,
    ) -> Result<Option<Bound>, Failure> {
        let former = std::mem::replace(self, Self::closed(self.server));
        let Some(Settings { address, tls }) = settings else { return Ok(None) };
        let bind = async {
            // A server with a configured certificate must never use plain HTTP.
            let tls = tls?;
            let status = tls.clone().into_iter().fold(create(), Status::with_tls);
            let bound = former.bind(status, address).await?;
            (self.listener, self.tls) = (Some((address, bound.listener())), tls);
            Ok(Some(bound))
        };
        bind.await.or_else(|setting: Unusable| match former.server {
            _ if former.is_optional => {
                self.is_optional = true;
                unusable.push(setting);
                Ok(None)
            }
            // Its address can come from a flag.
            ServerKind::Status => Err(Failure::Failed(setting.cause().to_owned())),
            ServerKind::NodeAgents => Err(Failure::Failed(setting.to_string())),
        })
    }

    /// Listens at `address`, with the present listener if it has this address.
    async fn bind(&self, status: Status, address: SocketAddr) -> Result<Bound, Unusable> {
        let bound = match self.listener.as_ref().filter(|(present, _)| *present == address) {
            Some((_, listener)) => status.with_listener(Arc::clone(listener)),
            None => status.bind(address).await,
        };
        let cause = |error| self.bind_failure(&error, address).to_string();
        bound.map_err(|error| Unusable::Address { server: self.server, address, cause: cause(error) })
    }

    /// Describes why a server cannot listen at `address`. A reload keeps this listener until the new server starts.
    pub(crate) fn bind_failure(&self, error: &StatusError, address: SocketAddr) -> Failure {
        if error.kind() == StatusErrorKind::InUse && self.address().is_some_and(|own| own.port() == address.port()) {
            return Failure::Failed(format!("`listen` has changed to {address}; restart {PROGRAM} to apply it"));
        }
        Failure::failed(error)
    }
}

/// The address and the certificate of a server in the next session.
pub(crate) struct Settings {
    address: SocketAddr,
    tls: Result<Option<Tls>, Unusable>,
}
