//! Acknowledges issues, for the API and the status page.

use axum::http::StatusCode;
use chrono::TimeDelta;
use serde::Deserialize;
use tidegate_base::parse_duration;
use tidegate_event::{Acknowledgement, EpisodeId};

use super::{deserialize_id, unknown_issue};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// An acknowledgement as people request it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Request {
    pub(crate) author: String,
    pub(crate) note: Option<String>,
    pub(crate) duration: Option<String>,
}

pub(crate) async fn add(monitor: &Monitor, episode: &str, request: Request) -> Result<(), Refusal> {
    let episode = parse(episode)?;
    let now = monitor.now();
    let mut acknowledgement = Acknowledgement::new(author(&request.author)?, now);
    acknowledgement = acknowledgement.with_note(request.note.unwrap_or_default().trim());
    if let Some(text) = request.duration {
        let duration = parse_duration(&text).map_err(|error| invalid(format!("invalid `duration`: {error}")))?;
        let until = TimeDelta::from_std(duration).ok().and_then(|span| now.checked_add_signed(span));
        let until = until.filter(|until| *until > now);
        let until = until.ok_or_else(|| invalid("`duration` is zero or too long; leave it out for no end"))?;
        acknowledgement = acknowledgement.with_until(until);
    }
    monitor.acknowledge(monitor.handle.acknowledge(episode, acknowledgement)).await
}

pub(crate) async fn take_back(monitor: &Monitor, episode: &str, name: &str) -> Result<(), Refusal> {
    monitor.acknowledge(monitor.handle.unacknowledge(parse(episode)?, author(name)?)).await
}

fn parse(episode: &str) -> Result<EpisodeId, Refusal> {
    deserialize_id(episode).ok_or_else(|| unknown_issue(episode))
}

fn author(name: &str) -> Result<&str, Refusal> {
    Some(name.trim()).filter(|name| !name.is_empty()).ok_or_else(|| invalid("`author` is empty; enter your name"))
}

pub(crate) fn invalid(reason: impl Into<String>) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, reason)
}
