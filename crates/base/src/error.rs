//! Formats errors for alerts, the status and probes.
//!
//! ```
//! use std::io;
//! use tidegate_base::error::describe;
//!
//! let error = io::Error::other("Connection refused (os error 111)");
//! assert_eq!(describe(&error), "connection refused");
//! ```

use std::any::Any;
use std::error::Error;

/// The starts of messages of the standard library and of the HTTP and TLS libraries, and their plain words.
const PLAIN_WORDS: [(&str, &str); 6] = [
    ("failed to lookup address information", "the host name does not resolve"),
    ("connection closed before message completed", CLOSED),
    ("end of file before message length reached", CLOSED),
    ("unexpected EOF during chunk size line", CLOSED),
    ("peer closed connection without sending TLS close_notify", CLOSED),
    ("invalid peer certificate: UnknownIssuer", "it is signed by an unknown authority"),
];
const CLOSED: &str = "the connection was closed";

/// Formats an error and its causes on one line, in plain words.
///
/// The text has no error numbers of the operating system, and no cause that an earlier message already contains.
pub fn describe(error: &dyn Error) -> String {
    describe_as(&error.to_string(), error)
}

/// Formats an error like [`describe`], but with `message` instead of its own.
pub fn describe_as(message: &str, error: &dyn Error) -> String {
    let mut text = plain(message);
    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        let cause = plain(&cause.to_string());
        if !text.to_lowercase().contains(&cause.to_lowercase()) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

/// Formats only the innermost cause of an error. The outer errors of a client library only add that a request failed.
pub fn root_cause(error: &dyn Error) -> String {
    match error.source() {
        Some(cause) => root_cause(cause),
        None => describe(error),
    }
}

/// Returns the message of a caught panic.
#[doc(hidden)]
pub fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let literal = panic.downcast_ref::<&str>().copied();
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    literal.or(formatted).unwrap_or("no message")
}

fn plain(message: &str) -> String {
    if let Some((_, words)) = PLAIN_WORDS.iter().find(|(start, _)| message.starts_with(start)) {
        return (*words).to_owned();
    }
    let Some(message) = without_error_number(message) else { return message.to_owned() };
    match message.rsplit_once(": ") {
        Some((context, cause)) => format!("{context}: {}", uncapitalized(cause)),
        None => uncapitalized(message),
    }
}

/// Removes ` (os error 111)` from the end of a message. Returns `None` if it ends otherwise.
fn without_error_number(message: &str) -> Option<&str> {
    let (message, number) = message.strip_suffix(')')?.rsplit_once(" (os error ")?;
    number.parse::<i32>().is_ok().then_some(message)
}

/// Converts the first letter to lower case, unless it begins an abbreviation such as `I/O`.
fn uncapitalized(words: &str) -> String {
    match words.split_at_checked(1) {
        Some((first, rest)) if rest.starts_with(char::is_lowercase) => first.to_lowercase() + rest,
        _ => words.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Nested(&'static str, #[source] Option<Box<Nested>>);

    /// Creates an error from its message and those of its causes.
    fn nested(messages: &[&'static str]) -> Nested {
        Nested(messages[0], (messages.len() > 1).then(|| Box::new(nested(&messages[1..]))))
    }

    #[test]
    fn describes_errors_in_plain_words() {
        let table: [(&[&str], &str); 8] = [
            (&["Connection refused (os error 111)"], "connection refused"),
            (&["writing /A", "No space left on device (os error 28)"], "writing /A: no space left on device"),
            (&["Log: Broken pipe (os error 32)", "Broken pipe (os error 32)"], "Log: broken pipe"),
            (&["I/O error (os error 5)"], "I/O error"),
            (&["failed to lookup address information: Name or service not known"], "the host name does not resolve"),
            (&["no response", "connection closed before message completed"], "no response: the connection was closed"),
            (&["Slack returned (os error handling)"], "Slack returned (os error handling)"),
            (&["a", "b", "Échec (os error 1)"], "a: b: Échec"),
        ];
        for (messages, text) in table {
            assert_eq!(describe(&nested(messages)), text);
        }
    }

    #[test]
    fn replaces_or_drops_the_outer_messages() {
        let error = nested(&["request failed", "tcp connect error", "Connection refused (os error 111)"]);
        assert_eq!(root_cause(&error), "connection refused");
        assert_eq!(describe_as("polling", &error), "polling: tcp connect error: connection refused");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn describes_errors_of_the_operating_system() {
        assert_eq!(describe(&std::io::Error::from_raw_os_error(111)), "connection refused");
    }
}
