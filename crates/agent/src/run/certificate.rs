//! The TLS certificate of the HTTP server.

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Plan;
use tidegate::sinks::console::escape;
use tidegate::status::Tls;

use crate::failure::{Failure, chain};
use crate::run::unusable::Unusable;

/// Reads the configured certificate and its key.
pub(crate) fn read(plan: &Plan) -> Result<Option<Tls>, Failure> {
    load(plan).map_err(|unusable| Failure::Failed(format!("`[status]`: {}", escape(unusable.cause()))))
}

/// Like [`read`], for an agent that can run without its server.
pub(crate) fn load(plan: &Plan) -> Result<Option<Tls>, Unusable> {
    let Some((certificate, key)) = plan.status_tls() else { return Ok(None) };
    match Tls::from_files(certificate, key) {
        Ok(tls) => Ok(Some(tls)),
        Err(error) => {
            Err(Unusable::Certificate { certificate: certificate.into(), key: key.into(), cause: chain(&error) })
        }
    }
}

/// Fails if the certificate has expired.
pub(crate) fn check_expiry(tls: Option<&Tls>) -> Result<(), Failure> {
    match tls.and_then(Tls::expires_at).filter(|end| *end < SystemClock::new().now()) {
        Some(end) => Err(Failure::Failed(format!("`[status]`: `tls_certificate` expired on {end}; renew it"))),
        None => Ok(()),
    }
}
