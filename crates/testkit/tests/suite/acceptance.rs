//! `SinkTests` passes correct ticket sinks, and names the rule that another one breaks.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Method, Request, Response};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent};
use tidegate_http::{Call, Dialect, HttpSink, HttpTransport, ProbeStep, Step, judge};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Receipt, SinkError, SinkErrorKind};
use tidegate_testkit::acceptance::{HttpMock, Mock, SinkTests};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::server::json;

#[derive(Serialize, Deserialize)]
struct Ticket {
    episode: EpisodeId,
    is_open: bool,
}

/// A ticket system without deduplication. Each response is the ID of a ticket, or `null`.
#[derive(Clone, Default)]
struct Desk(Arc<Mutex<Vec<Ticket>>>);

impl HttpMock for Desk {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let ticket: Ticket = serde_json::from_slice(request.body()).expect("a ticket");
        let mut tickets = self.0.lock().expect("a lock");
        let id = match request.uri().path() {
            "/search" => tickets.iter().position(|other| other.episode == ticket.episode),
            "/create" => {
                tickets.push(ticket);
                Some(tickets.len() - 1)
            }
            path => {
                let id: usize = path.trim_start_matches("/update/").parse().expect("an ID");
                tickets[id] = ticket;
                Some(id)
            }
        };
        json(200, &serde_json::json!(id))
    }
}

impl Mock for Desk {
    fn violations(&self) -> Vec<String> {
        Vec::new()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let tickets = self.0.lock().expect("a lock");
        let copies: Vec<_> = tickets.iter().filter(|ticket| ticket.episode == issue.episode).collect();
        Some(Shown { open: copies.last().is_some_and(|ticket| ticket.is_open), copies: copies.len() })
    }
}

/// How a sink finds the ticket of an episode.
#[derive(Clone, Copy, PartialEq)]
enum Lookup {
    ReceiptOrSearch,
    Search,
    /// Also before its first attempt.
    SearchFirst,
    /// Ignores `maybe_applied`.
    Receipt,
}

struct Tickets {
    profile: Profile,
    url: String,
    lookup: Lookup,
}

impl Dialect for Tickets {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        let Event::Issue(issue) = &*delivery.event else { panic!("the profile has issues only") };
        let mut id: Option<usize> = delivery.prior.as_ref().and_then(|receipt| receipt.read().ok());
        let must_search = id.is_none()
            && (delivery.maybe_applied || self.lookup == Lookup::SearchFirst)
            && self.lookup != Lookup::Receipt;
        if let Some(response) = responses.last() {
            if let Some(error) = judge("the desk", response, &[], now) {
                return Ok(Step::Done(error));
            }
            let invalid = |_| SinkError::new(SinkErrorKind::Unconfirmed, "the response has no ID");
            id = serde_json::from_slice(response.body()).map_err(invalid)?;
        }
        if responses.len() > usize::from(must_search) {
            let receipt = Receipt::new(&id).ok().filter(|_| self.lookup != Lookup::Search);
            return Ok(Step::Done(Outcome::Accepted(receipt)));
        }
        let path = match id {
            Some(id) => format!("/update/{id}"),
            None if must_search && responses.is_empty() => "/search".to_owned(),
            None => "/create".to_owned(),
        };
        let ticket = Ticket { episode: issue.episode, is_open: !issue.is_closed() };
        let method = if path == "/search" { Method::GET } else { Method::POST };
        Ok(Step::send(Call::new(method, &self.url, &path).with_json(&ticket).build()?))
    }

    fn probe(&self, _: &[Response<Bytes>], _: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        Ok(ProbeStep::Done(Probe::new().with_proven("the address is valid")))
    }
}

fn tests(lookup: Lookup) -> SinkTests<HttpSink<Tickets, HttpTransport>, Desk> {
    SinkTests::http(Desk::default, move |url| {
        let profile = Profile::new(format!("desk {url}")).with_kinds([EventKind::Issue].into());
        HttpSink::new(Tickets { profile, url: url.to_owned(), lookup }, HttpTransport::new().expect("a transport"))
    })
}

#[tokio::test]
async fn a_sink_that_searches_if_in_doubt_passes() {
    tests(Lookup::ReceiptOrSearch).with_lookup().run().await;
}

#[tokio::test]
async fn a_sink_that_searches_and_has_no_receipts_passes() {
    tests(Lookup::Search).with_lookup().run().await;
}

#[tokio::test]
async fn a_sink_whose_first_request_is_a_search_passes() {
    tests(Lookup::SearchFirst).with_lookup().run().await;
}

#[tokio::test]
#[should_panic(expected = "BROKEN   a_retry_creates_no_copy: the service has 2 copies")]
async fn a_sink_that_ignores_maybe_applied_fails() {
    tests(Lookup::Receipt).run().await;
}
