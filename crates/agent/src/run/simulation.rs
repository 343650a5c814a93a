//! The session of a simulated cluster. Its state is in memory, and its status page is apart from that of a real agent.

use std::net::{Ipv4Addr, SocketAddr};

use tidegate::config::Plan;
use tidegate::detect::{Detector, NodeFatal, ScavengeFailed};
use tidegate::router::RouterBuilder;
use tidegate::router::routing::Catalog;
use tidegate::status::{OtherAccounts, Status, StatusPage};

use crate::failure::Failure;
use crate::own_token::OwnToken;
use crate::run::configuration::status_page;
use crate::run::session::Session;

/// The status page of a simulation.
pub(crate) struct Page {
    settings: StatusPage,
    other_accounts: OtherAccounts,
    /// The port of the real agent, which may start during the simulation.
    reserved: Option<u16>,
}

impl Page {
    /// Creates a page with the tokens of `plan`. `banner` says what is simulated.
    pub(crate) fn new(plan: &Plan, banner: &'static str) -> Self {
        Self {
            settings: status_page(plan).with_banner(banner),
            other_accounts: OwnToken::of(plan).and_then(|token| token.read()).unwrap_or_default(),
            reserved: plan.status().map(|address| address.port()),
        }
    }

    /// Lets all accounts of the machine in, because the page has no real integrations.
    pub(crate) fn for_all_accounts(self) -> Self {
        Self { other_accounts: OtherAccounts::trusted(), ..self }
    }

    /// Shows who gets each of these alerts.
    pub(crate) fn with_catalog(self, catalog: Catalog) -> Self {
        Self { settings: self.settings.with_catalog(catalog.into()), ..self }
    }
}

/// Builds the router, and serves `page` on a free port of this machine.
pub(crate) async fn session(router: RouterBuilder, page: Option<Page>) -> Result<Session, Failure> {
    let router = router.with_agent_commands().build().map_err(|error| Failure::failed(&error))?;
    let mut server = None;
    if let Some(Page { settings, other_accounts, reserved }) = page {
        let bind = async || {
            let status =
                Status::new(router.handle()).with_page(settings.clone()).with_other_accounts(other_accounts.clone());
            status.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await.map_err(|error| Failure::failed(&error))
        };
        let first = bind().await?;
        // While the first port is in use, the system cannot choose it again.
        server = Some(if reserved == Some(first.address().port()) { bind().await? } else { first });
    }
    Ok(Session {
        router,
        server,
        node_server: None,
        heartbeat: None,
        tools: None,
        deleted: Vec::new(),
        unusable: Vec::new(),
    })
}

/// Returns the line with the address of the status page; empty without a page.
pub(crate) fn page_address(session: &Session) -> String {
    session.server.as_ref().map(|server| format!("Status page: http://{}/\n", server.address())).unwrap_or_default()
}

/// Returns the detector of this kind if it is inactive only because the configuration has no source for log files.
pub(crate) fn log_detector(kind: &str, plan: &Plan) -> Option<Box<dyn Detector>> {
    match kind {
        kind if plan.is_configured(kind) || plan.detectors().any(|active| active == kind) => None,
        NodeFatal::KIND => Some(Box::new(NodeFatal::builder().build().ok()?)),
        ScavengeFailed::KIND => Some(Box::new(ScavengeFailed::new())),
        _ => None,
    }
}
