//! The permission to deliver, for a router whose state is shared with other machines.

use std::fmt;
use std::future::{pending, poll_fn};
use std::ops::ControlFlow;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_base::Clock;
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};
use tokio::sync::watch;
use tokio::time::Instant;

/// The context of the error of a router that has lost its lease.
pub(crate) const STOPPED: &str = "the router has stopped";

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
    /// Shared by all clones. `None` until the router is built.
    wall_clock: Option<Arc<Mutex<WallClock>>>,
}

/// Measures a lease by the router's clock too, because the monotonic clock stands still while a machine sleeps.
struct WallClock {
    clock: Arc<dyn Clock>,
    /// The last check, by both clocks.
    checked_at: (DateTime<Utc>, Instant),
    /// The end of the present lease, and the last check before it arrived. The machine may have slept since that check.
    lease: Option<(Instant, (DateTime<Utc>, Instant))>,
}

impl fmt::Debug for WallClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WallClock").field("lease", &self.lease).finish_non_exhaustive()
    }
}

impl WallClock {
    fn is_before(&mut self, end: Instant) -> bool {
        let now = self.clock.now();
        self.lease.take_if(|(known, _)| *known != end);
        let (_, (since, since_instant)) = *self.lease.get_or_insert((end, self.checked_at));
        self.checked_at = (now, Instant::now());
        (now - since).to_std().unwrap_or_default() < end.saturating_duration_since(since_instant)
    }
}

impl LeaseWatch {
    pub(crate) fn new(lease: watch::Receiver<Lease>) -> Self {
        Self { lease: Some(lease), ..Self::default() }
    }

    /// Lets a lease also expire by `clock`.
    pub(crate) fn set_clock(&mut self, clock: Arc<dyn Clock>) {
        let checked_at = (clock.now(), Instant::now());
        self.wall_clock = Some(Arc::new(Mutex::new(WallClock { clock, checked_at, lease: None })));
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
            Lease::Until(end) => {
                let wall_clock =
                    self.wall_clock.as_ref().map(|clock| clock.lock().unwrap_or_else(PoisonError::into_inner));
                wall_clock.is_none_or(|mut clock| clock.is_before(end)) && Instant::now() < end
            }
            Lease::Lost => false,
        })
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.present() == Some(Lease::Lost)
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
