//! Prepares a request for sending.

use std::borrow::Cow;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request, Uri};
use percent_encoding::{AsciiSet, percent_decode_str, utf8_percent_encode};

pub(super) const DEFAULT_USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("tidegate/", env!("CARGO_PKG_VERSION")));

/// The characters that [`Uri`] accepts, but the URL standard encodes. Characters outside of ASCII are always encoded.
const PATH: &AsciiSet = &AsciiSet::EMPTY.add(b'"').add(b'{').add(b'}');
const QUERY: &AsciiSet = &AsciiSet::EMPTY.add(b'\'');

/// Adds the default headers, moves the credentials in the URL to a header, and encodes the URL.
pub(super) fn prepare(request: &mut Request<Bytes>) -> Result<(), http::Error> {
    if let Some(credentials) = basic_credentials(request.uri())? {
        request.headers_mut().entry(AUTHORIZATION).or_insert(credentials);
    }
    request.headers_mut().entry(USER_AGENT).or_insert(DEFAULT_USER_AGENT);
    request.headers_mut().entry(ACCEPT).or_insert(HeaderValue::from_static("*/*"));
    if let Some(address) = normalised(request.uri())? {
        *request.uri_mut() = address;
    }
    Ok(())
}

fn basic_credentials(address: &Uri) -> Result<Option<HeaderValue>, http::Error> {
    let credentials = address.authority().and_then(|authority| authority.as_str().rsplit_once('@'));
    let Some((credentials, _)) = credentials.filter(|(credentials, _)| !matches!(*credentials, "" | ":")) else {
        return Ok(None);
    };
    let colon = (!credentials.contains(':')).then_some(b':');
    let decoded: Vec<u8> = percent_decode_str(credentials).chain(colon).collect();
    let mut value = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(decoded)))?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// Returns the URL in its standard form and without credentials; `None` if it needs no change.
fn normalised(address: &Uri) -> Result<Option<Uri>, http::Error> {
    let (Some(scheme), Some(authority)) = (address.scheme_str(), address.authority()) else { return Ok(None) };
    let path = without_dots(address.path());
    let path = Cow::from(utf8_percent_encode(&path, PATH));
    let query = address.query().map(|query| Cow::from(utf8_percent_encode(query, QUERY)));
    let is_plain = !authority.as_str().bytes().any(|byte| byte == b'@' || byte.is_ascii_uppercase());
    if is_plain && path == address.path() && query.as_deref() == address.query() {
        return Ok(None);
    }
    let host = authority.as_str().rsplit('@').next().unwrap_or_default().to_ascii_lowercase();
    let query = query.map(|query| format!("?{query}")).unwrap_or_default();
    Ok(Some(format!("{scheme}://{host}{path}{query}").parse()?))
}

/// Resolves the segments `.` and `..` as the URL standard does, for which a backslash is a slash.
fn without_dots(path: &str) -> Cow<'_, str> {
    if !path.contains("/.") && !path.contains('\\') {
        return path.into();
    }
    let mut segments = Vec::new();
    let mut rest = path.split(['/', '\\']).skip(1).peekable();
    while let Some(segment) = rest.next() {
        if segment == ".." {
            segments.pop();
        }
        if !matches!(segment, "." | "..") {
            segments.push(segment);
        } else if rest.peek().is_none() {
            segments.push("");
        }
    }
    format!("/{}", segments.join("/")).into()
}
