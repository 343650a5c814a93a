//! `metrics` of an integration, and the requests for `/metrics` that the commands cause.

use std::collections::BTreeSet;

use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::server::{self, Server};

use crate::common::http::get;
use crate::common::services::CloudWatch;
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

const PAGE: &str = include_str!("../../../crates/sources/kurrentdb/tests/fixtures/metrics/v26.1-leader.prom");

fn webhook(name: &str, server: &Server, keys: &str) -> String {
    format!(
        "[[integration]]\nname = '{name}'\nsink = 'webhook'\nurl = '{}'\nsource = 'metrics'\n{keys}\n",
        server.url()
    )
}

fn has_received(server: &Server, text: &str) -> bool {
    server.received().iter().any(|one| String::from_utf8_lossy(one.request.body()).contains(text))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_source_feeds_dashboards_and_the_essential_set() {
    let aws = CloudWatch::with(|metrics| metrics, |logs| logs.with_group("kurrentdb")).await;
    let all = Server::start(|_| server::text(200, "")).await;
    let some = Server::start(|_| server::text(200, "")).await;
    let nodes = Cluster::builder().insecure().build().serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[status]\nlisten = '127.0.0.1:0'\n[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\n\
         metrics_interval = '5s'\noriginal_names = true\nphysical_cores = 4\n{}{}{}",
        nodes.urls(),
        aws.integrations().replace("\"cloudwatch-metrics\"", "\"cloudwatch-metrics\"\nmetrics = 'essential'"),
        webhook("all", &all, ""),
        webhook("some", &some, "metrics = ['kurrentdb.io_events']"),
    ));
    let probe = site.succeed(&["check", "--probe"]);
    let agent = site.start();
    let sent = || -> BTreeSet<_> { aws.metrics.series().into_iter().map(|one| (one.name, one.dimensions)).collect() };
    let count = |name: &str| sent().iter().filter(|(sent, _)| sent.ends_with(name)).count();
    let names = [".core_load", ".disk_usage", ".leader", ".replication_lag", ".write_rate"];
    wait_until("the metrics of all nodes", || names.iter().all(|name| count(name) == 3)).await;
    wait_until("the server's names", || has_received(&all, "_sys_load_avg") && has_received(&some, "_io_events")).await;

    assert!(sent().iter().all(|(name, _)| name.starts_with("tidegate.essential.")), "{:?}", sent());
    assert!(!has_received(&all, "essential") && !has_received(&some, "_sys_load_avg"));
    assert_eq!([".live_nodes", ".open_issues"].map(count), [1, 4]);
    assert!(sent().len() < 100, "three nodes have {} series", sent().len());
    let cost = format!("about ${:.2} a month", sent().len() as f64 * 0.3);
    assert_contains(&probe, &[&format!("{} series, which cost {cost}", sent().len())]);
    assert_contains(&get(&agent.address(), "/integrations").await.body, &[&cost]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_request_metrics_no_more_often_than_the_agent() {
    let node =
        Server::start(|request| server::text(if request.uri().path() == "/metrics" { 200 } else { 404 }, PAGE)).await;
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = '{}'\ngossip = false\n\
         [[rule]]\nname = 'busy'\nmetric = 'kurrentdb.sys_cpu'\nopen = {{ above = 99 }}\n\
         [[integration]]\nname = 'print'\nsink = 'console'\nsource = ['issues', 'metrics']\n",
        node.url()
    ));
    let requests = || node.received().iter().filter(|one| one.request.uri().path() == "/metrics").count();
    assert_contains(&site.succeed(&["check", "--probe"]), &["matches 1 series"]);
    assert_eq!(requests(), 1);
    site.run(&["health"]);
    assert_eq!(requests(), 3);
}

#[test]
fn selection_that_would_send_nothing_is_an_error() {
    for (keys, error) in [
        ("source = 'metrics'\nmetrics = 'esential'", "did you mean `essential`"),
        ("source = 'metrics'\nmetrics = []", "empty list"),
        ("metrics = 'essential'", "`source` does not include \"metrics\""),
    ] {
        let site = Site::new(&format!("[[integration]]\nname = 'print'\nsink = 'console'\n{keys}\n"));
        assert_contains(&site.run(&["check"]).stderr, &[error]);
    }
}
