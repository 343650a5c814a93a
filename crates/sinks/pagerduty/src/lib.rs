//! The PagerDuty sink of tidegate. It opens one alert per issue, updates it as the issue changes, and resolves it with the
//! issue, through the Events API v2.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink::Sink;
//! use tidegate_sink_pagerduty::{Link, PagerDutySink, Region};
//!
//! let sink = PagerDutySink::builder().with_routing_key(Secret::from_env("PAGERDUTY_KEY"))
//!     .with_region(Region::Eu)
//!     .with_link(Link::new("https://wiki.example.com/runbooks/{kind}").with_text("Runbook"))
//!     .build()?;
//! assert_eq!(&**sink.profile().destination(), "pagerduty:eu");
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! # Events
//! The routing key is the integration key of an *Events API v2* integration of a service, which decides whom PagerDuty
//! notifies. The sink supports issues only: a notification never ends, so its alert would stay open.
//!
//! | change of the issue | request |
//! |---|---|
//! | opened | a `trigger` with the issue's [id](tidegate_event::IssueKey::id) as `dedup_key` |
//! | updated | another `trigger`, which replaces the data of the open alert |
//! | more severe | a `resolve` and a `trigger`, because an acknowledged incident notifies nobody again |
//! | a member of a group is [more severe](tidegate_sink::PageReason::SevereMember) | the same; only the `trigger` if the REST API shows no acknowledgement |
//! | acknowledged | a `trigger` and an `acknowledge`; only the `trigger` if the acknowledgement came from this incident |
//! | no longer acknowledged | a `resolve` and a `trigger`, because the Events API cannot take an acknowledgement back |
//! | closed | a `resolve` of that `dedup_key`, which PagerDuty ignores if no such alert is open |
//!
//! | field | content |
//! |---|---|
//! | `summary` | the summary of the issue |
//! | `severity` | `critical`, `error`, `warning` or `info` |
//! | `source`, `component`, `group` | the node, the part (such as a volume), the cluster |
//! | `class` | the kind of issue |
//! | `custom_details` | cause, remedy, the [command for the guide](tidegate_event::IssueEvent::guide_command), measured values with their limits, resource, start time, episode and number of the event, source labels |
//! | `links` | the [configured links](PagerDutyBuilder::with_link), and the [guide](tidegate_event::IssueEvent::guide_url) to the kind of issue |
//!
//! A repeated `trigger` joins the open alert, so a retry after a lost response does no harm. An
//! issue is updated at most every 15 min; new issues, higher severities and resolved issues are sent at once. The sink sends
//! up to four requests at a time and 105 a minute; PagerDuty accepts about 120 per key.
//!
//! # Acknowledgements in PagerDuty
//! With an [API key](PagerDutyBuilder::with_api_key), the sink has a [listener](tidegate_sink::Sink::listener). It polls the
//! REST API every 20 s, and reports when a user acknowledges an incident and when that acknowledgement ends.
//!
//! After the first `trigger` of an episode, the sink looks for an incident that was acknowledged before the problem began. Such
//! an incident remains after a lost state, and absorbs the `trigger`. The sink resolves it and triggers again, unless the
//! first measurement has shown the problem.
//!
//! # Responses
//!
//! | PagerDuty's response | result |
//! |---|---|
//! | 202, or another 2xx whose `status` is `success` or missing | accepted |
//! | 400 with an error about the routing key; 401, 402, 403 | [`Unauthorized`](tidegate_sink::SinkErrorKind::Unauthorized): the integration pauses until it is fixed |
//! | 3xx, 404, 405, 407, 410, 421 | [`Misconfigured`](tidegate_sink::SinkErrorKind::Misconfigured), wrong address or proxy: the same |
//! | 413 | sent again once without links and with only the source labels as details, then rejected |
//! | 429 | [`Throttled`](tidegate_sink::SinkErrorKind::Throttled) for the time in `Retry-After`, by default 30 s |
//! | 408, 5xx | [`Unavailable`](tidegate_sink::SinkErrorKind::Unavailable): retried |
//! | any other 2xx, or a web page | [`Unconfirmed`](tidegate_sink::SinkErrorKind::Unconfirmed): retried |
//! | any other 4xx | rejected, with PagerDuty's message |
//!
//! A refused edit or acknowledgement pauses the integration only if the error is about the routing key. Otherwise only that event
//! is retried.
//!
//! # Limits
//! PagerDuty documents 1,024 characters for a summary, 255 for a `dedup_key`, and 512 KB for an event (*Events API v2:
//! Overview*, *Send an Alert Event*, *Rate Limits*). Longer texts are cut and marked with `…`; the largest event has less than
//! 200 KB. The routing key is part of each request's body and appears in no error, `Debug` output, log or receipt.
//!
//! - A 202 confirms that PagerDuty accepted the event, not that it notified anyone. The response is the same if the service is
//!   disabled or its events are not routed.
//! - PagerDuty processes accepted events in an order of its own. A `trigger` delayed in the network beyond its timeout may
//!   arrive after the `resolve` that followed it. It then opens an alert that someone must resolve by hand.
//! - If an issue is acknowledged before it reaches PagerDuty, the sink opens the incident and acknowledges it 3 s
//!   later. PagerDuty can send the first page in that time.
//! - With an API key, an issue that has incidents in several integrations can cause an extra page. That happens if the
//!   agent restarts before it has forwarded an acknowledgement, or if a group changes while its incident in another
//!   service is acknowledged.
//! - PagerDuty never lowers the severity of an alert or the urgency of its incident.
//! - Agents with the same routing key share the alerts of equal issues: the first one that closes an issue resolves the alert.
//! - If someone resolves an alert while the issue is still open, the next update opens a new alert.
//! - Alerts belong to their routing key. The destination is named by region, so that events waiting for delivery survive a new
//!   key. The router then sends the open issues to the new key, and the alerts of the old key must be resolved by hand.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod config;
mod conversation;
mod dialect;
mod fields;
mod link;
mod payload;
mod poller;
mod receipt;
mod region;
mod registration;
mod response;
mod rest;

pub use builder::{PagerDutyBuilder, PagerDutySink};
pub use config::PagerDutyConfig;
pub use dialect::PagerDuty;
pub use link::Link;
pub use region::Region;
pub use registration::{registration, registration_with_listener};
