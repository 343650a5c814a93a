//! A mock of the pager service.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};
use tidegate::base::Secret;
use tidegate::event::IssueEvent;
use tidegate_example_custom_sink::{Pager, PagerConfig};
use tidegate_http::{Bytes, Request, Response};
use tidegate_testkit::acceptance::{HttpMock, Mock, Paged};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::server::{self, text};

pub(crate) const TOKEN: &str = "p4ger-t0ken";
/// A cause that the service rejects.
pub(crate) const REJECTED: &str = "rejected cause";

pub(crate) fn pager(url: &str) -> Pager {
    Pager::new(PagerConfig { url: url.to_owned(), token: Secret::literal(TOKEN) }).expect("a valid URL")
}

/// Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct MockPager(Arc<Mutex<Service>>);

#[derive(Default)]
pub(crate) struct Service {
    pub(crate) alerts: BTreeMap<String, Alert>,
    /// The IDs of the events that have paged.
    paged: HashSet<String>,
    /// The acknowledgements that are not confirmed, by their ID.
    acknowledgements: BTreeMap<usize, Value>,
    next_id: usize,
    pub(crate) is_token_revoked: bool,
    violations: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Alert {
    pub(crate) is_open: bool,
    /// The reason of each page.
    pub(crate) pages: Vec<String>,
    pub(crate) last_event: Value,
}

impl MockPager {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Service> {
        self.0.lock().expect("no test panics with the lock")
    }

    /// Acknowledges an alert as the user `anna`.
    pub(crate) fn acknowledge(&self, issue: &IssueEvent) {
        let mut service = self.lock();
        service.next_id += 1;
        let id = service.next_id;
        let given = json!({ "id": id, "alert": issue.episode, "user": "anna", "note": "restarting the node" });
        service.acknowledgements.insert(id, given);
    }

    /// Resolves an alert as a user would.
    pub(crate) fn resolve(&self, issue: &IssueEvent) {
        self.lock().alerts.entry(issue.episode.to_string()).and_modify(|alert| alert.is_open = false);
    }
}

impl Service {
    fn apply(&mut self, event: Value) -> Response<Bytes> {
        let field = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
        for (name, limit) in [("title", 130), ("cause", 2_000), ("remedy", 2_000)] {
            if field(name).encode_utf16().count() > limit {
                self.violations.push(format!("the {name} has more than {limit} characters"));
            }
        }
        if field("cause") == REJECTED {
            return text(422, "this cause is not allowed");
        }
        if let Some(reason) = event["action"]["page"].as_str() {
            let alert = self.alerts.entry(field("alert")).or_default();
            alert.is_open = true;
            alert.pages.extend(self.paged.insert(field("id")).then(|| reason.to_owned()));
        }
        if let Some(alert) = self.alerts.get_mut(&field("alert")).filter(|alert| alert.is_open) {
            alert.is_open = event["action"] != "resolve";
            alert.last_event = event;
        }
        text(200, "ok")
    }
}

impl HttpMock for MockPager {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut service = self.lock();
        let is_valid = request.headers().get("authorization").is_some_and(|value| *value == format!("Bearer {TOKEN}"));
        if service.is_token_revoked || !is_valid {
            return text(401, "invalid token");
        }
        let path: Vec<&str> = request.uri().path().split('/').skip(1).collect();
        match (request.method().as_str(), path.as_slice()) {
            ("GET", ["me"]) => text(200, "ok"),
            ("POST", ["events"]) => service.apply(serde_json::from_slice(request.body()).expect("JSON")),
            ("GET", ["acknowledgements"]) => server::json(200, &service.acknowledgements.values().cloned().collect()),
            ("DELETE", ["acknowledgements", id]) => {
                service.acknowledgements.remove(&id.parse().expect("a number"));
                text(200, "ok")
            }
            _ => text(404, "not found"),
        }
    }
}

impl Mock for MockPager {
    fn violations(&self) -> Vec<String> {
        self.lock().violations.clone()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let is_open = self.lock().alerts.get(&issue.episode.to_string()).map(|alert| alert.is_open);
        Some(Shown { open: is_open == Some(true), copies: usize::from(is_open.is_some()) })
    }

    fn paged(&self, issue: &IssueEvent) -> Option<Paged> {
        let pages = self.lock().alerts.get(&issue.episode.to_string()).map_or(0, |alert| alert.pages.len());
        Some(Paged { pages, keeps_paging: false })
    }
}
