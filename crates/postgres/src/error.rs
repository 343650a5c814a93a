//! Errors that name the server, the cause and the next step.

use std::error::Error as _;
use std::time::Duration;

use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
use tidegate_http::tls::CertificateHints;
use tidegate_store::StoreErrorKind::{Damaged, Denied, Full, Io};
use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::types::FromSql;
use tokio_postgres::{Error, Row};

const READ_ONLY: &str = "the server is read-only; use the primary, or list all servers in the URL";

/// On a machine without CA certificates, the error is an unknown CA, which `sslrootcert` also fixes.
const HINTS: CertificateHints =
    CertificateHints { ca_setting: Some("`sslrootcert` in the URL"), host_setting: "the URL", has_authorities: true };

/// A failed request.
pub(crate) enum Failure {
    Timeout(Duration),
    Postgres(Error),
    Store(StoreError),
}

impl Failure {
    /// Runs `request` with a time limit.
    pub(crate) async fn limit<T>(limit: Duration, request: impl Future<Output = Result<T, Error>>) -> Result<T, Self> {
        tokio::time::timeout(limit, request).await.map_err(|_| Self::Timeout(limit))?.map_err(Self::Postgres)
    }

    pub(crate) fn code(&self) -> Option<&SqlState> {
        match self {
            Self::Postgres(error) => error.code(),
            Self::Timeout(_) | Self::Store(_) => None,
        }
    }

    /// Returns whether a new session may succeed at once.
    pub(crate) fn is_stale_session(&self) -> bool {
        let Self::Postgres(error) = self else { return false };
        error
            .as_db_error()
            .is_none_or(|error| error.severity() == "FATAL" || *error.code() == SqlState::READ_ONLY_SQL_TRANSACTION)
    }

    /// Returns whether the server may have committed the request. It has not if it has only refused a statement.
    pub(crate) fn may_have_applied(&self) -> bool {
        match self {
            Self::Timeout(_) => true,
            Self::Postgres(error) => error.as_db_error().is_none_or(|error| error.severity() != "ERROR"),
            Self::Store(_) => false,
        }
    }

    /// Like [`explain`](Self::explain), for a request that was sent.
    pub(crate) fn explain_request(self, server: &str) -> StoreError {
        if self.may_have_applied() { self.explain(server).with_unknown_result() } else { self.explain(server) }
    }

    pub(crate) fn explain(self, server: &str) -> StoreError {
        let (kind, text) = match self {
            Self::Store(error) => return error,
            Self::Timeout(limit) => (Io, format!("no response within {:.1} s", limit.as_secs_f64())),
            Self::Postgres(error) => error.as_db_error().map_or_else(|| explain_client(&error), explain_server),
        };
        StoreError::new(kind, format!("PostgreSQL at {server}: {text}"))
    }
}

/// Explains an error that the server has sent. `PgBouncer` uses one code for all of its errors.
fn explain_server(error: &DbError) -> (StoreErrorKind, String) {
    let message = error.message();
    let (kind, advice) = match error.code().code() {
        "25006" => return (Io, READ_ONLY.to_owned()),
        "28P01" => (Denied, "; check the user and the password in the URL"),
        "08P01" if message.contains("authentication failed") => {
            (Denied, "; check the user and the password in the URL")
        }
        "28000" => (Denied, "; check the user and `sslmode` in the URL, and the server's pg_hba.conf"),
        "3D000" => (Denied, "; create it with CREATE DATABASE, or correct its name in the URL"),
        "08P01" if message.contains("no such database") => (Denied, "; check its name in the URL and in PgBouncer"),
        "42501" => (Denied, "; grant the user SELECT, INSERT, UPDATE and DELETE on the tables tidegate_*"),
        "53100" => (Full, "; free space on the server"),
        "XX001" | "XX002" => (Damaged, "; restore the database from a backup"),
        _ => (Io, ""),
    };
    (kind, format!("{message}{advice}"))
}

/// Explains an error of the network or the client library, which has no public error kinds.
fn explain_client(error: &Error) -> (StoreErrorKind, String) {
    match tidegate_http::tls::failure(error) {
        Some(rustls::Error::InvalidCertificate(cause)) => {
            let alternative = if matches!(cause, NotValidForName | NotValidForNameContext { .. }) {
                "; to accept any name from the CA in `sslrootcert`, set `sslmode=verify-ca`"
            } else {
                ""
            };
            return (Denied, format!("its certificate is not trusted: it {}{alternative}", HINTS.explain(cause)));
        }
        Some(cause) => return (Io, format!("TLS failed: {cause}")),
        None => {}
    }
    let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
    match cause.as_str() {
        "database does not allow writes" => (Io, READ_ONLY.to_owned()),
        "password missing" => (
            Denied,
            "a password is required; write postgres://user:password@host/database, or add a line to the password file"
                .to_owned(),
        ),
        "server does not support TLS" => {
            (Denied, "the server does not offer TLS; enable it, or add `sslmode=disable` to the URL".to_owned())
        }
        _ => (Io, format!("{cause}; check that the server is running and reachable")),
    }
}

/// Reads a column without a panic, even if the tables were altered.
pub(crate) fn column<'a, T: FromSql<'a>>(row: &'a Row, index: usize) -> Result<T, StoreError> {
    let context = "a table tidegate_* has an unexpected value";
    row.try_get(index).map_err(|error| StoreError::new(Damaged, context).with_source(error))
}
