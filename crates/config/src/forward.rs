//! `type = "agents"` and `sink = "tidegate"`: the two ends of the forwarding by node agents.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use tidegate_base::parse_listen_address;
use tidegate_event::Resource;
use tidegate_forward::Agents;

use crate::{ConfiguredSource, DurationConfig, PathConfig, Refused, Registry, SecretConfig, Section};

pub(crate) const AGENTS: &str = "agents";
/// The shortest interval, as for the source `host`.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
struct AgentsKeys {
    token: SecretConfig,
    #[serde(default)]
    nodes: Vec<String>,
    #[serde(default)]
    removed: Vec<String>,
    interval: Option<DurationConfig>,
    kurrentdb_logs: Option<bool>,
    listen: Option<String>,
    tls_certificate: Option<PathConfig>,
    tls_key: Option<PathConfig>,
}

/// The address and the certificate files of the separate server for node agents.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeListener {
    pub address: SocketAddr,
    pub certificate: PathBuf,
    pub key: PathBuf,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_source(AGENTS, build).with_registration(tidegate_forward::registration())
}

fn build(section: &Section<'_>) -> Result<ConfiguredSource, Refused> {
    let keys: AgentsKeys = section.parse()?;
    let (nodes, removed) = (nodes(section, "nodes", &keys.nodes)?, nodes(section, "removed", &keys.removed)?);
    if let Some(node) = removed.iter().find(|node| nodes.contains(node)) {
        return Err(section.refuse_at("removed", format!("{node} is in `nodes` and in `removed`; keep one of them")));
    }
    let mut agents = Agents::new(section.name()).with_nodes(nodes.clone()).with_removed(removed);
    if let Some(interval) = keys.interval.map(DurationConfig::get) {
        if interval < MIN_INTERVAL {
            return Err(section.refuse_at("interval", "interval is too short; it must be at least 100ms"));
        }
        agents = agents.with_interval(interval);
    }
    let mut source = ConfiguredSource::new(agents.clone())
        .with_measured(nodes)
        .with_measure_interval(agents.interval())
        .with_kurrentdb_logs(keys.kurrentdb_logs.unwrap_or(true));
    source.has_node_agents = true;
    source.node_listener = listener(section, &keys)?;
    source.agents = Some((agents, crate::build::checked_token(section, "token", keys.token)));
    Ok(source)
}

fn listener(section: &Section<'_>, keys: &AgentsKeys) -> Result<Option<NodeListener>, Refused> {
    match (&keys.listen, crate::build::tls_files(section, keys.tls_certificate.clone(), keys.tls_key.clone())?) {
        (None, None) => Ok(None),
        (Some(address), Some((certificate, key))) => match parse_listen_address(address) {
            Ok(address) => Ok(Some(NodeListener { address, certificate, key })),
            Err(error) => Err(section.refuse_at("listen", format!("`listen`: {error}"))),
        },
        (Some(_), None) => {
            Err(section.refuse_at("listen", "`listen` requires TLS; set `tls_certificate` and `tls_key`"))
        }
        (None, Some(_)) => {
            Err(section.refuse_at("tls_certificate", "`tls_certificate` needs `listen`, such as \"0.0.0.0:2116\""))
        }
    }
}

/// Parses names of the form `CLUSTER/NODE` or `NODE`.
fn nodes(section: &Section<'_>, key: &str, names: &[String]) -> Result<Vec<Resource>, Refused> {
    let parse = |name: &String| match name.rsplit_once('/') {
        None if !name.is_empty() => Ok(Resource::new().with_node(name.as_str())),
        Some((cluster, node)) if !cluster.is_empty() && !node.is_empty() => {
            Ok(Resource::new().with_cluster(cluster).with_node(node))
        }
        _ => Err(section.refuse_at(key, format!("`{key}` has {name:?}; write \"CLUSTER/NODE\" or \"NODE\""))),
    };
    names.iter().map(parse).collect()
}
