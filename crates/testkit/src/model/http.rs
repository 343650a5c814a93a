//! The core of all HTTP mocks: one state behind one lock, with a clock, a request log, complaints and rate limits.

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use http::Response;
use tidegate_base::{Clock, SystemClock};
pub(crate) use tidegate_mock_kurrentdb::wire::{header, with_header};

use crate::server::wire;
use crate::shared::Shared;

/// The state of a mock: the common parts, and the simulated `service`. `R` is an entry of the request log.
pub(super) struct Mock<S, R> {
    pub(super) clock: Box<dyn Clock>,
    /// Items with this text are always rejected.
    pub(super) refused: Option<String>,
    pub(super) requests: Vec<R>,
    /// Violations of the documented API, one sentence each.
    pub(super) complaints: Vec<String>,
    pub(super) service: S,
}

impl<S, R> Mock<S, R> {
    pub(super) fn shared(service: S) -> Shared<Self> {
        let clock = Box::new(SystemClock::new());
        Shared::new(Self { clock, refused: None, requests: Vec::new(), complaints: Vec::new(), service })
    }

    pub(super) fn refuses(&self, text: &str) -> bool {
        self.refused.as_deref().is_some_and(|refused| text.contains(refused))
    }
}

/// Implements the common interface of a mock `struct $mock(Shared<Mock<_, $request>>)`, whose state has a function
/// `respond`.
macro_rules! http_mock {
    ($mock:ident, $request:ident) => {
        impl $mock {
            /// Replaces the system clock, which dates requests and drives everything that depends on time.
            pub fn with_clock(self, clock: impl tidegate_base::Clock + 'static) -> Self {
                self.0.lock().clock = Box::new(clock);
                self
            }

            /// Always rejects items that contain `text`, with the response in the table above.
            pub fn with_refused(self, text: impl Into<String>) -> Self {
                self.0.lock().refused = Some(text.into());
                self
            }

            /// Returns all requests, in order of arrival.
            pub fn requests(&self) -> Vec<$request> {
                self.0.lock().requests.clone()
            }

            /// Returns one sentence for each violation of the documented API: exceeded limits, unknown fields, wrong
            /// content types. A correct client causes none.
            pub fn complaints(&self) -> Vec<String> {
                self.0.lock().complaints.clone()
            }

            /// Handles `request` and returns the response of the service.
            pub fn answer(&self, request: &http::Request<bytes::Bytes>) -> http::Response<bytes::Bytes> {
                let mut mock = self.0.lock();
                let now = mock.clock.now();
                let (response, entry) = mock.respond(request, now);
                mock.requests.push(entry);
                response
            }
        }

        impl std::fmt::Debug for $mock {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{}({} requests)", stringify!($mock), self.0.lock().requests.len())
            }
        }
    };
}

pub(super) use http_mock;

/// Returns how long to wait if `limit` requests within `window` are exceeded by one more. `earlier` holds the times of
/// the requests that count, newest first.
pub(super) fn time_to_wait(
    earlier: impl Iterator<Item = DateTime<Utc>>,
    limit: usize,
    window: TimeDelta,
    now: DateTime<Utc>,
) -> Option<TimeDelta> {
    let all = std::iter::once(now).chain(earlier);
    all.take_while(|at| now - *at < window).nth(limit).map(|oldest| oldest + window - now)
}

/// Adds the `date` of a service with its own clock: a client with another time must accept it.
pub(super) fn with_date(response: Response<Bytes>, now: DateTime<Utc>) -> Response<Bytes> {
    with_header(response, "date", &wire::date(now))
}

/// Returns the length that Slack, PagerDuty and Opsgenie limit: UTF-16 code units.
pub(super) fn utf16_length(text: &str) -> usize {
    text.encode_utf16().count()
}
