//! The alerts that a standby has received, and that no active agent has saved yet.

use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use tidegate_base::SystemClock;
use tidegate_router::Alert;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::relay::{Progress, Receipt};
use crate::response::Refusal;
use buffer::{Batch, Buffer, MAX_ALERTS, MAX_BYTES};

mod buffer;

/// How long a client waits for the active agent. Prometheus waits for 10 s.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(8);
/// The pause after a failure, and between two requests for the progress.
const RETRY: Duration = Duration::from_millis(250);

/// The reason why alerts were not saved.
#[derive(Debug, Clone)]
pub(crate) enum Unsaved {
    /// Another attempt can succeed.
    Pending(String),
    /// The active agent has processed the alerts, and saves them when it can.
    Accepted(Receipt),
    /// The active agent has processed the alerts, and refused some.
    Refused(String),
}

impl Unsaved {
    pub(crate) fn into_refusal(self) -> Refusal {
        match self {
            Self::Pending(reason) | Self::Accepted(Receipt { reason, .. }) => Refusal::temporary(reason),
            Self::Refused(reason) => Refusal::new(StatusCode::CONFLICT, reason),
        }
    }
}

#[derive(Default)]
pub(crate) struct KeptAlerts {
    state: Mutex<State>,
    added: Notify,
    clock: SystemClock,
}

#[derive(Default)]
struct State {
    buffer: Buffer,
    /// The requests that wait for the result of the next attempt.
    waiting: Vec<oneshot::Sender<Result<(), Unsaved>>>,
    /// Why the last attempt has saved nothing. Requests do not wait then: Prometheus would hold back its other alerts.
    failure: Option<String>,
}

impl KeptAlerts {
    pub(crate) fn len(&self) -> usize {
        self.state().buffer.len()
    }

    /// Keeps `alerts`, and returns the result of the next attempt to submit them, or the failure of the last one.
    pub(crate) async fn add(&self, alerts: Vec<Alert>) -> Result<(), Unsaved> {
        if alerts.is_empty() {
            return Ok(());
        }
        let (sender, result) = oneshot::channel();
        let (left_out, failure) = {
            let mut state = self.state();
            state.waiting.retain(|waiting| !waiting.is_closed());
            state.waiting.push(sender);
            let left_out =
                alerts.into_iter().map(|alert| state.buffer.add(alert, &self.clock)).filter(|is_kept| !is_kept);
            (left_out.count(), state.failure.clone())
        };
        self.added.notify_one();
        if left_out > 0 {
            let limit = format!("{MAX_ALERTS} alerts or {} MiB", MAX_BYTES >> 20);
            return Err(Unsaved::Refused(format!(
                "refused {left_out} alerts, because a standby keeps at most {limit}"
            )));
        }
        if let Some(reason) = failure {
            return Err(Unsaved::Pending(reason));
        }
        let Ok(result) = timeout(CONFIRM_TIMEOUT, result).await else {
            let reason = "the active agent does not respond";
            self.state().fail(reason);
            return Err(Unsaved::Pending(reason.to_owned()));
        };
        result.unwrap_or_else(|_| Err(Unsaved::Pending("the server stops or restarts".to_owned())))
    }

    /// Passes the alerts to `submit` in the order of their arrival, once for each router. Polls `progress` until the
    /// accepted ones are saved.
    pub(crate) async fn drain<S, P>(&self, submit: impl Fn(Vec<Alert>) -> S, progress: impl Fn() -> P) -> Infallible
    where
        S: Future<Output = Result<(), Unsaved>>,
        P: Future<Output = Result<Progress, String>>,
    {
        let mut poll_at = Instant::now();
        loop {
            if self.state().buffer.has_accepted() && Instant::now() >= poll_at {
                // No alert is submitted without it, because a new router needs the earlier ones first.
                match progress().await {
                    Ok(progress) => self.state().apply(&progress),
                    Err(reason) => {
                        self.state().fail(&reason);
                        sleep(RETRY).await;
                        continue;
                    }
                }
                poll_at = Instant::now() + RETRY;
            }
            match self.submit_due(&submit).await {
                Err(Unsaved::Pending(_)) => sleep(RETRY).await,
                _ if self.state().buffer.has_accepted() => drop(timeout_at(poll_at, self.added.notified()).await),
                _ => self.added.notified().await,
            }
        }
    }

    /// Submits the alerts that the router has not accepted yet, and answers their requests.
    async fn submit_due<S>(&self, submit: impl Fn(Vec<Alert>) -> S) -> Result<(), Unsaved>
    where
        S: Future<Output = Result<(), Unsaved>>,
    {
        let (batches, waiting) = {
            let mut state = self.state();
            (state.buffer.batches(&self.clock), std::mem::take(&mut state.waiting))
        };
        let mut result = Ok(());
        for Batch { alerts, last_number, .. } in batches {
            let submitted = submit(alerts).await;
            let submitted = self.state().record(last_number, submitted);
            result = submitted.and(result);
            if matches!(result, Err(Unsaved::Pending(_))) {
                break;
            }
        }
        for request in waiting {
            // The client may have disconnected.
            let _ = request.send(result.clone());
        }
        result
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Records the result of the batch that ends with `last_number`. Returns `Pending` if it must be repeated.
    fn record(&mut self, last_number: u64, result: Result<(), Unsaved>) -> Result<(), Unsaved> {
        match &result {
            Ok(()) => self.confirm(last_number),
            // Repeating these would block the resolves that make room.
            Err(Unsaved::Refused(reason)) => {
                tracing::warn!(reason, "the active agent refused alerts");
                self.confirm(last_number);
            }
            Err(Unsaved::Accepted(Receipt { epoch, reason })) => {
                self.fail(reason);
                if !self.buffer.accept(*epoch, last_number) {
                    return Err(Unsaved::Pending(reason.clone()));
                }
            }
            Err(Unsaved::Pending(reason)) => self.fail(reason),
        }
        result
    }

    fn confirm(&mut self, last_number: u64) {
        self.buffer.confirm(last_number);
        self.failure = None;
    }

    fn apply(&mut self, progress: &Progress) {
        self.buffer.apply(progress);
        self.failure.take_if(|_| progress.open.is_none());
    }

    fn fail(&mut self, reason: &str) {
        if self.failure.replace(reason.to_owned()).is_none() {
            tracing::warn!(reason, "keeping alerts until an active agent has saved them");
        }
    }
}
