use axum::http::StatusCode;
use tidegate_event::Name;
pub(crate) use tidegate_health::HealthState as State;
use tidegate_health::internal::Reader;
pub(crate) use tidegate_health::internal::{Cluster, Consumer, Details, Health, Latest, Node, facts, rank};

use super::paging::{Page, Paging};
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// Returns the monitored clusters, by name.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Cluster>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let reader = Reader::new(&monitor.handle, &snapshot, monitor.now());
    let page = paging.select(reader.all(), |(name, _)| name.as_deref().unwrap_or_default().to_owned());
    Ok(page.map(|(name, parts)| reader.cluster(name, &parts)))
}

/// Returns the clusters whose name contains `text` in any letter case, the highest severity first.
pub(crate) async fn search(monitor: &Monitor, text: &str, paging: Paging) -> Result<Page<Cluster>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let reader = Reader::new(&monitor.handle, &snapshot, monitor.now());
    let text = text.trim().to_lowercase();
    let mut clusters = reader.all();
    clusters.retain(|name, _| name.as_deref().unwrap_or_default().to_lowercase().contains(&text));
    let page = paging
        .select(clusters, |(name, parts)| format!("{}{}", rank(parts.severity()), name.as_deref().unwrap_or_default()));
    Ok(page.map(|(name, parts)| reader.cluster(name, &parts)))
}

/// Returns a cluster, or for `None` the machines without one.
pub(crate) async fn find(monitor: &Monitor, name: Option<Name>) -> Result<Details, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let reader = Reader::new(&monitor.handle, &snapshot, monitor.now());
    let parts = reader.all().remove(&name).ok_or_else(|| unknown(name.as_deref()))?;
    let pending = monitor.pending_issues(name.clone()).await?;
    Ok(reader.details(name, parts, pending))
}

fn unknown(name: Option<&str>) -> Refusal {
    let reason = match name {
        Some(name) => {
            format!("there are no readings of a cluster {}; the list of clusters has the valid names", quoted(name))
        }
        None => "there are no readings of machines without a cluster".to_owned(),
    };
    Refusal::new(StatusCode::NOT_FOUND, reason)
}
