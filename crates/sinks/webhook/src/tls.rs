//! The files with a private CA and a client certificate.

use std::path::PathBuf;

use tidegate_base::setting::SettingError;
use tidegate_http::tls::{self, Tls};

#[derive(Debug, Clone, Default)]
pub(crate) struct TlsFiles {
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) client_certificate: Option<PathBuf>,
    pub(crate) client_key: Option<PathBuf>,
}

impl TlsFiles {
    pub(crate) fn read(&self) -> Result<Tls, SettingError> {
        tls::from_files(self.ca_file.as_deref(), self.client_certificate.as_deref(), self.client_key.as_deref())
    }
}
