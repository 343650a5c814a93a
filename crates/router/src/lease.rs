//! The permission to deliver, for a router whose state is shared with other machines.

use std::collections::BTreeSet;
use std::future::{pending, poll_fn};
use std::ops::ControlFlow;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::{RouterError, RouterErrorKind};

/// The most issues that an error names.
const MAX_NAMED: usize = 10;

/// The permission of a router to call its sinks. See [`RouterBuilder::with_lease`](crate::RouterBuilder::with_lease).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lease {
    /// Calls may start before this instant. After it, the router pauses until it receives a later one.
    Until(Instant),
    /// Another router has taken over.
    Lost,
}

/// The present lease of a router, and whether its store has fenced it.
#[derive(Debug, Clone, Default)]
pub(crate) struct LeaseWatch {
    /// `None` if the router needs no lease.
    lease: Option<watch::Receiver<Lease>>,
    is_fenced: watch::Sender<bool>,
    /// An instant that has passed, although the monotonic clock does not show it.
    outdated: Option<Instant>,
}

impl LeaseWatch {
    pub(crate) fn new(lease: watch::Receiver<Lease>) -> Self {
        Self { lease: Some(lease), ..Self::default() }
    }

    /// Returns whether the router has a lease at all.
    pub(crate) fn is_required(&self) -> bool {
        self.lease.is_some()
    }

    fn present(&self) -> Option<Lease> {
        if *self.is_fenced.borrow() {
            return Some(Lease::Lost);
        }
        let lease = self.lease.as_ref()?;
        Some(if lease.has_changed().is_ok() { *lease.borrow() } else { Lease::Lost })
    }

    /// Returns whether a sink may be called now.
    pub(crate) fn is_valid(&self) -> bool {
        self.present().is_none_or(|lease| match lease {
            Lease::Until(end) => Instant::now() < end && self.outdated != Some(end),
            Lease::Lost => false,
        })
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.present() == Some(Lease::Lost)
    }

    /// Records that the monotonic clock has missed this time, as it does while a machine sleeps.
    pub(crate) fn skip(&mut self, missed: Duration) {
        if let Some(Lease::Until(end)) = self.present()
            && end.saturating_duration_since(Instant::now()) <= missed
        {
            self.outdated = Some(end);
        }
    }

    /// Waits for another lease. Never returns once it is lost. Cancel-safe.
    pub(crate) async fn changed(&mut self) {
        let Some(lease) = &mut self.lease else { return pending().await };
        if lease.changed().await.is_err() {
            pending::<()>().await;
        }
    }

    /// Waits until the lease is lost.
    pub(crate) async fn lost(mut self) {
        let mut is_fenced = self.is_fenced.subscribe();
        let lost = async {
            let Some(lease) = &mut self.lease else { return pending().await };
            // An error means that the sender was dropped.
            let _ = lease.wait_for(|lease| *lease == Lease::Lost).await;
        };
        tokio::select! {
            biased;
            () = lost => {}
            _ = async { is_fenced.wait_for(|is_fenced| *is_fenced).await.is_ok() } => {}
        }
    }

    /// Waits until the lease is valid, and polls `work` until it is not. Returns `None` if that is first.
    pub(crate) async fn while_valid<F: Future>(&mut self, mut work: Pin<&mut F>) -> Option<F::Output> {
        while !self.is_valid() {
            self.changed().await;
        }
        loop {
            let Some(Lease::Until(end)) = self.present() else {
                return if self.is_valid() { Some(work.await) } else { None };
            };
            let mut expiry = pin!(tokio::time::sleep_until(end));
            // A process that wakes must not poll the work before the timer has fired.
            let step = poll_fn(|context| {
                if !self.is_valid() {
                    return Poll::Ready(ControlFlow::Break(None));
                }
                match work.as_mut().poll(context) {
                    Poll::Ready(output) => Poll::Ready(ControlFlow::Break(Some(output))),
                    Poll::Pending => expiry.as_mut().poll(context).map(ControlFlow::Continue),
                }
            });
            if let ControlFlow::Break(output) = step.await {
                return output;
            }
        }
    }

    /// Runs `work`, and suspends it while the lease is invalid. So a call of a sink also starts no further request.
    pub(crate) async fn guard<F: Future>(mut self, work: F) -> F::Output {
        let mut work = pin!(work);
        loop {
            if let Some(output) = self.while_valid(work.as_mut()).await {
                return output;
            }
        }
    }
}

/// A store that ends its router at the first [`StoreErrorKind::Fenced`], also for a caller other than the engine.
pub(crate) struct FencedState {
    pub(crate) state: Arc<dyn StateStore>,
    pub(crate) lease: LeaseWatch,
}

impl FencedState {
    fn check(&self, error: &StoreError) {
        if error.kind() == StoreErrorKind::Fenced && !self.lease.is_fenced.send_replace(true) {
            tracing::warn!(error = error as &dyn std::error::Error, "the store has fenced the router");
        }
    }
}

#[async_trait]
impl StateStore for FencedState {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await.inspect_err(|error| self.check(error))
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        if self.lease.is_lost() {
            return Err(StoreError::new(StoreErrorKind::Fenced, "the router has lost its lease"));
        }
        self.state.save(changes).await.inspect_err(|error| self.check(error))
    }
}

/// Returns the error of a router that has lost its lease, with the IDs of the issues that it has sent `unsaved`.
pub(crate) fn fenced(unsaved: &BTreeSet<String>) -> RouterError {
    let mut context = "the router has stopped".to_owned();
    if !unsaved.is_empty() {
        let mut names: Vec<String> = unsaved.iter().take(MAX_NAMED).cloned().collect();
        names.extend((unsaved.len() > MAX_NAMED).then(|| format!("and {} more in the log", unsaved.len() - MAX_NAMED)));
        context = format!("{context} after sending unsaved issues, which can stay open ({})", names.join(", "));
    }
    RouterError::new(RouterErrorKind::Fenced, context)
}
