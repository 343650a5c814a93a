use tidegate_router::Coverage;

use super::paging::{Page, Paging};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// Returns the coverage of the clusters and machines. Lost coverage is first, and complete coverage last.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Coverage>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    Ok(paging.select(&snapshot.coverage, |one| format!("{}{}", one.urgency(), one.name())).map(Coverage::clone))
}
