//! Reads the state of the router for the status page and the JSON API.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use chrono::{DateTime, Utc};
use tidegate_base::Clock;
use tidegate_event::{EpisodeId, IssueEvent, Name, Resource};
use tidegate_router::routing::{Catalog, Overview};
use tidegate_router::{
    AlertStatus, Handle, Holds, Integration, Mute, OpenDeliveries, PendingIssue, Recipients, Records, RouterError,
    RouterErrorKind, RuleStatus, Snapshot, is_group,
};
use tokio::sync::{Mutex, OnceCell, Semaphore, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

use crate::access::logins::Logins;
use crate::access::visitor::Visitor;
use crate::access::{self, Role};
use crate::manual::Manual;
use crate::page::refused::Drafts;
use crate::proxy::ExternalUrl;
use crate::response::Refusal;
use crate::status_page::Reload;
use crate::{Peers, StatusPage, connections};

/// How long a snapshot is used. Several browsers must not slow down the router.
const FRESH: Duration = Duration::from_secs(1);
/// The time limit for a response of the router or the store.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for details that a page can do without.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);
/// How many requests read the records at the same time. Each can need 100 MB if there are many dead letters.
const MAX_READS: usize = 2;

pub(crate) struct Monitor {
    pub(crate) handle: Handle,
    pub(crate) peers: Option<Peers>,
    pub(crate) issue_kinds: Vec<String>,
    catalog: Option<Arc<Catalog>>,
    pub(crate) reload: Option<Reload>,
    pub(crate) manual: Option<Manual>,
    pub(crate) banner: Option<&'static str>,
    pub(crate) logins: Logins,
    pub(crate) external_url: ExternalUrl,
    pub(crate) drafts: Drafts,
    clock: Arc<dyn Clock>,
    snapshot: Mutex<Option<Arc<Cached>>>,
    reads: Arc<Semaphore>,
    /// One test at a time.
    pub(crate) test: Arc<Semaphore>,
}

/// The delivery states of the open issues, by integration.
pub(crate) type Deliveries = BTreeMap<Name, OpenDeliveries>;

/// The values of the rules and checks, by name.
pub(crate) type Rules = BTreeMap<Name, RuleStatus>;

/// The open issues with their deliveries. It needs no store, and is cheap to clone.
#[derive(Clone)]
pub(crate) struct Current {
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) deliveries: Arc<Deliveries>,
    pub(crate) integrations: Arc<[Integration]>,
    now: DateTime<Utc>,
    holds: Arc<OnceLock<Holds>>,
}

impl Current {
    /// Returns the holds. The first call reads all issues.
    pub(crate) fn holds(&self) -> &Holds {
        self.holds.get_or_init(|| self.snapshot.holds(self.now))
    }

    pub(crate) fn recipients(&self) -> Recipients<'_> {
        Recipients::new(&self.integrations, self.holds()).with_open(&self.snapshot.issues, &self.deliveries)
    }

    /// Returns the last event of an open issue or group.
    pub(crate) fn find(&self, episode: EpisodeId) -> Option<&IssueEvent> {
        self.snapshot.issues.iter().find(|issue| issue.episode == episode)
    }
}

/// A snapshot, and the values that all requests share while it is fresh.
pub(crate) struct Cached {
    at: Instant,
    pub(crate) snapshot: Arc<Snapshot>,
    /// The hash by which `/api/v1/changes` detects a change.
    pub(crate) hash: OnceLock<u64>,
    deliveries: OnceCell<Arc<Deliveries>>,
    rules: OnceCell<Arc<Rules>>,
}

impl Monitor {
    pub(crate) fn new(handle: Handle, page: StatusPage, peers: Option<Peers>) -> Self {
        Self {
            handle,
            peers,
            logins: Logins::new(&page),
            issue_kinds: page.issue_kinds,
            catalog: page.catalog,
            reload: page.reload,
            manual: page.manual.map(Manual::new),
            banner: page.banner,
            external_url: page.external_url,
            drafts: Drafts::default(),
            clock: page.clock,
            snapshot: Mutex::default(),
            reads: Arc::new(Semaphore::new(MAX_READS)),
            test: Arc::new(Semaphore::new(1)),
        }
    }

    pub(crate) fn now(&self) -> DateTime<Utc> {
        self.clock.system_time()
    }

    /// Checks the token or session of a request, or without a token that its client is trusted. Rejects changes by
    /// pages of other websites, and with the read-only token.
    pub(crate) async fn authorize(&self, head: &Parts) -> Result<Visitor, Refusal> {
        let is_change = !head.method.is_safe();
        if is_change {
            self.check_origin(&head.headers)?;
        }
        let visitor = self.logins.visitor(head, self.now()).await?;
        if is_change && visitor.role == Role::Reader {
            let reason = "this token is read-only; changes need `token` of `[status]`";
            return Err(Refusal::new(StatusCode::FORBIDDEN, reason));
        }
        connections::keep(head);
        Ok(visitor)
    }

    /// Rejects a request by a page of another website.
    pub(crate) fn check_origin(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        access::check_origin(headers, self.external_url.origin.as_deref())
    }

    pub(crate) fn has_token(&self) -> bool {
        self.logins.is_required()
    }

    /// Returns the state of the router, at most a second old.
    pub(crate) async fn snapshot(&self) -> Result<Arc<Snapshot>, Refusal> {
        Ok(Arc::clone(&self.cached().await?.snapshot))
    }

    /// Returns a snapshot, and the delivery states of its issues, which are never older.
    pub(crate) async fn current(&self) -> Result<Current, Refusal> {
        let cached = self.cached().await?;
        let read = async || self.handle.deliveries().await.map(Arc::new);
        let deliveries = Arc::clone(in_time(cached.deliveries.get_or_try_init(read)).await?);
        self.current_with(Arc::clone(&cached.snapshot), deliveries).await
    }

    /// Like [`current`](Self::current), but only the delivery states of this episode are certain to be included.
    pub(crate) async fn current_for(&self, episode: EpisodeId) -> Result<Current, Refusal> {
        let snapshot = self.snapshot().await?;
        let issue = snapshot.issues.iter().find(|issue| issue.episode == episode && !is_group(&issue.key));
        let Some(issue) = issue else { return self.current().await };
        // Whether it will escalate depends on the other issues of its incident.
        let may_be_covered = |deliveries: &Deliveries| {
            tidegate_event::internal::Kind::of(&issue.key).is_some_and(|kind| kind.incident.is_some())
                && deliveries.values().any(|one| one.get(episode).escalates_at.is_some())
        };
        match in_time(self.handle.deliveries_of(issue.key.clone())).await?.filter(|own| !may_be_covered(own)) {
            Some(deliveries) => self.current_with(snapshot, Arc::new(deliveries)).await,
            None => self.current().await,
        }
    }

    async fn current_with(&self, snapshot: Arc<Snapshot>, deliveries: Arc<Deliveries>) -> Result<Current, Refusal> {
        let integrations = self.integrations().await?.into();
        Ok(Current { snapshot, deliveries, integrations, now: self.now(), holds: Arc::default() })
    }

    /// Returns a snapshot, and the values of the rules, which are never older.
    pub(crate) async fn snapshot_with_rules(&self) -> Result<(Arc<Snapshot>, Arc<Rules>), Refusal> {
        let cached = self.cached().await?;
        let read = async || self.handle.rules().await.map(Arc::new);
        let rules = in_time(cached.rules.get_or_try_init(read)).await?;
        Ok((Arc::clone(&cached.snapshot), Arc::clone(rules)))
    }

    pub(crate) async fn cached(&self) -> Result<Arc<Cached>, Refusal> {
        let read = async {
            let mut last = self.snapshot.lock().await;
            if let Some(cached) = last.as_ref().filter(|cached| cached.at.elapsed() < FRESH) {
                return Ok(Arc::clone(cached));
            }
            let snapshot = Arc::new(self.handle.snapshot().await?);
            let cached = Cached {
                at: Instant::now(),
                snapshot,
                hash: OnceLock::new(),
                deliveries: OnceCell::new(),
                rules: OnceCell::new(),
            };
            Ok(Arc::clone(last.insert(Arc::new(cached))))
        };
        in_time(read).await
    }

    /// Makes the next page show a change of the router.
    pub(crate) async fn forget_snapshot(&self) {
        *self.snapshot.lock().await = None;
    }

    pub(crate) async fn mute(&self, mute: Mute) -> Result<(), Refusal> {
        change(self.handle.mute(mute)).await?;
        self.forget_snapshot().await;
        Ok(())
    }

    pub(crate) async fn unmute(&self, id: &Name, author: &str) -> Result<(), Refusal> {
        change(self.handle.unmute_as(Name::clone(id), author)).await?;
        self.forget_snapshot().await;
        Ok(())
    }

    /// Waits until an acknowledgement, its end, or the close of a stale issue is saved.
    pub(crate) async fn acknowledge(&self, call: impl Future<Output = Result<(), RouterError>>) -> Result<(), Refusal> {
        let result = timeout(TIMEOUT, call).await.map_err(|_| unconfirmed())?;
        self.forget_snapshot().await;
        result.map_err(|error| match error.kind() {
            RouterErrorKind::NotFound => Refusal::new(StatusCode::NOT_FOUND, error.to_string()),
            RouterErrorKind::NotStale => Refusal::new(StatusCode::CONFLICT, error.to_string()),
            RouterErrorKind::InvalidAcknowledgement => Refusal::new(StatusCode::BAD_REQUEST, error.to_string()),
            _ => unavailable(&error),
        })
    }

    pub(crate) async fn pending_issues(&self, cluster: Option<Name>) -> Result<Vec<(Name, PendingIssue)>, Refusal> {
        in_time(self.handle.pending_issues(Resource { cluster, ..Resource::new() })).await
    }

    /// Returns the recipients of the built-in alerts; `None` without a catalog, or if the router does not respond.
    pub(crate) async fn routing(&self) -> Option<Overview> {
        let table = in_time(self.handle.routing_table(self.catalog.clone()?)).await.ok()?;
        // With many clusters, this would delay the alerts.
        tokio::task::spawn_blocking(move || table.overview(false)).await.ok()
    }

    pub(crate) async fn closed_issues(&self) -> Result<Vec<Arc<IssueEvent>>, Refusal> {
        in_time(self.handle.closed_issues()).await
    }

    pub(crate) async fn alerts(&self) -> Result<Vec<AlertStatus>, Refusal> {
        in_time(self.handle.alerts()).await
    }

    /// Delivers the dead letters whose retry was requested.
    pub(crate) async fn redeliver(&self, integration: &Name) -> Result<(), Refusal> {
        in_time(self.handle.redeliver(Name::clone(integration))).await.map_err(|mut refusal| {
            refusal.reasons.push("the retry is saved, and begins at the latest with the next start".to_owned());
            refusal
        })
    }

    pub(crate) async fn integrations(&self) -> Result<Vec<Integration>, Refusal> {
        in_time(self.handle.integrations()).await
    }

    /// Reads the stored records. There may be many, so this happens in a blocking thread.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl AsyncFnOnce(Records) -> Result<T, RouterError> + Send + 'static,
    ) -> Result<T, Refusal> {
        self.with_records(read).await.map_err(|_| late())?
    }

    /// Like [`read`](Self::read), for details that a page can do without. It does not wait for a database that is down.
    pub(crate) async fn read_details<T: Send + 'static>(
        &self,
        read: impl AsyncFnOnce(Records) -> Result<T, RouterError> + Send + 'static,
    ) -> Result<T, Refusal> {
        if let Some(why) = self.snapshot().await?.store_failing.as_ref().filter(|_| self.peers.is_some()) {
            return Err(Refusal::temporary(format!("a store fails: {why}")));
        }
        timeout(DETAILS_TIMEOUT, self.read(read))
            .await
            .map_err(|_| Refusal::temporary("the store is slow".to_owned()))?
    }

    /// Changes the stored records.
    pub(crate) async fn write<T: Send + 'static>(
        &self,
        write: impl AsyncFnOnce(Records) -> Result<T, RouterError> + Send + 'static,
    ) -> Result<T, Refusal> {
        self.with_records(write).await.map_err(|_| unconfirmed())?
    }

    async fn with_records<T: Send + 'static>(
        &self,
        call: impl AsyncFnOnce(Records) -> Result<T, RouterError> + Send + 'static,
    ) -> Result<Result<T, Refusal>, Elapsed> {
        let (sender, mut receiver) = oneshot::channel();
        let job: RecordsJob = Box::new(move |records| Box::pin(async move { drop(sender.send(call(records).await)) }));
        let ended = timeout(TIMEOUT, self.run_blocking(job)).await?;
        Ok(ended.and_then(|()| {
            let result = receiver.try_recv().map_err(|error| unavailable(&error))?;
            result.map_err(|error| unavailable(&error))
        }))
    }

    async fn run_blocking(&self, job: RecordsJob) -> Result<(), Refusal> {
        let records = self.handle.records().map_err(|error| unavailable(&error))?;
        // The semaphore is never closed.
        let permit = Arc::clone(&self.reads).acquire_owned().await;
        let runtime = tokio::runtime::Handle::current();
        let run = move || {
            let _permit = permit; // also if the client disconnects
            runtime.block_on(job(records));
        };
        spawn_blocking(run).await.map_err(|error| unavailable(&error))
    }
}

/// A job that accesses the stored records. It is a trait object, because Tokio's task code is compiled again for each closure.
type RecordsJob = Box<dyn FnOnce(Records) -> Pin<Box<dyn Future<Output = ()>>> + Send>;

/// Waits for a change of the mutes.
async fn change(response: impl Future<Output = Result<(), RouterError>>) -> Result<(), Refusal> {
    let result = timeout(TIMEOUT, response).await.map_err(|_| unconfirmed())?;
    result.map_err(|error| {
        tracing::warn!(error = &error as &dyn std::error::Error, "a change of the mutes was refused");
        match error.kind() {
            RouterErrorKind::Full => Refusal::new(StatusCode::CONFLICT, error.to_string()),
            RouterErrorKind::InvalidMute => Refusal::new(StatusCode::BAD_REQUEST, error.to_string()),
            _ => unavailable(&error),
        }
    })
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

fn unconfirmed() -> Refusal {
    let seconds = TIMEOUT.as_secs();
    Refusal::temporary(format!("the change was not confirmed within {seconds} s, and may still take effect"))
}
