//! Reads the state of the router for the status page and the JSON API.

use std::sync::Arc;
use std::time::Duration;

use axum::http::request::Parts;
use chrono::{DateTime, Utc};
use tidegate_base::{Clock, Revealed, Secret};
use tidegate_event::{Name, Signal};
use tidegate_router::{AlertStatus, Handle, Integration, Mute, Records, RouterError, Snapshot};
use tokio::sync::{Mutex, Semaphore};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

use crate::StatusPage;
use crate::access::{self, Area, session};
use crate::response::Refusal;

/// How long a snapshot is used. Several browsers must not slow down the router.
const FRESH: Duration = Duration::from_secs(1);
/// The time limit for a response of the router or the store.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How many requests read the records at the same time. Each can need 100 MB if there are many dead letters.
const MAX_READS: usize = 2;
/// How many requests read the token at the same time.
const MAX_LOGINS: usize = 16;

pub(crate) struct Monitor {
    pub(crate) handle: Handle,
    pub(crate) issue_kinds: Vec<String>,
    token: Option<Secret>,
    clock: Arc<dyn Clock>,
    snapshot: Mutex<Option<(Instant, Arc<Snapshot>)>>,
    reads: Arc<Semaphore>,
    logins: Arc<Semaphore>,
    /// One test at a time.
    pub(crate) test: Arc<Semaphore>,
}

impl Monitor {
    pub(crate) fn new(handle: Handle, page: StatusPage) -> Self {
        Self {
            handle,
            issue_kinds: page.issue_kinds,
            token: page.token,
            clock: page.clock,
            snapshot: Mutex::default(),
            reads: Arc::new(Semaphore::new(MAX_READS)),
            logins: Arc::new(Semaphore::new(MAX_LOGINS)),
            test: Arc::new(Semaphore::new(1)),
        }
    }

    pub(crate) fn now(&self) -> DateTime<Utc> {
        self.clock.now()
    }

    /// Checks the token or session of a request, or without a token that it comes from this machine. Rejects changes by
    /// pages of other websites.
    pub(crate) async fn authorize(&self, head: &Parts) -> Result<(), Refusal> {
        if !head.method.is_safe() {
            access::check_origin(&head.headers)?;
        }
        let token = self.token().await?;
        match token.as_deref() {
            Some(token) if session::is_valid(token, self.now(), &head.headers) => Ok(()),
            token => access::authorize(Area::Page, token, head),
        }
    }

    pub(crate) fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// Returns the configured token.
    pub(crate) async fn token(&self) -> Result<Option<Revealed>, Refusal> {
        let Some(token) = self.token.clone() else { return Ok(None) };
        // The semaphore is never closed.
        let permit = Arc::clone(&self.logins).acquire_owned().await.map_err(|error| unavailable(&error))?;
        Ok(Some(access::reveal(Area::Page, token, permit).await?.0))
    }

    /// Returns the state of the router, at most a second old.
    pub(crate) async fn snapshot(&self) -> Result<Arc<Snapshot>, Refusal> {
        let read = async {
            let mut last = self.snapshot.lock().await;
            if let Some((_, snapshot)) = last.as_ref().filter(|(at, _)| at.elapsed() < FRESH) {
                return Ok(Arc::clone(snapshot));
            }
            let snapshot = Arc::new(self.handle.snapshot().await?);
            *last = Some((Instant::now(), Arc::clone(&snapshot)));
            Ok(snapshot)
        };
        in_time(read).await
    }

    /// Makes the next page show a change of the router.
    pub(crate) async fn forget_snapshot(&self) {
        *self.snapshot.lock().await = None;
    }

    pub(crate) async fn mute(&self, mute: Mute) -> Result<(), Refusal> {
        in_time(self.handle.mute(mute)).await?;
        self.forget_snapshot().await;
        Ok(())
    }

    pub(crate) async fn unmute(&self, id: &Name) -> Result<(), Refusal> {
        in_time(self.handle.unmute(Name::clone(id))).await?;
        self.forget_snapshot().await;
        Ok(())
    }

    /// Waits until all earlier changes are durable.
    pub(crate) async fn saved(&self) -> Result<(), Refusal> {
        in_time(self.handle.publish(Vec::<Signal>::new())).await
    }

    pub(crate) async fn alerts(&self) -> Result<Vec<AlertStatus>, Refusal> {
        in_time(self.handle.alerts()).await
    }

    /// Delivers the dead letters whose retry was requested.
    pub(crate) async fn redeliver(&self, integration: &Name) -> Result<(), Refusal> {
        in_time(self.handle.redeliver(Name::clone(integration))).await
    }

    pub(crate) async fn integrations(&self) -> Result<Vec<Integration>, Refusal> {
        in_time(self.handle.integrations()).await
    }

    /// Reads the stored records. There may be many, so this happens in a blocking thread.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl AsyncFnOnce(Records) -> Result<T, RouterError> + Send + 'static,
    ) -> Result<T, Refusal> {
        let records = self.handle.records().map_err(|error| unavailable(&error))?;
        let work = async {
            // The semaphore is never closed.
            let permit = Arc::clone(&self.reads).acquire_owned().await;
            let runtime = tokio::runtime::Handle::current();
            let read = move || {
                let _permit = permit; // also if the client disconnects
                runtime.block_on(read(records))
            };
            spawn_blocking(read).await
        };
        match timeout(TIMEOUT, work).await {
            Ok(Ok(result)) => result.map_err(|error| unavailable(&error)),
            Ok(Err(error)) => Err(unavailable(&error)),
            Err(_) => Err(late()),
        }
    }
}

async fn in_time<T>(response: impl Future<Output = Result<T, RouterError>>) -> Result<T, Refusal> {
    match timeout(TIMEOUT, response).await {
        Ok(result) => result.map_err(|error| unavailable(&error)),
        Err(_) => Err(late()),
    }
}

pub(crate) fn unavailable(error: &dyn std::error::Error) -> Refusal {
    Refusal::temporary(tidegate_base::error::describe(error))
}

fn late() -> Refusal {
    let reason = format!("the router does not respond within {} s; try again", TIMEOUT.as_secs());
    Refusal::temporary(reason)
}
