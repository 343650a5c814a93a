//! The requests of a delivery: post or edit the message, then shorten the one that it replaces.

use serde::{Deserialize, Serialize};
use tidegate_event::Severity;
use tidegate_http::Step;
use tidegate_sink::{Delivery, DeliveryId, Outcome, Reason, Receipt, SinkError, SinkErrorKind};

use crate::{Access, Chat, Message};

/// What the chat shows. It is the receipt, also of a failed attempt.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Shown {
    /// The message of the issue, if the chat edits.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// The severity in the message. [`Delivery::raises_severity`] reads it.
    #[serde(skip_serializing_if = "Option::is_none")]
    severity: Option<Severity>,
    /// The last delivery that the service has confirmed.
    #[serde(skip_serializing_if = "Option::is_none")]
    delivery: Option<DeliveryId>,
    /// The earlier messages that must still be shortened.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<String>,
    /// An attempt posted a message without a confirmation. In a chat that edits, this stays set: that message cannot be
    /// edited, and still shows the issue as open after the close.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unconfirmed: bool,
}

/// A response that does not fail the delivery.
pub(crate) enum Answer {
    Accepted(Option<String>),
    NotEditable(Reason),
    Rejected(Reason),
}

/// The next request.
enum Next {
    Post,
    Edit(String),
    /// Shortens the last of the replaced messages. The delivery ends if there is none.
    Shorten,
}

/// The state of a delivery. It is rebuilt from all responses at each step.
pub(crate) struct Conversation<'a, C> {
    chat: &'a C,
    delivery: &'a Delivery,
    message: Message,
    shown: Shown,
    next: Next,
    /// The service has rejected the whole message.
    is_shortened: bool,
}

impl<'a, C: Chat> Conversation<'a, C> {
    /// Starts a conversation. Returns `None` for logs and metrics.
    pub(crate) fn new(chat: &'a C, delivery: &'a Delivery) -> Option<Self> {
        let mut message = Message::new(&delivery.event, &C::FORMAT)?;
        let shown = delivery.prior.as_ref().and_then(|receipt| receipt.read::<Shown>().ok());
        // Without a receipt, the process may have ended during the first post.
        let shown = shown.unwrap_or_else(|| Shown { unconfirmed: delivery.maybe_applied, ..Shown::default() });
        message.is_quiet = message.is_acknowledged && shown.delivery.is_some() && !delivery.must_notify();
        let next = match &shown.id {
            _ if shown.delivery == Some(delivery.id) && !shown.replaced.is_empty() => Next::Shorten,
            Some(id) if !delivery.must_notify() => Next::Edit(id.clone()),
            _ => Next::Post,
        };
        Some(Self { chat, delivery, message, shown, next, is_shortened: false })
    }

    /// Handles the answer to the last request. Returns the reason if the service rejects the event.
    pub(crate) fn handle(&mut self, answer: Answer) -> Result<Option<Reason>, SinkError> {
        match (&self.next, answer) {
            // A message that cannot be shortened stays as it is.
            (Next::Shorten, _) => drop(self.shown.replaced.pop()),
            (Next::Post, Answer::Accepted(None)) if C::EDITS => {
                let context = format!("{} confirmed the message without its ID", C::NAME);
                return Err(SinkError::new(SinkErrorKind::Unconfirmed, context));
            }
            (Next::Post, Answer::Accepted(id)) => {
                let id = id.filter(|_| C::EDITS);
                let earlier = std::mem::replace(&mut self.shown.id, id);
                self.shown.replaced.extend(earlier.filter(|earlier| Some(earlier) != self.shown.id.as_ref()));
                self.confirm();
            }
            (Next::Edit(_), Answer::Accepted(_)) => self.confirm(),
            (_, Answer::Rejected(_)) if !self.is_shortened => self.is_shortened = true,
            // If even the short form is rejected, the cause is not the text. The message would stay open.
            (Next::Edit(_), Answer::NotEditable(_) | Answer::Rejected(_)) => {
                self.shown.id = None;
                self.is_shortened = false;
                self.next = Next::Post;
            }
            (_, Answer::NotEditable(reason) | Answer::Rejected(reason)) => return Ok(Some(reason)),
        }
        Ok(None)
    }

    fn confirm(&mut self) {
        self.shown.severity = Some(self.message.severity);
        self.shown.delivery = Some(self.delivery.id);
        self.shown.unconfirmed &= C::EDITS;
        self.next = Next::Shorten;
    }

    /// Returns the next request, or the outcome.
    pub(crate) fn step(self, access: &Access<'_>) -> Result<Step, SinkError> {
        let mut message = self.message;
        let mut progress = self.shown;
        if self.is_shortened {
            message =
                message.shortened(&format!("{} rejected the details. The status page of tidegate has them.", C::NAME));
        }
        if progress.unconfirmed {
            message = message.with_duplicate_note(C::NAME);
        }
        let call = match (&self.next, progress.replaced.last()) {
            (Next::Post, _) => {
                progress.unconfirmed = true;
                self.chat.post(access, &message.with_notice(&self.delivery.event))
            }
            (Next::Edit(id), _) => self.chat.edit(access, id, &message),
            (Next::Shorten, Some(id)) => self.chat.edit(access, id, &message.replaced()),
            (Next::Shorten, None) => return Ok(Step::Done(Outcome::Accepted(Receipt::new(&progress).ok()))),
        };
        let call = if C::NEEDS_BODY { call } else { call.with_optional_body() };
        Ok(Step::send(call.with_progress(Receipt::new(&progress).ok()).build()?))
    }
}

#[cfg(test)]
mod tests;
