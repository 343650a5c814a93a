//! The alert about a node that has crashed.

use std::time::Duration;

use serde_json::json;
use tidegate::base::{Clock, SystemClock};
use tidegate_testkit::kurrentdb::Cluster;

use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::{assert_contains, wait_until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_says_to_free_space_and_edits_say_whether_the_cluster_has_a_leader() {
    let (cluster, slack) = (Cluster::builder().insecure().build(), Slack::start().await);
    let nodes = cluster.serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\ngossip_interval = '1s'\n\
         [[source]]\ntype = 'tail'\ncluster = 'orders'\nnode = '{}'\npath = 'logs'\nfrom = 'beginning'\n{}",
        nodes.urls(),
        cluster.address(3),
        slack.integration("chat", "[[integration.route]]\nmatch = 'alertname=node-fatal'")
    ));
    site.write("logs/log20270101.json", "");
    let mut agent = site.start();
    agent.wait_until_started().await;
    let (at, error) = (SystemClock::new().now().to_rfc3339(), "System.IO.IOException: No space left on device");
    let line = json!({ "@t": at, "@mt": "Terminating the process.", "@l": "Fatal", "@x": error, "ProcessId": 4 });
    site.write("logs/log20270101.json", format!("{line}\n"));
    cluster.kill(3);
    let shows = |text: &str| slack.message().is_some_and(|message| message.body().to_string().contains(text));
    wait_until("the leader", || shows("of cluster orders; the cluster has a leader")).await;
    assert_contains(&slack.message().expect("a message").body().to_string(), &["Free space on the node's full volume"]);

    agent.stop().await;
    agent = site.start();
    cluster.kill(2);
    cluster.advance(Duration::from_secs(20));
    wait_until("the outage", || shows("of cluster orders; the cluster has no leader")).await;
    assert!(!shows("has a leader"));
    assert_eq!(slack.requests("chat.postMessage").len(), 1);
    agent.stop().await;
}
