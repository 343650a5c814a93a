//! tidegate monitors database clusters, detects problems, and sends alerts, logs and metrics to the tools your team
//! already uses. This crate contains all its libraries, for use in your own program.
//!
//! ```text
//! source ─▶ detectors ─▶ router ─▶ one queue for each integration ─▶ sink
//! ```
//! A [`Source`] provides metrics, logs and notifications. The [`Detector`]s find problems in them, and the [`Router`]
//! turns these into issues: opened once, updated, closed once. It delivers them to each [`Integration`] independently,
//! through a [`Sink`].
//!
//! This program sends an alert to Slack, and resolves it. It needs the features `sink-slack` and `store-disk`:
//!
#![cfg_attr(all(feature = "sink-slack", feature = "store-disk"), doc = "```no_run")]
#![cfg_attr(not(all(feature = "sink-slack", feature = "store-disk")), doc = "```ignore")]
//! use std::error::Error;
//!
//! use tidegate::base::Secret;
//! use tidegate::sinks::slack::SlackSink;
//! use tidegate::{EventKind, Integration, IssueDetails, IssueKey, Resource, Router, Severity, Subscription};
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), Box<dyn Error>> {
//!     let slack = SlackSink::builder().with_channel("C0123456789").with_token(Secret::from_env("SLACK_TOKEN")).build()?;
//!     let ops = Integration::new("ops-slack", slack, Subscription::new([EventKind::Issue]));
//!     let router = Router::builder().with_state_dir("alerts").await?.with_integration(ops).build()?;
//!     let alerts = router.handle();
//!     let running = tokio::spawn(router.run());
//!
//!     let payments = IssueKey::new("payments-fail", Resource::new().with_cluster("shop"));
//!     let details = IssueDetails::new(Severity::Error, "Payments fail").with_cause("The bank does not respond.");
//!     alerts.raise(payments.clone(), details).await?;
//!     alerts.clear(payments, "The bank responds again.").await?;
//!
//!     alerts.stop();
//!     running.await??.into_result()?; // fails if Slack has not received the alert
//!     Ok(())
//! }
//! ```
//!
//! # The items that you need
//! Most programs use only these. If there is another way to do the same job, the item's page says when that is better.
//!
//! | Job | Items |
//! |---|---|
//! | Run the router | [`Router`], [`RouterBuilder`], and the [`Handle`] that controls it |
//! | Route events to integrations | [`Integration`] with one of the [`sinks`], [`Subscription`], [`EventKind`], [`Secret`](base::Secret) |
//! | Monitor a cluster | [`RouterBuilder::with_polled_source`] with one of the [`sources`], and [`all_detectors`] |
//! | Report a problem that your program has found | [`Handle::raise`] with [`IssueKey`], [`Resource`], [`IssueDetails`] and [`Severity`] |
//! | Pass on data that your program already has | [`Handle::publish`] with [`Sample`], [`Notification`] or another [`Event`] |
//! | Feed the built-in detectors | [`Sample::load`], [`Sample::memory`], [`Sample::volume`] and [`View::new`](event::View::new) |
//! | Send one event without a router | [`sink::send`] |
//! | Send alerts to another service | [`Sink`]; start at [`sink`] |
//! | Read from another system | [`Source`]; start at [`source`] |
//! | Find another kind of problem, or wrap a detector | [`Detector`], which reads each [`Signal`]; start at [`detect`] |
//!
//! For tests, `tidegate-testkit` has `mock::MockSink`, `acceptance::SinkTests`, `server::Server`, `TokioClock` and the events in `sample`.
//!
//! `examples/monitor` in the repository monitors a cluster with four sinks, and `examples/README.md` lists the other examples.
//!
//! Each module is also a crate of its own, and some examples use that name: for `tidegate_sink::Profile`, write
//! `tidegate::sink::Profile`. The crates that the traits need are [re-exported](#reexports), such as `tidegate::chrono`.
//!
//! # Features
//! Sources, sinks and other options are features, all off by default.
//!
//! | feature | adds |
//! |---|---|
//! | `rules` | `rules`: your own rules on metrics and logs |
//! | `source-checks` | `sources::checks`: checks of websites, ports, certificates and scheduled jobs |
//! | `source-host` | `sources::host`: load, memory and disks of a Linux machine |
//! | `source-kurrentdb` | `sources::kurrentdb`: cluster state and metrics of KurrentDB |
//! | `source-kurrentdb-checkpoints` | the same, and the lag of catch-up subscriptions, also with your own `CheckpointStore` |
//! | `source-kurrentdb-consumers` | the same, with checkpoints in PostgreSQL, and `[[source.consumer]]` for `config` |
//! | `source-metrics` | `sources::metrics`: a recorder for the `metrics` crate |
//! | `source-prometheus` | `sources::prometheus`: endpoints with Prometheus or OpenMetrics text |
//! | `source-push` | `sources::push`: events from your own program |
//! | `source-tail` | `sources::tail`: log files |
//! | `source-tracing` | `sources::tracing`: a `tracing` layer for log records and issues |
//! | `sink-NAME`, such as `sink-slack` | a module of [`sinks`] |
//! | `all-sinks` | all sinks |
//! | `config` | `config`: builds a router from a TOML file, with the sources and sinks of the enabled features |
//! | `status` | `status`: the status page, and APIs for notifications and for Prometheus alerts |
//! | `store-disk` | `store::DiskLog` and `store::DiskState`: events and state survive restarts |
//! | `store-postgres` | `postgres`: the state in PostgreSQL, shared by several agents |
//! | `forward` | `forward`: sends the metrics and logs of a node to a central agent |
//! | `http`, `aws` | `http`, `aws`: clients for your own sinks |
//! | `regex` | regular expressions in label matchers; `config` and `status` include it |
//! | `simulated` | `simulated`: a simulated KurrentDB cluster with scripted faults |
//! | `template` | `template`: templates for the texts of alerts |
//! | `full` | all of them |
//!
//! # Limits
//! Without the feature `store-disk` and `RouterBuilder::with_state_dir`, events and state are in memory: after a restart,
//! open issues are reported as new. The router needs a tokio runtime; events, detectors and the traits do not.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

/// Feature `aws`.
#[cfg(feature = "aws")]
#[doc(inline)]
pub use tidegate_aws as aws;
#[doc(inline)]
pub use tidegate_base as base;
/// Feature `config`.
#[cfg(feature = "config")]
#[doc(inline)]
pub use tidegate_config as config;
#[doc(inline)]
pub use tidegate_detect as detect;
#[doc(inline)]
pub use tidegate_event as event;
/// Feature `forward`.
#[cfg(feature = "forward")]
#[doc(inline)]
pub use tidegate_forward as forward;
#[doc(inline)]
pub use tidegate_health as health;
/// Feature `http`.
#[cfg(feature = "http")]
#[doc(inline)]
pub use tidegate_http as http;
/// Feature `store-postgres`.
#[cfg(feature = "store-postgres")]
#[doc(inline)]
pub use tidegate_postgres as postgres;
#[doc(inline)]
pub use tidegate_router as router;
/// Feature `rules`.
#[cfg(feature = "rules")]
#[doc(inline)]
pub use tidegate_rules as rules;
/// Feature `simulated`.
#[cfg(feature = "simulated")]
#[doc(inline)]
pub use tidegate_simulated as simulated;
#[doc(inline)]
pub use tidegate_sink as sink;
#[doc(inline)]
pub use tidegate_source as source;
/// Feature `status`.
#[cfg(feature = "status")]
#[doc(inline)]
pub use tidegate_status as status;
#[doc(inline)]
pub use tidegate_store as store;
/// Feature `template`.
#[cfg(feature = "template")]
#[doc(inline)]
pub use tidegate_template as template;

#[doc(no_inline)]
pub use tidegate_detect::{Detector, IssueDetails};
#[doc(no_inline)]
pub use tidegate_event::{Event, EventKind, IssueKey, Notification, Resource, Sample, Severity, Signal};
#[doc(no_inline)]
pub use tidegate_router::{Handle, Integration, Router, RouterBuilder, Subscription};
#[doc(no_inline)]
pub use tidegate_sink::{Sink, sink_fn};
#[doc(no_inline)]
pub use tidegate_source::Source;

// The crates in the signatures of the traits.
#[doc(no_inline)]
pub use async_trait::async_trait;
pub use {bytes, chrono, futures_util as futures, serde_json};

/// Returns all detectors of the agent with their default settings.
///
/// Unlike [`detect::standard`], it has `node-fatal` and `scavenge-failed` for the logs of KurrentDB, and with the feature
/// `source-prometheus` the detectors for its targets.
pub fn all_detectors() -> Vec<Box<dyn Detector>> {
    let mut all = detect::standard();
    all.push(Box::new(detect::ScavengeFailed::new()));
    all.extend(detect::NodeFatal::builder().build().map(|detector| Box::new(detector) as _));
    #[cfg(feature = "source-prometheus")]
    for builder in
        [sources::prometheus::TargetDetector::unavailable(), sources::prometheus::TargetDetector::incomplete()]
    {
        all.extend(builder.build().map(|threshold| Box::new(sources::prometheus::TargetDetector::new(threshold)) as _));
    }
    all
}

/// Sources, one feature each.
pub mod sources {
    /// Feature `source-checks`.
    #[cfg(feature = "source-checks")]
    #[doc(inline)]
    pub use tidegate_source_checks as checks;
    /// Feature `source-host`.
    #[cfg(feature = "source-host")]
    #[doc(inline)]
    pub use tidegate_source_host as host;
    /// Feature `source-kurrentdb`.
    #[cfg(feature = "source-kurrentdb")]
    #[doc(inline)]
    pub use tidegate_source_kurrentdb as kurrentdb;
    /// Feature `source-metrics`.
    #[cfg(feature = "source-metrics")]
    #[doc(inline)]
    pub use tidegate_source_metrics as metrics;
    /// Feature `source-prometheus`.
    #[cfg(feature = "source-prometheus")]
    #[doc(inline)]
    pub use tidegate_source_prometheus as prometheus;
    /// Feature `source-push`.
    #[cfg(feature = "source-push")]
    #[doc(inline)]
    pub use tidegate_source_push as push;
    /// Feature `source-tail`.
    #[cfg(feature = "source-tail")]
    #[doc(inline)]
    pub use tidegate_source_tail as tail;
    /// Feature `source-tracing`.
    #[cfg(feature = "source-tracing")]
    #[doc(inline)]
    pub use tidegate_source_tracing as tracing;
}

/// Sinks, one feature each.
pub mod sinks {
    /// Feature `sink-cloudwatch-logs`.
    #[cfg(feature = "sink-cloudwatch-logs")]
    #[doc(inline)]
    pub use tidegate_sink_cloudwatch_logs as cloudwatch_logs;
    /// Feature `sink-cloudwatch-metrics`.
    #[cfg(feature = "sink-cloudwatch-metrics")]
    #[doc(inline)]
    pub use tidegate_sink_cloudwatch_metrics as cloudwatch_metrics;
    /// Feature `sink-console`.
    #[cfg(feature = "sink-console")]
    #[doc(inline)]
    pub use tidegate_sink_console as console;
    /// Feature `sink-discord`.
    #[cfg(feature = "sink-discord")]
    #[doc(inline)]
    pub use tidegate_sink_discord as discord;
    /// Feature `sink-email`.
    #[cfg(feature = "sink-email")]
    #[doc(inline)]
    pub use tidegate_sink_email as email;
    /// Feature `sink-gcp-logging`.
    #[cfg(feature = "sink-gcp-logging")]
    #[doc(inline)]
    pub use tidegate_sink_gcp_logging as gcp_logging;
    /// Feature `sink-google-chat`.
    #[cfg(feature = "sink-google-chat")]
    #[doc(inline)]
    pub use tidegate_sink_google_chat as google_chat;
    /// Feature `sink-ntfy`.
    #[cfg(feature = "sink-ntfy")]
    #[doc(inline)]
    pub use tidegate_sink_ntfy as ntfy;
    /// Feature `sink-opsgenie`.
    #[cfg(feature = "sink-opsgenie")]
    #[doc(inline)]
    pub use tidegate_sink_opsgenie as opsgenie;
    /// Feature `sink-otlp`.
    #[cfg(feature = "sink-otlp")]
    #[doc(inline)]
    pub use tidegate_sink_otlp as otlp;
    /// Feature `sink-pagerduty`.
    #[cfg(feature = "sink-pagerduty")]
    #[doc(inline)]
    pub use tidegate_sink_pagerduty as pagerduty;
    /// Feature `sink-slack`.
    #[cfg(feature = "sink-slack")]
    #[doc(inline)]
    pub use tidegate_sink_slack as slack;
    /// Feature `sink-teams`.
    #[cfg(feature = "sink-teams")]
    #[doc(inline)]
    pub use tidegate_sink_teams as teams;
    /// Feature `sink-telegram`.
    #[cfg(feature = "sink-telegram")]
    #[doc(inline)]
    pub use tidegate_sink_telegram as telegram;
    /// Feature `sink-webhook`.
    #[cfg(feature = "sink-webhook")]
    #[doc(inline)]
    pub use tidegate_sink_webhook as webhook;
}
