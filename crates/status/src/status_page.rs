use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use tidegate_base::{Clock, Secret, SystemClock};

use crate::IntegrationStore;

/// A function that reloads the configuration.
pub(crate) type Reload = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// Settings of the status page and the JSON API, for [`Status::with_page`](crate::Status::with_page).
#[derive(Clone)]
pub struct StatusPage {
    pub(crate) token: Option<Secret>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) integrations: Option<Arc<dyn IntegrationStore>>,
    pub(crate) issue_kinds: Vec<String>,
    pub(crate) reload: Option<Reload>,
}

impl StatusPage {
    /// Creates the default settings: no token, so only requests from this machine are accepted.
    pub fn new() -> Self {
        Self {
            token: None,
            clock: Arc::new(SystemClock::new()),
            integrations: None,
            issue_kinds: Vec::new(),
            reload: None,
        }
    }

    /// Sets the token. Browsers then show a login form, and API clients send it as bearer token, from this machine too.
    ///
    /// The secret is read for each request, so a new token is valid immediately, and ends all sessions. The server has no
    /// TLS: to accept requests from other machines, put a reverse proxy with TLS in front of it.
    pub fn with_token(mut self, token: Secret) -> Self {
        self.token = Some(token);
        self
    }

    /// Sets the clock for the duration of issues and sessions. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Adds the integrations API of KurrentDB's managed cloud under `/integrate/v1/`, which creates, changes and deletes the
    /// integrations in `store`. Default: not served.
    pub fn with_integrations(mut self, store: impl IntegrationStore + 'static) -> Self {
        self.integrations = Some(Arc::new(store));
        self
    }

    /// Adds `POST /-/reload` to [Alertmanager's API](crate::Status::with_alerts). Default: not served.
    ///
    /// The request needs the same access as other changes, and calls `reload`. An error is returned as text, with the
    /// status 500. If the reload replaces this server, `reload` must return before the server stops.
    pub fn with_reload<F>(mut self, reload: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        self.reload = Some(Arc::new(move || Box::pin(reload())));
        self
    }

    /// Sets the kinds of issues that can be muted, to report misspelt ones. Default: none, so all are accepted.
    pub fn with_issue_kinds(mut self, kinds: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.issue_kinds = kinds.into_iter().map(Into::into).collect();
        self
    }
}

impl Default for StatusPage {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for StatusPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatusPage").field("token", &self.token).finish_non_exhaustive()
    }
}
