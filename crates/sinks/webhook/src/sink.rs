use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use chrono::TimeDelta;
use tidegate_base::{Clock, SystemClock};
use tidegate_http::{HttpTransport, OptionalBody, Transport, TransportErrorKind};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};

use crate::Webhook;
use crate::format::BatchStep;
use crate::payload::Payload;
use crate::response::Reply;

/// The time after which a call sends no further requests and returns the rest as untouched. A lane aborts a call after two
/// minutes, and would then repeat the accepted items as well.
const CALL_TIME: TimeDelta = TimeDelta::seconds(30);

/// A [`Sink`] that posts to a [`Webhook`] over a [`Transport`].
///
/// Unlike [`HttpSink`](tidegate_http::HttpSink), it sends many items in one request. The requests of a call are sent in order.
/// After a failure, the rest are returned as [`Untouched`](Outcome::Untouched), unless the receiver rejected one issue or notification.
///
/// The sink has no state, so a call may be dropped at any await.
pub struct WebhookSink<T = HttpTransport> {
    webhook: Webhook,
    transport: T,
    clock: Arc<dyn Clock>,
}

impl<T: Transport> WebhookSink<T> {
    /// Creates a sink that uses the system clock.
    pub fn new(webhook: Webhook, transport: T) -> Self {
        Self { webhook, transport, clock: Arc::new(SystemClock::new()) }
    }

    /// Sets the clock for timestamps and signatures.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    async fn post(&self, payload: &Payload) -> Reply {
        let (mut request, masks) = match self.webhook.request(payload, self.clock.system_time()) {
            Ok(prepared) => prepared,
            Err(error) => return Reply::Failed(error),
        };
        request.extensions_mut().insert(OptionalBody);
        match self.transport.send(request).await {
            Ok(response) => self.webhook.interpret(&response, &masks, self.clock.system_time()),
            // The status was 2xx. A custom transport may ignore `OptionalBody`.
            Err(error) if error.kind() == TransportErrorKind::TooLarge => Reply::Accepted,
            Err(error) => Reply::Failed(error.into()),
        }
    }
}

#[async_trait]
impl<T: Transport> Sink for WebhookSink<T> {
    fn profile(&self) -> &Profile {
        self.webhook.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut outcomes = vec![Outcome::Untouched; batch.len()];
        let mut steps: VecDeque<BatchStep> = self.webhook.steps(batch)?.into();
        let is_grown = Delivery::grown_bytes(batch).is_some();
        let start = self.clock.steady_time();
        while let Some(step) = steps.pop_front() {
            let payload = match step {
                BatchStep::Post(payload) => payload,
                BatchStep::Skip(index, receipt) => {
                    outcomes[index] = Outcome::Accepted(receipt);
                    continue;
                }
            };
            let reply = self.post(&payload).await;
            // The router must detect that a grown batch is too large, or it would keep that size.
            if matches!(reply, Reply::TooLarge(_)) && payload.len() > 1 && !is_grown {
                let (first, second) = payload.split();
                steps.push_front(BatchStep::Post(second));
                steps.push_front(BatchStep::Post(first));
                continue;
            }
            // Logs and metrics stay in order, so nothing may overtake a rejected batch.
            let stop = match &reply {
                Reply::Failed(_) => true,
                Reply::Rejected(_) => payload.is_batch(),
                Reply::TooLarge(_) => is_grown,
                Reply::Accepted => false,
            };
            let outcome = outcome(reply, &payload);
            for index in payload.indices() {
                outcomes[index] = outcome.clone();
            }
            if stop || self.clock.steady_time() - start > CALL_TIME {
                break;
            }
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let (request, masks) = self.webhook.probe()?;
        let response = self.transport.send(request).await?;
        self.webhook.interpret_probe(&response, &masks, self.clock.system_time())
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        let Some(BatchStep::Post(payload)) = self.webhook.steps(std::slice::from_ref(delivery))?.into_iter().next()
        else {
            return Ok("The sink would send nothing.".to_owned());
        };
        let (request, _) = self.webhook.request(&payload, self.clock.system_time())?;
        Ok(tidegate_http::preview(&request))
    }
}

fn outcome(reply: Reply, payload: &Payload) -> Outcome {
    match reply {
        Reply::Accepted => Outcome::Accepted(payload.receipt()),
        Reply::TooLarge(reason) | Reply::Rejected(reason) => Outcome::Rejected(reason),
        Reply::Failed(error) => Outcome::Failed(error),
    }
}

impl<T> fmt::Debug for WebhookSink<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookSink").field("webhook", &self.webhook).finish_non_exhaustive()
    }
}
