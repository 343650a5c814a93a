use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use tidegate_base::{Clock, Secret, SystemClock};

/// Saves a heartbeat, or a failure with its text. Returns whether it is durable.
pub(crate) type Report = Arc<dyn Fn(Option<String>) -> BoxFuture<'static, bool> + Send + Sync>;

/// Saves the batch of a node agent. Returns whether it is durable, or why it is invalid.
pub(crate) type Submit = Arc<dyn Fn(Vec<u8>) -> BoxFuture<'static, Result<bool, String>> + Send + Sync>;

/// Settings of the notifications API, for [`Status::with_notifications`](crate::Status::with_notifications).
#[derive(Clone)]
pub struct Notifications {
    pub(crate) token: Option<Secret>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) heartbeats: BTreeMap<String, Report>,
    pub(crate) node_agents: Option<(Secret, Submit)>,
}

impl Notifications {
    /// Creates the default settings: no token, so only requests from this machine are accepted.
    pub fn new() -> Self {
        Self { token: None, clock: Arc::new(SystemClock::new()), heartbeats: BTreeMap::new(), node_agents: None }
    }

    /// Sets the bearer token. Every request then needs it, from this machine too.
    ///
    /// The secret is read for each request, so a new token is valid immediately. To accept notifications from other
    /// machines, use [TLS](crate::Status::with_tls) or a reverse proxy with TLS.
    pub fn with_token(mut self, token: Secret) -> Self {
        self.token = Some(token);
        self
    }

    /// Accepts `POST /v1/heartbeats/NAME` and `POST /v1/heartbeats/NAME/fail`, with the same token.
    ///
    /// `report` receives `None` for a success, and the body for a failure. It returns whether the report is durable.
    pub fn with_heartbeat<F>(
        mut self,
        name: impl Into<String>,
        report: impl Fn(Option<String>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = bool> + Send + 'static,
    {
        self.heartbeats.insert(name.into(), Arc::new(move |failure| Box::pin(report(failure))));
        self
    }

    /// Accepts the batches of node agents as `POST /v1/forward`, with their own bearer token.
    ///
    /// `submit` receives the body, of at most 8 MiB. It returns whether the batch is durable, or why it is invalid.
    pub fn with_node_agents<F>(mut self, token: Secret, submit: impl Fn(Vec<u8>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<bool, String>> + Send + 'static,
    {
        self.node_agents = Some((token, Arc::new(move |body| Box::pin(submit(body)))));
        self
    }

    /// Sets the clock for notifications without a time, and for rejecting times in the future. Default: the system
    /// clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }
}

impl Default for Notifications {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Notifications {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notifications").field("token", &self.token).finish_non_exhaustive()
    }
}
