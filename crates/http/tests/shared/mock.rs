//! A sink together with the mock of its service.

#![allow(dead_code, reason = "each sink uses its own part")]

use std::fmt;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::Random;
use tidegate_event::{IssueEvent, Severity};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Fault, Point, RandomServerFaults, Server};

use crate::common::{deliver, deliver_episode, deliver_until_accepted};

/// A mock from the testkit.
pub(crate) trait Mock: Clone + Send + Sync + 'static {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes>;
    /// Returns what was wrong with the requests so far.
    fn complaints(&self) -> Vec<String>;
    fn shown(&self, issue: &IssueEvent) -> Shown;
}

/// Starts a local server with `mock` behind it.
pub(crate) async fn serve(mock: &impl Mock) -> Server {
    let mock = mock.clone();
    Server::start(move |request| mock.respond(request)).await
}

/// A sink and its mock. Each call checks that the mock has no complaints.
pub(crate) struct MockedSink<S, M> {
    pub(crate) sink: S,
    pub(crate) mock: M,
    _server: Server,
}

impl<S: Sink, M: Mock> MockedSink<S, M> {
    /// Starts the mock behind a server with `fault`, and builds the sink for the server's URL.
    pub(crate) async fn new(mock: M, fault: Fault, build: impl FnOnce(&str) -> S) -> Self {
        let server = serve(&mock).await.with_fault(fault);
        Self { sink: build(&server.url()), mock, _server: server }
    }
}

impl<S: fmt::Debug, M> fmt::Debug for MockedSink<S, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sink.fmt(f)
    }
}

#[async_trait]
impl<S: Sink, M: Mock> Sink for MockedSink<S, M> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let outcomes = self.sink.deliver(batch).await;
        assert_eq!(self.mock.complaints(), [""; 0]);
        outcomes
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }
}

/// Delivers whole episodes while a third of the requests fails at random. Each episode must then be shown once, as closed.
/// `check` runs at the end of each seed.
pub(crate) async fn assert_delivers_despite_faults<S: Sink, M: Mock>(
    mock: impl Fn() -> M,
    sink: impl Fn(&str) -> S,
    check: impl Fn(&M),
) {
    for seed in 0..30 {
        let mock = mock();
        let server = serve(&mock).await.with_faults(RandomServerFaults::new(Random::seeded(seed), 3));
        let sink = sink(&server.url());
        for number in 0..4 {
            let closed = deliver_episode(&sink, &Episode::numbered("disk-usage", number)).await;
            assert_eq!(mock.shown(&closed), Shown { open: false, copies: 1 }, "seed {seed}, issue {number}");
        }
        assert_eq!(mock.complaints(), [""; 0], "seed {seed}");
        check(&mock);
    }
}

/// Opens a warning and raises it to critical, once for each request of the rise, which fails before or after it is applied.
/// `check` runs after the rise, with a description of the fault.
pub(crate) async fn lose_each_response_of_a_rise<S: Sink, M: Mock>(
    mock: impl Fn() -> M,
    sink: impl Fn(&str) -> S,
    check: impl Fn(&M, &str),
) {
    let rise = async |faults: Vec<Fault>| {
        let mock = mock();
        let server = serve(&mock).await;
        let sink = sink(&server.url());
        let disk = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&sink, disk.update_at(Severity::Warning), None).await;
        let before = server.received().len();
        server.script(faults.clone());
        deliver_until_accepted(&sink, disk.update_at(Severity::Critical), receipt).await;
        check(&mock, &format!("{faults:?}"));
        server.received().len() - before
    };
    let requests = rise(Vec::new()).await;
    assert!(requests > 1);
    let scripts = (0..requests).flat_map(|step| {
        let faults = [Fault::Reset(Point::Applied), Fault::Reset(Point::Request), Fault::status_after(502)];
        faults.map(|fault| [vec![Fault::None; step], vec![fault]].concat())
    });
    futures::future::join_all(scripts.map(rise)).await;
}

/// Loses the response to the first message of a warning, which becomes critical before the retry.
pub(crate) async fn lose_the_first_response_before_a_rise<S: Sink>(mock: &impl Mock, sink: impl Fn(&str) -> S) {
    let server = serve(mock).await;
    let sink = sink(&server.url());
    let disk = Episode::new("disk-usage");
    server.script([Fault::Reset(Point::Applied)]);
    let outcome = deliver(&sink, &sample::delivery(disk.update_at(Severity::Warning))).await;
    let Outcome::Failed(error) = outcome else { panic!("{outcome:?}") };
    deliver_until_accepted(&sink, disk.update_at(Severity::Critical), error.receipt().cloned()).await;
}
