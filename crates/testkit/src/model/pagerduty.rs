mod alert;
mod limits;
mod rest;

use std::collections::BTreeMap;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use http::{Method, Request, Response};
use serde_json::{Map, Value, json};
use tidegate_event::IssueEvent;

pub use self::alert::PagerDutyAlert;
use self::rest::Acknowledged;
use super::http::{Mock, header, http_mock, time_to_wait, with_date};
use crate::conformance::Shown;
use crate::server::json as json_response;
use crate::shared::Shared;

/// Events per minute: *Events API v2: Rate Limits*.
const RATE: usize = 120;
/// The largest body in bytes. PagerDuty documents 512 KB; the smaller interpretation counts.
const LARGEST: usize = 512_000;

/// A mock of PagerDuty's Events API v2: one integration and its alerts. With an [API key](Self::with_api_key), it also lists
/// incidents as the REST API does.
///
/// It responds to the requests of a real sink, behind a [`Server`](crate::server::Server) or called directly. The path
/// in front of `/v2/enqueue` is ignored.
///
/// | request | response | effect |
/// |---|---|---|
/// | `trigger` | 202 | opens an alert, or replaces the data of the open alert with the same `dedup_key`; its severity never falls |
/// | `acknowledge` | 202 | acknowledges the open alert; ignored if there is none |
/// | `resolve` | 202 | resolves the open alert; ignored if there is none. A later trigger opens a new alert |
/// | an invalid event, or one with a [refused](Self::with_refused) summary | 400 with the reasons | |
/// | another routing key | 400 *Invalid routing key* | |
/// | over 512,000 bytes | 413 | |
///
/// By default the routing key is valid and rates are not limited. Clones are the same PagerDuty.
///
/// ```
/// use tidegate_testkit::model::PagerDutyService;
/// use tidegate_testkit::server::Server;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let pager = PagerDutyService::new("0123456789abcdef0123456789abcdef");
/// let mock = pager.clone();
/// let server = Server::start(move |request| mock.answer(request)).await;
/// // … a sink with the endpoint `server.url()` opens and closes an issue …
/// # drop(server);
/// assert!(pager.alerts().iter().all(|alert| !alert.is_open()));
/// assert_eq!(pager.complaints(), [""; 0]);
/// # });
/// ```
#[derive(Clone)]
pub struct PagerDutyService(Shared<Mock<PagerDuty, PagerDutyRequest>>);

/// A request to PagerDuty.
#[derive(Debug, Clone, PartialEq)]
pub struct PagerDutyRequest {
    /// When it arrived.
    pub at: DateTime<Utc>,
    /// The body without the routing key; `null` if it was not JSON.
    pub body: Value,
    /// The status of the response.
    pub status: u16,
}

struct PagerDuty {
    routing_key: String,
    key_good: bool,
    alerts: Vec<PagerDutyAlert>,
    limits_rates: bool,
    /// The largest accepted body in bytes.
    largest: usize,
    /// How many values of `dedup_key` were generated.
    generated: u32,
    api_key: Option<String>,
    /// The acknowledgements, by the index of the alert.
    acknowledgements: BTreeMap<usize, Acknowledged>,
    /// The times of the requests to the REST API.
    reads: Vec<DateTime<Utc>>,
}

http_mock!(PagerDutyService, PagerDutyRequest);

impl PagerDutyService {
    /// Creates an integration with `routing_key`: 32 letters and digits.
    pub fn new(routing_key: impl Into<String>) -> Self {
        Self(Mock::shared(PagerDuty {
            routing_key: routing_key.into(),
            key_good: true,
            alerts: Vec::new(),
            limits_rates: false,
            largest: LARGEST,
            generated: 0,
            api_key: None,
            acknowledgements: BTreeMap::new(),
            reads: Vec::new(),
        }))
    }

    /// Enables the rate limit: more than 120 events a minute fail with 429, without a `Retry-After`.
    pub fn with_rates(self) -> Self {
        self.0.lock().service.limits_rates = true;
        self
    }

    /// Enables `GET /incidents` and `GET /incidents/{id}/alerts` for `key`, with 960 requests a minute. Each alert has an
    /// incident of its own.
    pub fn with_api_key(self, key: impl Into<String>) -> Self {
        self.0.lock().service.api_key = Some(key.into());
        self
    }

    /// Rejects bodies over `bytes`, as a proxy may. This causes no complaint.
    pub fn with_largest(self, bytes: usize) -> Self {
        self.0.lock().service.largest = bytes;
        self
    }

    /// Revokes or restores the routing key, as if the integration was deleted.
    pub fn set_key_good(&self, good: bool) {
        self.0.lock().service.key_good = good;
    }

    /// Returns all alerts, in the order they were opened.
    pub fn alerts(&self) -> Vec<PagerDutyAlert> {
        self.0.lock().service.alerts.clone()
    }

    /// Returns the alerts with `dedup_key`, in the order they were opened.
    pub fn alerts_by(&self, dedup_key: &str) -> Vec<PagerDutyAlert> {
        self.alerts().into_iter().filter(|alert| alert.dedup_key == dedup_key).collect()
    }

    /// Resolves the open alert of `dedup_key` as a user would. Returns whether there was one.
    pub fn resolve_by_hand(&self, dedup_key: &str) -> bool {
        self.0.lock().service.open(dedup_key).map(|alert| (alert.resolved, alert.by_hand) = (true, true)).is_some()
    }

    /// Acknowledges the open alert of `dedup_key` as the user *Anna Berg*. Returns whether there was one.
    pub fn acknowledge_by_hand(&self, dedup_key: &str) -> bool {
        let mut mock = self.0.lock();
        let at = mock.clock.now();
        mock.service.set_acknowledged(dedup_key, Some(Acknowledged { at, by_user: true }))
    }

    /// Ends the acknowledgement of the open alert of `dedup_key`, as its timeout would. Returns whether there was an alert.
    pub fn end_acknowledgement(&self, dedup_key: &str) -> bool {
        self.0.lock().service.set_acknowledged(dedup_key, None)
    }

    /// Returns whether the last alert of the episode of `issue` is open, and how many there are. Alerts resolved by a
    /// user do not count. A higher severity or the end of an acknowledgement replaces an alert.
    pub fn shown(&self, issue: &IssueEvent) -> Shown {
        let episode = issue.episode.to_string();
        let alerts = self.alerts_by(&issue.key.id());
        let about: Vec<_> = alerts.iter().filter(|alert| alert.episode() == Some(&episode) && !alert.by_hand).collect();
        let is_replaced = about.iter().any(|alert| alert.severity() != about[0].severity());
        let was_acknowledged = |alert: &PagerDutyAlert| {
            alert.acknowledged && alert.last()["payload"]["custom_details"]["acknowledgement"].is_string()
        };
        let ended = about.iter().rev().skip(1).filter(|alert| was_acknowledged(alert)).count();
        let copies = if is_replaced { 1 } else { about.len() - ended };
        Shown { open: about.last().is_some_and(|alert| alert.is_open()), copies }
    }
}

impl Mock<PagerDuty, PagerDutyRequest> {
    fn respond(&mut self, request: &Request<Bytes>, now: DateTime<Utc>) -> (Response<Bytes>, PagerDutyRequest) {
        let response = with_date(self.apply(request, now), now);
        let body = match serde_json::from_slice(request.body()) {
            Ok(Value::Object(body)) => split_key(body).1,
            other => other.unwrap_or_default(),
        };
        let status = response.status().as_u16();
        (response, PagerDutyRequest { at: now, body, status })
    }

    fn apply(&mut self, request: &Request<Bytes>, now: DateTime<Utc>) -> Response<Bytes> {
        if request.method() == Method::GET && request.uri().path().contains("/incidents") {
            return self.service.read(request, now, &mut self.complaints);
        }
        if !request.uri().path().ends_with("/v2/enqueue") || request.method() != Method::POST {
            self.complaints.push(format!("{} {}", request.method(), request.uri().path()));
            return json_response(404, &json!({ "status": "not found", "message": "Not Found" }));
        }
        let size = request.body().len();
        if size > self.service.largest {
            if size > LARGEST {
                self.complaints.push(format!("{size} bytes"));
            }
            return json_response(413, &json!({ "status": "error", "message": "Request Entity Too Large" }));
        }
        let content_type = header(request, "content-type");
        if !content_type.to_ascii_lowercase().starts_with("application/json") {
            self.complaints.push(format!("the content type {content_type:?}"));
        }
        let Ok(Value::Object(body)) = serde_json::from_slice(request.body()) else {
            self.complaints.push("the body is not a JSON object".to_owned());
            let (status, message) = ("Unrecognized object", "Event object format is unrecognized");
            return json_response(
                400,
                &json!({ "status": status, "message": message, "errors": ["JSON parse error"] }),
            );
        };
        let (key, body) = split_key(body);
        let errors = limits::key(&key);
        if !errors.is_empty() {
            return invalid(&errors);
        }
        if key != *self.service.routing_key || !self.service.key_good {
            return invalid(&["Invalid routing key".to_owned()]);
        }
        let accepted = self.requests.iter().rev().filter(|request| request.status == 202).map(|request| request.at);
        if self.service.limits_rates && time_to_wait(accepted, RATE, TimeDelta::minutes(1), now).is_some() {
            let message = "Requests for this service are arriving too quickly.  Please retry later.";
            return json_response(429, &json!({ "status": "throttle exceeded", "message": message }));
        }
        let errors = limits::event(&body);
        if !errors.is_empty() {
            self.complaints.push(format!("{}: {body}", errors.join("; ")));
            return invalid(&errors);
        }
        if self.refuses(body["payload"]["summary"].as_str().unwrap_or_default()) {
            return invalid(&["'payload.summary' is refused by the test".to_owned()]);
        }
        self.service.apply(&body, now)
    }
}

impl PagerDuty {
    fn apply(&mut self, body: &Value, now: DateTime<Utc>) -> Response<Bytes> {
        let dedup_key = if let Some(key) = body["dedup_key"].as_str() {
            key.to_owned()
        } else {
            self.generated += 1;
            format!("made-by-pagerduty-{}", self.generated)
        };
        match (body["event_action"].as_str().unwrap_or_default(), self.open(&dedup_key)) {
            ("trigger", Some(alert)) => alert.triggers.push(body.clone()),
            ("trigger", None) => self.alerts.push(PagerDutyAlert::new(dedup_key.clone(), body.clone())),
            ("acknowledge", Some(alert)) if !alert.acknowledged => {
                self.set_acknowledged(&dedup_key, Some(Acknowledged { at: now, by_user: false }));
            }
            ("resolve", Some(alert)) => alert.resolved = true,
            _ => {}
        }
        json_response(202, &json!({ "status": "success", "message": "Event processed", "dedup_key": dedup_key }))
    }

    fn set_acknowledged(&mut self, dedup_key: &str, acknowledged: Option<Acknowledged>) -> bool {
        let Some(index) = self.alerts.iter().rposition(|alert| alert.dedup_key == dedup_key && alert.is_open()) else {
            return false;
        };
        self.alerts[index].acknowledged = acknowledged.is_some();
        match acknowledged {
            Some(acknowledged) => self.acknowledgements.insert(index, acknowledged),
            None => self.acknowledgements.remove(&index),
        };
        true
    }

    fn open(&mut self, dedup_key: &str) -> Option<&mut PagerDutyAlert> {
        self.alerts.iter_mut().rfind(|alert| alert.dedup_key == dedup_key && alert.is_open())
    }
}

/// Splits a body into the routing key, which is a secret, and the rest.
fn split_key(mut body: Map<String, Value>) -> (Value, Value) {
    (body.remove("routing_key").unwrap_or_default(), body.into())
}

fn invalid(errors: &[String]) -> Response<Bytes> {
    json_response(400, &json!({ "status": "invalid event", "message": "Event object is invalid", "errors": errors }))
}

#[cfg(test)]
mod tests;
