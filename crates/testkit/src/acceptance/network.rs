//! Network faults that every sink must report alike.

use std::fmt::Debug;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::EventKind;
use tidegate_sink::SinkErrorKind::{Throttled, Unavailable, Unconfirmed, Unreachable};
use tidegate_sink::{Delivery, Outcome, Sink, SinkError};
use tokio::net::TcpSocket;

use super::{Endpoint, Expected, Mock, SinkTests, deliver, deliver_until_accepted};
use crate::sample::{self, Episode};
use crate::server::{Fault, Point, RandomServerFaults, RetryAfter, Server};

/// The number of runs with random faults.
const SEEDS: u64 = 30;

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_network(&self) {
        println!("network faults");
        let rig = self.rig().await;
        let url = rig.server.url();
        let scheme = url.split(':').next().unwrap_or_default();
        assert_unreachable(|closed| (self.sink)(&closed.replacen("http", scheme, 1))).await;
        let Some(server) = rig.server.as_http() else { return };
        assert_faults(&rig.sink, server, self.expected.clone()).await;
        if rig.profile().kinds().contains(EventKind::Issue) {
            for seed in 0..SEEDS {
                self.check_random_faults(seed).await;
            }
        }
    }

    /// Delivers four episodes while a third of the requests fails.
    async fn check_random_faults(&self, seed: u64) {
        println!("random faults with seed {seed}");
        let rig = self.rig().await;
        rig.server.as_http().expect("an HTTP server").set_faults(RandomServerFaults::new(Random::seeded(seed), 3));
        for number in 0..4 {
            let disk = Episode::numbered("disk-usage", number);
            let receipt = deliver_until_accepted(&rig, disk.open(), None).await;
            let receipt = deliver_until_accepted(&rig, disk.update(), receipt).await;
            let closed = disk.close();
            deliver_until_accepted(&rig, closed.clone(), receipt).await;
            self.assert_shown(&rig.mock, &closed);
        }
        (self.after_faults)(&rig.mock);
    }
}

/// Checks the errors that `sink` reports for the common faults of `server` and for those in `own`.
///
/// # Panics
/// If one differs.
pub async fn assert_faults(sink: &impl Sink, server: &Server, own: impl IntoIterator<Item = Expected>) {
    let common = [
        (Fault::None, None, None),
        (Fault::throttled(RetryAfter::Seconds(4)), Some(Throttled), Some(4)),
        (Fault::throttled(RetryAfter::Date(Duration::from_secs(9))), Some(Throttled), Some(9)),
        (Fault::status(500), Some(Unavailable), None),
        (Fault::status_after(503), Some(Unavailable), None),
        (Fault::Close(Point::Request), Some(Unconfirmed), None),
        (Fault::Reset(Point::Applied), Some(Unconfirmed), None),
    ];
    for (fault, kind, retry_after) in common.into_iter().chain(own) {
        server.script([fault.clone()]);
        let outcome = deliver(sink, &any_delivery(sink)).await;
        assert_eq!(error(&outcome).map(SinkError::kind), kind, "{fault:?}: {outcome:?}");
        assert_eq!(error(&outcome).and_then(SinkError::retry_after), retry_after.map(Duration::from_secs), "{fault:?}");
    }
}

/// Checks that a sink, built for the URL of a closed port, reports it as unreachable.
///
/// # Panics
/// If it does not.
pub async fn assert_unreachable<S: Sink>(sink: impl FnOnce(&str) -> S) {
    let port = ClosedPort::reserve();
    let sink = sink(&port.url());
    let outcome = deliver(&sink, &any_delivery(&sink)).await;
    assert_eq!(error(&outcome).map(SinkError::kind), Some(Unreachable), "{outcome:?}");
    match sink.probe().await {
        Ok(probe) => assert!(probe.proven().is_empty(), "the probe of a closed port: {probe:?}"),
        Err(error) => assert_eq!(error.kind(), Unreachable, "{error:?}"),
    }
}

fn any_delivery(sink: &impl Sink) -> Delivery {
    let kind = sink.profile().kinds().iter().next().expect("the sink accepts a kind of event");
    sample::delivery(sample::event(kind, 1))
}

fn error(outcome: &Outcome) -> Option<&SinkError> {
    match outcome {
        Outcome::Failed(error) => Some(error),
        _ => None,
    }
}

/// A local port that refuses connections: it is reserved, but nothing listens on it.
#[derive(Debug)]
pub struct ClosedPort(TcpSocket);

#[expect(clippy::missing_panics_doc, reason = "only without a free port")]
impl ClosedPort {
    /// Reserves a free port.
    pub fn reserve() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        Self(socket)
    }

    /// Returns `http://127.0.0.1:<port>`.
    pub fn url(&self) -> String {
        format!("http://{}", self.0.local_addr().expect("an address"))
    }
}
