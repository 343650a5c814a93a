//! A sink for tests that build many sinks and run in real time.

use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use tidegate_http::tls::{self, Tls};
use tidegate_http::{Dialect, HttpSink, HttpTransport, ProbeStep, Step};
use tidegate_sink::{Delivery, Profile, SinkError};

const LONGEST_WAIT: Duration = Duration::from_millis(20);

/// Reading the machine's certificate authorities takes longer than most tests.
static TLS: LazyLock<Tls> = LazyLock::new(|| tls::configure(&[], None).expect("a TLS configuration"));

/// A dialect whose waits between the requests of a delivery are cut to 20 ms.
pub struct ShortWaits<D>(D);

/// Returns a sink with a network connection and short waits.
pub fn sink<D: Dialect>(dialect: D) -> HttpSink<ShortWaits<D>, HttpTransport> {
    let transport = HttpTransport::builder().with_tls(TLS.clone()).build_for_sink(Duration::from_secs(15), false);
    HttpSink::new(ShortWaits(dialect), transport.expect("a transport"))
}

impl<D: Dialect> Dialect for ShortWaits<D> {
    fn profile(&self) -> &Profile {
        self.0.profile()
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        Ok(match self.0.step(delivery, responses, now)? {
            Step::Send { after, request } => Step::Send { after: after.min(LONGEST_WAIT), request },
            done @ Step::Done(_) => done,
        })
    }

    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        self.0.probe(responses, now)
    }
}
