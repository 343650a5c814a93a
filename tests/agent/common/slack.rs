//! A mock of Slack behind a real server.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::model::{SlackMessage, SlackService};
use tidegate_testkit::server::{Received, Server};

pub(crate) const CHANNEL: &str = "C0TIDE00001";
pub(crate) const TOKEN: &str = "xoxb-s3cret-t0ken";
pub(crate) const APP_TOKEN: &str = "xapp-s3cret-t0ken";

pub(crate) struct Slack {
    pub(crate) service: SlackService,
    pub(crate) server: Server,
}

impl Slack {
    pub(crate) async fn start() -> Self {
        Self::with(SlackService::new(CHANNEL, TOKEN)).await
    }

    /// Starts a mock that rejects messages with `text`.
    pub(crate) async fn rejecting(text: &str) -> Self {
        Self::with(SlackService::new(CHANNEL, TOKEN).with_refused(text)).await
    }

    async fn with(service: SlackService) -> Self {
        let mock = service.clone();
        let server = Server::start(move |request| match shorten_lookup(request) {
            Some(lookup) => without_text(mock.answer(&lookup)),
            None => mock.answer(request),
        });
        Self { service, server: server.await }
    }

    /// Returns the only message of the channel.
    pub(crate) fn message(&self) -> Option<SlackMessage> {
        let mut messages = self.service.all();
        assert!(messages.len() <= 1, "{messages:?}");
        messages.pop()
    }

    /// Returns whether the only message shows an open issue.
    pub(crate) fn is_open(&self) -> bool {
        self.message().is_some_and(|message| message.is_open())
    }

    /// Returns whether the only message shows a closed issue.
    pub(crate) fn is_closed(&self) -> bool {
        self.message().is_some_and(|message| message.is_green())
    }

    /// Returns the requests of an API method.
    pub(crate) fn requests(&self, method: &str) -> Vec<Received> {
        let is_method = |received: &Received| received.request.uri().path().ends_with(method);
        self.server.received().into_iter().filter(is_method).collect()
    }

    /// Returns the configuration of an integration with this mock.
    pub(crate) fn integration(&self, name: &str, keys: &str) -> String {
        integration(name, &self.server.url(), keys)
    }
}

/// Returns the configuration of a Slack integration.
pub(crate) fn integration(name: &str, endpoint: &str, keys: &str) -> String {
    format!(
        "\n[[integration]]\nname = \"{name}\"\nsink = \"slack\"\nchannel_id = \"{CHANNEL}\"\ntoken = \"{TOKEN}\"\n\
         endpoint = \"{endpoint}\"\nrate = \"1000/s\"\ntimeout = \"3s\"\n{keys}\n"
    )
}

/// Changes a look-up of earlier messages, which starts an hour early because Slack's clock may differ, and reads pages of
/// 50 messages. Here the clocks are equal. Without the change, look-ups among thousands of messages exceed the time limit.
fn shorten_lookup(request: &Request<Bytes>) -> Option<Request<Bytes>> {
    if !request.uri().path().ends_with("conversations.history") {
        return None;
    }
    let form = String::from_utf8_lossy(request.body()).replace("limit=50", "limit=400");
    let (before, after) = form.split_once("oldest=")?;
    let (oldest, after) = after.split_once('.')?;
    let oldest: u64 = oldest.parse().ok()?;
    let mut request = request.clone();
    *request.body_mut() = format!("{before}oldest={}.{after}", oldest + 3_600).into();
    Some(request)
}

/// Removes the text of messages, so that a long page is not too large.
fn without_text(response: Response<Bytes>) -> Response<Bytes> {
    response.map(|body| {
        let Ok(mut page) = serde_json::from_slice::<Value>(&body) else { return body };
        for message in page["messages"].as_array_mut().into_iter().flatten() {
            *message = json!({ "type": "message", "ts": message["ts"], "metadata": message["metadata"] });
        }
        page.to_string().into()
    })
}
