//! The Slack mock behind the faulty transport, with the errors of the real service.

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_http::{Transport, TransportError};
use tidegate_testkit::model::SlackService;
use tidegate_testkit::server;

use super::posts::Posts;
use super::rules::Rule;
use tidegate_harness::simulation::disabled_rules::is_disabled;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, Service};

/// Records each message that Slack posts.
pub(crate) struct ObservedService {
    pub(crate) slack: SlackService,
    pub(crate) posts: Posts,
}

impl Service for ObservedService {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut response = if is_disabled(Rule::Metadata) {
            self.slack.answer(&without_metadata(request))
        } else {
            self.slack.answer(request)
        };
        self.posts.record_post(request, &mut response);
        response
    }

    fn throttled(&self, retry_after: Option<u64>) -> Response<Bytes> {
        let mut response = server::json(429, &json!({ "ok": false, "error": "ratelimited" }));
        // Slack always sends the header. The waits are short, so that only the mode `OneSearch` gives up a search.
        response.headers_mut().insert("retry-after", retry_after.unwrap_or(1).min(10).into());
        response
    }

    fn internal_error(&self, request: &Request<Bytes>, random: &mut Random) -> Response<Bytes> {
        match random.below(14) {
            0..6 => server::text([500, 502, 503, 504][pick(random, 4)], "upstream"),
            6..9 => error(request, ["internal_error", "fatal_error"][pick(random, 2)]),
            // A truncated response of the Web API, or a login page from a proxy.
            9..12 if !request.uri().path().starts_with("/services/") => server::text(200, "{\"ok\":true,\"chan"),
            _ => server::text(200, "<html>Please log in.</html>"),
        }
    }

    fn refusal(&self, request: &Request<Bytes>, random: &mut Random) -> Response<Bytes> {
        error(request, ["request_timeout", "invalid_auth", "invalid_auth"][pick(random, 3)])
    }
}

/// Returns an error in the format of the Web API or of a webhook.
fn error(request: &Request<Bytes>, code: &'static str) -> Response<Bytes> {
    match (request.uri().path().starts_with("/services/"), code) {
        (false, code) => server::json(200, &json!({ "ok": false, "error": code })),
        (true, "invalid_auth") => server::text(403, "invalid_token"),
        (true, code) => server::text(500, code),
    }
}

fn pick(random: &mut Random, count: u64) -> usize {
    usize::try_from(random.below(count)).expect("a small number")
}

fn without_metadata(request: &Request<Bytes>) -> Request<Bytes> {
    // A search is a form without metadata.
    let Ok(mut body) = serde_json::from_slice::<Value>(request.body()) else { return request.clone() };
    body.as_object_mut().expect("an object").remove("metadata");
    let mut changed = request.clone();
    *changed.body_mut() = body.to_string().into();
    changed
}

/// Records the responses that reach the sink.
pub(crate) struct ObservedTransport {
    pub(crate) transport: FaultyTransport,
    pub(crate) posts: Posts,
}

#[async_trait]
impl Transport for ObservedTransport {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let response = self.transport.send(request).await?;
        self.posts.record_response(&response);
        Ok(response)
    }
}
