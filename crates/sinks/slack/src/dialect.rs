use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use tidegate_base::Secret;
use tidegate_http::{Call, Dialect, ProbeStep, Step, reveal};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Reason, SinkError, SinkErrorKind};

use crate::channel::{Channel, Channels};
use crate::exchange::{Bot, Exchange, with_form};
use crate::payload::is_moved;
use crate::response::{Body, Method, Reply, interpret, quoted, scopes};
use crate::search::Searches;
use crate::{Updates, webhook};

/// The longest name of a user or workspace in a message, in characters.
const MAX_NAME: usize = 80;

/// Slack's protocol, for an [`HttpSink`](tidegate_http::HttpSink). See the [crate](crate). Clones share their unfinished
/// searches for messages.
#[derive(Clone)]
pub struct Slack {
    profile: Profile,
    target: Target,
    searches: Searches,
    channels: Channels,
    listener: Option<Arc<dyn Listener>>,
}

// The HTTP client of the listener has trait objects without these bounds. The dialect never calls it.
impl UnwindSafe for Slack {}
impl RefUnwindSafe for Slack {}

/// The destination of messages, with its credentials.
#[derive(Clone)]
pub(crate) enum Target {
    Bot { channel: Channel, token: Secret, endpoint: String, updates: Updates },
    Webhook { url: Secret },
}

impl Slack {
    pub(crate) fn new(profile: Profile, target: Target, listener: Option<Arc<dyn Listener>>) -> Self {
        Self { profile, target, searches: Searches::default(), channels: Channels::default(), listener }
    }
}

impl Dialect for Slack {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        self.step_with_fields(delivery, &FieldValues::new(), responses, now)
    }

    fn step_with_fields(
        &self,
        delivery: &Delivery,
        fields: &FieldValues,
        responses: &[Response<Bytes>],
        now: DateTime<Utc>,
    ) -> Result<Step, SinkError> {
        let (channel, token, endpoint, updates) = match &self.target {
            Target::Bot { channel, token, endpoint, updates } => {
                (channel, reveal(token, "Slack's `token`")?, endpoint, *updates)
            }
            Target::Webhook { url } => {
                return webhook::step(&reveal(url, "Slack's `webhook_url`")?, delivery, fields, responses, now);
            }
        };
        let buttons = self.listener.as_ref().map(|_| &**self.profile.destination());
        let bot = Bot {
            endpoint,
            channel,
            token: &token,
            updates,
            buttons,
            searches: &self.searches,
            channels: &self.channels,
        };
        if is_moved(&delivery.event) {
            return bot.end_moved(delivery, responses, now);
        }
        let Some(mut exchange) = Exchange::new(delivery, fields, bot, responses.len(), now)? else {
            return Ok(Step::Done(unsupported()));
        };
        for response in responses {
            if let Some(outcome) = exchange.handle_response(response)? {
                exchange.end_search();
                return Ok(Step::Done(outcome));
            }
        }
        Ok(Step::send(exchange.request()?))
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.listener.clone()
    }

    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        let (channel, token, endpoint) = match &self.target {
            Target::Bot { channel, token, endpoint, .. } => (channel, reveal(token, "Slack's `token`")?, endpoint),
            Target::Webhook { url } => return webhook::probe(&reveal(url, "Slack's `webhook_url`")?, responses, now),
        };
        let Some(response) = responses.first() else {
            let call = Call::post(endpoint, "/auth.test").with_bearer(&token);
            return Ok(ProbeStep::send(with_form(call, &[]).harmless().build()?));
        };
        match interpret(Method::AuthTest, response, &token, now) {
            Reply::Ok(body) => probe_of(&body, channel.configured(), response, &token).map(ProbeStep::Done),
            Reply::Failed(error) => Err(error),
            Reply::NotEditable(reason) | Reply::InvalidLayout(reason) | Reply::Rejected(reason) => {
                let advice = "check that `token` is the app's bot token, which begins with xoxb-, and that `endpoint` is Slack's";
                Err(SinkError::new(SinkErrorKind::Misconfigured, format!("{reason}; {advice}")))
            }
        }
    }
}

pub(crate) fn unsupported() -> Outcome {
    Outcome::Rejected(Reason::new("the Slack sink supports issues and notifications only"))
}

/// Returns the result of a probe with a valid token.
fn probe_of(body: &Body, channel: &str, response: &Response<Bytes>, token: &str) -> Result<Probe, SinkError> {
    let granted: Option<Vec<&str>> = scopes(response).map(Iterator::collect);
    let lacks = |scope: &str| granted.as_ref().is_some_and(|granted| !granted.contains(&scope));
    if lacks("chat:write") {
        let message = "the token lacks the scope chat:write; add it to the app and install the app again";
        return Err(SinkError::new(SinkErrorKind::Unauthorized, message));
    }
    let name = |name: &Option<String>| quoted(name.as_deref(), MAX_NAME, token);
    let (user, team) = (name(&body.user), name(&body.team));
    let mut probe = Probe::new().with_proven(format!("the token belongs to {user} in the workspace {team}"));
    if granted.is_some() {
        probe = probe.with_proven("the token has the scope chat:write");
    }
    probe = probe.with_unproven(format!("{user} can post in the channel {channel} (no message was sent)"));
    let no_search = lacks("metadata.message:read") || (lacks("channels:history") && lacks("groups:history"));
    if granted.is_some() && !no_search {
        return Ok(probe.with_proven("the token has the scopes to find a message after a lost response"));
    }
    Ok(probe.with_unproven(
        "the token can find a message after a lost response; this needs the scopes metadata.message:read and \
         channels:history (or groups:history), otherwise the message is posted again and marked as a possible duplicate",
    ))
}

impl fmt::Debug for Slack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secret = match &self.target {
            Target::Bot { token, .. } => token,
            Target::Webhook { url } => url,
        };
        f.debug_struct("Slack").field("destination", self.profile.destination()).field("secret", secret).finish()
    }
}
