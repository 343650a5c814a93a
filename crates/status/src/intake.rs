//! `POST /v1/notifications`, and the steps that it shares with posted alerts.

use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::header::{ALLOW, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, post};
use futures::future::join_all;
use tidegate_event::{ControlPlaneEvent, Notification, Signal};
use tidegate_router::{Handle, RouterError, RouterErrorKind};
use tokio::time::sleep;

use crate::access::local::Client;
use crate::access::{Area, Token};
use crate::monitor::Monitor;
use crate::response::Refusal;
use crate::{Notifications, health};
use acknowledged::{Acknowledged, Known, Summary};
pub(crate) use body::read as read_body;
pub(crate) use fields::quoted;
pub(crate) use gate::{Gate, Permit};
use parse::{ParsedBody, ParsedNotification};
use verdict::Verdict;

mod acknowledged;
mod body;
mod fields;
pub(crate) mod forward;
mod gate;
pub(crate) mod heartbeats;
mod parse;
pub(crate) mod tree;
mod verdict;

pub(crate) const PATH: &str = "/v1/notifications";
/// The time limit for making a notification durable.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit if a store fails.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(2);

/// Accepts notifications for a router.
pub(crate) struct Intake {
    pub(crate) handle: Handle,
    notifications: Notifications,
    pub(crate) gate: Gate,
    acknowledged: Mutex<Acknowledged>,
    /// The status page. Its users may also stop the monitoring.
    page: Option<Arc<Monitor>>,
}

impl Intake {
    pub(crate) fn new(handle: Handle, notifications: Notifications) -> Self {
        let gate = Gate::new(Token::new(Area::Notifications, notifications.token.clone()));
        Self { handle, notifications, gate, acknowledged: Mutex::default(), page: None }
    }

    pub(crate) fn with_page(self, page: Option<Arc<Monitor>>) -> Self {
        Self { page, ..self }
    }

    /// Waits for a call that saves something, unless the state is down. The error is the cause, for the client.
    ///
    /// Prometheus sends one request after the other, so a request that is held delays all later alerts.
    pub(crate) async fn durable<T>(&self, call: impl Future<Output = Result<T, RouterError>>) -> Result<T, String> {
        tokio::select! {
            biased;
            result = self.wait_for(call) => result,
            why = self.handle.outage() => Err(format!("a store fails: {why}")),
        }
    }

    /// Like [`durable`](Self::durable), but waits briefly while the state is down.
    pub(crate) async fn wait_for<T>(&self, call: impl Future<Output = Result<T, RouterError>>) -> Result<T, String> {
        tokio::select! {
            biased;
            result = call => result.map_err(|error| match error.kind() {
                RouterErrorKind::Stopped => "the router has stopped".to_owned(),
                _ => error.to_string(),
            }),
            why = self.store_failure() => Err(format!("a store fails: {why}")),
            () = sleep(PUBLISH_TIMEOUT) => Err(format!("storage did not respond within {} s", PUBLISH_TIMEOUT.as_secs())),
        }
    }

    async fn accept(&self, request: Request) -> Result<Response, Refusal> {
        let (head, body) = request.into_parts();
        self.gate.authorize(&head).await?;
        let (body, _permit) = self.gate.read(&head, body, body::MAX_MIB).await?;
        tree::check_size(&body)?;
        let parsed = ParsedBody::parse(&body, self.notifications.clock.system_time());
        let parsed = parsed.map_err(|reasons| Refusal::with_reasons(StatusCode::BAD_REQUEST, reasons))?;
        self.check_effects(&head, parsed.all()).await?;
        // It reads the state first, so the router may not have the notifications yet when an outage is known.
        match self.wait_for(self.publish_new(parsed.all())).await {
            Ok(verdicts) => verdict::respond(&parsed, &verdicts),
            Err(cause) => {
                let reason = format!("{cause}; the notification may be stored. Send it again with the same id");
                let id = parsed.all().first().map(|first| first.notification.id.as_str());
                tracing::warn!(id, reason, "a notification was not acknowledged");
                Err(Refusal::temporary(reason))
            }
        }
    }

    /// Refuses an event that stops the monitoring, unless its sender is trusted, or has a token that allows changes.
    async fn check_effects(&self, head: &Parts, all: &[ParsedNotification]) -> Result<(), Refusal> {
        let stops = |one: &&Notification| matches!(ControlPlaneEvent::effect_of(one), Some(Signal::Retired { .. }));
        let Some(Notification { kind, .. }) = all.iter().map(|one| &one.notification).find(stops) else {
            return Ok(());
        };
        if self.notifications.token.is_some() || Client::of(head).await.check().is_ok() {
            return Ok(());
        }
        if let Some(page) = &self.page
            && page.authorize(head).await.is_ok()
        {
            return Ok(());
        }
        let reason = format!(
            "`{kind}` stops the monitoring of a cluster; post it as root, as the agent's user, or with a bearer token that gives \
             full access to the status page"
        );
        let refusal = Refusal::new(StatusCode::FORBIDDEN, reason);
        self.gate.warn(head, &refusal);
        Err(refusal)
    }

    /// Publishes the notifications that the router has not stored before, or that had no recipient. Returns a verdict for each.
    async fn publish_new(&self, all: &[ParsedNotification]) -> Result<Vec<Verdict>, RouterError> {
        let found = join_all(all.iter().map(|one| self.find(&one.notification))).await;
        let (mut signals, mut has_conflict, mut in_request) = (Vec::new(), Vec::new(), Acknowledged::default());
        for (one, (summary, known)) in all.iter().zip(&found) {
            let known = if *known == Known::No { in_request.add(*summary) } else { *known };
            match known {
                Known::Yes if self.handle.missing_recipient(&one.notification).await?.is_none() => {}
                Known::No | Known::Yes => signals.extend(one.signals()),
                Known::Conflict => {}
            }
            has_conflict.push(known == Known::Conflict);
        }
        if !signals.is_empty() {
            self.handle.publish(signals).await?;
        }
        let mut verdicts = Vec::with_capacity(all.len());
        for ((one, (summary, _)), has_conflict) in all.iter().zip(found).zip(has_conflict) {
            // A concurrent request may have been faster.
            verdicts.push(if has_conflict || self.acknowledged().add(summary) == Known::Conflict {
                Verdict::Conflict
            } else {
                self.handle.missing_recipient(&one.notification).await?.map_or(Verdict::Taken, Verdict::NoRecipient)
            });
        }
        Ok(verdicts)
    }

    /// Returns whether a notification was acknowledged before, also before a restart.
    async fn find(&self, notification: &Notification) -> (Summary, Known) {
        let summary = Summary::of(notification);
        let is_unknown = self.acknowledged().find(summary) == Known::No;
        // If the store cannot be read, publishing waits until it works.
        if is_unknown && let Ok(Some(stored)) = self.handle.notification(&notification.id).await {
            self.acknowledged().add(Summary::of(&stored));
        }
        (summary, self.acknowledged().find(summary))
    }

    /// Returns the error of a store that fails after a short time, so that the client need not wait longer.
    async fn store_failure(&self) -> String {
        sleep(FAILURE_TIMEOUT).await;
        match health::store_failing(&self.handle).await {
            Some(why) => why,
            None => pending().await,
        }
    }

    fn acknowledged(&self) -> MutexGuard<'_, Acknowledged> {
        self.acknowledged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn route(intake: Intake) -> MethodRouter<Handle> {
    let accept = async |State(intake): State<Arc<Intake>>, request: Request| intake.accept(request).await;
    post(accept).fallback(async |request: Request| wrong_method(&request)).with_state(Arc::new(intake))
}

fn wrong_method(request: &Request) -> Response {
    let reason = format!("{} is not supported; use POST", request.method());
    Refusal::new(StatusCode::METHOD_NOT_ALLOWED, reason).with_header(ALLOW, "POST").into_response()
}

/// Requires JSON. A web page in a browser can send text and forms to any address, but not JSON.
fn check_content_type(headers: &HeaderMap) -> Result<(), Refusal> {
    let found = headers.get(CONTENT_TYPE);
    let kind = found.and_then(|found| found.to_str().ok()).and_then(|found| found.split(';').next());
    if kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json")) {
        return Ok(());
    }
    let found =
        found.map_or_else(|| "missing".to_owned(), |found| fields::quoted(&String::from_utf8_lossy(found.as_bytes())));
    let reason = format!("`content-type` is {found}; it must be application/json");
    Err(Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, reason))
}
