//! The [`Detector`] trait, which finds problems in tidegate's signals, and the standard detectors.
//!
//! A detector reads metrics, logs and notifications, and reports for each issue whether the problem exists, does not
//! exist, or is unknown. The router opens, updates and closes the issues. A detector has no clock and does no I/O, so its
//! tests never wait.
//!
//! # Write a detector
//! Implement [`Detector`], whose page has the rules, and pass it to `RouterBuilder::with_detector`. The example imports
//! from the crate `tidegate`, which has this library as `tidegate::detect`.
//!
//! ```
//! # mod tidegate { pub use {chrono, tidegate_detect as detect, tidegate_event::{Event, IssueKey, Notification, Severity, Signal}}; }
//! use tidegate::chrono::{DateTime, Utc};
//! use tidegate::detect::{Condition, Detector, Finding, IssueDetails};
//! use tidegate::{Event, IssueKey, Notification, Severity, Signal};
//!
//! /// Opens an issue when a backup fails, and closes it when one succeeds.
//! struct Backups;
//!
//! impl Detector for Backups {
//!     fn kind(&self) -> &str {
//!         "backups-fail"
//!     }
//!
//!     fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
//!         let Signal::Event(Event::Notification(backup)) = signal else { return };
//!         let condition = match &*backup.kind {
//!             "backup-failed" => Condition::Met(IssueDetails::new(Severity::Error, "Backups fail").with_cause(&backup.message)),
//!             "backup-succeeded" => Condition::cleared(&backup.message),
//!             _ => return,
//!         };
//!         findings.push(Finding::new(IssueKey::new(self.kind(), backup.resource.clone()), condition, backup.at));
//!     }
//!
//!     fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}
//! }
//!
//! // The test passes signals and compares findings.
//! let failed = Notification::new("backup-7", "backup-failed", "The disk is full.", DateTime::UNIX_EPOCH);
//! let mut findings = Vec::new();
//! Backups.observe(&failed.into(), &mut findings);
//! assert!(matches!(findings[0].condition, Condition::Met(_)));
//! ```
//!
//! For a metric with a limit, [`Threshold::builder`] is better: it handles durations, missing data and restarts.
//!
//! # Standard detectors
//! [`standard`] returns the standard detectors:
//! - [`Threshold`]s, such as [core load](Threshold::core_load), [disk usage](Threshold::disk_usage) and [memory
//!   usage](Threshold::memory_usage), with separate limits for opening and closing.
//! - [`ClusterConsensus`], [`ReplicationLag`], [`DiskFullSoon`], [`Stalled`], [`UnstableLeadership`], [`ClientLeak`],
//!   [`ConsumerLagging`], [`EventsLost`], [`SubscriptionSkipped`], [`LogTruncation`], [`StorageErrors`] and [`PluginFailure`].
//!
//! Two more read the logs of KurrentDB: [`ScavengeFailed`] and [`NodeFatal`].
//!
//! Without a router, a [`Ledger`] turns findings into [`IssueEvent`](tidegate_event::IssueEvent)s.
//!
//! # Missing data
//! An issue never closes because of missing data. After a while without measurements its state is
//! [unknown](Condition::Unknown), and the issue is marked as stale. The issue of a deleted subject, such as a
//! projection or a volume, closes when its source lists the subjects without it.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod by_cluster;
mod cadence;
mod clock;
mod common;
mod compose;
mod coverage;
mod detector;
mod disk_full;
mod error;
mod essentials;
mod figure;
mod inputs;
#[doc(hidden)]
pub mod internal;
mod invocation;
#[doc(hidden)]
pub mod kinds;
mod kurrentdb;
mod ledger;
mod list;
mod machine;
mod not_measured;
mod pair;
mod pod;
mod remedy;
mod resources;
mod scope;
mod sequence;
mod standard;
mod status;
#[cfg(test)]
mod test_util;
mod threshold;
mod tracker;
mod uncovered;
mod unstable;
mod variation;

pub use coverage::{Coverage, CoverageLine, CoverageState};
pub use detector::{Condition, Detector, Finding, IssueDetails};
pub use disk_full::{DiskFullSoon, DiskFullSoonBuilder};
pub use error::{DetectError, DetectErrorKind};
pub use inputs::Inputs;
pub use kurrentdb::cluster::{ClusterRound, ClusterRounds};
pub use kurrentdb::consensus::{ClusterConsensus, ClusterConsensusBuilder, ConsensusCheck};
pub use kurrentdb::events_lost::EventsLost;
pub use kurrentdb::lagging::{ConsumerLagging, ConsumerLaggingBuilder, Lag, LagReading};
pub use kurrentdb::leadership::{UnstableLeadership, UnstableLeadershipBuilder};
pub use kurrentdb::leak::{ClientLeak, ClientLeakBuilder};
pub use kurrentdb::log::{
    LogTruncation, LogTruncationBuilder, NodeFatal, NodeFatalBuilder, PluginFailure, ScavengeFailed, StorageErrors,
    StorageErrorsBuilder,
};
pub use kurrentdb::replication::{ReplicationLag, ReplicationLagBuilder};
pub use kurrentdb::skipped::SubscriptionSkipped;
pub use kurrentdb::stalled::{Stalled, StalledBuilder};
pub use ledger::Ledger;
#[doc(hidden)]
pub use machine::Ratios;
pub use standard::standard;
pub use status::{BlindSpot, PendingIssue, RuleStatus, SeriesState, SeriesStatus};
pub use threshold::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording};
pub use variation::Variation;
