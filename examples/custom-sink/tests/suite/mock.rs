//! A mock of the board, and the sink connected to it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response};
use serde::Deserialize;
use tidegate::config::Config;
use tidegate::event::IssueEvent;
use tidegate::sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_example_custom_sink::registry;
use tidegate_testkit::acceptance::{HttpMock, Mock};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::server::{json, text};

pub(crate) const TOKEN: &str = "b0ard-t0ken";
/// A text that the board rejects.
pub(crate) const REJECTED: &str = "forbidden";

#[derive(Debug, Deserialize)]
struct Card {
    key: String,
    open: bool,
    text: String,
}

/// The mock service. Clones share its cards.
#[derive(Debug, Clone, Default)]
pub(crate) struct MockBoard {
    cards: Arc<Mutex<BTreeMap<String, Card>>>,
    is_token_revoked: Arc<AtomicBool>,
}

impl MockBoard {
    fn cards(&self) -> MutexGuard<'_, BTreeMap<String, Card>> {
        self.cards.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn delete(&self, issue: &IssueEvent) {
        self.cards().remove(&issue.episode.to_string());
    }

    pub(crate) fn set_token_revoked(&self, revoked: bool) {
        self.is_token_revoked.store(revoked, Ordering::SeqCst);
    }
}

impl Mock for MockBoard {
    /// Returns none, because the board rejects each invalid request.
    fn violations(&self) -> Vec<String> {
        Vec::new()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let card = self.cards().get(&issue.episode.to_string()).map(|card| card.open);
        Some(Shown { open: card == Some(true), copies: usize::from(card.is_some()) })
    }
}

impl HttpMock for MockBoard {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let authorization = request.headers().get("authorization").map(HeaderValue::as_bytes);
        if authorization != Some(format!("Bearer {TOKEN}").as_bytes()) || self.is_token_revoked.load(Ordering::SeqCst) {
            return text(401, "invalid token");
        }
        match (request.method(), request.uri().path()) {
            (&Method::GET, "/me") => text(200, "you"),
            (&Method::PUT, "/cards") => match serde_json::from_slice::<Card>(request.body()) {
                Ok(card) if card.text.encode_utf16().count() > 2_000 => text(422, "the text is too long"),
                Ok(card) if card.text == REJECTED => text(422, "the text is not allowed"),
                Ok(card) => {
                    self.cards().insert(card.key.clone(), card);
                    json(200, &serde_json::json!({ "ok": true }))
                }
                Err(error) => text(400, error.to_string()),
            },
            _ => text(404, "page not found"),
        }
    }
}

/// Returns `board.toml` with the address of the mock.
pub(crate) fn configuration(url: &str) -> String {
    include_str!("../../board.toml")
        .replace("https://board.example/api", url)
        .replace("{ env = \"BOARD_TOKEN\" }", &format!("\"{TOKEN}\""))
}

/// The sink as built from its configuration. Its `Debug` output is the plan, which must not show the token.
pub(crate) struct BoardSink {
    sink: Arc<dyn Sink>,
    plan: String,
}

impl BoardSink {
    pub(crate) fn new(url: &str) -> Self {
        let config = Config::parse("board.toml", configuration(url)).expect("valid TOML");
        let plan = config.build(&registry()).expect("a valid configuration");
        let sink = Arc::clone(plan.integrations()[0].integration().sink());
        Self { sink, plan: format!("{plan:?}") }
    }
}

impl fmt::Debug for BoardSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.plan)
    }
}

#[async_trait]
impl Sink for BoardSink {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.sink.deliver(batch).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }
}
