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
//!     running.await??;
//!     Ok(())
//! }
//! ```
//!
//! With a source and detectors, it finds problems by itself. For another service, write a sink; a closure is enough:
//!
//! ```
//! use tidegate::{Event, EventKind, Integration, Resource, Router, Sample, Subscription, sink_fn};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let printer = sink_fn("stdout", async |event| {
//!     if let Event::Issue(issue) = &*event {
//!         println!("{}: {}: {}", issue.severity, issue.summary, issue.cause);
//!     }
//!     Ok(())
//! });
//! let router = Router::builder()
//!     .with_detectors(tidegate::detect::standard())
//!     .with_integration(Integration::new("printer", printer, Subscription::new([EventKind::Issue])))
//!     .build()?;
//! let handle = router.handle();
//! let running = tokio::spawn(router.run());
//!
//! let node = Resource::new().with_node("10.0.0.2:2113");
//! # let at = "2026-11-24T03:00:00Z".parse::<chrono::DateTime<chrono::Utc>>()?;
//! let total = Sample::new("system.memory.total", node.clone(), 16e9, "By", at)?;
//! let used = Sample::new("system.memory.used", node, 15e9, "By", at)?;
//! handle.publish([total, used]).await?; // opens the issue `memory-usage`
//! assert_eq!(handle.snapshot().await?.issues.len(), 1);
//!
//! handle.stop();
//! assert!(running.await??.is_empty(), "everything was delivered");
//! # Ok(())
//! # }
//! ```
//!
//! # Modules
//! The types for a first program are at the root of this crate. Each library is a module:
//!
//! | module | contents |
//! |---|---|
//! | [`event`] | issues, notifications, logs, metrics; signals and resources |
//! | [`detect`] | the `Detector` trait and the standard detectors |
//! | [`source`] | the `Source` trait |
//! | [`sink`] | the `Sink` trait |
//! | [`store`] | storage for events and state, in memory or on disk |
//! | [`router`] | the router, subscriptions and delivery policies |
//! | [`base`] | clock, secrets, seeded randomness |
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
//! | `source-metrics` | `sources::metrics`: a recorder for the `metrics` crate |
//! | `source-prometheus` | `sources::prometheus`: endpoints with Prometheus or OpenMetrics text |
//! | `source-push` | `sources::push`: events from your own program |
//! | `source-tail` | `sources::tail`: log files |
//! | `source-tracing` | `sources::tracing`: a `tracing` layer for log records and issues |
//! | `sink-NAME`, such as `sink-slack` | a module of [`sinks`] |
//! | `all-sinks` | all sinks |
//! | `config` | `config`: builds a router from a TOML file, with the sources and sinks of the enabled features |
//! | `status` | `status`: the status page, and APIs for notifications and for alerts of Prometheus |
//! | `store-disk` | `store::DiskLog` and `store::DiskState`: events and state survive restarts |
//! | `store-postgres` | `postgres`: the state in PostgreSQL, shared by several agents |
//! | `forward` | `forward`: sends the metrics and logs of a node to a central agent |
//! | `http`, `aws` | `http`, `aws`: clients for your own sinks |
//! | `regex` | regular expressions in label matchers; `config` and `status` include it |
//! | `simulated` | `simulated`: a simulated KurrentDB cluster with scripted faults |
//! | `full` | all of them |
//!
//! # Limits
//! Without the feature `store-disk` and `RouterBuilder::with_state_dir`, events and state are in memory: after a restart,
//! open issues are reported as new. The router needs a tokio runtime; events, detectors and the traits do not.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

#[cfg(feature = "aws")]
pub use tidegate_aws as aws;
pub use tidegate_base as base;
#[cfg(feature = "config")]
pub use tidegate_config as config;
pub use tidegate_detect as detect;
pub use tidegate_event as event;
#[cfg(feature = "forward")]
pub use tidegate_forward as forward;
#[cfg(feature = "http")]
pub use tidegate_http as http;
#[cfg(feature = "store-postgres")]
pub use tidegate_postgres as postgres;
pub use tidegate_router as router;
#[cfg(feature = "rules")]
pub use tidegate_rules as rules;
#[cfg(feature = "simulated")]
pub use tidegate_simulated as simulated;
pub use tidegate_sink as sink;
pub use tidegate_source as source;
#[cfg(feature = "status")]
pub use tidegate_status as status;
pub use tidegate_store as store;
#[cfg(feature = "template")]
pub use tidegate_template as template;

pub use tidegate_detect::{Detector, IssueDetails};
pub use tidegate_event::{Event, EventKind, IssueKey, Notification, Resource, Sample, Severity, Signal};
pub use tidegate_router::{Handle, Integration, Router, RouterBuilder, Subscription};
pub use tidegate_sink::{Sink, sink_fn};
pub use tidegate_source::Source;

/// Sources, one feature each.
pub mod sources {
    #[cfg(feature = "source-checks")]
    pub use tidegate_source_checks as checks;
    #[cfg(feature = "source-host")]
    pub use tidegate_source_host as host;
    #[cfg(feature = "source-kurrentdb")]
    pub use tidegate_source_kurrentdb as kurrentdb;
    #[cfg(feature = "source-metrics")]
    pub use tidegate_source_metrics as metrics;
    #[cfg(feature = "source-prometheus")]
    pub use tidegate_source_prometheus as prometheus;
    #[cfg(feature = "source-push")]
    pub use tidegate_source_push as push;
    #[cfg(feature = "source-tail")]
    pub use tidegate_source_tail as tail;
    #[cfg(feature = "source-tracing")]
    pub use tidegate_source_tracing as tracing;
}

/// Sinks, one feature each.
pub mod sinks {
    #[cfg(feature = "sink-cloudwatch-logs")]
    pub use tidegate_sink_cloudwatch_logs as cloudwatch_logs;
    #[cfg(feature = "sink-cloudwatch-metrics")]
    pub use tidegate_sink_cloudwatch_metrics as cloudwatch_metrics;
    #[cfg(feature = "sink-console")]
    pub use tidegate_sink_console as console;
    #[cfg(feature = "sink-discord")]
    pub use tidegate_sink_discord as discord;
    #[cfg(feature = "sink-email")]
    pub use tidegate_sink_email as email;
    #[cfg(feature = "sink-gcp-logging")]
    pub use tidegate_sink_gcp_logging as gcp_logging;
    #[cfg(feature = "sink-google-chat")]
    pub use tidegate_sink_google_chat as google_chat;
    #[cfg(feature = "sink-ntfy")]
    pub use tidegate_sink_ntfy as ntfy;
    #[cfg(feature = "sink-opsgenie")]
    pub use tidegate_sink_opsgenie as opsgenie;
    #[cfg(feature = "sink-otlp")]
    pub use tidegate_sink_otlp as otlp;
    #[cfg(feature = "sink-pagerduty")]
    pub use tidegate_sink_pagerduty as pagerduty;
    #[cfg(feature = "sink-slack")]
    pub use tidegate_sink_slack as slack;
    #[cfg(feature = "sink-teams")]
    pub use tidegate_sink_teams as teams;
    #[cfg(feature = "sink-telegram")]
    pub use tidegate_sink_telegram as telegram;
    #[cfg(feature = "sink-webhook")]
    pub use tidegate_sink_webhook as webhook;
}
