//! The rules for a response whose body is incomplete or unexpected.

use bytes::Bytes;
use http::Response;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use serde::de::IgnoredAny;

/// Marks a request, in its [extensions](http::Request::extensions_mut), for which a 2xx status is sufficient.
///
/// If the body of a 2xx breaks off, stalls until the timeout or is too large, [`HttpTransport`](crate::HttpTransport)
/// returns the part that it has read, marked as [`CutBody`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OptionalBody;

/// Marks a response, in its [extensions](Response::extensions), that may have only the beginning of its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CutBody;

/// Returns whether the body begins like HTML. The login page of a proxy has the status 200, but is no delivery.
pub fn is_web_page(response: &Response<Bytes>) -> bool {
    let body: &[u8] = response.body();
    let text = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    text.trim_ascii_start().starts_with(b"<")
}

/// Returns whether a body without an announced end is a whole JSON object, which needs no orderly close as proof.
pub(crate) fn is_whole_json(response: &Response<Bytes>) -> bool {
    let headers = response.headers();
    let has_announced_end = headers.contains_key(CONTENT_LENGTH) || headers.contains_key(TRANSFER_ENCODING);
    let is_object = response.body().trim_ascii_start().starts_with(b"{");
    !has_announced_end && is_object && serde_json::from_slice::<IgnoredAny>(response.body()).is_ok()
}
