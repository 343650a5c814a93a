use axum::http::StatusCode;
use tidegate_router::{Records, TimelineEntry, TimelineKind};

use super::issues::active_mutes;
use super::newest_first;
use super::paging::{Page, Paging};
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// Returns the timeline of a cluster, the latest entry first.
pub(crate) async fn list(monitor: &Monitor, cluster: &str, paging: Paging) -> Result<Page<TimelineEntry>, Refusal> {
    read(monitor, cluster, |entries| select(paging, entries, |entry| entry)).await
}

/// Passes the entries of a cluster to `convert`, oldest first. There may be many, so it runs in a blocking thread.
pub(crate) async fn read<T: Send + 'static>(
    monitor: &Monitor,
    cluster: &str,
    convert: impl FnOnce(Vec<TimelineEntry>) -> T + Send + 'static,
) -> Result<T, Refusal> {
    let mutes = active_mutes(monitor).await?;
    let nodes = monitor.handle.readings().nodes(monitor.now());
    let has_nodes = nodes.iter().any(|node| node.cluster.as_deref() == Some(cluster));
    let name = cluster.to_owned();
    let read = async move |records: Records| {
        let entries = records.timeline(&name, &mutes).await?;
        Ok((has_nodes || entries.iter().any(|entry| entry.kind != TimelineKind::NotMonitored))
            .then(|| convert(entries)))
    };
    let unknown = || format!("there are no nodes, issues or notifications of a cluster {}", quoted(cluster));
    monitor.read(read).await?.ok_or_else(|| Refusal::new(StatusCode::NOT_FOUND, unknown()))
}

/// Selects a page of items that are in the order of their entries. The page has the latest first.
pub(crate) fn select<T>(paging: Paging, items: Vec<T>, entry: impl Fn(&T) -> &TimelineEntry) -> Page<T> {
    let mut previous = None;
    let mut rank = u32::MAX;
    let ranked = items.into_iter().map(|item| {
        // The rank orders the entries with the same time.
        let at = entry(&item).at;
        rank = if previous.replace(at) == Some(at) { rank.saturating_sub(1) } else { u32::MAX };
        (format!("{}.{rank:010}", newest_first(at)), item)
    });
    paging.select(ranked, |(position, _)| position.clone()).map(|(_, item)| item)
}
