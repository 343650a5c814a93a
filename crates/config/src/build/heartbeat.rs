//! `[heartbeat]`: the URL that a working agent requests regularly.

use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;

use super::Builder;
use crate::{DurationConfig, Heartbeat, SecretConfig, Section};

/// The default interval.
const INTERVAL: Duration = Duration::from_mins(1);
const MIN_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
struct HeartbeatKeys {
    url: SecretConfig,
    interval: Option<DurationConfig>,
}

impl Builder<'_> {
    pub(super) fn heartbeat(&self) -> Option<Heartbeat> {
        let node = self.root.get("heartbeat")?;
        let section = Section::new(self.report, node, &[], "`heartbeat`");
        let HeartbeatKeys { url, interval } = section.parse().ok()?;
        let (url, interval) = (Secret::from(url), interval.map_or(INTERVAL, DurationConfig::get));
        let is_url = |url: &str| {
            let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
            rest.is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic()))
        };
        // An unreadable secret is already recorded.
        if url.reveal().is_ok_and(|url| !is_url(&url)) {
            section.refuse_at("url", "`url` is not a URL; it must look like https://hc-ping.com/your-uuid");
        }
        if interval < MIN_INTERVAL {
            section.refuse_at("interval", "`interval` is too short; it must be at least 1s");
        }
        Some(Heartbeat { url, interval })
    }
}
