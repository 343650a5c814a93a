use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use tidegate_event::{EventKind, Name, Severity, figure, time};
use tidegate_router::{Health, Integration as Configured, IntegrationStatus, send_test};

use super::optional_time;
use super::paging::{Page, Paging};
use crate::intake::quoted;
use crate::monitor::{Monitor, unavailable};
use crate::response::Refusal;

/// An integration with its health and backlog. The counters start at 0 when the agent starts.
#[derive(Debug, Serialize)]
pub(crate) struct Integration {
    pub(crate) name: Name,
    pub(crate) destination: Name,
    /// The kinds of events that it receives.
    pub(crate) events: Vec<String>,
    pub(crate) min_severity: Severity,
    /// `working`, `failing`, `paused` or `stopped`.
    pub(crate) health: &'static str,
    /// The health for people, such as `not tried yet`.
    pub(crate) label: &'static str,
    /// Since when it does not work.
    #[serde(serialize_with = "optional_time")]
    pub(crate) since: Option<DateTime<Utc>>,
    /// Why it does not work.
    pub(crate) error: Option<String>,
    /// The number of issues and notifications that wait.
    pub(crate) waiting: usize,
    /// The number of logs and metrics that wait.
    pub(crate) waiting_data: usize,
    /// How long the oldest of them has waited.
    pub(crate) oldest_waiting_seconds: Option<i64>,
    /// The number of logs and metrics that were dropped. An upper bound.
    pub(crate) dropped: u64,
    /// The number of metric series in the last hour, if it receives metrics.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) series: Option<usize>,
    /// Their monthly cost at the list price, if the service bills for each series.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) monthly_cost_usd: Option<f64>,
    pub(crate) delivered: u64,
    pub(crate) rejected: u64,
    #[serde(serialize_with = "optional_time")]
    pub(crate) last_success: Option<DateTime<Utc>>,
    pub(crate) last_error: Option<LastError>,
}

/// The last error of an integration.
#[derive(Debug, Serialize)]
pub(crate) struct LastError {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    /// The error, with the response of the service.
    pub(crate) message: String,
}

/// The result of a test.
#[derive(Debug, Serialize)]
pub(crate) struct Tested {
    pub(crate) integration: Name,
    /// The messages that the service has accepted, such as `a test notification`.
    pub(crate) sent: Vec<String>,
}

/// Returns the integrations, by name.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Integration>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let configured = monitor.integrations().await?;
    let configured: BTreeMap<_, _> = configured.iter().map(|one| (one.name(), one)).collect();
    let found = snapshot.integrations.iter().filter_map(|status| Some((status, *configured.get(&status.name)?)));
    let page = paging.select(found, |(status, _)| status.name.to_string());
    Ok(page.map(|(status, configured)| Integration::new(status, configured)))
}

impl Integration {
    fn new(status: &IntegrationStatus, configured: &Configured) -> Self {
        let (health, problem) = match &status.health {
            Health::Working => ("working", None),
            Health::Failing { since, why } => ("failing", Some((*since, why.clone()))),
            Health::Paused { since, why } => ("paused", Some((*since, why.clone()))),
            Health::Stopped { since, why } => ("stopped", Some((*since, why.clone()))),
        };
        let (since, error) = problem.unzip();
        let (profile, subscription) = (configured.sink().profile(), configured.subscription());
        let series = subscription.kinds().contains(EventKind::Metric).then_some(status.series);
        let cost = profile.series_price().zip(series).map(|(price, series)| price.monthly_cost(series));
        Self {
            name: status.name.clone(),
            destination: profile.destination().clone(),
            events: profile.kinds().intersection(subscription.kinds()).iter().map(|kind| kind.to_string()).collect(),
            min_severity: subscription.min_severity(),
            health,
            label: status.label(),
            since,
            error,
            waiting: status.issues_waiting,
            waiting_data: status.batch_waiting,
            oldest_waiting_seconds: status.batch_delay.map(|delay| delay.num_seconds()),
            dropped: status.lost,
            series,
            monthly_cost_usd: cost.map(|cost| (cost * 100.0).round() / 100.0),
            delivered: status.delivered,
            rejected: status.rejected,
            last_success: status.last_success,
            last_error: status.last_error.clone().map(|(at, message)| LastError { at, message }),
        }
    }
}

impl Integration {
    /// Describes how long the oldest log line or sample has waited.
    pub(crate) fn oldest_wait(&self) -> Option<String> {
        self.oldest_waiting_seconds.and_then(TimeDelta::try_seconds).map(figure::span)
    }

    /// Describes the events that it receives: `issues, notifications from warning`.
    pub(crate) fn receives(&self) -> String {
        let events = self.events.iter().map(|kind| format!("{kind}s")).collect::<Vec<_>>().join(", ");
        match self.min_severity {
            Severity::Info => events,
            severity => format!("{events} from {severity}"),
        }
    }
}

/// Returns an integration, or an error that lists the names of all.
pub(crate) async fn find(monitor: &Monitor, name: &str) -> Result<Result<Configured, String>, Refusal> {
    let integrations = monitor.integrations().await?;
    let found = integrations.iter().find(|integration| **integration.name() == *name);
    Ok(found.cloned().ok_or_else(|| {
        let names: Vec<_> = integrations.iter().map(|one| &**one.name()).collect();
        format!("unknown integration {}; the configured ones are {}", quoted(name), names.join(", "))
    }))
}

/// Sends a test message to an integration.
pub(crate) async fn test(monitor: &Monitor, name: &str) -> Result<Tested, Refusal> {
    let found = find(monitor, name).await?;
    test_one(monitor, found.map_err(|reason| Refusal::new(StatusCode::NOT_FOUND, reason))?).await
}

/// Sends a test message, unless another test is in progress.
pub(crate) async fn test_one(monitor: &Monitor, integration: Configured) -> Result<Tested, Refusal> {
    let Ok(permit) = Arc::clone(&monitor.test).try_acquire_owned() else {
        return Err(Refusal::new(
            StatusCode::TOO_MANY_REQUESTS,
            "another test is in progress; try again when it has ended",
        ));
    };
    // A task of its own closes the test issue even if the client disconnects.
    let test = tokio::spawn(async move {
        let _permit = permit;
        send(&integration).await
    });
    test.await.map_err(|error| unavailable(&error))?
}

async fn send(integration: &Configured) -> Result<Tested, Refusal> {
    let (mut sent, mut errors) = (Vec::new(), Vec::new());
    let has_passed = send_test(integration, None, |label, result| match result {
        Ok(()) => sent.push(label.to_owned()),
        Err(error) => errors.push(format!("{label} was not delivered: {}", error.message)),
    });
    if has_passed.await {
        Ok(Tested { integration: integration.name().clone(), sent })
    } else {
        Err(Refusal::with_reasons(StatusCode::BAD_GATEWAY, errors))
    }
}
