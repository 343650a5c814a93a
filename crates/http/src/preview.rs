use std::fmt::Write as _;

use bytes::Bytes;
use http::Request;
use serde_json::Value;

/// Describes a request for [`Sink::preview`](tidegate_sink::Sink::preview): its method, host, headers and body. It leaves out
/// the path and the values of secret headers.
pub fn preview(request: &Request<Bytes>) -> String {
    let mut text = format!("{} {}\n", request.method(), request.uri().host().unwrap_or("?"));
    for (name, value) in request.headers() {
        let value = if value.is_sensitive() { "***".into() } else { String::from_utf8_lossy(value.as_bytes()) };
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{name}: {value}");
    }
    let body = match (serde_json::from_slice::<Value>(request.body()), str::from_utf8(request.body())) {
        (Ok(json), _) => format!("{json:#}"),
        (_, Ok(body)) => body.to_owned(),
        _ => format!("({} bytes that are not text)", request.body().len()),
    };
    format!("{text}\n{body}")
}
