//! The agents of a shard, and their clients.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::json;
use tidegate::base::{Clock, SystemClock};
use tidegate_harness::postgres::Postgres;
use tidegate_testkit::acceptance::ClosedPort;
use tokio::time::{Instant, sleep, timeout};

use crate::common::TIME_LIMIT;
use crate::common::http::{Response, send};
use crate::common::site::{Agent, Site};
use crate::link::Link;
use crate::receiver::{OPENED, Receiver};

/// The lease of tests that wait for its end.
pub(crate) const SHORT: Duration = Duration::from_secs(4);
/// The lease of tests in which it must not end, even on a slow machine.
pub(crate) const LONG: Duration = Duration::from_secs(30);
pub(crate) const TOKEN: &str = "s3cret-of-all-agents";
const PAUSE: Duration = Duration::from_millis(50);

/// Starts a server that checks no passwords. In an unoptimised agent on a busy machine, that check can exceed the time
/// limit of a connection.
pub(crate) fn start_database() -> Postgres {
    let database = Postgres::start();
    let rules = "local all all trust\nlocal replication all trust\nhost all all 127.0.0.1/32 trust\n";
    std::fs::write(database.folder().join("data/pg_hba.conf"), rules).expect("written");
    database.query("SELECT pg_reload_conf()");
    database
}

/// The settings that the agents of a shard share.
pub(crate) struct Shard {
    pub(crate) name: &'static str,
    pub(crate) receiver: Receiver,
    lease: Duration,
    database_port: u16,
    database_url: String,
}

impl Shard {
    pub(crate) async fn new(database: &Postgres, lease: Duration) -> Self {
        let receiver = Receiver::start().await;
        Self { name: "default", receiver, lease, database_port: database.port(), database_url: database.url() }
    }

    /// Creates an agent without starting it. `more` continues its `[[integration]]`.
    pub(crate) async fn member(&self, name: &'static str, more: &str) -> Member {
        let port = ClosedPort::for_server();
        let address = port.address().to_string();
        let link = Link::to(self.database_port).await;
        let site = Site::new(&format!(
            "[status]\nlisten = '{address}'\n\
             [shared_state]\npostgres = {{ file = 'postgres-url' }}\nadvertise = 'http://{address}'\n\
             token = '{TOKEN}'\nshard = '{}'\nname = '{name}'\nlease = '{}s'\n\
             [[source]]\ntype = 'alertmanager'\n\
             [[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{}'\n{more}",
            self.name,
            self.lease.as_secs(),
            self.receiver.url(name),
        ));
        let through_link = self.database_url.replace(&format!(":{}/", self.database_port), &format!(":{}/", link.port));
        site.write("postgres-url", through_link);
        Member { name, address, link, agent: None, site, _port: port }
    }

    /// Starts the active agent `a` and the standby `b`.
    pub(crate) async fn pair(&self, more: &str) -> [Member; 2] {
        let (mut a, mut b) = (self.member("a", more).await, self.member("b", more).await);
        a.start_active().await;
        b.start_standby().await;
        [a, b]
    }

    /// Sends a new alert through an agent, and waits for its message. Messages that were due earlier arrive first.
    pub(crate) async fn flush(&self, member: &Member, name: &str) {
        member.submit(&Alert::new(name).firing()).await;
        self.receiver.wait_for(name, OPENED).await;
    }
}

/// An agent of a shard, which can be started several times.
pub(crate) struct Member {
    pub(crate) name: &'static str,
    pub(crate) address: String,
    pub(crate) link: Link,
    agent: Option<Agent>,
    pub(crate) site: Site,
    /// Keeps the port reserved while the agent is down.
    _port: ClosedPort,
}

impl Member {
    pub(crate) fn agent(&self) -> &Agent {
        self.agent.as_ref().expect("started")
    }

    pub(crate) async fn start_active(&mut self) {
        self.agent = Some(self.site.start());
        self.wait_until_active().await;
    }

    /// Starts the agent, and waits until it forwards to the active one.
    pub(crate) async fn start_standby(&mut self) {
        self.agent = Some(self.site.start());
        self.request_until("GET /api/v1/issues", "", 200).await;
    }

    pub(crate) fn kill(&mut self) {
        let output = self.agent.take().expect("started").kill();
        assert!(!output.contains("panicked") && !output.contains(TOKEN), "{output}");
    }

    pub(crate) async fn stop(&mut self) {
        self.agent.take().expect("started").stop().await;
    }

    pub(crate) async fn wait_until_active(&self) {
        self.request_until("GET /health/active", "", 200).await;
    }

    pub(crate) async fn is_active(&self) -> bool {
        self.request("GET /health/active", "").await.is_some_and(|response| response.status == 200)
    }

    /// Sends one request. `line` is method and path.
    pub(crate) async fn request(&self, line: &str, body: &str) -> Option<Response> {
        timeout(TIME_LIMIT, send(&self.address, line, body)).await.expect("a response or an error")
    }

    /// Repeats a request until its response has this status, and returns the body.
    pub(crate) async fn request_until(&self, line: &str, body: &str, status: u16) -> String {
        self.repeat(line, body, |response| response.status == status).await
    }

    /// Repeats a GET request until it succeeds with a body that meets the condition.
    pub(crate) async fn get_until(&self, path: &str, condition: impl Fn(&str) -> bool) -> String {
        self.repeat(&format!("GET {path}"), "", |response| response.status == 200 && condition(&response.body)).await
    }

    async fn repeat(&self, line: &str, body: &str, is_expected: impl Fn(&Response) -> bool) -> String {
        let began = Instant::now();
        loop {
            match self.request(line, body).await {
                Some(response) if is_expected(&response) => return response.body,
                other => assert!(began.elapsed() < TIME_LIMIT, "{line} at {}: {other:?}", self.name),
            }
            sleep(PAUSE).await;
        }
    }

    /// Posts alerts once, and returns whether they were acknowledged.
    pub(crate) async fn post(&self, alerts: &str) -> bool {
        self.request("POST /api/v2/alerts", alerts).await.is_some_and(|response| response.status == 200)
    }

    /// Posts alerts until they are acknowledged.
    pub(crate) async fn submit(&self, alerts: &str) {
        self.request_until("POST /api/v2/alerts", alerts, 200).await;
    }

    /// Mutes the issues of a cluster.
    pub(crate) async fn mute(&self, cluster: &str) {
        let mute = json!({ "cluster": cluster, "duration": "1h", "author": "anna" }).to_string();
        self.repeat("POST /api/v1/mutes", &mute, |response| response.status < 300).await;
    }
}

/// An alert of Prometheus. Its name is also its cluster.
pub(crate) struct Alert {
    name: String,
    starts_at: DateTime<Utc>,
}

impl Alert {
    pub(crate) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), starts_at: SystemClock::new().now() }
    }

    pub(crate) fn firing(&self) -> String {
        self.until(self.starts_at + TimeDelta::days(1))
    }

    pub(crate) fn resolved(&self) -> String {
        self.until(SystemClock::new().now())
    }

    fn until(&self, end: DateTime<Utc>) -> String {
        let labels = json!({ "alertname": self.name, "cluster": self.name });
        json!([{ "labels": labels, "startsAt": self.starts_at.to_rfc3339(), "endsAt": end.to_rfc3339() }]).to_string()
    }
}
