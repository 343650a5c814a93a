//! All sources and four services at once: a KurrentDB cluster, this machine, a log file and notifications.

use std::time::Duration;

use tidegate::base::{Clock as _, SystemClock};
use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::server::{self, Server};
use tokio::time::sleep;

use crate::common::http::post_notification;
use crate::common::services::{Alerting, CloudWatch, SECRETS};
use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::wait_until;

/// Lets the simulated cluster run in real time.
fn advance_in_real_time(cluster: &Cluster) {
    let cluster = cluster.clone();
    tokio::spawn(async move {
        loop {
            sleep(Duration::from_millis(200)).await;
            cluster.advance(Duration::from_millis(200));
        }
    });
}

async fn notify(address: &str, id: &str, kind: &str) {
    let body = format!("{{\"id\":\"{id}\",\"kind\":\"{kind}\",\"resource\":{{\"cluster\":\"spare\"}}}}");
    let response = post_notification(address, "content-type: application/json", &body).await.expect("a response");
    assert_eq!(response.status, 202, "{}", response.body);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_of_all_sources_reach_their_services() {
    let (slack, alerting) = (Slack::start().await, Alerting::start().await);
    let aws = CloudWatch::with(|metrics| metrics, |logs| logs.with_group("kurrentdb")).await;
    // The only node of a cluster that never became ready.
    let spare = Server::start(|_| server::text(503, "")).await;
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    advance_in_real_time(&cluster);
    let site = Site::new(&format!(
        "[status]\nlisten = \"127.0.0.1:0\"\n\
         [[source]]\ntype = \"host\"\ninterval = \"1s\"\n\
         [[source]]\ntype = \"kurrentdb\"\nname = \"orders\"\ncluster = \"orders\"\nnodes = {:?}\n\
         gossip_interval = \"5s\"\nconfirm = \"2s\"\nmetrics_interval = \"5s\"\nphysical_cores = 4\n\
         physical_memory = \"64GiB\"\n\
         [[source]]\ntype = \"kurrentdb\"\nname = \"spare\"\ncluster = \"spare\"\nnodes = [\"{}\"]\n\
         gossip_interval = \"5s\"\nconfirm = \"2s\"\nmetrics = false\n\
         [[source]]\ntype = \"tail\"\ncluster = \"orders\"\nnode = \"node1\"\npath = \"log\"\n{}{}{}",
        nodes.urls(),
        spare.url(),
        slack.integration("people", ""),
        alerting.integrations(),
        aws.integrations(),
    ));
    std::fs::create_dir(site.path("log")).expect("created");
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();

    let has_metric = |name: &str| aws.metrics.series().iter().any(|series| series.name == name);
    let is_measured = || has_metric("system.filesystem.used") && has_metric("kurrentdb.proc_thread_count");
    wait_until("metrics of the machine and the nodes", is_measured).await;
    let now = SystemClock::new().now().to_rfc3339();
    site.write(
        "log/log20260725.json",
        format!(
            "{{\"@t\":\"{now}\",\"@mt\":\"SLOW QUEUE MSG [{{queue}}]: {{elapsed}}ms\",\"@l\":\"Warning\",\"@i\":1,\
             \"queue\":\"MainQueue\",\"elapsed\":640,\"SourceContext\":\"KurrentDB.Core.Bus\"}}\n"
        ),
    );
    let has_line = |text: &str| aws.logs.events("orders/node1").iter().any(|event| event.message.contains(text));
    wait_until("the line", || has_line("SLOW QUEUE MSG [MainQueue]: 640ms")).await;

    // A node fails and recovers.
    let find = |text: &str| slack.service.all().into_iter().find(|message| message.mentions(text));
    let is_open = |cluster: &str| find(cluster).is_some_and(|message| message.is_open());
    let failed = nodes.address(3).to_string();
    cluster.kill(3);
    wait_until("an issue", || is_open("cluster orders")).await;
    assert!(find("cluster orders").is_some_and(|message| message.mentions(&failed)), "{:?}", find("cluster orders"));
    let is_alert = |alias: &str| alias.starts_with("cluster-consensus_c.orders");
    wait_until("an alert", || alerting.opsgenie.alerts().iter().any(|alert| is_alert(&alert.alias))).await;
    cluster.start(3);
    wait_until("closed", || find("cluster orders").is_some_and(|message| message.is_green())).await;

    // Notifications that a cluster could not be provisioned close its issues and stop the polling.
    wait_until("an issue of `spare`", || is_open("cluster spare")).await;
    notify(&address, "cp-1", "volumes-provision-failed").await;
    notify(&address, "cp-2", "instances-provision-failed").await;
    for message in ["Cluster volumes failed to provision", "Cluster instances failed to provision"] {
        wait_until(message, || find(message).is_some()).await;
    }
    wait_until("closed", || slack.service.all().iter().any(|one| one.mentions("cluster spare") && one.is_green()))
        .await;
    sleep(Duration::from_secs(1)).await;
    let polls = spare.received().len();
    sleep(Duration::from_secs(7)).await;
    assert_eq!(spare.received().len(), polls, "a defunct cluster is polled");
    notify(&address, "cp-3", "cluster-available").await;
    wait_until("the cluster is polled again", || spare.received().len() > polls).await;

    let output = agent.stop().await;
    assert!(SECRETS.iter().all(|secret| !output.contains(secret)), "{output}");
    alerting.assert_valid_requests();
    let errors = [aws.metrics.complaints(), aws.logs.complaints(), slack.service.complaints()];
    assert_eq!(errors.concat(), [""; 0]);
}
