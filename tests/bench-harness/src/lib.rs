//! Code that the benchmarks of `tidegate-router` and `tidegate` share.
#![allow(missing_docs, missing_debug_implementations, reason = "test code that is not published")]
#![allow(clippy::missing_errors_doc, clippy::missing_panics_doc, clippy::new_without_default, reason = "the same")]

pub mod common;
pub mod paced;
pub mod stores;
