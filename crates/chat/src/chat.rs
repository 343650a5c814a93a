use std::fmt;
use std::time::Duration;

use http::StatusCode;
use serde_json::Value;
use tidegate_http::{Call, Verdict};
use tidegate_sink::{Rate, SinkErrorKind};

use crate::{Format, Message};

/// The protocol of a chat service. It builds requests and reads responses, and does no I/O.
pub trait Chat: Send + Sync + 'static {
    /// The name of the service in messages, such as `Discord`.
    const NAME: &'static str;
    /// The limits and the escaping of texts.
    const FORMAT: Format;
    /// Whether the service can [edit](Self::edit) a message.
    const EDITS: bool = false;
    /// Whether only the body of a 2xx confirms a request. If not, a 2xx with an incomplete or unexpected body is a delivery,
    /// even if [`read`](Self::read) finds it unconfirmed, except for a web page. A chat that edits still needs the ID of a post.
    const NEEDS_BODY: bool = true;
    /// The parameter in the query of the address that selects a channel or a thread. Another value is another destination.
    const CHANNEL_PARAMETER: Option<&'static str> = None;

    /// Returns the request that posts a new message.
    fn post(&self, access: &Access<'_>, message: &Message) -> Call;

    /// Returns the request that replaces the content of the message `id`, without notifying anyone. It is called only if
    /// [`EDITS`](Self::EDITS) is set.
    fn edit(&self, access: &Access<'_>, id: &str, message: &Message) -> Call {
        let _ = id;
        self.post(access, message)
    }

    /// Returns a request that checks the address and the credentials, and posts nothing. The service may accept it, or
    /// reject it as an invalid message. By default, there is none.
    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        let _ = access;
        None
    }

    /// Returns the meaning of a response. `body` is null if it is not JSON.
    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        let _ = body;
        Reply::of(status)
    }

    /// Returns the meaning of the response to the [probe](Self::probe). Only [`Reply::Accepted`] proves the credentials.
    /// Default: as for a message.
    fn read_probe(&self, status: StatusCode, body: &Value) -> Reply {
        self.read(status, body)
    }

    /// Returns the highest rate of messages. Default: one a second, in bursts of three.
    fn rate(&self) -> Rate {
        Rate::new(3, Duration::from_secs(3))
    }
}

/// The address and the credentials for a request.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Access<'a> {
    /// The address of the webhook or the API.
    pub url: &'a str,
    /// The [token](crate::ChatBuilder::with_token), if there is one.
    pub token: Option<&'a str>,
}

/// The meaning of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reply {
    /// The service has accepted the request. A chat that edits returns the ID of a new message.
    Accepted(Option<String>),
    /// The message cannot be edited any more, for example because someone has deleted it.
    NotEditable,
    /// The service will never accept this message.
    Rejected,
    /// The service limits the rate. Without a time, that of the header `Retry-After` applies.
    Throttled(Option<Duration>),
    /// A setting is wrong. The text is the advice for the operator, such as ``check `chat_id` ``.
    Misconfigured(String),
    /// The request has failed.
    Failed(SinkErrorKind),
    /// The service limits edits, but accepts new messages. Without a time, that of the header `Retry-After` applies.
    EditsThrottled(Option<Duration>),
}

impl Reply {
    /// Returns the usual meaning of a status. See [`Verdict`].
    pub fn of(status: StatusCode) -> Self {
        match Verdict::of(status) {
            Verdict::Accepted => Self::Accepted(None),
            Verdict::Rejected => Self::Rejected,
            Verdict::Failed(kind) => Self::Failed(kind),
        }
    }
}

impl fmt::Debug for Access<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").finish_non_exhaustive()
    }
}
