//! Runs a chat sink against the mock of its service.

use bytes::Bytes;
use http::Response;
use serde_json::Value;
use tidegate_event::{IssueEvent, IssueKey, Labels, Resource};
use tidegate_sink::{Outcome, Sink, SinkError};
use tidegate_testkit::acceptance::{Channel, Mock, deliver, deliver_until_accepted, serve};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::Fault;

/// A chat service: its mock, and the function that builds the sink from its settings and a URL.
pub struct Service<C, S> {
    pub channel: fn() -> Channel,
    pub sink_with: fn(C, &str) -> S,
}

impl<C: Default, S: Sink> Service<C, S> {
    /// Returns the outcome of a delivery for which the service returns `response`.
    pub async fn outcome(&self, response: Response<Bytes>) -> Outcome {
        let server = serve(&(self.channel)()).await.with_fault(Fault::Instead(response));
        let sink = (self.sink_with)(C::default(), &server.url());
        deliver(&sink, &sample::delivery(sample::issue())).await
    }

    pub async fn failure(&self, response: Response<Bytes>) -> SinkError {
        match self.outcome(response).await {
            Outcome::Failed(error) => error,
            other => panic!("no failure: {other:?}"),
        }
    }

    /// Delivers the events of one episode, and returns the bodies of the requests.
    pub async fn bodies(&self, config: C, issues: impl IntoIterator<Item = IssueEvent>) -> Vec<Value> {
        let channel = (self.channel)();
        let server = serve(&channel).await;
        let sink = (self.sink_with)(config, &server.url());
        let mut receipt = None;
        for issue in issues {
            receipt = deliver_until_accepted(&sink, issue, receipt).await;
        }
        assert_eq!(channel.violations(), [""; 0]);
        server.received().iter().map(|one| serde_json::from_slice(one.request.body()).expect("JSON")).collect()
    }
}

/// Returns an issue with `text` in all its texts, and with the link to a runbook.
pub fn issue_with(text: &str, runbook: &str) -> IssueEvent {
    let key = IssueKey::new(text, Resource::new().with_node(text));
    let key = key.with_annotations(Labels::from_iter([("runbook_url", runbook)]));
    let issue = Episode::of(key, sample::episode(1)).open();
    IssueEvent { summary: text.to_owned(), cause: text.to_owned(), remedy: text.into(), ..issue }
}
