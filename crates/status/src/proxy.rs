//! The address at which browsers reach the server through a reverse proxy.

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, Uri};
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use url::Url;

/// The longest sub-path. Each link of a page repeats it.
const MAX_ROOT: usize = 256;

/// The parts of the configured URL of the status page.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExternalUrl {
    /// The scheme, host and port, as browsers send them in `origin`.
    pub(crate) origin: Option<String>,
    /// The path without a final slash.
    root: String,
}

impl ExternalUrl {
    pub(crate) fn parse(url: &str) -> Self {
        let Some(url) = Url::parse(url).ok().filter(Url::has_host) else {
            tracing::warn!("the external URL of the status page is invalid; the page ignores it");
            return Self::default();
        };
        let root = valid_root(url.path()).unwrap_or_else(|| {
            tracing::warn!(path = url.path(), "the status page cannot use the path of its external URL in links");
            ""
        });
        Self { origin: Some(url.origin().ascii_serialization()), root: root.to_owned() }
    }

    /// Returns the sub-path for the links in a response, without a final slash.
    pub(crate) fn root<'a>(&'a self, headers: &'a HeaderMap) -> &'a str {
        forwarded_root(headers).unwrap_or(&self.root)
    }
}

fn forwarded_root(headers: &HeaderMap) -> Option<&str> {
    valid_root(headers.get("x-forwarded-prefix")?.to_str().ok()?)
}

/// Returns `path` without its final slash, if it is safe in a link, a redirect and a cookie.
fn valid_root(path: &str) -> Option<&str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~%:@+=".contains(&byte);
    let is_name = |segment: &str| !matches!(segment, "" | "." | "..") && segment.bytes().all(is_plain);
    let root = path.trim_end_matches('/');
    let is_valid = path.starts_with('/') && root.len() <= MAX_ROOT && root.split('/').skip(1).all(is_name);
    is_valid.then_some(root)
}

/// Also serves the routes below the sub-path, for proxies that do not remove it.
///
/// Any client can send `x-forwarded-prefix`, and could use it to reach paths that a proxy blocks. So only `with_login`, the
/// routes that a token protects, is served below the path in that header.
pub(crate) fn with_sub_path(all: Router, with_login: Option<Router>, external_url: ExternalUrl) -> Router {
    let routes = all.clone();
    all.fallback(async move |mut request: Request| {
        let configured = without_root(request.uri(), &external_url.root);
        let forwarded = forwarded_root(request.headers()).and_then(|root| without_root(request.uri(), root));
        let (routes, uri) = match (configured, forwarded, with_login) {
            (Some(uri), ..) => (routes, uri),
            (None, Some(uri), Some(with_login)) => (with_login, uri),
            _ => (routes, request.uri().clone()),
        };
        *request.uri_mut() = uri;
        TowerToHyperService::new(routes).call(request).await
    })
}

/// Removes `root` from the start of the path; `None` if the path is not below it.
fn without_root(uri: &Uri, root: &str) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(root).filter(|_| !root.is_empty())?;
    match rest.chars().next() {
        Some('/') => rest.parse().ok(),
        Some('?') | None => format!("/{rest}").parse().ok(),
        Some(_) => None,
    }
}
