//! Import and export between a shard and another store.

use std::collections::BTreeMap;

use bytes::Bytes;
use ring::digest::{Context, SHA256};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};
use tokio_postgres::types::Type;

use crate::error::column;
use crate::shard::random_token;
use crate::{AgentInfo, Phase, PostgresState, Shard};

/// The key, in [`Space::Catalog`], of the record that takes a store out of use. It has an ID, a line break and the reason.
const MARKER: &str = "moved";
/// The ID in the marker of an unfinished export.
const EXPORT: &str = "export";
/// The key, in [`Space::Catalog`], of the checksum of a backup. It no longer matches once an agent has run on the store.
const BACKUP: &str = "backup";
/// The key, in [`Space::Catalog`], of the record that the agent encrypts again for each import.
const ENCRYPTED: &str = "api-integrations";
/// The size at which a copy starts the next save.
const BATCH_BYTES: usize = 2 << 20;

type Records = BTreeMap<(Space, String), Bytes>;

/// The result of an import or export.
///
/// The figures omit the encrypted integrations of the API, so an export and its import have the same.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Transfer {
    /// The number of records.
    pub records: usize,
    /// The size of their keys and values.
    pub bytes: usize,
    /// The SHA-256 of all records, in hexadecimal.
    pub checksum: String,
    /// Whether an earlier run had already completed the transfer.
    pub repeated: bool,
    /// Whether an import has restored a backup, which stays usable.
    pub restored: bool,
}

/// Checks that a router may run on `store`.
///
/// # Errors
/// [`Invalid`](StoreErrorKind::Invalid) if [`Shard::import`] has moved its state, or an export into it is incomplete.
pub async fn check_not_moved(store: &dyn StateStore) -> Result<(), StoreError> {
    let records = store.load(Space::Catalog, MARKER).await?;
    match records.iter().find(|(key, _)| key == MARKER) {
        Some((_, value)) => Err(invalid(Marker::parse(value).reason)),
        None => Ok(()),
    }
}

impl Shard {
    /// Moves the records of `origin` into this shard, which must be empty or moved. Marks `origin` as moved,
    /// unless it is an unchanged [backup](Self::backup).
    ///
    /// `extra` is applied to the copy, for state that is kept outside `origin`. Agents can use the shard once the
    /// checksums match. An interrupted import can be repeated. The records are held in memory.
    ///
    /// # Errors
    /// If an agent is active, the shard has records, `origin` was moved elsewhere, or a store fails.
    pub async fn import(&self, origin: &dyn StateStore, extra: &[Change]) -> Result<Transfer, StoreError> {
        let (mut records, marker) = read(origin).await?;
        let restored = marker.is_none() && is_backup(origin, &records).await?;
        for Change { space, key, value } in extra {
            match value {
                Some(value) => records.insert((*space, key.clone()), value.clone()),
                None => records.remove(&(*space, key.clone())),
            };
        }
        if let Some(marker) = &marker {
            match self.stage().await? {
                Stage { phase: Phase::Ready, import, .. } if import == marker.id => return Ok(summary(&records, true)),
                Stage { phase: Phase::Importing, import, .. } if import == marker.id => {}
                _ => return Err(invalid(marker.reason.clone())),
            }
        }
        let id = marker.map_or_else(random_token, |marker| Ok(marker.id))?;
        let state = self.take_for_transfer().await?;
        let result = self.import_records(&state, (!restored).then_some(origin), &records, id).await;
        // If the release fails, the lease expires.
        state.release().await.ok();
        Ok(Transfer { restored, ..result? })
    }

    /// Moves the records into `destination`, which must be empty or moved. Marks this shard as moved.
    ///
    /// An interrupted export can be repeated. The records are held in memory.
    ///
    /// # Errors
    /// If an agent is active, the shard does not exist, `destination` has other records, or a store fails.
    pub async fn export(&self, destination: &dyn StateStore) -> Result<Transfer, StoreError> {
        let before = self.stage().await?;
        self.check_exportable(before.exists.then_some(before.phase))?;
        let state = self.take_for_transfer().await?;
        let result = self.export_records(destination, Some(&state)).await;
        state.release().await.ok();
        result
    }

    /// Copies the records of one instant into `destination`, which must be empty. Agents can keep running.
    ///
    /// # Errors
    /// If the shard does not exist, `destination` has other records, or a store fails.
    pub async fn backup(&self, destination: &dyn StateStore) -> Result<Transfer, StoreError> {
        self.export_records(destination, None).await
    }

    /// Marks `origin` as moved, if there is one.
    async fn import_records(
        &self,
        state: &PostgresState,
        origin: Option<&dyn StateStore>,
        records: &Records,
        id: String,
    ) -> Result<Transfer, StoreError> {
        let name = &self.name;
        let before = self.stage().await?;
        if before.phase == Phase::Ready && before.has_records {
            return Err(invalid(format!("shard `{name}` already has a state; import into a new shard")));
        }
        state.set_phase(Phase::Importing, Some(&id)).await?;
        let transfer = copy(records, read(state).await?.0, state).await?;
        // The origin is marked first, so that the two are never usable at the same time.
        let reason = format!(
            "this state was moved to shard `{name}` at {}; use [shared_state], or move it back with `tidegate state export`",
            self.database
        );
        if let Some(origin) = origin {
            origin.save(&[Marker { id: id.clone(), reason }.change()]).await?;
        }
        state.set_phase(Phase::Ready, Some(&id)).await?;
        Ok(transfer)
    }

    /// Marks the shard as moved if there is a `lease`.
    async fn export_records(
        &self,
        destination: &dyn StateStore,
        lease: Option<&PostgresState>,
    ) -> Result<Transfer, StoreError> {
        let snapshot = self.reader().snapshot(None, "").await?;
        self.check_exportable(snapshot.fence.map(|fence| fence.phase))?;
        let mut records: Records =
            snapshot.records.into_iter().map(|(space, key, value)| ((space, key), value)).collect();
        // An earlier version imports this record with the others.
        records.remove(&(Space::Catalog, BACKUP.to_owned()));
        let (present, marker) = read(destination).await?;
        let repeated = marker.is_none() && !present.is_empty();
        if repeated && present != records {
            return Err(invalid("the destination already has a state; export into a new folder".to_owned()));
        }
        if lease.is_none() && marker.is_some_and(|marker| marker.id != EXPORT) {
            return Err(invalid("the destination has a state that was moved; back up into a new folder".to_owned()));
        }
        let reason = "the export into this state is not complete; repeat `tidegate state export`".to_owned();
        destination.save(&[Marker { id: EXPORT.to_owned(), reason }.change()]).await?;
        let transfer = copy(&records, present, destination).await?;
        if let Some(state) = lease {
            state.set_phase(Phase::Moved, None).await?;
        }
        let backup = match lease {
            Some(_) => Change::delete(Space::Catalog, BACKUP),
            None => Change::put(Space::Catalog, BACKUP, transfer.checksum.clone()),
        };
        destination.save(&[Change::delete(Space::Catalog, MARKER), backup]).await?;
        Ok(Transfer { repeated, ..transfer })
    }

    /// `phase` is `None` for a shard that does not exist.
    fn check_exportable(&self, phase: Option<Phase>) -> Result<(), StoreError> {
        match phase {
            None => Err(invalid(format!("there is no shard `{}` at {}; check its name", self.name, self.database))),
            Some(Phase::Moved) => Ok(()),
            Some(phase) => phase.check(&self.name),
        }
    }

    /// Takes the lease. It needs no renewal: if an agent takes over, the next change of the phase fails.
    async fn take_for_transfer(&self) -> Result<PostgresState, StoreError> {
        if let Some(state) = self.take(&AgentInfo::new("tidegate state", "", ""), true).await? {
            return Ok(state);
        }
        let holder = self.status().await?.holder.map_or_else(|| "an agent".to_owned(), |it| format!("`{}`", it.name));
        let context = format!("{holder} holds the lease of shard `{}`; stop all of its agents first", self.name);
        Err(StoreError::new(StoreErrorKind::InUse, context))
    }

    async fn stage(&self) -> Result<Stage, StoreError> {
        let statement = "SELECT phase, coalesce(import, ''), EXISTS (SELECT FROM tidegate_record WHERE shard = $1)
                         FROM tidegate_shard WHERE name = $1";
        let rows = self.query(statement, &[(&self.name, Type::TEXT)]).await?;
        let Some(row) = rows.first() else {
            return Ok(Stage { exists: false, phase: Phase::Ready, import: String::new(), has_records: false });
        };
        let phase = Phase::parse(column(row, 0)?)?;
        Ok(Stage { exists: true, phase, import: column(row, 1)?, has_records: column(row, 2)? })
    }
}

/// The facts about a shard that decide whether a transfer may start.
struct Stage {
    exists: bool,
    phase: Phase,
    /// The ID of the last import, or empty.
    import: String,
    has_records: bool,
}

struct Marker {
    id: String,
    reason: String,
}

impl Marker {
    fn parse(value: &[u8]) -> Self {
        let text = String::from_utf8_lossy(value);
        let (id, reason) = text.split_once('\n').unwrap_or(("unknown", "this state was moved"));
        Self { id: id.to_owned(), reason: reason.to_owned() }
    }

    fn change(&self) -> Change {
        Change::put(Space::Catalog, MARKER, format!("{}\n{}", self.id, self.reason))
    }
}

async fn is_backup(store: &dyn StateStore, records: &Records) -> Result<bool, StoreError> {
    let found = store.load(Space::Catalog, BACKUP).await?;
    Ok(found.iter().any(|(key, value)| key == BACKUP && *value == summary(records, false).checksum))
}

/// Returns all records except [`BACKUP`], with the marker apart.
async fn read(store: &dyn StateStore) -> Result<(Records, Option<Marker>), StoreError> {
    let mut records = Records::new();
    for space in Space::ALL {
        records.extend(store.load(space, "").await?.into_iter().map(|(key, value)| ((space, key), value)));
    }
    records.remove(&(Space::Catalog, BACKUP.to_owned()));
    let marker = records.remove(&(Space::Catalog, MARKER.to_owned()));
    Ok((records, marker.map(|value| Marker::parse(&value))))
}

/// Replaces the `present` records of `destination`, reads them back and compares them.
async fn copy(records: &Records, present: Records, destination: &dyn StateStore) -> Result<Transfer, StoreError> {
    let stale = present.keys().filter(|id| !records.contains_key(*id));
    let mut changes: Vec<_> = stale.map(|(space, key)| Change::delete(*space, key)).collect();
    let missing = records.iter().filter(|(id, value)| present.get(*id) != Some(*value));
    changes.extend(missing.map(|((space, key), value)| Change::put(*space, key, value.clone())));
    drop(present);

    let mut batch = Vec::new();
    let mut bytes = 0;
    for change in changes {
        bytes += change.key.len() + change.value.as_ref().map_or(0, Bytes::len);
        batch.push(change);
        if bytes >= BATCH_BYTES {
            destination.save(&std::mem::take(&mut batch)).await?;
            bytes = 0;
        }
    }
    destination.save(&batch).await?;

    let expected = summary(records, false);
    let copied = read(destination).await?.0;
    if copied != *records {
        let found = summary(&copied, false);
        let context = format!(
            "the copy has {} records with checksum {}, but the original has {} with {}; repeat the command",
            found.records, found.checksum, expected.records, expected.checksum
        );
        return Err(StoreError::new(StoreErrorKind::Damaged, context));
    }
    Ok(expected)
}

fn summary(records: &Records, repeated: bool) -> Transfer {
    let mut hash = Context::new(&SHA256);
    let mut bytes = 0;
    let records = records.iter().filter(|((space, key), _)| (*space, key.as_str()) != (Space::Catalog, ENCRYPTED));
    for ((space, key), value) in records.clone() {
        hash.update(format!("{space:?} {} {}\n", key.len(), value.len()).as_bytes());
        hash.update(key.as_bytes());
        hash.update(value);
        bytes += key.len() + value.len();
    }
    Transfer { records: records.count(), bytes, checksum: hex::encode(hash.finish()), repeated, restored: false }
}

fn invalid(context: String) -> StoreError {
    StoreError::new(StoreErrorKind::Invalid, context)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_of_backups_never_change() {
        let records = Records::from([((Space::Catalog, "a".to_owned()), Bytes::from("bc"))]);
        assert_eq!(
            summary(&records, false).checksum,
            "6ff80584b845cbb91705693aefaf94b9d1a4f1763a2dea90a33cd00457292c4f"
        );
    }
}
