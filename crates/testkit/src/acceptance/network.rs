//! Network faults that every sink must report alike.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::{EventKind, IssueEvent};
use tidegate_sink::SinkErrorKind::{Throttled, Unavailable, Unconfirmed, Unreachable};
use tidegate_sink::{Delivery, Outcome, Receipt, Sink, SinkError};
use tokio::net::TcpSocket;

use super::{Attempts, Endpoint, Expected, Mock, Rig, SinkTests, deliver, rule};
use crate::sample::{self, Episode};
use crate::server::{Fault, Point, RandomServerFaults, RetryAfter, Server};

/// The number of runs with random faults.
const SEEDS: u64 = 30;

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_network(&self) {
        println!("network faults");
        let rig = self.rig().await;
        let port = ClosedPort::reserve();
        if let Some(url) = with_port(&rig.server.url(), &port.url()) {
            let sink = (self.sink)(&url);
            assert_delivery_unreachable(&sink).await;
            if !has_offline_probe(&rig).await {
                assert_probe_unreachable(&sink).await;
            }
        } else {
            println!("skipped the closed port, because the URL has no port");
        }
        let Some(server) = rig.server.as_http() else { return };
        assert_faults(&rig.sink, server, self.expected.clone()).await;
        if rig.profile().kinds().contains(EventKind::Issue) {
            for seed in 0..SEEDS {
                self.check_random_faults(seed).await;
            }
        }
    }

    /// Delivers four episodes while a third of the requests fails.
    ///
    /// The real router would omit some updates, and add an issue about the failures.
    async fn check_random_faults(&self, seed: u64) {
        println!("random faults with seed {seed}");
        let rig = self.rig().await;
        rig.server.as_http().expect("an HTTP server").set_faults(RandomServerFaults::new(Random::seeded(seed), 3));
        for number in 0..4 {
            let disk = Episode::numbered("disk-usage", number);
            let [open, updated, closed] = [disk.open(), disk.update(), disk.close()];
            let mut attempts = Attempts::default();
            for issue in [open, updated, closed.clone()] {
                attempts.retry(&rig, issue).await.unwrap_or_else(|error| rule::DELIVERED.fail(error));
            }
            self.assert_shown(&rig.mock, &closed);
        }
        (self.after_faults)(&rig.mock);
    }
}

/// Returns whether the probe sends no request, and so checks only the settings.
async fn has_offline_probe(rig: &Rig<impl Sink, impl Mock, impl Endpoint>) -> bool {
    let before = rig.server.requests();
    // Other protocols may count only messages as requests.
    rig.server.as_http().is_some() && rig.probe().await.is_ok() && rig.server.requests() == before
}

/// Retries as the router does, but without its waits, until `issue` is accepted. Returns the receipt.
///
/// `prior` is the receipt of an accepted event. Without one, `issue` is the first event of its episode.
///
/// # Panics
/// If the issue is rejected or never accepted.
pub async fn deliver_until_accepted(sink: &impl Sink, issue: IssueEvent, prior: Option<Receipt>) -> Option<Receipt> {
    let mut attempts = prior.map(Attempts::after).unwrap_or_default();
    attempts.retry(sink, issue).await.unwrap_or_else(|error| rule::DELIVERED.fail(error));
    attempts.receipt().cloned()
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
    for (number, (fault, kind, retry_after)) in (1..).zip(common.into_iter().chain(own)) {
        server.script([fault.clone()]);
        let first = server.received().len();
        // The router never repeats an event as a first attempt, so each fault gets another one.
        let outcome = deliver(sink, &any_delivery(sink, number)).await;
        // A client may repeat a search whose connection was lost, as `HttpTransport` does.
        let is_search = server.received().get(first).is_some_and(|received| received.request.method().is_safe());
        if is_search && matches!((&fault, &outcome), (Fault::Close(_) | Fault::Reset(_), Outcome::Accepted(_))) {
            continue;
        }
        let found = (error(&outcome).map(SinkError::kind), error(&outcome).and_then(SinkError::retry_after));
        let expected = (kind, retry_after.map(Duration::from_secs));
        rule::ERROR_KIND.check(found == expected, format_args!("{fault}: {outcome:?} instead of {expected:?}"));
    }
}

/// Checks that a sink, built for the URL of a closed port, reports it as unreachable.
///
/// # Panics
/// If it does not.
pub async fn assert_unreachable<S: Sink>(sink: impl FnOnce(&str) -> S) {
    let port = ClosedPort::reserve();
    let sink = sink(&port.url());
    assert_delivery_unreachable(&sink).await;
    assert_probe_unreachable(&sink).await;
}

/// Returns the HTTP URL `other` with the scheme of `url`; `None` if that has no port.
fn with_port(url: &str, other: &str) -> Option<String> {
    let address = other.trim_start_matches("http://");
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.replace("localhost", "127.0.0.1").parse::<SocketAddr>().is_ok().then(|| address.to_owned());
    };
    let (_, port) = rest.split(['/', '?', '#', ';']).next()?.rsplit_once(':')?;
    port.parse::<u16>().is_ok().then(|| format!("{scheme}://{address}"))
}

async fn assert_delivery_unreachable(sink: &impl Sink) {
    let outcome = deliver(sink, &any_delivery(sink, 1)).await;
    let is_unreachable = error(&outcome).map(SinkError::kind) == Some(Unreachable);
    rule::ERROR_KIND.check(is_unreachable, format_args!("a closed port: {outcome:?} instead of `Unreachable`"));
}

async fn assert_probe_unreachable(sink: &impl Sink) {
    match sink.probe().await {
        Ok(probe) => rule::PROBE_FAILS.check(probe.proven().is_empty(), format_args!("{probe:?}")),
        Err(error) => rule::PROBE_FAILS.check(error.kind() == Unreachable, format_args!("{error:?}")),
    }
}

fn any_delivery(sink: &impl Sink, number: u32) -> Delivery {
    let kind = sink.profile().kinds().iter().next().expect("the sink accepts a kind of event");
    sample::delivery(sample::event(kind, number))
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
        Self::bind(false)
    }

    /// Reserves a free port for a server that starts later. The port stays reserved while that server is down.
    ///
    /// The server must set `SO_REUSEADDR`, as most do. Only Linux is known to let it listen on a reserved port.
    pub fn for_server() -> Self {
        Self::bind(true)
    }

    fn bind(is_reusable: bool) -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.set_reuseaddr(is_reusable).expect("a socket");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        Self(socket)
    }

    /// Returns the address and port.
    pub fn address(&self) -> SocketAddr {
        self.0.local_addr().expect("an address")
    }

    /// Returns `http://127.0.0.1:<port>`.
    pub fn url(&self) -> String {
        format!("http://{}", self.address())
    }
}

#[cfg(test)]
mod tests {
    use super::with_port;

    #[test]
    fn only_an_address_with_a_port_gets_another() {
        for url in ["sqlite::memory:", "memory:7", "unix:///run/queue:1", "postgres://user:1@host/0", "table"] {
            assert_eq!(with_port(url, "http://127.0.0.1:9"), None, "{url}");
        }
        for (url, expected) in [("smtp://[::1]:25/a", "smtp://127.0.0.1:9"), ("localhost:25", "127.0.0.1:9")] {
            assert_eq!(with_port(url, "http://127.0.0.1:9").as_deref(), Some(expected));
        }
    }
}
