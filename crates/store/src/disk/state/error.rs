//! Conversion of redb's errors and panics.

use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};

use redb::{Database, Error};
use tidegate_base::error::panic_text;

use crate::disk::error::io_error;
use crate::{StoreError, StoreErrorKind};

/// Runs `work` on the file `path`. Converts a panic to an error too: redb panics on some kinds of damage.
pub(super) fn guarded<T>(path: &str, doing: &str, work: impl FnOnce() -> Result<T, Error>) -> Result<T, StoreError> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) => result.map_err(|error| convert(path, doing, error)),
        Err(panic) => Err(damaged(path).with_source(Panicked(panic_text(&*panic).to_owned()))),
    }
}

/// Drops a database that has failed, which may panic.
pub(super) fn discard(database: Database, path: &str) {
    let _ = guarded(path, "closing", || {
        drop(database);
        Ok(())
    });
}

fn convert(path: &str, doing: &str, error: Error) -> StoreError {
    let invalid = |context| StoreError::new(StoreErrorKind::Invalid, context);
    match error {
        Error::Io(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => {
            damaged(path).with_source(error)
        }
        Error::Io(error) => io_error(format!("{doing} {path}"), error),
        Error::ValueTooLarge(bytes) => invalid(format!("a record of {bytes} bytes is too large for {path}")),
        Error::UpgradeRequired(version) => {
            invalid(format!("{path} has an unsupported redb format (version {version})"))
        }
        error @ (Error::PreviousIo | Error::DatabaseClosed | Error::Backend(_) | Error::Unsupported) => {
            StoreError::new(StoreErrorKind::Io, format!("{doing} {path}")).with_source(error)
        }
        error => damaged(path).with_source(error),
    }
}

pub(super) fn damaged(path: &str) -> StoreError {
    let context = format!("cannot read {path} (restore a backup, or move the file away to start without state)");
    StoreError::new(StoreErrorKind::Damaged, context)
}

#[derive(Debug, thiserror::Error)]
#[error("redb panicked: {0}")]
struct Panicked(String);
