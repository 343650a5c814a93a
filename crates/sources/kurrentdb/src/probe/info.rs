//! Reads the version, the mode and the clock of a node from `GET /info`.

use chrono::TimeDelta;
use http::StatusCode;
use serde_json::Value;

use crate::node::Node;
use crate::node_client::{INFO, NodeClient};
use crate::version::Version;

/// A node's description of itself.
pub(super) struct Info {
    pub(super) version: Option<Version>,
    pub(super) is_insecure: bool,
    pub(super) uses_oauth: bool,
    pub(super) clock: Option<ClockOffset>,
}

/// The time by which a node's clock is ahead of the agent's. The bounds differ by the duration of the request.
#[derive(Clone, Copy)]
pub(super) struct ClockOffset {
    pub(super) least: TimeDelta,
    pub(super) most: TimeDelta,
}

impl Info {
    /// Sends the request without credentials, which it does not require. Returns `None` if it fails.
    pub(super) async fn request(client: &NodeClient, node: &Node) -> Option<Self> {
        let sent = client.clock.system_time();
        let response = client.get(node, &INFO, false).await.ok()?;
        let received = client.clock.system_time();
        if response.status != StatusCode::OK {
            return None;
        }
        let body: Value = serde_json::from_slice(&response.body).ok()?;
        let authentication = body["authentication"]["type"].as_str().unwrap_or_default();
        Some(Self {
            version: body["esVersion"].as_str().and_then(Version::parse),
            is_insecure: authentication == "insecure",
            // The server derives the name from a class of the plugin: `OAuthAuthentication`.
            uses_oauth: authentication.to_ascii_lowercase().starts_with("oauth"),
            // Not the `timeStamp` of the gossip, whose age depends on `GossipIntervalMs` and on the main queue.
            clock: response.date.map(|date| ClockOffset { least: date - received, most: date - sent }),
        })
    }
}
