//! The session cookie of a browser: an expiry date, signed with the token. A new token ends all sessions.

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use chrono::{DateTime, Utc};

use super::is_equal;

const SECONDS: i64 = 7 * 86_400;

/// Returns the value of the header `set-cookie` that starts a session for the pages below `root`.
pub(crate) fn start(token: &str, now: DateTime<Utc>, root: &str, is_https: bool) -> String {
    let expires = now.timestamp() + SECONDS;
    let secure = if is_https { "; Secure" } else { "" };
    let (name, signature) = (name(token), sign(token, expires));
    let path = path(root);
    format!("{name}={expires}.{signature}; Max-Age={SECONDS}; Path={path}; HttpOnly; SameSite=Strict{secure}")
}

/// Returns the value of the header `set-cookie` that ends a session.
pub(crate) fn end(token: &str, root: &str) -> String {
    format!("{}=; Max-Age=0; Path={}; HttpOnly; SameSite=Strict", name(token), path(root))
}

fn path(root: &str) -> &str {
    if root.is_empty() { "/" } else { root }
}

/// Returns whether a request belongs to a valid session.
pub(crate) fn is_valid(token: &str, now: DateTime<Utc>, headers: &HeaderMap) -> bool {
    let headers = headers.get_all(COOKIE).iter().filter_map(|header| header.to_str().ok());
    let mut cookies = headers.flat_map(|header| header.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    let expected = name(token);
    cookies.any(|(name, value)| {
        let Some((expires, signature)) = value.split_once('.').filter(|_| name == expected) else { return false };
        let expires = expires.parse::<i64>().unwrap_or_default();
        expires > now.timestamp() && is_equal(signature.as_bytes(), sign(token, expires).as_bytes())
    })
}

/// Returns the name of the cookie. Browsers send the cookies of a host to all its ports, so agents with different tokens
/// need different names.
fn name(token: &str) -> String {
    format!("tidegate_session_{:.8}", digest(token, "tidegate session"))
}

fn sign(token: &str, expires: i64) -> String {
    digest(token, &format!("tidegate session {expires}"))
}

pub(crate) fn digest(token: &str, text: &str) -> String {
    hex::encode(hmac_sha256::HMAC::mac(text, token))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(token: &str, seconds: i64, cookie: &str) -> bool {
        let now = DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century");
        let headers = HeaderMap::from_iter([(COOKIE, cookie.parse().expect("a header"))]);
        is_valid(token, now, &headers)
    }

    #[test]
    fn session_ends_after_a_week_or_with_a_new_token() {
        let started = start("s3cret", DateTime::from_timestamp(1_700_000_000, 0).expect("a date"), "", false);
        let (cookie, attributes) = started.split_once("; ").expect("attributes");
        assert_eq!(attributes, "Max-Age=604800; Path=/; HttpOnly; SameSite=Strict");
        assert!(!cookie.contains("s3cret"));
        assert!(is_accepted("s3cret", SECONDS - 1, cookie) && is_accepted("s3cret", 0, &format!("a=b; {cookie}")));
        assert!(!is_accepted("s3cret", SECONDS, cookie), "expired");
        assert!(!is_accepted("other", 0, cookie), "signed with another token");
        let (_, signature) = cookie.split_once('.').expect("a signature");
        assert!(!is_accepted("s3cret", 0, &format!("{}=9999999999.{signature}", name("s3cret"))), "another date");
        assert!(!is_accepted("s3cret", 0, &format!("{}=", name("s3cret"))), "empty");
        assert_ne!(name("s3cret"), name("other"), "two agents on one host");
    }

    #[test]
    fn digests_never_change() {
        assert_eq!(digest("s3cret", "a"), "867f0987c003fefc53050cb183cab08542541d365bd4b3e7b2b114744c2a9001");
    }
}
