use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::Name;
use tidegate_router::SourceStatus;

use super::optional_time;
use super::paging::{Page, Paging};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// A source.
#[derive(Debug, Serialize)]
pub(crate) struct Source {
    pub(crate) name: Name,
    /// `working`, `unavailable`, `paused` or `ended`.
    pub(crate) state: &'static str,
    /// The state for people, such as `degraded` or `no data yet`.
    pub(crate) label: &'static str,
    /// Since when it is unavailable or degraded.
    #[serde(serialize_with = "optional_time")]
    pub(crate) since: Option<DateTime<Utc>>,
    pub(crate) error: Option<String>,
}

/// Returns the sources, by name.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Source>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    Ok(paging.select(&snapshot.sources, |source| source.name.to_string()).map(Source::new))
}

impl Source {
    fn new(status: &SourceStatus) -> Self {
        let (since, error) = status.problem().cloned().unzip();
        Self { name: status.name.clone(), state: status.state(), label: status.label(), since, error }
    }
}
