//! The requests and responses of the trigger "When a Teams webhook request is received":
//! <https://learn.microsoft.com/connectors/teams>.

use std::time::Duration;

use http::StatusCode;
use serde_json::{Value, json};
use tidegate_chat::{Access, Call, Chat, Format, Message, Reply};
use tidegate_event::Severity;
use tidegate_sink::Rate;

/// The protocol of workflows in Microsoft Teams.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Teams;

impl Chat for Teams {
    const NAME: &'static str = "Microsoft Teams";
    /// A message holds about 28 KB. A larger one is accepted and never posted.
    const FORMAT: Format = Format::new(4_096).with_code(|_| None);
    const NEEDS_BODY: bool = false;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        let content_type = "application/vnd.microsoft.card.adaptive";
        let attachment = json!({ "contentType": content_type, "contentUrl": null, "content": card(message) });
        Call::post(access.url, "").with_json(&json!({ "type": "message", "attachments": [attachment] }))
    }

    /// Each `POST` would run the workflow.
    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        Some(Call::get(access.url, ""))
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        match body["error"]["code"].as_str() {
            Some("WorkflowTriggerIsNotEnabled") => Reply::Misconfigured("turn the workflow on in Teams".to_owned()),
            // The trigger does not read the card, so the error is not specific to this message.
            _ if status == StatusCode::BAD_REQUEST => {
                Reply::Misconfigured("copy the whole URL of the workflow into `webhook_url`".to_owned())
            }
            _ => Reply::of(status),
        }
    }

    fn read_probe(&self, status: StatusCode, body: &Value) -> Reply {
        let is_about_workflow = body["error"]["code"].as_str().is_some_and(|code| code.starts_with("Workflow"));
        match status.as_u16() {
            // The response to a `GET` is not documented, and proves only that the server responds.
            200..=299 | 400 | 404 | 405 if !is_about_workflow => Reply::Rejected,
            _ => self.read(status, body),
        }
    }

    /// A workflow posts 25 messages in 5 minutes, and reports no error for the others. This is 10 at once and 15 more.
    fn rate(&self) -> Rate {
        Rate::new(10, Duration::from_secs(200))
    }
}

/// Returns an Adaptive Card. All its texts are in a `TextRun`, the only element that does not render Markdown.
fn card(message: &Message) -> Value {
    let color = match message.severity {
        _ if message.is_resolved || message.is_recovered => "Good",
        _ if message.is_acknowledged => "Default",
        Severity::Info => "Accent",
        Severity::Warning => "Warning",
        Severity::Error | Severity::Critical => "Attention",
    };
    let heading = |text: &str, color: &str| -> Value {
        json!({ "type": "TextRun", "text": text, "color": color, "size": "Medium", "weight": "Bolder" })
    };
    let bold = |text: &str| json!({ "type": "TextRun", "text": text, "weight": "Bolder" });
    let plain = |text: &str| json!({ "type": "TextRun", "text": text });
    let code = |text: &str| json!({ "type": "TextRun", "text": text, "fontType": "Monospace" });
    let status = heading(&format!("{}: ", message.status), color);
    let mut body = vec![paragraph(&[status, heading(&message.title, "Default")])];
    for part in message.fields.iter().chain(&message.texts) {
        let separator = if part.text.contains('\n') { '\n' } else { ' ' };
        let mut runs = vec![bold(&format!("{}:{separator}", part.title))];
        runs.extend(part.spans().iter().map(|span| if span.is_code { code(span.text) } else { plain(span.text) }));
        body.push(paragraph(&runs));
    }
    body.extend(message.guide_command.iter().map(|command| paragraph(&[bold("Guide: "), plain(command)])));
    body.push(paragraph(&[json!({ "type": "TextRun", "text": message.footer, "size": "Small", "isSubtle": true })]));
    let links = message.links.iter();
    let actions = links.map(|link| json!({ "type": "Action.OpenUrl", "title": link.title, "url": link.url }));
    json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "msteams": { "width": "full" },
        "body": body,
        "actions": actions.collect::<Value>(),
    })
}

fn paragraph(runs: &[Value]) -> Value {
    json!({ "type": "RichTextBlock", "inlines": runs })
}
