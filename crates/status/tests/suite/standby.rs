//! A standby in front of an active agent.

use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tidegate_base::error::describe;
use tidegate_base::{Clock as _, Secret, SystemClock};
use tidegate_event::time;
use tidegate_router::{Handle, Router};
use tidegate_status::{AgentRole, AgentStatus, Notifications, Peers, Standby, Status, StatusPage, Tls};
use tidegate_store::{MemoryLog, MemoryState};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::client::{Response, TIMEOUT, request, send};
use crate::health::{Server, any_port};

const LOCAL: &str = "host: localhost\r\ncontent-type: application/json\r\n";
const ALERTS: &str = "POST /api/v2/alerts";

fn peers(name: &str) -> Peers {
    Peers::new(name, Secret::literal("peer-t0ken"), b"").expect("no authorities")
}

fn status(page: StatusPage) -> (Status, Handle) {
    let router = Router::builder().with_storage(MemoryLog::new(), MemoryState::new()).build();
    let router = router.expect("a valid router");
    let handle = router.handle();
    tokio::spawn(router.run());
    (Status::new(handle.clone()).with_page(page).with_notifications(Notifications::new()).with_alerts(), handle)
}

async fn active(peers: &Peers, page: StatusPage) -> (Server, Handle) {
    let (status, handle) = status(page);
    peers.set_active(7, Instant::now() + Duration::from_hours(1));
    (Server::with(status.with_peers(peers.clone())).await, handle)
}

async fn standby(peers: &Peers, active: Option<&Server>) -> Server {
    peers.set_standby(active.map(url).as_deref());
    let standby = Standby::new(peers.clone()).with_alerts(Notifications::new());
    Server::serve(standby.bind(any_port()).await.expect("a free port"))
}

fn url(server: &Server) -> String {
    format!("http://{}", server.address)
}

async fn get(server: &Server, path: &str) -> Response {
    request(server.address, &format!("GET {path}"), LOCAL, "").await
}

async fn post_alert(server: &Server, alert: Value) -> Response {
    request(server.address, ALERTS, LOCAL, &json!([alert]).to_string()).await
}

async fn wait_until_forwarded(server: &Server) {
    let forwarded = async {
        while !get(server, "/metrics").await.body.contains("\ntidegate_kept_alerts 0\n") {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, forwarded).await.expect("all alerts are saved");
}

async fn open_alerts(handle: &Handle) -> Vec<String> {
    handle.alerts().await.expect("a router").iter().map(|alert| alert.issue.key.kind().to_string()).collect()
}

#[tokio::test]
async fn only_the_holder_of_the_lease_is_active() {
    let single = Server::with(status(StatusPage::new()).0).await;
    assert_eq!(get(&single, "/health/active").await.code, 200);
    assert_eq!(get(&single, "/api/v1/agents").await.body, "{\"items\":[],\"total\":0}\n");

    let (one, two) = (peers("one"), peers("two"));
    let (active, _) = active(&one, StatusPage::new()).await;
    let standby = standby(&two, Some(&active)).await;
    assert_eq!(get(&active, "/health/active").await.code, 200);
    for (path, code) in [("/health/active", 503), ("/health/live", 200), ("/health/ready", 200), ("/-/ready", 200)] {
        assert_eq!(get(&standby, path).await.code, code, "{path}");
    }
    let metrics = get(&standby, "/metrics").await.body;
    assert!(metrics.contains("tidegate_role{agent=\"two\",role=\"standby\"} 1"), "{metrics}");
    assert_eq!(one.role_of(&url(&standby), TIMEOUT).await.expect("a role").role, AgentRole::Standby);
    let role = two.role_of(&url(&active), TIMEOUT).await.expect("a role");
    assert_eq!((&*role.name, role.role, role.epoch), ("one", AgentRole::Active, Some(7)));

    one.set_active(7, Instant::now());
    assert_eq!(get(&active, "/health/active").await.code, 503);
    assert_eq!(two.role_of(&url(&active), TIMEOUT).await.expect("a role").role, AgentRole::Paused);
}

#[tokio::test]
async fn the_page_the_api_and_the_metrics_list_all_agents() {
    let one = peers("one");
    let agent = |name, role| AgentStatus::new(name, "https://a:2115", role, "1.2.3", SystemClock::new().now());
    one.set_agents(vec![agent("<two>", AgentRole::Missing), agent("one", AgentRole::Standby)]);
    let (active, _) = active(&one, StatusPage::new()).await;
    let list: Value = serde_json::from_str(&get(&active, "/api/v1/agents").await.body).expect("JSON");
    assert_eq!([&list["items"][0]["role"], &list["items"][1]["role"]], ["missing", "active"]);
    let page = get(&active, "/agents").await.body;
    assert!(page.contains(">missing<") && page.contains("href=\"/agents\"") && !page.contains("<two>"), "{page}");
    let metrics = get(&active, "/metrics").await.body;
    assert!(metrics.contains("tidegate_agent_info{agent=\"<two>\",role=\"missing\",version=\"1.2.3\"} 1"), "{metrics}");
}

#[tokio::test]
async fn a_client_has_the_access_that_it_has_at_the_standby() {
    let (active, handle) = active(&peers("one"), StatusPage::new()).await;
    let two = peers("two");
    let standby = standby(&two, Some(&active)).await;
    let notification = r#"{"id":"1","kind":"backup","message":"Done."}"#;
    assert_eq!(request(standby.address, "POST /v1/notifications", LOCAL, notification).await.code, 202);
    assert!(handle.notification("1").await.expect("a router").is_some());
    assert_eq!(get(&standby, "/api/v1/issues").await.code, 200);

    for headers in [
        "host: a.example\r\n",
        "host: a.example\r\ntidegate-client: \r\n",
        "host: a.example\r\nconnection: host, tidegate-client\r\n",
        "host: localhost\r\nx-forwarded-for: 192.0.2.1\r\n",
    ] {
        for server in [&standby, &active] {
            for line in ["GET /api/v1/issues", ALERTS] {
                assert_eq!(request(server.address, line, headers, "").await.code, 403, "{line} {headers}");
            }
        }
    }
    assert_eq!(send(standby.address, "GET /api/v1/issues HTTP/1.0\r\n\r\n").await.code, 403, "no host");
    for server in [&standby, &active] {
        assert_eq!(get(server, "/v1/peer/role").await.code, 403);
        assert_eq!(request(server.address, "POST /v1/peer/alerts", LOCAL, "[]").await.code, 403);
    }
    let single = Server::with(status(StatusPage::new()).0).await;
    two.set_standby(Some(&url(&single)));
    assert_eq!(get(&standby, "/api/v1/issues").await.code, 403, "a server without peers");
}

#[tokio::test]
async fn login_sub_path_and_origin_check_work_through_a_standby() {
    let page = StatusPage::new().with_token(Secret::literal("s3cret")).with_external_url("https://ops.example/tg");
    let (active, _) = active(&peers("one"), page).await;
    let standby = standby(&peers("two"), Some(&active)).await;
    assert_eq!(get(&standby, "/tg/").await.code, 401);
    let log_in = async |origin: &str| {
        let headers = format!("host: two.example\r\norigin: {origin}\r\n");
        request(standby.address, "POST /tg/login", &headers, "token=s3cret&path=/agents").await
    };
    assert_eq!(log_in("http://other.example").await.code, 403);
    let head = log_in("http://two.example").await.head;
    assert!(head.contains("location: /tg/agents"), "{head}");
    let cookie = head.split_once("set-cookie: ").and_then(|(_, rest)| rest.split_once(';')).expect("a cookie").0;
    let headers = format!("host: two.example\r\ncookie: {cookie}\r\n");
    assert_eq!(request(standby.address, "GET /tg/agents", &headers, "").await.code, 200);
}

#[tokio::test]
async fn live_refresh_streams_until_the_active_agent_changes() {
    let (active, _) = active(&peers("one"), StatusPage::new()).await;
    let two = peers("two");
    let standby = standby(&two, Some(&active)).await;
    let mut stream = TcpStream::connect(standby.address).await.expect("the server listens");
    let request = b"GET /api/v1/changes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    stream.write_all(request).await.expect("the request is sent");
    let mut text = String::new();
    for expected in ["\r\n\r\n", "event: change"] {
        while !text.contains(expected) {
            text.push(timeout(TIMEOUT, stream.read_u8()).await.expect("in time").expect("a byte").into());
        }
        assert_eq!(post_alert(&standby, json!({ "labels": { "alertname": "Down" } })).await.code, 200);
    }
    two.set_standby(None);
    timeout(TIMEOUT, stream.read_to_string(&mut text)).await.expect("the stream ends").expect("no error");
}

#[tokio::test]
async fn requests_get_503_without_an_active_agent_and_never_loop() {
    let (one, two) = (peers("one"), peers("two"));
    let first = standby(&one, None).await;
    let second = standby(&two, Some(&first)).await;
    let response = get(&first, "/").await;
    assert!(response.code == 503 && response.head.contains("retry-after: "), "{response:?}");
    one.set_standby(Some(&url(&second)));
    let response = get(&first, "/").await;
    assert!(response.code == 503 && response.body.contains("has reached a standby"), "{response:?}");

    let other = Peers::new("three", Secret::literal("other"), b"").expect("no authorities");
    let error = other.role_of(&url(&first), TIMEOUT).await.expect_err("another token");
    assert!(describe(&error).contains("different tokens"), "{}", describe(&error));
}

#[tokio::test]
async fn kept_alerts_reach_the_next_active_agent() {
    let two = peers("two");
    let standby = standby(&two, None).await;
    let response = post_alert(&standby, json!({ "labels": { "alertname": "Kept" } })).await;
    assert!(response.code == 503 && response.head.contains("retry-after: "), "{response:?}");
    assert_eq!(request(standby.address, ALERTS, LOCAL, "{").await.code, 400);

    let (active, handle) = active(&peers("one"), StatusPage::new()).await;
    two.set_standby(Some(&url(&active)));
    wait_until_forwarded(&standby).await;
    assert_eq!(open_alerts(&handle).await, ["Kept"]);
    let mixed = r#"[{"labels":{"alertname":"Valid"}},{}]"#;
    assert_eq!(request(standby.address, ALERTS, LOCAL, mixed).await.code, 400);
    assert_eq!(open_alerts(&handle).await, ["Kept", "Valid"]);
    assert!(get(&standby, "/api/v2/alerts").await.body.contains("Kept"));
}

#[tokio::test]
async fn a_takeover_reports_an_alert_that_has_fired_and_resolved_once() {
    let two = peers("two");
    let standby = standby(&two, None).await;
    let at = |seconds| time::format(SystemClock::new().now() + TimeDelta::seconds(seconds));
    let (start, end) = (at(-60), at(-1));
    for end in [&at(240), &end, &end] {
        let alert = json!({ "labels": { "alertname": "Short" }, "startsAt": start, "endsAt": end });
        assert_eq!(post_alert(&standby, alert).await.code, 503);
    }
    standby.stop().await;
    let (active, handle) = active(&two, StatusPage::new()).await;
    wait_until_forwarded(&active).await;
    assert!(open_alerts(&handle).await.is_empty());
    let metrics = get(&active, "/metrics").await.body;
    assert!(metrics.contains("tidegate_issue_time_to_resolve_seconds_count{severity=\"warning\"} 1\n"), "{metrics}");
}

#[tokio::test]
async fn peers_verify_the_certificate() {
    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("both.pem");
    std::fs::write(&file, certified.cert.pem() + &certified.signing_key.serialize_pem()).expect("written");
    let standby = Standby::new(peers("one")).with_tls(Tls::from_files(&file, &file).expect("a valid file"));
    let server = Server::serve(standby.bind(any_port()).await.expect("a free port"));
    let address = server.address;
    let url = format!("https://{address}");
    assert!(peers("two").role_of(&url, TIMEOUT).await.is_err());
    let trusting = Peers::new("two", Secret::literal("peer-t0ken"), certified.cert.pem().as_bytes());
    assert_eq!(trusting.expect("valid PEM").role_of(&url, TIMEOUT).await.expect("a role").name, "one");
}
