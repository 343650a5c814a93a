use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tidegate_base::Random;
use tidegate_http::{HttpSink, HttpTransport};
use tidegate_sink::{Outcome, SinkErrorKind};
use tidegate_testkit::conformance::Suite;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, RandomServerFaults, RetryAfter, Server, text};

use super::SECRET;
use super::dialect::Desk;
use tidegate_testkit::acceptance::deliver;
use tidegate_testkit::acceptance::{assert_faults, assert_unreachable};

/// The paths of the requests that the service applied.
type Applied = Arc<Mutex<BTreeSet<String>>>;

async fn service() -> (Server, Applied) {
    let applied = Applied::default();
    let inner = Arc::clone(&applied);
    let server = Server::start(move |request| {
        inner.lock().expect("a lock").insert(request.uri().path().to_owned());
        text(200, "")
    })
    .await;
    (server, applied)
}

fn sink(url: &str) -> HttpSink<Desk, HttpTransport> {
    let transport = HttpTransport::builder().without_proxy().build().expect("a transport");
    HttpSink::new(Desk::at(url), transport)
}

#[tokio::test]
async fn reports_each_fault_by_its_kind() {
    let (server, _) = service().await;
    let own = [
        (Fault::throttled(RetryAfter::None), Some(SinkErrorKind::Throttled), None),
        (Fault::status(401), Some(SinkErrorKind::Unauthorized), None),
        (Fault::status(404), Some(SinkErrorKind::Misconfigured), None),
        (Fault::status(410), Some(SinkErrorKind::Gone), None),
        (Fault::Reset(Point::HalfHead), Some(SinkErrorKind::Unconfirmed), None),
        (Fault::Garbage, Some(SinkErrorKind::Unconfirmed), None),
    ];
    assert_faults(&sink(&server.url()), &server, own).await;
    assert_unreachable(sink).await;
}

#[tokio::test]
async fn never_reports_an_applied_request_as_not_applied() {
    for seed in 0..10 {
        let (server, applied) = service().await;
        let faults = RandomServerFaults::new(Random::seeded(seed), 2);
        let server = server.with_faults(faults.clone());
        let sink = sink(&server.url());
        for number in 0..40 {
            let delivery = sample::delivery(sample::notification(&format!("{number}")));
            let outcome = deliver(&sink, &delivery).await;
            let is_applied = applied.lock().expect("a lock").contains(&format!("/{}", delivery.id));
            match &outcome {
                Outcome::Accepted(_) => assert!(is_applied, "seed {seed}: accepted but not applied"),
                Outcome::Failed(error) if error.kind().may_have_applied() => {}
                other => assert!(!is_applied, "seed {seed}: applied but reported as {other:?}"),
            }
        }
        faults.stop();
        let delivery = sample::delivery(sample::notification("last"));
        assert!(matches!(deliver(&sink, &delivery).await, Outcome::Accepted(_)), "seed {seed}");
    }
}

#[tokio::test]
async fn passes_the_conformance_suite() {
    let (server, _) = service().await;
    let report = Suite::new(async || sink(&server.url())).with_secrets([SECRET]).run().await;
    assert!(report.broken().is_empty(), "{report}");
}
