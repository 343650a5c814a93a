//! The coverage in the commands, the page, the API and the metrics.

use tidegate_testkit::kurrentdb::Cluster;

use crate::common::http::send;
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

const REASON: &str = "Cannot read /metrics: 401";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_places_show_refused_metrics_and_the_missing_log() {
    let cluster = Cluster::builder().insecure().build();
    cluster.forbid("/metrics");
    let nodes = cluster.serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[status]\nlisten = \"127.0.0.1:0\"\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n\
         [[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\n",
        nodes.urls()
    ));
    let expected = [REASON, "The sources of this cluster do not read the log", "node-fatal"];
    assert_contains(&site.run(&["check", "--probe"]).stdout, &expected);

    let agent = site.start();
    agent.wait_until_started().await;
    wait_until("a second failure", || site.succeed(&["status"]).contains("kurrentdb: degraded")).await;
    site.succeed(&["mute", "--cluster", "orders", "--for", "1h", "--reason", "Upgrade"]);
    assert_contains(&site.succeed(&["status"]), &["are not watched. Use --all"]);
    let status = site.succeed(&["status", "--all"]);
    assert_contains(&status, &expected);
    assert_contains(&status, &["ops: not tried yet", "Muted:\n"]);

    let get = async |path| send(&agent.address(), &format!("GET {path}"), "").await.expect("a response").body;
    assert_contains(&get("/coverage").await, &expected[1..]);
    assert_contains(&get("/api/v1/coverage").await, &expected);
    assert_contains(&get("/metrics").await, &["tidegate_coverage{kind=\"gc-pause\",state=\"not_watched\"} 1"]);
    assert!(!get("/").await.contains("All integrations work"));
    agent.stop().await;
}
