//! `[status]` and `[intake]`: the HTTP server, its tokens and its certificate. Also `guide_url`, which replaces its page `/guide`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use tidegate_base::{Secret, parse_listen_address};
use tidegate_event::Guide;
use tidegate_router::LONGEST_AUTHOR;

use super::Builder;
use crate::report::Problem;
use crate::{ConfigErrorKind, PathConfig, Refused, SecretConfig, Section};

#[derive(Deserialize)]
struct StatusKeys {
    listen: String,
    token: Option<SecretConfig>,
    read_token: Option<SecretConfig>,
    #[serde(default)]
    users: BTreeMap<String, SecretConfig>,
    user_header: Option<String>,
    external_url: Option<String>,
    tls_certificate: Option<PathConfig>,
    tls_key: Option<PathConfig>,
}

/// The keys of [`StatusKeys`].
const STATUS_KEYS: [&str; 8] =
    ["listen", "token", "read_token", "users", "user_header", "external_url", "tls_certificate", "tls_key"];

/// The settings of `[status]`.
#[derive(Default)]
pub(super) struct Status {
    pub(super) address: Option<SocketAddr>,
    pub(super) token: Option<Secret>,
    pub(super) read_token: Option<Secret>,
    /// The names of the users, with their tokens.
    pub(super) users: Vec<(String, Secret)>,
    pub(super) user_header: Option<String>,
    /// The files of the certificate and of its key.
    pub(super) tls: Option<(PathBuf, PathBuf)>,
    /// The page `/guide` at `external_url`.
    pub(super) guide: Option<Guide>,
}

#[derive(Deserialize)]
struct IntakeKeys {
    token: Option<SecretConfig>,
}

impl Builder<'_> {
    pub(super) fn status(&self) -> Status {
        let Some(node) = self.root.get("status") else { return Status::default() };
        let section = Section::new(self.report, node, &[], "`status`");
        let Ok(keys) = section.parse::<StatusKeys>() else { return Status::default() };
        let address = parse_listen_address(&keys.listen);
        let address = address.map_err(|error| section.refuse_at("listen", format!("`listen`: {error}")));
        let token = keys.token.map(|token| checked(&section, "token", token));
        let read_token = keys.read_token.map(|token| checked(&section, "read_token", token));
        let users = users(&section, keys.users, token.as_ref(), read_token.as_ref());
        if read_token.is_some() && token.is_none() && users.is_empty() {
            section.refuse_at("read_token", "`read_token` needs `token`; set both");
        }
        if is_same(token.as_ref(), read_token.as_ref()) {
            section.refuse_at("read_token", "`read_token` equals `token`, so it would allow changes; use another one");
        }
        if let Some(header) = &keys.user_header {
            check_user_header(&section, header, token.is_some());
        }
        Status {
            address: address.ok(),
            token,
            read_token,
            users,
            user_header: keys.user_header,
            tls: tls_files(&section, keys.tls_certificate, keys.tls_key).unwrap_or_default(),
            guide: keys.external_url.and_then(|url| guide_at(&section, &url).ok()),
        }
    }

    /// Returns `status.external_url` without a final slash; empty if it is not set.
    pub(super) fn external_url(&self) -> String {
        let node = self.root.find("status.external_url");
        let url =
            node.and_then(|node| Section::new(self.report, node, &[], "`status`").value::<String>("external_url"));
        url.unwrap_or_default().trim().trim_end_matches('/').to_owned()
    }

    pub(super) fn guide_url(&self) -> Option<Guide> {
        let section = Section::new(self.report, self.root.get("guide_url")?, &[], "`guide_url`");
        let url = section.value::<String>("guide_url")?;
        Guide::page(&url).map_err(|error| section.refuse(error)).ok()
    }

    pub(super) fn intake_token(&self, status: &Status) -> Option<Secret> {
        let node = self.root.get("intake")?;
        let section = Section::new(self.report, node, &[], "`intake`");
        if self.root.get("status").is_none() {
            let message = "`[intake]` needs an address; add `[status]` with `listen`, such as \"127.0.0.1:2115\"";
            self.report.record(Problem::new(ConfigErrorKind::Missing, &node.span, message));
        }
        let token = checked(&section, "token", section.parse::<IntakeKeys>().ok()?.token?);
        if is_same(Some(&token), status.read_token.as_ref()) {
            let problem = "`token` equals `read_token` of `[status]`, so readers could post alerts; use another one";
            section.refuse_at("token", problem);
        }
        status.refuse_token_of_user(&section, Some(&token));
        Some(token)
    }

    /// Warns that alerts are refused if their sender uses the host name of the certificate, as it usually must.
    pub(super) fn warn_of_tls_without_token(&self) {
        let Some(node) = self.root.find("status.tls_certificate") else { return };
        let message = "without a token, alerts that are sent to the certificate's host name are refused, also from this \
            machine; set `token` in `[intake]` and in Prometheus, or send them to localhost or a loopback address";
        self.report.warn(Problem::new(ConfigErrorKind::Missing, &node.span, message));
    }
}

impl Status {
    /// Refuses the key `token` of another section if it is that of a user.
    pub(super) fn refuse_token_of_user(&self, section: &Section<'_>, token: Option<&Secret>) {
        if let Some((name, _)) = self.users.iter().find(|(_, own)| is_same(Some(own), token)) {
            section
                .refuse_at("token", format!("`token` equals that of the user {name:?} in `[status]`; use another one"));
        }
    }
}

/// Returns the users. Each needs a token of their own, because it determines the name.
fn users(
    section: &Section<'_>,
    keys: BTreeMap<String, SecretConfig>,
    token: Option<&Secret>,
    read_token: Option<&Secret>,
) -> Vec<(String, Secret)> {
    let mut users: Vec<(String, Secret)> = Vec::new();
    for (name, own) in keys {
        let key = format!("users.{name}");
        // In TOML, a line below `[status.users]` belongs to that table.
        if STATUS_KEYS.iter().any(|known| known.eq_ignore_ascii_case(&name.replace('-', "_"))) {
            let problem = format!(
                "`{name}` is a key of `[status]`, but here it would be a user with full access; move it above `[status.users]`"
            );
            section.refuse_at(&key, problem);
            continue;
        }
        let own = checked(section, &key, own);
        if name.trim().is_empty() || name.chars().count() > LONGEST_AUTHOR || name.contains(char::is_control) {
            section.refuse_at(
                "users",
                format!("the name {name:?} is invalid; use 1 to {LONGEST_AUTHOR} characters in one line"),
            );
        }
        let shared = [("`token`", token), ("`read_token`", read_token)];
        let shared = shared.into_iter().find(|(_, other)| is_same(Some(&own), *other)).map(|(key, _)| key.to_owned());
        let earlier = || users.iter().find(|(_, other)| is_same(Some(&own), Some(other)));
        if let Some(other) = shared.or_else(|| earlier().map(|(name, _)| format!("that of {name:?}"))) {
            section.refuse_at(&key, format!("the token of {name:?} equals {other}; give each user their own"));
        }
        users.push((name, own));
    }
    users
}

fn check_user_header(section: &Section<'_>, name: &str, has_token: bool) {
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    // Their values are secrets, which would appear as names.
    if !is_name || ["authorization", "cookie"].iter().any(|secret| name.eq_ignore_ascii_case(secret)) {
        section.refuse_at(
            "user_header",
            "`user_header` is invalid; use the name of a header, such as \"X-Forwarded-User\"",
        );
    }
    if !has_token {
        section.refuse_at("user_header", "`user_header` counts only in requests with `token`; set both");
    }
}

pub(super) fn is_same(first: Option<&Secret>, second: Option<&Secret>) -> bool {
    let reveal = |secret: Option<&Secret>| secret?.reveal().ok();
    reveal(first).zip(reveal(second)).is_some_and(|(first, second)| *first == *second)
}

pub(crate) fn tls_files(
    section: &Section<'_>,
    certificate: Option<PathConfig>,
    key: Option<PathConfig>,
) -> Result<Option<(PathBuf, PathBuf)>, Refused> {
    match (certificate, key) {
        (None, None) => Ok(None),
        (Some(certificate), Some(key)) => Ok(Some((certificate.into(), key.into()))),
        (Some(_), None) => Err(section.refuse_at("tls_certificate", "`tls_certificate` needs `tls_key`; set both")),
        (None, Some(_)) => Err(section.refuse_at("tls_key", "`tls_key` needs `tls_certificate`; set both")),
    }
}

/// Returns the location of `/guide` on the status page at `url`.
fn guide_at(section: &Section<'_>, url: &str) -> Result<Guide, Refused> {
    if url.contains('?') {
        return Err(section.refuse_at("external_url", "invalid URL: links add a path to it; remove the query"));
    }
    let url = url.trim().trim_end_matches('/');
    Guide::page(&format!("{url}/guide")).map_err(|error| section.refuse_at("external_url", error))
}

/// Rejects a token that cannot be part of an HTTP header. An unreadable one is already recorded.
pub(crate) fn checked(section: &Section<'_>, key: &str, token: SecretConfig) -> Secret {
    let token: Secret = token.into();
    if token.reveal().is_ok_and(|token| !token.bytes().all(|byte| byte.is_ascii_graphic())) {
        section.refuse_at(key, format!("`{key}` is invalid; use ASCII letters, digits and symbols, without spaces"));
    }
    token
}
