use std::time::Duration;

use aws_credential_types::Credentials;
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use aws_smithy_runtime_api::client::result::SdkError;
use aws_smithy_types::error::metadata::ProvideErrorMetadata;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{figure, text};
use tidegate_http::internal::parse_date;
use tidegate_sink::SinkErrorKind::{self, Misconfigured, Unauthorized, Unconfirmed, Unreachable};
use tidegate_sink::{Reason, SinkError};

use crate::credentials::StaticKeys;
use crate::transport::date;
use crate::{Meaning, Operation, no_response};

/// The longest error message kept, in UTF-16 units.
const MAX_MESSAGE: usize = 400;
/// The longest `Retry-After` passed on, in milliseconds: a year. Lanes apply their own limit.
const MAX_RETRY_AFTER: u64 = 365 * 24 * 60 * 60 * 1_000;
/// The clock difference from which signatures are refused: AWS allows 5 min, of which the SDK uses 4.
pub(crate) const MAX_SKEW: TimeDelta = TimeDelta::minutes(4);

/// A failed or refused request. It holds no secret.
#[derive(Debug, Clone)]
pub struct AwsFailure {
    meaning: Meaning,
    code: Option<String>,
    message: String,
    status: Option<u16>,
    error: SinkError,
}

impl AwsFailure {
    fn without_response(error: SinkError) -> Self {
        Self { meaning: Meaning::Failed(error.kind()), code: None, message: String::new(), status: None, error }
    }

    pub(crate) fn not_from_aws(operation: &Operation) -> Self {
        let context = format!(
            "the response to {} is not from {}; check `endpoint` and the proxy",
            operation.name, operation.service.name
        );
        Self::without_response(SinkError::new(Unconfirmed, context))
    }

    /// Returns the class of the failure.
    pub fn meaning(&self) -> Meaning {
        self.meaning
    }

    /// Returns the service's error code, such as `ResourceNotFoundException`, if the response has one.
    pub fn code(&self) -> Option<&str> {
        self.code.as_deref()
    }

    /// Returns the service's error message on one line; it may be empty.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the HTTP status, if there was a response.
    pub fn status(&self) -> Option<u16> {
        self.status
    }

    /// Whether the service will never accept this request.
    pub fn is_refused(&self) -> bool {
        self.meaning == Meaning::Refused
    }

    /// Returns the error for the lane; its kind is [`Misconfigured`] if the request was [refused](Self::is_refused).
    pub fn error(&self) -> &SinkError {
        &self.error
    }

    /// Returns the reason for rejecting an item of a [refused](Self::is_refused) request.
    pub fn reason(&self) -> Reason {
        let reason = Reason::new(self.error.context());
        if self.message.is_empty() { reason } else { reason.with_answer(&self.message) }
    }
}

impl From<AwsFailure> for SinkError {
    fn from(failure: AwsFailure) -> Self {
        failure.error
    }
}

/// A failed request, with the context for its classification and messages.
pub(crate) struct FailedRequest<'a> {
    pub(crate) operation: &'a Operation,
    /// `in eu-west-1`, or `at` and the host of the endpoint.
    pub(crate) location: &'a str,
    pub(crate) profile: Option<&'a str>,
    pub(crate) has_keys: bool,
    /// Texts to mask in messages.
    pub(crate) secrets: &'a [String],
    pub(crate) now: DateTime<Utc>,
    /// The second attempt, signed with the service's time.
    pub(crate) is_retry: bool,
}

impl FailedRequest<'_> {
    pub(crate) fn service(&self) -> String {
        format!("{} {}", self.operation.service.name, self.location).trim_end().to_owned()
    }

    /// Returns the kind of error if the service may have applied the request.
    pub(crate) fn unconfirmed(&self) -> SinkErrorKind {
        if self.operation.harmless { Unreachable } else { Unconfirmed }
    }

    pub(crate) fn classify<E>(&self, error: &SdkError<E, HttpResponse>) -> AwsFailure
    where
        E: ProvideErrorMetadata + std::error::Error + Send + Sync + 'static,
    {
        let Some(response) = error.raw_response() else {
            let unsent = matches!(error, SdkError::ConstructionFailure(_));
            let (kind, context) = no_response::classify(self, error, unsent);
            return AwsFailure::without_response(SinkError::new(kind, self.masked(&context)));
        };
        let metadata = error.as_service_error().map(ProvideErrorMetadata::meta);
        let code = metadata.and_then(|metadata| metadata.code()).filter(|code| !code.is_empty()).map(str::to_owned);
        let message = match (metadata.and_then(|metadata| metadata.message()), &code) {
            // In errors about signatures, the request with its token follows from the second line on.
            (Some(message), _) => text::line(&self.masked(message.lines().next().unwrap_or_default()), MAX_MESSAGE),
            (None, Some(_)) => String::new(),
            // Probably the page of a proxy.
            (None, None) => {
                let body = response.body().bytes().unwrap_or_default();
                let start = String::from_utf8_lossy(&body[..body.len().min(4 * MAX_MESSAGE)]);
                text::line(&self.masked(&start), MAX_MESSAGE)
            }
        };
        self.classify_response(response, code, message)
    }

    fn classify_response(&self, response: &HttpResponse, code: Option<String>, message: String) -> AwsFailure {
        let status = response.status().as_u16();
        let meaning = match code.as_deref().and_then(|code| self.operation.service.meaning(code)) {
            Some(meaning) => meaning,
            // A success without the expected body, such as a proxy's page.
            None if (200..300).contains(&status) => Meaning::Failed(self.unconfirmed()),
            None => match Meaning::of_status(status) {
                // Errors of AWS have a code. Without one, a proxy refused the request, and the events are kept, except
                // for 413: they are too large for the proxy.
                Meaning::Refused if code.is_none() && status != 413 => Meaning::Failed(Misconfigured),
                meaning => meaning,
            },
        };
        // If a request signed with the service's time fails, the secret is wrong, unless the code names the time.
        let skew = date(response)
            .map(|date| date - self.now)
            .filter(|skew| skew.abs() > MAX_SKEW && (!self.is_retry || code.as_deref().is_some_and(is_about_time)));
        let meaning = match meaning {
            // Some services return no more than this for an old signature.
            Meaning::Denied if skew.is_some() => Meaning::Signature,
            meaning => meaning,
        };
        let kind = match meaning {
            Meaning::Failed(kind) => kind,
            Meaning::Signature if skew.is_some() => Misconfigured,
            Meaning::Expired | Meaning::Signature | Meaning::Denied => Unauthorized,
            Meaning::Refused => Misconfigured,
        };
        let mut context = self.description(status, code.as_deref(), &message);
        if let Some(advice) = self.advice(meaning, code.as_deref(), skew) {
            context.push_str("; ");
            context.push_str(&advice);
        }
        let mut error = SinkError::new(kind, context);
        if let Some(wait) = retry_after(response, self.now) {
            error = error.with_retry_after(wait);
        }
        AwsFailure { meaning, code, message, status: Some(status), error }
    }

    fn description(&self, status: u16, code: Option<&str>, message: &str) -> String {
        let result = match code {
            Some(code) => code.to_owned(),
            None if (200..300).contains(&status) => format!("status {status} with an unexpected body"),
            None => format!("status {status}"),
        };
        let message = if message.is_empty() { String::new() } else { format!(" ({message})") };
        format!("{} returned {result} for {}{message}", self.service(), self.operation.name)
    }

    fn advice(&self, meaning: Meaning, code: Option<&str>, skew: Option<TimeDelta>) -> Option<String> {
        let keys =
            if self.has_keys { "`access_key_id` and `secret_access_key`" } else { "the credentials of this machine" };
        let advice = match (meaning, skew) {
            (Meaning::Denied, _) => format!("allow {} in the IAM policy of these credentials", self.operation.action),
            (Meaning::Expired, _) if self.has_keys => "configure a new access key and session token".to_owned(),
            (Meaning::Expired, _) => "new credentials have expired too".to_owned(),
            (Meaning::Signature, Some(skew)) => format!(
                "this machine's clock is off by {}: it shows {}, AWS's shows {} (UTC); synchronise it with NTP",
                figure::span(skew.abs()),
                self.now.format("%H:%M:%S"),
                (self.now + skew).format("%H:%M:%S")
            ),
            (Meaning::Signature, None) => format!("check {keys}, especially the secret"),
            (Meaning::Failed(Unauthorized), _) => match code {
                Some("OptInRequired" | "SubscriptionRequiredException") => {
                    "enable the service for this AWS account".to_owned()
                }
                _ => {
                    format!("check {keys}, and `region`: keys do not work in regions that the account has not enabled")
                }
            },
            (Meaning::Failed(Misconfigured), _) if code == Some("LimitExceededException") => {
                "a quota of the AWS account is used up: delete unused resources or request a higher quota".to_owned()
            }
            (Meaning::Failed(Misconfigured), _) => "check `endpoint` and `region`".to_owned(),
            (Meaning::Failed(_) | Meaning::Refused, _) => return None,
        };
        Some(advice)
    }

    fn masked(&self, text: &str) -> String {
        self.secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret.as_str(), "***"))
    }
}

/// Whether an error code always means that the time of the request is wrong.
fn is_about_time(code: &str) -> bool {
    ["RequestExpired", "RequestInTheFuture", "RequestTimeTooSkewed"].contains(&code)
}

/// Returns the texts that no message may contain, longest first.
pub(crate) fn secrets(keys: Option<&StaticKeys>, found: Option<&Credentials>) -> Vec<String> {
    let configured = keys.into_iter().flat_map(|keys| {
        let secrets = [Some(&keys.secret_access_key), keys.session_token.as_ref(), Some(&keys.access_key_id)];
        secrets.into_iter().flatten().filter_map(|secret| secret.reveal().ok().map(|text| text.trim().to_owned()))
    });
    let found = found.into_iter().flat_map(|found| {
        [Some(found.secret_access_key()), found.session_token()].into_iter().flatten().map(str::to_owned)
    });
    let mut secrets: Vec<String> = configured.chain(found).filter(|secret| !secret.is_empty()).collect();
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    secrets
}

/// Reads the delay until the next request: `x-amz-retry-after` in milliseconds, else `Retry-After` in seconds or as a
/// date, relative to the `Date` of the response.
fn retry_after(response: &HttpResponse, now: DateTime<Utc>) -> Option<Duration> {
    let header = |name| response.headers().get(name).map(str::trim);
    let max = Duration::from_millis(MAX_RETRY_AFTER);
    if let Some(millis) = header("x-amz-retry-after").and_then(|text| text.parse::<u64>().ok()) {
        return Some(Duration::from_millis(millis).min(max));
    }
    let value = header("retry-after")?;
    if let Ok(seconds) = value.parse::<f64>() {
        // Too large for a duration, or not a number.
        let wait = Duration::try_from_secs_f64(seconds);
        return if seconds >= 0.0 { Some(wait.unwrap_or(max).min(max)) } else { None };
    }
    let wait = parse_date(value)? - date(response).unwrap_or(now);
    Some(wait.to_std().unwrap_or_default().min(max))
}

#[cfg(test)]
mod tests;
