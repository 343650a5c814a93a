//! The state store on disk: a file of [redb](https://docs.rs/redb), and a log of the latest changes.

mod backend;
mod change_log;
mod checkpoint;
mod driver;
mod error;
mod file;
mod format;
mod pending;
mod queue;
mod record;
mod store;

pub use driver::StateDriver;
pub use store::DiskState;
