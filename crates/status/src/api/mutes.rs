use std::collections::BTreeSet;
use std::time::Duration;

use axum::http::StatusCode;
use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{EpisodeId, Name, Resource, figure, time};
use tidegate_router::{Mute as Saved, NewMute};

use super::integrations;
use super::paging::{Page, Paging};
use crate::access::visitor;
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// A mute. Criteria without a value match everything.
#[derive(Debug, Serialize)]
pub(crate) struct Mute {
    id: Name,
    kind: Option<Name>,
    cluster: Option<Name>,
    node: Option<Name>,
    part: Option<Name>,
    integration: Option<Name>,
    labels: Option<String>,
    episodes: BTreeSet<EpisodeId>,
    #[serde(with = "time")]
    start: DateTime<Utc>,
    #[serde(with = "time")]
    end: DateTime<Utc>,
    author: String,
    reason: String,
    /// Whether it is a maintenance window of the configuration, which cannot be ended here.
    is_window: bool,
    /// A probable mistake.
    note: Option<&'static str>,
}

/// Returns the mutes that are active or begin later, with the next period of each window; the earliest end first.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Mute>, Refusal> {
    let mutes = monitor.snapshot().await?.planned_mutes(monitor.now());
    let nodes = known_nodes(monitor).await;
    let page = paging.select(mutes, |mute| format!("{}.{}", time::format(mute.end), mute.id));
    Ok(page.map(|mute| Mute::new(mute, &nodes)))
}

/// Returns the mute for a request, without adding it.
pub(crate) async fn build(monitor: &Monitor, mut request: NewMute) -> Result<Saved, Refusal> {
    let refuse = |reason| Refusal::new(StatusCode::BAD_REQUEST, reason);
    if let Some(name) = &request.integration {
        integrations::find(monitor, name).await?.map_err(refuse)?;
    }
    request.author = visitor::name().or(request.author);
    let kinds: Vec<_> = monitor.issue_kinds.iter().map(String::as_str).collect();
    request.build(monitor.now(), &kinds).map_err(refuse)
}

/// Adds a mute.
pub(crate) async fn add(monitor: &Monitor, request: NewMute) -> Result<Mute, Refusal> {
    let mute = build(monitor, request).await?;
    let nodes = known_nodes(monitor).await;
    monitor.mute(mute.clone()).await?;
    Ok(Mute::new(mute, &nodes))
}

/// Returns the nodes for the note of a mute.
pub(crate) async fn known_nodes(monitor: &Monitor) -> Vec<Resource> {
    // A mute must not fail because of its note.
    let snapshot = monitor.snapshot().await;
    let open = snapshot.as_ref().map(|snapshot| &snapshot.issues[..]).unwrap_or_default();
    monitor.handle.readings().known_nodes(open, monitor.now())
}

/// Refuses a request that is not a [`NewMute`].
pub(crate) fn invalid(error: &serde_json::Error) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, format!("the request is not a valid mute: {error}"))
}

/// Ends a mute. The issues that are still open are sent.
pub(crate) async fn end(monitor: &Monitor, id: &str, author: &str) -> Result<(), Refusal> {
    monitor.unmute(&find(monitor, id).await?.id, &visitor::author(author)).await
}

/// Moves the end of a mute, unless it differs from `seen_end`. So a repeated request extends the mute only once.
pub(crate) async fn extend(
    monitor: &Monitor,
    id: &str,
    seen_end: Option<&str>,
    duration: Duration,
    author: &str,
) -> Result<(), Refusal> {
    let author = visitor::author(author);
    let mute = find(monitor, id).await?;
    if seen_end.is_some_and(|seen| seen != time::format(mute.end)) {
        let reason =
            format!("the mute has changed since the page was loaded, and now ends at {}", figure::time(mute.end));
        return Err(Refusal::new(StatusCode::CONFLICT, reason));
    }
    let mute = mute.extended(duration, &author);
    let until = mute.end;
    monitor.mute(mute).await?;
    tracing::info!(id, author, %until, "mute extended");
    Ok(())
}

/// Returns a mute that can be changed.
async fn find(monitor: &Monitor, id: &str) -> Result<Saved, Refusal> {
    monitor.forget_snapshot().await;
    let snapshot = monitor.snapshot().await?;
    if snapshot.windows.iter().any(|window| **window.id() == *id) {
        let reason = format!("the mute {} is a maintenance window of the configuration; change it there", quoted(id));
        return Err(Refusal::new(StatusCode::CONFLICT, reason));
    }
    let missing = || Refusal::new(StatusCode::NOT_FOUND, format!("there is no mute {}; it may have ended", quoted(id)));
    snapshot.mutes.iter().find(|mute| *mute.id == *id).cloned().ok_or_else(missing)
}

impl Mute {
    fn new(mute: Saved, nodes: &[Resource]) -> Self {
        let Saved { id, matcher, start, end, author, reason, is_window, .. } = mute;
        let advice = matcher.note(nodes);
        let labels = (!matcher.labels.is_empty()).then(|| matcher.labels.to_string());
        let (resource, kind, integration) = (matcher.resource, matcher.kind, matcher.integration);
        let (cluster, node, part) = (resource.cluster, resource.node, resource.part);
        let episodes = matcher.episodes;
        Self {
            id,
            kind,
            cluster,
            node,
            part,
            integration,
            labels,
            episodes,
            start,
            end,
            author,
            reason,
            is_window,
            note: advice,
        }
    }
}
