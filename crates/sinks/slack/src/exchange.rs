//! The delivery of one event with a bot token: edit, search or post a message.

mod earlier_copy;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::CONTENT_TYPE;
use http::{Request, Response};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tidegate_event::{Event, Severity};
use tidegate_http::{Call, Step, url_encoded};
use tidegate_sink::{Delivery, FieldValues, Outcome, Receipt, SinkError, SinkErrorKind};

use crate::channel::{self, Channel, Channels, Relation};
use crate::pace::Counted;
use crate::payload::{Layout, Tag, edited_message, message, moved_message, new_location, reply_text};
use crate::response::{Body, Method, Reply, interpret, refuses_token};
use crate::search::{Searches, search_fields};
use crate::{Updates, buttons, mention};

/// The ID of a message, stored as the receipt. `ts` looks like a number but is an identifier.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct MessageId {
    channel: String,
    ts: String,
    /// The severity of an issue in the message. Missing in receipts of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    severity: Option<Severity>,
    /// The last attempt failed while it posted a reply.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    unconfirmed_reply: bool,
    /// The value of `channel`, if the message is not in the default channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    selected: Option<String>,
    /// The name of the default channel, if the message is there. The setting can change while the issue is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    default: Option<String>,
    /// The message in the channel that the issue has left, until it has its last edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    left: Option<Box<Self>>,
}

impl MessageId {
    fn new(channel: String, ts: String, severity: Option<Severity>) -> Self {
        Self { channel, ts, severity, unconfirmed_reply: false, selected: None, default: None, left: None }
    }

    /// Reads the receipt of a delivery. After an unconfirmed first post, it only has the severity and the selected channel.
    fn prior(delivery: &Delivery) -> Self {
        delivery.prior.as_ref().and_then(|receipt| receipt.read().ok()).unwrap_or_default()
    }

    fn is_known(&self) -> bool {
        !self.channel.is_empty() && !self.ts.is_empty()
    }
}

/// The channel and the credentials.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bot<'a> {
    pub(crate) endpoint: &'a str,
    /// The default channel.
    pub(crate) channel: &'a Channel,
    pub(crate) channels: &'a Channels,
    pub(crate) token: &'a str,
    pub(crate) updates: Updates,
    /// The destination that the buttons name; `None` for messages without buttons.
    pub(crate) buttons: Option<&'a str>,
    pub(crate) searches: &'a Searches,
}

impl Bot<'_> {
    /// Returns the last edit of a message whose issue continues in `channel`.
    fn leave(self, id: &MessageId, event: &Event, channel: &str) -> Call {
        let mut body = moved_message(event, channel);
        body.insert("channel".to_owned(), id.channel.clone().into());
        body.insert("ts".to_owned(), id.ts.clone().into());
        Call::post(self.endpoint, "/chat.update").with_bearer(self.token).with_json(&body)
    }

    /// Ends the message of a moved alert. The new channel waits for this, so an archived or deleted one is skipped.
    pub(crate) fn end_moved(
        self,
        delivery: &Delivery,
        responses: &[Response<Bytes>],
        now: DateTime<Utc>,
    ) -> Result<Step, SinkError> {
        let prior = MessageId::prior(delivery);
        match responses.first().map(|response| interpret(Method::Update, response, self.token, now)) {
            None if prior.is_known() => {
                let request = self.leave(&prior, &delivery.event, new_location(&delivery.event)).harmless().build()?;
                Ok(Step::send(Counted { method: Method::Update, further: false }.on(request)))
            }
            reply => {
                if let Some(failed @ Reply::Failed(error)) = &reply
                    && !may_succeed_later(failed)
                {
                    log_lost_edit(&delivery.event, &prior, error);
                }
                after_move(reply)
            }
        }
    }
}

/// Returns the result of the last message about a moved alert. Only a temporary failure is retried.
pub(crate) fn after_move(reply: Option<Reply>) -> Result<Step, SinkError> {
    match reply.filter(may_succeed_later) {
        Some(Reply::Failed(error)) => Err(error),
        _ => Ok(Step::Done(Outcome::Accepted(None))),
    }
}

/// The next request.
#[derive(Debug)]
enum Action {
    Edit(MessageId),
    /// Edit the message for the last time, because the issue continues in another channel.
    Leave(MessageId),
    /// Search the channel's history, from a cursor; empty for the first page.
    Search(String),
    Post,
    /// Reply to an edited message, because Slack notifies nobody about the edit.
    Reply(MessageId),
}

impl Action {
    fn method(&self) -> Method {
        match self {
            Self::Edit(_) | Self::Leave(_) => Method::Update,
            Self::Search(_) => Method::History,
            Self::Post | Self::Reply(_) => Method::Post,
        }
    }
}

/// The state of a delivery, rebuilt from its responses at each step.
#[derive(Debug)]
pub(crate) struct Exchange<'a> {
    delivery: &'a Delivery,
    fields: &'a FieldValues,
    bot: Bot<'a>,
    /// The channel of the message, if it is not the default one.
    selected: Option<Channel>,
    /// The selected channel, after Slack has refused it.
    refused: Option<Channel>,
    /// Whether a higher severity has selected another channel.
    is_moving: bool,
    /// The message in the old channel, if its last edit has failed.
    left: Option<Box<MessageId>>,
    tag: Tag,
    now: DateTime<Utc>,
    action: Action,
    layout: Layout,
    /// Why a posted message may be a duplicate. It is then marked as one.
    maybe_duplicate: Option<String>,
    /// The `ts` of messages that cannot be edited.
    not_editable: Vec<String>,
    pages: usize,
    /// The methods whose responses were processed.
    called: Vec<Method>,
    /// The number of responses of the delivery.
    responses: usize,
}

impl<'a> Exchange<'a> {
    /// Starts with the first request of the delivery, which has received `responses`. Returns `None` for kinds of events that
    /// the sink does not support.
    pub(crate) fn new(
        delivery: &'a Delivery,
        fields: &'a FieldValues,
        bot: Bot<'a>,
        responses: usize,
        now: DateTime<Utc>,
    ) -> Result<Option<Self>, SinkError> {
        let Some(tag) = Tag::of(&delivery.event) else { return Ok(None) };
        let prior = MessageId::prior(delivery);
        let selected =
            channel::selected(delivery, fields, prior.selected.clone()).and_then(|name| bot.channels.get(&name));
        let selected = selected.filter(|selected| selected.configured() != bot.channel.configured());
        let is_other = selected.as_ref().map(Channel::configured) != prior.selected.as_deref();
        let is_moving = delivery.raises_severity() && prior.is_known() && is_other;
        let mut exchange = Self {
            delivery,
            fields,
            bot,
            selected,
            refused: None,
            is_moving,
            left: prior.left.clone(),
            tag,
            now,
            action: Action::Post,
            layout: Layout::Blocks,
            maybe_duplicate: None,
            not_editable: Vec::new(),
            pages: 0,
            called: Vec::new(),
            responses,
        };
        if is_moving {
            exchange.action = Action::Leave(prior);
        } else if prior.is_known() {
            let has_same_name = prior.default.as_ref().is_none_or(|name| name == bot.channel.configured());
            if has_same_name && !exchange.channel().has_id() {
                exchange.channel().set_id(&prior.channel);
            }
            exchange.action = match prior.left {
                Some(left) => Action::Leave(*left),
                None => Action::Edit(prior),
            };
        } else if delivery.maybe_applied {
            exchange.search()?;
        }
        Ok(Some(exchange))
    }

    /// Processes the response to the last request. Returns the outcome if the delivery has ended.
    pub(crate) fn handle_response(&mut self, response: &Response<Bytes>) -> Result<Option<Outcome>, SinkError> {
        let method = self.action.method();
        self.called.push(method);
        let reply = interpret(method, response, self.bot.token, self.now);
        match (&mut self.action, reply) {
            (Action::Search(_), reply) => self.handle_search(reply, response).map(|()| None),
            // The new channel is notified even if the old message cannot be edited. The next delivery repeats the edit.
            (Action::Leave(id), reply) => {
                let old = MessageId::new(id.channel.clone(), id.ts.clone(), None);
                self.left = may_succeed_later(&reply).then(|| Box::new(old));
                self.action = if self.is_moving { Action::Post } else { Action::Edit(MessageId::prior(self.delivery)) };
                Ok(None)
            }
            (Action::Edit(id), Reply::Ok(_)) if needs_reply(self.delivery, self.bot.updates) => {
                self.action = Action::Reply(id.clone());
                Ok(None)
            }
            // One wrong channel must neither lose the message nor pause the messages to all other channels.
            (_, Reply::Failed(error)) if self.selected.is_some() && error.kind() == SinkErrorKind::Misconfigured => {
                self.use_default_channel().map(|()| None)
            }
            (Action::Post, Reply::Rejected(_)) if self.selected.is_some() => self.use_default_channel().map(|()| None),
            (Action::Edit(id) | Action::Reply(id), Reply::Failed(error)) if is_refusal(&error, response) => {
                let id = id.clone();
                self.handle_refusal(id, error)
            }
            (_, Reply::Failed(error)) => Err(error),
            (Action::Reply(_), Reply::NotEditable(_) | Reply::InvalidLayout(_) | Reply::Rejected(_))
                if self.delivery.must_notify() =>
            {
                self.action = Action::Post;
                Ok(None)
            }
            // If nobody must be notified, the edit is enough if Slack refuses the reply.
            (Action::Edit(id), Reply::Ok(_)) | (Action::Reply(id), _) => {
                let receipt = MessageId::new(id.channel.clone(), id.ts.clone(), severity(&self.delivery.event));
                Ok(Some(Outcome::Accepted(self.receipt(receipt))))
            }
            (Action::Post, Reply::Ok(body)) => self.handle_post(*body).map(Some),
            // An unknown error may concern only edits. The old message would then show the issue as open for ever.
            (Action::Edit(id), Reply::NotEditable(_) | Reply::Rejected(_)) => {
                let ts = std::mem::take(&mut id.ts);
                self.replace(ts).map(|()| None)
            }
            (_, Reply::InvalidLayout(_)) if self.layout == Layout::Blocks => {
                self.layout = Layout::Plain;
                Ok(None)
            }
            (_, Reply::NotEditable(reason) | Reply::InvalidLayout(reason) | Reply::Rejected(reason)) => {
                Ok(Some(Outcome::Rejected(reason)))
            }
        }
    }

    /// Decides what follows if Slack refuses the channel of an earlier message, so that only the present one pauses the sink.
    fn handle_refusal(&mut self, id: MessageId, error: SinkError) -> Result<Option<Outcome>, SinkError> {
        let is_closed = matches!(&*self.delivery.event, Event::Issue(issue) if issue.is_closed());
        match self.channel().relation(&id.channel, MessageId::prior(self.delivery).default.as_deref()) {
            Relation::Same => Err(error),
            Relation::Former if is_closed => {
                log_lost_edit(&self.delivery.event, &id, &error);
                let note = format!("not edited in its former channel: {}", error.context());
                Ok(Some(Outcome::Accepted(Receipt::new(&id).ok().map(|receipt| receipt.with_note(note)))))
            }
            // The post shows whether the present channel works.
            Relation::Former | Relation::SameName => self.replace(id.ts).map(|()| None),
        }
    }

    fn channel(&self) -> &Channel {
        self.selected.as_ref().unwrap_or(self.bot.channel)
    }

    fn use_default_channel(&mut self) -> Result<(), SinkError> {
        self.refused = self.selected.take();
        self.maybe_duplicate = None;
        self.pages = 0;
        let prior = MessageId::prior(self.delivery);
        // The old message names the channel that Slack has refused.
        if self.is_moving && prior.selected.is_some() {
            self.action = Action::Leave(prior);
            return Ok(());
        }
        self.action = Action::Post;
        if self.delivery.maybe_applied { self.search() } else { Ok(()) }
    }

    fn with_channels(&self, id: MessageId) -> MessageId {
        let selected = self.selected.as_ref().map(|channel| channel.configured().to_owned());
        let prior = MessageId::prior(self.delivery);
        let name = self.bot.channel.configured();
        let default = match prior.default {
            Some(default) if prior.channel == id.channel => Some(default),
            _ if selected.is_none() && !channel::is_id(name) => Some(name.to_owned()),
            _ => None,
        };
        MessageId { selected, default, left: self.left.clone(), ..id }
    }

    fn receipt(&self, id: MessageId) -> Option<Receipt> {
        let refused = self.refused.as_ref().map(Channel::configured);
        receipt(&self.with_channels(id), self.maybe_duplicate.as_deref(), refused)
    }

    fn handle_post(&self, body: Body) -> Result<Outcome, SinkError> {
        let Some(ts) = body.ts.filter(|ts| !ts.is_empty()) else {
            let message = "Slack confirmed the message without its `ts`";
            return Err(SinkError::new(SinkErrorKind::Unconfirmed, message));
        };
        let channel = body.channel.unwrap_or_else(|| self.channel().id_or_name());
        self.channel().set_id(&channel);
        let prior = MessageId::prior(self.delivery);
        if self.not_editable.contains(&prior.ts) && prior.channel != channel {
            log_lost_edit(&self.delivery.event, &prior, &"its channel is no longer available");
        }
        let id = MessageId::new(channel, ts, severity(&self.delivery.event));
        Ok(Outcome::Accepted(self.receipt(id)))
    }

    /// Returns the next request. All are [harmless](tidegate_http::Harmless): Slack's response always shows whether the
    /// request was applied.
    pub(crate) fn request(&self) -> Result<Request<Bytes>, SinkError> {
        let call = |path| Call::post(self.bot.endpoint, path).with_bearer(self.bot.token);
        let call = match &self.action {
            Action::Edit(id) => call("/chat.update").with_json(&self.edit(id)),
            Action::Leave(id) => self.bot.leave(id, &self.delivery.event, self.channel().configured()),
            Action::Search(cursor) => {
                let mut fields = search_fields(&self.channel().id_or_name(), &self.tag, self.now);
                if !cursor.is_empty() {
                    fields.push(("cursor", cursor.clone()));
                }
                with_form(call("/conversations.history"), &fields)
            }
            Action::Post => call("/chat.postMessage").with_json(&self.post()),
            Action::Reply(id) => call("/chat.postMessage").with_json(&self.reply(id)),
        };
        if let Action::Search(cursor) = &self.action {
            self.bot.searches.record(&self.tag.id, Some(cursor));
        } else if self.called.contains(&Method::History) {
            self.bot.searches.record(&self.tag.id, None);
        }
        let method = self.action.method();
        let counted = Counted { method, further: self.called.contains(&method) };
        Ok(counted.on(call.harmless().with_progress(self.progress()).build()?))
    }

    /// Returns the receipt for the next attempt, in case the response to the next request is lost.
    fn progress(&self) -> Option<Receipt> {
        let prior = MessageId::prior(self.delivery);
        let progress = match &self.action {
            // If the retry finds the message and the severity has risen since, an edit is not enough.
            Action::Post if !prior.is_known() || self.is_moving => {
                MessageId { severity: Some(severity(&self.delivery.event)?), ..MessageId::default() }
            }
            Action::Reply(id) => MessageId { severity: prior.severity, unconfirmed_reply: true, ..id.clone() },
            _ => return None,
        };
        Receipt::new(&self.with_channels(progress)).ok()
    }

    fn reply(&self, id: &MessageId) -> Value {
        let mut body = json!({
            "channel": id.channel,
            "thread_ts": id.ts,
            "reply_broadcast": self.delivery.must_notify(),
            "text": reply_text(&self.delivery.event, MessageId::prior(self.delivery).unconfirmed_reply),
            "unfurl_links": false,
            "unfurl_media": false,
        });
        if self.delivery.must_notify()
            && let Some(body) = body.as_object_mut()
        {
            mention::add(body, self.fields);
        }
        body
    }

    fn edit(&self, id: &MessageId) -> Map<String, Value> {
        let mut body = edited_message(&self.delivery.event, self.layout).unwrap_or_default();
        mention::add(&mut body, self.fields);
        self.add_buttons(&mut body);
        body.insert("channel".to_owned(), id.channel.clone().into());
        body.insert("ts".to_owned(), id.ts.clone().into());
        body
    }

    /// Adds the buttons below the headline, because Slack collapses long attachments.
    fn add_buttons(&self, body: &mut Map<String, Value>) {
        if let (Some(destination), Layout::Blocks) = (self.bot.buttons, self.layout)
            && let Some(Value::Array(blocks)) = body.get_mut("blocks")
        {
            blocks.extend(buttons::block(self.delivery, destination));
        }
    }

    fn post(&self) -> Map<String, Value> {
        let mut body = message(&self.delivery.event, self.layout, self.maybe_duplicate.is_some()).unwrap_or_default();
        mention::add(&mut body, self.fields);
        self.add_buttons(&mut body);
        body.insert("channel".to_owned(), self.channel().configured().into());
        body.insert("unfurl_links".to_owned(), false.into());
        body.insert("unfurl_media".to_owned(), false.into());
        body
    }
}

/// Returns whether an update is also a reply to the edited message.
fn needs_reply(delivery: &Delivery, updates: Updates) -> bool {
    let is_update = MessageId::prior(delivery).is_known() && matches!(*delivery.event, Event::Issue(_));
    delivery.must_notify() || (updates == Updates::Thread && is_update)
}

fn is_temporary(error: &SinkError) -> bool {
    matches!(error.kind(), SinkErrorKind::Unavailable | SinkErrorKind::Unconfirmed | SinkErrorKind::Unreachable)
}

/// Returns whether an error lasts, and may concern only one channel.
fn is_refusal(error: &SinkError, response: &Response<Bytes>) -> bool {
    !is_temporary(error) && error.kind() != SinkErrorKind::Throttled && !refuses_token(response)
}

fn log_lost_edit(event: &Event, id: &MessageId, error: &dyn std::fmt::Display) {
    let issue = if let Event::Issue(issue) = event { Some(issue.key.id()) } else { None };
    tracing::warn!(issue, channel = id.channel, %error, "cannot edit a message in a former Slack channel; it stays as it is");
}

pub(crate) fn may_succeed_later(reply: &Reply) -> bool {
    matches!(reply, Reply::Failed(error) if is_temporary(error) || error.kind() == SinkErrorKind::Throttled)
}

pub(crate) fn severity(event: &Event) -> Option<Severity> {
    if let Event::Issue(issue) = event { Some(issue.severity) } else { None }
}

/// Creates the receipt of a posted message. The delivery history shows why it may be a duplicate, and the channel that
/// Slack has `refused`.
pub(crate) fn receipt(value: &impl Serialize, maybe_duplicate: Option<&str>, refused: Option<&str>) -> Option<Receipt> {
    let receipt = Receipt::new(value).ok()?;
    let duplicate = maybe_duplicate.map(|reason| format!("posted as a possible duplicate: {reason}"));
    let notes: Vec<String> = refused.map(channel::refusal_note).into_iter().chain(duplicate).collect();
    Some(if notes.is_empty() { receipt } else { receipt.with_note(notes.join("; ")) })
}

/// Sets the body to `fields` as a form. Every method accepts forms, but only some accept JSON.
pub(crate) fn with_form(call: Call, fields: &[(&str, String)]) -> Call {
    let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", url_encoded(value))).collect();
    call.with_header(CONTENT_TYPE, "application/x-www-form-urlencoded").with_body(fields.join("&"))
}
