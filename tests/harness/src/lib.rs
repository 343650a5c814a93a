//! Test code that the router and the HTTP sinks share. Code for embedders belongs in `tidegate-testkit`.
#![allow(missing_docs, missing_debug_implementations, reason = "test code that is not published")]
#![allow(clippy::missing_errors_doc, clippy::missing_panics_doc, clippy::new_without_default, reason = "the same")]

pub mod chat;
pub mod delivery;
pub mod extent;
pub mod golden;
pub mod manual;
pub mod pager;
#[cfg(unix)]
pub mod postgres;
pub mod process;
pub mod protobuf;
pub mod quick;
pub mod recorded;
pub mod simulation;
