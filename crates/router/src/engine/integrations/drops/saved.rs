//! The saved count of each open issue about drops. Its last event may have an older one, because the ledger delays updates.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_detect::Ledger;
use tidegate_event::{IssueEvent, IssueKey, Name};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::Drops;
use crate::engine::issues::plain;
use crate::{SINK_UNAVAILABLE, SOURCE_UNAVAILABLE};

/// The start of the record names.
const PREFIX: &str = "drops/";

/// The IDs and sizes of the losses in a count. A loss that is found or reported again adds only what it has grown by.
pub(in crate::engine) type Totals = Vec<(Name, u64)>;

#[derive(Serialize, Deserialize)]
struct DropsRecord {
    count: f64,
    is_partial_success: bool,
    totals: Totals,
}

impl Record for DropsRecord {
    const SPACE: Space = Space::Catalog;
}

/// The records at the start, by their names.
#[derive(Default)]
pub(in crate::engine) struct SavedDrops(BTreeMap<String, DropsRecord>);

impl SavedDrops {
    /// Reads the records of the open issues, and adds the deletions of the others.
    pub(in crate::engine) async fn load(
        state: &dyn StateStore,
        ledger: &Ledger,
        deletions: &mut Vec<Change>,
    ) -> Result<Self, StoreError> {
        let mut records: BTreeMap<_, _> = state.load(DropsRecord::SPACE, PREFIX).await?.into_iter().collect();
        let can_have_drops = |issue: &&IssueEvent| {
            matches!(&**issue.key.kind(), SINK_UNAVAILABLE | SOURCE_UNAVAILABLE) && !issue.waits_to_close()
        };
        let read = |issue: &IssueEvent| {
            let (name, bytes) = records.remove_entry(&record_name(&issue.key))?;
            DropsRecord::read(&name, &bytes).ok().map(|record| (name, record))
        };
        let saved = Self(ledger.open().filter(can_have_drops).filter_map(read).collect());
        deletions.extend(records.into_keys().map(|name| Change::delete(DropsRecord::SPACE, name)));
        Ok(saved)
    }

    /// Continues the drops of an open issue; `None` if it has none.
    pub(in crate::engine) fn take(&mut self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<(Drops, Totals)> {
        let shown = Drops::of_issue(issue, now);
        let Some(DropsRecord { count, is_partial_success, totals }) = self.0.remove(&record_name(&issue.key)) else {
            return shown.map(|drops| (drops, Totals::new()));
        };
        let drops = match shown {
            Some(shown) if shown.count >= count && shown.is_partial_success == is_partial_success => shown,
            // The end of the pause updates the issue.
            _ => Drops { count, is_partial_success, since: issue.began_at(), last: now, is_ongoing: true },
        };
        Some((drops, totals))
    }

    /// Returns the change that saves the drops of an issue, or deletes them.
    pub(in crate::engine) fn change(key: &IssueKey, drops: Option<Drops>, totals: Totals) -> Change {
        match drops {
            Some(Drops { count, is_partial_success, .. }) => {
                DropsRecord { count, is_partial_success, totals }.put(record_name(key))
            }
            None => Change::delete(DropsRecord::SPACE, record_name(key)),
        }
    }
}

fn record_name(key: &IssueKey) -> String {
    format!("{PREFIX}{}", plain(key).id())
}
