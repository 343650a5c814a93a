//! `type = "kurrentdb"`: a KurrentDB cluster.

use serde::Deserialize;
use tidegate_base::Revealed;
use tidegate_event::{Name, Resource};
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder, Platform};

use crate::service::refuse;
use crate::{ConfiguredSource, DurationConfig, PathConfig, Refused, Registry, SecretConfig, Section, SizeConfig};

mod connection;
#[cfg(feature = "source-kurrentdb-consumers")]
mod consumers;

use connection::{Addresses, Connection};

#[derive(Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent keys")]
struct KurrentDbKeys {
    cluster: String,
    nodes: Addresses,
    credentials: Option<CredentialsKeys>,
    bearer_token: Option<SecretConfig>,
    ca_file: Option<PathConfig>,
    client_certificate: Option<PathConfig>,
    client_key: Option<PathConfig>,
    #[serde(default)]
    allow_http: bool,
    gossip: Option<bool>,
    gossip_interval: Option<DurationConfig>,
    confirm: Option<DurationConfig>,
    metrics: Option<bool>,
    metrics_interval: Option<DurationConfig>,
    #[serde(default)]
    discover: bool,
    expected_nodes: Option<u32>,
    #[serde(default)]
    removed: Vec<String>,
    #[serde(default)]
    include: Vec<String>,
    #[serde(default)]
    exclude: Vec<String>,
    #[serde(default)]
    original_names: bool,
    physical_cores: Option<u32>,
    physical_memory: Option<SizeConfig>,
    runs_on: Option<Platform>,
    #[serde(default)]
    parked_reasons: bool,
    #[cfg(feature = "source-kurrentdb-consumers")]
    #[serde(default)]
    consumer: Vec<consumers::ConsumerKeys>,
}

#[derive(Deserialize)]
struct CredentialsKeys {
    username: String,
    password: SecretConfig,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_source("kurrentdb", build)
}

fn build(section: &Section<'_>) -> Result<ConfiguredSource, Refused> {
    let mut keys: KurrentDbKeys = section.parse()?;
    expand_connections(section, &mut keys)?;
    check_unused(section, "gossip", keys.gossip, &["gossip_interval", "confirm", "removed"])?;
    let only_metrics = [
        "metrics_interval",
        "include",
        "exclude",
        "original_names",
        "physical_cores",
        "physical_memory",
        "parked_reasons",
    ];
    check_unused(section, "metrics", keys.metrics, &only_metrics)?;
    let builder = builder(section, keys)?.with_connections(section.report.connections.clone());
    let source = builder.build().map_err(|error| refuse(section, &error, Some(error.key())))?;
    Ok(configured(source))
}

/// Replaces connection strings in `nodes` by addresses, and sets the other keys that they contain.
fn expand_connections(section: &Section<'_>, keys: &mut KurrentDbKeys) -> Result<(), Refused> {
    let (mut nodes, mut user) = (Vec::new(), None);
    for text in std::mem::take(&mut keys.nodes.0) {
        let Some(connection) = Connection::parse(&text) else {
            nodes.push(text);
            continue;
        };
        let file = |option: &str| connection.option(option).map(|path| section.path("nodes", path)).transpose();
        let files = (file("tlsCaFile")?, file("userCertFile")?, file("userKeyFile")?);
        if let Some(path) = &files.0 {
            crate::unreadable::warn_if_empty(section, path.get());
        }
        keys.ca_file = keys.ca_file.take().or(files.0);
        keys.client_certificate = keys.client_certificate.take().or(files.1);
        keys.client_key = keys.client_key.take().or(files.2);
        if connection.trusts_any_certificate() && keys.ca_file.is_none() && !section.has("ca_file") {
            let problem = "`tlsVerifyCert=false` is not supported; set `ca_file` to the authority of the certificates";
            return Err(section.refuse_at("nodes", problem));
        }
        // Connection strings for insecure nodes often have a user, which these nodes ignore.
        let is_exposed = connection.is_plain_to_other_machine() && !keys.allow_http;
        if !is_exposed && let Some((username, password)) = connection.credentials {
            if section.has("credentials") {
                return Err(section.refuse_at("nodes", "`nodes` and `credentials` both have a user; remove one"));
            }
            let Ok(text) = password.reveal() else {
                return Err(section.refuse_at("nodes", "`nodes` has a user without a password; use `credentials`"));
            };
            let current = (username.clone(), text);
            if user.as_ref().is_some_and(|(name, text): &(String, Revealed)| *name != current.0 || **text != *current.1)
            {
                return Err(section.refuse_at("nodes", "`nodes` has several users; use `credentials` for a common one"));
            }
            user = Some(current);
            keys.credentials = Some(CredentialsKeys { username, password: password.into() });
        }
        keys.discover |= connection.discover;
        nodes.extend(connection.nodes);
    }
    keys.nodes = Addresses(nodes);
    Ok(())
}

/// Rejects keys of a part that is turned off.
fn check_unused(section: &Section<'_>, part: &str, is_on: Option<bool>, keys: &[&str]) -> Result<(), Refused> {
    match keys.iter().find(|key| is_on == Some(false) && section.has(key)) {
        None => Ok(()),
        Some(key) => {
            Err(section.refuse_at(key, format!("`{key}` has no effect with `{part} = false`; remove one of them")))
        }
    }
}

fn builder(section: &Section<'_>, keys: KurrentDbKeys) -> Result<KurrentDbBuilder, Refused> {
    let mut builder = intervals(KurrentDb::builder(&*keys.cluster), &keys)
        .with_section_name(section.name(), !section.has("name"))
        .with_nodes(keys.nodes.0)
        .with_discover(keys.discover)
        .with_removed(keys.removed)
        .with_original_names(keys.original_names)
        .with_include(keys.include)
        .with_exclude(keys.exclude)
        .with_parked_reasons(keys.parked_reasons);
    #[cfg(feature = "source-kurrentdb-consumers")]
    for consumer in consumers::build(section, keys.consumer)? {
        builder = builder.with_consumer(consumer);
    }
    builder = match (keys.credentials, keys.bearer_token) {
        (None, None) => builder,
        (Some(credentials), None) => builder.with_credentials(credentials.username, credentials.password),
        (None, Some(token)) => builder.with_bearer_token(token),
        (Some(_), Some(_)) => {
            let user = if section.has("credentials") { "`credentials`" } else { "a user in `nodes`" };
            let problem = format!("{user} and `bearer_token` are both set; remove one");
            return Err(section.refuse_at("bearer_token", problem));
        }
    };
    if let Some(path) = keys.ca_file {
        builder = builder.with_ca_file(path);
    }
    builder = match (keys.client_certificate, keys.client_key) {
        (None, None) => builder,
        (Some(certificate), Some(key)) => builder.with_client_certificate(certificate, key),
        (Some(_), None) => {
            return Err(section.refuse_at("client_certificate", "`client_certificate` needs `client_key`; set both"));
        }
        (None, Some(_)) => {
            return Err(section.refuse_at("client_key", "`client_key` needs `client_certificate`; set both"));
        }
    };
    if keys.allow_http {
        builder = builder.with_http_allowed();
    }
    if let Some(nodes) = keys.expected_nodes {
        builder = builder.with_expected_nodes(nodes);
    }
    if let Some(cores) = keys.physical_cores {
        builder = builder.with_physical_cores(cores);
    }
    if let Some(platform) = keys.runs_on {
        builder = builder.with_platform(platform);
    }
    if let Some(memory) = keys.physical_memory {
        builder = builder.with_physical_memory(memory.bytes());
    }
    Ok(builder)
}

fn intervals(mut builder: KurrentDbBuilder, keys: &KurrentDbKeys) -> KurrentDbBuilder {
    if let Some(interval) = keys.gossip_interval {
        builder = builder.with_gossip_interval(interval.get());
    }
    if let Some(confirm) = keys.confirm {
        builder = builder.with_confirm(confirm.get());
    }
    if let Some(interval) = keys.metrics_interval {
        builder = builder.with_metrics_interval(interval.get());
    }
    if keys.gossip == Some(false) {
        builder = builder.without_gossip();
    }
    if keys.metrics == Some(false) {
        builder = builder.without_metrics();
    }
    builder
}

fn configured(source: KurrentDb) -> ConfiguredSource {
    let (resources, notes) = (source.resources(), source.missing_figures());
    let (rounds, measures) = (source.gossip_interval(), source.metrics_interval());
    let mut configured = ConfiguredSource::new(source.clone()).without_logs().with_kurrentdb(source.clone());
    configured = configured.with_resources(resources).with_notes(notes);
    let probed = source.clone();
    configured = configured.with_inspection(move || {
        let source = probed.clone();
        async move { source.inspect().await }
    });
    if let Some(interval) = rounds {
        configured = configured.with_round_interval(interval);
    }
    if let Some(interval) = measures {
        configured = configured.with_measure_interval(interval);
        configured.last_metric = Some("kurrentdb.metrics_missing");
        configured = configured.with_yielding(move |measured| yielding(source, measured));
    }
    configured
}

/// Rebuilds the source without the load, memory and disks of nodes that are measured on their own machines.
/// `measured` is sorted.
fn yielding(source: KurrentDb, measured: &[Resource]) -> ConfiguredSource {
    let cluster = &source.cluster().cluster;
    let ours = measured.iter().skip(measured.partition_point(|resource| resource.cluster < *cluster));
    let ours = ours.take_while(|resource| resource.cluster == *cluster).filter(|resource| resource.part.is_none());
    let nodes: Vec<Name> = ours.filter_map(|resource| resource.node.clone()).collect();
    configured(source.yielding(nodes))
}
