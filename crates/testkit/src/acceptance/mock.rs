//! The traits for the mock of a service and for its server.

use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::{Event, IssueEvent};

use crate::conformance::Shown;
use crate::server::{Fault, Point, Server, text};

/// The state of a simulated service, in any protocol. Clones share it. The tests skip the checks for which a method
/// returns `None`.
pub trait Mock: Clone + Send + Sync + 'static {
    /// Returns one sentence for each violation of the service's API so far.
    fn violations(&self) -> Vec<String>;

    /// Returns the state of an issue's episode, if the service has messages or alerts.
    fn view(&self, _issue: &IssueEvent) -> Option<Shown> {
        None
    }

    /// Returns whether people were notified of `issue` at its severity. An edit notifies nobody.
    fn has_notified(&self, _issue: &IssueEvent) -> Option<bool> {
        None
    }

    /// Returns how a pager has paged for an issue's episode. It enables the rules for pagers.
    fn paged(&self, _issue: &IssueEvent) -> Option<Paged> {
        None
    }

    /// Returns the number of messages that repeat an earlier one without a note about it.
    fn unmarked_duplicates(&self) -> usize {
        0
    }

    /// Returns whether the service has stored a log line or a sample. Each has its own message or name.
    fn has_stored(&self, _event: &Event) -> Option<bool> {
        None
    }
}

/// The pages of an episode in a service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Paged {
    /// How often the service has started to page people. An edit does not count.
    pub pages: usize,
    /// Whether it goes on paging by itself now, because the alert is open and not acknowledged. Always `false` for a service
    /// that pages once for each request.
    pub keeps_paging: bool,
}

/// The mock of an HTTP service.
pub trait HttpMock: Mock {
    /// Applies `request` and returns the response.
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes>;
}

/// Starts a local server for `mock`.
pub async fn serve(mock: &impl HttpMock) -> Server {
    let mock = mock.clone();
    Server::start(move |request| mock.respond(request)).await
}

/// A running server in front of a [`Mock`].
pub trait Endpoint: Send + Sync + 'static {
    /// Returns the address for the sink, such as `smtp://127.0.0.1:2525`. Without a port, the tests skip the closed port.
    fn url(&self) -> String;

    /// Returns the number of requests so far. The protocol defines a request; for e-mail it is a whole message.
    fn requests(&self) -> usize;

    /// Handles `skip` more requests, and ends the connection of the next one without a response. `is_applied` is whether
    /// the service applies that request.
    fn interrupt(&self, skip: usize, is_applied: bool);

    /// Starts or stops rejecting every request, with a code that the sink does not know. Returns whether the server can do that.
    fn set_rejecting(&self, is_rejecting: bool) -> bool {
        match self.as_http() {
            Some(server) if is_rejecting => {
                server.set_fault(Fault::Instead(text(400, "Q-4711: the account is over its quota")));
            }
            Some(server) => server.heal(),
            None => return false,
        }
        true
    }

    /// Returns the server if it is the HTTP server of the testkit, which enables the tests with HTTP faults.
    fn as_http(&self) -> Option<&Server> {
        None
    }
}

impl Endpoint for Server {
    fn url(&self) -> String {
        self.url()
    }

    fn requests(&self) -> usize {
        self.received().len()
    }

    fn interrupt(&self, skip: usize, is_applied: bool) {
        self.script(vec![Fault::None; skip]);
        self.script([Fault::Reset(if is_applied { Point::Applied } else { Point::Request })]);
    }

    fn as_http(&self) -> Option<&Server> {
        Some(self)
    }
}
