//! Events, metrics and gossip: the data that sources produce, detectors read and sinks deliver.
//!
//! A source produces [`Signal`]s. Most of them are [`Event`]s, which also go to the sinks:
//!
//! - [`IssueEvent`]: an issue opened, changed or closed.
//! - [`Notification`]: a single occurrence, such as a finished backup. The ones from a control plane are
//!   [`ControlPlaneEvent`]s.
//! - [`LogRecord`]: a log line.
//! - [`Sample`]: a measured value of a metric.
//!
//! The other signals are for detectors only, such as the [gossip](ClusterViews) of a cluster or a failed measurement.
//!
//! ```
//! use tidegate_event::{Event, IssueKey, Resource, Sample};
//! use chrono::{TimeZone, Utc};
//!
//! let node = Resource::new().with_cluster("orders").with_node("10.0.0.2:2113");
//! let at = Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap();
//! let sample = Sample::new("system.load.1m", node.clone(), 9.2, "1", at)?;
//! let json = serde_json::to_string(&Event::Metric(sample))?;
//! assert!(json.starts_with(r#"{"type":"metric","name":"system.load.1m""#));
//!
//! let key = IssueKey::new("core-load", node);
//! assert_eq!(key.id(), "core-load_c.orders_n.10.0.0.2_3A2113");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # The JSON form
//! Each event is one JSON object with a `"type"`: `issue`, `notification`, `log` or `metric`. Times are RFC 3339 in UTC
//! with milliseconds. Readers ignore unknown fields and reject an unknown `type`. An event that is written and read
//! again is equal to the original.
//!
//! # Limits
//! Constructors truncate times to milliseconds and to the years 0 to 9999, the range of RFC 3339. [`IssueKey::id`] has
//! at most 255 bytes, so it fits PagerDuty's `dedup_key` (255) and Opsgenie's alias (512 characters).
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod acknowledgement;
mod addressee;
mod alias;
mod at_destination;
mod circumstances;
mod cluster;
mod control_plane;
mod cursor;
mod encoded_labels;
mod error;
mod escalation;
mod event;
mod event_json;
mod facts;
mod fields;
mod group;
mod guide;
mod handover;
mod hash;
mod host_path;
mod id;
mod issue;
mod issue_json;
mod issue_nodes;
mod key;
mod kind;
mod label_details;
mod labels;
mod legacy;
mod level_names;
mod link;
mod log;
mod loss;
mod machine;
mod markers;
mod nearest;
mod node_name;
mod notification;
mod onset;
mod origin;
mod payload;
mod plain;
mod problem;
mod remarks;
mod resource;
mod resource_labels;
mod responses;
mod sample;
mod severity;
mod short_title;
mod signal;
mod stability;
mod stated;
mod steady;
mod supply;
mod trace;
mod trouble;
mod views;
mod wording;

#[doc(hidden)]
pub mod address;
pub mod figure;
#[doc(hidden)]
pub mod fleet;
#[doc(hidden)]
pub mod internal;
pub mod text;
pub mod time;

pub use acknowledgement::Acknowledgement;
pub use cluster::{
    ClusterChange, ClusterSetup, ClusterSize, ClusterState, Commits, EventLoss, NodeState, Presence, SizeSource,
};
pub use control_plane::ControlPlaneEvent;
pub use cursor::Cursor;
pub use encoded_labels::EncodedLabels;
pub use error::{EventError, EventErrorKind};
pub use escalation::Escalation;
pub use event::{Event, EventKind};
pub use facts::Facts;
pub use fields::Fields;
pub use group::{GroupContent, GroupedAlert, Notice};
pub use guide::Guide;
pub use id::EpisodeId;
pub use issue::{IssueEvent, IssueState, Reading};
pub use key::IssueKey;
pub use labels::Labels;
pub use link::Link;
pub use log::{LogFlag, LogLevel, LogRecord};
pub use notification::Notification;
pub use onset::Onset;
pub use origin::Origin;
pub use problem::{ProblemTimes, WorstState};
pub use resource::{Name, Resource};
pub use sample::{Sample, SampleKind};
pub use severity::Severity;
pub use signal::Signal;
pub use stability::Stability;
pub use trace::{Resolution, Trace};
pub use views::{ClusterViews, Detail, Member, MemberRole, NodeView, View, ViewError, ViewErrorKind};
