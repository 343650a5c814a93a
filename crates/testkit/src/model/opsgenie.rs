mod alert;
mod limits;
mod queue;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use http::{Method, Request, Response};
use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{IssueEvent, IssueKey};

pub use self::alert::{OpsgenieAlert, OpsgenieState};
use self::queue::{Queue, Subject};
use super::http::{Mock, header, http_mock, time_to_wait, with_header};
use crate::conformance::Shown;
use crate::server::json as json_response;
use crate::shared::Shared;

const ALERTS: &str = "/v2/alerts";
/// The operations that the key of an integration allows in Jira Service Management. All but `status` are documented.
const JSM_OPERATIONS: [&str; 5] = ["create", "close", "acknowledge", "notes", "status"];
/// The error code for a missing permission.
const NO_PERMISSION: u64 = 40_301;

/// A mock of Opsgenie or Jira Service Management: an account with its alerts and its queue.
///
/// It responds to the requests of a real sink, behind a [`Server`](crate::server::Server) or called directly. The path
/// in front of `/v2/alerts` is ignored.
///
/// | request | effect |
/// |---|---|
/// | `POST /v2/alerts` | creates an alert, or only increases the count of the open one with the same alias |
/// | `PUT …/{alias}/message`, `description`, `priority` | changes an open alert |
/// | `POST …/{alias}/notes`, `close`, `acknowledge` | the same |
/// | `GET …/requests/{id}` | returns the result of a request; 404 while it is in the queue |
/// | `GET …/{alias}`, `…/count` | returns an alert, or the number of open alerts |
/// | a [refused](Self::with_refused) message | fails with 422 and names the field |
///
/// A path names an alert by its alias or its ID, depending on `identifierType`.
///
/// Each change returns 202 and is processed [later](Self::with_lag), in order for each alias unless changes may
/// [overtake](Self::with_overtaking) each other. Opsgenie does not document this order. A change that finds no open alert
/// fails, which only its status shows.
///
/// By default the key is valid and may read, the queue is processed immediately and in order, and rates are not
/// limited. Clones are the same service.
///
/// ```
/// use tidegate_testkit::model::OpsgenieService;
/// use tidegate_testkit::server::Server;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let opsgenie = OpsgenieService::new("a-key");
/// let mock = opsgenie.clone();
/// let server = Server::start(move |request| mock.answer(request)).await;
/// // … a sink with the endpoint `server.url()` opens and closes an issue …
/// # drop(server);
/// assert!(opsgenie.alerts().iter().all(|alert| !alert.is_open()));
/// assert_eq!(opsgenie.complaints(), [""; 0]);
/// # });
/// ```
#[derive(Clone)]
pub struct OpsgenieService(Shared<Mock<Opsgenie, OpsgenieRequest>>);

/// A request to Opsgenie.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpsgenieRequest {
    /// `create`, `message`, `description`, `priority`, `notes`, `close`, `acknowledge`, `status`, `get` or `count`;
    /// method and path of any other request.
    pub operation: String,
    /// When it arrived.
    pub at: DateTime<Utc>,
    /// The status of the response.
    pub status: u16,
}

#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct Opsgenie {
    key: String,
    /// The team of each additional key.
    teams: BTreeMap<String, String>,
    key_good: bool,
    may_read: bool,
    is_jsm: bool,
    has_lookups: bool,
    /// The number of requests and the period.
    rate: Option<(usize, Duration)>,
    queue: Queue,
}

http_mock!(OpsgenieService, OpsgenieRequest);

impl OpsgenieService {
    /// Creates an account without alerts and a global integration with `key`, which uses an alert's `responders`.
    pub fn new(key: impl Into<String>) -> Self {
        Self::with_product(key.into(), false)
    }

    /// Creates Jira Service Management, where the key of an integration may only create, close and acknowledge alerts, add
    /// notes, and request the status of these changes.
    pub fn jsm(key: impl Into<String>) -> Self {
        Self::with_product(key.into(), true)
    }

    fn with_product(key: String, is_jsm: bool) -> Self {
        let queue = Queue::default();
        Self(Mock::shared(Opsgenie {
            key,
            teams: BTreeMap::new(),
            key_good: true,
            may_read: true,
            is_jsm,
            has_lookups: !is_jsm,
            rate: None,
            queue,
        }))
    }

    /// Adds the key of a team's integration. Its alerts go to `team`, and their `responders` are ignored.
    ///
    /// All keys share the account's settings and alerts, with one open alert for each alias.
    pub fn with_team_key(self, key: impl Into<String>, team: impl Into<String>) -> Self {
        self.0.lock().service.teams.insert(key.into(), team.into());
        self
    }

    /// Delays each change by up to `longest`; three out of four by at most an eighth of it.
    pub fn with_lag(self, random: Random, longest: Duration) -> Self {
        self.0.lock().service.queue.lag = Some((random, longest));
        self
    }

    /// Lets changes of one alias overtake each other, such as a new message the creation of its alert. Changes of the
    /// same kind stay in order.
    pub fn with_overtaking(self) -> Self {
        self.0.lock().service.queue.overtaking = true;
        self
    }

    /// Delays each close by `delay`, and lets other changes overtake it.
    pub fn with_close_delay(self, delay: Duration) -> Self {
        self.0.lock().service.queue.close_delay = delay;
        self
    }

    /// Lets Jira Service Management return alerts, which Atlassian does not document. By default, a lookup fails with 404.
    pub fn with_lookups(self) -> Self {
        self.0.lock().service.has_lookups = true;
        self
    }

    /// Adds a filter to the integration: alerts with `text` in their message are accepted and then ignored.
    pub fn with_filter(self, text: impl Into<String>) -> Self {
        self.0.lock().service.queue.filter = Some(text.into());
        self
    }

    /// Limits the rate to `requests` within `per`. More fail with 429, which names `per` as the period.
    pub fn with_rate(self, requests: usize, per: Duration) -> Self {
        self.0.lock().service.rate = Some((requests, per));
        self
    }

    /// Revokes or restores the key. With a revoked key, requests fail with 401.
    pub fn set_key_good(&self, good: bool) {
        self.0.lock().service.key_good = good;
    }

    /// Replaces the key.
    pub fn set_key(&self, key: impl Into<String>) {
        self.0.lock().service.key = key.into();
    }

    /// Turns the integration on or off. While it is off, Opsgenie rejects all requests with 401. Jira Service Management
    /// accepts changes and discards them, which only their status shows.
    pub fn set_enabled(&self, enabled: bool) {
        let service = &mut self.0.lock().service;
        if service.is_jsm {
            service.queue.discarding = !enabled;
        } else {
            service.key_good = enabled;
        }
    }

    /// Sets whether the key may read. If not, `GET` requests fail with 403.
    pub fn set_may_read(&self, may: bool) {
        self.0.lock().service.may_read = may;
    }

    /// Returns all alerts that the queue has created so far, including deleted ones, in order of creation.
    pub fn alerts(&self) -> Vec<OpsgenieAlert> {
        self.0.lock().process_due().clone()
    }

    /// Returns the alerts of the issue `key`, in order of creation.
    pub fn alerts_of(&self, key: &IssueKey) -> Vec<OpsgenieAlert> {
        let alias = key.id();
        self.alerts().into_iter().filter(|alert| alert.alias == alias).collect()
    }

    /// Returns whether the alert with `id` was acknowledged.
    pub fn is_acknowledged(&self, id: &str) -> bool {
        let mut mock = self.0.lock();
        mock.process_due();
        mock.service.queue.acknowledged.contains(id)
    }

    /// Returns the name, username or ID of each responder that the alert with `id` has notified.
    pub fn responders(&self, id: &str) -> Vec<String> {
        let mut mock = self.0.lock();
        mock.process_due();
        mock.service.queue.responders.get(id).cloned().unwrap_or_default()
    }

    /// Processes the whole queue immediately.
    pub fn settle(&self) {
        self.0.lock().service.queue.process(None);
    }

    /// Deletes an alert as a user would. Returns whether it existed.
    pub fn delete(&self, id: &str) -> bool {
        self.change_by_hand(id, OpsgenieState::Deleted, |alert| alert.state != OpsgenieState::Deleted)
    }

    /// Closes an alert as a user would. Returns whether it was open.
    pub fn close(&self, id: &str) -> bool {
        self.change_by_hand(id, OpsgenieState::Closed, OpsgenieAlert::is_open)
    }

    fn change_by_hand(&self, id: &str, state: OpsgenieState, may_change: fn(&OpsgenieAlert) -> bool) -> bool {
        let mut mock = self.0.lock();
        let alert = mock.process_due().iter_mut().find(|alert| alert.id == id && may_change(alert));
        alert.map(|alert| (alert.state, alert.by_hand) = (state, true)).is_some()
    }

    /// Returns whether an alert of the episode of `issue` is open, and how many there are. Deleted ones do not count. A
    /// higher severity or the end of an acknowledgement replaces an alert.
    pub fn shown(&self, issue: &IssueEvent) -> Shown {
        let episode = issue.episode.to_string();
        let mut alerts = self.alerts();
        alerts.retain(|alert| alert.state != OpsgenieState::Deleted && alert.episode() == Some(&episode));
        let is_replaced = alerts.iter().any(|alert| alert.priority != alerts[0].priority);
        let ended = alerts.iter().rev().skip(1).filter(|alert| self.is_acknowledged(&alert.id)).count();
        let copies = if is_replaced { 1 } else { alerts.len() - ended };
        Shown { open: alerts.iter().any(OpsgenieAlert::is_open), copies }
    }
}

impl Mock<Opsgenie, OpsgenieRequest> {
    /// Processes the changes that are due by now and returns the alerts.
    fn process_due(&mut self) -> &mut Vec<OpsgenieAlert> {
        self.service.queue.process(Some(self.clock.now()));
        &mut self.service.queue.alerts
    }

    fn respond(&mut self, request: &Request<Bytes>, now: DateTime<Utc>) -> (Response<Bytes>, OpsgenieRequest) {
        self.process_due();
        let (operation, subject) = operation(request);
        let response = self.apply(&operation, &subject, request, now);
        let status = response.status().as_u16();
        (response, OpsgenieRequest { operation, at: now, status })
    }

    fn apply(
        &mut self,
        operation: &str,
        subject: &str,
        request: &Request<Bytes>,
        now: DateTime<Utc>,
    ) -> Response<Bytes> {
        let is_known = |key: &str| key == self.service.key || self.service.teams.contains_key(key);
        if !self.service.key_good || !api_key(request).is_some_and(is_known) {
            return failure(401, "Could not authenticate");
        }
        if let Some(period) = self.exceeded_period(now) {
            let response = failure(429, "You are making too many requests!");
            let response = with_header(response, "x-ratelimit-state", "THROTTLED");
            return with_header(response, "x-ratelimit-period-in-sec", &period.as_secs().max(1).to_string());
        }
        if operation == "get" && !self.service.has_lookups {
            return failure(404, "No such operation");
        }
        if self.service.is_jsm && operation != "get" && !JSM_OPERATIONS.contains(&operation) {
            self.complaints.push(format!("{operation} is not documented for the key of an integration"));
            return failure(404, "No such operation");
        }
        let has = |pair: &str| request.uri().query().is_some_and(|query| query.split('&').any(|part| part == pair));
        let is_by_alias = has("identifierType=alias");
        let subject = &if is_by_alias { Subject::Alias(subject.to_owned()) } else { Subject::Id(subject.to_owned()) };
        if !["create", "status", "count"].contains(&operation) && !is_by_alias && !has("identifierType=id") {
            self.complaints.push(format!("{operation} without identifierType=alias"));
        }
        if *request.method() == Method::GET {
            return self.service.read(operation, subject);
        }
        self.change(operation, subject, request, now)
    }

    /// Returns the period of the rate limit if it is exceeded.
    fn exceeded_period(&self, now: DateTime<Utc>) -> Option<Duration> {
        let (limit, period) = self.service.rate?;
        let counted = self.requests.iter().rev().filter(|request| request.status != 429).map(|request| request.at);
        time_to_wait(counted, limit, TimeDelta::from_std(period).unwrap_or_default(), now).map(|_| period)
    }

    fn change(
        &mut self,
        operation: &str,
        subject: &Subject,
        request: &Request<Bytes>,
        now: DateTime<Utc>,
    ) -> Response<Bytes> {
        let content_type = header(request, "content-type");
        if !content_type.starts_with("application/json") {
            self.complaints.push(format!("{operation} with the content type {content_type:?}"));
        }
        let Ok(body) = serde_json::from_slice::<Value>(request.body()) else {
            self.complaints.push(format!("{operation} with a body that is not JSON"));
            return failure(400, "Could not parse request body");
        };
        if self.refuses(body["message"].as_str().unwrap_or_default()) {
            return unprocessable("message", "is refused by the test");
        }
        if let Err((field, message)) = limits::check(operation, &body) {
            self.complaints.push(format!("{operation}: {field} {message}"));
            return unprocessable(field, &message);
        }
        let created = Subject::Alias(body["alias"].as_str().unwrap_or_default().to_owned());
        let subject = if operation == "create" { &created } else { subject };
        let team = api_key(request).and_then(|key| self.service.teams.get(key)).cloned();
        let id = self.service.queue.push(operation, subject, body, team, now);
        self.process_due();
        json_response(202, &json!({ "result": "Request will be processed", "took": 0.02, "requestId": id }))
    }
}

impl Opsgenie {
    fn read(&mut self, operation: &str, subject: &Subject) -> Response<Bytes> {
        if !self.may_read {
            let message = "You are not authorized to perform this action";
            let body = json!({ "message": message, "code": NO_PERMISSION, "took": 0.01, "requestId": "r" });
            return json_response(403, &body);
        }
        let found = match (operation, subject) {
            ("count", _) => Some(json!({ "count": self.queue.alerts.iter().filter(|alert| alert.is_open()).count() })),
            ("status", Subject::Id(id)) => self.queue.status(id),
            ("get", _) => {
                let alert = self.queue.find(subject).cloned();
                alert.map(|alert| alert.to_json(self.queue.acknowledged.contains(&alert.id)))
            }
            _ => None,
        };
        match (found, operation) {
            (Some(data), _) => json_response(200, &json!({ "data": data, "took": 0.01, "requestId": "r" })),
            (None, "status") => failure(404, "Request not found. It might not be processed, yet."),
            (None, _) => failure(404, "Alert does not exist"),
        }
    }
}

fn api_key(request: &Request<Bytes>) -> Option<&str> {
    header(request, "authorization").strip_prefix("GenieKey ")
}

/// Returns the operation of a request, and the alias or request id in its path.
fn operation(request: &Request<Bytes>) -> (String, String) {
    let path = request.uri().path();
    let rest = path.rfind(ALERTS).map_or("?", |at| path[at + ALERTS.len()..].trim_matches('/'));
    let parts: Vec<&str> = rest.split('/').filter(|part| !part.is_empty()).collect();
    let (operation, subject) = match (request.method().as_str(), parts.as_slice()) {
        ("POST", []) => ("create", ""),
        ("GET", ["count"]) => ("count", ""),
        ("GET", ["requests", id]) => ("status", *id),
        ("GET", [alias]) => ("get", *alias),
        ("PUT", [alias, operation @ ("message" | "description" | "priority")])
        | ("POST", [alias, operation @ ("notes" | "close" | "acknowledge")]) => (*operation, *alias),
        (method, _) => return (format!("{method} {path}"), String::new()),
    };
    (operation.to_owned(), subject.to_owned())
}

fn failure(status: u16, message: &str) -> Response<Bytes> {
    json_response(status, &json!({ "message": message, "took": 0.01, "requestId": "r" }))
}

fn unprocessable(field: &str, error: &str) -> Response<Bytes> {
    let message = "Request body is not processable. Please check the errors.";
    json_response(422, &json!({ "message": message, "errors": { field: error }, "took": 0.01, "requestId": "r" }))
}

#[cfg(test)]
mod tests;
