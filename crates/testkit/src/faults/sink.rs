use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use futures::future::{BoxFuture, FutureExt, pending};
use tidegate_sink::{Delivery, Listener, Outcome, Probe, Profile, Reason, Sink, SinkError};

use super::{Fault, Faults};
use crate::Crash;
use crate::shared::Shared;

/// A sink that injects faults into the calls of an inner sink. Clones share the faults.
///
/// ```
/// use tidegate_sink::{Outcome, Sink, SinkErrorKind};
/// use tidegate_testkit::faults::{Fault, FaultySink, Script};
/// use tidegate_testkit::model::BatchService;
/// use tidegate_testkit::sample;
///
/// # futures::executor::block_on(async {
/// let service = BatchService::new("logs");
/// let sink = FaultySink::new(service.clone(), Script::new([Fault::lost(SinkErrorKind::Unconfirmed)]));
/// let batch = [sample::delivery(sample::log("started"))];
///
/// assert_eq!(sink.deliver(&batch).await.unwrap_err().kind(), SinkErrorKind::Unconfirmed);
/// assert_eq!(service.count(batch[0].id), 1, "applied, although the call failed");
/// assert!(matches!(sink.deliver(&batch).await.unwrap()[0], Outcome::Accepted(_)));
/// # });
/// ```
#[derive(Clone)]
pub struct FaultySink<S> {
    sink: S,
    faults: Shared<Box<dyn Faults>>,
    crash: Crash,
}

impl<S: Sink> FaultySink<S> {
    /// Injects `faults` into the calls of `sink`.
    pub fn new(sink: S, faults: impl Faults + 'static) -> Self {
        Self { sink, faults: Shared::new(Box::new(faults)), crash: Crash::never() }
    }

    /// Replaces the faults.
    pub fn with_faults(mut self, faults: impl Faults + 'static) -> Self {
        self.faults = Shared::new(Box::new(faults));
        self
    }

    /// Simulates a process that ends with `crash`: before a call has an effect, or after it.
    pub fn with_crash(mut self, crash: Crash) -> Self {
        self.crash = crash;
        self
    }

    /// Returns the inner sink.
    pub fn inner(&self) -> &S {
        &self.sink
    }

    pub(crate) fn inner_mut(&mut self) -> &mut S {
        &mut self.sink
    }

    fn deliver_with<'a>(
        &'a self,
        batch: &'a [Delivery],
        fault: Fault,
    ) -> BoxFuture<'a, Result<Vec<Outcome>, SinkError>> {
        async move {
            match fault {
                Fault::None => self.sink.deliver(batch).await,
                Fault::Fail { kind, applied, retry_after } => {
                    assert!(!applied || kind.may_have_applied(), "{kind} errors mean that nothing was applied");
                    self.apply(applied, batch).await;
                    let error = SinkError::new(kind, "an injected fault");
                    Err(retry_after.into_iter().fold(error, SinkError::with_retry_after))
                }
                Fault::Reject => Ok(vec![Outcome::Rejected(Reason::new("an injected fault")); batch.len()]),
                Fault::Untouched => Ok(vec![Outcome::Untouched; batch.len()]),
                Fault::Hang { applied } => {
                    self.apply(applied, batch).await;
                    pending().await
                }
                Fault::Panic => self.panic(),
                Fault::Partial { done, rest } => self.split(batch, done, *rest).await,
            }
        }
        .boxed()
    }

    /// Applies a batch whose response is lost.
    async fn apply(&self, applied: bool, batch: &[Delivery]) {
        if applied {
            let _ = self.sink.deliver(batch).await;
        }
    }

    async fn split(&self, batch: &[Delivery], done: usize, rest: Fault) -> Result<Vec<Outcome>, SinkError> {
        let (front, back) = batch.split_at(done.min(batch.len()));
        let mut outcomes = if front.is_empty() { Vec::new() } else { self.sink.deliver(front).await? };
        if !back.is_empty() {
            match self.deliver_with(back, rest).await {
                Ok(more) => outcomes.extend(more),
                Err(error) => outcomes.extend(back.iter().map(|_| Outcome::Failed(error.clone()))),
            }
        }
        Ok(outcomes)
    }

    #[expect(clippy::panic, reason = "the panic is an injected fault")]
    fn panic(&self) -> ! {
        panic!("an injected panic of the sink {}", self.sink.profile().destination())
    }
}

#[async_trait]
impl<S: Sink> Sink for FaultySink<S> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.crash.point().await;
        let fault = self.faults.lock().next(batch);
        let delivered = self.deliver_with(batch, fault).await;
        self.crash.point().await;
        delivered
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.sink.listener()
    }
}

impl<S: fmt::Debug> fmt::Debug for FaultySink<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FaultySink").field("sink", &self.sink).field("crash", &self.crash).finish_non_exhaustive()
    }
}
