//! A simulated KurrentDB cluster as a tidegate source: its issues open and close within a minute. Use it to try out a
//! configuration, or to see tidegate at work.
//!
//! [`Cluster`] plays a scenario with three nodes: a disk fills up, memory and load rise and fall, the network is
//! interrupted. The nodes of `tidegate-mock-kurrentdb` gossip, elect leaders and replicate, and respond over HTTP on
//! 127.0.0.1. Everything else is real: the KurrentDB source, the detectors, the router and the integrations.
//!
//! ```
//! use tidegate_event::EventKind;
//! use tidegate_router::{Integration, Router, Subscription};
//! # use tidegate_testkit::model::MessageService;
//! use tidegate_simulated::Cluster;
//!
//! let cluster = Cluster::builder().build()?;
//! let subscription = Subscription::new([EventKind::Issue, EventKind::Notification]);
//! # let chat = MessageService::new("chat");
//! let router = Router::builder()
//!     .with_source_watching(cluster.clone(), cluster.resources())
//!     .with_detectors(cluster.accelerate_all(tidegate_detect::standard()))
//!     .with_integration(Integration::new("chat", chat, subscription))
//!     .build()?;
//!
//! // While the router runs, show the progress or send requests to the nodes.
//! let progress = cluster.progress();
//! assert!(progress.now().is_none(), "the router has not opened the source yet");
//! for scene in cluster.scenes() {
//!     println!("{:4} s  {}", scene.at.as_secs(), scene.title);
//! }
//! println!("curl http://{}/gossip", cluster.addresses()[0]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Simulated time
//! The 15 minutes of the scenario take 37.5 s: by default simulated time is 24 times as fast as real time. The nodes,
//! the source and the detectors ([`Accelerated`]) use simulated time, so "for 5 minutes" takes 12.5 s. The integrations use
//! real time: rate limits, `Retry-After` and update intervals of real services stay valid.
//!
//! Simulated time begins in the past and ends before the present, so the texts of alerts have no times in the future.
//!
//! If the program is suspended, the scenario is suspended too.
//!
//! # Scenarios
//! The default one is the [overview](Scenario::overview). Each [other](Scenario::all) opens and closes a single kind of
//! issue, such as `gc-pause`. `node-fatal` and `scavenge-failed` need their detectors, which are not among the standard
//! ones. `issue-digest` opens twelve issues, for an integration with a limit of ten new ones a minute.
//!
//! The overview with the standard detectors and the default speed, give or take half a simulated minute:
//!
//! | simulated | real | |
//! |---|---|---|
//! | 1:45 | 4.4 s | `core-load` of node 1 opens: over 2.0 per core |
//! | 5:00 | 12.5 s | `disk-usage` of node 2 at `/var/lib/kurrentdb` opens: over 80 % for 2 minutes |
//! | 5:45 | 14.4 s | `memory-usage` of node 3 opens: over 90 % |
//! | 7:10 | 17.9 s | `disk-usage` becomes critical: over 90 % |
//! | 8:20 | 20.8 s | a notification: *Cluster volumes failed to provision* |
//! | 9:05 | 22.7 s | `core-load` closes: below 2.0 for 5 minutes |
//! | 10:10 | 25.4 s | `disk-usage` closes: old backups were removed |
//! | 11:50 | 29.6 s | `cluster-consensus` opens: node 3 is isolated, which a second round confirms |
//! | 13:15 | 33.1 s | `cluster-consensus` closes; node 3 is catching up |
//! | 13:45 | 34.4 s | `memory-usage` closes: below 90 % for 5 minutes |
//! | 15:00 | 37.5 s | the stream ends |
//!
//! Detectors with other settings may open other issues. An issue that needs more than 5 minutes to close may stay open,
//! because there are no signals after the end.
//!
//! # Recordings
//! A [`Recorder`] writes the gossip, metrics, projections and subscriptions of a real cluster to a file, and a [`Cluster`]
//! replays this [`Recording`] instead of a scenario. A false or missing alert can so be examined, and become a test:
//!
//! ```
//! use tidegate_simulated::{Cluster, Recording};
//!
//! let gossip = r#"{"at":0,"node":"10.0.0.1:2113","error":"connection refused"}"#;
//! let cluster = Cluster::builder().with_recording(Recording::parse(gossip)?).build()?;
//! assert_eq!(cluster.resources()[1].node.as_deref(), Some("10.0.0.1:2113"));
//! # Ok::<(), tidegate_simulated::SimulatedError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod accelerated;
mod builder;
mod cluster;
mod error;
mod names;
mod nodes;
mod progress;
mod recording;
mod scenario;
mod story;
mod time;

pub use accelerated::Accelerated;
pub use builder::ClusterBuilder;
pub use cluster::Cluster;
pub use error::{SimulatedError, SimulatedErrorKind};
pub use progress::{Moment, Progress, Scene};
pub use recording::{Recorder, Recording};
pub use scenario::Scenario;
