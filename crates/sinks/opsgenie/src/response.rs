//! Classifies the responses of Opsgenie and Jira Service Management.

use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use serde::Deserialize;
use serde_json::Value;
use tidegate_event::{EpisodeId, time};
use tidegate_http::{Verdict, failure, rejection};
use tidegate_sink::{Reason, SinkError, SinkErrorKind};

use crate::service::Flavor;

/// The longest wait accepted from `X-RateLimit-Period-In-Sec`, in seconds. The services send 1 or 60.
const MAX_RATE_PERIOD: u64 = 3_600;
/// The error code for a request that the service does not support. Any other 403 means that the key lacks a permission.
const UNSUPPORTED: u64 = 40_302;
/// Parts of the status of a change that found no open alert: it was never created, or a person closed or deleted it.
const NOT_OPEN: [&str; 3] = ["no open alert", "already closed", "does not exist"];

/// Classifies responses, and masks the key where a response repeats it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Classifier<'a> {
    pub(crate) flavor: Flavor,
    pub(crate) key: &'a str,
    pub(crate) now: DateTime<Utc>,
}

/// The response to a change of an alert.
#[derive(Debug)]
pub(crate) enum ChangeResponse {
    /// Queued under this request ID, if it is a valid one.
    Queued(Option<String>),
    /// There is no open alert.
    NotOpen,
    Rejected(Reason),
    /// The key lacks the permission for this kind of change, or the service has no such request.
    Refused(Reason),
    Failed(SinkError),
}

/// The status of a queued change.
#[derive(Debug)]
pub(crate) enum ChangeStatus {
    /// Still in the queue.
    Pending,
    /// Applied to the alert with this ID.
    Applied(Option<String>),
    /// There is no open alert.
    NotOpen,
    /// A change of an alert that is left out on purpose, by a filter of the integration or because the plan does not include it.
    Declined(Reason),
    /// Not applied, for another reason.
    NotApplied(Reason),
    /// The service does not report the status for this key.
    Unknown,
    /// The status request failed, or the integration is turned off.
    Failed(SinkError),
}

/// The response to a lookup of an alert.
#[derive(Debug)]
pub(crate) enum Lookup {
    Open(ShownAlert),
    Closed(ShownAlert),
    Absent,
    /// The key has no read access, or the service has no such request.
    Refused,
    Failed(SinkError),
}

/// An alert in the response to a lookup. Jira Service Management does not document this response, so any field can be missing.
#[derive(Debug)]
pub(crate) struct ShownAlert {
    pub(crate) id: Option<String>,
    /// The episode that has created it.
    pub(crate) episode: Option<String>,
    pub(crate) count: Option<u64>,
    pub(crate) is_acknowledged: bool,
    pub(crate) priority: Option<String>,
    pub(crate) created_at: Option<DateTime<Utc>>,
}

impl ShownAlert {
    fn read(response: &Response<Bytes>) -> Self {
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let alert = body.get("data").unwrap_or(&body);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        Self {
            id: text(&alert["id"]).filter(|id| is_id(id)),
            episode: text(&alert["details"]["episode"]).or_else(|| text(&alert["extraProperties"]["episode"])),
            count: alert["count"].as_u64(),
            is_acknowledged: alert["acknowledged"] == true,
            priority: text(&alert["priority"]),
            created_at: alert["createdAt"].as_str().and_then(|at| time::parse(at).ok()),
        }
    }

    /// Returns when its episode opened, by the clock of its agent.
    pub(crate) fn episode_opened_at(&self) -> Option<DateTime<Utc>> {
        serde_json::from_value::<EpisodeId>(self.episode.clone()?.into()).ok()?.opened_at()
    }
}

/// The relevant fields of a response body. Jira Service Management omits the wrapper `data`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Body {
    request_id: Option<String>,
    code: Option<u64>,
    errors: Option<serde_json::Map<String, Value>>,
    data: Option<Data>,
    #[serde(flatten)]
    unwrapped: Data,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Data {
    is_success: Option<bool>,
    success: Option<bool>,
    status: Option<String>,
    alert_id: Option<String>,
}

impl Body {
    /// Parses the body. Anything but a JSON object counts as an empty one.
    fn parse(response: &Response<Bytes>) -> Self {
        serde_json::from_slice(response.body()).unwrap_or_default()
    }

    fn into_data(self) -> Data {
        self.data.unwrap_or(self.unwrapped)
    }

    /// Returns whether the service itself responded, and not a proxy or a wrong address. All responses of the service
    /// have a `requestId`; a `message` is common in those of gateways too.
    fn is_from_service(&self) -> bool {
        self.request_id.is_some()
    }

    fn is_read_forbidden(&self, status: StatusCode) -> bool {
        self.is_from_service() && matches!(status, StatusCode::FORBIDDEN | StatusCode::PAYMENT_REQUIRED)
    }
}

impl Classifier<'_> {
    /// Classifies the response to a change of an alert.
    pub(crate) fn change(&self, response: &Response<Bytes>) -> ChangeResponse {
        let (status, body) = (response.status(), Body::parse(response));
        if status.is_success() {
            return match body.request_id {
                Some(id) => ChangeResponse::Queued(Some(id).filter(|id| is_id(id))),
                None => ChangeResponse::Failed(self.unexpected(response)),
            };
        }
        if status == StatusCode::NOT_FOUND && body.is_from_service() {
            return ChangeResponse::NotOpen;
        }
        if let Some(error) = self.error(response, &body) {
            return ChangeResponse::Failed(error);
        }
        let message = format!("{} returned {status}", self.flavor.service());
        ChangeResponse::Rejected(rejection(message, response, &[self.key]))
    }

    /// Like [`change`](Self::change), for a change whose failure proves nothing about new alerts.
    pub(crate) fn side_change(&self, response: &Response<Bytes>) -> ChangeResponse {
        let status = response.status();
        // A key can become valid again, so the change is worth a retry.
        let is_invalid_key = matches!(status, StatusCode::UNAUTHORIZED | StatusCode::UNPROCESSABLE_ENTITY);
        match self.change(response) {
            ChangeResponse::Failed(error) if is_refusal(status) && !is_invalid_key => {
                ChangeResponse::Refused(Reason::new(error.context()))
            }
            ChangeResponse::Failed(error) => ChangeResponse::Failed(error.of_edit()),
            other => other,
        }
    }

    /// Classifies the response to a status request for a queued change. `creates`: the change creates an alert.
    pub(crate) fn change_status(&self, creates: bool, response: &Response<Bytes>) -> ChangeStatus {
        let (status, body) = (response.status(), Body::parse(response));
        if status.is_success() {
            self.processed(creates, &body.into_data(), response)
        } else if status == StatusCode::NOT_FOUND && body.is_from_service() {
            ChangeStatus::Pending
        } else if body.is_read_forbidden(status) || self.refuses_status(status) {
            ChangeStatus::Unknown
        } else {
            ChangeStatus::Failed(self.query_error(response, &body))
        }
    }

    /// Returns whether `status` means that there are no status requests for this key. Jira Service Management does not
    /// document them for the key of an integration, so any refusal counts, also that of a gateway.
    fn refuses_status(&self, status: StatusCode) -> bool {
        self.flavor == Flavor::Jsm && status.is_client_error() && is_refusal(status)
    }

    fn processed(&self, creates: bool, data: &Data, response: &Response<Bytes>) -> ChangeStatus {
        match data.is_success.or(data.success) {
            Some(true) => return ChangeStatus::Applied(data.alert_id.clone().filter(|id| is_id(id))),
            Some(false) => {}
            None => return ChangeStatus::Failed(self.unexpected(response)),
        }
        // The reason has no code, only a text. The alias, in brackets, is not part of the reason.
        let status = data.status.as_deref().unwrap_or_default();
        let reason = status.split('[').next().unwrap_or_default().to_lowercase();
        let service = self.flavor.service();
        let because =
            |cause: &str| rejection(format!("{service} accepted the request but {cause}"), response, &[self.key]);
        // An alert that was not created has paged nobody.
        let declined = if creates { ChangeStatus::NotApplied } else { ChangeStatus::Declined };
        if !creates && NOT_OPEN.iter().any(|phrase| reason.contains(phrase)) {
            ChangeStatus::NotOpen
        } else if reason.contains("integration is disabled") {
            let context = format!("{service} discards all alerts because the integration is turned off; turn it on");
            ChangeStatus::Failed(SinkError::new(SinkErrorKind::Unauthorized, context).unapplied())
        } else if reason.contains("plan does not support") {
            declined(because("your plan does not include it"))
        } else if reason.contains("ignored by") || reason.contains("filter") {
            declined(because("ignored it; check the filters of the integration"))
        } else {
            ChangeStatus::NotApplied(because("did not apply it"))
        }
    }

    /// Classifies the response to a lookup of an alert.
    pub(crate) fn lookup(&self, response: &Response<Bytes>) -> Lookup {
        let (status, body) = (response.status(), Body::parse(response));
        if status.is_success() {
            match body.into_data().status.as_deref() {
                Some("open") => Lookup::Open(ShownAlert::read(response)),
                Some("closed") => Lookup::Closed(ShownAlert::read(response)),
                _ => Lookup::Failed(self.unexpected(response)),
            }
        } else if status == StatusCode::NOT_FOUND && body.is_from_service() {
            Lookup::Absent
        } else if is_refusal(status) {
            Lookup::Refused
        } else {
            Lookup::Failed(self.query_error(response, &body))
        }
    }

    /// Returns the error for a probe request that was rejected as invalid.
    pub(crate) fn probe_error(&self, response: &Response<Bytes>) -> SinkError {
        self.query_error(response, &Body::parse(response))
    }

    /// Returns the error for a response that does not come from the service.
    pub(crate) fn wrong_service(&self, response: &Response<Bytes>) -> SinkError {
        let service = self.flavor.service();
        let context = format!("the response {} is not from {service}; check `endpoint`", response.status());
        SinkError::new(SinkErrorKind::Misconfigured, context)
    }

    /// Returns the error for a successful response without the expected content, such as a login page.
    fn unexpected(&self, response: &Response<Bytes>) -> SinkError {
        self.failure(SinkErrorKind::Unconfirmed, response)
            .with_advice("this response is not from its API: check `endpoint`")
    }

    /// Returns the error for a failed query. Queries have no content that could be invalid, so a rejection is a
    /// configuration error.
    fn query_error(&self, response: &Response<Bytes>, body: &Body) -> SinkError {
        self.error(response, body).unwrap_or_else(|| {
            self.failure(SinkErrorKind::Misconfigured, response).with_advice("check `endpoint` and `flavor`")
        })
    }

    /// Returns the error for a failed request, or `None` if the service rejected the content of the request.
    fn error(&self, response: &Response<Bytes>, body: &Body) -> Option<SinkError> {
        let kind = match (Verdict::of(response.status()), response.status()) {
            // A proxy or a wrong address does not validate the content.
            (Verdict::Rejected, _) if !body.is_from_service() => SinkErrorKind::Misconfigured,
            // The service lists invalid fields in `errors`. Without it, the key is invalid.
            (_, StatusCode::UNPROCESSABLE_ENTITY) if body.errors.is_none() => SinkErrorKind::Unauthorized,
            (Verdict::Rejected, _) => return None,
            // The end of Opsgenie's API, a proxy or a wrong address. `Gone` would also stop the integration for a mistake
            // of the proxy.
            (Verdict::Failed(SinkErrorKind::Gone), _) => SinkErrorKind::Misconfigured,
            (Verdict::Failed(kind), _) => kind,
            (Verdict::Accepted, _) => SinkErrorKind::Unconfirmed,
        };
        let mut error = self.failure(kind, response);
        if let Some(advice) = self.advice(kind, response.status(), body.code) {
            error = error.with_advice(advice);
        }
        if kind == SinkErrorKind::Throttled
            && error.retry_after().is_none()
            && let Some(period) = rate_period(response)
        {
            error = error.with_retry_after(period);
        }
        Some(error)
    }

    fn advice(&self, kind: SinkErrorKind, status: StatusCode, code: Option<u64>) -> Option<&'static str> {
        match (kind, status, self.flavor) {
            (SinkErrorKind::Misconfigured, StatusCode::GONE, Flavor::Opsgenie) => Some(
                "if Opsgenie's API has ended, create an API integration in Jira Service Management, and set \
                 `flavor = \"jsm\"` with its key; otherwise check `endpoint`",
            ),
            (SinkErrorKind::Misconfigured, ..) => Some("check `endpoint`"),
            (SinkErrorKind::Unauthorized, StatusCode::PAYMENT_REQUIRED, _) => Some("your plan does not include this"),
            (SinkErrorKind::Unauthorized, StatusCode::FORBIDDEN, _) if code == Some(UNSUPPORTED) => {
                Some("the service does not support this request: check `endpoint` and `flavor`")
            }
            (SinkErrorKind::Unauthorized, StatusCode::FORBIDDEN, _) => Some(
                "`api_key` lacks a permission: use the key of an API integration, not one from API key management, and \
                 allow the integration to create and update alerts",
            ),
            (SinkErrorKind::Unauthorized, _, Flavor::Opsgenie) => Some(
                "invalid key: copy it again from the API integration into `api_key`, check that the integration is turned \
                 on, and check `region`",
            ),
            (SinkErrorKind::Unauthorized, _, Flavor::Jsm) => Some(
                "invalid key: copy it again from the API integration into `api_key`, and check that the integration is \
                 turned on; a key from Opsgenie works only after its integration has been migrated",
            ),
            _ => None,
        }
    }

    fn failure(&self, kind: SinkErrorKind, response: &Response<Bytes>) -> SinkError {
        failure(kind, self.flavor.service(), response, &[self.key], self.now)
    }
}

/// Returns whether a request has failed, and would fail again.
fn is_refusal(status: StatusCode) -> bool {
    use SinkErrorKind::{Throttled, Unavailable};
    !matches!(Verdict::of(status), Verdict::Accepted | Verdict::Failed(Throttled | Unavailable))
}

/// Returns whether `id` can be part of a path.
fn is_id(id: &str) -> bool {
    (1..=100).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// Returns the time after which the exceeded rate limit resets.
fn rate_period(response: &Response<Bytes>) -> Option<Duration> {
    let seconds: u64 = response.headers().get("x-ratelimit-period-in-sec")?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds.min(MAX_RATE_PERIOD)))
}
