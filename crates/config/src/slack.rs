//! `sink = "slack"`: messages in Slack.

use std::time::Duration;

use serde::Deserialize;
use tidegate_base::{Secret, setting};
use tidegate_sink_slack::{SlackConfig, SlackSink, Updates};

use crate::Registry;
use crate::credential::{Credential, check};
use crate::service::refuse_setting;

/// The keys of [`SlackConfig`], and newer ones. A new public field would break programs that create a `SlackConfig`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Keys {
    channel_id: Option<String>,
    token: Option<Secret>,
    webhook_url: Option<Secret>,
    updates: Updates,
    endpoint: Option<String>,
    #[serde(deserialize_with = "setting::duration")]
    timeout: Option<Duration>,
    allow_http: bool,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_sink("slack", |section| {
        let Keys { channel_id, token, webhook_url, updates, endpoint, timeout, allow_http } = section.parse()?;
        check(section, "token", token.as_ref(), Credential::SlackToken);
        let update_interval = None; // a key of every integration
        let config = SlackConfig { channel_id, token, webhook_url, endpoint, timeout, allow_http, update_interval };
        let sink = SlackSink::builder().with_config(config).with_updates(updates).build();
        sink.map_err(|error| refuse_setting(section, &error))
    })
}
