//! The choice of the body: that of tidegate, that of Alertmanager, or a custom one.

use std::borrow::Cow;
use std::collections::BTreeMap;

use chrono::DateTime;
use serde::Deserialize;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, IssueKey, Labels};
use tidegate_sink::{Delivery, Profile, Receipt, SinkError};

use crate::WebhookConfig;
use crate::alertmanager::Alertmanager;
use crate::body::Body;
use crate::headers::Masks;
use crate::payload::{self, Payload};

/// A predefined format of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum FormatName {
    /// The [format of tidegate](crate#requests), for events of every kind.
    Tidegate,
    /// Version 4 of the body of Alertmanager's webhook, for issues and notifications.
    Alertmanager,
}

#[derive(Debug, Clone)]
pub(crate) enum Format {
    Tidegate,
    Alertmanager(Alertmanager),
    Custom(Body),
}

/// A step in the delivery of a batch.
pub(crate) enum BatchStep {
    Post(Payload),
    /// The item at this index of the batch has no news for the receiver.
    Skip(usize, Option<Receipt>),
}

impl Format {
    pub(crate) fn new(config: &WebhookConfig) -> Result<Self, SettingError> {
        let conflict = |key, message: String| Err(SettingError::new(SettingErrorKind::Conflict, key, message));
        if config.format.is_some() && config.body.is_some() {
            return conflict("body", "`format` and `body` are both set; keep one of them".to_owned());
        }
        if config.format == Some(FormatName::Alertmanager) {
            return Ok(Self::Alertmanager(Alertmanager {
                max_alerts: config.max_alerts.filter(|alerts| *alerts > 0).unwrap_or(usize::MAX),
                receiver: config.receiver.clone().unwrap_or_else(|| "tidegate".to_owned()),
                external_url: config.external_url.clone().unwrap_or_default(),
            }));
        }
        let keys = [
            ("max_alerts", config.max_alerts.is_some()),
            ("receiver", config.receiver.is_some()),
            ("external_url", config.external_url.is_some() && config.body.is_none()),
        ];
        if let Some((key, _)) = keys.into_iter().find(|(_, is_set)| *is_set) {
            return conflict(key, format!("`{key}` needs `format = \"alertmanager\"`; set it, or remove `{key}`"));
        }
        let external_url = config.external_url.clone().unwrap_or_default();
        config.body.clone().map_or(Ok(Self::Tidegate), |body| Body::new(body, &external_url).map(Self::Custom))
    }

    /// Adds the capabilities of the receivers of this format.
    pub(crate) fn profile(&self, profile: Profile) -> Profile {
        let alerts = [EventKind::Issue, EventKind::Notification].into();
        match self {
            Self::Tidegate => profile.with_deduplication().with_separate_updates(),
            // The end of one alert of a group arrives as an update.
            Self::Alertmanager(_) => profile.with_kinds(alerts).with_separate_updates().with_whole_groups(),
            Self::Custom(_) => profile.with_kinds(alerts).without_edits(),
        }
    }

    /// Returns the secrets in the body.
    pub(crate) fn masks(&self) -> Result<Masks, SinkError> {
        match self {
            Self::Custom(body) => body.masks(),
            Self::Tidegate | Self::Alertmanager(_) => Ok(Masks::new()),
        }
    }

    /// Returns the steps that deliver `batch`, in order. `max_bytes` limits the batches of logs and metrics.
    pub(crate) fn steps(&self, batch: &[Delivery], max_bytes: usize) -> Result<Vec<BatchStep>, SinkError> {
        let issues = batch.iter().enumerate().filter_map(|(index, one)| Some((index, one, as_issue(&one.event)?)));
        match self {
            Self::Tidegate => Ok(payload::payloads(batch, max_bytes).into_iter().map(BatchStep::Post).collect()),
            Self::Alertmanager(format) => {
                Ok(issues.map(|(index, delivery, issue)| format.step(index, delivery, &issue)).collect())
            }
            Self::Custom(body) => issues.map(|(index, delivery, issue)| body.step(index, delivery, &issue)).collect(),
        }
    }
}

/// Returns an issue, or a notification as an open issue. Its ID becomes a label, which distinguishes it from others of its
/// kind.
fn as_issue(event: &Event) -> Option<Cow<'_, IssueEvent>> {
    match event {
        Event::Issue(issue) => Some(Cow::Borrowed(issue)),
        Event::Notification(notification) => {
            let mut labels = BTreeMap::from(notification.label_view());
            labels.insert("notification".into(), notification.id.as_str().into());
            let key = IssueKey::new(notification.kind.clone(), notification.resource.clone());
            let key = key.with_labels(Labels::from(labels));
            let episode = EpisodeId::new(DateTime::UNIX_EPOCH, [0; 10]);
            let message = notification.message.as_str();
            Some(Cow::Owned(IssueEvent::new(key, episode, notification.severity, message, notification.at)))
        }
        Event::Log(_) | Event::Metric(_) => None,
    }
}
