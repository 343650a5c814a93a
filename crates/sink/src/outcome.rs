use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Receipt, SinkError};

/// The result of delivering one event.
#[derive(Debug, Clone)]
pub enum Outcome {
    /// The service accepted the event, now or earlier. The receipt is passed back with the next delivery.
    Accepted(Option<Receipt>),
    /// The service has refused the event, and applied nothing. The router sends an alert again as plain text, and halves a batch.
    /// The event becomes a dead letter if the service accepts others.
    Rejected(Reason),
    /// The delivery failed and can be retried.
    Failed(SinkError),
    /// The event was not sent. The router sends it again.
    Untouched,
}

impl From<SinkError> for Outcome {
    fn from(error: SinkError) -> Self {
        Self::Failed(error)
    }
}

/// The reason why a service rejected an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    /// The problem, as text for people.
    pub message: String,
    /// The response of the service, with secrets masked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
}

impl Reason {
    /// Creates a reason without a response.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), answer: None }
    }

    /// Sets the response of the service.
    pub fn with_answer(mut self, answer: impl Into<String>) -> Self {
        self.answer = Some(answer.into());
        self
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.answer {
            Some(answer) => write!(f, "{} (response: {answer})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// The result of a [check](crate::Sink::probe) of a sink.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Probe {
    proven: Vec<String>,
    unproven: Vec<String>,
    blind_to_credentials: bool,
}

impl Probe {
    /// Creates an empty result.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a successful check, as a sentence.
    pub fn with_proven(mut self, what: impl Into<String>) -> Self {
        self.proven.push(what.into());
        self
    }

    /// Adds a fact that cannot be checked without a visible effect, as a sentence.
    pub fn with_unproven(mut self, what: impl Into<String>) -> Self {
        self.unproven.push(what.into());
        self
    }

    /// Declares that the credentials were not checked. An integration that is paused for its credentials stays paused.
    pub fn blind_to_credentials(mut self) -> Self {
        self.blind_to_credentials = true;
        self
    }

    /// Returns whether the credentials were checked.
    pub fn proves_credentials(&self) -> bool {
        !self.blind_to_credentials
    }

    /// Returns the successful checks.
    pub fn proven(&self) -> &[String] {
        &self.proven
    }

    /// Returns the facts that could not be checked.
    pub fn unproven(&self) -> &[String] {
        &self.unproven
    }
}
