//! Renders events as log messages: JSON objects on one line, whose `message` is the original one.

mod line;
mod oversize;

use tidegate_event::Event;
use tidegate_sink::{Delivery, Reason};

use self::line::{Context, LogLine, issue_line, notification_line};
pub(crate) use self::oversize::MAX_MESSAGE;
pub use self::oversize::Oversize;

/// The messages of one event.
#[derive(Debug)]
pub(crate) enum Messages {
    One(String),
    /// The pieces of a log line that is too large for one message.
    Many(Vec<String>),
}

/// Renders an event in messages of at most `limit` bytes.
pub(crate) fn render(delivery: &Delivery, limit: usize, oversize: Oversize) -> Result<Messages, Reason> {
    let context = Context::new(delivery);
    match &*delivery.event {
        Event::Log(record) => {
            let message = LogLine::new(record, context).json(delivery.event.size_bytes());
            if message.len() <= limit {
                return Ok(Messages::One(message));
            }
            oversize::fit(record, context, limit, oversize)
        }
        Event::Issue(issue) => oversize::shorten(limit, |length| issue_line(issue, context, length)),
        Event::Notification(notification) => {
            oversize::shorten(limit, |length| notification_line(notification, context, length))
        }
        Event::Metric(_) => {
            Err(Reason::new("CloudWatch Logs does not accept metrics; use the sink `cloudwatch-metrics` for them"))
        }
    }
}
