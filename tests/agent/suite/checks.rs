//! `[[check]]` in a running agent.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use tidegate_testkit::server::{Server, text};

use crate::common::http::{get, send};
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

const CONSOLE: &str = "[[integration]]\nname = \"screen\"\nsink = \"console\"\n";
const BACKUP: &str = "[[check]]\nname = \"backup\"\nheartbeat = \"25h\"\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn issues_of_checks_survive_a_kill_and_close_at_a_success() {
    let status = Arc::new(AtomicU16::new(503));
    let current = Arc::clone(&status);
    let server = Server::start(move |_| text(current.load(Ordering::SeqCst), "")).await;
    let shop = format!("[[check]]\nname = \"shop\"\nhttp = \"{}/s3cret\"\ninterval = \"1s\"\n", server.url());
    let site = Site::new(&format!("[status]\nlisten = \"127.0.0.1:0\"\n{BACKUP}{shop}{CONSOLE}"));
    let probed = site.run(&["check", "--probe"]);
    assert_eq!(probed.code, Some(1));
    assert_contains(&probed.stdout, &["a heartbeat at least every 1 d 1 h", "FAILED", "returned 503"]);

    let agent = site.start();
    wait_until("the alert", || agent.output().contains("returns 503 Service Unavailable")).await;
    let post = async |address: String, path: &str, body: &str| {
        send(&address, &format!("POST /v1/heartbeats/{path}"), body).await.expect("a response").status
    };
    assert_eq!(post(agent.address(), "shop", "").await, 404);
    let log = "the tape is full\n".to_owned() + &"retrying\n".repeat(250_000);
    assert_eq!(post(agent.address(), "backup/fail", &log).await, 202);
    let before = agent.kill();

    let agent = site.start();
    agent.wait_until_started().await;
    let wait_for_issues = async |is_expected: &dyn Fn(&str) -> bool| {
        let wait = async {
            while !is_expected(&get(&agent.address(), "/api/v1/issues").await.body) {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(crate::common::TIME_LIMIT, wait).await.expect("the issues");
    };
    wait_for_issues(&|issues| issues.contains("the tape is full") && issues.contains("returns 503")).await;
    status.store(200, Ordering::SeqCst);
    assert_eq!(post(agent.address(), "backup", "").await, 202);
    wait_for_issues(&|issues| !issues.contains("Check ")).await;
    let output = before + &agent.stop().await;
    assert!(!output.contains("s3cret") && !output.contains("no [[source]]"), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn heartbeats_need_the_server_and_its_token() {
    assert_contains(
        &Site::new(&format!("{BACKUP}{CONSOLE}")).run(&["check"]).stderr,
        &["`heartbeat` needs an address"],
    );
    let site =
        Site::new(&format!("[status]\nlisten = \"127.0.0.1:0\"\n[intake]\ntoken = \"t0ken\"\n{BACKUP}{CONSOLE}"));
    let agent = site.start();
    agent.wait_until_started().await;
    for path in ["backup", "backup/fail", "unknown"] {
        let response = send(&agent.address(), &format!("POST /v1/heartbeats/{path}"), "").await;
        assert_eq!(response.expect("a response").status, 401, "{path}");
    }
    agent.stop().await;
}
