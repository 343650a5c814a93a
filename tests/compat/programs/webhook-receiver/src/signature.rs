//! Verification of signatures by the Standard Webhooks specification 1.0.0.

use std::fmt;

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac_sha256::HMAC;

/// The largest accepted age of a signature in seconds. An older message may be a replayed one.
const TOLERANCE: u64 = 5 * 60;

/// Verifies messages with one or more secrets.
pub struct Verifier {
    keys: Vec<Vec<u8>>,
}

/// The reasons to refuse a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// This header is missing or malformed.
    Header(&'static str),
    /// No signature matches a secret.
    Signature,
    /// The timestamp is more than five minutes from the current time.
    Timestamp,
}

impl Verifier {
    /// Creates a verifier for secrets of the form `whsec_…`. Use the old and the new one while a secret is rotated.
    ///
    /// # Errors
    /// If there is no secret, or a malformed one. The message does not repeat it.
    pub fn new<'a>(secrets: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let decode = |secret: &str| {
            let key = secret.strip_prefix("whsec_").ok_or("a secret must start with `whsec_`")?;
            STANDARD.decode(key).map_err(|_| "a secret must be base64 after `whsec_`".to_owned())
        };
        let keys = secrets.into_iter().map(decode).collect::<Result<Vec<_>, String>>()?;
        if keys.is_empty() { Err("at least one secret is required".to_owned()) } else { Ok(Self { keys }) }
    }

    /// Verifies a message and returns its ID. `now`: seconds since 1970.
    ///
    /// # Errors
    /// The reason to refuse the message.
    pub fn verify<'a>(&self, headers: &'a HeaderMap, body: &[u8], now: i64) -> Result<&'a str, Refusal> {
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).ok_or(Refusal::Header(name));
        let (id, timestamp) = (header("webhook-id")?, header("webhook-timestamp")?);
        let signed_at: i64 = timestamp.parse().map_err(|_| Refusal::Header("webhook-timestamp"))?;
        let content = [id.as_bytes(), timestamp.as_bytes(), body].join(&b'.');
        // Signatures of other versions than `v1` are ignored.
        let mut signatures = header("webhook-signature")?.split(' ').filter_map(|text| text.strip_prefix("v1,"));
        if !signatures.any(|signature| self.matches(signature, &content)) {
            return Err(Refusal::Signature);
        }
        if now.abs_diff(signed_at) > TOLERANCE { Err(Refusal::Timestamp) } else { Ok(id) }
    }

    fn matches(&self, signature: &str, content: &[u8]) -> bool {
        let signature = STANDARD.decode(signature).ok().and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
        // `HMAC::verify` compares in constant time, so its duration reveals nothing about the signature.
        signature.is_some_and(|signature| self.keys.iter().any(|key| HMAC::verify(content, key, &signature)))
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Verifier({} secrets)", self.keys.len())
    }
}
