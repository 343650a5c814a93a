use std::io::{self, ErrorKind};

use crate::{StoreError, StoreErrorKind};

pub(super) fn io_error(context: impl Into<String>, error: io::Error) -> StoreError {
    let kind = match error.kind() {
        _ if matches!(error.get_ref(), Some(source) if source.is::<Replaced>()) => StoreErrorKind::Replaced,
        _ if is_full(&error) => StoreErrorKind::Full,
        ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied => StoreErrorKind::Denied,
        _ => StoreErrorKind::Io,
    };
    StoreError::new(kind, context).with_source(error)
}

/// Returns whether the disk is full, or a quota is exceeded.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge)
}

/// Ignores a full disk, on which some file systems refuse a sync.
pub(super) fn unless_full(synced: io::Result<()>) -> io::Result<()> {
    synced.or_else(|error| if is_full(&error) { Ok(()) } else { Err(error) })
}

/// The source of an I/O error for a file or folder that was deleted or replaced while it was open.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Replaced(pub(super) &'static str);

/// Creates an error for damage at `offset` of a file.
pub(super) fn damaged(path: &str, offset: u64, why: &str) -> StoreError {
    StoreError::new(StoreErrorKind::Damaged, format!("{path} at byte {offset}: {why}"))
}
