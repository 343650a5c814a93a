//! `GET /metrics`: the state of the router in the Prometheus text format.

use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use tidegate_router::{Handle, Snapshot};
use tokio::time::timeout;

use self::families::{integrations, issues, response_times};
use self::text::{Kind, Text};
use crate::health::TIMEOUT;
use crate::response::Refusal;

mod families;
mod text;

pub(crate) const PATH: &str = "/metrics";

pub(crate) async fn metrics(handle: &Handle) -> Result<Response, Refusal> {
    let snapshot = timeout(TIMEOUT, handle.snapshot()).await.ok().and_then(Result::ok);
    let snapshot =
        snapshot.ok_or_else(|| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "the router does not respond"))?;
    let headers = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"), (CACHE_CONTROL, "no-store")];
    Ok((headers, describe(&snapshot)).into_response())
}

fn describe(snapshot: &Snapshot) -> String {
    let mut text = Text::default();
    text.family("tidegate_build_info", Kind::Gauge, "The version of tidegate.");
    text.sample(&[("version", env!("CARGO_PKG_VERSION"))], 1);
    issues(&mut text, &snapshot.issues);
    text.family(
        "tidegate_issue_time_to_acknowledge_seconds",
        Kind::Histogram,
        "The time to the first acknowledgement.",
    );
    response_times(&mut text, &snapshot.times_to_acknowledge);
    text.family("tidegate_issue_time_to_resolve_seconds", Kind::Histogram, "The time for which issues were open.");
    response_times(&mut text, &snapshot.times_to_resolve);
    text.family("tidegate_source_up", Kind::Gauge, "Whether the source can be read.");
    for source in &snapshot.sources {
        text.sample(&[("source", &source.name)], u8::from(source.away.is_none()));
    }
    text.family("tidegate_store_up", Kind::Gauge, "Whether events and state can be stored.");
    text.sample(&[], u8::from(snapshot.store_failing.is_none()));
    if let Some(bytes) = snapshot.bulk_bytes {
        text.family("tidegate_bulk_log_bytes", Kind::Gauge, "The size of the stored logs and metrics.");
        text.sample(&[], bytes);
    }
    text.family("tidegate_invalid_signals_total", Kind::Counter, "Invalid signals of sources.");
    text.sample(&[], snapshot.refused);
    integrations(&mut text, &snapshot.integrations);
    text.into_string()
}
