//! The response to a request with valid notifications.

use axum::http::StatusCode;
use axum::response::Response;
use tidegate_event::Notification;

use super::fields::quoted;
use super::parse::{MAX_LIST_ERRORS, ParsedBody};
use crate::response::{Refusal, ResponseBody};

/// The result for one notification.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Taken,
    /// Its id and revision belong to another notification.
    Conflict,
    /// Only the detectors have received it, for this reason.
    NoRecipient(String),
}

impl Verdict {
    fn reason(&self, Notification { id, revision, .. }: &Notification) -> Option<String> {
        match self {
            Self::Taken => None,
            Self::Conflict => Some(format!(
                "`id` {} with `revision` {revision} was already used for another `kind`, `resource` or `severity`; \
                 use a new id or a higher revision",
                quoted(id)
            )),
            Self::NoRecipient(reason) => Some(format!(
                "{reason}; change a filter or add an integration such as a chat, and send the notification again"
            )),
        }
    }
}

/// Returns 202 if all notifications were taken. Otherwise the refusal names the others.
pub(super) fn respond(body: &ParsedBody, verdicts: &[Verdict]) -> Result<Response, Refusal> {
    let all = body.all().iter().map(|one| &one.notification).zip(verdicts).enumerate();
    let mut refused = all.filter_map(|(index, (one, verdict))| Some((index, one, verdict.reason(one)?))).peekable();
    let Some((_, first, reason)) = refused.peek() else {
        let taken = match body {
            ParsedBody::One(one) => ResponseBody::taken(one.notification.id.clone(), one.notification.revision),
            ParsedBody::List(all) => ResponseBody::all_taken(all.len()),
        };
        return Ok(taken.respond(StatusCode::ACCEPTED));
    };
    // A job may ignore the response.
    tracing::warn!(id = first.id, reason, "a notification was refused");
    let reasons = match body {
        ParsedBody::One(_) => vec![reason.clone()],
        ParsedBody::List(all) => {
            let listed =
                refused.take(MAX_LIST_ERRORS).map(|(index, _, reason)| format!("notification {}: {reason}", index + 1));
            let taken = verdicts.iter().filter(|verdict| **verdict == Verdict::Taken).count();
            listed.chain([format!("notifications that were taken: {taken} of {}", all.len())]).collect()
        }
    };
    let code =
        if verdicts.contains(&Verdict::Conflict) { StatusCode::CONFLICT } else { StatusCode::UNPROCESSABLE_ENTITY };
    Err(Refusal::with_reasons(code, reasons))
}
