use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use futures::future::{BoxFuture, FutureExt, pending};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Reason, Sink, SinkError};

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

    async fn call(&self, batch: &[Delivery], fields: Option<&[FieldValues]>) -> Result<Vec<Outcome>, SinkError> {
        self.crash.point().await;
        let fault = self.faults.lock().next(batch);
        let delivered = self.deliver_with(batch, fields, fault).await;
        self.crash.point().await;
        delivered
    }

    fn deliver_with<'a>(
        &'a self,
        batch: &'a [Delivery],
        fields: Option<&'a [FieldValues]>,
        fault: Fault,
    ) -> BoxFuture<'a, Result<Vec<Outcome>, SinkError>> {
        async move {
            match fault {
                Fault::None => self.forward(batch, fields).await,
                Fault::Fail { kind, applied, retry_after } => {
                    assert!(!applied || kind.may_have_applied(), "{kind} errors mean that nothing was applied");
                    self.apply(applied, batch, fields).await;
                    let error = SinkError::new(kind, "an injected fault");
                    Err(retry_after.into_iter().fold(error, SinkError::with_retry_after))
                }
                Fault::Reject => Ok(vec![Outcome::Rejected(Reason::new("an injected fault")); batch.len()]),
                Fault::Untouched => Ok(vec![Outcome::Untouched; batch.len()]),
                Fault::Hang { applied } => {
                    self.apply(applied, batch, fields).await;
                    pending().await
                }
                Fault::Panic => self.panic(),
                Fault::Partial { done, rest } => self.split(batch, fields, done, *rest).await,
            }
        }
        .boxed()
    }

    async fn forward(&self, batch: &[Delivery], fields: Option<&[FieldValues]>) -> Result<Vec<Outcome>, SinkError> {
        match fields {
            Some(fields) => self.sink.deliver_with_fields(batch, fields).await,
            None => self.sink.deliver(batch).await,
        }
    }

    /// Applies a batch whose response is lost.
    async fn apply(&self, applied: bool, batch: &[Delivery], fields: Option<&[FieldValues]>) {
        if applied {
            let _ = self.forward(batch, fields).await;
        }
    }

    async fn split(
        &self,
        batch: &[Delivery],
        fields: Option<&[FieldValues]>,
        done: usize,
        rest: Fault,
    ) -> Result<Vec<Outcome>, SinkError> {
        let (front, back) = batch.split_at(done.min(batch.len()));
        let (front_fields, back_fields) = fields.map(|fields| fields.split_at(done.min(fields.len()))).unzip();
        let mut outcomes = if front.is_empty() { Vec::new() } else { self.forward(front, front_fields).await? };
        if !back.is_empty() {
            match self.deliver_with(back, back_fields, rest).await {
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
#[deny(clippy::missing_trait_methods)]
impl<S: Sink> Sink for FaultySink<S> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.call(batch, None).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        self.call(batch, Some(fields)).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.sink.preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.sink.preview_with_fields(delivery, fields)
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
