//! Acknowledges issues and closes stale ones, for the API and the status page.

use axum::http::StatusCode;
use chrono::{DateTime, TimeDelta, Utc};
use serde::Deserialize;
use tidegate_base::parse_duration;
use tidegate_event::{Acknowledgement, EpisodeId, Severity};
use tidegate_router::Handle;

use super::{deserialize_id, unknown_issue};
use crate::access::visitor;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// An acknowledgement as people request it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Request {
    /// Required unless the visitor has a name.
    pub(crate) author: Option<String>,
    pub(crate) note: Option<String>,
    pub(crate) duration: Option<String>,
}

/// The request to close a stale issue.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CloseRequest {
    /// Required unless the visitor has a name.
    pub(crate) author: Option<String>,
}

pub(crate) async fn add(monitor: &Monitor, episode: &str, request: Request) -> Result<(), Refusal> {
    monitor.acknowledge(monitor.handle.acknowledge(parse(episode)?, request.build(monitor.now())?)).await
}

/// Acknowledges an issue, unless it is more severe than `seen` now.
pub(crate) async fn add_up_to(
    monitor: &Monitor,
    episode: &str,
    seen: Severity,
    request: Request,
) -> Result<(), Refusal> {
    monitor.acknowledge(monitor.handle.acknowledge_up_to(parse(episode)?, seen, request.build(monitor.now())?)).await
}

/// Acknowledges those of the episodes that are still open, and at most as severe as given. They are a selection, or members of `group`.
pub(crate) async fn add_all(
    monitor: &Monitor,
    episodes: &[(EpisodeId, Severity)],
    group: Option<EpisodeId>,
    request: Request,
) -> Result<(), Refusal> {
    let acknowledgement = request.build(monitor.now())?;
    for (index, batch) in episodes.chunks(Handle::ACKNOWLEDGEMENT_BATCH).enumerate() {
        let call = monitor.handle.acknowledge_all(batch.iter().copied().collect(), group, acknowledgement.clone());
        monitor.acknowledge(call).await.map_err(|mut refusal| {
            let count = index * Handle::ACKNOWLEDGEMENT_BATCH;
            let done = format!("{count} of {} issues were acknowledged before this error", episodes.len());
            refusal.reasons.extend((index > 0).then_some(done));
            refusal
        })?;
    }
    Ok(())
}

impl Request {
    fn build(self, now: DateTime<Utc>) -> Result<Acknowledgement, Refusal> {
        let acknowledgement = Acknowledgement::new(author(self.author.as_deref())?, now);
        let acknowledgement = acknowledgement.with_note(self.note.unwrap_or_default().trim());
        let Some(duration) = self.duration else { return Ok(acknowledgement) };
        Ok(acknowledgement.with_until(end(now, &duration, "; leave it out for no end")?))
    }
}

/// Returns the end of a `duration` such as `2h`. `advice` is added to the error about its length.
pub(crate) fn end(now: DateTime<Utc>, duration: &str, advice: &str) -> Result<DateTime<Utc>, Refusal> {
    let duration = parse_duration(duration).map_err(|error| invalid(format!("invalid `duration`: {error}")))?;
    let end = TimeDelta::from_std(duration).ok().and_then(|span| now.checked_add_signed(span));
    end.filter(|end| *end > now).ok_or_else(|| invalid(format!("`duration` is zero or too long{advice}")))
}

pub(crate) async fn take_back(monitor: &Monitor, episode: &str, name: &str) -> Result<(), Refusal> {
    monitor.acknowledge(monitor.handle.unacknowledge(parse(episode)?, author(Some(name))?)).await
}

pub(crate) async fn close(monitor: &Monitor, episode: &str, request: CloseRequest) -> Result<(), Refusal> {
    monitor.acknowledge(monitor.handle.close_stale(parse(episode)?, &author(request.author.as_deref())?)).await
}

pub(crate) fn parse(episode: &str) -> Result<EpisodeId, Refusal> {
    deserialize_id(episode).ok_or_else(|| unknown_issue(episode))
}

fn author(given: Option<&str>) -> Result<String, Refusal> {
    let problem = if given.is_some() { "`author` is empty; enter your name" } else { "missing field `author`" };
    Some(visitor::author(given.unwrap_or_default())).filter(|name| !name.is_empty()).ok_or_else(|| invalid(problem))
}

pub(crate) fn invalid(reason: impl Into<String>) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, reason)
}
