//! A receiver for tidegate webhooks: verifies each signature, removes duplicates and prints new events.
//!
//! It uses no tidegate crate, so it can be ported to any language. `docs/sinks/webhook.md` describes the messages.
//!
//! ```sh
//! export WEBHOOK_SECRET="whsec_$(head -c 32 /dev/urandom | base64)"
//! cargo run -p tidegate-example-webhook-receiver        # listens on http://127.0.0.1:8080/hook
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod inbox;
mod signature;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;

pub use self::inbox::Inbox;
pub use self::signature::{Refusal, Verifier};

#[derive(Clone)]
struct Receiver {
    verifier: Arc<Verifier>,
    inbox: Arc<Mutex<Inbox>>,
    print: Arc<dyn Fn(String) + Send + Sync>,
}

/// Returns a server for `POST /hook`. It calls `print` with a line for each new event.
pub fn app(verifier: Verifier, print: impl Fn(String) + Send + Sync + 'static) -> Router {
    let receiver = Receiver { verifier: Arc::new(verifier), inbox: Arc::default(), print: Arc::new(print) };
    // axum responds with 413 to a body over 2 MiB, and tidegate then splits the batch.
    Router::new().route("/hook", post(hook)).with_state(receiver)
}

/// Responds after the message is processed: tidegate repeats a message only if there was no 2xx response.
async fn hook(State(receiver): State<Receiver>, headers: HeaderMap, body: Bytes) -> StatusCode {
    // The signature covers the original bytes of the body, not the parsed JSON.
    let id = match receiver.verifier.verify(&headers, &body, now()) {
        Ok(id) => id,
        Err(Refusal::Header(_)) => return StatusCode::BAD_REQUEST,
        Err(Refusal::Signature | Refusal::Timestamp) => return StatusCode::UNAUTHORIZED,
    };
    let Ok(message) = serde_json::from_slice(&body) else { return StatusCode::BAD_REQUEST };
    let lines = receiver.inbox.lock().unwrap_or_else(PoisonError::into_inner).receive(id, &message);
    for line in lines {
        (receiver.print)(line);
    }
    StatusCode::NO_CONTENT
}

/// Returns the seconds since 1970.
#[expect(clippy::disallowed_methods, reason = "a program without tidegate's Clock")]
fn now() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(elapsed.as_secs()).unwrap_or(i64::MAX)
}
