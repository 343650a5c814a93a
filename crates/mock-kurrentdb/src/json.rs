//! `/gossip` and `/info`, with the same text as the server.

use chrono::{DateTime, Timelike as _, Utc};
use serde::Serialize;

use super::entry::Entry;
use super::node::{Endpoint, Node};
use super::world::World;
use super::{State, Version};

/// The distance of the last commit from the end of the log in bytes.
pub(crate) const LAST_COMMIT: i64 = 235;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Gossip<'a> {
    members: Vec<Member<'a>>,
    server_ip: &'a str,
    server_port: u16,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Member<'a> {
    instance_id: String,
    time_stamp: String,
    state: String,
    is_alive: bool,
    internal_tcp_ip: &'a str,
    internal_tcp_port: u16,
    internal_secure_tcp_port: u16,
    external_tcp_ip: &'a str,
    external_tcp_port: u16,
    external_secure_tcp_port: u16,
    /// `None` before 24.10, like the port.
    #[serde(skip_serializing_if = "Option::is_none")]
    internal_http_end_point_ip: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    internal_http_end_point_port: Option<u16>,
    http_end_point_ip: &'a str,
    http_end_point_port: u16,
    last_commit_position: i64,
    writer_checkpoint: i64,
    chaser_checkpoint: i64,
    epoch_position: i64,
    epoch_number: i32,
    epoch_id: String,
    node_priority: i32,
    is_read_only_replica: bool,
    es_version: String,
}

/// Returns the body of `/gossip` of a node.
pub(crate) fn gossip(world: &World, index: usize) -> String {
    let node = &world.nodes[index];
    let known =
        node.view.iter().zip(&world.nodes).filter_map(|(entry, other)| Some((entry.as_ref()?, &other.endpoint)));
    let mut members: Vec<_> = known.map(|(entry, endpoint)| member(entry, endpoint, world.settings.secure)).collect();
    members.extend(world.former.iter().map(|(endpoint, entry)| member(entry, endpoint, world.settings.secure)));
    let port = node.endpoint.port;
    members.extend(node.dns_seeds.iter().map(|(host, entry)| address(entry, host, port)));
    members.sort_by(|a, b| {
        let (port, host) = (a.internal_http_end_point_port, a.internal_http_end_point_ip);
        (b.internal_http_end_point_port, b.internal_http_end_point_ip).cmp(&(port, host))
    });
    if node.version < Version::V24_10 {
        for member in &mut members {
            (member.internal_http_end_point_ip, member.internal_http_end_point_port) = (None, None);
        }
    }
    let (server_ip, server_port) = node.endpoint.client();
    to_text(&Gossip { members, server_ip, server_port })
}

fn member<'a>(entry: &Entry, endpoint: &'a Endpoint, secure: bool) -> Member<'a> {
    let (client, client_port) = endpoint.client();
    let bare = address(entry, &endpoint.host, endpoint.port);
    if entry.is_placeholder() {
        return bare;
    }
    let (plain, tls) = if secure { (0, endpoint.replication_port) } else { (endpoint.replication_port, 0) };
    Member {
        internal_tcp_port: plain,
        internal_secure_tcp_port: tls,
        external_tcp_ip: client,
        external_tcp_port: 0,
        http_end_point_ip: client,
        http_end_point_port: client_port,
        last_commit_position: if entry.committed > LAST_COMMIT { entry.committed - LAST_COMMIT } else { -1 },
        ..bare
    }
}

/// Creates the member of an address without further information.
fn address<'a>(entry: &Entry, host: &'a str, port: u16) -> Member<'a> {
    Member {
        instance_id: entry.instance.to_string(),
        time_stamp: date(entry.stamp),
        state: entry.state.to_string(),
        is_alive: entry.alive,
        internal_tcp_ip: host,
        internal_tcp_port: port,
        internal_secure_tcp_port: 0,
        external_tcp_ip: host,
        external_tcp_port: port,
        external_secure_tcp_port: 0,
        internal_http_end_point_ip: Some(host),
        internal_http_end_point_port: Some(port),
        http_end_point_ip: host,
        http_end_point_port: port,
        last_commit_position: -1,
        writer_checkpoint: entry.writer + entry.unflushed,
        chaser_checkpoint: entry.writer,
        epoch_position: entry.epoch.position,
        epoch_number: entry.epoch.number,
        epoch_id: entry.epoch.id.to_string(),
        node_priority: 0,
        is_read_only_replica: entry.replica,
        es_version: entry.version.map_or_else(|| "unknown_version".to_owned(), |version| version.to_string()),
    }
}

/// Returns the body of `/info` of a node.
pub(crate) fn info(node: &Node) -> String {
    // Before 24.10 it has four parts.
    let version = format!("{}{}", node.version, if node.version < Version::V24_10 { ".0" } else { "" });
    let db_version =
        if node.version >= Version::V25_0 { format!("\n  \"dbVersion\": \"{version}\",") } else { String::new() };
    let state = if node.is_up() { node.state } else { State::Initializing }.to_string().to_lowercase();
    format!(
        r#"{{{db_version}
  "esVersion": "{version}",
  "state": "{state}",
  "features": {{
    "projections": true,
    "userManagement": true,
    "atomPub": false
  }},
  "authentication": {{
    "type": "internal",
    "properties": []
  }}
}}"#
    )
}

/// Returns the body of `/info/options`. For a user outside `$ops` and `$admins`, a test forbids the path.
pub(crate) fn options(world: &World, index: usize) -> String {
    format!(r#"[{{"name":"ClusterSize","value":"{}"}}]"#, world.nodes[index].size)
}

pub(crate) fn to_text(value: &impl Serialize) -> String {
    // These types cannot fail to serialize.
    serde_json::to_string_pretty(value).unwrap_or_default()
}

/// Formats a time in steps of 100 ns, without trailing zeros.
fn date(at: DateTime<Utc>) -> String {
    let fraction = format!("{:07}", at.nanosecond() / 100);
    let fraction = fraction.trim_end_matches('0');
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{}{point}{fraction}Z", at.format("%Y-%m-%dT%H:%M:%S"))
}
