//! A status server with an issue, a notification, and integrations that accept, reject and fail.

use std::net::SocketAddr;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::Value;
use tidegate_base::{Clock, SystemClock};
use tidegate_detect::Threshold;
use tidegate_event::{Event, EventKind, Notification, Resource, Sample, Severity};
use tidegate_router::{Handle, Integration, Router, RouterBuilder, Subscription};
use tidegate_sink::{Delivery, EventKinds, Outcome, Probe, Profile, Reason, Sink, SinkError, SinkErrorKind};
use tidegate_status::{Status, StatusPage};
use tidegate_testkit::mock::MockSink;
use tokio::time::{sleep, timeout};

use crate::client::{Response, TIMEOUT, request};

/// A name that would run a script if a page contained it as HTML.
pub(crate) const NODE: &str = "<script>a & \"b\"</script>";

/// Returns a sink that responds with `answer`. It never rejects a notification whose id starts with `pass`.
fn service(name: &str, answer: fn() -> Result<Outcome, SinkError>) -> MockSink {
    let respond = move |delivery: &Delivery| match &*delivery.event {
        Event::Notification(one) if one.id.starts_with("pass") => answer().map(|_| Outcome::Accepted(None)),
        _ => answer(),
    };
    let mut sink = MockSink::new();
    sink.expect_profile().return_const(Profile::new(format!("test:{name}")));
    sink.expect_deliver().returning(move |batch| batch.iter().map(respond).collect());
    sink.expect_probe().returning(|| Ok(Probe::new()));
    sink
}

/// Returns a sink that accepts everything.
pub(crate) fn accepting(name: &str) -> impl Sink + use<> {
    service(name, || Ok(Outcome::Accepted(None)))
}

/// Returns a sink that is unreachable.
pub(crate) fn failing(name: &str) -> impl Sink + use<> {
    let answer = || Err(SinkError::new(SinkErrorKind::Unreachable, "no connection"));
    service(name, answer)
}

pub(crate) struct Site {
    pub(crate) address: SocketAddr,
    pub(crate) handle: Handle,
}

impl Site {
    pub(crate) async fn start() -> Self {
        Self::with(StatusPage::new()).await
    }

    pub(crate) async fn with(page: StatusPage) -> Self {
        Self::with_server(page, |status| status).await
    }

    pub(crate) async fn with_server(page: StatusPage, configure: impl FnOnce(Status) -> Status) -> Self {
        Self::serve(Self::router([EventKind::Notification]), page, configure).await
    }

    /// Starts a site whose integration `strict` rejects issues too. That opens a further issue after 3 s.
    pub(crate) async fn rejecting_issues() -> Self {
        Self::serve(Self::router([EventKind::Issue, EventKind::Notification]), StatusPage::new(), |status| status).await
    }

    pub(crate) fn router(rejected: impl Into<EventKinds>) -> RouterBuilder {
        let subscription = || Subscription::new([EventKind::Issue, EventKind::Notification]);
        let integration = |name: &str, answer| Integration::new(name, service(name, answer), subscription());
        let quiet = integration("quiet", || Ok(Outcome::Accepted(None)));
        let strict = integration("strict", || {
            let reason = Reason::new("the channel does not exist").with_answer("<i>channel_not_found</i>");
            Ok(Outcome::Rejected(reason))
        });
        Router::builder()
            .with_detector(Threshold::memory_usage().build().expect("valid limits"))
            .with_detector(Threshold::core_load().build().expect("valid limits"))
            .with_integration(integration("ops", || Ok(Outcome::Accepted(None))))
            .with_integration(strict.with_subscription(Subscription::new(rejected)))
            .with_integration(integration("down", || {
                Err(SinkError::new(SinkErrorKind::Unreachable, "no connection to down.example"))
            }))
            .with_integration(quiet.with_subscription(subscription().with_min_severity(Severity::Critical)))
    }

    pub(crate) async fn serve(
        router: RouterBuilder,
        page: StatusPage,
        configure: impl FnOnce(Status) -> Status,
    ) -> Self {
        let router = router.build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let bound =
            configure(Status::new(handle.clone()).with_page(page)).bind(SocketAddr::from(([127, 0, 0, 1], 0))).await;
        let bound = bound.expect("a free port");
        let address = bound.address();
        tokio::spawn(bound.serve(std::future::pending()));
        Self { address, handle }
    }

    /// Opens an issue, and waits for the first attempt of each integration.
    pub(crate) async fn open_issue(&self, node: &str) {
        self.open_issues([node]).await;
        self.wait_for("/api/v1/issues", |issues| {
            let deliveries = issues["items"][0]["deliveries"].as_array();
            deliveries.is_some_and(|deliveries| deliveries.iter().all(|delivery| delivery["state"] != "waiting"))
        })
        .await;
    }

    /// Opens an issue for each node.
    pub(crate) async fn open_issues(&self, nodes: impl IntoIterator<Item = &str>) {
        self.use_memory(nodes, 92.0).await;
    }

    /// Reports that each node uses `percent` of its memory.
    pub(crate) async fn use_memory(&self, nodes: impl IntoIterator<Item = &str>, percent: f64) {
        let at = now();
        let samples = nodes.into_iter().flat_map(|node| {
            let node = Resource::new().with_cluster("orders").with_node(node);
            let sample = |name: &str, value| Sample::new(name, node.clone(), value, "By", at).expect("finite");
            [sample("system.memory.total", 100.0), sample("system.memory.used", percent)]
        });
        self.handle.publish(samples.collect::<Vec<_>>()).await.expect("the router runs");
    }

    pub(crate) async fn notify(&self, id: &str) {
        let notification = Notification::new(id, "backup", "Backup <b>taken</b>.", now());
        self.handle.publish([notification]).await.expect("the router runs");
    }

    /// Returns the dead letters of two rejected notifications. They become that once other events have passed.
    pub(crate) async fn dead_letters(&self) -> Value {
        for number in 0..2 {
            let ids = [format!("rejected-{number}"), format!("pass-{number}"), format!("pass-again-{number}")];
            self.handle
                .publish(ids.map(|id| Notification::new(id, "backup", "Backup taken.", now())))
                .await
                .expect("saved");
            self.wait_for("/api/v1/dead-letters", |letters| letters["total"].as_u64() > Some(number)).await;
        }
        self.json("/api/v1/dead-letters").await
    }

    /// Repeats a request until its response is as expected.
    pub(crate) async fn wait_for(&self, path: &str, is_ready: impl Fn(&Value) -> bool) -> Value {
        let mut response = Value::Null;
        let expected = async {
            loop {
                response = self.json(path).await;
                if is_ready(&response) {
                    break;
                }
                sleep(Duration::from_millis(50)).await;
            }
        };
        let is_late = timeout(TIMEOUT, expected).await.is_err();
        assert!(!is_late, "{path} is still not as expected after {TIMEOUT:?}: {response}");
        response
    }

    /// Loads a page until it contains `text`.
    pub(crate) async fn wait_for_text(&self, path: &str, text: &str) -> String {
        let mut page = self.get(path).await.body;
        let expected = async {
            while !page.contains(text) {
                sleep(Duration::from_millis(50)).await;
                page = self.get(path).await.body;
            }
        };
        let is_late = timeout(TIMEOUT, expected).await.is_err();
        assert!(!is_late, "{path} still lacks {text} after {TIMEOUT:?}: {page}");
        page
    }

    pub(crate) async fn get(&self, path: &str) -> Response {
        request(self.address, &format!("GET {path}"), "host: localhost\r\n", "").await
    }

    /// Returns the JSON body of a successful response.
    pub(crate) async fn json(&self, path: &str) -> Value {
        let response = self.get(path).await;
        assert_eq!(response.code, 200, "{path}: {response:?}");
        serde_json::from_str(&response.body).expect("JSON")
    }

    /// Submits a form as a browser does.
    pub(crate) async fn submit(&self, path: &str, body: &str) -> Response {
        let headers = format!(
            "host: {0}\r\norigin: http://{0}\r\ncontent-type: application/x-www-form-urlencoded\r\n",
            self.address
        );
        request(self.address, &format!("POST {path}"), &headers, body).await
    }
}

pub(crate) fn now() -> DateTime<Utc> {
    SystemClock::new().now()
}
