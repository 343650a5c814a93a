//! Reads a TOML file and builds a tidegate router from it. Every error is reported with its line, column and fix.
//!
//! ```
//! use tidegate_config::{Config, Registry};
//!
//! let text = r#"
//! [[source]]
//! type = "host"
//! node = "10.0.0.1:2113"
//!
//! [detector.disk-usage]
//! open = { above = 0.75, for = "1m", samples = 3 }
//!
//! [[integration]]
//! name = "terminal"
//! sink = "console"
//! min_severity = "warning"
//! "#;
//! let plan = Config::parse("tidegate.toml", text)?.build(&Registry::standard())?;
//! assert_eq!(plan.sources()[0].source().name(), "host");
//! assert!(plan.integration("terminal").is_some());
//! let router = plan.into_router().build()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Errors
//! [`ConfigErrors`] lists all errors of a file at once, each with its location, the value found and the valid values:
//! ```
//! # use tidegate_config::{Config, Registry};
//! let text = "[[integration]]\nname = \"ops\"\nsink = \"console\"\nmin_sevirity = \"warning\"\nlinger = 5\n";
//! let errors = Config::parse("tidegate.toml", text)?.build(&Registry::standard()).unwrap_err();
//! let expected = r#"error: unknown key `min_sevirity` in integration `ops`; did you mean `min_severity`?
//!  --> tidegate.toml:4:1
//!   |
//! 4 | min_sevirity = ***
//!   | ^^^^^^^^^^^^
//!   = help: valid keys: format, color, colour, name, description, source, sink, cluster_ids, tenant_scope, min_severity, min_level, metrics, muted, update_interval, new_issues_per_minute, rate, concurrency, linger, group_by, group_wait, group_interval, repeat_interval, escalate_after, send_resolved, own_issues, route, text, test_every
//!
//! error: `linger` of integration `ops`: found a whole number; expected a duration in quotes, such as "30s"
//!  --> tidegate.toml:5:10
//!   |
//! 5 | linger = 5
//!   |          ^
//!
//! 2 errors in tidegate.toml"#;
//! assert_eq!(errors.to_string(), expected);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//! A value is printed only if it was read as a type that is not a secret. All other values are printed as `***`, so a
//! token under a misspelt key stays hidden.
//!
//! # Custom sinks
//! A [`Registration`](tidegate_sink::Registration) declares a sink as the standard ones do; add it with
//! [`Registry::with_registration`]. A factory is enough for a sink that needs no storm limit and no entry in `tidegate init`.
//! It deserializes its [`Section`] into any serde type. Errors in it are reported like all others:
//! ```
//! # use async_trait::async_trait;
//! # use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
//! use serde::Deserialize;
//! use tidegate_base::Secret;
//! use tidegate_config::{Config, DurationConfig, Registry, SecretConfig};
//!
//! #[derive(Deserialize)]
//! struct PagerKeys {
//!     number: u32,
//!     pin: SecretConfig,
//!     timeout: Option<DurationConfig>,
//! }
//! # struct Pager { profile: Profile }
//! # impl Pager {
//! #     fn new(number: u32, _pin: Secret) -> Self { Self { profile: Profile::new(format!("pager:{number}")) } }
//! # }
//! # #[async_trait]
//! # impl Sink for Pager {
//! #     fn profile(&self) -> &Profile { &self.profile }
//! #     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//! #         Ok(vec![Outcome::Accepted(None); batch.len()])
//! #     }
//! #     async fn probe(&self) -> Result<Probe, SinkError> { Ok(Probe::new()) }
//! # }
//!
//! let registry = Registry::standard().with_sink("pager", |section| {
//!     let keys: PagerKeys = section.parse()?;
//!     if keys.number == 0 {
//!         return Err(section.refuse_at("number", "`number` is 0; it must be the number of a pager"));
//!     }
//!     Ok(Pager::new(keys.number, keys.pin.into()))
//! });
//! let text = "[[integration]]\nname = \"night\"\nsink = \"pager\"\nnumber = 7\npin = \"1234\"\n";
//! let plan = Config::parse("tidegate.toml", text)?.build(&registry)?;
//! assert_eq!(&**plan.integrations()[0].integration().sink().profile().destination(), "pager:7");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Untrusted data
//! A configuration can read any file and variable of the process. For the settings that a customer enters, use
//! [`Registry::tenant_integration`].
//!
//! # The file
//! | key | value |
//! |---|---|
//! | `state_dir` | folder for events and state; default `"tidegate-state"` next to the file; `""` keeps them in memory |
//! | `bulk_size` | maximum size of stored logs and metrics, default `"1GiB"`; above it, the oldest waiting ones are dropped, samples first |
//! | `[status]` | `listen`: address of the HTTP server, such as `"127.0.0.1:2115"`, default: no server; `token` for its status page, default: only this machine can use it; `read_token` for read-only access; `users` and `user_header` for names; `external_url`; `tls_certificate` and `tls_key` for HTTPS |
//! | `[[check]]` | `name`, and one of `http`, `tcp`, `certificate` and `heartbeat`; needs the feature `source-checks` |
//! | `[intake]` | `token`: bearer token for posting notifications to that server; default: only this machine can post |
//! | `[heartbeat]` | `url`, which a program requests each `interval` (default `"1m"`) while everything works |
//! | `[[source]]` | `type`; `name`, default the type, for a second one with its cluster; and the keys of that type |
//! | `[detector.NAME]` | `enabled`, default `true`; and the keys of that detector |
//! | `[[integration]]` | `name`; `sink`, the type of the sink; the keys below; and the keys of that sink |
//! | `[[mute]]` | `kind`, `cluster`, `node`, `integration`: the muted issues; `from` and `until`, or `days`, `start`, `end` and `time_zone`; `reason` |
//!
//! | key of an integration | default | meaning |
//! |---|---|---|
//! | `description` | none | a note for operators |
//! | `source` | issues and notifications | event kinds to deliver: `"issues"`, `"notifications"`, `"logs"`, `"metrics"` |
//! | `cluster_ids` | all | clusters whose events are delivered |
//! | `tenant_scope` | none | name of a tenant; makes `cluster_ids` strict |
//! | `min_severity` | `"info"` | lowest severity of issues and notifications: `"info"`, `"warning"`, `"error"`, `"critical"` |
//! | `min_level` | all | lowest level of logs: `"verbose"`, `"debug"`, `"information"` (or `"info"`), `"warning"`, `"error"`, `"fatal"` |
//! | `muted` | `false` | deliver no new issues and no notifications |
//! | `new_issues_per_minute` | the sink's; 10 if it notifies people | further new issues are listed in one |
//! | `update_interval` | the sink's | minimum time between two updates of one issue |
//! | `rate` | the sink's | maximum rate of requests, such as `"10/s"` |
//! | `linger` | the sink's | maximum time a batch of logs or metrics waits to fill |
//! | `text` | the default texts | [templates](tidegate_template) for the `summary`, `cause` and `remedy` of issues |
//! | `test_every` | never | interval of test messages, such as `"7d"` |
//!
//! | detector | keys |
//! |---|---|
//! | `core-load`, `disk-usage`, `memory-usage` | `open = { above, for, samples }`, `close = { below, for, samples }`, `critical`, `stale_after` |
//! | `cluster-unavailable`, `cluster-consensus` | `open = { rounds }`, `close = { rounds }`, `stale_after` |
//! | `replication-lag` | `open = { above, for, rounds }`, `close = { below, for, rounds }` with sizes such as `"64MiB"`, `stale_after` |
//! | `disk-full-soon` | `open = { below }`, `close = { above, for }`, `critical` with durations such as `"4h"`; `window`, `min_data`, `min_fit`, `min_used`, `reach`, `stale_after` |
//! | `certificate-expiry`, `license-expiry` | `open = { below }`, `critical` with durations such as `"30d"`, `stale_after` |
//! | `projection-state-size`, `subscription-parked`, `calls-failing` | as `core-load` |
//! | `gc-pause`, `queue-delay`, `scavenge-slow` | as `core-load`, with durations such as `"1s"` |
//! | `projection-stalled`, `subscription-stalled`, `client-leak`, `not-measured` | `open = { for }`, `stale_after` |
//! | `projection-faulted` | `stale_after` |
//! | `unstable-leadership` | `open = { changes, within }`, `stale_after` |
//! | `node-fatal`, `log-truncation`, `storage-errors` | `quiet`, `stale_after` |
//! | `events-lost`, `scavenge-failed`, `subscription-skipped` | none |
//! | `volume-missing`, `node-restarting`, `target-unavailable`, `target-incomplete` | `stale_after` |
//!
//! All detectors accept `severity` and `remedy`. `node-fatal` and `scavenge-failed` are active if a source reads KurrentDB's
//! log files, or if they have a section, which may be empty. The same holds for `target-*` and a source
//! `prometheus`. The others are always active. Missing keys keep the values of the standard detector, except that the limit
//! for closing follows the limit for opening, and `stale_after` is at least three intervals of the slowest source.
//!
//! | source | keys |
//! |---|---|
//! | `host` | `cluster`, `node`, `interval`, `volumes`, `cgroup` |
//! | `kurrentdb` | `cluster`, `nodes`, `credentials = { username, password }` or `bearer_token`, `ca_file`, `client_certificate`, `client_key`, `allow_http`, `runs_on`, `original_names`, `consumer`, `parked_reasons`; for gossip `gossip`, `gossip_interval`, `confirm`, `discover`, `expected_nodes`; for metrics `metrics`, `metrics_interval`, `include`, `exclude`, `physical_cores`, `physical_memory` |
//! | `tail` | `path` (a file, folder or pattern), `cluster`, `node`, `format` (`"kurrentdb"`, `"json"`, `"text"`), `container_logs`, `join_stack_traces`, `min_level`, `from` (first start at the `"end"` or the `"beginning"`), `interval`; for KurrentDB `series` (`"log"`, `"log-err"`, `"log-stats"`); for JSON `fields = { time, level, message, exception }`; for text `start`, a regular expression for the first line of a record |
//!
//! The keys of a sink are the fields of the settings type in its crate. [`Registry::schema`] returns all keys.
//!
//! # Features
//! One for each type of source and sink, none on by default: `source-host`, `source-kurrentdb`, `source-tail`, and
//! `sink-NAME` for `sink = "NAME"`. `all-sinks` enables all sinks. [`Registry::standard`] registers the types whose
//! features are on.
//!
//! # Limits
//! - A file with syntax errors gets no other checks. Only the first syntax error of each line is reported.
//! - Unknown keys of a type with `#[serde(flatten)]` are not detected: serde does not expose its field names.
//! - `{ env = "NAME" }` can replace any text, except in types with `#[serde(flatten)]` or `#[serde(untagged)]`.
//! - Secrets in environment variables and files are read once while the plan is built, so that errors show at the start.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod audience;
mod build;
mod config;
mod config_types;
mod configured_sink;
mod credential;
mod detectors;
mod difference;
mod document;
mod error;
#[cfg(feature = "forward")]
mod forward;
mod habits;
#[cfg(feature = "source-host")]
mod host;
mod keys;
#[cfg(feature = "source-kurrentdb")]
mod kurrentdb;
mod nesting;
mod plan;
#[cfg(feature = "source-prometheus")]
mod prometheus;
mod read;
mod recorder;
mod redact;
mod registry;
mod report;
mod schema;
mod section;
mod service;
mod shared_state;
mod source;
mod standard;
mod suggestion;
mod syntax;
#[cfg(feature = "source-tail")]
mod tail;
mod tenant;
mod tree;
mod units;
mod unread;
mod unreadable;

pub use config::Config;
pub use config_types::{SecretConfig, SecretsConfig};
pub use difference::{ChangedSection, Difference};
pub use error::{ConfigError, ConfigErrorKind, ConfigErrors};
#[cfg(feature = "forward")]
#[doc(hidden)]
pub use forward::NodeListener;
pub use plan::{Heartbeat, Plan, PlannedIntegration, Storage};
#[doc(hidden)]
pub use redact::without_passwords;
pub use registry::{Registry, TEST_FAILED};
pub use report::Refused;
pub use section::Section;
pub use shared_state::SharedState;
pub use source::ConfiguredSource;
pub use tidegate_base::is_public_address;
pub use tidegate_base::setting::{DurationConfig, PathConfig, SizeConfig};
pub use units::RateConfig;
#[doc(hidden)]
pub use unreadable::UnreadableSetting;
