//! The TLS certificates of the HTTP servers.

use std::path::Path;

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Plan;
use tidegate::sinks::console::escape;
use tidegate::status::Tls;

use crate::failure::{Failure, chain};
use crate::run::unusable::{ServerKind, Unusable};

/// Reads the configured certificate and its key.
pub(crate) fn read(plan: &Plan) -> Result<Option<Tls>, Failure> {
    load(plan).map_err(|unusable| Failure::Failed(format!("`[status]`: {}", escape(unusable.cause()))))
}

/// Like [`read`], for an agent that can run without its server.
pub(crate) fn load(plan: &Plan) -> Result<Option<Tls>, Unusable> {
    plan.status_tls().map(|(certificate, key)| from_files(ServerKind::Status, certificate, key)).transpose()
}

/// Reads the certificate for node agents, which must not have expired.
pub(crate) fn read_for_nodes(plan: &Plan) -> Result<Option<Tls>, Failure> {
    let Some(settings) = plan.node_listener() else { return Ok(None) };
    let tls = from_files(ServerKind::NodeAgents, &settings.certificate, &settings.key)
        .map_err(|unusable| Failure::Failed(unusable.to_string()))?;
    check_expiry_in("source `agents`", Some(&tls))?;
    Ok(Some(tls))
}

pub(super) fn from_files(server: ServerKind, certificate: &Path, key: &Path) -> Result<Tls, Unusable> {
    Tls::from_files(certificate, key).map_err(|error| Unusable::Certificate {
        server,
        certificate: certificate.into(),
        key: key.into(),
        cause: chain(&error),
    })
}

/// Fails if the certificate of `[status]` has expired.
pub(crate) fn check_expiry(tls: Option<&Tls>) -> Result<(), Failure> {
    check_expiry_in("`[status]`", tls)
}

fn check_expiry_in(section: &str, tls: Option<&Tls>) -> Result<(), Failure> {
    match tls.and_then(Tls::expires_at).filter(|end| *end < SystemClock::new().now()) {
        Some(end) => Err(Failure::Failed(format!("{section}: `tls_certificate` expired on {end}; renew it"))),
        None => Ok(()),
    }
}
