//! Test code that `tidegate-aws` and the AWS sinks share.
#![allow(missing_docs, missing_debug_implementations, reason = "test code that is not published")]
#![allow(clippy::missing_errors_doc, clippy::missing_panics_doc, clippy::new_without_default, reason = "the same")]

pub mod client;
pub mod no_hosts;
pub mod service;
