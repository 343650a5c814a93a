//! Validates the URLs of targets and names their nodes.

use std::collections::{HashMap, HashSet};

use http::Uri;
use tidegate_base::setting::SettingError;
use tidegate_event::{Labels, Resource};
use tidegate_http::{has_invalid_port, is_loopback};
use url::form_urlencoded;

use crate::PrometheusSettings;
use crate::settings::invalid;

const DEFAULT_PATH: &str = "/metrics";
const EXAMPLE: &str = "\"http://10.0.0.5:9100/metrics\"";
/// The labels that tidegate sets on issues.
const OWN_LABELS: [&str; 6] = ["alertname", "severity", "cluster", "instance", "part", "origin"];
/// The longest name of a node, in bytes.
const NAME_LIMIT: usize = 255;

#[derive(Clone)]
pub(crate) struct Target {
    /// Never shown, because its query may hold a secret.
    pub(crate) url: String,
    pub(crate) resource: Resource,
    pub(crate) labels: Labels,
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
    for (index, (endpoint, text)) in endpoints.into_iter().zip(&settings.targets).enumerate() {
        let name = settings.target_names.get(text).cloned();
        let labels = settings.target_labels.get(text).cloned().unwrap_or_default();
        check_keys(name.as_deref(), &labels).map_err(|problem| refuse(index, &problem))?;
        let node = name.unwrap_or_else(|| endpoint.node(counts.get(&endpoint.address) != Some(&1)));
        if !nodes.insert(node.clone()) {
            return Err(refuse(index, &format!("repeats {node}; list each target once, with its own name")));
        }
        targets.push(Target { url: endpoint.url, resource: cluster.clone().with_node(node), labels });
    }
    Ok(targets)
}

fn check_keys(name: Option<&str>, labels: &Labels) -> Result<(), String> {
    if name.is_some_and(|name| name.trim().is_empty() || name.len() > NAME_LIMIT || name.contains(char::is_control)) {
        return Err(format!("has an invalid `name`; it must be one line of 1 to {NAME_LIMIT} bytes"));
    }
    for (name, value) in labels.iter() {
        if OWN_LABELS.contains(&&**name) || name.starts_with("__") {
            let own = OWN_LABELS.join(", ");
            return Err(format!("has the reserved label {name:?}; choose a name other than {own} and `__…`"));
        }
        let starts_well = name.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_');
        if !starts_well || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
            return Err(format!("has the invalid label {name:?}; use letters, digits and `_`, and no digit first"));
        }
        if value.is_empty() {
            return Err(format!("has the empty label {name:?}; set a value, or remove it"));
        }
    }
    Ok(())
}

/// Returns the host and port in the parameter `target` of a query. The rest of its value may hold a secret.
fn probed_address(query: &str) -> Option<String> {
    let (_, target) = form_urlencoded::parse(query.strip_prefix('?')?.as_bytes()).find(|(name, _)| name == "target")?;
    let with_scheme = target.split_once("://").filter(|(scheme, _)| scheme.chars().all(char::is_alphanumeric));
    let rest = with_scheme.map_or(&*target, |(_, rest)| rest);
    let (authority, path) = rest.split_once(['/', '?', '#']).unwrap_or((rest, ""));
    let address = authority.rsplit('@').next()?;
    let is_address = address.chars().all(|letter| letter.is_alphanumeric() || ".-_:[]".contains(letter));
    // A password with `/`, `&` or `#` ends the authority early, and its start looks like a port.
    let is_cut = path.contains('@') || (!authority.contains('@') && query.contains('@'));
    (is_address && !is_cut && !address.is_empty()).then(|| address.to_owned())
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
        // A query can contain a secret, so the name has only its hash.
        let hash = |text: &str| Labels::from_iter([("query", text)]).fingerprint().split_off(8);
        if let Some(probed) = self.query.as_deref().and_then(probed_address) {
            // Always with the hash: other sources may probe the same host with another module or exporter.
            return format!("{probed}~{}", hash(&self.url));
        }
        match &self.query {
            Some(query) if is_shared => format!("{address}{path}~{}", hash(query)),
            None if is_shared && path != DEFAULT_PATH => format!("{address}{path}"),
            _ => address.clone(),
        }
    }
}
