use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use tidegate_base::{Clock, SystemClock};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};

use crate::{Dialect, Harmless, ProbeStep, Progress, Step, Transport, preview};

/// The most requests per delivery. A protocol that polls the result of a queued request needs about ten; more means an
/// endless loop in the dialect.
const MAX_REQUESTS: usize = 64;

/// A [`Sink`] that sends the requests of a [`Dialect`] over a [`Transport`].
///
/// The items of a batch are delivered one after the other. After the first failure, the rest are returned as
/// [`Untouched`](Outcome::Untouched): the problem is the service, not the item.
///
/// A delivery fails as [`Unconfirmed`](SinkErrorKind::Unconfirmed) if a request may have been sent but has no complete
/// response, and if it fails in any way after a request that may have been applied. That is any request with a 2xx or
/// 5xx response, except `GET`, `HEAD` and those marked [`Harmless`]. The original error is then the source, and its
/// retry-after time is kept. An error that is [`unapplied`](SinkError::unapplied) stays as it is.
///
/// The sink has no state, so a call may be dropped at any await.
pub struct HttpSink<D, T> {
    dialect: D,
    transport: T,
    clock: Arc<dyn Clock>,
}

/// A [`Dialect`] whose sink has a builder. It provides [`HttpSink::builder`].
pub trait HasBuilder {
    /// The builder of the sink.
    type Builder;

    /// Returns a builder with the default settings.
    fn sink_builder() -> Self::Builder;
}

impl<D: HasBuilder, T> HttpSink<D, T> {
    /// Returns a builder with the default settings.
    pub fn builder() -> D::Builder {
        D::sink_builder()
    }
}

impl<D: Dialect, T: Transport> HttpSink<D, T> {
    /// Creates a sink that uses the system clock.
    pub fn new(dialect: D, transport: T) -> Self {
        Self { dialect, transport, clock: Arc::new(SystemClock::new()) }
    }

    /// Sets the clock whose [system time](Clock::system_time) the dialect gets. Waits between steps use the runtime's timer.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Returns the dialect.
    pub fn dialect(&self) -> &D {
        &self.dialect
    }

    async fn deliver_one(&self, delivery: &Delivery, fields: &FieldValues) -> Outcome {
        let mut exchange = Exchange::new(&self.transport);
        loop {
            match self.dialect.step_with_fields(delivery, fields, &exchange.responses, self.clock.system_time()) {
                Ok(Step::Send { after, request }) => {
                    if let Err(error) = exchange.send(after, request).await {
                        return exchange.fail(error);
                    }
                }
                Ok(Step::Done(outcome)) => return exchange.end(outcome),
                Err(error) => return exchange.fail(error),
            }
        }
    }
}

/// The responses to one delivery's requests so far.
struct Exchange<'a, T> {
    transport: &'a T,
    responses: Vec<Response<Bytes>>,
    /// Whether the service may have applied one of the requests.
    may_have_applied: bool,
    /// The progress of the last request that had one.
    progress: Option<Progress>,
}

impl<'a, T: Transport> Exchange<'a, T> {
    fn new(transport: &'a T) -> Self {
        Self { transport, responses: Vec::new(), may_have_applied: false, progress: None }
    }

    async fn send(&mut self, after: Duration, mut request: Request<Bytes>) -> Result<(), SinkError> {
        if self.responses.len() >= MAX_REQUESTS {
            let context = format!("the delivery did not finish within {MAX_REQUESTS} requests");
            return Err(SinkError::new(SinkErrorKind::Unconfirmed, context));
        }
        if !after.is_zero() {
            tokio::time::sleep(after).await;
        }
        let harmless = is_harmless(&request);
        if let Some(progress) = request.extensions_mut().remove() {
            self.progress = Some(progress);
        }
        let response = self.transport.send(request).await?;
        self.may_have_applied |= !harmless && may_have_applied(response.status());
        self.responses.push(response);
        Ok(())
    }

    /// Returns the outcome of a delivery that ends with `error`.
    fn fail(&self, error: SinkError) -> Outcome {
        let error = self.judge(error);
        let may_have_applied = self.may_have_applied || error.kind().may_have_applied();
        match &self.progress {
            Some(Progress(receipt)) if may_have_applied => Outcome::Failed(error.with_receipt(receipt.clone())),
            _ => Outcome::Failed(error),
        }
    }

    /// Converts `error` to `Unconfirmed` if an earlier request may have been applied.
    fn judge(&self, error: SinkError) -> SinkError {
        if !self.may_have_applied || error.kind().may_have_applied() || error.is_unapplied() {
            return error;
        }
        let message = "a request failed after an earlier one that may have been applied";
        let unconfirmed = SinkError::new(SinkErrorKind::Unconfirmed, message);
        error.retry_after().into_iter().fold(unconfirmed, SinkError::with_retry_after).with_source(error)
    }

    fn end(&self, outcome: Outcome) -> Outcome {
        match outcome {
            Outcome::Failed(error) => self.fail(error),
            Outcome::Untouched if self.may_have_applied => {
                let context = "the delivery was abandoned after a request that may have been applied";
                self.fail(SinkError::new(SinkErrorKind::Unconfirmed, context))
            }
            outcome => outcome,
        }
    }
}

fn is_harmless(request: &Request<Bytes>) -> bool {
    matches!(*request.method(), Method::GET | Method::HEAD) || request.extensions().get::<Harmless>().is_some()
}

/// Returns whether the service may have applied a request with this response. A 5xx leaves it open.
fn may_have_applied(status: StatusCode) -> bool {
    status.is_success() || status.is_server_error()
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<D: Dialect, T: Transport> Sink for HttpSink<D, T> {
    fn profile(&self) -> &Profile {
        self.dialect.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.deliver_with_fields(batch, &[]).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let none = FieldValues::new();
        let mut outcomes = Vec::with_capacity(batch.len());
        for (index, delivery) in batch.iter().enumerate() {
            let outcome = self.deliver_one(delivery, fields.get(index).unwrap_or(&none)).await;
            let failed = matches!(outcome, Outcome::Failed(_));
            outcomes.push(outcome);
            if failed {
                break;
            }
        }
        outcomes.resize(batch.len(), Outcome::Untouched);
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let mut exchange = Exchange::new(&self.transport);
        loop {
            match self.dialect.probe(&exchange.responses, self.clock.system_time())? {
                ProbeStep::Send { after, request } => exchange.send(after, request).await?,
                ProbeStep::Done(probe) => return Ok(probe),
            }
        }
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.dialect.listener()
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.preview_with_fields(delivery, &FieldValues::new())
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        Ok(match self.dialect.step_with_fields(delivery, fields, &[], self.clock.system_time())? {
            Step::Send { request, .. } => preview(&request),
            Step::Done(Outcome::Rejected(reason)) => format!("The sink would send nothing: {reason}."),
            Step::Done(_) => "The sink would send nothing.".to_owned(),
        })
    }
}

impl<D, T> fmt::Debug for HttpSink<D, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpSink").finish_non_exhaustive()
    }
}
