//! Connects a chat to the HTTP sink: reads its secrets, and turns its replies into errors without them.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use serde_json::Value;
use tidegate_base::{Revealed, Secret};
use tidegate_http::{Dialect, ProbeStep, Step, failure, is_web_page, rejection, retry_after, reveal, url_secrets};
use tidegate_sink::{Delivery, Listener, Outcome, Probe, Profile, Reason, SinkError, SinkErrorKind};

use crate::conversation::{Answer, Conversation};
use crate::{Access, Chat, Reply};

/// The name of a channel can be its only protection. Shorter names are often ordinary words.
const SHORTEST_MASKED_CHANNEL: usize = 10;
/// The longest limit on edits for which the whole integration waits. Beyond it, other issues continue.
const LONGEST_SHARED_WAIT: Duration = Duration::from_secs(5);
/// The longest limit on edits that is waited out. The next page of the same issue waits behind the edit.
const LONGEST_EDIT_WAIT: Duration = Duration::from_mins(2);

/// A [`Chat`] with its address, as a [`Dialect`]. [`ChatBuilder`](crate::ChatBuilder) creates it.
#[derive(Clone)]
pub struct ChatDialect<C> {
    pub(crate) chat: C,
    pub(crate) profile: Profile,
    pub(crate) url: Setting,
    pub(crate) token: Option<Setting>,
    pub(crate) channel: String,
    pub(crate) listener: Option<Arc<dyn Listener>>,
}

// A listener does not have these bounds. The dialect never calls it.
impl<C: UnwindSafe> UnwindSafe for ChatDialect<C> {}
impl<C: RefUnwindSafe> RefUnwindSafe for ChatDialect<C> {}

/// [`read_delivery`] or [`read_probe`].
type Reader<C> = fn(&C, &Response<Bytes>, &Value) -> Reply;

fn read_delivery<C: Chat>(chat: &C, response: &Response<Bytes>, body: &Value) -> Reply {
    let is_confirmed = !C::NEEDS_BODY && response.status().is_success() && !is_web_page(response);
    match chat.read(response.status(), body) {
        Reply::Failed(SinkErrorKind::Unconfirmed) if is_confirmed => Reply::Accepted(None),
        reply => reply,
    }
}

fn read_probe<C: Chat>(chat: &C, response: &Response<Bytes>, body: &Value) -> Reply {
    chat.read_probe(response.status(), body)
}

/// A secret with the name of its setting.
#[derive(Clone)]
pub(crate) struct Setting {
    pub(crate) key: &'static str,
    pub(crate) secret: Secret,
}

/// The values of the secrets for one step.
struct Secrets {
    url: Revealed,
    token: Option<Revealed>,
}

impl Secrets {
    fn access(&self) -> Access<'_> {
        Access { url: &self.url, token: self.token.as_deref() }
    }
}

impl<C: Chat> ChatDialect<C> {
    fn secrets(&self) -> Result<Secrets, SinkError> {
        let read = |setting: &Setting| reveal(&setting.secret, &format!("the `{}` of {}", setting.key, C::NAME));
        Ok(Secrets { url: read(&self.url)?, token: self.token.as_ref().map(read).transpose()? })
    }

    fn read(
        &self,
        reader: Reader<C>,
        response: &Response<Bytes>,
        secrets: &Secrets,
        now: DateTime<Utc>,
    ) -> Result<Answer, SinkError> {
        let parts = url_secrets(&secrets.url);
        let channel = Some(&self.channel).filter(|channel| channel.len() >= SHORTEST_MASKED_CHANNEL);
        let masked: Vec<&str> =
            parts.iter().chain(channel).map(String::as_str).chain(secrets.token.as_deref()).collect();
        let failed = |kind| failure(kind, C::NAME, response, &masked, now);
        let reason = || rejection(format!("{} returned {}", C::NAME, response.status()), response, &masked);
        let body = serde_json::from_slice(response.body()).unwrap_or_default();
        match reader(&self.chat, response, &body) {
            Reply::Accepted(id) => Ok(Answer::Accepted(id)),
            Reply::NotEditable => Ok(Answer::NotEditable(reason())),
            Reply::Rejected => Ok(Answer::Rejected(reason())),
            Reply::Throttled(None) => Err(failed(SinkErrorKind::Throttled)),
            Reply::Throttled(Some(wait)) => Err(failed(SinkErrorKind::Throttled).with_retry_after(wait)),
            Reply::EditsThrottled(wait) => match wait.or_else(|| retry_after(response, now)) {
                Some(wait) if wait <= LONGEST_SHARED_WAIT => {
                    Err(failed(SinkErrorKind::Throttled).with_retry_after(wait))
                }
                Some(wait) if wait > LONGEST_EDIT_WAIT => Ok(Answer::NotEditable(reason())),
                // `Throttled` has no backoff for a single event.
                _ => Err(failed(SinkErrorKind::Unavailable).of_item()),
            },
            Reply::Misconfigured(advice) => Err(failed(SinkErrorKind::Misconfigured).with_advice(&advice)),
            Reply::Failed(kind) => Err(self.with_advice(failed(kind))),
        }
    }

    /// Names the setting that can cause an error.
    fn with_advice(&self, error: SinkError) -> SinkError {
        let setting = match error.kind() {
            SinkErrorKind::Unauthorized => self.token.as_ref().unwrap_or(&self.url),
            SinkErrorKind::Misconfigured | SinkErrorKind::Gone => &self.url,
            _ => return error,
        };
        error.with_advice(&format!("check `{}`", setting.key))
    }
}

impl<C: Chat> Dialect for ChatDialect<C> {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        let Some(mut conversation) = Conversation::new(&self.chat, delivery) else {
            let reason = Reason::new(format!("the {} sink supports issues and notifications only", C::NAME));
            return Ok(Step::Done(Outcome::Rejected(reason)));
        };
        let secrets = self.secrets()?;
        for response in responses {
            if let Some(reason) = conversation.handle(self.read(read_delivery, response, &secrets, now)?)? {
                return Ok(Step::Done(Outcome::Rejected(reason)));
            }
        }
        conversation.step(&secrets.access())
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.listener.clone()
    }

    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        let secrets = self.secrets()?;
        let probe = Probe::new().with_unproven(format!("{} shows the messages (none was sent)", C::NAME));
        let Some(response) = responses.first() else {
            return match self.chat.probe(&secrets.access()) {
                Some(call) => Ok(ProbeStep::send(call.harmless().build()?)),
                None => Ok(ProbeStep::Done(probe.blind_to_credentials())),
            };
        };
        Ok(ProbeStep::Done(match self.read(read_probe, response, &secrets, now)? {
            Answer::Accepted(_) => probe.with_proven(format!("{} accepts the address and the credentials", C::NAME)),
            // A service may check the message before the credentials.
            Answer::NotEditable(_) | Answer::Rejected(_) => {
                probe.with_proven(format!("a server responds at `{}`", self.url.key)).blind_to_credentials()
            }
        }))
    }
}

impl<C> fmt::Debug for ChatDialect<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChatDialect").field("destination", self.profile.destination()).finish_non_exhaustive()
    }
}
