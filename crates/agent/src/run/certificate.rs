//! The TLS certificates of the HTTP servers.

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Plan;
use tidegate::sinks::console::escape;
use tidegate::status::Tls;

use crate::failure::{Failure, chain};
use crate::run::socket::ServerKind;
use crate::run::unusable::Unusable;

/// Reads the configured certificate and its key.
pub(crate) fn read(server: ServerKind, plan: &Plan) -> Result<Option<Tls>, Failure> {
    load(server, plan).map_err(|unusable| failure(server, &escape(unusable.cause())))
}

/// Like [`read`], but also fails if the certificate has expired.
pub(crate) fn read_valid(server: ServerKind, plan: &Plan) -> Result<Option<Tls>, Failure> {
    let tls = read(server, plan)?;
    check_expiry(server, tls.as_ref())?;
    Ok(tls)
}

/// Like [`read`], for an agent that can run without its server.
pub(crate) fn load(server: ServerKind, plan: &Plan) -> Result<Option<Tls>, Unusable> {
    let Some((certificate, key)) = server.tls_files(plan) else { return Ok(None) };
    Tls::from_files(certificate, key).map(Some).map_err(|error| Unusable::Certificate {
        server,
        certificate: certificate.into(),
        key: key.into(),
        cause: chain(&error),
    })
}

/// Fails if the certificate has expired.
pub(crate) fn check_expiry(server: ServerKind, tls: Option<&Tls>) -> Result<(), Failure> {
    match tls.and_then(Tls::expires_at).filter(|end| *end < SystemClock::new().now()) {
        Some(end) => Err(failure(server, &format!("`tls_certificate` expired on {end}; renew it"))),
        None => Ok(()),
    }
}

fn failure(server: ServerKind, cause: &str) -> Failure {
    Failure::Failed(match server {
        ServerKind::Status => format!("`[status]`: {cause}"),
        ServerKind::NodeAgents => format!("source `agents`: {cause}"),
    })
}
