//! Delivery to an incoming webhook: each delivery is a new message.

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tidegate_event::{Event, Severity};
use tidegate_http::{Call, ProbeStep, Step};
use tidegate_sink::{Delivery, FieldValues, Outcome, Probe, SinkError, SinkErrorKind};

use crate::channel::as_channel_id;
use crate::dialect::unsupported;
use crate::exchange::{after_move, may_succeed_later, receipt, severity};
use crate::pace::Counted;
use crate::payload::{Layout, is_moved, message, moved_message, new_location};
use crate::response::{Method, Reply, describe, interpret_webhook};
use crate::{channel, mention};

/// The receipt of a message.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct WebhookReceipt {
    /// The value of `channel`, if the message is not in the channel of the webhook.
    #[serde(skip_serializing_if = "Option::is_none")]
    selected: Option<String>,
    /// The severity of an issue. [`Delivery::raises_severity`] reads it.
    #[serde(skip_serializing_if = "Option::is_none")]
    severity: Option<Severity>,
    /// Always true. With a receipt, the next message of the issue is not marked as a possible duplicate.
    #[serde(rename = "told")]
    is_posted: bool,
    /// The channel that the issue has left, until it has its last message. Empty for the channel of the webhook.
    #[serde(skip_serializing_if = "Option::is_none")]
    left: Option<String>,
}

pub(crate) fn step(
    url: &str,
    delivery: &Delivery,
    fields: &FieldValues,
    responses: &[Response<Bytes>],
    now: DateTime<Utc>,
) -> Result<Step, SinkError> {
    let maybe_duplicate = delivery.maybe_applied && delivery.prior.is_none();
    let prior: WebhookReceipt = delivery.prior.as_ref().and_then(|receipt| receipt.read().ok()).unwrap_or_default();
    if is_moved(&delivery.event) {
        if responses.is_empty() && delivery.prior.is_some() {
            return leave(url, delivery, &prior.selected.unwrap_or_default(), Some(new_location(&delivery.event)));
        }
        return after_move(responses.first().map(|response| interpret_webhook(response, url, now)));
    }
    let mut selected = channel::selected(delivery, fields, prior.selected.clone());
    let mut refused = None;
    let mut layout = Layout::Blocks;
    for (index, response) in responses.iter().enumerate() {
        match interpret_webhook(response, url, now) {
            Reply::Ok(_) => {
                let mut left = left_channel(delivery, prior, selected.as_deref());
                if let Some(old) = &left {
                    let Some(response) = responses.get(index + 1) else {
                        return leave(url, delivery, old, selected.as_deref());
                    };
                    // The next delivery repeats the last message. A retry of this one would notify the new channel twice.
                    left = left.filter(|_| may_succeed_later(&interpret_webhook(response, url, now)));
                }
                let reason = maybe_duplicate.then_some("a webhook cannot search for an earlier copy");
                let receipt = receipt(
                    &WebhookReceipt { selected, severity: severity(&delivery.event), is_posted: true, left },
                    reason,
                    refused.as_deref(),
                );
                return Ok(Step::Done(Outcome::Accepted(receipt)));
            }
            Reply::InvalidLayout(_) if layout == Layout::Blocks => layout = Layout::Plain,
            Reply::Failed(error) if selected.is_none() || error.kind() != SinkErrorKind::Misconfigured => {
                return Err(error);
            }
            Reply::InvalidLayout(reason) | Reply::NotEditable(reason) | Reply::Rejected(reason)
                if selected.is_none() =>
            {
                return Ok(Step::Done(Outcome::Rejected(reason)));
            }
            // One wrong channel must neither lose the message nor pause the messages to all other channels.
            _ => refused = selected.take(),
        }
    }
    let Some(mut body) = message(&delivery.event, layout, maybe_duplicate) else {
        return Ok(Step::Done(unsupported()));
    };
    // Webhooks do not support metadata. They never edit, so empty blocks are not needed to remove earlier ones.
    body.remove("metadata");
    if layout == Layout::Plain {
        body.remove("blocks");
        body.remove("attachments");
    }
    if !is_acknowledgement(delivery) {
        mention::add(&mut body, fields);
    }
    if let Some(channel) = selected {
        body.insert("channel".to_owned(), channel.into());
    }
    let counted = Counted { method: Method::Post, further: !responses.is_empty() };
    Ok(Step::send(counted.on(Call::post(url, "").with_json(&body).with_optional_body().harmless().build()?)))
}

/// Returns the channel that needs a last message, because the issue continues in `selected`.
fn left_channel(delivery: &Delivery, prior: WebhookReceipt, selected: Option<&str>) -> Option<String> {
    let has_moved = prior.selected.as_deref().and_then(as_channel_id) != selected.and_then(as_channel_id);
    if has_moved && delivery.raises_severity() { Some(prior.selected.unwrap_or_default()) } else { prior.left }
}

/// Posts the last message to the channel `old`.
fn leave(url: &str, delivery: &Delivery, old: &str, selected: Option<&str>) -> Result<Step, SinkError> {
    let mut body = moved_message(&delivery.event, selected.unwrap_or("the default channel"));
    body.remove("blocks");
    body.remove("attachments");
    if !old.is_empty() {
        body.insert("channel".to_owned(), old.into());
    }
    let counted = Counted { method: Method::Post, further: true };
    Ok(Step::send(counted.on(Call::post(url, "").with_json(&body).with_optional_body().harmless().build()?)))
}

/// Returns whether a message only reports that someone works on the issue. It must not wake the others.
fn is_acknowledgement(delivery: &Delivery) -> bool {
    let Event::Issue(issue) = &*delivery.event else { return false };
    issue.acknowledgement().is_some() && !issue.is_closed() && delivery.prior.is_some() && !delivery.must_notify()
}

/// Sends an empty message. A working webhook refuses it with a specific code and posts nothing.
pub(crate) fn probe(url: &str, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
    let Some(response) = responses.first() else {
        return Ok(ProbeStep::send(Call::post(url, "").with_json(&json!({})).harmless().build()?));
    };
    let (status, code) = (response.status(), response.body().trim_ascii());
    if status == StatusCode::BAD_REQUEST && [&b"no_text"[..], b"invalid_payload"].contains(&code) {
        let probe = Probe::new().with_proven("the webhook exists");
        return Ok(ProbeStep::Done(probe.with_unproven("its channel accepts messages (no message was sent)")));
    }
    match interpret_webhook(response, url, now) {
        Reply::Failed(error) if matches!(error.kind(), SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured) => {
            Err(error)
        }
        Reply::Failed(error) => Err(error.with_advice("`webhook_url` could not be checked")),
        _ => Ok(ProbeStep::Done(Probe::new().with_unproven(format!(
            "the webhook exists: it returned {} to an empty message instead of no_text; check `webhook_url`",
            describe(response, url)
        )))),
    }
}
