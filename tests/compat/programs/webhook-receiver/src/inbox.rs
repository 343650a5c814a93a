//! Removal of duplicates. tidegate repeats a message if it received no response to it.

use std::collections::{HashMap, HashSet, VecDeque};

use serde_json::Value;

/// The number of IDs to remember.
const MAX_IDS: usize = 100_000;

/// Formats each event once. The IDs are kept in memory; to keep them over a restart, store them in a database, in the
/// transaction that processes the message.
#[derive(Debug, Default)]
pub struct Inbox {
    ids: HashSet<String>,
    /// The same IDs, oldest first.
    order: VecDeque<String>,
    /// The highest sequence number of each episode.
    sequences: HashMap<String, u64>,
}

impl Inbox {
    /// Returns a line for each new event in a message.
    pub fn receive(&mut self, id: &str, message: &Value) -> Vec<String> {
        if !self.is_new(id) {
            return Vec::new();
        }
        let data = &message["data"];
        match text(&message["type"]) {
            "issue.opened" | "issue.updated" | "issue.closed" if !self.is_latest(data) => Vec::new(),
            "issue.opened" | "issue.updated" => vec![issue("open", data)],
            "issue.closed" => vec![issue("closed", data)],
            "notification.created" | "notification.updated" => vec![format!("note    {}", text(&data["message"]))],
            "log.batch" => self.new_items(&data["logs"], |log| format!("log     {}", text(&log["message"]))),
            "metric.batch" => self.new_items(&data["metrics"], |metric| {
                format!("metric  {} = {}", text(&metric["name"]), metric["value"])
            }),
            // Later versions of tidegate may add types.
            other => vec![format!("unknown {other}")],
        }
    }

    fn is_new(&mut self, id: &str) -> bool {
        if !self.ids.insert(id.to_owned()) {
            return false;
        }
        self.order.push_back(id.to_owned());
        if self.order.len() > MAX_IDS
            && let Some(oldest) = self.order.pop_front()
        {
            self.ids.remove(&oldest);
        }
        true
    }

    /// Returns whether an issue event is later than all others of its episode. They can arrive out of order.
    fn is_latest(&mut self, issue: &Value) -> bool {
        let sequence = issue["sequence"].as_u64().unwrap_or_default();
        let highest = self.sequences.entry(text(&issue["episode"]).to_owned()).or_default();
        // A reminder repeats the last event.
        let is_latest = sequence > *highest || (sequence == *highest && issue["notice"].is_string());
        *highest = sequence.max(*highest);
        is_latest
    }

    /// Formats the new items of a batch. A repeated batch can have other items than the first one.
    fn new_items(&mut self, items: &Value, format: impl Fn(&Value) -> String) -> Vec<String> {
        let items = items.as_array().into_iter().flatten();
        items.filter(|item| self.is_new(text(&item["id"]))).map(format).collect()
    }
}

fn issue(state: &str, issue: &Value) -> String {
    format!("{state:7} {} {}: {}", text(&issue["severity"]), text(&issue["id"]), text(&issue["summary"]))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
