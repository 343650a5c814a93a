//! The limits of Slack. Text lengths are in UTF-16 code units.

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use super::{Refusal, Slack, SlackRequest};
use crate::model::http::{time_to_wait, utf16_length};

/// The text of an edit. A post may be longer; Slack truncates it.
const TEXT: usize = 4_000;
const SECTION: usize = 3_000;
const FIELD: usize = 2_000;
const FIELDS: usize = 10;
const BLOCKS: usize = 50;
/// All texts in the blocks of one list together. Not documented.
const ALL_BLOCKS: usize = 13_200;
/// A `block_id` or `action_id`.
const ID: usize = 255;
const ATTACHMENTS: usize = 100;
/// The payload of the metadata, in bytes of JSON.
const METADATA: usize = 8_000;
/// Requests per minute.
const RATES: [(&str, usize); 4] =
    [("chat.postMessage", 60), ("webhook", 60), ("chat.update", 50), ("conversations.history", 50)];

/// The longest page of the history for apps that are distributed outside the Marketplace.
pub(super) const DISTRIBUTED_PAGE: usize = 15;

/// Checks the content of a message; returns Slack's error code.
pub(super) fn check(body: &Value) -> Result<(), &'static str> {
    let text = body["text"].as_str().unwrap_or_default();
    let attachments = body["attachments"].as_array().map(Vec::as_slice).unwrap_or_default();
    let lists = || std::iter::once(&body["blocks"]).chain(attachments.iter().map(|attachment| &attachment["blocks"]));
    if text.trim().is_empty() {
        Err("no_text")
    } else if utf16_length(text) > TEXT {
        Err("msg_too_long")
    } else if attachments.len() > ATTACHMENTS {
        Err("too_many_attachments")
    } else if lists().any(|blocks| !fits(blocks, SECTION) || blocks.as_array().is_some_and(|all| all.len() > BLOCKS)) {
        Err("invalid_blocks")
    } else if lists().map(total_length).sum::<usize>() > ALL_BLOCKS {
        Err("msg_blocks_too_long")
    } else if body["metadata"]["event_payload"].to_string().len() > METADATA {
        Err("metadata_too_large")
    } else {
        Ok(())
    }
}

/// Returns whether each text in blocks is neither empty nor longer than `limit`.
fn fits(value: &Value, limit: usize) -> bool {
    match value {
        Value::Array(items) => items.iter().all(|item| fits(item, limit)),
        Value::Object(map) => map.iter().all(|(key, value)| match (key.as_str(), value) {
            ("text", Value::String(text)) => !text.trim().is_empty() && utf16_length(text) <= limit,
            ("block_id" | "action_id", Value::String(id)) => utf16_length(id) <= ID,
            ("fields", Value::Array(fields)) => fields.len() <= FIELDS && fits(value, FIELD),
            _ => fits(value, limit),
        }),
        _ => true,
    }
}

/// Returns the length of all texts in blocks.
fn total_length(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(total_length).sum(),
        Value::Object(map) => map
            .iter()
            .map(|(key, value)| match value {
                Value::String(text) if key == "text" => utf16_length(text),
                value => total_length(value),
            })
            .sum(),
        _ => 0,
    }
}

/// Checks the rate limit of `method` after the `earlier` requests.
pub(super) fn rate(method: &str, slack: &Slack, now: DateTime<Utc>, earlier: &[SlackRequest]) -> Result<(), Refusal> {
    let limit = match RATES.iter().find(|(limited, _)| *limited == method) {
        Some(("conversations.history", _)) if slack.is_distributed => 1,
        Some((_, limit)) if slack.limits_rates => *limit,
        _ => return Ok(()),
    };
    let counts = |request: &&SlackRequest| request.method == method && request.error.as_deref() != Some("ratelimited");
    let counted = earlier.iter().rev().filter(counts).map(|request| request.at);
    let Some(wait) = time_to_wait(counted, limit, TimeDelta::minutes(1), now) else { return Ok(()) };
    Err(Refusal { retry_after: Some(wait.num_seconds().unsigned_abs() + 1), ..Refusal::new("ratelimited") })
}
