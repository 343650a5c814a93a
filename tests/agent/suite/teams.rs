//! Overrides and labels in the commands of the agent.

use std::collections::BTreeSet;

use tidegate::config::Registry;
use tidegate_testkit::kurrentdb::Cluster;

use crate::common::site::Site;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn probe_warns_only_about_the_override_that_matches_nothing() {
    let nodes = Cluster::builder().insecure().build().serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\nlabels = {{ env = 'test' }}\n\
         [[detector.disk-usage.override]]\nmatch = 'volume=typo'\nseverity = 'info'\n\
         [[detector.gc-pause.override]]\nmatch = 'env=test'\nenabled = false\n\
         [[integration]]\nname = 'out'\nsink = 'console'\n[[integration.route]]\nmatch = 'env=test'\n",
        nodes.urls()
    ));
    let probe = site.succeed(&["check", "--probe", "--verbose"]);
    assert!(probe.contains(r#"the override {volume="typo"} of disk-usage matches nothing"#), "{probe}");
    assert!(!probe.contains("of gc-pause matches nothing") && !probe.contains("these issues of cluster"), "{probe}");
    assert!(probe.contains("etector is turned off"), "{probe}");
}

#[test]
fn check_warns_of_a_route_without_effect() {
    for (source, route, expected) in [
        ("['logs']", "match = 'cluster=orders'", "has no effect: routes apply only to issues and notifications"),
        ("['logs', 'notifications']", "match = 'alertname=disk-usage'", "the integration receives no issues"),
        ("['notifications']", "match = 'cluster=orders'", ""),
        ("['issues']", "group_by = ['cluster']", "groups nothing"),
        ("['issues']", "group_by = ['cluster']\nown_issues = true", ""),
    ] {
        let site = Site::new(&format!(
            "[[source]]\ntype = 'host'\ncluster = 'orders'\n\
             [[integration]]\nname = 'out'\nsink = 'console'\nsource = {source}\n[[integration.route]]\n{route}\n"
        ));
        let check = site.succeed(&["check"]);
        let warning = check.lines().find(|line| line.starts_with("warning: route 1")).unwrap_or_default();
        assert!(warning.contains(expected) && warning.is_empty() == expected.is_empty(), "{check}");
    }
}

#[test]
fn one_call_returns_all_detectors_of_the_agent() {
    let schema = Registry::standard().schema();
    let of_agent = schema["properties"]["detector"]["properties"].as_object().expect("a table").keys().cloned();
    let of_library: BTreeSet<_> = tidegate::all_detectors().iter().map(|one| one.kind().to_owned()).collect();
    assert_eq!(of_library, of_agent.collect());
}
