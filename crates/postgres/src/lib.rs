//! The state of tidegate in PostgreSQL, shared by several agents with a lease.
//!
//! A [`Shard`] is the state of one router. The agent that holds its lease gets a [`PostgresState`], which is a
//! [`StateStore`](tidegate_store::StateStore). After a takeover, the saves of the previous holder fail with
//! [`Fenced`](tidegate_store::StoreErrorKind::Fenced).
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use tidegate_postgres::{AgentInfo, Database};
//! use tidegate_store::{Change, Space, StateStore, StoreError};
//!
//! # async fn run() -> Result<(), StoreError> {
//! let database = Database::new("postgres://tidegate:secret@db1,db2/tidegate?sslrootcert=/etc/tidegate/ca.pem")?;
//! let shard = database.shard("default");
//! let agent = AgentInfo::new("agent1", "https://agent1:2115", "1.0.0");
//!
//! let state = loop {
//!     if shard.poll(&agent).await?.is_free()
//!         && let Some(state) = shard.acquire(&agent).await?
//!     {
//!         break state;
//!     }
//!     tokio::time::sleep(Duration::from_secs(1)).await;
//! };
//!
//! state.save(&[Change::put(Space::Catalog, "example", "value")]).await?;
//! state.renew().await?; // every 2 s; no background task does this
//! state.release().await?;
//! # Ok(())
//! # }
//! ```
//!
//! The crate needs PostgreSQL 13 or later and a Tokio runtime. It creates its tables at the first connection, and
//! reconnects when needed. It keeps no session state, so it works through `PgBouncer` in transaction mode. Every call has
//! a time limit and is safe to cancel. Errors never contain the password.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod connection;
mod database;
mod error;
mod parameters;
mod passfile;
mod reader;
mod records;
mod schema;
mod settings;
mod shard;
mod state;
mod status;
mod tls;
mod transfer;
mod url;

pub use database::Database;
pub use reader::ValueReader;
pub use records::ShardReader;
pub use shard::Shard;
pub use state::PostgresState;
pub use status::{AgentInfo, AgentStatus, Holder, Phase, ShardStatus};
pub use transfer::{Transfer, check_not_moved};
