use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::error::describe_as;

use crate::Receipt;

/// A failed delivery. The kind decides when the router retries.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}: {kind}")]
pub struct SinkError {
    kind: SinkErrorKind,
    retry_after: Option<Duration>,
    of_item: bool,
    unapplied: bool,
    receipt: Option<Box<Receipt>>,
    context: Box<str>,
    #[source]
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kinds of [`SinkError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
pub enum SinkErrorKind {
    /// The service did not receive the request. Retried with backoff.
    #[error("unreachable")]
    Unreachable,
    /// The response is missing or incomplete, so the request may have taken effect. Retried with backoff.
    #[error("unconfirmed")]
    Unconfirmed,
    /// The service limits the rate. The whole integration waits as long as the service requests.
    #[error("throttled")]
    Throttled,
    /// The service failed, and the request may have taken effect. Retried with backoff.
    #[error("unavailable")]
    Unavailable,
    /// The service rejected the credentials. The integration pauses until they are valid.
    #[error("unauthorized")]
    Unauthorized,
    /// The address, the channel or a similar setting is wrong. The integration pauses until it is fixed.
    #[error("misconfigured")]
    Misconfigured,
    /// The endpoint no longer accepts events. The integration stops until its configuration changes.
    #[error("gone")]
    Gone,
}

impl SinkErrorKind {
    /// All kinds.
    pub const ALL: [Self; 7] = [
        Self::Unreachable,
        Self::Unconfirmed,
        Self::Throttled,
        Self::Unavailable,
        Self::Unauthorized,
        Self::Misconfigured,
        Self::Gone,
    ];

    /// Returns whether the request may have taken effect.
    pub fn may_have_applied(self) -> bool {
        matches!(self, Self::Unconfirmed | Self::Unavailable)
    }

    /// Returns whether only the failed event waits before its retry. Otherwise the whole integration waits.
    pub fn backs_off(self) -> bool {
        matches!(self, Self::Unreachable | Self::Unconfirmed | Self::Unavailable)
    }
}

impl SinkError {
    /// Creates an error. `context` names the problem and its fix, and must not contain a secret.
    pub fn new(kind: SinkErrorKind, context: impl Into<String>) -> Self {
        Self {
            kind,
            retry_after: None,
            of_item: false,
            unapplied: false,
            receipt: None,
            context: context.into().into(),
            source: None,
        }
    }

    /// Limits the error to this event: other events do not wait for it, and the integration counts as working once one
    /// of them is delivered.
    pub fn of_item(mut self) -> Self {
        self.of_item = true;
        self
    }

    /// Limits the error to a request that pages nobody, such as an edit, because new alerts may still succeed. The router
    /// then retries only this event. A wait that the service has requested still applies to all.
    pub fn of_edit(mut self) -> Self {
        if self.kind == SinkErrorKind::Throttled || self.retry_after.is_some() {
            return self;
        }
        if !self.kind.backs_off() {
            self.kind = SinkErrorKind::Unavailable;
        }
        self.of_item()
    }

    /// Declares that the service applied nothing, although it accepted a request: it queued the request and refused it
    /// later. Without this, an HTTP sink reports each failure after an accepted request as
    /// [`Unconfirmed`](SinkErrorKind::Unconfirmed).
    pub fn unapplied(mut self) -> Self {
        self.unapplied = true;
        self
    }

    /// Sets the receipt for the next attempt, which gets it as [`prior`](crate::Delivery::prior). A delivery of several
    /// requests records its progress with it, so that a retry does not repeat a step that notifies people.
    pub fn with_receipt(mut self, receipt: Receipt) -> Self {
        self.receipt = Some(Box::new(receipt));
        self
    }

    /// Sets the waiting time that the service requested.
    pub fn with_retry_after(mut self, retry_after: Duration) -> Self {
        self.retry_after = Some(retry_after);
        self
    }

    /// Sets the underlying error.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Appends advice for the operator to the message: `…; check the token`.
    pub fn with_advice(mut self, advice: &str) -> Self {
        self.context = format!("{}; {advice}", self.context).into();
        self
    }

    /// Returns the kind of failure.
    pub fn kind(&self) -> SinkErrorKind {
        self.kind
    }

    /// Returns the waiting time that the service requested.
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }

    /// Returns whether the error is [limited to this event](Self::of_item).
    pub fn is_of_item(&self) -> bool {
        self.of_item
    }

    /// Returns whether the service applied [nothing](Self::unapplied), although it accepted a request.
    pub fn is_unapplied(&self) -> bool {
        self.unapplied
    }

    /// Returns the [receipt for the next attempt](Self::with_receipt).
    pub fn receipt(&self) -> Option<&Receipt> {
        self.receipt.as_deref()
    }

    /// Returns the problem and its fix.
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Formats the error with all its causes and its kind on one line.
    pub fn words(&self) -> String {
        format!("{} ({})", describe_as(&self.context, self), self.kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_list_the_causes_and_the_kind() {
        let refused = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let error = SinkError::new(SinkErrorKind::Unreachable, "no connection to slack.com");
        assert_eq!(error.words(), "no connection to slack.com (unreachable)");
        assert_eq!(error.with_source(refused).words(), "no connection to slack.com: connection refused (unreachable)");
    }

    #[test]
    fn advice_follows_the_message() {
        let refused = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let error = SinkError::new(SinkErrorKind::Unreachable, "no connection to desk").with_source(refused);
        let advised = error.with_advice("check the desk").with_advice("call the help desk");
        assert_eq!(
            advised.words(),
            "no connection to desk; check the desk; call the help desk: connection refused (unreachable)"
        );
    }
}
