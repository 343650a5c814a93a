//! `[shared_state]`: the database and the identity of an agent that is one of several.

use std::net::IpAddr;
use std::time::Duration;

use serde::Deserialize;

use super::Builder;
use super::names::{MAX_NAME, is_of_name};
use super::server::{Status, checked, is_same};
use crate::report::Problem;
use crate::{ConfigErrorKind, DurationConfig, PathConfig, SecretConfig, Section, SharedState, Storage, unreadable};

const KEY: &str = "shared_state";
const LEASE: Duration = Duration::from_secs(10);
const MIN_LEASE: Duration = Duration::from_secs(1);
const MAX_LEASE: Duration = Duration::from_hours(1);
/// The token is also the key for the secrets in the database.
const MIN_TOKEN: usize = 16;
/// The sources that read the agent's own machine, which changes with each takeover.
const LOCAL_SOURCES: [&str; 2] = ["host", "tail"];

#[derive(Deserialize)]
struct SharedStateKeys {
    postgres: SecretConfig,
    /// No secret, but agents that share one file read it from a variable.
    advertise: SecretConfig,
    token: SecretConfig,
    shard: Option<String>,
    name: Option<String>,
    lease: Option<DurationConfig>,
    ca_file: Option<PathConfig>,
    #[serde(default)]
    allow_http: bool,
}

impl Builder<'_> {
    fn shared_state_section(&self) -> Option<Section<'_>> {
        Some(Section::new(self.report, self.root.get(KEY)?, &[], "`shared_state`"))
    }

    pub(super) fn shared_state(&self) -> Option<SharedState> {
        let section = self.shared_state_section()?;
        let keys: SharedStateKeys = section.parse().ok()?;
        // Without them, the agent could not join its shard.
        unreadable::refuse(&section).ok()?;
        let advertise = keys.advertise.get().reveal().ok()?;
        let advertise = advertise.trim().trim_end_matches('/');
        let (scheme, authority) = split_url(advertise).unwrap_or_else(|problem| {
            let example = "write the URL at which the other agents reach this one, such as \"https://agent1:2115\"";
            section.refuse_at("advertise", format!("`advertise` {problem}; {example}"));
            ("", "agent")
        });
        let shard = keys.shard.unwrap_or_else(|| "default".to_owned());
        if !is_name(&shard, "") {
            section
                .refuse_at("shard", format!("invalid `shard`; use 1 to {MAX_NAME} letters, digits, `.`, `_` and `-`"));
        }
        let name = keys.name.unwrap_or_else(|| authority.to_owned());
        if !is_name(&name, ":[]") {
            let problem = format!("invalid `name`; use 1 to {MAX_NAME} letters, digits, `.`, `:`, `_` and `-`");
            section.refuse_at("name", problem);
        }
        let lease = keys.lease.map_or(LEASE, DurationConfig::get);
        if !(MIN_LEASE..=MAX_LEASE).contains(&lease) {
            section.refuse_at("lease", "`lease` must be between 1s and 1h");
        }
        let token = checked(&section, "token", keys.token);
        if token.reveal().is_ok_and(|token| token.len() < MIN_TOKEN) {
            let advice = "such as the output of `openssl rand -hex 32`";
            section.refuse_at("token", format!("`token` is too short; use at least {MIN_TOKEN} characters, {advice}"));
        }
        let (postgres, ca_file) = (keys.postgres.into(), keys.ca_file.map(Into::into));
        let (advertise, allow_http) = (format!("{scheme}{authority}"), keys.allow_http);
        Some(SharedState { postgres, advertise, token, shard, name, lease, ca_file, allow_http })
    }

    /// Checks the settings of other sections that a shard depends on.
    pub(super) fn check_shard(&self, shared: &SharedState, status: &Status, storage: &Storage) {
        let Some(section) = self.shared_state_section() else { return };
        let missing = |message: &str| {
            self.report.record(Problem::new(ConfigErrorKind::Missing, &section.node.span, message.to_owned()));
        };
        if self.root.get("status").is_none() {
            missing("`[shared_state]` needs an address; add `[status]` with `listen`, such as \"0.0.0.0:2115\"");
        }
        if storage.dir().is_none() {
            missing("`[shared_state]` needs a state folder for logs, metrics and commands; set `state_dir`");
        }
        if status.tls.is_some() && shared.advertise.starts_with("http://") {
            section.refuse_at("advertise", "`advertise` starts with http://, but `[status]` uses TLS; write https://");
        }
        status.refuse_token_of_user(&section, Some(&shared.token));
        if is_same(Some(&shared.token), status.read_token.as_ref()) {
            let problem = "`token` equals `read_token` of `[status]`, so readers could act as agents; use another one";
            section.refuse_at("token", problem);
        }
    }

    /// Rejects a source of this type if it cannot run in a shard. Returns whether it was rejected.
    pub(super) fn rejects_in_shard(&self, source: &Section<'_>, kind: &str) -> bool {
        // The file for the JSON Schema has all sections, and needs the keys of these sources too.
        let is_rejected =
            self.report.recorder.is_none() && self.root.get(KEY).is_some() && LOCAL_SOURCES.contains(&kind);
        if is_rejected {
            let message = format!("`{kind}` reads this machine, but with `[shared_state]` any agent can be active");
            let help = "run this source in an agent on the node, which forwards to the shard: see docs/sources/logs-and-disks.md in the repository";
            let problem = Problem::new(ConfigErrorKind::InvalidValue, source.span_of("type"), message);
            self.report.record(problem.with_help(help.to_owned()));
        }
        is_rejected
    }
}

fn is_name(name: &str, others: &str) -> bool {
    (1..=MAX_NAME).contains(&name.len()) && name.chars().all(|letter| is_of_name(letter) || others.contains(letter))
}

/// Returns the scheme with `://`, and the host with its port.
fn split_url(url: &str) -> Result<(&'static str, &str), &'static str> {
    let starts = |scheme: &&str| url.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    let scheme = ["https://", "http://"].into_iter().find(starts).ok_or("does not start with https:// or http://")?;
    let authority = &url[scheme.len()..];
    if !is_name(authority, ":[]") {
        return Err("must have only a host and a port");
    }
    let (host, port) = authority.rsplit_once(':').filter(|_| !authority.ends_with(']')).unwrap_or((authority, "1"));
    if !port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Err("has an invalid port");
    }
    if host.is_empty() || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|host| host.is_unspecified()) {
        return Err("names no machine");
    }
    Ok((scheme, authority))
}
