mod body;
mod channel;
mod click;
mod limits;
mod message;
mod socket_mode;

use std::collections::BTreeSet;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_event::IssueEvent;

use self::channel::Channel;
pub use self::click::SlackClick;
pub use self::message::SlackMessage;
use self::socket_mode::App;
pub use self::socket_mode::SlackSocketMode;
use super::http::{Mock, header, http_mock, with_header};
use crate::conformance::Shown;
use crate::server::{json as json_response, text};
use crate::shared::Shared;

/// The scopes of a correctly installed app.
const SCOPES: [&str; 4] = ["chat:write", "chat:write.public", "channels:history", "metadata.message:read"];
/// The path of incoming webhooks. They need no token: the URL is the secret.
const WEBHOOKS: &str = "/services/";
/// The path of the `response_url` of a click. It needs no token either.
const RESPONSES: &str = "/actions/";

/// A mock of Slack: one channel with its messages, and the limits that Slack enforces.
///
/// It responds to the requests of a real sink, behind a [`Server`](crate::server::Server) or called directly. The path
/// in front of the method name is ignored.
///
/// | request | effect |
/// |---|---|
/// | `chat.postMessage` | posts a message with a new `ts`, or a reply |
/// | `chat.update` | edits it as Slack does: omitted attachments stay, blocks are removed by a new text |
/// | `conversations.history` | returns pages of messages, newest first; metadata only if requested and allowed |
/// | `auth.test` | returns team, user and scopes |
/// | `apps.connections.open` | returns the address of a WebSocket, after [`start_socket_mode`](Self::start_socket_mode) |
/// | `/actions/…` | the `response_url` of a [click](SlackSocketMode::click): shows a text to the user |
/// | `/services/…` | an incoming webhook: posts a new message every time and returns no `ts` |
/// | a [refused](Self::with_refused) text | fails with `restricted_text`, a code that clients do not recognise |
///
/// Arguments are a form, or JSON for `chat.…` methods; other content types fail with `invalid_post_type`. By default
/// the token is valid and has all scopes, pages are as long as requested, and rates are not limited. Clones are the
/// same Slack.
///
/// ```
/// use tidegate_testkit::model::SlackService;
/// use tidegate_testkit::server::Server;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let slack = SlackService::new("C0TIDE00001", "xoxb-t0ken");
/// let mock = slack.clone();
/// let server = Server::start(move |request| mock.answer(request)).await;
/// // … a sink with the endpoint `server.url()` opens and closes an issue …
/// # drop(server);
/// assert!(slack.messages().iter().all(|message| message.is_green()));
/// assert_eq!(slack.complaints(), [""; 0]);
/// # });
/// ```
#[derive(Clone)]
pub struct SlackService(Shared<Mock<Slack, SlackRequest>>);

/// A request to Slack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlackRequest {
    /// The method, such as `chat.update`; `webhook` for an incoming webhook.
    pub method: String,
    /// When it arrived.
    pub at: DateTime<Utc>,
    /// The error code, if it failed.
    pub error: Option<String>,
}

struct Slack {
    token: String,
    token_good: bool,
    scopes: BTreeSet<String>,
    channel: Channel,
    limits_rates: bool,
    /// The app is distributed outside the Marketplace.
    is_distributed: bool,
    app: Option<Shared<App>>,
}

http_mock!(SlackService, SlackRequest);

impl SlackService {
    /// Creates a workspace whose app has `token` and is a member of the channel with the ID `channel`. All webhooks
    /// post to this channel.
    pub fn new(channel: impl Into<String>, token: impl Into<String>) -> Self {
        Self(Mock::shared(Slack {
            token: token.into(),
            token_good: true,
            scopes: SCOPES.map(str::to_owned).into(),
            channel: Channel::new(channel.into()),
            limits_rates: false,
            is_distributed: false,
            app: None,
        }))
    }

    /// Removes the scope to read the channel from the token.
    pub fn without_history(self) -> Self {
        self.set_scopes(["chat:write"]);
        self
    }

    /// Limits a page of the history to `messages`; at least 1.
    pub fn with_page(self, messages: usize) -> Self {
        self.0.lock().service.channel.page = messages.max(1);
        self
    }

    /// Enables rate limits: 60 posts, 50 edits and 50 history requests a minute.
    pub fn with_rates(self) -> Self {
        self.0.lock().service.limits_rates = true;
        self
    }

    /// Limits searches as for an app that is distributed outside Slack's Marketplace: one a minute, with 15 messages.
    pub fn with_distributed_app(self) -> Self {
        let mut mock = self.0.lock();
        mock.service.is_distributed = true;
        mock.service.channel.page = mock.service.channel.page.min(limits::DISTRIBUTED_PAGE);
        drop(mock);
        self
    }

    /// Revokes or restores the token. A revoked one fails with `invalid_auth`, and a webhook with `invalid_token`.
    pub fn set_token_good(&self, good: bool) {
        self.0.lock().service.token_good = good;
    }

    /// Replaces the scopes of the token. `channels:history` is required to read messages, `metadata.message:read` to
    /// read their metadata, and `chat:write` to post.
    pub fn set_scopes<'a>(&self, scopes: impl IntoIterator<Item = &'a str>) {
        self.0.lock().service.scopes = scopes.into_iter().map(str::to_owned).collect();
    }

    /// Returns the messages in the channel, oldest first.
    pub fn messages(&self) -> Vec<SlackMessage> {
        self.all().into_iter().filter(|message| !message.deleted).collect()
    }

    /// Returns all messages, including deleted ones, oldest first.
    pub fn all(&self) -> Vec<SlackMessage> {
        self.0.lock().service.channel.messages.clone()
    }

    /// Returns the texts of replies to messages, oldest first.
    pub fn replies(&self) -> Vec<String> {
        self.0.lock().service.channel.replies.clone()
    }

    /// Returns the messages in the channel with `id` in their metadata: an episode or the id of a notification.
    pub fn about(&self, id: &str) -> Vec<SlackMessage> {
        self.messages().into_iter().filter(|message| message.id() == Some(id)).collect()
    }

    /// Deletes a message as a user would. Returns whether it existed.
    pub fn delete(&self, ts: &str) -> bool {
        self.0.lock().service.channel.find(ts).map(|message| message.deleted = true).is_some()
    }

    /// Deletes all messages as a user would.
    pub fn delete_all(&self) {
        self.0.lock().service.channel.messages.iter_mut().for_each(|message| message.deleted = true);
    }

    /// Returns the state of the episode of `issue`: that of its last message. Each message is a copy.
    pub fn shown(&self, issue: &IssueEvent) -> Shown {
        let about = self.about(&issue.episode.to_string());
        Shown { open: about.last().is_some_and(SlackMessage::is_open), copies: about.len() }
    }

    /// Returns the same for messages posted by a webhook. These cannot be edited, so all messages of an episode count
    /// as one copy.
    pub fn shown_at_webhook(&self, issue: &IssueEvent) -> Shown {
        let episode = issue.episode.to_string();
        let messages = self.messages();
        let last = messages.iter().rfind(|message| message.mentions(&episode));
        Shown { open: last.is_some_and(SlackMessage::is_open), copies: usize::from(last.is_some()) }
    }
}

impl Mock<Slack, SlackRequest> {
    fn respond(&mut self, request: &Request<Bytes>, now: DateTime<Utc>) -> (Response<Bytes>, SlackRequest) {
        let path = request.uri().path();
        if let Some((_, envelope)) = path.split_once(RESPONSES) {
            let response = self.reply_to_click(envelope, request);
            let error = (!response.status().is_success()).then(|| "invalid_url".to_owned());
            return (response, SlackRequest { method: "response_url".to_owned(), at: now, error });
        }
        let is_webhook = path.contains(WEBHOOKS);
        let method = if is_webhook { "webhook" } else { path.rsplit('/').next().unwrap_or_default() };
        let result = self.apply(method, request, now);
        let error = result.as_ref().err().map(|refusal| refusal.code.clone());
        let response = match result {
            Ok(_) if is_webhook => text(200, "ok"),
            Err(refusal) if is_webhook => refusal.of_webhook(),
            result => {
                let response = result.map_or_else(|refusal| refusal.of_method(), |body| json_response(200, &body));
                with_header(response, "x-oauth-scopes", &self.service.scopes())
            }
        };
        (response, SlackRequest { method: method.to_owned(), at: now, error })
    }

    fn apply(&mut self, method: &str, request: &Request<Bytes>, now: DateTime<Utc>) -> Result<Value, Refusal> {
        let token = header(request, "authorization").strip_prefix("Bearer ");
        if method == "apps.connections.open" {
            return match &self.service.app {
                _ if token == Some(&*self.service.token) => Err(Refusal::new("not_allowed_token_type")),
                Some(app) if self.service.token_good => app.lock().open(token, header(request, "host")),
                _ => Err(Refusal::new("invalid_auth")),
            };
        }
        if !self.service.token_good || (method != "webhook" && token != Some(&*self.service.token)) {
            return Err(Refusal::new("invalid_auth"));
        }
        let body = self.read(method, request)?;
        limits::rate(method, &self.service, now, &self.requests)?;
        if let Some(scope) = match method {
            "chat.postMessage" | "chat.update" => Some("chat:write"),
            "conversations.history" => Some("channels:history"),
            _ => None,
        } {
            self.service.require(scope)?;
            self.service.channel.require(&body)?;
        }
        match method {
            "auth.test" => Ok(json!({ "ok": true, "team": "Example", "user": "tidegate" })),
            "conversations.history" => {
                let with_metadata = self.service.scopes.contains("metadata.message:read");
                Ok(self.service.channel.history(&body, with_metadata))
            }
            "webhook" | "chat.postMessage" => {
                self.check(&body)?;
                Ok(self.service.channel.post(&body, now))
            }
            "chat.update" => {
                self.check(&body)?;
                self.service.channel.update(&body)
            }
            _ => {
                self.complaints.push(format!("unknown method: {method}"));
                Err(Refusal::new("unknown_method"))
            }
        }
    }

    fn reply_to_click(&mut self, envelope: &str, request: &Request<Bytes>) -> Response<Bytes> {
        let click = self.service.app.as_ref().and_then(|app| app.lock().click(envelope));
        let Some(click) = click else { return text(404, "invalid_url") };
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        if body["replace_original"] != false || body["response_type"] != "ephemeral" {
            self.complaints.push(format!("the reply to a click replaces the message or is visible to all: {body}"));
        }
        click.set_reply(body["text"].as_str().unwrap_or_default());
        json_response(200, &json!({ "ok": true }))
    }

    fn read(&mut self, method: &str, request: &Request<Bytes>) -> Result<Value, Refusal> {
        let body = body::read(method, request);
        if body.is_err() || (method != "webhook" && body::lacks_charset(request)) {
            let content_type = request.headers().get("content-type");
            self.complaints.push(format!("{method} with the content type {content_type:?}"));
        }
        body.map_err(Refusal::new)
    }

    fn check(&mut self, body: &Value) -> Result<(), Refusal> {
        if self.refuses(body["text"].as_str().unwrap_or_default()) {
            return Err(Refusal::new("restricted_text"));
        }
        let result = limits::check(body);
        // Probes of a webhook send an empty object on purpose.
        if let Err(code) = result
            && body.as_object().is_some_and(|body| !body.is_empty())
        {
            self.complaints.push(format!("{code}: {body}"));
        }
        result.map_err(Refusal::new)
    }
}

impl Slack {
    fn scopes(&self) -> String {
        self.scopes.iter().map(String::as_str).collect::<Vec<_>>().join(",")
    }

    fn require(&self, scope: &str) -> Result<(), Refusal> {
        if self.scopes.contains(scope) {
            return Ok(());
        }
        Err(Refusal { missing: Some((scope.to_owned(), self.scopes())), ..Refusal::new("missing_scope") })
    }
}

/// A failed request.
#[derive(Debug)]
struct Refusal {
    code: String,
    /// The required scope and the scopes of the token.
    missing: Option<(String, String)>,
    /// In seconds.
    retry_after: Option<u64>,
}

impl Refusal {
    fn new(code: &str) -> Self {
        Self { code: code.to_owned(), missing: None, retry_after: None }
    }

    fn of_method(&self) -> Response<Bytes> {
        let mut body = json!({ "ok": false, "error": self.code });
        if let Some((needed, provided)) = &self.missing {
            body["needed"] = needed.as_str().into();
            body["provided"] = provided.as_str().into();
        }
        self.with_retry_after(json_response(if self.retry_after.is_some() { 429 } else { 200 }, &body))
    }

    fn of_webhook(&self) -> Response<Bytes> {
        let (status, word) = match self.code.as_str() {
            "invalid_auth" => (403, "invalid_token"),
            "no_text" => (400, "no_text"),
            "too_many_attachments" => (400, "too_many_attachments"),
            "ratelimited" => (429, ""),
            _ => (400, "invalid_payload"),
        };
        self.with_retry_after(text(status, word))
    }

    fn with_retry_after(&self, response: Response<Bytes>) -> Response<Bytes> {
        match self.retry_after {
            Some(seconds) => with_header(response, "retry-after", &seconds.to_string()),
            None => response,
        }
    }
}

#[cfg(test)]
mod tests;
