use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_event::Event;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError, SinkErrorKind};
use tokio::time::Instant;

use crate::stores::summary;

/// The response to a call of the sink.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Response {
    /// Accepts all events, with the number of the call as the receipt.
    Accept,
    Reject,
    /// Rejects the call if it has such an event.
    RejectIf(fn(&Event) -> bool),
    Fail(SinkErrorKind),
    /// Fails with a rate limit and this `Retry-After`.
    Throttle(Duration),
    /// Accepts all events after a delay.
    Late(Duration),
    /// Fails after a delay.
    FailLate(Duration, SinkErrorKind),
    /// Returns this many accepted outcomes, for a batch of any size.
    Outcomes(usize),
    /// Accepts all events, and reports that it has discarded this many.
    Discard(u64),
    Hang,
    Panic,
}

impl Response {
    /// Rejects the lines and notifications that start with `bad`.
    pub(crate) const REJECT_BAD: Self = Self::RejectIf(|event| summary(event).starts_with("bad"));
}

/// A sink that records its calls, and responds by a script. Clones share their state.
#[derive(Clone)]
pub(crate) struct MockSink {
    profile: Profile,
    shared: Arc<Mutex<Shared>>,
}

struct Shared {
    script: VecDeque<Response>,
    /// The response after the end of the script.
    always: Response,
    calls: Vec<Call>,
    probes: usize,
}

/// A call of the sink.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) at: Instant,
    pub(crate) batch: Vec<Delivery>,
    pub(crate) accepted: bool,
}

impl Call {
    pub(crate) fn events(&self) -> Vec<String> {
        self.batch.iter().map(|delivery| summary(&delivery.event)).collect()
    }

    pub(crate) fn prior(&self) -> Option<u64> {
        self.batch[0].prior.as_ref().map(|receipt| receipt.read().expect("its own receipt"))
    }
}

impl MockSink {
    pub(crate) fn new(destination: &str) -> Self {
        Self::with(Profile::new(destination))
    }

    pub(crate) fn with(profile: Profile) -> Self {
        let shared = Shared { script: VecDeque::new(), always: Response::Accept, calls: Vec::new(), probes: 0 };
        Self { profile, shared: Arc::new(Mutex::new(shared)) }
    }

    /// Adds responses to the script.
    pub(crate) fn next(&self, responses: impl IntoIterator<Item = Response>) -> &Self {
        self.lock().script.extend(responses);
        self
    }

    /// Sets the response after the end of the script.
    pub(crate) fn always(&self, response: Response) -> &Self {
        self.lock().always = response;
        self
    }

    pub(crate) fn calls(&self) -> Vec<Call> {
        self.lock().calls.clone()
    }

    /// Returns the number of probes.
    pub(crate) fn probes(&self) -> usize {
        self.lock().probes
    }

    /// Returns the accepted events, in order.
    pub(crate) fn accepted(&self) -> Vec<String> {
        self.lock().calls.iter().filter(|call| call.accepted).flat_map(Call::events).collect()
    }

    pub(crate) fn clones(&self) -> usize {
        Arc::strong_count(&self.shared)
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().expect("no test panics here")
    }
}

#[async_trait]
impl Sink for MockSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let (number, response) = {
            let mut shared = self.lock();
            let response = shared.script.pop_front().unwrap_or(shared.always);
            shared.calls.push(Call { at: Instant::now(), batch: batch.to_vec(), accepted: false });
            (shared.calls.len(), response)
        };
        match response {
            Response::Reject => return Ok(vec![Outcome::Rejected(Reason::new("no")); batch.len()]),
            Response::RejectIf(is_invalid) if batch.iter().any(|delivery| is_invalid(&delivery.event)) => {
                return Ok(vec![Outcome::Rejected(Reason::new("invalid")); batch.len()]);
            }
            Response::Fail(kind) => return Err(SinkError::new(kind, "the script")),
            Response::Throttle(wait) => {
                return Err(SinkError::new(SinkErrorKind::Throttled, "the script").with_retry_after(wait));
            }
            Response::Outcomes(count) => return Ok(vec![Outcome::Accepted(None); count]),
            Response::Discard(count) => {
                let note = tidegate_sink::BulkNote::Discarded { count, why: "too old".to_owned() }.to_receipt();
                return Ok(vec![Outcome::Accepted(note); batch.len()]);
            }
            Response::Hang => return std::future::pending().await,
            Response::Panic => panic!("a scripted panic"),
            Response::Late(wait) => tokio::time::sleep(wait).await,
            Response::FailLate(wait, kind) => {
                tokio::time::sleep(wait).await;
                return Err(SinkError::new(kind, "the script"));
            }
            Response::Accept | Response::RejectIf(_) => {}
        }
        self.lock().calls[number - 1].accepted = true;
        let receipt = Receipt::new(&number).expect("a number is JSON");
        Ok(vec![Outcome::Accepted(Some(receipt)); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let mut shared = self.lock();
        shared.probes += 1;
        match shared.always {
            Response::Fail(kind) => Err(SinkError::new(kind, "the script")),
            _ => Ok(Probe::new()),
        }
    }
}
