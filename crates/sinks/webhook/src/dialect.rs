use std::fmt;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::CONTENT_TYPE;
use http::{HeaderName, Method, Request, Response, Uri};
use tidegate_base::Secret;
use tidegate_http::{Call, date, url_secrets};
use tidegate_sink::{Probe, Profile, SinkError};

use crate::address;
use crate::payload::Payload;
use crate::response::{Interpreter, Reply};
use crate::signature::{keys, signature};

const ID: HeaderName = HeaderName::from_static("webhook-id");
const TIMESTAMP: HeaderName = HeaderName::from_static("webhook-timestamp");
const SIGNATURE: HeaderName = HeaderName::from_static("webhook-signature");

/// The webhook protocol for one receiver, used by [`WebhookSink`](crate::WebhookSink). See the [crate](crate).
#[derive(Clone)]
pub struct Webhook {
    profile: Profile,
    url: String,
    host: String,
    /// The parts of the URL to mask.
    url_secrets: Vec<String>,
    secrets: Vec<Secret>,
}

impl Webhook {
    pub(crate) fn new(profile: Profile, url: String, uri: &Uri, secrets: Vec<Secret>) -> Self {
        Self { profile, host: address::host(uri), url_secrets: url_secrets(&url), url, secrets }
    }

    /// Returns the sink's capabilities and limits. They never change.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Creates the request of an attempt at `now`.
    pub(crate) fn request(&self, payload: &Payload, now: DateTime<Utc>) -> Result<Request<Bytes>, SinkError> {
        let keys = keys(&self.secrets)?;
        let (id, timestamp) = (payload.id(), now.timestamp());
        let mut call = Call::post(&self.url, "")
            .with_header(CONTENT_TYPE, "application/json")
            .with_header(ID, &id)
            .with_header(TIMESTAMP, &timestamp.to_string())
            .with_body(payload.body().clone());
        if !keys.is_empty() {
            call = call.with_secret_header(SIGNATURE, &signature(&keys, &id, timestamp, payload.body()));
        }
        call.build()
    }

    pub(crate) fn interpret(&self, payload: &Payload, response: &Response<Bytes>, now: DateTime<Utc>) -> Reply {
        let at = (!payload.is_batch()).then(|| payload.at());
        self.interpreter(now).interpret(response, at)
    }

    /// Creates the request of a probe, which only checks that the receiver exists.
    pub(crate) fn probe(&self) -> Result<Request<Bytes>, SinkError> {
        keys(&self.secrets)?;
        Call::new(Method::HEAD, &self.url, "").build()
    }

    pub(crate) fn interpret_probe(&self, response: &Response<Bytes>, now: DateTime<Utc>) -> Result<Probe, SinkError> {
        self.interpreter(now).check_probe(response)?;
        let secrets = match self.secrets.len() {
            0 => "there is no `secret`, so requests are not signed".to_owned(),
            1 => "the secret is available and has a valid format".to_owned(),
            count => format!("the {count} secrets are available and have a valid format"),
        };
        let responds = format!("{} responds ({} to a HEAD request)", self.host, response.status());
        let probe = Probe::new().blind_to_credentials().with_proven(secrets).with_proven(responds);
        let clocks = "its clock agrees with this machine's";
        let probe = match date(response) {
            Some(_) => probe.with_proven(clocks),
            None => probe.with_unproven(format!("{clocks} (its response has no date)")),
        };
        Ok(probe.with_unproven(match response.status().as_u16() {
            404 | 410 => "it accepts signed events, although the path was not found (no event was sent)",
            _ => "it accepts signed events at this path (no event was sent)",
        }))
    }

    fn interpreter(&self, now: DateTime<Utc>) -> Interpreter<'_> {
        Interpreter { host: &self.host, secrets: self.url_secrets.iter().map(String::as_str).collect(), now }
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Webhook")
            .field("destination", self.profile.destination())
            .field("secrets", &self.secrets)
            .finish_non_exhaustive()
    }
}
