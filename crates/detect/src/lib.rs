//! Detectors find problems in measurements; the ledger turns their findings into issues.
//!
//! A [`Detector`] processes the [`Signal`](tidegate_event::Signal)s of the sources and reports for each issue whether
//! the problem exists, does not exist, or is unknown ([`Condition`]). The [`Ledger`] opens, updates and closes the
//! issues, and emits [`IssueEvent`](tidegate_event::IssueEvent)s. Both have no clock and do no input or output, so
//! tests can script any schedule.
//!
//! [`standard`] returns the standard detectors:
//! - [`Threshold`]s, such as [core load](Threshold::core_load), [disk usage](Threshold::disk_usage) and [memory
//!   usage](Threshold::memory_usage), with separate limits for opening and closing. [`Ratios`] exports these three values
//!   as metrics.
//! - [`ClusterConsensus`], [`ReplicationLag`], [`DiskFullSoon`], [`Stalled`], [`UnstableLeadership`], [`ClientLeak`],
//!   [`LogTruncation`], [`StorageErrors`] and [`PluginFailure`].
//!
//! Two more read the logs of KurrentDB: [`ScavengeFailed`] and [`NodeFatal`].
//!
//! ```
//! use chrono::{TimeDelta, TimeZone, Utc};
//! use tidegate_base::Random;
//! use tidegate_detect::{Detector, Ledger, Threshold};
//! use tidegate_event::{IssueState, Resource, Sample, Signal};
//!
//! let mut detector = Threshold::memory_usage().with_close(tidegate_detect::Rule::at_once(0.90)).build()?;
//! let mut ledger = Ledger::new(Random::seeded(7));
//! let node = Resource::new().with_node("10.0.0.2:2113");
//! let start = Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap();
//!
//! let mut events = Vec::new();
//! for (seconds, used) in [(0, 12e9), (10, 15e9), (20, 11e9)] {
//!     let at = start + TimeDelta::seconds(seconds);
//!     let mut findings = Vec::new();
//!     for (name, value) in [("system.memory.total", 16e9), ("system.memory.used", used)] {
//!         let sample = Sample::new(name, node.clone(), value, "By", at)?;
//!         detector.observe(&Signal::from(sample), &mut findings);
//!     }
//!     events.extend(findings.into_iter().filter_map(|finding| ledger.apply(finding)));
//! }
//! let (opened, closed) = (&events[0], &events[1]);
//! assert_eq!(opened.cause, "14.0 GiB of 14.9 GiB used (93.8 %, limit 90 %).");
//! assert_eq!((closed.state, closed.episode), (IssueState::Closed, opened.episode));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Missing data
//! An issue never closes because of missing data. After a while without measurements its state is
//! [unknown](Condition::Unknown), and the issue is marked as stale. The issue of a deleted subject, such as a
//! projection or a volume, closes when its source lists the subjects without it.
//!
//! # Your own detector
//! To compare a metric with a limit, use [`Threshold::builder`] with a [`Measure`], and a [`Wording`] for custom alert
//! texts. For anything else, implement [`Detector`].
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod clock;
mod common;
mod consensus;
mod coverage;
mod deprecated;
mod detector;
mod disk_full;
mod error;
mod figure;
mod inputs;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod kinds;
mod leadership;
mod leak;
mod ledger;
mod list;
mod log;
mod not_measured;
mod pair;
mod ratio;
mod remedy;
mod replication;
mod resources;
mod scope;
mod sequence;
mod stalled;
mod standard;
mod status;
#[cfg(test)]
mod test_util;
mod threshold;
mod tracker;
mod uncovered;

pub use consensus::{ClusterConsensus, ClusterConsensusBuilder, ConsensusCheck};
pub use coverage::{Coverage, CoverageLine, CoverageState};
#[doc(hidden)]
#[expect(deprecated, reason = "former names stay available")]
pub use deprecated::{Judgement, Symptom};
pub use detector::{Condition, Detector, Finding, IssueDetails};
pub use disk_full::{DiskFullSoon, DiskFullSoonBuilder};
pub use error::{DetectError, DetectErrorKind};
pub use inputs::Inputs;
pub use leadership::{UnstableLeadership, UnstableLeadershipBuilder};
pub use leak::{ClientLeak, ClientLeakBuilder};
pub use ledger::Ledger;
pub use log::{
    LogTruncation, LogTruncationBuilder, NodeFatal, NodeFatalBuilder, PluginFailure, ScavengeFailed, StorageErrors,
    StorageErrorsBuilder,
};
#[doc(hidden)]
pub use ratio::Ratios;
pub use replication::{ReplicationLag, ReplicationLagBuilder};
pub use stalled::{Stalled, StalledBuilder};
pub use standard::standard;
pub use status::{BlindSpot, PendingIssue, RuleStatus, SeriesState, SeriesStatus};
pub use threshold::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording};
