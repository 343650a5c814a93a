//! Reads single values from a database that tidegate does not own.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join3;
use tidegate_base::Secret;
use tidegate_store::{StoreError, StoreErrorKind};
use tokio::sync::Semaphore;
use tokio_postgres::config::TargetSessionAttrs;

use crate::connection::{Servers, Session};
use crate::error::{Failure, column};

/// The classes of SQL errors that are due to the state of the server, and not to the query.
const SERVER_FAULTS: [&str; 7] = ["08", "40", "53", "55", "57", "58", "XX"];
const CONNECTIONS: usize = 4;
/// The server ends a slow query before the client gives up.
const BEGIN: &str = "BEGIN READ ONLY; SET LOCAL statement_timeout = 2000";
const TIMEOUT: Duration = Duration::from_secs(3);

/// Runs queries in read-only transactions, on up to four connections. It creates no tables, and accepts a standby.
pub struct ValueReader {
    servers: Servers,
    idle: Mutex<Vec<Session>>,
    permits: Semaphore,
}

impl ValueReader {
    /// Parses a URL like [`Database::from_secret`](crate::Database::from_secret).
    ///
    /// # Errors
    /// If the URL or one of its files is invalid.
    pub fn new(url: Secret) -> Result<Self, StoreError> {
        Ok(Self { servers: Servers::new(url)?, idle: Mutex::default(), permits: Semaphore::new(CONNECTIONS) })
    }

    /// Returns the first column of a `SELECT` as text, cut to 100 characters; `None` for NULL.
    ///
    /// # Errors
    /// If the query fails, takes more than 2 s, or does not return exactly one row.
    pub async fn read(&self, query: &str) -> Result<Option<String>, StoreError> {
        let no_row = || StoreError::new(StoreErrorKind::Invalid, "the query returns no row");
        self.run(query, StoreErrorKind::Invalid).await?.pop().ok_or_else(no_row)
    }

    /// Like [`read`](Self::read), but accepts an empty result, and does not count a timeout as a rejection.
    ///
    /// # Errors
    /// If the query fails, takes more than 2 s, or returns more than one row.
    #[doc(hidden)]
    pub async fn read_rows(&self, query: &str) -> Result<Vec<Option<String>>, StoreError> {
        self.run(query, StoreErrorKind::Io).await
    }

    /// `of_fault`: the kind of error for a query that fails because of the server.
    async fn run(&self, query: &str, of_fault: StoreErrorKind) -> Result<Vec<Option<String>>, StoreError> {
        let _permit = self.permits.acquire().await;
        let reused = self.idle().pop().filter(|session| !session.client.is_closed());
        let session = match reused {
            Some(session) => session,
            None => self.servers.connect_to(TargetSessionAttrs::Any).await?,
        };
        let query = query.trim().trim_end_matches(';');
        let statement = format!("SELECT left(tidegate::text, 100) FROM ({query}\n) AS result (tidegate) LIMIT 2");
        let client = &session.client;
        let requests = async {
            let query = client.query_typed(&statement, &[]);
            let (begun, rows, ended) =
                join3(client.batch_execute(BEGIN), query, client.batch_execute("ROLLBACK")).await;
            begun.and(ended).map(|()| rows)
        };
        let rows = Failure::limit(TIMEOUT, requests).await.map_err(|failure| failure.explain(&session.server))?;
        self.idle().push(session);
        let rows = rows.map_err(|error| match error.as_db_error() {
            Some(refusal) if !SERVER_FAULTS.iter().any(|class| refusal.code().code().starts_with(class)) => {
                StoreError::new(StoreErrorKind::Invalid, refusal.message().to_owned())
            }
            Some(fault) => StoreError::new(of_fault, fault.message().to_owned()),
            None => StoreError::new(of_fault, error.to_string()),
        })?;
        if rows.len() > 1 {
            return Err(StoreError::new(StoreErrorKind::Invalid, "the query returns more than one row"));
        }
        rows.iter().map(|row| column(row, 0)).collect()
    }

    /// Returns whether an error is due to the credentials, the rights or the query, and not to an outage.
    #[doc(hidden)]
    pub fn is_rejection(error: &StoreError) -> bool {
        matches!(error.kind(), StoreErrorKind::Invalid | StoreErrorKind::Denied)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Session>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for ValueReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ValueReader").field(&self.servers).finish()
    }
}
