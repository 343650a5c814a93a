//! The TLS certificate of the HTTP server.

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Plan;
use tidegate::sinks::console::escape;
use tidegate::status::Tls;

use crate::failure::{Failure, chain};

/// Reads the configured certificate and its key.
pub(crate) fn read(plan: &Plan) -> Result<Option<Tls>, Failure> {
    let tls = plan.status_tls().map(|(certificate, key)| Tls::from_files(certificate, key));
    tls.transpose().map_err(|error| Failure::Failed(format!("`[status]`: {}", escape(&chain(&error)))))
}

/// Fails if the certificate has expired.
pub(crate) fn check_expiry(tls: Option<&Tls>) -> Result<(), Failure> {
    match tls.and_then(Tls::expires_at).filter(|end| *end < SystemClock::new().now()) {
        Some(end) => Err(Failure::Failed(format!("`[status]`: `tls_certificate` expired on {end}; renew it"))),
        None => Ok(()),
    }
}
