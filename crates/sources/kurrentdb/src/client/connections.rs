use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tidegate_base::Secret;
use tidegate_base::error::describe;
use tidegate_http::tls::{self, Identity};

use super::Client;
use crate::{KurrentDbError, KurrentDbErrorKind};

/// The largest certificate file accepted: 1 MiB, several hundred certificates.
const FILE_LIMIT: u64 = 1 << 20;

/// HTTP clients shared between the sources of several clusters. Sources with the same certificates share one client,
/// which saves some hundred kilobytes of TLS state each. Cheap to clone.
#[derive(Clone, Default)]
pub struct Connections {
    clients: Arc<Mutex<Vec<SharedClient>>>,
}

type SharedClient = (TlsSettings, Weak<Client>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TlsSettings {
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) client_certificate: Option<PathBuf>,
    pub(crate) client_key: Option<PathBuf>,
}

impl Connections {
    /// Creates an empty set of clients.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the client for `settings`. Reads the certificate files if there is none yet.
    pub(crate) fn client(&self, settings: &TlsSettings) -> Result<Arc<Client>, KurrentDbError> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|(_, client)| client.strong_count() > 0);
        let existing = clients.iter().find(|(other, _)| other == settings);
        if let Some(client) = existing.and_then(|(_, client)| client.upgrade()) {
            return Ok(client);
        }
        let client = Arc::new(settings.build_client()?);
        clients.push((settings.clone(), Arc::downgrade(&client)));
        Ok(client)
    }
}

impl TlsSettings {
    fn build_client(&self) -> Result<Client, KurrentDbError> {
        let authorities = self.ca_file.as_deref().map(|path| read("ca_file", path)).transpose()?.unwrap_or_default();
        // Checked without the client certificate first, so that an error names the right file.
        let tls =
            tls::configure(&authorities, None).map_err(|error| invalid("ca_file", self.ca_file.as_deref(), &error))?;
        let tls = match (&self.client_certificate, &self.client_key) {
            (Some(certificate), Some(key)) => {
                let certificates = read("client_certificate", certificate)?;
                let key = Secret::from_file(key.clone()).reveal();
                let key = key.map_err(|error| file_error("client_key", describe(&error)))?;
                let identity = Identity { certificates: &certificates, key: key.as_bytes() };
                tls::configure(&authorities, Some(identity))
                    .map_err(|error| invalid("client_certificate", Some(certificate), &error))?
            }
            _ => tls,
        };
        Client::new(tls).map_err(|error| file_error("ca_file", format!("cannot create an HTTP client: {error}")))
    }
}

fn file_error(key: &'static str, message: String) -> KurrentDbError {
    KurrentDbError::new(KurrentDbErrorKind::File, key, message)
}

fn read(key: &'static str, path: &Path) -> Result<Vec<u8>, KurrentDbError> {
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

fn invalid(key: &'static str, path: Option<&Path>, error: &tidegate_http::TransportError) -> KurrentDbError {
    let cause = std::error::Error::source(error).map(|cause| format!(": {cause}")).unwrap_or_default();
    let path = path.map(|path| format!(" {}", path.display())).unwrap_or_default();
    file_error(key, format!("{key}{path} is invalid: {error}{cause}"))
}

impl fmt::Debug for Connections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connections")
    }
}
