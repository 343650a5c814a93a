//! The entry point of the crate.

use std::sync::Arc;
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_store::StoreError;

use crate::connection::Servers;
use crate::{Shard, schema};

/// A PostgreSQL database with any number of shards. It connects at the first use.
#[derive(Debug, Clone)]
pub struct Database {
    pub(crate) servers: Arc<Servers>,
    pub(crate) timeout: Duration,
}

impl Database {
    /// Parses `postgres://user:password@host:port,host:port/database?name=value` and reads the files that it names.
    ///
    /// libpq's form `host=db user=tidegate` works too. The default user is `PGUSER`, or that of the process.
    ///
    /// Of several hosts, the one that accepts writes is used. Connections use TLS with a verified certificate, except on loopback and Unix sockets.
    ///
    /// | parameter | meaning |
    /// |---|---|
    /// | `sslmode=require`, `verify-full` | TLS on loopback too; both verify the certificate and its name |
    /// | `sslmode=verify-ca` | the same, but a certificate from an authority in `sslrootcert` can have any name |
    /// | `sslmode=disable` | no TLS |
    /// | `sslrootcert` | a PEM file with authorities that are trusted in addition to the machine's |
    /// | `sslcert`, `sslkey` | PEM files with a client certificate and its key |
    /// | `host=/run/postgresql` | the folder of a Unix socket |
    /// | `hostaddr` | the IP address of each host, instead of a DNS query |
    /// | `connect_timeout` | the seconds for each host to complete the login; at least 2, which is the default |
    /// | `passfile` | the password file, if neither the URL nor `PGPASSWORD` has a password. Default: `PGPASSFILE`, or `~/.pgpass` |
    ///
    /// libpq's other parameters work too, or have no effect. One that requires a missing feature, such as `sslcrl`, is an error.
    ///
    /// # Errors
    /// [`Invalid`](tidegate_store::StoreErrorKind::Invalid) if the URL or one of its files is invalid.
    pub fn new(url: &str) -> Result<Self, StoreError> {
        Self::from_secret(Secret::literal(url))
    }

    /// Like [`new`](Self::new), with a URL that another program may renew.
    ///
    /// Each new connection reads the URL and its files again. If they have become invalid, or name other hosts or another
    /// database, the last valid settings stay in use.
    ///
    /// # Errors
    /// As for [`new`](Self::new), and if the secret cannot be read.
    pub fn from_secret(url: Secret) -> Result<Self, StoreError> {
        Ok(Self { servers: Arc::new(Servers::new(url)?), timeout: Duration::from_secs(5) })
    }

    /// Sets the time limit for loads and saves. Default: 5 s.
    ///
    /// It applies to each record of a load. A save gets one more second for each MiB and 1,000 changes. The calls for the
    /// lease have 30 % of its duration instead, and at least 3 s.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout.min(Duration::from_hours(24));
        self
    }

    /// Returns the shard `name`. The first takeover creates it.
    pub fn shard(&self, name: impl Into<String>) -> Shard {
        Shard::new(self.clone(), name.into())
    }

    /// Checks that an agent could use the database, without changing it.
    ///
    /// # Errors
    /// If no server accepts the connection and writes, the user lacks a privilege, or the tables have a newer format.
    pub async fn check(&self) -> Result<(), StoreError> {
        let session = self.servers.connect().await?;
        schema::check(&session, self.timeout).await
    }
}

/// Shows the hosts and the name of the database, without credentials.
impl std::fmt::Display for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.servers.fmt(f)
    }
}
