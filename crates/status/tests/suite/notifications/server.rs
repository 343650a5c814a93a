//! A status server with a router whose state can hang.

use std::net::SocketAddr;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, TimeZone, Utc};
use tidegate_base::Clock;
use tidegate_event::{EventKind, Notification};
use tidegate_router::{Handle, Integration, Router, Subscription};
use tidegate_status::{Notifications, Status};
use tidegate_store::{Change, MemoryLog, MemoryState, Space, StateStore, StoreError};
use tokio::sync::watch;

use crate::client::{Response, request};
use crate::page::site::accepting;

/// The time of the server's clock.
pub(crate) fn now() -> DateTime<Utc> {
    Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap()
}

struct FixedClock;

impl Clock for FixedClock {
    fn now(&self) -> DateTime<Utc> {
        now()
    }
}

/// A state whose saves wait while it hangs.
struct State {
    state: Arc<MemoryState>,
    hangs: watch::Receiver<bool>,
}

#[async_trait]
impl StateStore for State {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut hangs = self.hangs.clone();
        let _ = hangs.wait_for(|hangs| !hangs).await;
        self.state.save(changes).await
    }
}

/// Returns an integration that accepts all notifications.
pub(crate) fn chat() -> Integration {
    Integration::new("chat", accepting("chat"), Subscription::new([EventKind::Notification]))
}

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) handle: Handle,
    state: Arc<MemoryState>,
    hangs: watch::Sender<bool>,
}

impl Server {
    /// Starts a server without a token.
    pub(crate) async fn start() -> Self {
        Self::with(Notifications::new()).await
    }

    pub(crate) async fn with(notifications: Notifications) -> Self {
        Self::with_state(notifications, Arc::default()).await
    }

    pub(crate) async fn without_integrations() -> Self {
        let server = Self::start().await;
        server.handle.remove("chat").await.expect("removed");
        server
    }

    /// Starts another server with the stored state of this one.
    pub(crate) async fn restart(self) -> Self {
        self.handle.stop();
        Self::with_state(Notifications::new(), self.state).await
    }

    async fn with_state(notifications: Notifications, state: Arc<MemoryState>) -> Self {
        let (set_hangs, hangs) = watch::channel(false);
        let router = Router::builder().with_storage(MemoryLog::new(), State { state: Arc::clone(&state), hangs });
        let router = router.with_integration(chat()).build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let status = Status::new(handle.clone()).with_notifications(notifications.with_clock(FixedClock)).with_alerts();
        let bound = status.bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let address = bound.address();
        tokio::spawn(bound.serve(std::future::pending()));
        Self { address, handle, state, hangs: set_hangs }
    }

    pub(crate) fn set_hangs(&self, hangs: bool) {
        self.hangs.send_replace(hangs);
    }

    /// Returns the saved notifications, by their id.
    pub(crate) async fn saved(&self) -> Vec<Notification> {
        let records = self.state.load(Space::Snapshot, "notification/").await.expect("in memory");
        let notification = |(_, record): (String, Bytes)| {
            let mut record: serde_json::Value = serde_json::from_slice(&record).expect("JSON");
            serde_json::from_value(record["notification"].take()).expect("a notification")
        };
        let mut saved: Vec<Notification> = records.into_iter().map(notification).collect();
        saved.sort_by(|one, other| one.id.cmp(&other.id));
        saved
    }

    /// Returns the retired clusters with the reasons.
    pub(crate) async fn retired(&self) -> Vec<String> {
        let snapshot = self.handle.snapshot().await.expect("the router runs");
        snapshot.retired.iter().map(|(resource, why)| format!("{resource}: {why}")).collect()
    }

    pub(crate) async fn post(&self, body: &str) -> Response {
        self.post_with("host: localhost\r\ncontent-type: application/json\r\n", body).await
    }

    /// Like [`post`](Self::post), with other headers.
    pub(crate) async fn post_with(&self, headers: &str, body: &str) -> Response {
        request(self.address, "POST /v1/notifications", headers, body).await
    }
}

impl Response {
    /// Returns the status code and the reasons of an error response.
    #[track_caller]
    pub(crate) fn refused(&self) -> (u16, Vec<String>) {
        let body: serde_json::Value = serde_json::from_str(&self.body).expect("JSON");
        assert_eq!(body["status"], "refused", "{self:?}");
        let reasons = body["reasons"].as_array().expect("a list");
        (self.code, reasons.iter().map(|reason| reason.as_str().expect("text").to_owned()).collect())
    }

    #[track_caller]
    pub(crate) fn assert_taken(&self, id: &str, revision: u32) {
        let body = format!("{{\"status\":\"taken\",\"id\":\"{id}\",\"revision\":{revision}}}\n");
        assert_eq!((self.code, &self.body), (202, &body), "{self:?}");
    }
}
