//! The status page, the JSON API, health checks and the notifications API of a tidegate router, over HTTP.
//!
//! ```
//! use tidegate_router::Router;
//! use tidegate_status::{Notifications, Status, StatusPage};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let router = Router::builder().build()?;
//! let handle = router.handle();
//! let status = Status::new(handle.clone()).with_page(StatusPage::new()).with_notifications(Notifications::new());
//! let server = status.bind("127.0.0.1:0".parse()?).await?;
//! println!("http://{}/", server.address());
//!
//! let running = tokio::spawn(router.run());
//! let shutdown = async {}; // such as a signal handler
//! server.serve(shutdown).await?;
//! handle.stop();
//! running.await??;
//! # Ok(())
//! # }
//! ```
//!
//! # Status page
//! With [`Status::with_page`], the server shows open issues, their deliveries, clusters, integrations, dead letters and
//! notifications at `/`, and returns the same data as JSON under `/api/v1/`. Both can mute issues.
//! `/api/v1/openapi.json` describes the API. `/guide` explains each kind of issue, and needs no login; to link to it in
//! alerts, use [`RouterBuilder::with_guide`](tidegate_router::RouterBuilder::with_guide).
//!
//! Without a token, only loopback connections are accepted, and on Linux only those of root and of the program's own user.
//! With a token, browsers log in with a form, and API clients send it as bearer token. Changes that a page of another website requests are rejected. A
//! [second token](StatusPage::with_read_token) gives read-only access.
//!
//! **Behind a reverse proxy, set a token, or forward only `/health` and `/metrics`.** A proxy that runs as root or as the
//! program's user is trusted, unless it adds headers such as `x-forwarded-for`. For a sub-path, see [`StatusPage::with_external_url`].
//!
//! # Integrations API
//! With [`StatusPage::with_integrations`], the command-line tool and the Terraform provider of KurrentDB's managed cloud can
//! list, create, change, test and delete integrations, with the same login. `docs/api.md` shows how.
//!
//! # Alerts of Prometheus
//! With [`Status::with_alerts`], the server has version 2 of Alertmanager's API. `docs/sources/alertmanager.md` describes it.
//!
//! # Several agents
//! Agents that share a state each have a [`Peers`]. The active one serves a [`Status`] [with it](Status::with_peers), and
//! the others a [`Standby`], which forwards to the active one.
//!
//! # Health checks
//! | path | 200 | 503 |
//! |---|---|---|
//! | `/health/live` | the process responds | |
//! | `/health/ready` | the router runs and its storage is writable | otherwise, or if the router does not respond within 2 s |
//! | `/health/active` | the router runs, and with [peers](Peers) this agent holds the lease | otherwise |
//!
//! All accept `GET` and `HEAD` and return a JSON object on one line:
//! ```json
//! {"status":"unready","reasons":["a store fails: writing state.log: storage full"]}
//! ```
//! `status` is `live`, `ready`, `unready`, `active` or `inactive`. `reasons` is present with 503, `notes` if
//! [configured](Status::with_notes). An unavailable sink does not make the router unready: the other integrations still
//! deliver, and its events are kept.
//!
//! # Metrics
//! `GET /metrics` returns the state of the router in the Prometheus text format: open issues, sources, and the deliveries of
//! each integration. All names start with `tidegate_`; `docs/tasks/monitor-tidegate.md` lists them.
//!
//! # Notifications
//! With [`Status::with_notifications`], the server accepts notifications as `POST /v1/notifications`:
//! ```json
//! {"id":"backup-118","kind":"backup","severity":"warning","message":"Backup skipped.","resource":{"cluster":"orders"}}
//! ```
//! | field | default | meaning |
//! |---|---|---|
//! | `id` | required | identifies the notification across all its revisions: a whole number, or 1 to 256 bytes without control characters |
//! | `revision` | 0 | a higher revision updates the notification |
//! | `kind` | required | the category: 1 to 64 letters, digits, `.`, `_` and `-` |
//! | `severity` | `info` | `info`, `warning`, `error` or `critical` |
//! | `message` | required | the text; it loses its colour codes, and above 64 KiB its middle |
//! | `resource` | none | `cluster`, `node` and `part`, each at most 255 bytes |
//! | `at` | now | the [time](tidegate_event::time::parse), at most a day in the future |
//!
//! The body can also be a list of notifications. If one is invalid, none is accepted. After 409 or 422, the others are.
//!
//! `null` counts as missing. For the kinds of [`ControlPlaneEvent`](tidegate_event::ControlPlaneEvent), `resource.cluster` is
//! required, and message and severity have their own defaults.
//!
//! The response is 202 with `{"status":"taken","id":"backup-118","revision":0}` once the notification is durable.
//! Otherwise it lists all errors:
//! ```json
//! {"status":"refused","reasons":["`severity` is \"bad\"; it must be info, warning, error or critical"]}
//! ```
//! | code | meaning |
//! |---|---|
//! | 202 | the notification is durable; repeating it, or sending a lower revision, has no effect |
//! | 400 | the body is invalid, or has more than 50,000 objects and lists |
//! | 401 | the bearer token is missing or wrong |
//! | 403 | no token is configured, and the request does not come from this machine, or another account posts `instances-provision-failed` |
//! | 405 | the method is not `POST` |
//! | 408 | the body did not arrive within 10 s |
//! | 409 | the id and revision were already used for another `kind`, `resource` or `severity` |
//! | 413 | the body is larger than 1 MiB |
//! | 415 | the `content-type` is not `application/json` |
//! | 422 | no integration subscribes to an error or critical notification; only the detectors have received it |
//! | 429 | 64 requests are in progress |
//! | 503 | a store fails, the notification is not durable within 30 s, the router has stopped, or the token cannot be read |
//!
//! After 408, 429, 503 or no response, send the same request again, with the same id. It is delivered once, even across
//! restarts: the router stores the last 65,536 ids.
//!
//! Without a token, only loopback connections are accepted. The `host` header must be `localhost` or an IP address, and
//! there must be no headers of a proxy. So web pages in a browser on this machine cannot send notifications. Behind a
//! reverse proxy, [set a token](Notifications::with_token).
//!
//! # Limits
//! At most 128 connections are open. A further one replaces the one that has been idle for the longest time, so idle and
//! slow clients do not block the others.
//!
//! HTTP/1, optionally [with TLS](Status::with_tls). The health checks and metrics need no token: to hide them, listen on
//! loopback, or put a reverse proxy in front.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod access;
mod alertmanager;
mod api;
mod cloud;
mod connections;
mod error;
mod health;
mod intake;
mod integration_store;
mod log_limit;
mod manual;
mod metrics;
mod monitor;
mod notifications;
mod opening;
mod page;
mod peers;
mod proxy;
mod response;
mod serve;
mod standby;
mod status_page;
mod tls;

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::alertmanager::fuzz as alerts;
}

#[doc(hidden)]
pub use access::{
    local::OtherAccounts,
    node_token::{cluster_in_token, node_token},
};
pub use error::{StatusError, StatusErrorKind};
pub use integration_store::{IntegrationError, IntegrationStore, StoredIntegration};
#[doc(hidden)]
pub use notifications::BatchError;
pub use notifications::Notifications;
pub use peers::{AgentRole, AgentStatus, PeerRole, Peers};
pub use serve::{Bound, Status};
pub use standby::Standby;
pub use status_page::StatusPage;
#[doc(hidden)]
pub use tidegate_health::HealthReport;
pub use tls::Tls;
