//! The state as it will be after the next save.

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_store::{Change, Space, StateStore, StoreError};

/// Reads a store with the `changes` that are not saved yet.
pub(super) struct WithUnsaved<'a> {
    pub(super) store: &'a dyn StateStore,
    pub(super) changes: &'a [Change],
}

#[async_trait]
impl StateStore for WithUnsaved<'_> {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        let mut records: BTreeMap<_, _> = self.store.load(space, prefix).await?.into_iter().collect();
        for change in self.changes.iter().filter(|change| change.space == space && change.key.starts_with(prefix)) {
            match &change.value {
                Some(value) => records.insert(change.key.clone(), value.clone()),
                None => records.remove(&change.key),
            };
        }
        Ok(records.into_iter().collect())
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.store.save(changes).await
    }
}
