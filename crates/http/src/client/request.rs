//! Prepares a request for sending.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request, Uri};
use percent_encoding::percent_decode_str;
use url::{Position, Url};

use crate::{TransportError, TransportErrorKind};

pub(super) const DEFAULT_USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("tidegate/", env!("CARGO_PKG_VERSION")));

/// Adds the default headers, moves the credentials in the URL to a header, and normalises the URL.
pub(super) fn prepare(request: &mut Request<Bytes>) -> Result<(), TransportError> {
    let url = parse(request.uri())?;
    let credentials = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    if let Some(credentials) = basic_credentials(&credentials) {
        request.headers_mut().entry(AUTHORIZATION).or_insert(credentials);
    }
    request.headers_mut().entry(USER_AGENT).or_insert(DEFAULT_USER_AGENT);
    request.headers_mut().entry(ACCEPT).or_insert(HeaderValue::from_static("*/*"));
    *request.uri_mut() = without_credentials(&url)?;
    Ok(())
}

/// Parses an address by the URL standard, which resolves `.` and `..` and encodes special characters.
pub(super) fn parse(address: &Uri) -> Result<Url, TransportError> {
    Url::parse(&address.to_string()).map_err(invalid)
}

pub(super) fn without_credentials(url: &Url) -> Result<Uri, TransportError> {
    Uri::try_from([url.scheme(), "://", &url[Position::BeforeHost..Position::AfterQuery]].concat()).map_err(invalid)
}

fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> TransportError {
    TransportError::new(TransportErrorKind::Invalid, "the address is invalid").with_source(error)
}

/// Returns the header value for a percent-encoded `user` or `user:password`; `None` if both are empty.
pub(super) fn basic_credentials(credentials: &str) -> Option<HeaderValue> {
    if matches!(credentials, "" | ":") {
        return None;
    }
    let colon = (!credentials.contains(':')).then_some(b':');
    let decoded: Vec<u8> = percent_decode_str(credentials).chain(colon).collect();
    let mut value = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(decoded))).ok()?;
    value.set_sensitive(true);
    Some(value)
}
