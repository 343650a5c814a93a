//! The separate HTTP server for node agents, if the source `agents` has `listen`.

use tidegate::config::NodeListener;
use tidegate::router::Handle;
use tidegate::status::{Bound, Notifications, Status, Tls};

use crate::run::certificate;
use crate::run::configuration::bind;
use crate::run::reload::Listener;
use crate::run::unusable::{ServerKind, Unusable};

/// The parts of the server that outlast a session.
#[derive(Clone, Default)]
pub(crate) struct NodeSocket {
    open: Option<(NodeListener, Listener, Tls)>,
    /// Whether the next session may run without the server: a reload must not stop a working one, or add a failing one.
    pub(crate) is_optional: bool,
}

impl NodeSocket {
    /// Returns the server of the next session, and its socket. It keeps this listener if the address is the same.
    pub(crate) async fn serve(
        &self,
        settings: NodeListener,
        handle: Handle,
        notifications: Notifications,
    ) -> Result<(Bound, Self), Unusable> {
        let tls = match &self.open {
            // It follows renewals by itself.
            Some((former, _, tls)) if *former == settings => tls.clone(),
            _ => certificate::from_files(ServerKind::NodeAgents, &settings.certificate, &settings.key)?,
        };
        let former = self.open.as_ref().map(|(_, listener, _)| listener);
        let status = Status::for_node_agents(handle, notifications, tls.clone());
        let bound = bind(ServerKind::NodeAgents, status, settings.address, former).await?;
        let listener = (settings.address, bound.listener());
        Ok((bound, Self { open: Some((settings, listener, tls)), is_optional: false }))
    }

    /// Returns the address at which the server listens.
    pub(crate) fn address(&self) -> Option<std::net::SocketAddr> {
        let (_, (_, listener), _) = self.open.as_ref()?;
        listener.local_addr().ok()
    }
}
