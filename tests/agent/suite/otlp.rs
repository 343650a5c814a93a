//! Compares the series of a direct scrape with those that Prometheus stores from OTLP. `docs/sinks/otlp.md` lists the differences.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_harness::protobuf::select;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::server::{self, Server};

use crate::common::site::Site;
use crate::common::wait_until;

const KURRENTDB: [&str; 2] = [
    include_str!("../../../crates/sources/kurrentdb/tests/fixtures/metrics/v24.10-leader.prom"),
    include_str!("../../../crates/sources/kurrentdb/tests/fixtures/metrics/v26.1-leader.prom"),
];
const NODE_EXPORTER: &str = include_str!("node_exporter.prom");

/// The starts of the names of the series that tidegate derives.
const ADDED: &[&str] = &[
    "tidegate_",
    "system_",
    "kurrentdb_license_has_expiry",
    "kurrentdb_maintenance_seconds",
    "kurrentdb_metrics_missing",
    "kurrentdb_queue_count",
    "kurrentdb_queue_listed",
    "kurrentdb_secondary_index_stalled_seconds",
    "kurrentdb_tls",
];

/// The name and the labels, without `job` and `instance`.
type Series = (String, BTreeMap<String, String>);

fn scraped(page: &str) -> BTreeSet<Series> {
    let series = |line: &str| {
        let (name, rest) = line.split_once(['{', ' ']).expect("a sample");
        let labels =
            rest.rsplit_once("\"}").unwrap_or_default().0.split("\",").filter_map(|pair| pair.split_once("=\""));
        let labels = labels.filter(|(name, value)| !name.starts_with("otel_scope_") && !value.is_empty());
        (name.to_owned(), labels.map(|(name, value)| (name.to_owned(), value.replace("\\\"", "\""))).collect())
    };
    page.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#') && !line.contains(" NaN"))
        .map(series)
        .collect()
}

/// Returns the points in the requests, each with its time.
fn stored(receiver: &Server) -> Vec<(Series, Vec<u8>)> {
    let mut points = Vec::new();
    for one in receiver.received() {
        for metric in select(one.request.body(), &[1, 2, 2]) {
            for point in [select(metric, &[5, 1]), select(metric, &[7, 1])].concat() {
                let labels = select(point, &[7]).into_iter().map(|pair| (text(pair, &[1]), text(pair, &[2, 1])));
                let labels = labels.filter(|(name, value)| name != "job" && name != "instance" && !value.is_empty());
                points.push(((stored_name(metric), labels.collect()), select(point, &[3]).concat()));
            }
        }
    }
    points
}

/// Applies the rules of Prometheus for units and monotonic sums.
fn stored_name(metric: &[u8]) -> String {
    let (name, unit) = (text(metric, &[1]), text(metric, &[3]));
    let mut words: Vec<&str> = name.split(['_', '.']).collect();
    let unit = match &*unit {
        "s" => "seconds",
        "By" => "bytes",
        "%" => "percent",
        other => other,
    };
    if !unit.is_empty() && !unit.starts_with('{') && !words.contains(&unit) {
        words.push(unit);
    }
    if select(metric, &[7, 3]).concat() == [1] {
        words.retain(|word| *word != "total");
        words.push("total");
    }
    words.join("_")
}

fn text(message: &[u8], path: &[usize]) -> String {
    String::from_utf8(select(message, path).concat()).expect("UTF-8")
}

/// Returns the series that arrive for a page. `source` ends with the key of its addresses.
async fn forward(page: &'static str, source: &str) -> BTreeSet<Series> {
    let target = Server::start(move |request| match request.uri().path() {
        "/metrics" => server::text(200, page),
        _ => server::text(404, ""),
    })
    .await;
    let receiver = Server::start(|_| server::text(200, "")).await;
    let site = Site::new(&format!(
        "[[source]]\ncluster = 'orders'\n{source} = ['{}']\n\
         [[integration]]\nname = 'otlp'\nsink = 'otlp'\nsource = ['metrics']\nendpoint = '{}'\n",
        target.url(),
        receiver.url()
    ));
    let agent = site.start();
    wait_until("the series `up`", || stored(&receiver).iter().any(|((name, _), _)| name == "up")).await;
    agent.stop().await;
    let mut points = BTreeSet::new();
    for point in stored(&receiver) {
        assert!(points.insert(point.clone()), "two series merge: {point:?}");
    }
    points.into_iter().map(|(series, _)| series).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_scraped_series_are_stored_unchanged() {
    let database = "type = 'kurrentdb'\ngossip = false\noriginal_names = true\nnodes";
    for (page, source) in
        [(KURRENTDB[0], database), (KURRENTDB[1], database), (NODE_EXPORTER, "type = 'prometheus'\ntargets")]
    {
        let (direct, forwarded) = (scraped(page), forward(page, source).await);
        let missing: Vec<_> = direct.difference(&forwarded).collect();
        let added: BTreeSet<&str> = forwarded.difference(&direct).map(|(name, _)| &**name).collect();
        println!("{} series scraped, {} missing; added: {added:?}", direct.len(), missing.len());
        assert!(direct.len() > 100 && missing.is_empty(), "{missing:#?}");
        let is_own = |name: &&str| *name == "up" || ADDED.iter().any(|start| name.starts_with(start));
        assert!(added.iter().all(is_own) && direct.iter().all(|(name, _)| !added.contains(&**name)), "{added:#?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn series_that_differ_only_in_their_job_stay_apart() {
    let stored = forward("a{job=\"x\"} 1\na{job=\"y\",exported_job=\"x\"} 1\n", "type = 'prometheus'\ntargets").await;
    let expected = scraped("a{exported_job=\"x\"} 1\na{exported_exported_job=\"y\",exported_job=\"x\"} 1");
    assert!(stored.is_superset(&expected), "{stored:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_read_up_and_keep_their_names() {
    let (node, down) = (Server::start(|_| server::text(200, KURRENTDB[1])).await, ClosedPort::reserve());
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\ngossip = false\noriginal_names = true\nnodes = ['{}']\n\
         [[source]]\ntype = 'prometheus'\ncluster = 'shop'\ninterval = '1s'\ntargets = ['{}']\n\
         [[rule]]\nname = 'threads'\nmetric = 'kurrentdb.proc_thread_count'\nopen = {{ above = 1 }}\nsummary = 'Many threads'\n\
         [[rule]]\nname = 'down'\nmetric = 'up'\nopen = {{ below = 1, for = '2s' }}\nsummary = 'Target is down'\n\
         [[integration]]\nname = 'print'\nsink = 'console'\n",
        node.url(),
        down.url()
    ));
    let agent = site.start();
    wait_until("both issues", || ["Many threads", "Target is down"].iter().all(|text| agent.output().contains(text)))
        .await;
    agent.stop().await;
}
