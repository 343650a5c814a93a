//! A tidegate sink that writes log lines, issues and notifications to Amazon CloudWatch Logs.
//!
//! ```
//! use tidegate_aws::AwsConnection;
//! use tidegate_base::Secret;
//! use tidegate_sink::Sink;
//! use tidegate_sink_cloudwatch_logs::CloudWatchLogs;
//!
//! let keys = (Secret::from_env("LOGS_KEY_ID"), Secret::from_file("/run/secrets/logs-key"));
//! let connection = AwsConnection::builder().with_region("eu-west-1").with_keys(keys.0, keys.1).build()?;
//! let sink = CloudWatchLogs::builder(connection, "/tidegate/orders").build()?;
//! assert_eq!(&**sink.profile().destination(), "cloudwatch-logs:eu-west-1:/tidegate/orders");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Log events
//! Each node has a log stream, `<cluster>/<node>`, with `_` for `:` in the node: `orders/10.0.0.2_2113`. `-` stands for
//! a missing cluster or node. Each event is a JSON object on one line:
//!
//! | field | events | content |
//! |---|---|---|
//! | `message` | all | the original log line; the summary of an issue |
//! | `level` | all | `information`, `warning` and so on; the severity of an issue. Optional for logs |
//! | `time` | all | RFC 3339 with milliseconds, equal to the time of the log event |
//! | `exception`, `properties`, `flags` | logs | optional |
//! | `type` | issues, notifications | `issue` or `notification` |
//! | `kind`, `state`, `cause`, `remedy`, `evidence`, `stale`, `opened_at`, `issue`, `episode`, `sequence` | issues | as in the event; `issue` is the ID of its key |
//! | `links` | issues | the addresses of the runbook and the source of an alert. Optional |
//! | `guide_url` | issues | the [guide's section](tidegate_event::IssueEvent::guide_url) on the kind of issue. Optional |
//! | `kind`, `notification`, `revision` | notifications | as in the event |
//! | `cluster`, `node`, `part` | all | the resource |
//! | `id` | all | the [`DeliveryId`](tidegate_sink::DeliveryId), the same for every attempt |
//!
//! # Responses
//!
//! | response | result |
//! |---|---|
//! | success | accepted, except for the events in `rejectedLogEventsInfo` |
//! | `ResourceNotFoundException` | creates the stream, and the log group if [`create_group`](CloudWatchLogsBuilder::with_create_group) is set, and repeats the request, up to twice. Otherwise [`Misconfigured`](tidegate_sink::SinkErrorKind::Misconfigured) |
//! | `DataAlreadyAcceptedException` | accepted |
//! | `InvalidSequenceTokenException` | repeats the request once |
//! | `InvalidParameterException`, 413, unknown codes | [splits](tidegate_aws::Refusals) the request to find and reject the invalid event |
//! | `LimitExceededException` | [`Misconfigured`](tidegate_sink::SinkErrorKind::Misconfigured): a quota of log groups, not a rate |
//! | `OperationAbortedException` | [`Unavailable`](tidegate_sink::SinkErrorKind::Unavailable) |
//! | other errors | see [`tidegate_aws`] |
//!
//! The service does not detect duplicates. After a lost response the events are sent again, and may be stored twice
//! with identical text. `stats earliest(@message) by id` counts them once.
//!
//! # Limits
//! - By the *API Reference* of `PutLogEvents`, a request has at most 10,000 events and 1,048,576 bytes (each event
//!   counts 26 more than its message), in order of time and within 24 hours. Events over 14 days old or more than 2
//!   hours in the future are rejected without a request, by the service's clock if this machine's is wrong.
//! - Log lines over 1,048,550 bytes are [cut or split](Oversize). Texts of issues and notifications are cut. If the
//!   service refuses a line over 256 KiB and accepts its shortened form, the limit is 256 KiB until the next start.
//! - If one piece of a split line fails, the earlier pieces are sent again too.
//! - If a 200 response has an incomplete body, all events count as delivered, including any that AWS has rejected.
//! - A stream gets one request at a time, and up to 50 streams are written in parallel, within the default quotas of
//!   AWS. A failed request halves that number, and accepted ones restore it.
//! - A log line can be stored after later ones of its stream during the search for an invalid event. CloudWatch sorts by
//!   time, so this shows only between lines of the same millisecond.
//! - The sink does not check whether a stream exists, but creates it when a request fails. Writing to existing streams
//!   requires no permission but `logs:PutLogEvents`.
//! - A log group that the sink creates has no retention: it keeps all events until you set one.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod api;
mod builder;
mod config;
mod failing;
mod pack;
mod payload;
mod probe;
mod registration;
mod sink;
mod stream;

pub use builder::CloudWatchLogsBuilder;
pub use config::CloudWatchLogsConfig;
pub use payload::Oversize;
pub use registration::registration;
pub use sink::CloudWatchLogs;
