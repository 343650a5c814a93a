//! The examples of commit e0c869f2 that differ from the earlier ones.

#[path = "service/src/lib.rs"]
pub mod service;

#[path = "custom-sink/tests/suite/board.rs"]
mod board;
#[path = "custom-sink/tests/suite/conformance.rs"]
mod conformance;
