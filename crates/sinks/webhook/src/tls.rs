//! The files with a private authority and a client certificate.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_http::tls::{self, Identity, Tls};
use zeroize::Zeroizing;

/// The largest file of certificates, in bytes. The bundle of an operating system has about 200 KiB.
const MAX_BYTES: u64 = 1024 * 1024;

#[derive(Debug, Clone, Default)]
pub(crate) struct TlsFiles {
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) client_certificate: Option<PathBuf>,
    pub(crate) client_key: Option<PathBuf>,
}

impl TlsFiles {
    /// Reads the files. Returns `None` if none is set.
    pub(crate) fn read(&self) -> Result<Option<Tls>, SettingError> {
        let mut authorities = Vec::new();
        let mut without_identity = None;
        if let Some(path) = &self.ca_file {
            authorities = read(path).map_err(invalid("ca_file", path))?;
            // Checked without the client certificate, so that an error names the right file.
            without_identity = Some(tls::configure(&authorities, None).map_err(invalid("ca_file", path))?);
        }
        let incomplete = |key, other| {
            Err(SettingError::new(SettingErrorKind::Invalid, key, format!("`{key}` needs `{other}`; set both")))
        };
        match (&self.client_certificate, &self.client_key) {
            (None, None) => Ok(without_identity),
            (Some(_), None) => incomplete("client_certificate", "client_key"),
            (None, Some(_)) => incomplete("client_key", "client_certificate"),
            (Some(certificate), Some(key)) => {
                let certificates = read(certificate).map_err(invalid("client_certificate", certificate))?;
                let key = read(key).map(Zeroizing::new).map_err(invalid("client_key", key))?;
                let identity = Identity { certificates: &certificates, key: &key };
                let tls = tls::configure(&authorities, Some(identity));
                tls.map(Some).map_err(invalid("client_certificate", certificate))
            }
        }
    }
}

fn invalid<E: Error + Send + Sync + 'static>(key: &'static str, path: &Path) -> impl FnOnce(E) -> SettingError {
    move |error| {
        let message = format!("cannot use `{key}` {}", path.display());
        SettingError::new(SettingErrorKind::Invalid, key, message).with_source(error)
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    // Checked before opening: a named pipe would block until another process writes to it.
    let metadata = fs::metadata(path)?;
    match metadata.len() {
        _ if !metadata.is_file() => Err(io::Error::other("it is not a regular file")),
        0 => Err(io::Error::other("it is empty")),
        1..=MAX_BYTES => fs::read(path),
        _ => Err(io::Error::other("it is larger than 1 MiB")),
    }
}
