//! Reads the details of a subscription whose checkpoint does not advance. They show whether that is a problem.
//!
//! Without the details, the detector assumes the server's default message timeout of 30 s.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tidegate_detect::internal::{MAX_RETRIES, MESSAGE_TIMEOUT, RETRY_MESSAGES, WAITING_MESSAGES};
use tidegate_event::Sample;

use super::{NAMES, SUBSCRIPTIONS};
use crate::list::{Key, Origin};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};

/// The characters that are encoded in a segment of a path.
pub(super) const SEGMENT: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'$');

/// Returns the samples of a subscription's details; `None` if they cannot be read.
pub(super) async fn request(key: &Key, client: &NodeClient, node: &Node, origin: Origin<'_>) -> Option<Vec<Sample>> {
    let [stream, group] = [&key.0, key.1.as_ref()?].map(|name| utf8_percent_encode(name, SEGMENT));
    let path = format!("{}/{stream}/{group}/info", SUBSCRIPTIONS.path);
    let details = client.get_json(node, &Endpoint { path: &path, ..SUBSCRIPTIONS }).await.ok()?;
    let retries = details["retryBufferCount"].as_f64()?;
    // A group that is not live has further events to read.
    let unread = f64::from(u8::from(details["status"] != "Live"));
    let values = [
        (WAITING_MESSAGES, details["readBufferCount"].as_f64()? + retries + unread),
        (RETRY_MESSAGES, retries),
        (MESSAGE_TIMEOUT, details["config"]["messageTimeoutMilliseconds"].as_f64()? / 1_000.0),
    ];
    let max_retries = details["config"]["maxRetryCount"].as_f64().map(|count| (MAX_RETRIES, count));
    values
        .into_iter()
        .chain(max_retries)
        .map(|(name, value)| origin.gauge(name, &NAMES.labels_of(key), value))
        .collect()
}
