//! The replies of an SMTP server, and the errors that they stand for.

use std::fmt;

use tidegate_event::text;
use tidegate_sink::{SinkError, SinkErrorKind};

/// The longest excerpt of a reply in a message.
const EXCERPT: usize = 400;

/// A reply, with secrets masked.
pub(crate) struct Reply {
    pub(crate) code: u16,
    /// The lines without their code.
    pub(crate) lines: Vec<String>,
}

impl Reply {
    pub(crate) fn is_success(&self) -> bool {
        self.code / 100 == 2
    }

    pub(crate) fn is_permanent(&self) -> bool {
        self.code / 100 == 5
    }

    /// Returns whether a refusal of the content is caused by the sender's account, and so applies to every message.
    pub(crate) fn is_about_account(&self) -> bool {
        // Microsoft 365 and Amazon SES check the sender only after the content.
        matches!(self.status(), "5.2.252" | "5.4.5" | "5.7.60")
            || self.lines.iter().any(|line| line.contains("SendAsDenied") || line.contains("is not verified"))
    }

    /// Returns the enhanced status code (RFC 3463), if the reply begins with one.
    fn status(&self) -> &str {
        self.lines.first().and_then(|line| line.split(' ').next()).unwrap_or_default()
    }

    /// Returns the error for a refusal of `subject`. `advice` applies if the refusal is permanent.
    pub(crate) fn refusal(&self, subject: &str, advice: &str) -> SinkError {
        let error = |kind| SinkError::new(kind, format!("the mail server refused {subject} ({self})"));
        match (self.code, self.status()) {
            // Gmail's daily limit.
            (_, "5.4.5") => error(SinkErrorKind::Throttled),
            (550, "5.7.30") => error(SinkErrorKind::Unauthorized).with_advice("use OAuth instead of `password`"),
            (530, _) => error(SinkErrorKind::Unauthorized).with_advice("check `tls`, `username` and `password`"),
            (534 | 535, _) => error(SinkErrorKind::Unauthorized).with_advice(advice),
            (500.., _) => error(SinkErrorKind::Misconfigured).with_advice(advice),
            _ => error(SinkErrorKind::Unavailable),
        }
    }

    /// Returns the reply if it is a success, and its [`refusal`](Self::refusal) otherwise.
    pub(crate) fn require_success(self, subject: &str, advice: &str) -> Result<Self, SinkError> {
        if self.is_success() { Ok(self) } else { Err(self.refusal(subject, advice)) }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text::line(&format!("{} {}", self.code, self.lines.join(" ")), EXCERPT))
    }
}
