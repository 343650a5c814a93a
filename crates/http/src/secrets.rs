//! Reads secrets, and masks them in texts that a service returns.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Uri;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tidegate_base::{Revealed, Secret};
use tidegate_sink::{SinkError, SinkErrorKind};

/// Replaces a secret.
const MASK: &str = "***";

/// All characters but those that have no special meaning in any part of a URL.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The shortest part of a URL treated as a secret, in bytes. Shorter ones are often ordinary words.
const SHORTEST_PART: usize = 6;

/// Ordinary words in the URLs of Slack's webhooks.
const PUBLIC_PARTS: [&str; 3] = ["services", "triggers", "workflows"];

/// Reads a secret, which `name` describes in the error, such as ``the desk's `token` ``. Call it for each request, so that a
/// rotated secret takes effect.
///
/// # Errors
/// [`Unauthorized`](SinkErrorKind::Unauthorized), which pauses the sink until the secret can be read.
pub fn reveal(secret: &Secret, name: &str) -> Result<Revealed, SinkError> {
    secret
        .reveal()
        .map_err(|error| SinkError::new(SinkErrorKind::Unauthorized, format!("cannot read {name}")).with_source(error))
}

/// Returns `text` with each of `secrets` masked, also where it is escaped as in JSON or percent-encoded.
pub fn masked(text: &str, secrets: &[&str]) -> String {
    let mut forms: Vec<String> = Vec::new();
    for &secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        let json = serde_json::Value::from(secret).to_string();
        let json = &json[1..json.len() - 1];
        // Some services escape slashes in JSON too.
        forms.extend([secret.to_owned(), json.to_owned(), json.replace('/', "\\/"), url_encoded(secret)]);
    }
    // Longest first, in case one secret contains another.
    forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
    forms.dedup();
    forms.iter().fold(text.to_owned(), |text, form| text.replace(form.as_str(), MASK))
}

/// Percent-encodes `text` for any part of a URL, or for a form.
pub fn url_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Returns the parts of `url` that may be secret, for [`masked`]: the URL itself, its path, query and credentials, and
/// their segments of at least 6 characters. Each part is listed as written and percent-decoded, and the credentials also as
/// in the header for basic authentication.
pub fn url_secrets(url: &str) -> Vec<String> {
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let url = url.trim();
    let mut secrets = vec![url.to_owned(), url.trim_end_matches('/').to_owned(), decoded(url)];
    // An invalid URL is never sent, so no response can repeat its parts.
    if let Ok(uri) = url.parse::<Uri>() {
        let path = uri.path();
        let path_and_query = uri.path_and_query().map_or(path, |whole| whole.as_str());
        let credentials = uri.authority().and_then(|authority| authority.as_str().rsplit_once('@'));
        let credentials = credentials.map_or("", |(credentials, _)| credentials);
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        if !credentials.is_empty() {
            secrets.push(STANDARD.encode(format!("{}:{}", decoded(user), decoded(password))));
        }
        let query = uri.query().unwrap_or_default();
        let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
        // Each part is also masked as a whole, because it can contain a separator.
        for part in [user, password].into_iter().chain(path.split('/')).chain(values) {
            secrets.extend([part.to_owned(), decoded(part)]);
        }
        let wholes = [path_and_query, path, query, credentials];
        for text in wholes.into_iter().flat_map(|text| [text, text.trim_matches('/')]) {
            for text in [text.to_owned(), decoded(text)] {
                secrets.extend(text.split(['/', '?', '&', '=', ':']).map(str::to_owned));
                secrets.push(text);
            }
        }
    }
    secrets.retain(|secret| secret.len() >= SHORTEST_PART && !PUBLIC_PARTS.contains(&secret.as_str()));
    secrets.sort_unstable();
    secrets.dedup();
    secrets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masks_secrets_in_each_encoding() {
        let mut secrets = ["a\"b/c d", "key", "key-long", ""];
        let text = "raw a\"b/c d, json a\\\"b/c d or a\\\"b\\/c d, url a%22b%2Fc%20d, key-long and key";
        for _ in 0..2 {
            assert_eq!(masked(text, &secrets), "raw ***, json *** or ***, url ***, *** and ***");
            secrets.reverse();
        }
    }

    #[test]
    fn masks_a_part_that_contains_a_separator() {
        for (url, secret) in [
            ("https://user:p%40ss%3Aword@hooks.example", "p@ss:word"),
            ("https://user:pass=word@hooks.example", "pass=word"),
            ("https://to=ken&1:x@hooks.example", "to=ken&1"),
            ("https://hooks.example/a/abc%2Fdef/b", "abc/def"),
            ("https://hooks.example/a/abc:def/b", "abc:def"),
            ("https://hooks.example/?n=1&key=abc%2Fdef%3D", "abc/def="),
            ("https://hooks.example/?n=1&key=abc/def==", "abc/def=="),
        ] {
            let secrets = url_secrets(url);
            let secrets: Vec<&str> = secrets.iter().map(String::as_str).collect();
            assert_eq!(masked(&format!("invalid: {secret}"), &secrets), "invalid: ***", "{url}");
        }
    }

    #[test]
    fn lists_each_part_of_a_url_that_may_be_secret() {
        let url = "https://user:passw0rd@hooks.example/services/T000/B%2d000000/s3cret%48ook/?key=s3cretKey&n=%zz";
        let secrets = url_secrets(url);
        for part in [
            url,
            "user:passw0rd",
            "passw0rd",
            "dXNlcjpwYXNzdzByZA==",
            "/services/T000/B%2d000000/s3cret%48ook/?key=s3cretKey&n=%zz",
            "/services/T000/B-000000/s3cretHook/",
            "services/T000/B%2d000000/s3cret%48ook",
            "B-000000",
            "s3cret%48ook",
            "s3cretHook",
            "s3cretKey",
        ] {
            assert!(secrets.iter().any(|secret| secret == part), "{part} is not in {secrets:?}");
        }
        for word in ["", "/", "T000", "services", "%zz", "hooks.example"] {
            assert!(!secrets.iter().any(|secret| secret == word), "{word} is in {secrets:?}");
        }
    }
}
