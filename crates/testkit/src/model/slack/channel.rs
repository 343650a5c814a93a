use chrono::{DateTime, Utc};
use serde_json::{Map, Value, json};

use super::{Refusal, SlackMessage};

/// The default length of a page of the history.
const PAGE: u64 = 100;

/// The channel of the workspace.
#[derive(Debug)]
pub(super) struct Channel {
    pub(super) id: String,
    pub(super) messages: Vec<SlackMessage>,
    /// The texts of replies to messages.
    pub(super) replies: Vec<String>,
    /// The maximum length of a page of the history.
    pub(super) page: usize,
    /// The last `ts`, in microseconds.
    last: i64,
}

impl Channel {
    pub(super) fn new(id: String) -> Self {
        Self { id, messages: Vec::new(), replies: Vec::new(), page: usize::MAX, last: 0 }
    }

    pub(super) fn require(&self, body: &Value) -> Result<(), Refusal> {
        if body["channel"] == self.id.as_str() { Ok(()) } else { Err(Refusal::new("channel_not_found")) }
    }

    pub(super) fn find(&mut self, ts: &str) -> Option<&mut SlackMessage> {
        self.messages.iter_mut().find(|message| message.ts == ts && !message.deleted)
    }

    pub(super) fn post(&mut self, body: &Value, now: DateTime<Utc>) -> Value {
        self.last = now.timestamp_micros().max(self.last + 1);
        let ts = format!("{}.{:06}", self.last.div_euclid(1_000_000), self.last.rem_euclid(1_000_000));
        if body["thread_ts"].is_string() {
            self.replies.push(body["text"].as_str().unwrap_or_default().to_owned());
        } else {
            let history = vec![content(body, Map::new())];
            self.messages.push(SlackMessage { ts: ts.clone(), deleted: false, history });
        }
        json!({ "ok": true, "channel": self.id, "ts": ts })
    }

    pub(super) fn update(&mut self, body: &Value) -> Result<Value, Refusal> {
        let ts = body["ts"].as_str().unwrap_or_default();
        let response = json!({ "ok": true, "channel": self.id, "ts": ts });
        let message = self.find(ts).ok_or_else(|| Refusal::new("message_not_found"))?;
        let mut kept = message.body().as_object().cloned().unwrap_or_default();
        if body.get("text").is_some() {
            kept.remove("blocks");
        }
        message.history.push(content(body, kept));
        Ok(response)
    }

    pub(super) fn history(&self, body: &Value, may_read_metadata: bool) -> Value {
        let with_metadata = may_read_metadata && body["include_all_metadata"] == true;
        let oldest = body["oldest"].as_str().unwrap_or_default();
        let before = body["cursor"].as_str().and_then(|cursor| cursor.strip_prefix("next_ts:"));
        let limit = usize::try_from(body["limit"].as_u64().unwrap_or(PAGE)).unwrap_or(usize::MAX).min(self.page);
        let mut found = self.messages.iter().rev().filter(|message| {
            !message.deleted && message.ts.as_str() > oldest && before.is_none_or(|before| message.ts.as_str() < before)
        });
        let page: Vec<&SlackMessage> = found.by_ref().take(limit).collect();
        let cursor = match (page.last(), found.next()) {
            (Some(last), Some(_)) => format!("next_ts:{}", last.ts),
            _ => String::new(),
        };
        let messages = page.iter().map(|message| {
            let mut body = message.body().clone();
            body["type"] = "message".into();
            body["ts"] = message.ts.as_str().into();
            if let Some(body) = body.as_object_mut().filter(|_| !with_metadata) {
                body.remove("metadata");
            }
            body
        });
        json!({
            "ok": true, "messages": messages.collect::<Vec<_>>(), "has_more": !cursor.is_empty(),
            "response_metadata": { "next_cursor": cursor },
        })
    }
}

/// Returns the content of a message: the parts in `body`, and those `kept` from the earlier content.
fn content(body: &Value, mut kept: Map<String, Value>) -> Value {
    for part in ["text", "blocks", "attachments", "metadata"] {
        if let Some(value) = body.get(part) {
            kept.insert(part.to_owned(), value.clone());
        }
    }
    kept.into()
}
