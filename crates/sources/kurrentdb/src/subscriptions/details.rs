//! Reads the details of a group.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tidegate_detect::internal::GroupDetails;

use super::SUBSCRIPTIONS;
use crate::list::Key;
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};

/// The characters that are encoded in a segment of a path, as in the server's own links.
pub(super) const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns the details of a group; `None` if they cannot be read.
pub(crate) async fn request(key: &Key, client: &NodeClient, node: &Node) -> Option<GroupDetails> {
    let [stream, group] = [&key.0, key.1.as_ref()?].map(|name| utf8_percent_encode(name, SEGMENT));
    let path = format!("{}/{stream}/{group}/info", SUBSCRIPTIONS.path);
    read(&client.get_json(node, &Endpoint { path: &path, ..SUBSCRIPTIONS }).await.ok()?)
}

fn read(details: &Value) -> Option<GroupDetails> {
    let count = |value: &Value| Some(value.as_i64()?.try_into().unwrap_or_default());
    let (config, checkpoint) = (&details["config"], &details["lastCheckpointedEventPosition"]);
    Some(GroupDetails {
        leader_since: 0,
        leader_process: 0,
        is_live: details["status"].as_str()? == "Live",
        is_of_all: details["eventStreamId"] == "$all",
        // On `$all`, `startFrom` is always 0.
        starts_at_end: config["startFrom"] == -1 || config["startPosition"] == "C:-1/P:-1",
        buffered: count(&details["readBufferCount"])?,
        retries: count(&details["retryBufferCount"])?,
        in_flight: count(&details["outstandingMessagesCount"])?,
        parked: count(&details["parkedMessageCount"]).unwrap_or_default(),
        delivered: count(&details["totalItemsProcessed"])?,
        checkpoint: position(checkpoint),
        checkpoint_prepare: checkpoint.as_str().and_then(|text| text.split_once("/P:")?.1.parse().ok()),
        last_event: position(&details["lastKnownEventPosition"]),
        log_end: None,
        timeout: config["messageTimeoutMilliseconds"].as_i64()?,
        max_retries: count(&config["maxRetryCount"])?,
        min_checkpoint: count(&config["minCheckPointCount"])?,
    })
}

/// Reads an event number, or the commit position in `C:107779/P:107779`.
fn position(value: &Value) -> Option<u64> {
    let text = value.as_str()?;
    text.strip_prefix("C:").unwrap_or(text).split('/').next()?.parse().ok()
}
