use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use serde_json::{Map, Value};
use tidegate_base::{Revealed, Secret};
use tidegate_event::Event;
use tidegate_http::{Call, Dialect, ProbeStep, Step, reveal};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Reason, SinkError, SinkErrorKind};

use crate::Link;
use crate::conversation::Conversation;
use crate::payload::probe_body;
use crate::poller::{Origins, Silenced};
use crate::response::{Reply, interpret};
use crate::rest::RestApi;

/// The path of events, below the endpoint.
pub(crate) const PATH: &str = "/v2/enqueue";

/// PagerDuty's protocol, for an [`HttpSink`](tidegate_http::HttpSink). See the [crate](crate).
#[derive(Clone)]
pub struct PagerDuty {
    profile: Profile,
    endpoint: String,
    pub(crate) routing_key: Secret,
    pub(crate) links: Vec<Link>,
    pub(crate) rest: Option<RestApi>,
    pub(crate) silenced: Silenced,
    pub(crate) origins: Origins,
    pub(crate) listener: Option<Arc<dyn Listener>>,
}

// The HTTP client of the listener has trait objects without these bounds. The dialect never calls it.
impl UnwindSafe for PagerDuty {}
impl RefUnwindSafe for PagerDuty {}

impl PagerDuty {
    pub(crate) fn new(
        profile: Profile,
        endpoint: String,
        routing_key: Secret,
        links: Vec<Link>,
        rest: Option<RestApi>,
    ) -> Self {
        Self {
            profile,
            endpoint,
            routing_key,
            links,
            rest,
            silenced: Silenced::default(),
            origins: Origins::default(),
            listener: None,
        }
    }

    pub(crate) fn key(&self) -> Result<Revealed, SinkError> {
        reveal(&self.routing_key, "PagerDuty's `routing_key`")
    }

    pub(crate) fn call(&self, mut body: Map<String, Value>, key: &str) -> Call {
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
        let conversation = Conversation::new(self, delivery, issue, fields, responses, now)?;
        match conversation.run() {
            Ok(receipt) => Ok(Step::Done(Outcome::Accepted(receipt))),
            Err(stop) => stop.into_step(),
        }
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

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.listener.clone()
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
