//! Runs sources, detectors and sinks: turns signals into events, stores them, and delivers them to each integration.
//!
//! A [`Router`] is built from sources, detectors and [`Integration`]s: a sink with a [`Subscription`], which selects
//! its events, and a [`Policy`]. While it runs, its [`Handle`] publishes signals, changes sources and integrations, retires
//! resources and returns the current state.
//!
//! ```
//! use async_trait::async_trait;
//! use chrono::{TimeZone, Utc};
//! use tidegate_event::{EventKind, Notification};
//! use tidegate_router::{Integration, Router, Subscription};
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
//!
//! struct Printer(Profile);
//!
//! #[async_trait]
//! impl Sink for Printer {
//!     fn profile(&self) -> &Profile {
//!         &self.0
//!     }
//!
//!     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//!         Ok(batch.iter().map(|delivery| {
//!             println!("{:?}", delivery.event);
//!             Outcome::Accepted(None)
//!         }).collect())
//!     }
//!
//!     async fn probe(&self) -> Result<Probe, SinkError> {
//!         Ok(Probe::new())
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let subscription = Subscription::new([EventKind::Issue, EventKind::Notification]);
//! let router = Router::builder()
//!     .with_integration(Integration::new("printer", Printer(Profile::new("stdout")), subscription))
//!     .build()?;
//! let handle = router.handle();
//! let running = tokio::spawn(router.run());
//!
//! # let at = Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap();
//! handle.publish([Notification::new("n-1", "maintenance", "Node 2 will be replaced at noon.", at)]).await?;
//! handle.stop();
//! running.await??.into_result()?;
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//! - An issue opens once, is updated, and closes once in each integration. An integration that may have received an
//!   opening also receives the closing.
//! - [`Handle::publish`] and sources get an acknowledgement once the events are stored. With stores on disk, they
//!   survive a crash; by default, everything is in memory.
//! - A slow or failing sink does not delay the other integrations. One that blocks its thread does, and the log names it.
//! - A panic of a sink, source or detector affects only that part, and is reported with its message.
//! - The memory for waiting events is limited by the [`Policy`].
//!
//! The comment in this crate's `src/engine/start.rs` explains what happens when the process dies at any point.
//!
//! # Other parts
//! The router logs with the crate `tracing`. Install a subscriber to see its warnings. Each call of a sink runs in the
//! span `sink`, at the `info` level, with the integration's name in the field `integration`.
//!
//! [`Records`] reads and retries dead letters, shows the delivery history, and requests replays.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod alert;
mod builder;
mod calls;
mod demand;
mod engine;
mod former_pagers;
mod guard;
mod handle;
mod intake_queue;
mod lease;
mod listener_task;
mod overrides;
mod readings;
mod refused_posts;
mod response_times;
mod router;
mod sink_calls;
mod source_task;
#[cfg(feature = "disk")]
mod state_dir;
mod status;
mod stores;
mod test_messages;

pub use alert::{Alert, AlertSettings};
pub use builder::{OWN_KINDS, RouterBuilder};
pub use calls::Calls;
#[doc(hidden)]
pub use former_pagers::FormerPagers;
pub use handle::{Handle, LogLines};
pub use lease::Lease;
pub use overrides::Overrides;
pub use readings::{ClusterFigures, DailyPoint, DailyUptime, DailyUsage, NodeStatus, Readings, VolumeFigures};
#[doc(hidden)]
pub use refused_posts::{RefusalCause, RefusedPosts};
pub use response_times::ResponseTimes;
pub use router::Router;
#[doc(hidden)]
pub use sink_calls::{close_alert, is_in_sink_call};
#[cfg(feature = "disk")]
pub use state_dir::StateDir;
pub use status::{AlertStatus, IntegrationStatus, Leftover, Snapshot, SourceStatus};
pub use test_messages::{TestError, send_test, send_test_until};
#[doc(hidden)]
pub use tidegate_delivery::Allowance;
#[doc(inline)]
pub use tidegate_delivery::{
    ALERT_GROUP, ALERTS_REFUSED, About, Attempt, DETECTOR_FAILING, DeadLetter, DeadLetters, Health, History,
    ISSUE_DIGEST, InhibitRule, Inhibitions, Integration, IssueFilter, KeptLetter, LISTENER_UNAVAILABLE,
    MONITORING_DOWN, Matcher, MatcherError, Matchers, MetricSelection, Mute, MuteDates, MuteMatcher, MuteSchedule,
    MuteWindow, NewMute, Operator, Policy, Records, ReplayPlan, Route, RouteSettings, RouterError, RouterErrorKind,
    SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STANDBY_MISSING, STORE_FAILING, Selector, Silence, StoryEntry, StoryKind,
    Subscription, TimelineEntry, TimelineKind, Timing,
};
#[doc(hidden)]
pub use tidegate_delivery::{
    Course, Evidence, Hold, HoldReason, Holds, LONGEST_AUTHOR, NodeRecord, OpenDeliveries, OpenDelivery, Reach,
    ReachState, Recap, Recipients, Selection, SeriesCount, Stage, Standing, Totals, Worst, failed_integration,
    is_group, routing,
};
pub use tidegate_detect::kinds::ConsumerStatus;
pub use tidegate_detect::{
    BlindSpot, Coverage, CoverageLine, CoverageState, PendingIssue, RuleStatus, SeriesState, SeriesStatus,
};

/// How long a secret may be missing after the start without an issue. A sidecar may still be writing it.
#[doc(hidden)]
pub const SECRET_DELAY: std::time::Duration = std::time::Duration::from_secs(20);
