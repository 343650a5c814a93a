//! The buttons of a message, and the meaning of a click.

use std::time::Duration;

use serde_json::{Value, json};
use tidegate_event::Event;
use tidegate_sink::{Delivery, Response, ResponseAction};
use uuid::Uuid;

/// A button, or an option of the menu.
struct Choice {
    /// It must never change, because old messages keep their buttons.
    value: &'static str,
    label: &'static str,
    action: ResponseAction,
}

const ACKNOWLEDGE: Choice = Choice { value: "acknowledge", label: "Acknowledge", action: ResponseAction::Acknowledge };
const TAKE_BACK: Choice = Choice { value: "unacknowledge", label: "Take back", action: ResponseAction::Unacknowledge };
const MUTES: [Choice; 3] = [
    Choice { value: "mute-1h", label: "1 hour", action: ResponseAction::Mute(Duration::from_hours(1)) },
    Choice { value: "mute-1d", label: "1 day", action: ResponseAction::Mute(Duration::from_hours(24)) },
    Choice { value: "mute-until-resolved", label: "Until resolved", action: ResponseAction::MuteUntilResolved },
];

/// Returns the block with the buttons of an open issue; `None` for other events.
pub(crate) fn block(delivery: &Delivery, destination: &str) -> Option<Value> {
    let Event::Issue(issue) = &*delivery.event else { return None };
    if issue.is_closed() {
        return None;
    }
    let is_acknowledged = issue.acknowledgement().is_some();
    let choice = if is_acknowledged { TAKE_BACK } else { ACKNOWLEDGE };
    let mut button =
        json!({ "type": "button", "action_id": choice.value, "value": choice.value, "text": plain_text(choice.label) });
    if !is_acknowledged {
        button["style"] = "primary".into();
    }
    let options = MUTES.map(|choice| json!({ "text": plain_text(choice.label), "value": choice.value }));
    let menu =
        json!({ "type": "static_select", "action_id": "mute", "placeholder": plain_text("Mute"), "options": options });
    // Slack requires a new ID for each version of a block.
    let id = format!("{} {} {destination}", issue.episode, delivery.id);
    Some(json!({ "type": "actions", "block_id": id, "elements": [button, menu] }))
}

/// Reads the payload of a click. Returns `None` unless it is a click on one of these buttons.
pub(crate) fn response(payload: &Value) -> Option<Response> {
    let action = &payload["actions"][0];
    let value = action["selected_option"]["value"].as_str().or(action["value"].as_str())?;
    let choice = [ACKNOWLEDGE, TAKE_BACK].into_iter().chain(MUTES).find(|choice| choice.value == value)?;
    let mut id = action["block_id"].as_str()?.splitn(3, ' ');
    let episode: Uuid = id.next()?.parse().ok()?;
    let destination = id.nth(1)?;
    let field = |name: &str| payload["user"][name].as_str().filter(|text| !text.is_empty());
    let user = field("id")?;
    let author = field("username").or(field("name")).unwrap_or(user);
    Some(Response::new(destination.into(), episode.into(), choice.action, user).with_author(author))
}

fn plain_text(text: &str) -> Value {
    json!({ "type": "plain_text", "text": text })
}
