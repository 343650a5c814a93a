//! Authorizes the requests that post data, and limits how many are in progress.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::extract::ConnectInfo;
use axum::http::StatusCode;
use axum::http::header::RETRY_AFTER;
use axum::http::request::Parts;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::{body, check_content_type, quoted};
use crate::access::{self, Forwarded, Token, node_token};
use crate::connections;
use crate::log_limit::LogLimit;
use crate::response::Refusal;

/// The maximum number of concurrent requests: with bodies of 1 MiB each, 64 MiB in memory.
const MAX_REQUESTS: usize = 64;
/// How many of them can have a larger body, or one of unknown size. Parsed alerts need many times the size of their body.
const MAX_LARGE_REQUESTS: usize = 2;
/// How long a further large request waits. Prometheus waits for 10 s.
const LARGE_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) struct Gate {
    token: Token,
    warnings: LogLimit,
    permits: Arc<Semaphore>,
    large_permits: Arc<Semaphore>,
}

/// Counts a request as in progress until it is dropped.
pub(crate) struct Permit {
    _request: OwnedSemaphorePermit,
    _large: Option<OwnedSemaphorePermit>,
}

impl Gate {
    pub(crate) fn new(token: Token) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_REQUESTS));
        let large_permits = Arc::new(Semaphore::new(MAX_LARGE_REQUESTS));
        Self { token, warnings: LogLimit::default(), permits, large_permits }
    }

    /// Checks the credentials of a request. A refusal is logged, because the sender may lose alerts unnoticed.
    pub(crate) async fn authorize(&self, head: &Parts) -> Result<(), Refusal> {
        let token = self.token.reveal().await?;
        access::authorize(self.token.area, token.as_deref(), head).inspect_err(|refusal| self.warn(head, refusal))
    }

    /// Returns the cluster whose token a node has sent; `None` for any other token.
    pub(crate) async fn cluster(&self, head: &Parts) -> Result<Option<String>, Refusal> {
        Ok(self.token.reveal().await?.and_then(|token| node_token::cluster_of(&head.headers, &token)))
    }

    pub(crate) fn warn(&self, head: &Parts, refusal: &Refusal) {
        if !self.warnings.allows() {
            return;
        }
        let peer = head.extensions.get::<ConnectInfo<SocketAddr>>();
        tracing::warn!(
            peer = peer.map(|peer| tracing::field::display(peer.ip().to_canonical())),
            peer_is_standby = head.extensions.get::<Forwarded>().map(|_| true),
            path = %quoted(head.uri.path()),
            reason = refusal.reasons.join("; "),
            "refused a request for its credentials; this is logged at most once a minute"
        );
    }

    /// Reads the JSON body of an authorized request. The request counts as in progress until the permit is dropped.
    pub(crate) async fn read(&self, head: &Parts, body: Body, max_mib: usize) -> Result<(Vec<u8>, Permit), Refusal> {
        connections::keep(head);
        check_content_type(&head.headers)?;
        self.read_body(body, max_mib).await
    }

    /// Reads the body of an authorized request.
    pub(crate) async fn read_body(&self, body: Body, max_mib: usize) -> Result<(Vec<u8>, Permit), Refusal> {
        let is_small = |bytes| bytes <= (body::MAX_MIB as u64) << 20;
        let is_large = max_mib > body::MAX_MIB && !body.size_hint().upper().is_some_and(is_small);
        let permit = self.permit(is_large).await?;
        Ok((body::read_up_to(body, max_mib).await?, permit))
    }

    pub(crate) async fn permit(&self, is_large: bool) -> Result<Permit, Refusal> {
        let busy = |requests: String| {
            let reason = format!("{requests} are in progress, the maximum; try again later");
            Refusal::new(StatusCode::TOO_MANY_REQUESTS, reason).with_header(RETRY_AFTER, "1")
        };
        let request = Arc::clone(&self.permits).try_acquire_owned();
        let request = request.map_err(|_| busy(format!("{MAX_REQUESTS} requests")))?;
        let mut large = None;
        if is_large {
            let permit = timeout(LARGE_TIMEOUT, Arc::clone(&self.large_permits).acquire_owned()).await;
            // The semaphore is never closed.
            large = permit.map_err(|_| busy(format!("{MAX_LARGE_REQUESTS} large requests")))?.ok();
        }
        Ok(Permit { _request: request, _large: large })
    }
}
