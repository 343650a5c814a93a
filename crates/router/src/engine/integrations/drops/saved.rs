//! The saved count of each open issue about drops.
//!
//! The last event of the issue may have an older count, because the ledger delays updates.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::Drops;
use crate::engine::issues::{Issues, plain};

/// The start of the record names.
const PREFIX: &str = "drops/";

/// The IDs and sizes of the losses in a count. A loss that is found or reported again adds only what it has grown by.
pub(in crate::engine) type Totals = Vec<(Name, u64)>;

/// The present drops of one issue.
pub(in crate::engine) struct DropCount {
    pub(in crate::engine) key: IssueKey,
    pub(in crate::engine) drops: Drops,
    pub(in crate::engine) totals: Totals,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct DropsRecord {
    /// A record can outlive its episode, for example if an agent of version 0.1.7 closes it.
    episode: EpisodeId,
    count: f64,
    is_partial_success: bool,
    totals: Totals,
}

impl Record for DropsRecord {
    const SPACE: Space = Space::Catalog;
}

/// The records in the state, by their names.
pub(in crate::engine) struct SavedDrops(BTreeMap<String, DropsRecord>);

impl SavedDrops {
    pub(in crate::engine) async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        Ok(Self(DropsRecord::readable(state, PREFIX).await?.into_iter().collect()))
    }

    /// Returns the drops of an issue that was open at the start; `None` if it has none.
    pub(in crate::engine) fn of_issue(&self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<(Drops, Totals)> {
        let shown = Drops::of_issue(issue, now);
        let Some(record) = self.0.get(&record_name(&issue.key)).filter(|record| record.episode == issue.episode) else {
            return shown.map(|drops| (drops, Totals::new()));
        };
        let DropsRecord { count, is_partial_success, .. } = *record;
        let drops = match shown {
            Some(shown) if shown.count >= count && shown.is_partial_success == is_partial_success => shown,
            // If the issue shows an older count, there were drops after its last event.
            _ => Drops { count, is_partial_success, since: issue.began_at(), last: now, is_ongoing: shown.is_some() },
        };
        Some((drops, record.totals.clone()))
    }

    /// Returns the changes that save the counts which have changed.
    pub(in crate::engine) fn update(&mut self, counts: Vec<DropCount>, issues: &Issues) -> Vec<Change> {
        let update = |DropCount { key, drops, totals }| {
            let (name, episode) = (record_name(&key), issues.find_own(key)?.episode);
            let record =
                DropsRecord { episode, count: drops.count, is_partial_success: drops.is_partial_success, totals };
            let change = (self.0.get(&name) != Some(&record)).then(|| record.put(name.clone()));
            self.0.insert(name, record);
            change
        };
        counts.into_iter().filter_map(update).collect()
    }

    /// Returns the changes that delete all records except those of `counts`.
    pub(in crate::engine) fn delete_others(&mut self, counts: &[DropCount]) -> Vec<Change> {
        let kept: BTreeSet<_> = counts.iter().map(|count| record_name(&count.key)).collect();
        let others: Vec<_> = self.0.keys().filter(|name| !kept.contains(*name)).cloned().collect();
        self.0.retain(|name, _| kept.contains(name));
        others.into_iter().map(|name| Change::delete(DropsRecord::SPACE, name)).collect()
    }
}

fn record_name(key: &IssueKey) -> String {
    format!("{PREFIX}{}", plain(key).id())
}
