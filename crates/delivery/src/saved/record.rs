//! Versioned JSON records in the state store.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};

/// Why a record cannot be read.
#[derive(Debug, thiserror::Error)]
enum RecordError {
    #[error("the record is not valid in version {0}")]
    Invalid(u64, #[source] serde_json::Error),
    #[error("the record has version {found}, written by a newer tidegate; this one supports up to version {known}")]
    Newer { found: u64, known: u64 },
}

#[derive(Deserialize)]
struct Version {
    version: u64,
}

#[derive(Serialize)]
struct Versioned<'a, T> {
    version: u64,
    #[serde(flatten)]
    record: &'a T,
}

/// The content of a record. Its version is saved with it.
pub trait Record: Sized {
    /// Where it is saved.
    const SPACE: Space;
    /// The version that is written, and the highest one that can be read. Newer ones may have unknown fields.
    const VERSION: u64 = 1;

    /// Returns the change that saves it.
    fn put(&self, key: impl Into<String>) -> Change
    where
        Self: Serialize,
    {
        // Plain data with string keys cannot fail to serialise.
        let value = serde_json::to_vec(&Versioned { version: Self::VERSION, record: self }).unwrap_or_default();
        Change::put(Self::SPACE, key, value)
    }

    /// Reads a record.
    ///
    /// # Errors
    /// [`StoreErrorKind::Damaged`] when it is unreadable.
    fn read(key: &str, bytes: &[u8]) -> Result<Self, StoreError>
    where
        Self: DeserializeOwned,
    {
        parse(bytes, Self::VERSION).map_err(|error| {
            let context = format!("the record `{key}` of {:?}", Self::SPACE);
            StoreError::new(StoreErrorKind::Damaged, context).with_source(error)
        })
    }

    /// Reads the records whose keys start with `prefix`, with their keys. Unreadable ones are left out.
    ///
    /// # Errors
    /// When the store fails.
    fn readable(
        state: &dyn StateStore,
        prefix: &str,
    ) -> impl Future<Output = Result<Vec<(String, Self)>, StoreError>> + Send
    where
        Self: DeserializeOwned,
    {
        async move {
            let records = state.load(Self::SPACE, prefix).await?.into_iter();
            Ok(records.filter_map(|(key, bytes)| Self::read(&key, &bytes).ok().map(|record| (key, record))).collect())
        }
    }

    /// Reads the record with this key, if there is one.
    ///
    /// # Errors
    /// When the store fails, or the record is unreadable.
    fn find(state: &dyn StateStore, key: &str) -> impl Future<Output = Result<Option<Self>, StoreError>> + Send
    where
        Self: DeserializeOwned,
    {
        async move {
            let found = state.load(Self::SPACE, key).await?.into_iter().find(|(found, _)| found == key);
            found.map(|(_, bytes)| Self::read(key, &bytes)).transpose()
        }
    }
}

fn parse<T: DeserializeOwned>(bytes: &[u8], known: u64) -> Result<T, RecordError> {
    let invalid = |error| RecordError::Invalid(known, error);
    let Version { version: found } = serde_json::from_slice(bytes).map_err(invalid)?;
    if found > known {
        return Err(RecordError::Newer { found, known });
    }
    serde_json::from_slice(bytes).map_err(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Deserialize, PartialEq)]
    struct Thing {
        size: u8,
    }

    #[test]
    fn newer_and_invalid_records_are_refused() {
        let read = |text: &str| parse::<Thing>(text.as_bytes(), 2).map_err(|error| error.to_string());
        assert_eq!(read(r#"{"version":2,"size":3}"#), Ok(Thing { size: 3 }));
        assert_eq!(read(r#"{"version":1,"size":3}"#), Ok(Thing { size: 3 }));
        let newer = "the record has version 3, written by a newer tidegate; this one supports up to version 2";
        assert_eq!(read(r#"{"version":3,"size":3}"#), Err(newer.to_owned()));
        assert_eq!(read("{}"), Err("the record is not valid in version 2".to_owned()));
    }
}
