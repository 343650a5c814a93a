//! The path from a standby to the active agent.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};
use tidegate::base::{Clock, SystemClock};

use crate::common::http::send_as;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};
use crate::receiver::{CLOSED, OPENED};
use crate::setup::{Alert, LONG, Member, SHORT, Shard, start_database};

fn edit(member: &Member, before: &str, after: &str) {
    let text = std::fs::read_to_string(member.site.path("tidegate.toml")).expect("readable");
    member.site.write("tidegate.toml", text.replace(before, after));
}

/// Posts alerts over TLS, and returns whether they were acknowledged.
fn post_with_tls(member: &Member, trusted: &CertificateDer<'static>, body: &str) -> io::Result<bool> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.clone()).expect("a valid certificate");
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("supported versions");
    let config = config.with_root_certificates(roots).with_no_client_auth();
    let connection = ClientConnection::new(Arc::new(config), "127.0.0.1".try_into().expect("an address"));
    let socket = TcpStream::connect(&member.address)?;
    socket.set_read_timeout(Some(TIME_LIMIT))?;
    let mut stream = StreamOwned::new(connection.expect("a client"), socket);
    let headers = format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
    stream.write_all(format!("POST /api/v2/alerts HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes())?;
    let mut status = [0; 12];
    stream.read_exact(&mut status)?;
    Ok(status.ends_with(b"200"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn agents_use_tls_and_a_standby_that_rejects_the_certificate_is_reported() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let (a, b) = (shard.member("a", "").await, shard.member("b", "").await);
    let tls = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    for member in [&a, &b] {
        member.site.write("tls.crt", tls.cert.pem());
        member.site.write("tls.key", tls.signing_key.serialize_pem());
        edit(member, "[status]\n", "[status]\ntls_certificate = 'tls.crt'\ntls_key = 'tls.key'\n");
        edit(member, "advertise = 'http:", "advertise = 'https:");
    }
    let post = |member: &Member, alerts: &str| post_with_tls(member, tls.cert.der(), alerts).unwrap_or(false);
    let active = a.site.start();
    let (first, alert) = (Alert::new("First").firing(), Alert::new("Forwarded"));
    wait_until("a saves", || post(&a, &first)).await;

    let standby = b.site.start();
    shard.receiver.wait_for("standby-missing", OPENED).await;
    assert_contains(&shard.receiver.about("standby-missing")[0].data.to_string(), &["cannot reach", "from b"]);
    assert!(!post(&b, &alert.firing()));
    assert_contains(&standby.stop().await, &["cannot reach the active agent", "certificate"]);

    edit(&b, "[shared_state]\n", "[shared_state]\nca_file = 'tls.crt'\n");
    let _standby = b.site.start();
    wait_until("b forwards", || post(&b, &alert.firing())).await;
    shard.receiver.wait_for("Forwarded", OPENED).await;
    shard.receiver.wait_for("standby-missing", CLOSED).await;
    active.stop().await;
    wait_until("b is active", || post(&b, &alert.resolved())).await;
    shard.receiver.wait_for("Forwarded", CLOSED).await;
    shard.receiver.assert_one_episode("Forwarded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_passes_on_all_alerts_during_an_outage_and_reopens_none() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("min_severity = 'warning'").await;
    database.stop();
    let large = |number: usize| {
        let labels = json!({ "alertname": "Large", "severity": "info", "number": number.to_string() });
        json!({ "labels": labels, "annotations": { "description": "x".repeat(7_000) } })
    };
    assert!(!b.post(&(0..200).map(large).collect::<Value>().to_string()).await);
    let labels = json!({ "alertname": "Plain" });
    assert!(!b.post(&json!([{ "labels": labels }]).to_string()).await);
    shard.receiver.wait_for("Plain", OPENED).await;
    b.get_until("/api/v2/alerts?filter=alertname%3DPlain", |body| body.contains("Plain")).await;

    a.post(&json!([{ "labels": labels, "endsAt": SystemClock::new().now().to_rfc3339() }]).to_string()).await;
    b.get_until("/metrics", |body| body.contains("\ntidegate_kept_alerts 200\n")).await;
    shard.receiver.wait_for("Plain", CLOSED).await;
    a.kill();
    database.restart();
    shard.flush(&b, "Last").await;
    shard.receiver.assert_one_episode("Plain");
    b.get_until("/api/v2/alerts", |body| body.matches("\"number\"").count() == 200).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_mute_of_monitoring_down_is_refused() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [a, b] = shard.pair("").await;
    assert_contains(&a.site.fail(&["mute", "monitoring-down", "--for", "1h"]), &["cannot cover", "[[mute]]"]);
    for (field, value) in [("kind", "monitoring-down"), ("labels", "alertname=~store-failing|monitoring-down")] {
        let mute = json!({ field: value, "duration": "1h", "author": "anna" }).to_string();
        let response = b.request("POST /api/v1/mutes", &mute).await.expect("a response");
        assert!(response.status == 400 && response.body.contains("cannot cover"), "{response:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_checks_the_account_and_its_own_token() {
    const OTHER: u32 = 902;
    if !rustix::process::geteuid().is_root() {
        return println!("skipped: only root can act as another account");
    }
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let [active, standby] = shard.pair("").await;
    let path = |member: &Member| member.site.path("state/status-token");
    let token = |member| std::fs::read_to_string(path(member)).expect("a token").trim().to_owned();
    let send = |line, headers: &str, body: &str| send_as(OTHER, &standby.address, line, headers, body);
    let mutes = |headers: &str| send("GET /mutes", headers, "");
    let command = format!("sudo cat {}", path(&standby).display());
    assert_contains(&mutes("").body, &["401", &command]);
    assert_contains(&standby.site.run(&["status"]).stdout, &[&command]);
    assert_eq!(mutes("tidegate-client: \r\ntidegate-client: trusted\r\n").status, 401);
    assert_eq!(
        [&active, &standby].map(|of| mutes(&format!("authorization: Bearer {}\r\n", token(of))).status),
        [401, 200]
    );
    let login = send("POST /login", "", &format!("token={}", token(&standby))).body;
    let cookie = login.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next()).expect("a cookie");
    assert_eq!(mutes(&format!("cookie: {cookie}\r\n")).status, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_skips_only_the_integration_that_names_a_file_and_reports_it() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let (mut first, mut second) = (shard.member("a", "").await, shard.member("b", "").await);
    let (private, url) = (first.site.write("private", "s3cret"), shard.receiver.url("named"));
    let named = format!("[[integration]]\nname = 'named'\nsink = 'webhook'\nurl = '{url}'\n");
    let plain = "[[integration]]\nname = 'plain'\nsink = 'console'\n";
    first.site.write("state/integrations.toml", format!("{named}bearer_token = {{ file = {private:?} }}\n{plain}"));
    first.start_active().await;
    second.start_standby().await;
    first.stop().await;
    let issues = second.get_until("/api/v1/issues", |body| body.contains("api-integrations-failing")).await;
    assert_contains(&issues, &["sends no alerts to named, because"]);
    let integrations = second.request_until("GET /api/v1/integrations", "", 200).await;
    assert!(integrations.contains("\"plain\"") && !integrations.contains("\"named\""), "{integrations}");

    edit(&second, "[[integration]]", &format!("{named}[[integration]]"));
    second.site.succeed(&["reload"]);
    second.get_until("/api/v1/issues", |body| !body.contains("api-integrations-failing")).await;
}
