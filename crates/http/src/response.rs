//! Reads the `Retry-After` and `Date` headers and the body of a response.

use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::{DATE, RETRY_AFTER};
use http::{HeaderMap, HeaderName, Response};

use crate::masked;

/// The longest wait returned: one year. The lane applies a lower limit of its own.
const LONGEST_WAIT: u64 = 365 * 24 * 60 * 60;

/// The longest excerpt of a response, in characters.
const LONGEST_EXCERPT: usize = 500;

/// Returns the wait that the `Retry-After` header asks for, rounded up to whole seconds. `None` if the header is missing
/// or invalid.
///
/// The header holds a number of seconds or a date in any of HTTP's three formats. A date is compared with the response's
/// own `Date`, or with `now` if there is none; a date in the past gives zero.
pub fn retry_after<B>(response: &Response<B>, now: DateTime<Utc>) -> Option<Duration> {
    let value = text(response.headers(), &RETRY_AFTER)?;
    let seconds = if value.starts_with(|first: char| first.is_ascii_digit()) {
        seconds(value)?
    } else {
        let from = date(response).unwrap_or(now);
        let wait = parse_date(value)?.signed_duration_since(from);
        u64::try_from(wait.num_seconds() + i64::from(wait.subsec_nanos() > 0)).unwrap_or(0)
    };
    Some(Duration::from_secs(seconds.min(LONGEST_WAIT)))
}

/// Returns the time in the `Date` header, which is the service's clock. `None` if it is missing or invalid.
pub fn date<B>(response: &Response<B>) -> Option<DateTime<Utc>> {
    parse_date(text(response.headers(), &DATE)?)
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().map(str::trim)
}

fn seconds(value: &str) -> Option<u64> {
    let (whole, fraction) = value.split_once('.').unwrap_or((value, "0"));
    if ![whole, fraction].iter().all(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit())) {
        return None;
    }
    let whole = whole.parse().unwrap_or(u64::MAX);
    Some(whole.saturating_add(u64::from(fraction.bytes().any(|digit| digit != b'0'))))
}

/// Parses `Sun, 06 Nov 1994 08:49:37 GMT` and the two obsolete formats that RFC 9110 requires a recipient to accept.
pub fn parse_date(value: &str) -> Option<DateTime<Utc>> {
    httpdate::parse_http_date(value).ok().map(Into::into)
}

/// Returns the beginning of the body for an error or dead letter: one line of at most 500 characters, with `secrets`
/// masked. A longer body ends with `…`.
pub fn excerpt(response: &Response<Bytes>, secrets: &[&str]) -> String {
    // Masked before it is cut, so that no part of a secret is left at the end.
    let text = masked(&String::from_utf8_lossy(response.body()), secrets);
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    let mut line = words.collect::<Vec<_>>().join(" ");
    if let Some((end, _)) = line.char_indices().nth(LONGEST_EXCERPT) {
        line.truncate(end);
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests;
