//! Sinks with the mock of an AWS service, behind a server or a router.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use tidegate_aws::AwsConnection;
use tidegate_base::{Random, Secret};
use tidegate_event::EventKind;
use tidegate_router::{Handle, Health, Integration, Router, Subscription};
use tidegate_sink::Sink;
use tidegate_store::{MemoryLog, MemoryState, Space, StateStore};
use tidegate_testkit::ManualClock;
use tidegate_testkit::TokioClock;
use tidegate_testkit::acceptance::{HttpMock, SinkTests, pass_idle_time};
use tidegate_testkit::model::{CloudWatchService, LogsService};
use tidegate_testkit::server::Server;
use tokio::time::Instant;

use crate::client::{MockClient, SECRET, connection};

/// The mock of an AWS service.
pub trait Mock: HttpMock {
    /// The kind of events for the simulation.
    const KIND: EventKind;

    /// Returns a response with an error.
    fn error(reply: Reply) -> Response<Bytes>;
}

impl Mock for LogsService {
    const KIND: EventKind = EventKind::Log;

    fn error(reply: Reply) -> Response<Bytes> {
        match reply {
            Reply::Throttled(delay) => Self::throttled(delay.map(milliseconds)),
            Reply::Refused(_) => logs_error("InvalidParameterException"),
            _ => logs_response(503, r#"{"__type":"ServiceUnavailableException"}"#),
        }
    }
}

impl Mock for CloudWatchService {
    const KIND: EventKind = EventKind::Metric;

    fn error(reply: Reply) -> Response<Bytes> {
        match reply {
            Reply::Throttled(delay) => Self::throttled(delay.map(milliseconds)),
            Reply::Refused(datum) => Self::refused(datum),
            _ => Self::failed(503),
        }
    }
}

fn milliseconds(delay: Duration) -> u64 {
    delay.as_millis().try_into().expect("a short delay")
}

/// Creates a response of CloudWatch Logs.
pub fn logs_response(status: u16, body: &str) -> Response<Bytes> {
    let response = Response::builder().status(status).header("content-type", "application/x-amz-json-1.1");
    let response = response.header("x-amzn-requestid", "6a0f1c52-7b3d-4e19-8c44-5f2a9d0b1e37");
    response.body(Bytes::copy_from_slice(body.as_bytes())).expect("a response")
}

/// Creates an error of CloudWatch Logs.
pub fn logs_error(code: &str) -> Response<Bytes> {
    logs_response(400, &format!(r#"{{"__type":"{code}","message":"In other words."}}"#))
}

/// Returns an HTTP client that sends all requests to a mock.
pub fn client(mock: &impl Mock) -> MockClient {
    let mock = mock.clone();
    MockClient::new(move |request| Some(mock.respond(request)))
}

/// Starts a server for a mock, at the time of the samples.
pub async fn serve(mock: &impl Mock) -> Server {
    let mock = mock.clone();
    Server::start(move |request| mock.respond(request)).await.with_clock(ManualClock::new())
}

/// Returns the tests of every sink. The connection has a session token, which is a secret too.
pub fn sink_tests<M: Mock, S: Sink + fmt::Debug + 'static>(
    mock: fn() -> M,
    sink: fn(AwsConnection) -> S,
) -> SinkTests<S, M> {
    let sink_for_url = move |url: &str| {
        let builder = connection(ManualClock::new()).with_endpoint(url);
        sink(builder.with_session_token(Secret::literal("s3cret/session-token")).build().expect("a connection"))
    };
    SinkTests::new(mock, async |mock: M| serve(&mock).await, sink_for_url).with_secrets([SECRET, "s3cret"])
}

/// The reply of a service to one request.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Reply {
    Normal,
    /// The request is applied, and the response is lost.
    Lost,
    Unavailable,
    /// With the delay that the service requires.
    Throttled(Option<Duration>),
    /// The request is invalid, with the number of the invalid datum.
    Refused(Option<usize>),
}

impl Reply {
    /// Returns the response to a request; `None` if it is lost.
    pub fn respond<M: Mock>(self, mock: &M, request: &Request<Bytes>) -> Option<Response<Bytes>> {
        match self {
            Self::Normal => Some(mock.respond(request)),
            Self::Lost => {
                mock.respond(request);
                None
            }
            error => Some(M::error(error)),
        }
    }
}

#[derive(Debug, Clone)]
pub struct Call {
    pub at: Instant,
    pub reply: Reply,
}

/// A router that delivers to a mock, in simulated time.
pub struct Simulation<M> {
    pub clock: TokioClock,
    pub calls: Arc<Mutex<Vec<Call>>>,
    pub mock: M,
    pub handle: Handle,
    state: Arc<MemoryState>,
    running: tokio::task::JoinHandle<()>,
}

impl<M: Mock> Simulation<M> {
    /// Starts the router. `reply` returns the reply to a request by its number.
    pub fn new<S: Sink + 'static>(
        mock: impl FnOnce(TokioClock) -> M,
        sink: fn(AwsConnection) -> S,
        reply: impl FnMut(usize, &Request<Bytes>) -> Reply + Send + 'static,
    ) -> Self {
        let clock = TokioClock::new();
        let mock = mock(clock);
        let calls = Arc::<Mutex<Vec<Call>>>::default();
        let (service, recorded, reply) = (mock.clone(), Arc::clone(&calls), Mutex::new(reply));
        let client = MockClient::new(move |request| {
            let mut recorded = recorded.lock().expect("no panic");
            let reply = (reply.lock().expect("no panic"))(recorded.len(), request);
            recorded.push(Call { at: Instant::now(), reply });
            reply.respond(&service, request)
        });
        // With a delay, the requests of a delivery can run in parallel.
        let client = client.with_delay(Duration::from_millis(20));
        let sink = sink(connection(clock).with_http_client(client).build().expect("a connection"));
        let state = Arc::new(MemoryState::new());
        let router = Router::builder()
            .with_storage(MemoryLog::new(), Arc::clone(&state))
            .with_integration(Integration::new("aws", sink, Subscription::new([M::KIND])))
            .with_clock(clock)
            .with_random(Random::seeded(1))
            .build()
            .expect("a router");
        let handle = router.handle();
        let running = tokio::spawn(async move { drop(router.run().await.expect("no error")) });
        Self { clock, calls, mock, handle, state, running }
    }

    pub async fn health(&self) -> Health {
        self.handle.snapshot().await.expect("a snapshot").integrations.remove(0).health
    }

    /// Runs for three hours, in which everything is delivered. Returns the calls and the number of dead letters.
    pub async fn finish(self) -> (M, Vec<Call>, usize) {
        pass_idle_time(&self.handle, Duration::from_hours(3), Duration::from_mins(5)).await;
        self.handle.stop();
        self.running.await.expect("no panic");
        assert_eq!(self.mock.violations(), [""; 0]);
        let dead_letters = self.state.load(Space::DeadLetter, "").await.expect("a state").len();
        let calls = self.calls.lock().expect("no panic").clone();
        (self.mock, calls, dead_letters)
    }
}

/// Checks that the requests after a throttled one wait for the required delay, except for those that were running.
pub fn assert_delays(calls: &[Call], seed: u64) {
    for (number, call) in calls.iter().enumerate() {
        let Reply::Throttled(Some(delay)) = call.reply else { continue };
        let next = calls[number + 1..].iter().find(|other| other.at - call.at > Duration::from_millis(25));
        assert!(next.is_none_or(|next| next.at - call.at >= delay), "seed {seed}: {call:?}");
    }
}
