//! Starts a simulated cluster and runs `page.mjs`, `forms.mjs` and `demo.mjs`, which use the agent's status page in a
//! browser. `run` installs what this needs.

use std::process::Command;
use std::time::Duration;

use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::server::{self, Server};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// The step in which the simulated time follows the real time.
const STEP: Duration = Duration::from_millis(100);

#[tokio::test]
async fn the_status_page_works_in_a_browser() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let controlled = cluster.clone();
    let kill_switch = Server::start(move |_| {
        controlled.kill(3);
        // Long enough for the other nodes to mark it as dead.
        controlled.advance(Duration::from_secs(10));
        server::text(200, "")
    })
    .await;
    tokio::spawn(async move {
        loop {
            sleep(STEP).await;
            cluster.advance(STEP);
        }
    });
    let accepting = Server::start(|_| server::text(200, "")).await;
    let rejecting = Server::start(|_| server::text(413, "")).await;

    let mut tests = Command::new("node");
    tests.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/agent/browser"));
    // The time limit also applies to a whole file. One test measures a time, so the files run one after the other.
    tests.args(["--test", "--test-timeout=1200000", "--test-concurrency=1", "page.mjs", "forms.mjs", "demo.mjs"]);
    tests.env("TIDEGATE", env!("CARGO_BIN_EXE_tidegate"));
    tests.env("NODES", nodes.urls().join(","));
    tests.env("KILL_LAST_NODE", kill_switch.url());
    tests.env("ACCEPTING_WEBHOOK", accepting.url());
    tests.env("REJECTING_WEBHOOK", rejecting.url());
    let ended = spawn_blocking(move || tests.status()).await.expect("no panic").expect("Node.js is installed");
    assert!(ended.success(), "the output above has the failed tests");
}
