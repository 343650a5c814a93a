//! Delivers an event to each recipient that the server accepts.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use lettre::message::Mailbox;
use serde::{Deserialize, Serialize};
use tidegate_base::{Clock, SystemClock};
use tidegate_chat::Message;
use tidegate_chat::destination::fingerprint;
use tidegate_event::{Event, EventKind};
use tidegate_sink::{
    Delivery, DeliveryId, FieldValues, Outcome, Probe, Profile, Rate, Reason, Receipt, Sink, SinkError, SinkErrorKind,
};

use crate::compose::{Composer, FORMAT, ThreadStart, subject};
use crate::connection::Connection;
use crate::fields::Custom;
use crate::login::Login;
use crate::recipients::{Deferrals, Recipients};
use crate::reply::Reply;
use crate::server::Server;
use crate::{TlsMode, body};

/// The code of the reply that requests the content.
const START_CONTENT: u16 = 354;
/// The code of the reply with which the server ends the session.
const CLOSING: u16 = 421;
const SENDER_ADVICE: &str = "check `from`, and that the account may send from this address";

/// A sink that sends issues and notifications by e-mail. [`EmailConfig`](crate::EmailConfig) builds it.
pub struct EmailSink {
    profile: Profile,
    server: Server,
    login: Option<Login>,
    composer: Composer,
    deferrals: Deferrals,
    clock: Box<dyn Clock>,
}

/// The receipt, also of a failed attempt.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Progress {
    start: Option<ThreadStart>,
    /// A delivery that has reached some of the recipients, and their addresses.
    partial: Option<(DeliveryId, Vec<String>)>,
    /// The server has not confirmed the last message.
    unconfirmed: bool,
}

/// Returns the name of the destination: one address, and a fingerprint of all if there are more.
fn destination(to: &[Mailbox]) -> String {
    let mut addresses: Vec<&str> = to.iter().map(|mailbox| mailbox.email.as_ref()).collect();
    addresses.sort_unstable();
    let fingerprint = fingerprint("email", &addresses.join(","));
    match addresses[..] {
        [first, _, ..] => format!("email:{first}+{}:{fingerprint}", addresses.len() - 1),
        _ => format!("email:{}", addresses.concat()),
    }
}

impl EmailSink {
    pub(crate) fn new(server: Server, login: Option<Login>, composer: Composer) -> Self {
        let profile = Profile::new(destination(&composer.to))
            .with_kinds([EventKind::Issue, EventKind::Notification].into())
            // Microsoft 365 accepts 30 messages a minute.
            .with_rate(Rate::new(5, Duration::from_secs(12)))
            .without_edits();
        Self { profile, server, login, composer, deferrals: Deferrals::default(), clock: Box::new(SystemClock::new()) }
    }

    /// Sets the clock for the date of messages and the expiry of access tokens. Default: the system's.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Box::new(clock);
        self
    }

    /// Connects and logs in. If the server refuses a saved access token, it tries once more with a new one.
    async fn open(&self) -> Result<Connection, SinkError> {
        let Some(login) = &self.login else { return Ok(self.server.open().await?.0) };
        let attempt = || async {
            let (mut connection, extensions) = self.server.open().await?;
            login.run(&mut connection, &extensions, &*self.clock).await?;
            Ok::<_, SinkError>(connection)
        };
        let had_token = login.has_token().await;
        match attempt().await {
            Err(error) if had_token && error.kind() == SinkErrorKind::Unauthorized => attempt().await,
            result => result,
        }
    }

    /// Submits the sender, and all recipients but those in `reached`.
    async fn address(&self, connection: &mut Connection, reached: &[String]) -> Result<Recipients, SinkError> {
        let from = &self.composer.from.email;
        let reply = connection.command(&format!("MAIL FROM:<{from}>")).await?;
        reply.require_success(&format!("the sender {from}"), SENDER_ADVICE)?;
        let mut recipients = Recipients::default();
        let addresses = self.composer.to.iter().map(|mailbox| mailbox.email.to_string());
        for address in addresses.filter(|address| !reached.contains(address)) {
            let reply = connection.command(&format!("RCPT TO:<{address}>")).await?;
            if reply.code == CLOSING {
                return Err(reply.refusal(&address, ""));
            }
            if reply.is_success() {
                recipients.accepted.push(address);
            } else {
                recipients.refused.push((address, reply));
            }
        }
        Ok(recipients)
    }

    async fn deliver_one(&self, delivery: &Delivery, fields: &FieldValues) -> Result<Outcome, SinkError> {
        let Some(message) = Message::new(&delivery.event, &FORMAT) else {
            return Ok(Outcome::Rejected(Reason::new("the e-mail sink supports issues and notifications only")));
        };
        let prior = delivery.prior.as_ref().and_then(|receipt| receipt.read::<Progress>().ok());
        // Without a receipt, the process may have ended during the first message.
        let mut progress =
            prior.unwrap_or_else(|| Progress { unconfirmed: delivery.maybe_applied, ..Progress::default() });
        progress.partial.take_if(|(id, _)| *id != delivery.id);
        let mut message = message.with_notice(&delivery.event);
        if progress.unconfirmed {
            message = message.with_duplicate_note("the mail server");
        }
        let start = progress.start.get_or_insert(ThreadStart { delivery: delivery.id });
        let custom = Custom::choose(&message, fields);
        let mail = match self.composer.compose(&message, &custom, delivery.id, start, self.clock.system_time()) {
            Ok(mail) => mail,
            Err(error) => return Ok(Outcome::Rejected(Reason::new(format!("cannot build the message: {error}")))),
        };
        let mut connection = self.open().await?;
        let outcome = self.send(&mut connection, delivery.id, &mail, progress).await;
        connection.quit().await;
        outcome
    }

    async fn send(
        &self,
        connection: &mut Connection,
        id: DeliveryId,
        mail: &[u8],
        mut progress: Progress,
    ) -> Result<Outcome, SinkError> {
        let mut reached = progress.partial.clone().map(|(_, reached)| reached).unwrap_or_default();
        let mut recipients = self.address(connection, &reached).await?;
        if reached.is_empty() {
            recipients.require_any()?;
        }
        if !recipients.accepted.is_empty() {
            match transmit(connection, mail).await {
                Ok(None) => progress.unconfirmed = false,
                Ok(Some(reply)) if reached.is_empty() => {
                    let reason = Reason::new("the mail server rejected the message").with_answer(reply.to_string());
                    return Ok(Outcome::Rejected(reason));
                }
                Ok(Some(reply)) => recipients.refuse_accepted(&reply),
                Err(error) if error.kind() == SinkErrorKind::Unconfirmed => {
                    return Err(Progress { unconfirmed: true, ..progress }.attach_to(error));
                }
                Err(error) => return Err(error),
            }
        }
        if let Some(error) = self.deferrals.record(&recipients, self.clock.steady_time()) {
            reached.extend(recipients.accepted);
            return Err(Progress { partial: Some((id, reached)), ..progress }.attach_to(error));
        }
        let mut receipt = Receipt::new(&Progress { partial: None, ..progress }).ok();
        if !recipients.refused.is_empty() {
            let note = recipients.refusals().collect::<Vec<_>>().join("; ");
            tracing::warn!("{note}; the other recipients received the message");
            receipt = receipt.map(|receipt| receipt.with_note(note));
        }
        Ok(Outcome::Accepted(receipt))
    }
}

impl Progress {
    fn attach_to(&self, error: SinkError) -> SinkError {
        Receipt::new(self).into_iter().fold(error, SinkError::with_receipt)
    }
}

/// Sends the content. Returns the reply if the server rejects it permanently.
async fn transmit(connection: &mut Connection, mail: &[u8]) -> Result<Option<Reply>, SinkError> {
    let reply = connection.command("DATA").await?;
    // After any other reply, the server would read the content as commands.
    if reply.code != START_CONTENT {
        return Err(reply.refusal("DATA", "check `from` and `to`"));
    }
    let reply = connection.content(mail).await?;
    if reply.is_permanent() && !reply.is_about_account() {
        return Ok(Some(reply));
    }
    reply.require_success("the message", SENDER_ADVICE).map(|_| None)
}

#[async_trait]
impl Sink for EmailSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.deliver_with_fields(batch, &[]).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let unset = FieldValues::new();
        let mut outcomes = Vec::with_capacity(batch.len());
        for (index, delivery) in batch.iter().enumerate() {
            let is_plain = matches!(&*delivery.event, Event::Issue(issue) if issue.is_plain());
            let fields = fields.get(index).filter(|_| !is_plain).unwrap_or(&unset);
            outcomes.push(self.deliver_one(delivery, fields).await.unwrap_or_else(Outcome::Failed));
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let mut connection = self.open().await?;
        let recipients = self.address(&mut connection, &[]).await;
        connection.quit().await;
        let recipients = recipients?;
        recipients.require_any()?;
        let encryption = if self.server.tls == TlsMode::None { "without" } else { "with" };
        let mut probe = Probe::new().with_proven(format!("{} responds {encryption} TLS", self.server.label()));
        if let Some(login) = &self.login {
            probe = probe.with_proven(format!("the mail server accepts the login of {}", login.username));
        }
        probe = probe.with_proven(format!("the mail server accepts mail to {}", recipients.accepted.join(", ")));
        for refusal in recipients.refusals() {
            probe = probe.with_unproven(format!("all recipients exist: {refusal}"));
        }
        Ok(probe.with_unproven("the messages reach the inbox (none was sent)"))
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.preview_with_fields(delivery, &FieldValues::new())
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        let Some(message) = Message::new(&delivery.event, &FORMAT) else {
            return Ok("The sink would send nothing.".to_owned());
        };
        let to: Vec<String> = self.composer.to.iter().map(Mailbox::to_string).collect();
        let custom = Custom::choose(&message, fields);
        let subject = subject(&message, &custom);
        let mut text = body::plain(&message);
        text.extend(custom.html.map(|html| format!("\n\nHTML:\n{html}")));
        Ok(format!("From: {}\nTo: {}\nSubject: {subject}\n\n{text}", self.composer.from, to.join(", ")))
    }
}

impl fmt::Debug for EmailSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmailSink").field("destination", self.profile.destination()).finish_non_exhaustive()
    }
}
