//! Summarises the latest parked messages of a subscription. The response has their data, which is never decoded.

use std::collections::{BTreeMap, BTreeSet};

use http::StatusCode;
use percent_encoding::{AsciiSet, utf8_percent_encode};
use serde::Deserialize;
use tidegate_event::text;

use super::SUBSCRIPTIONS;
use super::details::SEGMENT;
use super::parked::origin_of_messages;
use crate::client::RequestErrorKind;
use crate::list::Key;
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};

/// The characters that are encoded in the name of a stream.
const NAME: &AsciiSet = &SEGMENT.remove(b'$');
const MESSAGES: usize = 20;
const REJECTED: &str = "Client explicitly NAK'ed message.";
const EXHAUSTED: &str = "Reached retry count";

#[derive(Deserialize)]
struct Feed {
    /// The newest one first.
    entries: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    title: String,
    event_type: Option<String>,
    link_meta_data: Option<String>,
}

#[derive(Deserialize)]
struct Link {
    reason: String,
}

/// Returns the sentences for the alert; `None` if the messages cannot be read.
pub(super) async fn request(key: &Key, client: &NodeClient, node: &Node) -> Option<String> {
    let [stream, group] = [&key.0, key.1.as_ref()?].map(|name| utf8_percent_encode(name, NAME).to_string());
    for count in [MESSAGES, 1] {
        let path = format!("/subscriptions/viewparkedmessages/{stream}/{group}/head/backward/{count}?embed=body");
        let endpoint = Endpoint {
            path: &path,
            accept: "application/vnd.eventstore.competingatom+json",
            limit: 2 << 20,
            ..SUBSCRIPTIONS
        };
        match client.get(node, &endpoint, true).await {
            Ok(response) if response.status == StatusCode::OK => return summarise(&response.body, count),
            Err(error) if error.kind == RequestErrorKind::TooLarge => {}
            _ => break,
        }
    }
    None
}

fn summarise(body: &[u8], requested: usize) -> Option<String> {
    let entries = serde_json::from_slice::<Feed>(body).ok()?.entries;
    let explained: Vec<(String, &Entry)> = entries.iter().filter_map(|entry| Some((entry.reason()?, entry))).collect();
    let has = |start| explained.iter().any(|(reason, _)| reason.starts_with(start));
    let is_complete = entries.len() < requested && explained.len() == entries.len();
    let mut sentences = vec![origin_of_messages(has(REJECTED), has(EXHAUSTED), is_complete)?];
    let mut by_reason: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
    for (reason, entry) in &explained {
        // Further lines are usually a stack trace.
        let first_line = reason.trim_start_matches(REJECTED).trim().lines().next();
        by_reason.entry(first_line.unwrap_or("none given")).or_default().push(entry);
    }
    let (reason, examples) = by_reason.into_iter().max_by_key(|(_, entries)| entries.len())?;
    sentences.push(format!("Most common reason: {}.", text::line(reason, 160).trim_end_matches('.')));
    let types: BTreeSet<&str> = entries.iter().filter_map(|entry| entry.event_type.as_deref()).collect();
    if !types.is_empty() {
        sentences.push(format!("Event types: {}.", text::line(&Vec::from_iter(types).join(", "), 120)));
    }
    sentences.push(format!("Example: {}.", text::line(&examples.first()?.title, 120)));
    Some(sentences.join(" "))
}

impl Entry {
    fn reason(&self) -> Option<String> {
        Some(serde_json::from_str::<Link>(self.link_meta_data.as_ref()?).ok()?.reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summarises_the_recorded_responses_without_their_data() {
        for file in [
            include_str!("../../tests/fixtures/reads/24.10.jsonl"),
            include_str!("../../tests/fixtures/reads/26.1.jsonl"),
        ] {
            let calls = file.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
            let texts: BTreeSet<_> =
                calls.filter_map(|call| summarise(call["body"].as_str()?.as_bytes(), MESSAGES)).collect();
            let expected = [
                "The consumer rejected them. Most common reason: invalid. Event types: Paid. Example: 1@pay-1.",
                "They ran out of retries. Most common reason: Reached retry count of 1. Event types: Paid. Example: 1@tax-1.",
            ];
            assert_eq!(Vec::from_iter(texts), expected);
        }
    }
}
