//! The address at which browsers reach the server through a reverse proxy.

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, Uri};
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use url::Url;

use crate::serve::Routes;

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

    /// Returns the sub-path for the links in a response, without a final slash. `nested`: the path given to axum's `nest`.
    pub(crate) fn root<'a>(&'a self, headers: &'a HeaderMap, nested: Option<&'a str>) -> &'a str {
        let configured = Some(&*self.root).filter(|root| !root.is_empty());
        forwarded_root(headers).or(configured).or_else(|| valid_root(nested?)).unwrap_or_default()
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

/// Also serves the page and the JSON API below the sub-path, for proxies that do not remove it.
///
/// Other routes are not served there: behind a proxy that removes the sub-path, a client could repeat it to reach paths that the
/// proxy blocks. Any client can send `x-forwarded-prefix`, so that header counts only if a token protects the page.
pub(crate) fn with_sub_path(routes: Routes, external_url: ExternalUrl) -> Router {
    let Routes { all, pages, has_token } = routes;
    all.clone().fallback(async move |mut request: Request| {
        let forwarded = forwarded_root(request.headers()).filter(|_| has_token);
        let below = without_root(request.uri(), &external_url.root).or_else(|| without_root(request.uri(), forwarded?));
        let (routes, uri) = pages.zip(below).unwrap_or_else(|| (all, request.uri().clone()));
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
