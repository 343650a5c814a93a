//! A webhook receiver that records which agent has sent each message.

use std::collections::BTreeSet;

use serde_json::Value;
use tidegate_testkit::server::{self, Received, Server};

use crate::common::wait_until;

pub(crate) const OPENED: &str = "issue.opened";
pub(crate) const UPDATED: &str = "issue.updated";
pub(crate) const CLOSED: &str = "issue.closed";

#[derive(Debug, Clone)]
pub(crate) struct Message {
    pub(crate) sender: String,
    pub(crate) id: String,
    pub(crate) r#type: String,
    pub(crate) data: Value,
}

impl Message {
    fn of(Received { request, .. }: &Received) -> Self {
        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        Self {
            sender: request.uri().query().expect("the name of an agent").to_owned(),
            id: request.headers()["webhook-id"].to_str().expect("text").to_owned(),
            r#type: body["type"].as_str().expect("a type").to_owned(),
            data: body["data"].clone(),
        }
    }
}

pub(crate) struct Receiver(pub(crate) Server);

impl Receiver {
    pub(crate) async fn start() -> Self {
        Self(Server::start(|_| server::text(200, "")).await)
    }

    /// Returns the URL for one agent. All URLs are the same destination, because only the query differs.
    pub(crate) fn url(&self, agent: &str) -> String {
        format!("{}/?{agent}", self.0.url())
    }

    /// Returns the accepted messages, oldest first.
    pub(crate) fn all(&self) -> Vec<Message> {
        self.0.received().iter().filter(|received| received.applied).map(Message::of).collect()
    }

    /// Returns the accepted messages about one kind of issue or notification.
    pub(crate) fn about(&self, kind: &str) -> Vec<Message> {
        let is_about = |message: &Message| message.data["key"]["kind"] == kind || message.data["kind"] == kind;
        self.all().into_iter().filter(is_about).collect()
    }

    pub(crate) fn types(&self, kind: &str) -> Vec<String> {
        self.about(kind).into_iter().map(|message| message.r#type).collect()
    }

    pub(crate) async fn wait_for(&self, kind: &str, r#type: &str) {
        wait_until(&format!("{type} of {kind}"), || self.types(kind).iter().any(|other| other == r#type)).await;
    }

    /// Asserts that one episode has opened and closed once. A message may be repeated with its ID.
    #[track_caller]
    pub(crate) fn assert_one_episode(&self, kind: &str) {
        let mut messages = self.about(kind);
        messages.retain(|message| message.r#type != UPDATED);
        messages.dedup_by(|one, other| one.id == other.id);
        let types: Vec<_> = messages.iter().map(|message| &message.r#type).collect();
        let episodes: BTreeSet<_> = messages.iter().map(|message| message.data["episode"].as_str()).collect();
        assert!(types == [OPENED, CLOSED] && episodes.len() == 1, "{kind}: {messages:#?}");
    }
}
