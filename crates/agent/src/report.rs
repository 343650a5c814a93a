//! The texts that both the commands and the running agent print.

mod chains;
pub(crate) mod counter;
pub(crate) mod coverage;
pub(crate) mod holds;
pub(crate) mod probe;
pub(crate) mod readings;
pub(crate) mod route;
pub(crate) mod routing;
pub(crate) mod series;
pub(crate) mod status;
pub(crate) mod status_line;
pub(crate) mod summary;

use std::io::{self, ErrorKind, Write as _};

use tidegate::event::Event;

use crate::failure::Failure;

/// Writes to standard output, and waits for a slow reader. Returns whether there still is a reader.
pub(crate) fn print(text: &str) -> Result<bool, Failure> {
    let mut output = io::stdout().lock();
    match output.write_all(text.as_bytes()).and_then(|()| output.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(Failure::Failed(format!("cannot write to standard output: {error}"))),
    }
}

/// Describes an event in one line.
pub(crate) fn describe_event(event: &Event) -> String {
    match event {
        Event::Issue(issue) => {
            format!("issue {}, {}: {}", issue.state.as_str(), issue.severity, issue.summary)
        }
        Event::Notification(notification) => {
            format!("notification, {}: {}", notification.severity, notification.message)
        }
        Event::Log(record) => format!("log: {}", record.message),
        Event::Metric(sample) => format!("metric: {} {} {}", sample.name, sample.value(), sample.unit),
    }
}
