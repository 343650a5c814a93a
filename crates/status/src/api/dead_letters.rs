use std::sync::Arc;

use axum::http::StatusCode;
use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_base::Random;
use tidegate_event::{Event, Name, text, time};
use tidegate_router::KeptLetter;
use tidegate_sink::DeliveryId;

use super::paging::{Page, Paging};
use super::{deserialize_id, newest_first};
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// An event that a service has rejected.
#[derive(Debug, Serialize)]
pub(crate) struct DeadLetter {
    pub(crate) id: DeliveryId,
    pub(crate) integration: Name,
    /// `rejected`, `retrying`, or `outdated` if newer events about the same issue were sent.
    pub(crate) state: &'static str,
    /// The time of the rejection.
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) reason: String,
    pub(crate) response: Option<String>,
    pub(crate) event: Arc<Event>,
}

/// Returns the dead letters, newest first.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<DeadLetter>, Refusal> {
    let found = monitor.read_details(async |records| records.dead_letters(None).await).await?;
    let page = paging.select(found.letters, |kept| format!("{}.{}", newest_first(kept.letter.at), kept.letter.id));
    Ok(page.map(DeadLetter::new))
}

/// Delivers a dead letter again.
pub(crate) async fn retry(monitor: &Monitor, id: &str) -> Result<DeadLetter, Refusal> {
    let mut kept = find(monitor, id).await?;
    let letters = [kept.clone()];
    let retry =
        async move |records: tidegate_router::Records| records.redeliver(&letters, &mut Random::from_entropy()).await;
    if monitor.write(retry).await? == 0 {
        return Err(missing(id));
    }
    monitor.redeliver(&kept.integration).await?;
    (kept.letter.asked, kept.letter.outdated) = (Some(1), false);
    Ok(DeadLetter::new(kept))
}

/// Deletes a dead letter.
pub(crate) async fn delete(monitor: &Monitor, id: &str) -> Result<(), Refusal> {
    let letters = [find(monitor, id).await?];
    monitor.write(async move |records| records.drop_letters(&letters).await).await
}

async fn find(monitor: &Monitor, id: &str) -> Result<KeptLetter, Refusal> {
    let wanted = deserialize_id::<DeliveryId>(id).ok_or_else(|| missing(id))?;
    let letters = monitor.read(async |records| records.dead_letters(None).await).await?.letters;
    letters.into_iter().find(|kept| kept.letter.id == wanted).ok_or_else(|| missing(id))
}

fn missing(id: &str) -> Refusal {
    let reason = format!("there is no dead letter {}; it may have been delivered or deleted", quoted(id));
    Refusal::new(StatusCode::NOT_FOUND, reason)
}

impl DeadLetter {
    /// Describes the event in one line.
    pub(crate) fn summary(&self) -> String {
        match &*self.event {
            Event::Issue(issue) => format!("{} ({})", issue.summary, issue.state.as_str()),
            Event::Notification(notification) => notification.message.clone(),
            Event::Log(record) => record.message.clone(),
            Event::Metric(sample) => format!("{} {}", sample.name, sample.value()),
        }
    }

    /// Returns the start of the [`summary`](Self::summary), which can have 64 KiB.
    pub(crate) fn title(&self) -> String {
        text::line(&self.summary(), 100)
    }

    fn new(KeptLetter { integration, letter, .. }: KeptLetter) -> Self {
        let state = match () {
            () if letter.asked.is_some() => "retrying",
            () if letter.outdated => "outdated",
            () => "rejected",
        };
        Self {
            id: letter.id,
            integration,
            state,
            at: letter.at,
            reason: letter.reason.message,
            response: letter.reason.answer,
            event: letter.event,
        }
    }
}
