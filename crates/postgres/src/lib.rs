//! The state of tidegate in PostgreSQL, shared by several agents with a lease.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
