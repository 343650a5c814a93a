//! Reads the expiry date of a node's license.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use http::StatusCode;
use serde_json::Value;
use tidegate_event::internal::{Request, Shortage, Supply};
use tidegate_event::{Sample, SampleKind, text};
use tokio::time::Instant;

use crate::list::Origin;
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};
use crate::projections::REASON_LIMIT;
use crate::supplies;

const LICENSE: Endpoint = Endpoint {
    path: Request::License.path(),
    accept: "application/json",
    timeout: Duration::from_secs(5),
    limit: 64 << 10,
    not_found: "the node has no license",
};
/// The sample for a node without an expiry date. Its value is 0.
const EXPIRES: &str = "kurrentdb.license.has_expiry";
/// Servers report a license without an expiry date as one until the year 9999.
const LONGEST: TimeDelta = TimeDelta::days(36_500);

/// How much sooner a failed request is repeated: after a minute instead of an hour.
const RETRY_SPEED: u32 = 60;

/// Polls the license of a node at long intervals.
pub(crate) struct LicensePoller {
    interval: Duration,
    next: Instant,
    /// The last known expiry date.
    not_after: Option<DateTime<Utc>>,
    /// The result of the last request.
    pub(crate) supply: Supply,
}

impl LicensePoller {
    pub(crate) fn new(interval: Duration) -> Self {
        Self { interval, next: Instant::now(), not_after: None, supply: Supply::Available }
    }

    /// Returns the expiry date as a sample if it is time to read it, or a sample that states why there is none.
    pub(crate) async fn poll(&mut self, client: &NodeClient, node: &Node, origin: Origin<'_>) -> Option<Sample> {
        let now = Instant::now();
        if now < self.next {
            return None;
        }
        let license = request(client, node).await;
        let is_settled = !matches!(license, Ok(License::Rejected(_)) | Err(_));
        self.next = now + if is_settled { self.interval } else { self.interval / RETRY_SPEED };
        self.supply = match &license {
            Ok(License::Expires(_) | License::Rejected(_)) => Supply::Available,
            Ok(License::Perpetual) => Shortage::NotApplicable.because("the license does not expire", ""),
            Ok(License::None) => Shortage::NotApplicable.because("the nodes have no license", ""),
            Err(lack) => lack.clone(),
        };
        match license.ok()? {
            License::Expires(remaining) => self.date(remaining, origin),
            License::Rejected(reason) => {
                let labels = [("rejection", text::line(&reason, REASON_LIMIT))].into_iter().collect();
                Some(self.date(TimeDelta::zero(), origin)?.with_labels(labels))
            }
            License::Perpetual => origin.gauge(EXPIRES, &[("reason", "perpetual")], 0.0),
            License::None => origin.gauge(EXPIRES, &[("reason", "none")], 0.0),
        }
    }

    fn date(&mut self, remaining: TimeDelta, origin: Origin<'_>) -> Option<Sample> {
        let Origin { resource, at } = origin;
        // The server reports no date for a license that has expired, but that 0 days remain.
        let known = self.not_after.filter(|known| remaining.is_zero() && *known < at);
        let not_after = known.unwrap_or(at + remaining);
        self.not_after = Some(not_after);
        let seconds = not_after.timestamp() as f64;
        let sample = Sample::new("kurrentdb.license.not_after", resource.clone(), seconds, "s", at).ok()?;
        Some(sample.with_kind(SampleKind::Gauge))
    }
}

/// The license of a node.
enum License {
    /// It expires after this time.
    Expires(TimeDelta),
    Perpetual,
    /// The license service has rejected the key, for this reason.
    Rejected(String),
    /// The node has no key.
    None,
}

async fn request(client: &NodeClient, node: &Node) -> Result<License, Supply> {
    let failed = |reason: String| supplies::of_failed_request(LICENSE.path, &reason);
    let response = client.get(node, &LICENSE, true).await.map_err(|error| failed(error.to_string()))?;
    read(response.status, &response.body).ok_or_else(|| match response.status {
        StatusCode::OK | StatusCode::NOT_FOUND => Shortage::Missing
            .because("the node reports no validated license", "search its log for errors of the license"),
        _ => failed(client.describe_failure(node, &LICENSE, &response, client.can_authenticate(node))),
    })
}

/// Reads a response. Returns `None` for a key that could not be validated, which is no recovery.
fn read(status: StatusCode, body: &[u8]) -> Option<License> {
    // If the node has a key, the body of a 404 has the error. Until the validation has ended, that is "Unknown error",
    // or "Unknown eror" in 24.10 and 25.0.
    if status == StatusCode::NOT_FOUND {
        return if body.is_empty() {
            Some(License::None)
        } else {
            serde_json::from_slice(body)
                .ok()
                .filter(|error: &String| !error.starts_with("Unknown er"))
                .map(License::Rejected)
        };
    }
    let license: Value = serde_json::from_slice(body).ok().filter(|_| status == StatusCode::OK)?;
    let remaining = remaining(&license)?;
    if remaining < LONGEST {
        return Some(License::Expires(remaining));
    }
    // For a key that it cannot validate, the server grants itself a substitute without an expiry date.
    let is_invalid = license["isValid"].as_str().is_some_and(|valid| valid.eq_ignore_ascii_case("false"));
    let is_substitute = license["notes"].as_str().is_some_and(|notes| notes.contains("could not be validated"));
    (!is_invalid && !is_substitute).then_some(License::Perpetual)
}

/// Returns the remaining time of the license, to a hundredth of a day; `None` if there is no license.
fn remaining(license: &Value) -> Option<TimeDelta> {
    // A number with two decimals in the notation of the server's language, such as `1,234.50` or `1.234,50`. Early
    // versions report whole days.
    let days = license["daysRemaining"].as_str()?;
    let seconds = if days.bytes().all(|byte| byte.is_ascii_digit()) { 86_400 } else { 864 };
    let digits: i64 = days.chars().filter(char::is_ascii_digit).collect::<String>().parse().ok()?;
    TimeDelta::try_seconds(digits.checked_mul(seconds)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pending_validation_is_no_rejection() {
        let read = |error: &str| read(StatusCode::NOT_FOUND, json!(error).to_string().as_bytes());
        assert!(read("Unknown error").is_none() && read("Unknown eror").is_none());
        assert!(matches!(read("Invalid license: expired"), Some(License::Rejected(_))));
    }

    #[test]
    fn reads_the_remaining_days_in_any_notation() {
        for (days, hours) in [("0.00", 0), ("30", 720), ("30.50", 732), ("1,234.50", 29_628), ("1.234,50", 29_628)] {
            let license = json!({ "isExpired": "false", "daysRemaining": days, "isTrial": "false" });
            assert_eq!(remaining(&license), Some(TimeDelta::hours(hours)), "{days}");
        }
        for license in [json!("Invalid license"), json!({}), json!({ "daysRemaining": "?" })] {
            assert_eq!(remaining(&license), None, "{license}");
        }
    }
}
