//! Arguments in a request body, as a form or as JSON.

use bytes::Bytes;
use http::Request;
use serde_json::Value;

use crate::model::http::header;

/// The form fields that hold JSON. All others are text.
const JSON_FIELDS: [&str; 7] =
    ["attachments", "blocks", "include_all_metadata", "limit", "metadata", "unfurl_links", "unfurl_media"];

/// Returns the arguments for `method`, or Slack's error code for an invalid content type.
pub(super) fn read(method: &str, request: &Request<Bytes>) -> Result<Value, &'static str> {
    let content_type = header(request, "content-type").to_ascii_lowercase();
    let (content_type, parameters) = content_type.split_once(';').unwrap_or((&content_type, ""));
    let json = || serde_json::from_slice(request.body()).unwrap_or(Value::Null);
    match content_type.trim() {
        // Webhooks accept JSON with any content type.
        _ if method == "webhook" => Ok(json()),
        "" => Err("missing_post_type"),
        "application/json" | "application/x-www-form-urlencoded"
            if !["", "charset=utf-8"].contains(&parameters.trim()) =>
        {
            Err("invalid_charset")
        }
        "application/json" if method.starts_with("chat.") => Ok(json()),
        "application/x-www-form-urlencoded" => Ok(form(request.body())),
        _ => Err("invalid_post_type"),
    }
}

/// Returns whether JSON was sent without a charset. Slack accepts that with a warning.
pub(super) fn lacks_charset(request: &Request<Bytes>) -> bool {
    header(request, "content-type") == "application/json"
}

fn form(body: &[u8]) -> Value {
    let fields = form_urlencoded::parse(body).map(|(name, text)| match serde_json::from_str(&text) {
        Ok(value) if JSON_FIELDS.contains(&&*name) => (name, value),
        _ => (name, Value::from(text)),
    });
    fields.collect()
}
