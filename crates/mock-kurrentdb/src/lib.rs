//! A simulated KurrentDB cluster that gossips, elects leaders, replicates and fails, in simulated time.
//! `tidegate-testkit` re-exports it as `kurrentdb`.
//!
//! A test moves the time with [`advance`](Cluster::advance) and sends [requests](Cluster::ask) to the nodes: `/gossip`,
//! `/metrics`, `/info`, `/info/options`, `/license`, `/projections/any`, `/connectors` and `/health/live`, in the
//! formats and with the permissions of the versions 23.10, 24.10, 25.0 and 26.1. Simulated time takes no real time, and
//! the same seed gives the same results.
//!
//! ```
//! use std::time::Duration;
//!
//! use tidegate_mock_kurrentdb::{Cluster, State};
//!
//! let cluster = Cluster::builder().build(); // three nodes; node 1 leads
//! cluster.kill(1);
//! assert!(cluster.get(1, "/gossip").is_refused());
//!
//! cluster.advance(Duration::from_secs(10)); // long enough for elections
//! let leader = cluster.leaders()[0];
//! assert_ne!(leader, 1);
//! let gossip = cluster.get(leader, "/gossip").within(Duration::from_secs(5)).unwrap();
//! let gossip = std::str::from_utf8(gossip.body()).unwrap();
//! assert!(gossip.contains("\"isAlive\": false"), "node 1 is dead");
//!
//! cluster.start(1);
//! cluster.advance(Duration::from_secs(20));
//! assert_eq!(cluster.state(1), Some(State::Follower));
//! ```
//!
//! # Faults
//! | | |
//! |---|---|
//! | processes | [`kill`](Cluster::kill), [`start`](Cluster::start), [`stop`](Cluster::stop), [`restart`](Cluster::restart), [`relocate`](Cluster::relocate), [`upgrade`](Cluster::upgrade), [`elect`](Cluster::elect), [`scavenge`](Cluster::scavenge) |
//! | network | [`partition`](Cluster::partition), [`heal`](Cluster::heal), [`interrupt`](Cluster::interrupt), [`close_http_port`](Cluster::close_http_port), [`divert`](Cluster::divert), [`advertise`](Cluster::advertise) |
//! | responses | [`slow`](Cluster::slow), [`hang`](Cluster::hang), [`block`](Cluster::block), [`unavailable`](Cluster::unavailable), [`forbid`](Cluster::forbid), [`recover`](Cluster::recover) |
//! | clocks, logs | [`skew`](Cluster::skew), [`stall`](Cluster::stall), [`hang_disk`](Cluster::hang_disk), [`fall_behind`](Cluster::fall_behind), [`set_write_rate`](Cluster::set_write_rate), [`diverge`](Cluster::diverge), [`log`](Cluster::log) |
//! | projections, subscriptions | [`fault_projection`](Cluster::fault_projection), [`stall_projection`](Cluster::stall_projection), [`set_projection_state`](Cluster::set_projection_state), [`park_messages`](Cluster::park_messages), [`stall_subscription`](Cluster::stall_subscription), [`recover_consumers`](Cluster::recover_consumers) |
//! | plugins | [`fail_connector`](Cluster::fail_connector), [`refuse_upload`](Cluster::refuse_upload), [`fail_secondary_index`](Cluster::fail_secondary_index), [`end_auto_scavenge`](Cluster::end_auto_scavenge) |
//! | expiry dates | `Cluster::set_certificate_expiry`, [`set_license_expiry`](Cluster::set_license_expiry) |
//! | machines | [`set_load`](Cluster::set_load), [`set_tasks`](Cluster::set_tasks), [`set_cpu`](Cluster::set_cpu), [`set_gc_pause`](Cluster::set_gc_pause), [`set_queue_delay`](Cluster::set_queue_delay), [`set_memory`](Cluster::set_memory), [`set_disk`](Cluster::set_disk), [`set_mount`](Cluster::set_mount) |
//!
//! The signals of the plugins follow the server's source. No recording has them.
//!
//! # Sockets
//! With [`Cluster::serve`], each node listens on 127.0.0.1 while its process runs. The test still moves the time:
//!
//! ```
//! # use std::time::Duration;
//! # use tidegate_mock_kurrentdb::Cluster;
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let cluster = Cluster::builder().insecure().build();
//! let nodes = cluster.serve().await.unwrap();
//! // … a client polls `nodes.urls()`, and between its requests:
//! cluster.advance(Duration::from_secs(30));
//! # assert!(nodes.urls()[0].starts_with("http://127.0.0.1:"));
//! # });
//! ```
//!
//! With the feature `tls`, `Cluster::serve_tls` does the same over HTTPS with its own certificates.
//!
//! # Simulation
//! Time moves in steps of 100 ms. The durations are those of real clusters, or the documented defaults of the server.
//!
//! - **Gossip**: each node exchanges its view with a random other node every 2 s, and every 100 ms for the first twenty
//!   times after a start. A node decides its own entry; for others the entry with the higher epoch wins, then the
//!   longer log, then the later time.
//! - **Dead nodes**: a node that does not respond is marked as dead. The leader is marked only when the connection to
//!   it is lost: immediately if its process ended, after 3 s if the network or the process hangs. Dead members keep
//!   their last state, even `Leader`. After 1,800 s they are removed.
//! - **Elections**: followers without a leader are `PreReplica` and elect one within 0.5 to 1.5 s. The winner is
//!   `PreLeader` for 0.4 s, and sees the others as `Unknown` until they report their state. A leader without a quorum
//!   resigns after 3 s. When a follower returns that was cut off, the same leader is elected five to eight times more.
//! - **Restarts**: a node is unavailable for 4 to 11 s.
//! - **Lost events**: a node with committed events that its leader lacks ends when it joins. Its next start deletes them.
//! - **A node with the size 1** takes over if the others find it, and they stay `PreReplica`. From 26.1 on, they elect their
//!   own leader when one of them restarts.
#![cfg_attr(docsrs, feature(doc_cfg))]

mod archive;
mod backup;
mod builder;
mod cluster;
mod connectors;
mod consumers;
mod elections;
mod entry;
mod exposition;
mod faults;
mod figures;
mod firewall;
mod gossip;
mod grpc;
mod host;
mod json;
mod license;
mod log;
mod membership;
mod node;
mod projections;
mod recorded;
mod response;
mod roles;
mod secondary_index;
mod serve;
mod state;
pub mod streams;
mod table;
#[cfg(feature = "tls")]
mod tls;
mod version;
#[doc(hidden)]
pub mod wire;
#[doc(hidden)]
pub mod workload;
mod world;

pub use backup::Backup;
pub use builder::ClusterBuilder;
pub use cluster::Cluster;
pub use firewall::Firewall;
pub use recorded::Recorded;
pub use response::{Reply, basic, get};
pub use serve::Nodes;
pub use state::State;
pub use version::Version;
