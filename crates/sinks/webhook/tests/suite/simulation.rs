//! The receiver mock in the router's fault simulation: requests fail in every way, the receiver changes its secret, and the
//! router crashes at any await. At the end, the receiver has the last event of every issue, and each message once and in
//! order.

mod bulk;
mod promises;
mod rules;

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use serde_json::Value;
use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind};
use tidegate_http::{Transport, TransportError};
use tidegate_router::{Integration, STORE_FAILING, Subscription};
use tidegate_sink_webhook::{Webhook, WebhookSink};
use tidegate_testkit::Crash;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::server;

use self::rules::{AlteredTransport, after, before};
use crate::common::{OLD_SECRET, SECRET};
use tidegate_harness::simulation::altered::Altered;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, NetworkFaults, Service};
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::retry_after::RetryAfterChecker;
use tidegate_harness::simulation::truth::Truth;

const NAME: &str = "webhook";

pub(crate) struct Receiver {
    clock: SimulatedClock,
    mock: WebhookReceiver,
    faults: NetworkFaults,
    random: Random,
    accepts_secret: bool,
    violations: Arc<Mutex<Vec<String>>>,
}

impl Receiver {
    pub(crate) fn new(seed: u64, clock: SimulatedClock) -> Self {
        // Separate random numbers, so that the rest of the schedule is the same as the router's own.
        let mut random = Random::seeded(seed ^ 0x3eb0);
        let mock = WebhookReceiver::new([SECRET]).with_clock(clock);
        let faults = NetworkFaults::new(random.fork());
        Self { clock, mock, faults, random, accepts_secret: true, violations: Arc::default() }
    }

    fn set_accepts_secret(&mut self, accepts: bool) {
        self.accepts_secret = accepts;
        self.mock.set_secrets([if accepts { SECRET } else { OLD_SECRET }]);
    }
}

/// The mock, with the errors of typical receivers.
struct ReceiverService(WebhookReceiver);

impl Service for ReceiverService {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        self.0.answer(request)
    }

    fn throttled(&self, retry_after: Option<u64>) -> Response<Bytes> {
        let mut response = server::text(429, "slow down");
        if let Some(seconds) = retry_after {
            response.headers_mut().insert("retry-after", seconds.into());
        }
        response
    }

    fn internal_error(&self, _: &Request<Bytes>, random: &mut Random) -> Response<Bytes> {
        let pick = usize::try_from(random.below(8)).expect("a small number");
        let mut response = server::text([500, 502, 503, 503, 504, 408, 404, 422][pick], "upstream");
        if pick == 2 {
            response.headers_mut().insert("retry-after", (1 + random.below(30)).into());
        }
        response
    }

    fn refusal(&self, _: &Request<Bytes>, _: &mut Random) -> Response<Bytes> {
        server::text(401, "who are you?")
    }
}

fn webhook() -> Webhook {
    WebhookSink::builder()
        .with_url("https://receiver.example.com/hook")
        .with_secret(Secret::literal(SECRET))
        .build_dialect()
        .expect("a webhook")
}

impl Guest for Receiver {
    fn integration(&mut self, crash: &Crash) -> Integration {
        let service = Arc::new(ReceiverService(self.mock.clone()));
        let transport = FaultyTransport { service, faults: self.faults.clone(), crash: crash.clone() };
        let sink = WebhookSink::new(webhook(), AlteredTransport(transport)).with_clock(self.clock);
        let sink = RetryAfterChecker::new(sink, Arc::clone(&self.violations));
        let sink = Altered::new(sink).with_before(before).with_after(after);
        let kinds = [EventKind::Issue, EventKind::Notification, EventKind::Log];
        Integration::new(NAME, sink, Subscription::new(kinds))
    }

    fn step(&mut self) -> Option<String> {
        match self.random.below(20) {
            0 => {
                self.set_accepts_secret(!self.accepts_secret);
                Some(format!("the receiver accepts the secret: {}", self.accepts_secret))
            }
            1 => Some(format!("the receiver is down: {}", self.faults.toggle_outage())),
            _ => None,
        }
    }

    fn recover(&mut self) {
        self.faults.stop();
        self.set_accepts_secret(true);
    }

    fn check(&self, saved: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
        let mut violations = self.violations.lock().expect("a lock").clone();
        // Events about failing stores are delivered before they are stored, so a crash may change the text of the close.
        violations.extend(self.mock.complaints().into_iter().filter(|complaint| !complaint.contains(STORE_FAILING)));
        if !violations.is_empty() {
            return Err(format!("violations of the receiver's rules: {}", violations.join("; ")));
        }
        promises::check(&self.mock, saved, truth)
    }
}

/// Records the bodies of all attempts.
struct RecordingTransport<T> {
    transport: T,
    bodies: Arc<Mutex<Vec<Value>>>,
}

#[async_trait]
impl<T: Transport> Transport for RecordingTransport<T> {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let body = serde_json::from_slice(request.body()).expect("JSON");
        self.bodies.lock().expect("a lock").push(body);
        self.transport.send(request).await
    }
}
