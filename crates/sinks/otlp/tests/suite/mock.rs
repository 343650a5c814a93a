//! A collector that stores log records and the names of metrics. `decoded.rs` checks the whole encoding.

use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::{Event, IssueEvent};
use tidegate_harness::protobuf::select;
use tidegate_testkit::acceptance::{HttpMock, Mock};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::server::text;

pub(crate) const KEY: &str = "s3cret-key-of-the-collector";
/// The largest body.
pub(crate) const LIMIT: usize = 2_000_000;

#[derive(Clone, Default)]
pub(crate) struct Collector(Arc<Mutex<State>>);

#[derive(Default)]
pub(crate) struct State {
    pub(crate) is_revoked: bool,
    records: Vec<Vec<u8>>,
    metrics: Vec<Vec<u8>>,
    violations: Vec<String>,
}

impl Collector {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no panic")
    }
}

impl HttpMock for Collector {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut state = self.state();
        if request.headers()["content-type"] != "application/x-protobuf" {
            state.violations.push("the content type is protobuf".to_owned());
        }
        if state.is_revoked || request.headers()["x-api-key"] != format!("Key {KEY}") {
            return text(401, "unknown key");
        }
        if request.body().len() > LIMIT {
            return text(413, "too large");
        }
        let items = select(request.body(), &[1, 2, 2]).into_iter().map(<[u8]>::to_vec);
        match request.uri().path() {
            "/otlp/v1/logs" => state.records.extend(items),
            "/otlp/v1/metrics" => state.metrics.extend(items),
            _ => return text(404, "not found"),
        }
        protobuf(200, b"")
    }
}

impl Mock for Collector {
    fn violations(&self) -> Vec<String> {
        self.state().violations.clone()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let episode = issue.episode.to_string();
        let state = self.state();
        let last = state.records.iter().rfind(|record| has_attribute(record, "tidegate.episode", &episode));
        let open = last.is_some_and(|record| has_attribute(record, "tidegate.state", "open"));
        Some(Shown { open, copies: last.iter().len() })
    }

    fn has_stored(&self, event: &Event) -> Option<bool> {
        let state = self.state();
        match event {
            Event::Log(line) => Some(state.records.iter().any(|one| select(one, &[5, 1]) == [line.message.as_bytes()])),
            Event::Metric(sample) => {
                Some(state.metrics.iter().any(|one| select(one, &[1]) == [sample.name.as_bytes()]))
            }
            _ => None,
        }
    }
}

pub(crate) fn protobuf(status: u16, body: &'static [u8]) -> Response<Bytes> {
    let response = Response::builder().status(status).header("content-type", "application/x-protobuf");
    response.body(Bytes::from_static(body)).expect("a response")
}

fn has_attribute(record: &[u8], name: &str, value: &str) -> bool {
    let is_match = |pair| select(pair, &[1]) == [name.as_bytes()] && select(pair, &[2, 1]) == [value.as_bytes()];
    select(record, &[6]).into_iter().any(is_match)
}
