//! Mocks of remote services, in memory. A test inspects their messages, alerts, logs and metrics.
//!
//! Clones share the service, which outlives its clients: give a clone to the router, drop the router, start another one
//! with the same mock, and check what is open.
//!
//! These mocks implement [`Sink`](tidegate_sink::Sink) themselves:
//!
//! | | simulates | on a repeated delivery |
//! |---|---|---|
//! | [`MessageService`] | Slack | posts again, unless it looks the message up first |
//! | [`AlertService`] | Opsgenie, PagerDuty | deduplicates by the key of the issue |
//! | [`BatchService`] | logs, metrics | stores one item and counts it twice |
//!
//! With the feature `server`, these mocks respond to the HTTP requests of a real sink:
//!
//! | | simulates |
//! |---|---|
//! | `CloudWatchService` | Amazon CloudWatch metrics; needs the feature `cloudwatch` |
//! | `LogsService` | Amazon CloudWatch Logs |
//! | `OpsgenieService` | Opsgenie and Jira Service Management, with their queue |
//! | `PagerDutyService` | PagerDuty's Events API v2 |
//! | `SlackService` | Slack, with Socket Mode |
//! | `WebhookReceiver` | a receiver of Standard Webhooks |
//!
//! ```
//! use tidegate_sink::{Sink, SinkErrorKind};
//! use tidegate_testkit::faults::{Fault, Script};
//! use tidegate_testkit::model::MessageService;
//! use tidegate_testkit::sample::{self, Episode};
//!
//! # futures::executor::block_on(async {
//! let lost = Script::new([Fault::lost(SinkErrorKind::Unconfirmed)]);
//! let chat = MessageService::new("chat").with_faults(lost);
//! let disk = Episode::new("disk-usage");
//!
//! let open = sample::delivery(disk.open());
//! chat.deliver(&[open.clone()]).await.unwrap_err(); // posted, but the response is lost
//! chat.deliver(&[open.with_maybe_applied()]).await.unwrap();
//! assert_eq!(chat.posts(disk.id()).len(), 1, "looked up instead of posted again");
//! assert_eq!(chat.open(), [disk.id()]);
//! # });
//! ```

mod alert;
mod applied;
#[cfg(feature = "server")]
mod aws;
mod batch;
#[cfg(feature = "cloudwatch")]
mod cloudwatch;
#[cfg(feature = "server")]
mod http;
#[cfg(feature = "server")]
mod logs;
mod message;
#[cfg(feature = "server")]
mod opsgenie;
#[cfg(feature = "server")]
mod pagerduty;
mod sink;
#[cfg(feature = "server")]
mod slack;
#[cfg(feature = "server")]
mod webhook;

pub use self::alert::{Alert, AlertService};
pub use self::applied::{AppliedEvent, Subject};
pub use self::batch::{BatchService, Item};
#[cfg(feature = "cloudwatch")]
pub use self::cloudwatch::{CloudWatchPoint, CloudWatchRequest, CloudWatchSeries, CloudWatchService};
#[cfg(feature = "server")]
pub(crate) use self::http::with_header;
#[cfg(feature = "server")]
pub use self::logs::{LogsEvent, LogsRequest, LogsService, LogsStream};
pub use self::message::{Message, MessageService};
#[cfg(feature = "server")]
pub use self::opsgenie::{OpsgenieAlert, OpsgenieRequest, OpsgenieService, OpsgenieState};
#[cfg(feature = "server")]
pub use self::pagerduty::{PagerDutyAlert, PagerDutyRequest, PagerDutyService};
#[cfg(feature = "server")]
pub use self::slack::{SlackClick, SlackMessage, SlackRequest, SlackService, SlackSocketMode};
#[cfg(feature = "server")]
pub use self::webhook::{WebhookMessage, WebhookReceiver, WebhookRequest};
