//! The network between a sink and a simulated service, with every kind of fault.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::Random;
use tidegate_http::{Transport, TransportError, TransportErrorKind};
use tidegate_testkit::{Crash, server};

/// The time limit of a request.
const TIMEOUT: Duration = Duration::from_secs(15);

/// A simulated service, and the responses of the real one when it fails.
pub trait Service: Send + Sync {
    /// Applies `request` and returns the response.
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes>;
    /// Returns the response to too many requests, with or without a `Retry-After` in seconds.
    fn throttled(&self, retry_after: Option<u64>) -> Response<Bytes>;
    /// Returns an internal error, which does not tell whether the request was applied.
    fn internal_error(&self, request: &Request<Bytes>, random: &mut Random) -> Response<Bytes>;
    /// Returns a temporary refusal, such as for a key that is being replaced. The request was not applied.
    fn refusal(&self, request: &Request<Bytes>, random: &mut Random) -> Response<Bytes>;
}

enum Fault {
    None,
    /// Not sent.
    Refused,
    /// The connection closes without a response.
    Lost {
        applied: bool,
    },
    /// No response within the time limit.
    TimedOut {
        applied: bool,
    },
    Throttled(Option<u64>),
    Failed {
        applied: bool,
        response: Response<Bytes>,
    },
}

/// Random faults between a sink and its service. Clones share their state.
#[derive(Clone)]
pub struct NetworkFaults {
    random: Arc<Mutex<Random>>,
    stopped: Arc<AtomicBool>,
    outage: Arc<AtomicBool>,
}

impl NetworkFaults {
    pub fn new(random: Random) -> Self {
        Self { random: Arc::new(Mutex::new(random)), stopped: Arc::default(), outage: Arc::default() }
    }

    /// Stops all faults for good.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Relaxed);
    }

    /// Starts or ends an outage. Returns whether the service is down now.
    pub fn toggle_outage(&self) -> bool {
        !self.outage.fetch_xor(true, Ordering::Relaxed)
    }

    fn next(&self, service: &dyn Service, request: &Request<Bytes>) -> Fault {
        if self.stopped.load(Ordering::Relaxed) {
            return Fault::None;
        }
        let mut random = self.random.lock().expect("a lock");
        if self.outage.load(Ordering::Relaxed) {
            return if random.one_in(5) { Fault::TimedOut { applied: random.one_in(2) } } else { Fault::Refused };
        }
        let applied = random.one_in(2);
        match random.below(100) {
            0..5 => Fault::Refused,
            5..17 => Fault::Lost { applied },
            17..20 => Fault::TimedOut { applied },
            20..25 => Fault::Throttled(random.one_in(2).then(|| 1 + random.below(90))),
            25..34 => Fault::Failed { applied, response: service.internal_error(request, &mut random) },
            34..36 => Fault::Failed { applied, response: server::text(502, "<html>Please log in.</html>") },
            36..38 => Fault::Failed { applied: false, response: service.refusal(request, &mut random) },
            _ => Fault::None,
        }
    }

    fn latency(&self) -> Duration {
        self.random.lock().expect("a lock").duration(Duration::from_millis(400))
    }
}

/// A transport to a simulated service. Each start of the process gets a new one.
pub struct FaultyTransport {
    pub service: Arc<dyn Service>,
    pub faults: NetworkFaults,
    pub crash: Crash,
}

impl FaultyTransport {
    async fn apply(&self, request: &Request<Bytes>) -> Response<Bytes> {
        tokio::time::sleep(self.faults.latency()).await;
        let response = self.service.respond(request);
        self.crash.point().await;
        tokio::time::sleep(self.faults.latency()).await;
        response
    }

    async fn apply_if(&self, applied: bool, request: &Request<Bytes>) {
        if applied {
            let _ = self.apply(request).await;
        }
    }
}

#[async_trait]
impl Transport for FaultyTransport {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let failed = |kind| Err(TransportError::new(kind, "a fault of the simulation"));
        self.crash.point().await;
        match self.faults.next(&*self.service, &request) {
            Fault::None => Ok(self.apply(&request).await),
            Fault::Refused => failed(TransportErrorKind::Unreachable),
            Fault::Lost { applied } => {
                self.apply_if(applied, &request).await;
                failed(TransportErrorKind::Interrupted)
            }
            Fault::TimedOut { applied } => {
                self.apply_if(applied, &request).await;
                tokio::time::sleep(TIMEOUT).await;
                failed(TransportErrorKind::TimedOut)
            }
            Fault::Throttled(retry_after) => Ok(self.service.throttled(retry_after)),
            Fault::Failed { applied, response } => {
                self.apply_if(applied, &request).await;
                Ok(response)
            }
        }
    }
}
