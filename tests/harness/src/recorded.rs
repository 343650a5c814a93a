//! Recorded responses of services, and the expected outcome of each.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use serde_json::Value;

/// A recorded response.
pub struct Recorded {
    pub name: String,
    /// The expected outcome: `delivered`, `retry` and so on.
    pub class: String,
    /// The expected retry-after time.
    pub retry_after: Option<Duration>,
    /// The expected receipt; null if any will do.
    pub receipt: Value,
    pub response: Response<Bytes>,
}

/// Reads the text of a file with recorded responses.
pub fn recorded(text: &str) -> Vec<Recorded> {
    let rows: Vec<Value> = serde_json::from_str(text).expect("recorded responses");
    let rows = rows.iter().map(|row| {
        let text = |key: &str| row[key].as_str().expect("text").to_owned();
        Recorded {
            name: text("name"),
            class: text("class"),
            retry_after: row["retry_after_s"].as_u64().map(Duration::from_secs),
            receipt: row["keep"].clone(),
            response: response(&row["answer"]),
        }
    });
    rows.collect()
}

fn response(row: &Value) -> Response<Bytes> {
    let status = row["status"].as_u64().and_then(|status| u16::try_from(status).ok()).expect("a status");
    let mut response = Response::builder().status(status);
    for (name, value) in row["headers"].as_object().expect("headers") {
        response = response.header(name, value.as_str().expect("a header value"));
    }
    let body = row["body"].as_str().map_or_else(|| row["body"].to_string(), str::to_owned);
    response.body(body.into()).expect("a response")
}
