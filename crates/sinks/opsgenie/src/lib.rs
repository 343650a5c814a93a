//! An Opsgenie sink for tidegate. It opens an alert for each issue, keeps it up to date, and closes it when the issue
//! closes. It also supports Jira Service Management, the successor of Opsgenie.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink::Sink;
//! use tidegate_sink_opsgenie::{OpsgenieSink, Region};
//!
//! let sink = OpsgenieSink::builder().with_api_key(Secret::from_env("OPSGENIE_KEY")).with_region(Region::Eu).build()?;
//! assert_eq!(&**sink.profile().destination(), "opsgenie:eu");
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! **Opsgenie's API ends on 2027-04-05.** Before that date, create an API integration in Jira Service Management and
//! use [`Flavor::Jsm`] with its key. Keys from Opsgenie are not valid there. Building a sink with [`Flavor::Opsgenie`]
//! logs a warning about this.
//!
//! # Services
//!
//! | | [`Flavor::Opsgenie`] | [`Flavor::Jsm`] |
//! |---|---|---|
//! | address | by [`Region`] | the same for all accounts |
//! | issue opens | creates an alert | creates an alert |
//! | issue updates | sets message, description and priority | adds a note: an integration key cannot change an alert |
//! | issue is acknowledged | updates and acknowledges the alert | the same |
//! | acknowledgement ends | closes the alert and creates a new one, which notifies people | the same |
//! | issue or member of a group becomes more severe | closes the alert and creates a new one | the same |
//! | issue closes | closes the alert, with a note | closes the alert, with a note |
//! | 202 response | polls the queued request until it is applied | the same, for 8 s; then it counts as applied. A close gets 93 s if the key has received a status before |
//! | lost response | looks up the alert by its alias | creates the alert again, which only raises its count, and repeats the note |
//!
//! An alert is updated at most every 15 min. A higher severity and a close are sent at once. If a person closes or deletes
//! an alert while the problem persists, the next update creates a new one. Both services accept issues only: a
//! notification has no end, so its alert would stay open.
//!
//! # Alerts
//!
//! | field | content | limit |
//! |---|---|---|
//! | `alias` | [`IssueKey::id`](tidegate_event::IssueKey::id), so that an issue has one open alert | 512 |
//! | `message` | summary | 130 |
//! | `description` | cause, remedy, [guide](tidegate_event::IssueEvent::guide_url), resource, start, measurements with their limits | 15,000 |
//! | `priority` | critical P1, error P2, warning P3, info P5 | |
//! | `entity` | resource | 512 |
//! | `tags` | `tidegate`, kind, cluster | 20 of 50 |
//! | `details` | `kind`, `cluster`, `node`, `part`, `episode`, `opened_at`, `guide`, source labels | 8,000 in total |
//! | `source` | `tidegate` | 100 |
//! | `note` of the close | cause, duration, measurements | 25,000 |
//!
//! The limits are in characters and come from Opsgenie's documentation ("Alerts and alert fields"; details and notes
//! from its published schemas). Longer texts are cut and end with `…`. Tags, details and entity are set only when
//! an alert is created.
//!
//! A team's key ignores `responders`, and an account has one open alert for each alias. To notify several teams, use one
//! global key (an API integration without a team) with `responders`.
//!
//! # Delivery
//! Both services respond with 202 and a request ID, and apply the change later. The sink requests its status after 1, 2, 5,
//! 15 and 60 s; a 404 means that it is still queued. A delivery therefore takes a second or more, and 32 run in parallel.
//! Jira Service Management does not document status requests for this key, so the sink sends only the first three. If the key
//! has received a status before, the sink keeps polling a close every 5 s, so that the next creation does not overtake it.
//!
//! | result of the request | creation | update | close |
//! |---|---|---|---|
//! | applied | accepted | accepted | accepted |
//! | no open alert | | alert created again | accepted |
//! | integration turned off | [`Unauthorized`](tidegate_sink::SinkErrorKind::Unauthorized): the sink pauses | the same | the same |
//! | ignored by a filter of the integration, or not in the plan | rejected | rejected | rejected |
//! | failed for another reason | [`Unavailable`](tidegate_sink::SinkErrorKind::Unavailable) for this alert only | the same | the same |
//! | still queued after all polls | [`Unconfirmed`](tidegate_sink::SinkErrorKind::Unconfirmed), then retried | the same | the same |
//! | not reported to this key | accepted | accepted | accepted |
//!
//! - If a creation may have been applied earlier, the sink looks up the alias up to four times within 8 s, as the alert
//!   may be queued. It updates an open alert and otherwise creates one. If the earlier creation had an older text, the
//!   sink also sends an update, after the creation is applied: an update that overtook it would find no alert.
//! - If an issue is acknowledged before its alert exists, the sink creates the alert first. That alert can notify
//!   people.
//! - An update consists of three requests. If any is rejected, the update is rejected, and the reason lists the applied
//!   parts.
//! - A status request that returns 5xx is repeated in the next round. With a 429 or a `Retry-After`, the delivery ends
//!   as `Unconfirmed` with that wait, which then applies to all deliveries. A delivery waits for at most 95 s in total.
//!
//! # Older alerts
//! The service adds a creation to the open alert with the same alias, and notifies nobody. So the sink looks up the alert after
//! each creation. If its `episode` opened before the problem began, or is another one with a lower priority, the sink closes
//! the alert by its ID and creates a new one, once per episode. A problem that was there at the first measurement continues an
//! alert of the same or a higher priority. A refused lookup changes nothing.
//!
//! The receipt has the alert's ID in `alert_id`, once a status or a lookup has shown it. A close uses that ID. If that alert is not
//! open and the delivery [may have been applied](tidegate_sink::Delivery::maybe_applied), the sink also closes the alias.
//!
//! # Responses
//!
//! | response | outcome |
//! |---|---|
//! | 202 | queued, then polled |
//! | 401, 402, 403; 422 without `errors` | `Unauthorized`: the sink pauses |
//! | 3xx, 405, 410; 404 or another 4xx that is not from the service | [`Misconfigured`](tidegate_sink::SinkErrorKind::Misconfigured): the sink pauses |
//! | 429 | [`Throttled`](tidegate_sink::SinkErrorKind::Throttled), for the time in `Retry-After` or `X-RateLimit-Period-In-Sec` |
//! | 5xx | `Unavailable` |
//! | 400, 422 with `errors`, any other 4xx of the service | rejected |
//! | 2xx without the expected content | `Unconfirmed` |
//!
//! A failed update, note, acknowledgement or lookup never pauses the sink. After a 401 or a 5xx, only that event is retried.
//! Another refusal of a change is a note in the receipt.
//!
//! A response counts as one from the service if it has a `requestId`. All responses of the service have one; gateways
//! may return a `message`, but no `requestId`.
//!
//! The key is read for each request, so a key file can be rotated without a restart. Errors, `Debug` output and
//! receipts never contain it.
//!
//! # Limits
//! - The destination is the service with its region, so a new key does not change it. If the key belongs to another
//!   account, the old account keeps its alerts, and open issues appear in the new one at their next update.
//! - If the response to a creation is lost and the alert stays queued for more than 8 s, it is created a second time.
//!   This only raises the alert's count.
//! - The sink assumes that Opsgenie applies the requests for one alert in order, also when a delivery ends unconfirmed
//!   and the next one begins. Opsgenie does not document this: a close could overtake a creation whose response was
//!   lost.
//! - Without read access, the sink cannot detect that an older alert has absorbed a creation.
//! - A failed request has no error code, so the sink searches its text for phrases such as "no open alert". If the phrases
//!   change, closing an alert that a person has closed is retried forever.
//! - An account has one open alert for each alias, so all agents and integrations that send the same issue share its alert.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod config;
mod conversation;
mod dialect;
mod fields;
mod payload;
mod probe;
mod receipt;
mod registration;
mod response;
mod service;

pub use builder::{OpsgenieBuilder, OpsgenieSink};
pub use config::OpsgenieConfig;
pub use dialect::Opsgenie;
pub use registration::registration;
pub use service::{Flavor, Region};
