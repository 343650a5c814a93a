//! The calls for alerts of other programs.

use chrono::{DateTime, Utc};
use tidegate_delivery::alert_key;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Labels, Name};
use tidegate_source::Ack;
use tokio::sync::oneshot;

use super::{Handle, Request, stopped};
use crate::engine::Refusal;
use crate::{ALERT_GROUP, Alert, AlertSettings, AlertStatus, RefusedPosts, RouterError, RouterErrorKind};

/// # Submit Prometheus alerts
impl Handle {
    /// Opens, updates and closes the issues of alerts. Returns once the opens and closes are durable.
    ///
    /// Unlike a [raised](Self::raise) issue, an alert closes at its end unless it is submitted again.
    ///
    /// # Errors
    /// [`RouterErrorKind::InvalidEvent`] when an alert has no labels; nothing is processed then. [`RouterErrorKind::Full`]
    /// when new alerts exceed the limit of 200,000 open ones or 128 MiB; open alerts are still updated and closed. When the router stops first.
    pub async fn submit_alerts(&self, alerts: Vec<Alert>) -> Result<(), RouterError> {
        if alerts.iter().any(|alert| alert.labels.is_empty()) {
            return Err(RouterError::new(RouterErrorKind::InvalidEvent, "an alert needs at least one label"));
        }
        let alerts = alerts.into_iter().map(|alert| (self.key_of(&alert), alert)).collect();
        let (ack, taken) = Ack::new();
        let (refused, refusal) = oneshot::channel();
        self.call(self.intake_queue.submit_alerts(alerts, refused, ack), taken).await?;
        let Some(Refusal { count, limit }) = refusal.await.map_err(|_| stopped())? else { return Ok(()) };
        Err(RouterError::new(RouterErrorKind::Full, format!("refused {count} new alerts, because {limit}")))
    }

    /// Returns the [submitted alerts](Self::submit_alerts) that are open.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn alerts(&self) -> Result<Vec<AlertStatus>, RouterError> {
        self.ask(Request::Alerts).await
    }

    /// Returns the list to which a server adds the senders that it refuses, for the issue `alerts-refused`.
    #[doc(hidden)]
    pub fn refused_posts(&self) -> &RefusedPosts {
        &self.refused_posts
    }

    fn key_of(&self, alert: &Alert) -> IssueKey {
        key_of(alert.labels.clone(), |kind| self.detected.contains(kind)).with_annotations(alert.annotations.clone())
    }
}

impl AlertSettings {
    /// Returns the issue that an alert with these labels would open at `now`, to try it on routes and mutes.
    /// `own_kinds` are the kinds of the router and its detectors.
    pub fn preview(&self, labels: Labels, own_kinds: &[&str], now: DateTime<Utc>) -> IssueEvent {
        self.preview_alert(&Alert::new(labels), own_kinds, now)
    }

    /// Like [`preview`](Self::preview), for an alert with annotations.
    pub fn preview_alert(&self, alert: &Alert, own_kinds: &[&str], now: DateTime<Utc>) -> IssueEvent {
        let key = key_of(alert.labels.clone(), |kind| own_kinds.contains(&kind));
        let key = key.with_annotations(alert.annotations.clone());
        let details = self.details(&key);
        let issue = IssueEvent::new(key, EpisodeId::new(now, [0; 10]), details.severity, details.summary, now);
        IssueEvent { cause: details.cause, ..issue }
    }
}

fn key_of(labels: Labels, is_own: impl Fn(&str) -> bool) -> IssueKey {
    let kind: Name = match labels.value("alertname") {
        // The router and the detectors would treat it as their own issue.
        Some(name) if is_own(name) || **name == *ALERT_GROUP => format!("alert-{name}").into(),
        Some(name) => name.clone(),
        None => "alert".into(),
    };
    alert_key(kind, labels)
}
