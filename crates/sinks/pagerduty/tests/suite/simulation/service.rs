//! The PagerDuty mock behind the faulty transport. It records the accepted events; because a `resolve` does not name its
//! event, the requests are tagged.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::Event;
use tidegate_http::{Dialect, ProbeStep, Step};
use tidegate_sink::{Delivery, Profile, SinkError};
use tidegate_sink_pagerduty::PagerDuty;
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::server;

use super::rules;
use tidegate_harness::simulation::faulty_transport::Service;

/// The header with the tag: sequence and episode of the event.
const TAG: &str = "x-event";

/// An event that PagerDuty accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Accepted {
    pub(super) episode: String,
    pub(super) sequence: u32,
    pub(super) action: String,
    pub(super) dedup_key: String,
}

/// The dialect, with tagged requests.
pub(super) struct TaggedDialect(pub(super) PagerDuty);

impl Dialect for TaggedDialect {
    fn profile(&self) -> &Profile {
        self.0.profile()
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        if let Some(outcome) = rules::outcome_instead(&delivery.event, responses) {
            return Ok(Step::Done(outcome));
        }
        let step = self.0.step(delivery, responses, now)?;
        let Step::Send { after, mut request } = step else { return Ok(step) };
        let Event::Issue(issue) = &*delivery.event else { panic!("PagerDuty supports issues only") };
        let tag = format!("{} {}", issue.sequence, issue.episode);
        request.headers_mut().insert(TAG, tag.parse().expect("a header value"));
        Ok(Step::Send { after, request: rules::altered_request(request) })
    }

    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        self.0.probe(responses, now)
    }
}

#[derive(Clone)]
pub(super) struct ObservedService {
    pub(super) mock: PagerDutyService,
    pub(super) accepted: Arc<Mutex<Vec<Accepted>>>,
}

impl ObservedService {
    fn record(&self, request: &Request<Bytes>, response: &Response<Bytes>) {
        let text = |body: &Bytes, name: &str| {
            let body: Value = serde_json::from_slice(body).expect("JSON");
            body[name].as_str().expect("text").to_owned()
        };
        let tag = request.headers()[TAG].to_str().expect("text");
        let (sequence, episode) = tag.split_once(' ').expect("a sequence and an episode");
        self.accepted.lock().expect("a lock").push(Accepted {
            episode: episode.to_owned(),
            sequence: sequence.parse().expect("a number"),
            action: text(request.body(), "event_action"),
            dedup_key: text(response.body(), "dedup_key"),
        });
    }
}

impl Service for ObservedService {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let response = self.mock.answer(request);
        // Probes have no tag.
        if response.status() == 202 && request.headers().contains_key(TAG) {
            self.record(request, &response);
        }
        response
    }

    fn throttled(&self, retry_after: Option<u64>) -> Response<Bytes> {
        let mut response = server::json(429, &json!({ "status": "throttle exceeded", "message": "Too quickly." }));
        if let Some(seconds) = retry_after {
            response.headers_mut().insert("retry-after", seconds.into());
        }
        response
    }

    fn internal_error(&self, _: &Request<Bytes>, random: &mut Random) -> Response<Bytes> {
        match random.below(7) {
            0 => server::json(500, &json!({ "status": "error", "message": "Internal Server Error" })),
            1 => server::text(502, ""),
            2 => server::text(503, "<html></html>"),
            3 => server::text(504, "upstream"),
            4 => server::text(408, ""),
            // A truncated response, or a login page from a proxy.
            5 => server::text(500, "{\"status\":\"err"),
            _ => server::text(200, "<html>Please log in.</html>"),
        }
    }

    fn refusal(&self, _: &Request<Bytes>, _: &mut Random) -> Response<Bytes> {
        crate::common::invalid(&["Invalid routing key"])
    }
}
