use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::CONTENT_TYPE;
use http::{HeaderName, Method, Request, Response, Uri};
use tidegate_base::Secret;
use tidegate_http::{Call, date, url_secrets};
use tidegate_sink::{Delivery, Probe, Profile, SinkError};

use crate::address;
use crate::format::{BatchStep, Format};
use crate::headers::{Headers, Masks};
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
    headers: Headers,
    format: Format,
}

// Templates have trait objects without these bounds. They do not change after they are compiled.
impl UnwindSafe for Webhook {}
impl RefUnwindSafe for Webhook {}

impl Webhook {
    pub(crate) fn new(
        profile: Profile,
        url: String,
        uri: &Uri,
        secrets: Vec<Secret>,
        headers: Headers,
        format: Format,
    ) -> Self {
        Self { profile, host: address::host(uri), url_secrets: url_secrets(&url), url, secrets, headers, format }
    }

    /// Returns the sink's capabilities and limits. They never change.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Returns the steps that deliver `batch`, in order.
    pub(crate) fn steps(&self, batch: &[Delivery]) -> Result<Vec<BatchStep>, SinkError> {
        self.format.steps(batch, Delivery::grown_bytes(batch).unwrap_or(self.profile.batch_bytes()))
    }

    /// Creates the request of an attempt at `now`.
    pub(crate) fn request(&self, payload: &Payload, now: DateTime<Utc>) -> Result<(Request<Bytes>, Masks), SinkError> {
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
        self.finish(call)
    }

    /// Adds the configured headers. Returns the request, and the secrets in it.
    fn finish(&self, call: Call) -> Result<(Request<Bytes>, Masks), SinkError> {
        let mut masks = self.format.masks()?;
        let request = self.headers.apply(call, &mut masks)?.build()?;
        Ok((request, masks))
    }

    pub(crate) fn interpret(&self, response: &Response<Bytes>, masks: &Masks, now: DateTime<Utc>) -> Reply {
        self.interpreter(masks, now).interpret(response)
    }

    /// Creates the request of a probe, which only checks that the receiver exists.
    pub(crate) fn probe(&self) -> Result<(Request<Bytes>, Masks), SinkError> {
        keys(&self.secrets)?;
        self.finish(Call::new(Method::HEAD, &self.url, ""))
    }

    pub(crate) fn interpret_probe(
        &self,
        response: &Response<Bytes>,
        masks: &Masks,
        now: DateTime<Utc>,
    ) -> Result<Probe, SinkError> {
        self.interpreter(masks, now).check_probe(response)?;
        let secrets = match self.secrets.len() {
            0 => "there is no `secret`, so requests are not signed".to_owned(),
            1 => "the secret is available and has a valid format".to_owned(),
            count => format!("the {count} secrets are available and have a valid format"),
        };
        let status = response.status();
        let responds = if status.is_success() {
            format!("{} responds ({status} to a HEAD request)", self.host)
        } else {
            format!("{} responds", self.host)
        };
        let probe = Probe::new().blind_to_credentials().with_proven(secrets).with_proven(responds);
        let clocks = "its clock agrees with this machine's";
        let probe = match date(response) {
            Some(_) => probe.with_proven(clocks),
            None => probe.with_unproven(format!("{clocks} (its response has no date)")),
        };
        Ok(probe.with_unproven(match status.as_u16() {
            404 | 410 => "it accepts events, although the path was not found (no event was sent)".to_owned(),
            200..300 => "it accepts events at this path (no event was sent)".to_owned(),
            _ => format!("it accepts events at this path (it returned {status} to a HEAD request; no event was sent)"),
        }))
    }

    fn interpreter<'a>(&'a self, masks: &'a Masks, now: DateTime<Utc>) -> Interpreter<'a> {
        let secrets = self.url_secrets.iter().map(String::as_str).chain(masks.iter().map(|mask| mask.as_str()));
        let has_credentials = self.headers.has_credentials();
        Interpreter {
            host: &self.host,
            secrets: secrets.collect(),
            has_credentials,
            is_signed: !self.secrets.is_empty(),
            now,
        }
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
