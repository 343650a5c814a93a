//! The connection settings, from a URL and the files that it names.

use std::fmt;

use tidegate_base::Secret;
use tidegate_base::error::describe;
use tidegate_store::{StoreError, StoreErrorKind};

use crate::tls::Connector;
use crate::url::{self, Server, invalid};

pub(crate) struct Settings {
    pub(crate) list: Vec<Server>,
    pub(crate) tls: Connector,
}

impl Settings {
    pub(crate) fn read(url: &Secret) -> Result<Self, StoreError> {
        let url = url.reveal().map_err(|error| StoreError::new(StoreErrorKind::Invalid, describe(&error)))?;
        let (list, files) = url::parse(&url)?;
        let tls = if list.iter().any(Server::uses_tls) { Connector::new(&files)? } else { Connector::default() };
        Ok(Self { list, tls })
    }

    /// Reads the settings again.
    pub(crate) fn renew(&self, url: &Secret) -> Result<Self, StoreError> {
        let renewed = Self::read(url)?;
        // The lease and the loaded state are valid only in the first database.
        if renewed.to_string() != self.to_string() {
            return Err(invalid("now names other hosts or another database, which needs a restart"));
        }
        if self.has_password() && !renewed.has_password() {
            return Err(invalid("and its password file no longer have a password"));
        }
        Ok(renewed)
    }

    fn has_password(&self) -> bool {
        self.list.iter().all(|server| server.config.get_password().is_some_and(|password| !password.is_empty()))
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.list.iter().map(|server| server.name.as_str()).collect();
        let database = self.list.first().and_then(|server| server.config.get_dbname());
        write!(f, "{}/{}", names.join(","), database.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use std::fs::write;

    use super::*;

    #[test]
    fn an_empty_ca_file_is_refused() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let url = format!("postgres://u:one@localhost/d?sslmode=require&sslrootcert={}", file.path().display());
        let error = Settings::read(&Secret::literal(url)).err().expect("an empty file");
        assert!(error.to_string().contains("names an empty `sslrootcert`; save the CA certificate"), "{error}");
    }

    #[test]
    fn renewal_changes_the_password_but_not_the_database() {
        let directory = tempfile::tempdir().expect("a directory");
        let [url_file, passfile] = ["url", "passwords"].map(|name| directory.path().join(name));
        write(&url_file, "postgres://u:one@localhost/d").expect("written");
        let url = Secret::from_file(&url_file);
        let first = Settings::read(&url).expect("valid");
        let with_passfile = format!("postgres://u@localhost/d?passfile={}", passfile.display());
        let with_ca = format!("postgres://u:one@localhost/d?sslmode=require&sslrootcert={}", passfile.display());
        for (text, passwords, expected) in [
            ("postgres://u:two@localhost/d", "", Some("two")),
            ("postgres://u:two@localhost/other", "", None),
            ("postgres://u:two@local", "", None),
            (&with_passfile, "*:*:*:*:three", Some("three")),
            (&with_passfile, "*:*:", None),
            (&with_ca, "", None),
        ] {
            write(&url_file, text).and(write(&passfile, passwords)).expect("written");
            let renewed = first.renew(&url).ok();
            let password = renewed.as_ref().map(|renewed| renewed.list[0].config.get_password().unwrap_or_default());
            assert_eq!(password, expected.map(str::as_bytes), "{text}");
        }
    }
}
