//! A tidegate source for a KurrentDB cluster: polls the gossip and the metrics of its nodes.
//!
//! ```
//! # use tidegate_source::Source;
//! use tidegate_base::Secret;
//! use tidegate_source_kurrentdb::KurrentDb;
//!
//! let orders = KurrentDb::builder("orders")
//!     .with_nodes(["https://10.0.0.1:2113", "https://10.0.0.2:2113", "https://10.0.0.3:2113"])
//!     .with_credentials("tidegate", Secret::from_env("KURRENTDB_PASSWORD"))
//!     .with_expected_nodes(3)
//!     .with_physical_cores(4)
//!     .with_physical_memory(16 << 30)
//!     .build()?;
//! assert_eq!(orders.name(), "kurrentdb");
//!
//! // The configured resources, for `RouterBuilder::with_polled_source`.
//! assert_eq!(orders.resources()[1].to_string(), "node 10.0.0.1:2113 of cluster orders");
//! // Without `with_physical_cores`, this would list the missing number of cores.
//! assert!(orders.missing_figures().is_empty());
//! # Ok::<(), tidegate_source_kurrentdb::KurrentDbError>(())
//! ```
//!
//! # Gossip
//! In each round (every 30 s), the source requests the gossip of all nodes at the same time, with a time limit of 5 s.
//! It sends the resulting [state](tidegate_event::ClusterState) and [views](tidegate_event::Signal::Views). After a round that is
//! bad [by the detector's rules](tidegate_detect::ConsensusCheck), a round follows every 3 s until two in a row are good.
//! The detector reports a fault that lasts for [`confirm`](KurrentDbBuilder::with_confirm) (15 s), the time in which a
//! node restarts. A request for metrics that fails, or takes more than 3 s, starts a round at once. A write that is not
//! committed yet causes one more round, at most once a minute.
//!
//! - **Equal views** have the same members with the same process, state, liveness, type, epoch, priority, address and
//!   version. The comparison ignores times and positions, the order of members, the case of IDs and hosts, fields that
//!   a version of KurrentDB omits, and placeholders for seeds.
//! - **Names**: a member has the address under which it is polled, once it has responded. Until then it has the address
//!   that it advertises to clients. An address that leads to any node, such as a Kubernetes Service, names none.
//! - **Other clusters**: gossip contains no cluster ID. Responses belong to one cluster if they list a common process.
//!   The source recognises the monitored cluster by the processes, addresses and logs of its known voters.
//! - **Credentials** are sent only after a 401, since a node that is starting responds with 503 to any request
//!   with credentials. A `Retry-After` of up to 6 s is honoured once until the node responds.
//! - **Size**: the number of voters is [configured](KurrentDbBuilder::with_expected_nodes), or else the server's
//!   `ClusterSize`, the largest one seen in three consecutive healthy rounds, or an estimate.
//! - **Members** stay until they are replaced or [removed](KurrentDbBuilder::with_removed). The cursor keeps them.
//! - **Certificates**: in each regular round, a new TLS connection to each node reads the expiry date of its certificate, even
//!   if it has expired. The sample `kurrentdb.certificate.not_after` has the date in seconds since 1970. If an intermediate
//!   or root certificate expires first, the sample has its date, and its name in the label `authority`.
//!
//! # Metrics
//! The source requests the metrics of each node every 15 s, with a time limit of 10 s. The first requests follow the
//! first round of gossip, the others are spread over the interval. A slow node delays no other. [`metrics`] describes
//! the resulting samples. A failed request is a [`Gap`](tidegate_event::Signal::Gap) of the node's part `metrics`. A
//! standard figure that the node does not report is a gap of its part `cpu`, `load`, `memory` or `filesystems`, once.
//!
//! More requests complete the samples:
//! - `/projections/any` of the leader: `kurrentdb.projection_fault` has the label `projection`, and for detectors `reason`.
//!   It comes before the status of the projections, which is corrected for deleted and faulted ones.
//! - `/subscriptions` of the leader, while messages are parked or wait: it shows deleted and faulted subscriptions.
//! - `/info` of each node, if the leader has projections turned off: that is a fault if another node has them on.
//! - `/license`, every hour: `kurrentdb.license.not_after` is the expiry date in seconds since 1970, to a quarter of an
//!   hour. It is missing if the node has no license, or one without a date.
//!
//! # Consumers
//! With the feature `consumers` (`source-kurrentdb-checkpoints` in `tidegate`),
//! `with_consumer` of the builder adds a catch-up subscription. The source reads its checkpoint and
//! the next event over gRPC, and sends the sample `kurrentdb.consumer_lag_seconds`.
//!
//! # Limits
//! The source only reads, follows no redirects and uses no proxy. Gossip can have 1 MiB, metrics 16 MiB,
//! and a cluster 32 nodes. Each new connection reads the certificate files again. Clusters with the same certificates
//! should share [`Connections`].
//!
//! The source requires a tokio runtime with timers and I/O.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod address;
mod builder;
mod client;
mod connectors;
mod consumers;
mod cursor;
mod derived;
mod error;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod gossip;
mod gossip_polling;
#[cfg(feature = "consumers")]
mod grpc;
#[cfg(feature = "consumers")]
mod lag;
mod latest;
mod license;
mod list;
pub mod metrics;
mod metrics_polling;
mod node;
mod node_client;
mod platform;
mod poller;
mod probe;
mod projections;
mod replica_memory;
mod saved_hash;
mod source;
mod stop_check;
mod subscriptions;
mod supplies;
mod texts;
mod version;
mod watchdog;

pub use builder::{KurrentDbBuilder, exposes_credentials};
pub use client::Connections;
pub use error::{KurrentDbError, KurrentDbErrorKind};
pub use gossip::{GossipError, GossipErrorKind, GossipResponse, PathResponse};
#[cfg(feature = "consumers")]
pub use lag::{Checkpoint, CheckpointStore, Consumer};
pub use platform::Platform;
pub use source::KurrentDb;
pub use stop_check::StopCheck;
