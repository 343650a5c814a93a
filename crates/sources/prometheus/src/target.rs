//! Validates the URLs of targets and names their nodes.

use std::collections::{HashMap, HashSet};

use http::Uri;
use tidegate_base::setting::SettingError;
use tidegate_event::{Labels, Resource};
use tidegate_http::{has_invalid_port, is_loopback};

use crate::PrometheusSettings;
use crate::settings::invalid;

const DEFAULT_PATH: &str = "/metrics";
const EXAMPLE: &str = "\"http://10.0.0.5:9100/metrics\"";

#[derive(Clone)]
pub(crate) struct Target {
    /// Never shown, because its query may hold a secret.
    pub(crate) url: String,
    pub(crate) resource: Resource,
}

struct Endpoint {
    url: String,
    /// `host:port`.
    address: String,
    path: String,
    query: Option<String>,
}

/// Returns the targets in the order of the settings.
pub(crate) fn parse_all(settings: &PrometheusSettings) -> Result<Vec<Target>, SettingError> {
    if settings.targets.is_empty() {
        return Err(invalid("targets", format!("`targets` is empty; add a URL such as {EXAMPLE}")));
    }
    let refuse = |index: usize, problem: &str| invalid("targets", format!("target {} {problem}", index + 1));
    let needs_tls = settings.authentication.is_some() && !settings.allow_http;
    let (mut endpoints, mut counts) = (Vec::new(), HashMap::<String, usize>::new());
    for (index, text) in settings.targets.iter().enumerate() {
        let endpoint = Endpoint::parse(text.trim(), needs_tls).map_err(|problem| refuse(index, &problem))?;
        *counts.entry(endpoint.address.clone()).or_default() += 1;
        endpoints.push(endpoint);
    }
    let cluster = Resource::new().with_cluster(&*settings.cluster);
    let (mut targets, mut nodes) = (Vec::new(), HashSet::new());
    for (index, endpoint) in endpoints.into_iter().enumerate() {
        let node = endpoint.node(counts.get(&endpoint.address) != Some(&1));
        if !nodes.insert(node.clone()) {
            return Err(refuse(index, &format!("repeats {node}; list each target once")));
        }
        targets.push(Target { url: endpoint.url, resource: cluster.clone().with_node(node) });
    }
    Ok(targets)
}

impl Endpoint {
    fn parse(text: &str, needs_tls: bool) -> Result<Self, String> {
        let not_url = || format!("is not an HTTP or HTTPS URL; it must look like {EXAMPLE}");
        let uri: Uri = text.parse().map_err(|_| not_url())?;
        let (scheme, default_port) = match uri.scheme_str() {
            Some("http") => ("http", 80),
            Some("https") => ("https", 443),
            _ => return Err(not_url()),
        };
        let authority = uri.authority().filter(|authority| !authority.host().is_empty()).ok_or_else(not_url)?;
        if authority.as_str().contains('@') {
            return Err("has a user or password in its URL; move them to `credentials`".to_owned());
        }
        if has_invalid_port(authority) {
            return Err("has an invalid port; it must be 1 to 65535, or absent".to_owned());
        }
        let host = authority.host().to_ascii_lowercase();
        if needs_tls && scheme == "http" && !is_loopback(&host) {
            return Err(format!(
                "would send the credentials to {host} over plain HTTP; use https, or set `allow_http`"
            ));
        }
        // `Uri` has the path `/` for a URL without one.
        let has_path =
            text.get(scheme.len() + "://".len() + authority.as_str().len()..).is_some_and(|rest| rest.starts_with('/'));
        let path = if has_path { uri.path() } else { DEFAULT_PATH };
        let query = uri.query().map(|query| format!("?{query}"));
        Ok(Self {
            url: format!("{scheme}://{authority}{path}{}", query.as_deref().unwrap_or_default()),
            address: format!("{host}:{}", authority.port_u16().unwrap_or(default_port)),
            path: path.to_owned(),
            query,
        })
    }

    /// Returns the name of the node. `is_shared`: another target has the same address.
    fn node(&self, is_shared: bool) -> String {
        let Self { address, path, .. } = self;
        match &self.query {
            Some(query) if is_shared => {
                let hash = Labels::from_iter([("query", &**query)]).fingerprint();
                format!("{address}{path}~{}", hash.get(8..).unwrap_or_default())
            }
            None if is_shared && path != DEFAULT_PATH => format!("{address}{path}"),
            _ => address.clone(),
        }
    }
}
