use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use axum::http::HeaderName;
use futures::future::BoxFuture;
use tidegate_base::{Clock, Secret, SystemClock};
use tidegate_router::routing::Catalog;

use crate::IntegrationStore;
use crate::proxy::ExternalUrl;

/// A function that reloads the configuration.
pub(crate) type Reload = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// Settings of the status page and the JSON API, for [`Status::with_page`](crate::Status::with_page).
#[derive(Clone)]
pub struct StatusPage {
    pub(crate) token: Option<Secret>,
    pub(crate) read_token: Option<Secret>,
    pub(crate) users: Vec<(String, Secret)>,
    pub(crate) user_header: Option<HeaderName>,
    pub(crate) external_url: ExternalUrl,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) integrations: Option<Arc<dyn IntegrationStore>>,
    pub(crate) issue_kinds: Vec<String>,
    pub(crate) catalog: Option<Arc<Catalog>>,
    pub(crate) reload: Option<Reload>,
    pub(crate) manual: Option<PathBuf>,
    pub(crate) banner: Option<&'static str>,
}

impl StatusPage {
    /// Creates the default settings: no token, so only root and the program's own user have access, from this machine.
    pub fn new() -> Self {
        Self {
            token: None,
            read_token: None,
            users: Vec::new(),
            user_header: None,
            external_url: ExternalUrl::default(),
            clock: Arc::new(SystemClock::new()),
            integrations: None,
            issue_kinds: Vec::new(),
            catalog: None,
            reload: None,
            manual: None,
            banner: None,
        }
    }

    /// Sets the token. Browsers then show a login form, and API clients send it as bearer token, from this machine too.
    ///
    /// The secret is read for each request, so a new token is valid immediately, and ends all sessions. To accept
    /// requests from other machines, use [TLS](crate::Status::with_tls) or a reverse proxy with TLS.
    pub fn with_token(mut self, token: Secret) -> Self {
        self.token = Some(token);
        self
    }

    /// Sets a second token, which can read everything and change nothing. Default: none.
    ///
    /// Browsers can log in with it only if [the first token](Self::with_token) or a [user](Self::with_user) is set too.
    pub fn with_read_token(mut self, token: Secret) -> Self {
        self.read_token = Some(token);
        self
    }

    /// Adds a person with a token of their own. It has the rights of [the shared one](Self::with_token), and `name` is the author
    /// of its changes.
    pub fn with_user(mut self, name: impl Into<String>, token: Secret) -> Self {
        self.users.push((name.into(), token));
        self
    }

    /// Sets the header in which an authenticating proxy sends the name of the author. Default: none.
    ///
    /// It counts only in requests with [the shared token](Self::with_token). An invalid name is logged and ignored.
    pub fn with_user_header(mut self, name: &str) -> Self {
        self.user_header = name.parse().ok();
        if self.user_header.is_none() {
            tracing::warn!(name, "the name of the header with the user is invalid; the status page ignores it");
        }
        self
    }

    /// Sets the URL at which browsers reach the page through a reverse proxy. Default: none.
    ///
    /// Links, redirects and the session cookie use its path, unless a request has the header `x-forwarded-prefix`.
    /// [`Bound::serve`](crate::Bound::serve) accepts requests with and without this path. An invalid URL is logged and
    /// ignored.
    pub fn with_external_url(mut self, url: &str) -> Self {
        self.external_url = ExternalUrl::parse(url);
        self
    }

    /// Serves the manual's site from `directory` at `/docs`, and links the guide to it. Default: not served.
    ///
    /// All files in the directory are public. The first request reads them into memory.
    pub fn with_manual(mut self, directory: impl Into<PathBuf>) -> Self {
        self.manual = Some(directory.into());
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

    /// Sets a sentence for the top of each page, such as the note that the cluster is simulated.
    #[doc(hidden)]
    pub fn with_banner(mut self, text: &'static str) -> Self {
        self.banner = Some(text);
        self
    }

    /// Sets the issues that can open, so that the integrations page shows their recipients.
    #[doc(hidden)]
    pub fn with_catalog(mut self, catalog: Arc<Catalog>) -> Self {
        self.catalog = Some(catalog);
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
