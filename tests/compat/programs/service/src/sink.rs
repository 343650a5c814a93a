//! A sink that creates, updates and closes tickets. [`ticket_system`](crate::programs::service::ticket_system) describes the API.

#[cfg(test)]
mod tests;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, Secret, SystemClock};
use tidegate::event::{IssueEvent, text};
use tidegate::http::{
    Bytes, Call, HttpTransport, Method, Response, StatusCode, Transport, TransportError, judge, reveal,
};
use tidegate::sink::{Delivery, Outcome, Probe, Profile, Reason, Receipt, SinkError, SinkErrorKind};
use tidegate::{Event, EventKind, Sink, async_trait, serde_json};

use crate::programs::service::ticket_system::{MAX_TEXT, MAX_TITLE, Ticket};

/// A sink that keeps one ticket for each episode of an issue.
#[derive(Debug)]
pub struct TicketSink {
    profile: Profile,
    transport: HttpTransport,
    url: String,
    token: Secret,
}

/// The ID of a ticket, in responses and in receipts.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct TicketId {
    id: u64,
}

#[async_trait]
impl Sink for TicketSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut outcomes = Vec::new();
        for delivery in batch {
            outcomes.push(match self.save(delivery).await {
                Ok(id) => Outcome::Accepted(Receipt::new(&id).ok()),
                Err(outcome) => outcome,
            });
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        match self.find("probe").await {
            Ok(_) => Ok(Probe::new().with_proven("the ticket system accepts the token")),
            Err(Outcome::Failed(error)) => Err(error),
            Err(_) => Err(SinkError::new(SinkErrorKind::Misconfigured, "cannot search for tickets; check the URL")),
        }
    }
}

impl TicketSink {
    /// Creates a sink for the ticket system at `url`.
    ///
    /// # Errors
    /// If `url` is invalid, or uses plain HTTP to another machine.
    pub fn new(url: &str, token: Secret) -> Result<Self, TransportError> {
        let transport = HttpTransport::new()?;
        transport.check(url)?;
        let profile = Profile::new(format!("tickets {url}")).with_kinds([EventKind::Issue].into());
        Ok(Self { profile, transport, url: url.to_owned(), token })
    }

    /// Updates the ticket of the episode, or creates it.
    async fn save(&self, delivery: &Delivery) -> Result<TicketId, Outcome> {
        let Event::Issue(issue) = &*delivery.event else {
            return Err(Outcome::Rejected(Reason::new("only issues become tickets")));
        };
        let ticket = ticket_for(issue);
        if let Some(id) = delivery.prior.as_ref().and_then(|receipt| receipt.read().ok())
            && self.update(id, &ticket).await?
        {
            return Ok(id);
        }
        // An attempt without a response may have created the ticket.
        if delivery.maybe_applied
            && let Some(id) = self.find(&ticket.reference).await?
            && self.update(id, &ticket).await?
        {
            return Ok(id);
        }
        parse(&self.send(Call::post(&self.url, "/tickets").with_json(&ticket), None).await?)
    }

    /// Replaces a ticket. Returns `false` if someone has deleted it.
    async fn update(&self, TicketId { id }: TicketId, ticket: &Ticket) -> Result<bool, Outcome> {
        let call = Call::new(Method::PUT, &self.url, &format!("/tickets/{id}")).with_json(ticket);
        Ok(self.send(call, Some(StatusCode::NOT_FOUND)).await?.status().is_success())
    }

    async fn find(&self, reference: &str) -> Result<Option<TicketId>, Outcome> {
        let response = self.send(Call::get(&self.url, &format!("/tickets?reference={reference}")), None).await?;
        Ok(parse::<Vec<TicketId>>(&response)?.pop())
    }

    /// Sends a request. Any status other than 2xx and `allowed` ends the delivery.
    async fn send(&self, call: Call, allowed: Option<StatusCode>) -> Result<Response<Bytes>, Outcome> {
        let token = reveal(&self.token, "the token of the ticket system")?;
        let request = call.with_bearer(&token).build()?;
        let response = self.transport.send(request).await.map_err(SinkError::from)?;
        match judge("the ticket system", &response, &[&token], SystemClock::new().now()) {
            Some(outcome) if Some(response.status()) != allowed => Err(outcome),
            _ => Ok(response),
        }
    }
}

fn ticket_for(issue: &IssueEvent) -> Ticket {
    Ticket {
        reference: issue.episode.to_string(),
        title: text::line(&issue.summary, MAX_TITLE),
        text: text::cut(&format!("{}\n{}", issue.cause, issue.remedy), MAX_TEXT),
        priority: issue.severity.to_string(),
        open: !issue.is_closed(),
    }
}

/// Parses the body of a 2xx response. The request has taken effect, so an invalid body is `Unconfirmed`.
fn parse<T: DeserializeOwned>(response: &Response<Bytes>) -> Result<T, Outcome> {
    let invalid = |_| SinkError::new(SinkErrorKind::Unconfirmed, "the ticket system returned an invalid body");
    serde_json::from_slice(response.body()).map_err(invalid).map_err(Outcome::Failed)
}
