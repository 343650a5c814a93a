use serde_json::{Value, json};

/// The colour that Slack shows for `good`.
const GREEN: [&str; 2] = ["good", "#2eb886"];

/// A message in the channel, with its history.
#[derive(Debug, Clone, PartialEq)]
pub struct SlackMessage {
    /// Its identifier, which looks like a time. Webhooks do not return it.
    pub ts: String,
    /// Whether a user deleted it.
    pub deleted: bool,
    /// The posted content and each edit, as Slack stores them: `text`, `blocks`, `attachments` and `metadata`.
    pub history: Vec<Value>,
}

impl SlackMessage {
    /// Returns the current content.
    pub fn body(&self) -> &Value {
        self.history.last().unwrap_or(&Value::Null)
    }

    /// Returns the current text, which appears in push notifications.
    pub fn text(&self) -> &str {
        self.body()["text"].as_str().unwrap_or_default()
    }

    /// Returns the number of edits.
    pub fn edits(&self) -> usize {
        self.history.len().saturating_sub(1)
    }

    /// Returns the colour of the attachment's bar, if there is an attachment.
    pub fn colour(&self) -> Option<&str> {
        self.body()["attachments"][0]["color"].as_str()
    }

    /// Returns whether the bar is green: the issue is closed.
    pub fn is_green(&self) -> bool {
        self.colour().is_some_and(|colour| GREEN.iter().any(|green| colour.eq_ignore_ascii_case(green)))
    }

    /// Returns whether the message is visible with a bar in another colour than green: the issue is open.
    pub fn is_open(&self) -> bool {
        !self.deleted && self.colour().is_some() && !self.is_green()
    }

    /// Returns the id in the metadata.
    pub fn id(&self) -> Option<&str> {
        self.body()["metadata"]["event_payload"]["id"].as_str()
    }

    /// Returns the labels of the buttons and of the options in menus.
    pub fn buttons(&self) -> Vec<String> {
        self.actions().into_iter().map(|(label, _)| label).collect()
    }

    /// Returns each button and each option of a menu: its label, and the action that Slack sends for a click.
    pub(super) fn actions(&self) -> Vec<(String, Value)> {
        let label = |element: &Value| element["text"]["text"].as_str().unwrap_or_default().to_owned();
        let attached = items(&self.body()["attachments"]).flat_map(|attachment| items(&attachment["blocks"]));
        let blocks = items(&self.body()["blocks"]).chain(attached);
        let mut actions = Vec::new();
        for block in blocks.filter(|block| block["type"] == "actions") {
            for element in items(&block["elements"]) {
                let mut action = json!({
                    "type": element["type"], "block_id": block["block_id"], "action_id": element["action_id"],
                    "action_ts": self.ts,
                });
                for option in items(&element["options"]) {
                    action["selected_option"] = option.clone();
                    actions.push((label(option), action.clone()));
                }
                if element["type"] == "button" {
                    action["text"] = element["text"].clone();
                    action["value"] = element["value"].clone();
                    actions.push((label(element), action));
                }
            }
        }
        actions
    }

    /// Returns whether the current content contains `part`, including the metadata.
    pub fn mentions(&self, part: &str) -> bool {
        self.body().to_string().contains(part)
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
