//! Converts the responses of tenants that 0.1.7 has saved in records of their own.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Acknowledgement, EpisodeId, Event, Severity};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::record::Record;
use crate::lane::ISSUES;
use crate::pipeline::TENANTS;
use crate::{Recap, SavedEvents, save_issue_with};

/// The record `tenant/<id>/response/<episode>`.
#[derive(Serialize, Deserialize)]
struct OldResponse {
    episode: EpisodeId,
    events: u32,
    at: DateTime<Utc>,
    sequence: u32,
    acknowledgement: Option<Acknowledgement>,
    /// That of the last event of the issue.
    severity: Severity,
}

impl Record for OldResponse {
    const SPACE: Space = Space::Catalog;
}

impl SavedEvents {
    /// Adds those responses to their events. Returns the changes that save the events and delete the records; apply them together.
    ///
    /// # Errors
    /// When the store fails.
    #[doc(hidden)]
    pub async fn convert_responses(&mut self, state: &dyn StateStore) -> Result<Vec<Change>, StoreError> {
        let mut changes = Vec::new();
        for (key, bytes) in state.load(OldResponse::SPACE, TENANTS).await? {
            let Some((tenant, _)) = key.strip_prefix(TENANTS).and_then(|rest| rest.split_once("/response/")) else {
                continue;
            };
            changes.push(Change::delete(OldResponse::SPACE, key.clone()));
            // Without an unreadable response, the tenant only gets more alerts.
            let Ok(old) = OldResponse::read(&key, &bytes) else { continue };
            let name = format!("{ISSUES}{}", old.episode);
            let Some(Event::Issue(issue)) = self.events.get_mut(&name).map(Arc::make_mut) else { continue };
            let (has_risen, delay_ms) = (issue.severity > old.severity, (old.at - issue.at).num_milliseconds());
            let response = issue.response_mut(&tenant.into());
            response.acknowledgement = if has_risen { None } else { old.acknowledgement };
            // A receiver ignores an event with a lower sequence number.
            (response.events, response.sequence, response.delay_ms) =
                (old.events.max(response.events), old.sequence, delay_ms);
            let recap = state.load(Space::Snapshot, &name).await?.first().and_then(|(_, record)| Recap::read(record));
            changes.push(save_issue_with(issue, recap.as_ref()));
        }
        Ok(changes)
    }
}
