//! Access to the causes of an error.

use std::error::Error;
use std::io;

use tidegate_base::error::describe;

/// Iterates over `error` and its causes. An `io::Error` does not return the error that it wraps from `source`.
pub(crate) fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| match error.downcast_ref::<io::Error>() {
        Some(io) => io.get_ref().map(|inner| inner as &(dyn Error + 'static)),
        None => error.source(),
    })
}

/// Returns the first error of type `E` in the chain.
pub(crate) fn find<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    chain(error).find_map(|error| error.downcast_ref::<E>())
}

/// Returns the message of the innermost error. Those around it only repeat that something failed.
pub(crate) fn innermost(error: &(dyn Error + 'static)) -> String {
    chain(error).last().map(describe).unwrap_or_default()
}
