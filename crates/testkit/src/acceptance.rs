//! All tests for a sink in one call. Needs the feature `acceptance` and `#[tokio::test]`.
//!
//! [`SinkTests`] takes a function that creates a [`Mock`] of the service, and one that builds the sink for a URL. The
//! [front page](crate#testing-a-sink) has a complete example.
//!
//! | part | checks |
//! |---|---|
//! | conformance | the rules of [`conformance`](crate::conformance) |
//! | groups | the real router sends a group and a digest; each is one alert, and closes with its last member |
//! | pagers | each [reason to page](tidegate_sink::PageReason) pages, and edits and recoveries do not; needs [`Mock::paged`] |
//! | listener | it connects, passes on a response, reports a lost connection and prints no secret; needs [`SinkTests::with_response`] |
//! | network faults | the kind of error for a closed port and each HTTP fault; whole issues despite random faults |
//! | lost responses | the real router sends an opening, a rise in severity, a close and a batch; each request fails once |
//! | acknowledgement | the alert stays open; a later rise notifies, and the close ends it |
//! | secrets | none is in the log, an error or `Debug` output |
//! | rejections | the service rejects everything for two minutes; `sink-unavailable` opens, and afterwards each event arrives once |
//! | crashes | the real router crashes at each await; after a restart, the service shows the right state |
//!
//! The mock of a chat is a [`Channel`] with a function that handles a request:
//!
//! ```
//! use tidegate_sink::Sink;
//! use tidegate_testkit::acceptance::{Channel, SinkTests};
//! use tidegate_testkit::server::text;
//!
//! fn board() -> Channel {
//!     let channel = Channel::new(|channel, request| {
//!         let body = String::from_utf8_lossy(request.body());
//!         channel.check_length("the body", &body, 2_000);
//!         channel.post(&body);
//!         text(200, "ok")
//!     });
//!     channel.without_edits()
//! }
//!
//! async fn test<S: Sink + std::fmt::Debug + 'static>(sink_for_url: fn(&str) -> S) {
//!     SinkTests::http(board, sink_for_url).with_secrets(["s3cret"]).run().await;
//! }
//! ```
//!
//! For another protocol, such as that of a database or a queue, implement [`Endpoint`] and call [`SinkTests::new`].
#![allow(clippy::expect_used, clippy::panic, reason = "a failed check fails the test")]

mod channel;
mod crashes;
mod incident;
mod listener;
mod log;
mod lost;
mod machine;
mod mock;
mod models;
mod network;
mod pager;
mod rejections;
mod remote;
mod rule;
mod suite;
mod time;

use std::fmt::{self, Debug};
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use tidegate_event::{Event, IssueEvent};
use tidegate_sink::{Sink, SinkErrorKind};

pub use self::channel::Channel;
#[doc(hidden)]
pub use self::log::Log;
pub use self::mock::{Endpoint, HttpMock, Mock, Paged, serve};
#[doc(hidden)]
pub use self::network::{ClosedPort, assert_faults, assert_unreachable, deliver_until_accepted};
#[doc(hidden)]
pub use self::time::{pass_idle_time, pass_time};
#[doc(hidden)]
pub use crate::attempts::{Attempts, deliver};
use crate::conformance::{Report, Shown};
use crate::server::{Fault, Point, Server};

/// A fault, the kind of error that it must cause, and the time of the retry in seconds.
pub type Expected = (Fault, Option<SinkErrorKind>, Option<u64>);

type Start<M, E> = Box<dyn Fn(M) -> LocalBoxFuture<'static, E>>;
type Action<M> = Rc<dyn Fn(&M)>;
type IssueAction<M, T = ()> = Rc<dyn Fn(&M, &IssueEvent) -> T>;

/// The tests for a sink `S`, with the mock `M` behind the server `E`. See the [module](self).
#[must_use = "nothing is tested until `run` is called"]
pub struct SinkTests<S, M, E = Server> {
    mock: Box<dyn Fn() -> M>,
    start: Start<M, E>,
    sink: Rc<dyn Fn(&str) -> S>,
    view: IssueAction<M, Option<Shown>>,
    lookup: bool,
    secrets: Vec<String>,
    rejected: Option<Event>,
    deletion: Option<IssueAction<M>>,
    rotation: Option<(Action<M>, Action<M>)>,
    response: Option<IssueAction<M>>,
    disconnect: Option<Action<M>>,
    listener_timeout: Duration,
    slow: Vec<M>,
    failing: Vec<M>,
    error_responses: Vec<Fault>,
    expected: Vec<Expected>,
    after_rise: Action<M>,
    after_faults: Action<M>,
}

impl<S: Sink + Debug + 'static, M: HttpMock> SinkTests<S, M> {
    /// Creates the tests for an HTTP service. `mock` returns an empty service, and `sink` builds the sink for its URL.
    pub fn http(mock: impl Fn() -> M + 'static, sink: impl Fn(&str) -> S + 'static) -> Self {
        Self::new(mock, async |mock: M| serve(&mock).await, sink)
    }

    /// Adds faults of this service with the errors that they must cause.
    pub fn with_expected(mut self, expected: impl IntoIterator<Item = Expected>) -> Self {
        self.expected.extend(expected);
        self
    }

    /// Requires that a 2xx is a delivery even if its body is cut off.
    pub fn with_optional_body(self) -> Self {
        self.with_expected([(Fault::Close(Point::HalfBody), None, None)])
    }

    /// Adds faults that must fail a delivery in any way, such as responses that repeat a secret.
    pub fn with_error_responses(mut self, faults: impl IntoIterator<Item = Fault>) -> Self {
        self.error_responses.extend(faults);
        self
    }
}

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    /// Creates the tests for any protocol. `start` starts a server for a mock, and `sink` builds the sink for its URL.
    pub fn new<F: Future<Output = E> + 'static>(
        mock: impl Fn() -> M + 'static,
        start: impl Fn(M) -> F + 'static,
        sink: impl Fn(&str) -> S + 'static,
    ) -> Self {
        Self {
            mock: Box::new(mock),
            start: Box::new(move |mock| start(mock).boxed_local()),
            sink: Rc::new(sink),
            view: Rc::new(M::view),
            lookup: false,
            secrets: Vec::new(),
            rejected: None,
            deletion: None,
            rotation: None,
            response: None,
            disconnect: None,
            listener_timeout: Duration::from_secs(45),
            slow: Vec::new(),
            failing: Vec::new(),
            error_responses: Vec::new(),
            expected: Vec::new(),
            after_rise: Rc::new(|_| ()),
            after_faults: Rc::new(|_| ()),
        }
    }

    /// Sets the secrets of the sink, which must not appear in any output.
    pub fn with_secrets<T: Into<String>>(mut self, secrets: impl IntoIterator<Item = T>) -> Self {
        self.secrets = secrets.into_iter().map(Into::into).collect();
        self
    }

    /// Replaces [`Mock::view`], for a mock that serves several kinds of sinks.
    pub fn with_view(mut self, view: impl Fn(&M, &IssueEvent) -> Shown + 'static) -> Self {
        self.view = Rc::new(move |mock, issue| Some(view(mock, issue)));
        self
    }

    /// Declares that the sink looks up unconfirmed deliveries, and so never posts twice.
    pub fn with_lookup(mut self) -> Self {
        self.lookup = true;
        self
    }

    /// Sets the only event that the mock rejects.
    pub fn with_rejected(mut self, event: impl Into<Event>) -> Self {
        self.rejected = Some(event.into());
        self
    }

    /// Sets the function that deletes an issue's episode in the service, as a user would.
    pub fn with_deletion(mut self, delete: impl Fn(&M, &IssueEvent) + 'static) -> Self {
        self.deletion = Some(Rc::new(delete));
        self
    }

    /// Sets two functions: after `revoke` the service refuses the sink's secret, and after `renew` it accepts it.
    pub fn with_rotation(mut self, revoke: impl Fn(&M) + 'static, renew: impl Fn(&M) + 'static) -> Self {
        self.rotation = Some((Rc::new(revoke), Rc::new(renew)));
        self
    }

    /// Sets the function that acknowledges an issue's episode in the service, as a user would. It enables the rules for the
    /// listener, which must then use the URL of the mock. The rules for pagers also call it, while no listener runs.
    pub fn with_response(mut self, acknowledge: impl Fn(&M, &IssueEvent) + 'static) -> Self {
        self.response = Some(Rc::new(acknowledge));
        self
    }

    /// Sets the function that closes the listener's connection, such as a WebSocket. A listener that polls over HTTP needs none.
    pub fn with_disconnect(mut self, disconnect: impl Fn(&M) + 'static) -> Self {
        self.disconnect = Some(Rc::new(disconnect));
        self
    }

    /// Sets the longest wait for the listener, in real time. It must exceed the interval of its polls. Default: 45 s.
    pub fn with_listener_timeout(mut self, timeout: Duration) -> Self {
        self.listener_timeout = timeout;
        self
    }

    /// Adds mocks that queue requests: an accepted event must be applied already.
    pub fn with_slow(mut self, mocks: impl IntoIterator<Item = M>) -> Self {
        self.slow.extend(mocks);
        self
    }

    /// Adds mocks that fail every delivery.
    pub fn with_failing(mut self, mocks: impl IntoIterator<Item = M>) -> Self {
        self.failing.extend(mocks);
        self
    }

    /// Sets assertions about the mock after one warning has become critical despite a lost response.
    pub fn with_check_after_rise(mut self, check: impl Fn(&M) + 'static) -> Self {
        self.after_rise = Rc::new(check);
        self
    }

    /// Sets assertions about the mock after four issues were opened, updated and closed despite random HTTP faults.
    pub fn with_check_after_faults(mut self, check: impl Fn(&M) + 'static) -> Self {
        self.after_faults = Rc::new(check);
        self
    }

    /// Runs all tests, and prints each case before it starts. Returns the names of the skipped rules.
    ///
    /// # Panics
    /// If a test fails. The message names the broken rule and the fix; the last printed line names the case.
    pub async fn run(self) -> Vec<&'static str> {
        let report = self.report().await;
        println!("{report}");
        report.assert_passed();
        self.check_log().await;
        self.check_lost_responses().await;
        self.check_network().await;
        self.check_rejections().await;
        self.check_crashes().await;
        report.skipped()
    }

    /// Checks only the conformance, the groups, the pages and the listener. Unlike [`run`](Self::run), it does not panic.
    pub async fn report(&self) -> Report {
        let mut report = self.check_rules().await;
        self.check_pages(&mut report).await;
        self.check_listener(&mut report).await;
        report
    }

    /// Starts an empty service, and builds a sink for it.
    async fn rig(&self) -> Rig<S, M, E> {
        self.rig_for((self.mock)()).await
    }

    async fn rig_for(&self, mock: M) -> Rig<S, M, E> {
        let server = (self.start)(mock.clone()).await;
        let sink = (self.sink)(&server.url());
        Rig { sink, mock, server }
    }

    /// Checks that the service shows `issue` once and in its state, and that it has marked all duplicates.
    fn assert_shown(&self, mock: &M, issue: &IssueEvent) {
        assert_valid(mock);
        if let Some(Shown { copies, .. }) = (self.view)(mock, issue) {
            rule::ONE_COPY.check(copies == 1, format_args!("the service has {copies} copies of the issue"));
        }
        rule::ONE_COPY.check(mock.unmarked_duplicates() == 0, "a repeated message is not marked as a duplicate");
        self.assert_state(mock, issue);
    }

    /// Checks that the service shows `issue` as open unless it is closed.
    fn assert_state(&self, mock: &M, issue: &IssueEvent) {
        let Some(shown) = (self.view)(mock, issue) else { return };
        let found = if shown.open { "a closed issue is still open" } else { "an open issue is closed or missing" };
        rule::LAST_STATE.check(shown.open != issue.is_closed(), found);
    }
}

fn assert_valid(mock: &impl Mock) {
    let violations = mock.violations();
    rule::VALID_REQUESTS.check(violations.is_empty(), violations.join("; "));
}

fn assert_notified(mock: &impl Mock, issue: &IssueEvent) {
    rule::NOTIFIES.check(mock.has_notified(issue) != Some(false), "nobody was notified");
}

fn assert_stored(mock: &impl Mock, events: &[Event]) {
    assert_valid(mock);
    for event in events {
        rule::STORED.check(mock.has_stored(event) != Some(false), format_args!("{event:?} is missing"));
    }
}

impl<S, M, E> Debug for SinkTests<S, M, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SinkTests").finish_non_exhaustive()
    }
}

/// A sink with its service.
struct Rig<S, M, E> {
    sink: S,
    mock: M,
    server: E,
}
