//! `[status]` and `[intake]`: the HTTP server, its tokens and its certificate. Also `guide_url`, which replaces its page `/guide`.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use tidegate_base::{Secret, parse_listen_address};
use tidegate_event::Guide;

use super::Builder;
use crate::report::Problem;
use crate::{ConfigErrorKind, PathConfig, Refused, SecretConfig, Section};

#[derive(Deserialize)]
struct StatusKeys {
    listen: String,
    token: Option<SecretConfig>,
    read_token: Option<SecretConfig>,
    external_url: Option<String>,
    tls_certificate: Option<PathConfig>,
    tls_key: Option<PathConfig>,
}

/// The settings of `[status]`.
#[derive(Default)]
pub(super) struct Status {
    pub(super) address: Option<SocketAddr>,
    pub(super) token: Option<Secret>,
    pub(super) read_token: Option<Secret>,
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
        if read_token.is_some() && token.is_none() {
            section.refuse_at("read_token", "`read_token` needs `token`; set both");
        }
        if is_same(token.as_ref(), read_token.as_ref()) {
            section.refuse_at("read_token", "`read_token` equals `token`, so it would allow changes; use another one");
        }
        Status {
            address: address.ok(),
            token,
            read_token,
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

    pub(super) fn intake_token(&self, read_token: Option<&Secret>) -> Option<Secret> {
        let node = self.root.get("intake")?;
        let section = Section::new(self.report, node, &[], "`intake`");
        if self.root.get("status").is_none() {
            let message = "`[intake]` needs an address; add `[status]` with `listen`, such as \"127.0.0.1:2115\"";
            self.report.record(Problem::new(ConfigErrorKind::Missing, &node.span, message));
        }
        let token = checked(&section, "token", section.parse::<IntakeKeys>().ok()?.token?);
        if is_same(Some(&token), read_token) {
            let problem = "`token` equals `read_token` of `[status]`, so readers could post alerts; use another one";
            section.refuse_at("token", problem);
        }
        Some(token)
    }
}

pub(super) fn is_same(first: Option<&Secret>, second: Option<&Secret>) -> bool {
    let reveal = |secret: Option<&Secret>| secret?.reveal().ok();
    reveal(first).zip(reveal(second)).is_some_and(|(first, second)| *first == *second)
}

fn tls_files(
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
    if !token.reveal().is_ok_and(|token| token.bytes().all(|byte| byte.is_ascii_graphic())) {
        section.refuse_at(key, format!("`{key}` is invalid; use ASCII letters, digits and symbols, without spaces"));
    }
    token
}
