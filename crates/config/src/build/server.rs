//! `[status]` and `[intake]`: the HTTP server and its tokens. Also `guide_url`, which replaces its page `/guide`.

use std::net::SocketAddr;

use serde::Deserialize;
use tidegate_base::{Secret, parse_listen_address};
use tidegate_event::Guide;

use super::Builder;
use crate::report::Problem;
use crate::{ConfigErrorKind, Refused, SecretConfig, Section};

#[derive(Deserialize)]
struct StatusKeys {
    listen: String,
    token: Option<SecretConfig>,
    external_url: Option<String>,
}

/// The settings of `[status]`.
#[derive(Default)]
pub(super) struct Status {
    pub(super) address: Option<SocketAddr>,
    pub(super) token: Option<Secret>,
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
        Status {
            address: address.ok(),
            token: keys.token.map(|token| checked(&section, token)),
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

    pub(super) fn intake_token(&self) -> Option<Secret> {
        let node = self.root.get("intake")?;
        let section = Section::new(self.report, node, &[], "`intake`");
        if self.root.get("status").is_none() {
            let message = "`[intake]` needs an address; add `[status]` with `listen`, such as \"127.0.0.1:2115\"";
            self.report.record(Problem::new(ConfigErrorKind::Missing, &node.span, message));
        }
        Some(checked(&section, section.parse::<IntakeKeys>().ok()?.token?))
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
fn checked(section: &Section<'_>, token: SecretConfig) -> Secret {
    let token: Secret = token.into();
    if !token.reveal().is_ok_and(|token| token.bytes().all(|byte| byte.is_ascii_graphic())) {
        section.refuse_at("token", "`token` is invalid; use ASCII letters, digits and symbols, without spaces");
    }
    token
}
