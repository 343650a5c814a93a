//! Connections that find the writable server and replace themselves after an error.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tidegate_store::{StoreError, StoreErrorKind};
use tokio::sync::Mutex;
use tokio::task::AbortHandle;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Row};

use crate::error::Failure;
use crate::tls::Connector;
use crate::url::{self, Server};
use crate::{Database, schema};

/// The time for one server, from the DNS query to the check that it accepts writes.
const CONNECT_LIMIT: Duration = Duration::from_secs(2);

/// A placeholder for a condition that is always true, and limits the statement's waits for locks to its time limit.
///
/// A server does not notice a closed socket while it waits, so each retry would occupy another connection. Every statement that
/// locks rows needs it before its first lock. The setting ends with the transaction, as `PgBouncer` requires.
const LIMIT_LOCK_WAITS: &str = "{limit_lock_waits}";

pub(crate) type Parameters<'a> = [(&'a (dyn ToSql + Sync), Type)];

/// The servers of a URL.
pub(crate) struct Servers {
    list: Vec<Server>,
    tls: Connector,
    /// The server to try first. It moves on before each attempt, so cancelled calls reach every server too.
    first: AtomicUsize,
}

impl Servers {
    pub(crate) fn new(url: &str) -> Result<Self, StoreError> {
        let (list, files) = url::parse(url)?;
        let tls = if list.iter().any(Server::uses_tls) { Connector::new(&files)? } else { Connector::default() };
        Ok(Self { list, tls, first: AtomicUsize::new(0) })
    }

    /// Connects to the first server that accepts writes. The error lists the failure of each server.
    pub(crate) async fn connect(&self) -> Result<Session, StoreError> {
        let first = self.first.load(Ordering::Relaxed);
        let mut errors = Vec::new();
        for (index, server) in self.list.iter().enumerate().cycle().skip(first).take(self.list.len()) {
            self.first.store(index + 1, Ordering::Relaxed);
            match Failure::limit(CONNECT_LIMIT, server.config.connect(self.tls.clone())).await {
                Ok((client, connection)) => {
                    self.first.store(index, Ordering::Relaxed);
                    let task = tokio::spawn(connection).abort_handle();
                    return Ok(Session { client, server: server.name.clone(), task });
                }
                Err(failure) => errors.push(failure.explain(&server.name)),
            }
        }
        let mut kinds = errors.iter().map(StoreError::kind);
        let kind = kinds.find(|kind| *kind != StoreErrorKind::Io).unwrap_or(StoreErrorKind::Io);
        // The same outage gives the same message, whichever server was first.
        let mut messages: Vec<_> = errors.iter().map(StoreError::context).collect();
        messages.sort_unstable();
        Err(StoreError::new(kind, messages.join(". ")))
    }
}

impl fmt::Display for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.list.iter().map(|server| server.name.as_str()).collect();
        let database = self.list.first().and_then(|server| server.config.get_dbname());
        write!(f, "{}/{}", names.join(","), database.unwrap_or_default())
    }
}

impl fmt::Debug for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An open connection. Dropping it closes the socket, even if a request is running.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) server: String,
    task: AbortHandle,
}

impl Session {
    /// Runs an unnamed statement, in one round trip. Replaces [`LIMIT_LOCK_WAITS`] in it.
    pub(crate) async fn query(
        &self,
        statement: &str,
        parameters: &Parameters<'_>,
        limit: Duration,
    ) -> Result<Vec<Row>, Failure> {
        let condition =
            format!("(SELECT set_config('lock_timeout', '{}', true)) IS NOT NULL", limit.as_millis().max(1));
        let statement = statement.replace(LIMIT_LOCK_WAITS, &condition);
        Failure::limit(limit, self.client.query_typed(&statement, parameters)).await
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// One session at a time, opened when needed.
pub(crate) struct Connection {
    pub(crate) database: Database,
    /// Empty during a request, so a failed or cancelled request closes its session.
    idle: Mutex<Option<Arc<Session>>>,
}

impl Connection {
    pub(crate) fn new(database: Database) -> Self {
        Self { database, idle: Mutex::new(None) }
    }

    /// Runs a statement that is safe to repeat.
    pub(crate) async fn query(
        &self,
        statement: &str,
        parameters: &Parameters<'_>,
        limit: Duration,
    ) -> Result<Vec<Row>, StoreError> {
        self.run(|session| async move { session.query(statement, parameters, limit).await }).await
    }

    /// Runs `request`. Repeats it on a new session if the old one was closed, or its server no longer accepts writes.
    pub(crate) async fn run<T, F>(&self, request: impl Fn(Arc<Session>) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let mut idle = self.idle.lock().await;
        if let Some(session) = idle.take() {
            match request(session.clone()).await {
                Ok(value) => {
                    *idle = Some(session);
                    return Ok(value);
                }
                Err(failure) if failure.is_stale_session() => {}
                Err(failure) => return Err(failure.explain(&session.server)),
            }
        }
        let session = Arc::new(self.database.servers.connect().await?);
        schema::prepare(&session, self.database.timeout).await?;
        let value = request(session.clone()).await.map_err(|failure| failure.explain(&session.server))?;
        *idle = Some(session);
        Ok(value)
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("database", &self.database).finish()
    }
}
