//! Selects, schedules and records the deliveries of integrations, without a runtime.
//!
//! An [`Integration`] is a sink with a [`Subscription`] and a [`Policy`]. [`Records`] reads its history and dead letters.
//!
//! This crate is internal. Programs use its types through `tidegate-router`, which also runs its state machines. It is separate
//! so that these cannot use a runtime, and because one crate would take twice as long to compile after an edit.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod error;
mod handover;
mod history;
mod inhibition;
mod integration;
mod issue_log;
mod lane;
mod metrics;
mod mute;
mod pipeline;
mod policy;
mod reach;
mod replay;
mod route;
mod route_settings;
#[doc(hidden)]
pub mod routing;
mod saved;
mod series_count;
mod sink_issue;
mod subscription;

pub use error::{RouterError, RouterErrorKind};
pub use history::{About, Attempt, StoryEntry, StoryKind, TimelineEntry, TimelineKind};
pub use inhibition::{InhibitRule, Inhibitions};
pub use integration::Integration;
pub use lane::{DeadLetter, Health};
pub use metrics::MetricSelection;
pub use mute::{Mute, MuteDates, MuteMatcher, MuteSchedule, MuteWindow, NewMute, Silence};
pub use policy::Policy;
pub use replay::ReplayPlan;
pub use route::Route;
pub use route_settings::{RouteSettings, Timing};
pub use saved::reader::{DeadLetters, History, KeptLetter, Records};
#[doc(hidden)]
pub use series_count::SeriesCount;
pub use subscription::Subscription;
#[doc(hidden)]
pub use tidegate_matcher::Allowance;
pub use tidegate_matcher::{IssueFilter, Matcher, MatcherError, Matchers, Operator, Selector};

// The parts that only the router and the agent need.
#[doc(hidden)]
pub use self::{
    error::store_error,
    handover::{Deliveries, Fate, FormerAlert},
    history::{
        ClusterLog, Course, Evidence, NodeRecord, Recap, Retention, ReviewLog, StoryLog, Totals, Update, Worst,
        record_downtime,
    },
    integration::validate_name,
    issue_log::{former_alert_closed, issue_changed, mute_ended, mute_started},
    lane::{
        Action, AlertLane, BatchLane, CallResult, ClosingLane, Gate, LaneTimers, Next, Ticket, Unsaved, later,
        log_position, size, sooner,
    },
    mute::LONGEST_AUTHOR,
    pipeline::{
        Effects, Hold, HoldReason, Holds, OpenDeliveries, OpenDelivery, Pipeline, Recipient, RecipientState,
        SavedGroups, Selection, StepTime, TenantPipeline, is_group, listed_streams, with_listed,
    },
    reach::{Reach, ReachState, Recipients, Stage, Standing},
    replay::{Replay, Replayed},
    route::{alert_key, integration_of_group},
    saved::events::{Events, SavedEvents, SourcePosition, forget_issue, save_issue, save_issue_with},
    saved::lanes::{INTEGRATION_SPACES, SavedLanes, deletions},
    saved::logs::{READ_BYTES, end_of},
    saved::migrate::migrate,
    saved::notifications::{Notifications, load_notification, needs_recipient},
    saved::record::Record,
    saved::removed::RemovedIntegrations,
    sink_issue::{DROPPED_EVENTS, dropped_events, failed_integration, listener_issue},
};

/// The kind of the issue that lists the alerts of a [group](Route::with_group_by).
pub const ALERT_GROUP: &str = tidegate_event::Origin::GROUP_KIND;
/// The kind of the issue for new alerts that are refused because too many are open.
pub const ALERTS_REFUSED: &str = "alerts-refused";
/// The kind of the issue for a detector that has panicked.
pub const DETECTOR_FAILING: &str = "detector-failing";
/// The kind of the issue that lists other issues, if many open at once.
pub const ISSUE_DIGEST: &str = tidegate_event::internal::Kind::DIGEST;
/// The kind of the issue for an integration whose [listener](tidegate_sink::Listener) has no connection.
pub const LISTENER_UNAVAILABLE: &str = "listener-unavailable";
/// The kind of the issue for an integration that is unavailable, or drops logs or metrics.
pub const SINK_UNAVAILABLE: &str = "sink-unavailable";
/// The kind of the issue for an unavailable source.
pub const SOURCE_UNAVAILABLE: &str = "source-unavailable";
/// The kind of the issue for a store that fails or does not respond.
pub const STORE_FAILING: &str = "store-failing";
/// The kind of issue for a shard without an active agent. The program has to raise it.
pub const MONITORING_DOWN: &str = "monitoring-down";
/// The kind of issue for a shard without a standby. The program has to raise it.
pub const STANDBY_MISSING: &str = "standby-missing";
