//! A minimal HTTP/1.1: bodies have a `content-length`. The server of `tidegate-testkit` uses it too.

use std::fmt::Write as _;
use std::io;

use bytes::{Bytes, BytesMut};
use chrono::{DateTime, Utc};
use http::header::{CONNECTION, CONTENT_LENGTH, DATE, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The maximum size of a request's head.
const LONGEST_HEAD: usize = 64 * 1024;

/// The maximum size of a request's body.
const LARGEST_BODY: usize = 64 * 1024 * 1024;

/// Reads the head of a request; `None` if the client closed the connection. `buffer` keeps the data after it.
pub async fn read_head(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> io::Result<Option<Request<Bytes>>> {
    loop {
        if let Some(end) = buffer.windows(4).position(|window| window == b"\r\n\r\n") {
            let head = buffer.split_to(end + 4);
            return parse(&head).map(Some).ok_or_else(|| invalid("the request is not HTTP"));
        }
        // The end of a head would never arrive, for example with TLS.
        if buffer.first().is_some_and(|first| !first.is_ascii_uppercase()) {
            return Err(invalid("the request is not HTTP"));
        }
        if buffer.len() > LONGEST_HEAD {
            return Err(invalid("the head of the request is larger than 64 KiB"));
        }
        if stream.read_buf(buffer).await? == 0 {
            return if buffer.is_empty() { Ok(None) } else { Err(invalid("the head of the request is incomplete")) };
        }
    }
}

/// Reads the body of `request`, whose length is in its head.
pub async fn read_body(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
    request: &mut Request<Bytes>,
) -> io::Result<()> {
    let headers = request.headers();
    if headers.contains_key(TRANSFER_ENCODING) {
        return Err(invalid("chunked bodies are not supported"));
    }
    let length = match headers.get(CONTENT_LENGTH) {
        None => 0,
        Some(length) => length
            .to_str()
            .ok()
            .and_then(|length| length.parse().ok())
            .filter(|length| *length <= LARGEST_BODY)
            .ok_or_else(|| invalid("the content-length is invalid or larger than 64 MiB"))?,
    };
    while buffer.len() < length {
        if stream.read_buf(buffer).await? == 0 {
            return Err(invalid("the body of the request is incomplete"));
        }
    }
    *request.body_mut() = buffer.split_to(length).freeze();
    Ok(())
}

fn invalid(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn parse(head: &[u8]) -> Option<Request<Bytes>> {
    let mut lines = std::str::from_utf8(head).ok()?.split("\r\n");
    let mut words = lines.next()?.split(' ');
    let (method, uri, version) = (words.next()?, words.next()?, words.next()?);
    if !version.starts_with("HTTP/1.") {
        return None;
    }
    let mut headers = HeaderMap::new();
    for line in lines.filter(|line| !line.is_empty()) {
        let (name, value) = line.split_once(':')?;
        headers.append(HeaderName::try_from(name).ok()?, HeaderValue::try_from(value.trim()).ok()?);
    }
    let mut request = Request::new(Bytes::new());
    *request.method_mut() = Method::try_from(method).ok()?;
    *request.uri_mut() = Uri::try_from(uri).ok()?;
    *request.headers_mut() = headers;
    Some(request)
}

/// Returns whether the client closes the connection after this request.
pub fn closes(request: &Request<Bytes>) -> bool {
    request.headers().get(CONNECTION).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"close"))
}

/// Returns the head of `response`. Its `content-length` is that of the whole body, even if only a part is sent.
pub fn head(response: &Response<Bytes>, now: DateTime<Utc>) -> Vec<u8> {
    let status = response.status();
    let mut head = format!("HTTP/1.1 {} {}\r\n", status.as_u16(), status.canonical_reason().unwrap_or("Unknown"));
    if !response.headers().contains_key(DATE) {
        let _ = write!(head, "date: {}\r\n", date(now));
    }
    let mut head = head.into_bytes();
    for (name, value) in response.headers().iter().filter(|(name, _)| *name != CONTENT_LENGTH) {
        head.extend_from_slice(name.as_str().as_bytes());
        head.extend_from_slice(b": ");
        head.extend_from_slice(value.as_bytes());
        head.extend_from_slice(b"\r\n");
    }
    head.extend_from_slice(format!("content-length: {}\r\n\r\n", response.body().len()).as_bytes());
    head
}

/// Formats an HTTP date.
pub fn date(at: DateTime<Utc>) -> String {
    at.format("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

/// Returns a header as text; empty if it is missing or not text.
pub fn header<'a>(request: &'a Request<Bytes>, name: &str) -> &'a str {
    request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Sets a header, unless `value` contains invalid characters.
pub fn with_header(mut response: Response<Bytes>, name: &'static str, value: &str) -> Response<Bytes> {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(HeaderName::from_static(name), value);
    }
    response
}
