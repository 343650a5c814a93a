//! The closed episodes of deleted clusters. Their events stay in the state only until their closes are delivered.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_delivery::{Record, RouterError, store_error};
use tidegate_event::{EpisodeId, IssueKey};
use tidegate_store::{Change, Space, StateStore};

const KEY: &str = "deleted-episodes";

#[derive(Default, Serialize, Deserialize)]
pub(in crate::engine) struct Deleted {
    pub(in crate::engine) episodes: BTreeMap<EpisodeId, IssueKey>,
}

impl Record for Deleted {
    const SPACE: Space = Space::Catalog;
}

impl Deleted {
    pub(super) async fn load(state: &dyn StateStore) -> Result<Self, RouterError> {
        let found = Self::find(state, KEY).await;
        Ok(found.map_err(|error| store_error("cannot read the issues of deleted clusters", error))?.unwrap_or_default())
    }

    pub(super) fn save(&self) -> Change {
        if self.episodes.is_empty() { Change::delete(Self::SPACE, KEY) } else { self.put(KEY) }
    }
}
