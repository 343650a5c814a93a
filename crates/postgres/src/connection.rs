//! Connections that find the writable server and replace themselves after an error.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::{BoxFuture, join3};
use tidegate_base::Secret;
use tidegate_base::renewal::LastGood;
use tidegate_store::{StoreError, StoreErrorKind};
use tokio::sync::Mutex;
use tokio::task::AbortHandle;
use tokio_postgres::config::TargetSessionAttrs;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Error, Row};

use crate::error::Failure;
use crate::settings::Settings;
use crate::{Database, schema};

/// The start of each statement in a transaction. [`END_DEAD_SESSIONS`] ends no session without it.
pub(crate) const LABEL: &str = "/* tidegate */";

/// Ends the sessions of tidegate that have waited for their client for 2 s, and have locked rows or block another session.
///
/// No time limit of PostgreSQL before version 17 covers a request that has arrived in part. A client that is only slow
/// repeats its request.
const END_DEAD_SESSIONS: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE datname = current_database() AND pg_has_role(usesysid, 'USAGE') AND starts_with(query, $1)
      AND xact_start IS NOT NULL AND wait_event IN ('ClientRead', 'ClientWrite') AND state_change < now() - interval '2 s'
      AND (backend_xid IS NOT NULL OR pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted))";

pub(crate) type Parameters<'a> = [(&'a (dyn ToSql + Sync), Type)];

/// The servers of a URL.
pub(crate) struct Servers {
    url: Secret,
    settings: LastGood<Arc<Settings>>,
    /// The server to try first. It moves on before each attempt, so cancelled calls reach every server too.
    first: AtomicUsize,
}

impl Servers {
    pub(crate) fn new(url: Secret) -> Result<Self, StoreError> {
        let settings = LastGood::new(Arc::new(Settings::read(&url)?));
        Ok(Self { url, settings, first: AtomicUsize::new(0) })
    }

    /// Connects to the first server that accepts writes. The error lists the failure of each server.
    pub(crate) async fn connect(&self) -> Result<Session, StoreError> {
        self.connect_to(TargetSessionAttrs::ReadWrite).await
    }

    /// Returns a boxed future. Otherwise each crate that awaits it would compile the PostgreSQL client again.
    #[inline(never)]
    pub(crate) fn connect_to(&self, target: TargetSessionAttrs) -> BoxFuture<'_, Result<Session, StoreError>> {
        Box::pin(self.try_each_server(target))
    }

    async fn try_each_server(&self, target: TargetSessionAttrs) -> Result<Session, StoreError> {
        let settings = self.settings.update(self.settings.get().renew(&self.url).map(Arc::new));
        let first = self.first.load(Ordering::Relaxed);
        let mut errors = Vec::new();
        for (index, server) in settings.list.iter().enumerate().cycle().skip(first).take(settings.list.len()) {
            self.first.store(index + 1, Ordering::Relaxed);
            let mut config = server.config.clone();
            config.target_session_attrs(target);
            match Failure::limit(server.connect_limit, config.connect(settings.tls.clone())).await {
                Ok((client, connection)) => {
                    self.first.store(index, Ordering::Relaxed);
                    let task = tokio::spawn(connection).abort_handle();
                    return Ok(Session { client, server: server.name.clone(), task });
                }
                Err(failure @ Failure::Timeout(_)) => {
                    let advice = "if logins are slow, raise `connect_timeout` in the URL";
                    let context = format!("{}; {advice}", failure.explain(&server.name).context());
                    errors.push(StoreError::new(StoreErrorKind::Io, context));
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
        self.settings.get().fmt(f)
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
    /// Runs an unnamed statement in its own transaction, in one round trip.
    pub(crate) async fn query(
        &self,
        statement: &str,
        parameters: &Parameters<'_>,
        limit: Duration,
    ) -> Result<Vec<Row>, Failure> {
        let statement = format!("{LABEL} {statement}");
        // Each request is sent when it is first polled, so they arrive in this order. `try_join3` would skip the commit if the
        // statement's error arrives first, and leave the session in an aborted transaction.
        let requests = async {
            let (began, rows, committed) =
                join3(self.begin(limit), self.client.query_typed(&statement, parameters), self.commit()).await;
            began.and(rows).and_then(|rows| committed.map(|()| rows))
        };
        Failure::limit(limit, requests).await
    }

    /// Runs statements without parameters as one request, and so one transaction.
    pub(crate) async fn batch(&self, statements: &str, limit: Duration) -> Result<(), Failure> {
        let statements = format!("{}; {statements}", limit_lock_waits(limit));
        Failure::limit(limit, self.client.batch_execute(&statements)).await
    }

    pub(crate) async fn begin(&self, limit: Duration) -> Result<(), Error> {
        self.client.batch_execute(&format!("{LABEL} BEGIN; {}", limit_lock_waits(limit))).await
    }

    pub(crate) async fn commit(&self) -> Result<(), Error> {
        self.client.query_typed(&format!("{LABEL} COMMIT"), &[]).await.map(drop)
    }

    /// Frees the locks of clients that died during a request.
    pub(crate) async fn end_dead_sessions(&self, limit: Duration) -> Result<(), Failure> {
        match self.query(END_DEAD_SESSIONS, &[(&LABEL, Type::TEXT)], limit).await {
            // A user without the privilege can do everything else.
            Err(failure) if failure.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE) => Ok(()),
            result => result.map(drop),
        }
    }
}

/// Returns the statement that limits each wait for a lock. The setting ends with the transaction, as `PgBouncer` requires.
///
/// A server does not notice a closed socket while it waits, so each retry would occupy another connection.
fn limit_lock_waits(limit: Duration) -> String {
    format!("SET LOCAL lock_timeout = {}", limit.as_millis().clamp(1, i32::MAX.unsigned_abs().into()))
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
        let mut may_have_applied = false;
        if let Some(session) = idle.take().filter(|session| !session.client.is_closed()) {
            match request(session.clone()).await {
                Ok(value) => {
                    *idle = Some(session);
                    return Ok(value);
                }
                Err(failure) if failure.is_stale_session() => may_have_applied = failure.may_have_applied(),
                Err(failure) => return Err(failure.explain_request(&session.server)),
            }
        }
        let repeated = async {
            let session = Arc::new(self.open().await?);
            let value = request(session.clone()).await.map_err(|failure| failure.explain_request(&session.server))?;
            *idle = Some(session);
            Ok(value)
        };
        repeated.await.map_err(|error: StoreError| if may_have_applied { error.with_unknown_result() } else { error })
    }

    async fn open(&self) -> Result<Session, StoreError> {
        let session = self.database.servers.connect().await?;
        let timeout = self.database.timeout;
        // A dead session may be the reason why the last request failed.
        session.end_dead_sessions(timeout).await.map_err(|failure| failure.explain(&session.server))?;
        schema::prepare(&session, timeout).await?;
        Ok(session)
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("database", &self.database).finish()
    }
}
