use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tidegate_base::error::{describe, root_cause};
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_http::tls::{self, Identity, Tls};
use tidegate_http::{TransportError, TransportErrorKind, TransportReason};

/// The largest certificate file accepted: 1 MiB, several hundred certificates.
const FILE_LIMIT: u64 = 1 << 20;

/// The PEM files of a TLS client, named like their keys in a configuration file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TlsFiles {
    /// Authorities to trust in addition to those of the machine.
    pub ca_file: Option<PathBuf>,
    /// The client certificate. It is used only with `client_key`.
    pub client_certificate: Option<PathBuf>,
    /// The private key of the client certificate.
    pub client_key: Option<PathBuf>,
}

impl TlsFiles {
    /// Reads the files.
    ///
    /// # Errors
    /// If a file cannot be read or is invalid. The error has its key.
    pub fn load(&self) -> Result<Tls, SettingError> {
        let authorities = self.ca_file.as_deref().map(|path| read("ca_file", path)).transpose()?.unwrap_or_default();
        // Checked without the client certificate first, so that an error names the right file.
        let tls =
            tls::configure(&authorities, None).map_err(|error| invalid("ca_file", self.ca_file.as_deref(), &error))?;
        let (Some(certificate), Some(key)) = (&self.client_certificate, &self.client_key) else { return Ok(tls) };
        let certificates = read("client_certificate", certificate)?;
        let key = read("client_key", key)?;
        let identity = Identity { certificates: &certificates, key: &key };
        tls::configure(&authorities, Some(identity))
            .map_err(|error| invalid("client_certificate", Some(certificate), &error))
    }
}

/// Returns why a request with the time limit `timeout` has no response, as a clause without secrets.
pub fn describe_failure(error: &TransportError, timeout: Duration) -> String {
    match (error.kind(), error.reason()) {
        (_, Some(TransportReason::Tls | TransportReason::Http2)) => root_cause(error),
        (_, Some(TransportReason::ConnectTimeout)) => {
            "no connection in time; a firewall may drop the packets".to_owned()
        }
        (_, Some(TransportReason::NotHttp)) => "the response is not HTTP".to_owned(),
        (TransportErrorKind::Interrupted, _) => "the connection was closed before the response was complete".to_owned(),
        (TransportErrorKind::TimedOut, _) => format!("no complete response within {} s", timeout.as_secs_f64()),
        _ => root_cause(error),
    }
}

fn file_error(key: &'static str, message: String) -> SettingError {
    SettingError::new(SettingErrorKind::Invalid, key, message)
}

fn read(key: &'static str, path: &Path) -> Result<Vec<u8>, SettingError> {
    read_limited(path)
        .map_err(|error| file_error(key, format!("{key} {} cannot be read: {}", path.display(), describe(&error))))
}

fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    // Checked before opening it: opening a named pipe blocks until another process writes to it.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_LIMIT + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_LIMIT { Err(io::Error::other("larger than 1 MiB")) } else { Ok(bytes) }
}

fn invalid(key: &'static str, path: Option<&Path>, error: &TransportError) -> SettingError {
    let cause = std::error::Error::source(error).map(|cause| format!(": {cause}")).unwrap_or_default();
    let path = path.map(|path| format!(" {}", path.display())).unwrap_or_default();
    file_error(key, format!("{key}{path} is invalid: {error}{cause}"))
}
