//! The requests to PagerDuty's REST API, and their responses.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::ACCEPT;
use http::{Request, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tidegate_base::{Revealed, Secret};
use tidegate_event::time;
use tidegate_http::{Call, Verdict, failure, reveal, url_encoded};
use tidegate_sink::{SinkError, SinkErrorKind};

use crate::payload::KEY_HASH;

/// The path of incidents, below the endpoint.
pub(crate) const INCIDENTS: &str = "/incidents";
/// The number of items on a page, the most that PagerDuty allows.
pub(crate) const PAGE: usize = 100;
/// The largest response in bytes. A page of alerts includes the details of other senders.
pub(crate) const LARGEST_PAGE: usize = 32 * 1024 * 1024;
/// Without `date_range`, the list has only the incidents of the last month.
const ACKNOWLEDGED: &str = "statuses%5B%5D=acknowledged&date_range=all&sort_by=created_at:desc";
/// The period of the rate limit.
const RATE_PERIOD: Duration = Duration::from_mins(1);

/// The address and the key of the REST API.
#[derive(Debug, Clone)]
pub(crate) struct RestApi {
    pub(crate) endpoint: String,
    pub(crate) key: Secret,
    /// Whether the last poll has failed.
    pub(crate) is_failing: Arc<AtomicBool>,
}

/// A page of a list.
#[derive(Deserialize)]
pub(crate) struct Page<T> {
    #[serde(rename = "incidents", alias = "alerts")]
    pub(crate) items: Vec<T>,
    #[serde(default)]
    pub(crate) more: bool,
}

pub(crate) type Incidents = Page<ListedIncident>;

#[derive(Deserialize)]
pub(crate) struct ListedIncident {
    pub(crate) id: String,
    acknowledgements: Option<Vec<ListedAcknowledgement>>,
}

#[derive(Deserialize)]
pub(crate) struct ListedAcknowledgement {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    #[serde(default)]
    acknowledger: Value,
}

#[derive(Deserialize)]
pub(crate) struct ListedAlert {
    pub(crate) alert_key: Option<String>,
    #[serde(default)]
    body: Value,
}

impl ListedIncident {
    pub(crate) fn acknowledgements(&self) -> &[ListedAcknowledgement] {
        self.acknowledgements.as_deref().unwrap_or_default()
    }

    /// Returns the time of the last acknowledgement.
    pub(crate) fn acknowledged_at(&self) -> Option<DateTime<Utc>> {
        self.acknowledgements().iter().map(|given| given.at).max()
    }
}

impl ListedAcknowledgement {
    /// Returns the ID and the name of the user. An acknowledgement by an event has a service instead.
    pub(crate) fn user(&self) -> Option<(&str, &str)> {
        let text = |name| self.acknowledger.get(name)?.as_str().filter(|text| !text.trim().is_empty());
        let id = text("id").filter(|_| matches!(text("type"), Some("user" | "user_reference")))?;
        Some((id, text("summary").unwrap_or(id)))
    }
}

impl ListedAlert {
    /// Returns the episode in the details.
    pub(crate) fn episode(&self) -> Option<&str> {
        self.body["details"]["episode"].as_str()
    }

    /// Returns the hash of the routing key in the details.
    pub(crate) fn key_hash(&self) -> Option<&str> {
        self.body["details"][KEY_HASH].as_str()
    }
}

/// Returns the path that lists the acknowledged incidents of the account, newest first.
pub(crate) fn acknowledged() -> String {
    format!("{INCIDENTS}?{ACKNOWLEDGED}")
}

/// Returns the path that lists the open alerts of an incident.
pub(crate) fn alerts(incident: &str) -> String {
    format!("{INCIDENTS}/{}/alerts?statuses%5B%5D=triggered", url_encoded(incident))
}

impl RestApi {
    fn key(&self) -> Result<Revealed, SinkError> {
        reveal(&self.key, "PagerDuty's `api_key`")
    }

    /// Returns the request for the page of the list at `path` that starts at `offset`.
    pub(crate) fn page(&self, path: &str, offset: usize) -> Result<Request<Bytes>, SinkError> {
        Call::get(&self.endpoint, &format!("{path}&limit={PAGE}&offset={offset}"))
            .with_authorization("Token", &format!("token={}", &*self.key()?))
            .with_header(ACCEPT, "application/vnd.pagerduty+json;version=2")
            .build()
    }

    /// Returns the request for the acknowledged incidents that have an alert with `dedup_key`.
    pub(crate) fn acknowledged_with_key(&self, dedup_key: &str) -> Result<Request<Bytes>, SinkError> {
        self.page(&format!("{}&incident_key={}", acknowledged(), url_encoded(dedup_key)), 0)
    }

    /// Reads a response. Masks the key in errors.
    pub(crate) fn read<T: DeserializeOwned>(
        &self,
        response: &Response<Bytes>,
        now: DateTime<Utc>,
    ) -> Result<T, SinkError> {
        let kind = match Verdict::of(response.status()) {
            Verdict::Accepted => match serde_json::from_slice(response.body()) {
                Ok(page) => return Ok(page),
                Err(_) => SinkErrorKind::Misconfigured,
            },
            Verdict::Rejected | Verdict::Failed(SinkErrorKind::Gone) => SinkErrorKind::Misconfigured,
            Verdict::Failed(kind) => kind,
        };
        let error = failure(kind, "PagerDuty's REST API", response, &[&self.key()?], now);
        Err(match kind {
            SinkErrorKind::Unauthorized => error
                .with_advice("set `api_key` to a read-only key from Integrations, API Access Keys, and check `region`"),
            SinkErrorKind::Misconfigured => error.with_advice("check `region` or `api_endpoint`, and the proxy"),
            SinkErrorKind::Throttled => {
                let wait = reset(response).or(error.retry_after()).unwrap_or(RATE_PERIOD);
                error.with_retry_after(wait.min(RATE_PERIOD))
            }
            _ => error,
        })
    }
}

/// Returns the time until the rate limit resets.
fn reset(response: &Response<Bytes>) -> Option<Duration> {
    let seconds = response.headers().get("ratelimit-reset")?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}
