//! Rules for the listener of a sink.

use std::fmt::Debug;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt as _;
use http::StatusCode;
use tidegate_event::IssueEvent;
use tidegate_sink::{Listener, OpenAlert, ResponseAction, Sink, SinkError};
use tokio::time::timeout;

use super::{Endpoint, IssueAction, Mock, Rig, SinkTests};
use crate::conformance::{Breach, Report, Rule, Verdict, all_texts, broken, expect_no_secret, rules, send_first};
use crate::server::{Fault, Point};
use crate::{TestResponder, sample};

/// A listener whose destination has one open alert.
struct Session<S, M, E> {
    rig: Rig<S, M, E>,
    listener: Arc<dyn Listener>,
    responder: TestResponder,
    issue: IssueEvent,
}

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    /// Adds the rules, if the sink has a listener or the test expects one.
    pub(super) async fn check_listener(&self, report: &mut Report) {
        let tests = self;
        if self.response.is_none() && self.rig().await.listener().is_none() {
            return;
        }
        rules! { report, tests:
            a_listener_connects after an_issue_opens_is_updated_and_closes:
                "with a working service, `listen` calls `Responder::connected` and keeps running",
                "connect to the URL of the test, call `connected` after the first good response, and return only for an error";
            a_response_reaches_the_router after a_listener_connects:
                "an acknowledgement in the service is passed on with its destination, its episode and its user",
                "call `Responder::respond` with `Profile::destination` and the `episode` of the delivered event";
            a_lost_connection_ends_listen after a_listener_connects:
                "`listen` returns an error when the service fails, and the next call connects again",
                "return the error instead of retrying: the router retries, and opens `listener-unavailable`";
            a_listener_tells_no_secret after a_lost_connection_ends_listen:
                "no secret appears in the listener's errors, its probe or the name of its connection",
                "mask the responses of the service (`tidegate::http::masked`), and keep secrets out of `connection`";
        }
    }

    /// The listener runs only on request, because it may have another address than the mock's.
    fn response(&self) -> Result<&IssueAction<M>, Breach> {
        self.response.as_ref().ok_or(Breach::Skipped("add an acknowledgement in the service with `with_response`"))
    }

    async fn session(&self) -> Result<Session<S, M, E>, Breach> {
        self.response()?;
        let (rig, issue) = (self.rig().await, sample::issue());
        let Some(listener) = rig.listener() else {
            return broken("`Sink::listener` returns `None`; a wrapper must pass the listener on");
        };
        let attempts = send_first(&rig, &issue).await?;
        let mut alert = OpenAlert::new(rig.profile().destination().clone(), issue.key.clone(), issue.episode);
        alert.receipt = attempts.receipt().cloned();
        let responder = TestResponder::new();
        responder.set_open_alerts([alert]);
        Ok(Session { rig, listener, responder, issue })
    }

    /// Runs the listener until it has connected, and then until `next` ends. Returns its error if it ends before `next`.
    async fn listen<T>(
        &self,
        session: &Session<S, M, E>,
        awaited: &str,
        next: impl Future<Output = T>,
    ) -> Result<Result<T, SinkError>, Breach> {
        let limit = self.listener_timeout;
        let connections = session.responder.connections();
        let mut listening = session.listener.listen(&session.responder);
        tokio::select! {
            error = &mut listening => return broken(format!("`listen` has failed with a working service: {error}")),
            connected = timeout(limit, session.responder.wait_for_connections(connections + 1)) => {
                connected.or_else(|_| broken(format!("`connected` was not called in {limit:?}")))?;
            }
        }
        tokio::select! {
            error = listening => Ok(Err(error)),
            next = timeout(limit, next) => next.map(Ok).or_else(|_| broken(format!("{awaited} in {limit:?}"))),
        }
    }

    async fn a_listener_connects(&self) -> Result<(), Breach> {
        self.listen(&self.session().await?, "", async {}).await?.or_else(ended)
    }

    async fn a_response_reaches_the_router(&self) -> Result<(), Breach> {
        let (session, respond) = (self.session().await?, self.response()?);
        let responses = async {
            respond(&session.rig.mock, &session.issue);
            session.responder.wait_for_responses(1).await
        };
        let response = self.listen(&session, "no response", responses).await?.or_else(ended)?.remove(0);
        let expected = (session.rig.profile().destination(), session.issue.episode, ResponseAction::Acknowledge);
        if (&response.destination, response.episode, response.action) != expected {
            return broken(format!("the response is {response:?}, expected {expected:?}"));
        }
        // The router refuses an acknowledgement without a name.
        if response.user.trim().is_empty() && response.author.trim().is_empty() {
            return broken("the response has neither a user nor an author");
        }
        Ok(())
    }

    async fn a_lost_connection_ends_listen(&self) -> Result<(), Breach> {
        let session = self.session().await?;
        let server = session.rig.server.as_http();
        if server.is_none() && self.disconnect.is_none() {
            return Err(Breach::Skipped("add the loss of the connection with `with_disconnect`"));
        }
        let outage = async {
            server.inspect(|server| server.set_fault(Fault::Reset(Point::Request)));
            self.disconnect.as_ref().inspect(|disconnect| disconnect(&session.rig.mock));
            // Only an HTTP server stays down. Another one may accept the listener's own attempt to reconnect.
            let reconnected = if server.is_some() { usize::MAX } else { session.responder.connections() + 1 };
            session.responder.wait_for_connections(reconnected).await;
        };
        if let Err(error) = self.listen(&session, "`listen` has not returned", outage).await? {
            expect_no_secret(&self.secrets, "the error of a lost connection", &all_texts(&error))?;
        }
        server.inspect(|server| server.heal());
        let again = self.listen(&session, "", async {}).await.and_then(|result| result.or_else(ended));
        again.map_err(|breach| breach.when("after the outage"))
    }

    async fn a_listener_tells_no_secret(&self) -> Result<(), Breach> {
        let session = self.session().await?;
        if self.secrets.is_empty() {
            return Err(Breach::Skipped("add the secrets of the sink with `with_secrets`"));
        }
        expect_no_secret(&self.secrets, "the name of its connection", session.listener.connection())?;
        let Some(server) = session.rig.server.as_http() else { return Ok(()) };
        let statuses = [StatusCode::OK, StatusCode::BAD_REQUEST, StatusCode::UNAUTHORIZED, StatusCode::BAD_GATEWAY];
        for fault in statuses.map(Fault::Echo) {
            let when = format!("service fault \"{fault}\"");
            server.set_fault(fault);
            let Ok(error) = timeout(self.listener_timeout, session.listener.listen(&session.responder)).await else {
                return broken(format!("{when}: `listen` has not returned in {:?}", self.listener_timeout));
            };
            let probe = session.listener.probe().await;
            let probe = probe.map_or_else(|error| all_texts(&error), |probe| format!("{probe:?}"));
            expect_no_secret(&self.secrets, &format!("{when}: its error"), &all_texts(&error))?;
            expect_no_secret(&self.secrets, &format!("{when}: its probe"), &probe)?;
        }
        Ok(())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "`or_else` passes the error")]
fn ended<T>(error: SinkError) -> Result<T, Breach> {
    broken(format!("`listen` has ended with a working service: {error}"))
}
