use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tidegate_base::{Clock, Secret, SystemClock};

/// Saves a heartbeat, or a failure with its text. Returns whether it is durable.
pub(crate) type Report = Arc<dyn Fn(Option<String>) -> BoxFuture<'static, bool> + Send + Sync>;

/// Saves the batch of a node agent, whose token may be that of one cluster. Returns whether the batch is durable.
type Submit = Arc<dyn Fn(Vec<u8>, Option<String>) -> BoxFuture<'static, Result<bool, BatchError>> + Send + Sync>;

/// The settings for the batches of node agents.
#[derive(Clone)]
pub(crate) struct NodeAgents {
    pub(crate) token: Secret,
    /// Whether `submit` can limit a batch to one cluster.
    pub(crate) has_cluster_tokens: bool,
    pub(crate) submit: Submit,
}

/// The reason why the batch of a node agent is refused.
#[derive(Debug)]
#[doc(hidden)]
pub enum BatchError {
    /// The body is invalid, so a retry cannot succeed.
    Invalid(String),
    /// The token belongs to another cluster.
    OtherCluster(String),
    /// The batch is not durable, so the node must keep it. It should send its later lines meanwhile, for the detectors.
    Unsaved,
}

/// Settings of the notifications API, for [`Status::with_notifications`](crate::Status::with_notifications).
#[derive(Clone)]
pub struct Notifications {
    pub(crate) token: Option<Secret>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) heartbeats: BTreeMap<String, Report>,
    pub(crate) node_agents: Option<NodeAgents>,
}

impl Notifications {
    /// Creates the default settings: no token, so only requests from this machine are accepted.
    pub fn new() -> Self {
        Self { token: None, clock: Arc::new(SystemClock::new()), heartbeats: BTreeMap::new(), node_agents: None }
    }

    /// Sets the bearer token. Every request then needs it, from this machine too.
    ///
    /// The secret is read for each request, so a new token is valid immediately, and an empty file accepts none. To accept notifications from other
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
        let verdict = |result: Result<bool, String>| {
            result.map_err(BatchError::Invalid)?.then_some(true).ok_or(BatchError::Unsaved)
        };
        let submit: Submit = Arc::new(move |body, _| Box::pin(submit(body).map(verdict)));
        self.node_agents = Some(NodeAgents { token, has_cluster_tokens: false, submit });
        self
    }

    /// Like [`with_node_agents`](Self::with_node_agents), and also accepts the [token of a cluster](crate::node_token).
    /// `submit` then receives that cluster.
    #[doc(hidden)]
    pub fn with_node_agents_of_clusters<F>(
        mut self,
        token: Secret,
        submit: impl Fn(Vec<u8>, Option<String>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<bool, BatchError>> + Send + 'static,
    {
        let submit: Submit = Arc::new(move |body, cluster| Box::pin(submit(body, cluster)));
        self.node_agents = Some(NodeAgents { token, has_cluster_tokens: true, submit });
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
