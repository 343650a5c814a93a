//! Delivery to an incoming webhook: each delivery is a new message.

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use serde_json::json;
use tidegate_http::{Call, ProbeStep, Step};
use tidegate_sink::{Delivery, Outcome, Probe, SinkError, SinkErrorKind};

use crate::dialect::unsupported;
use crate::exchange::receipt;
use crate::pace::Counted;
use crate::payload::{Layout, message};
use crate::response::{Method, Reply, describe, interpret_webhook};

pub(crate) fn step(
    url: &str,
    delivery: &Delivery,
    responses: &[Response<Bytes>],
    now: DateTime<Utc>,
) -> Result<Step, SinkError> {
    let maybe_duplicate = delivery.maybe_applied && delivery.prior.is_none();
    let layout = match responses {
        [] => Layout::Blocks,
        [.., last] => match interpret_webhook(last, url, now) {
            // With a receipt, the next message of the issue is not marked as a possible duplicate.
            Reply::Ok(_) => {
                let reason = maybe_duplicate.then_some("a webhook cannot search for an earlier copy");
                return Ok(Step::Done(Outcome::Accepted(receipt(&json!({ "told": true }), reason))));
            }
            Reply::Failed(error) => return Err(error),
            Reply::InvalidLayout(_) if responses.len() == 1 => Layout::Plain,
            Reply::InvalidLayout(reason) | Reply::NotEditable(reason) | Reply::Rejected(reason) => {
                return Ok(Step::Done(Outcome::Rejected(reason)));
            }
        },
    };
    let Some(mut body) = message(&delivery.event, layout, maybe_duplicate) else {
        return Ok(Step::Done(unsupported()));
    };
    // Webhooks do not support metadata. They never edit, so empty blocks are not needed to remove earlier ones.
    body.remove("metadata");
    if layout == Layout::Plain {
        body.remove("blocks");
        body.remove("attachments");
    }
    let counted = Counted { method: Method::Post, further: !responses.is_empty() };
    Ok(Step::send(counted.on(Call::post(url, "").with_json(&body).harmless().build()?)))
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
