use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use serde::Serialize;
use serde_json::{Map, Value};
use tidegate_base::{Revealed, Secret};
use tidegate_event::{Event, Severity};
use tidegate_http::{Call, Dialect, ProbeStep, Step, reveal};
use tidegate_sink::{Delivery, FieldValues, Outcome, Probe, Profile, Reason, Receipt, SinkError, SinkErrorKind};

use crate::payload::{Detail, body, probe_body, resolve};
use crate::response::{Reply, interpret};
use crate::{Link, fields};

/// The path of events, below the endpoint.
pub(crate) const PATH: &str = "/v2/enqueue";
/// The wait between the end of an incident and a new one with the same key, so that PagerDuty does not mix them up.
const PAUSE: Duration = Duration::from_secs(3);

/// The receipt of a delivery.
#[derive(Serialize)]
struct Alert {
    severity: Severity,
}

/// PagerDuty's protocol, for an [`HttpSink`](tidegate_http::HttpSink). See the [crate](crate).
#[derive(Clone)]
pub struct PagerDuty {
    profile: Profile,
    endpoint: String,
    routing_key: Secret,
    links: Vec<Link>,
}

impl PagerDuty {
    pub(crate) fn new(profile: Profile, endpoint: String, routing_key: Secret, links: Vec<Link>) -> Self {
        Self { profile, endpoint, routing_key, links }
    }

    fn key(&self) -> Result<Revealed, SinkError> {
        reveal(&self.routing_key, "PagerDuty's `routing_key`")
    }

    fn call(&self, mut body: Map<String, Value>, key: &str) -> Call {
        body.insert("routing_key".to_owned(), key.into());
        Call::post(&self.endpoint, PATH).with_json(&body)
    }
}

impl Dialect for PagerDuty {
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
        let Event::Issue(issue) = &*delivery.event else {
            return Ok(Step::Done(Outcome::Rejected(Reason::new("the PagerDuty sink supports issues only"))));
        };
        let key = self.key()?;
        let receipt = Receipt::new(&Alert { severity: issue.severity }).ok();
        let mut after = Duration::ZERO;
        let mut responses = responses;
        // An acknowledged incident notifies nobody again, so a higher severity opens a new one.
        if delivery.raises_severity() {
            let [resolved, rest @ ..] = responses else {
                return Ok(Step::send(self.call(resolve(issue), &key).build()?));
            };
            if let Reply::Failed(error) = interpret(resolved, &key, now) {
                return Err(error);
            }
            after = PAUSE;
            responses = rest;
        }
        let detail = match responses {
            [] => Detail::Full,
            [.., last] => match interpret(last, &key, now) {
                Reply::Accepted => return Ok(Step::Done(Outcome::Accepted(receipt))),
                Reply::Failed(error) => return Err(error),
                Reply::TooLarge(_) if responses.len() == 1 => Detail::Minimal,
                Reply::TooLarge(reason) | Reply::Rejected(reason) => return Ok(Step::Done(Outcome::Rejected(reason))),
            },
        };
        // If the response is lost, the incident may exist. The retry must only trigger, unless the severity rises again.
        let opens_incident = delivery.prior.is_none() || delivery.raises_severity();
        let mut body = body(issue, &self.links, detail);
        fields::apply(&mut body, fields, detail);
        let call = self.call(body, &key);
        let request = call.with_progress(receipt.filter(|_| opens_incident)).build()?;
        Ok(Step::Send { after, request })
    }

    /// Resolves an alert that does not exist. PagerDuty ignores it if the routing key is valid.
    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        let key = self.key()?;
        let Some(response) = responses.first() else {
            return Ok(ProbeStep::send(self.call(probe_body(), &key).build()?));
        };
        match interpret(response, &key, now) {
            Reply::Accepted => Ok(ProbeStep::Done(
                Probe::new().with_proven("PagerDuty accepts events with the routing key").with_unproven(
                    "the key belongs to the right service, which notifies someone (no alert was opened)",
                ),
            )),
            Reply::Failed(error) => Err(error),
            Reply::TooLarge(reason) | Reply::Rejected(reason) => {
                Err(SinkError::new(SinkErrorKind::Misconfigured, reason.to_string()))
            }
        }
    }
}

impl fmt::Debug for PagerDuty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PagerDuty")
            .field("destination", self.profile.destination())
            .field("routing_key", &self.routing_key)
            .finish_non_exhaustive()
    }
}
