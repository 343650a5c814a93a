//! Retired resources.

use super::*;

#[test]
fn retired_resources_close_and_are_ignored_until_reinstated() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    ledger.apply(met("b", 2.5, 0));
    let volume = IssueKey::new("disk-usage", node("a").with_part("/var"));
    ledger.apply(Finding { key: volume.clone(), ..met("a", 2.5, 0) });
    let closed = ledger.retire(&node("a"), "Node a was removed.", at(1));
    let keys: Vec<&IssueKey> = closed.iter().map(|event| &event.key).collect();
    assert_eq!(keys, [&key("a"), &volume]);
    assert!(closed.iter().all(|event| event.is_closed() && event.cause == "Node a was removed."));
    assert_eq!(ledger.retired().collect::<Vec<_>>(), [(&node("a"), "Node a was removed.")]);
    assert_eq!(ledger.apply(met("a", 9.0, 2)), None);
    assert_eq!(ledger.open().map(|event| &event.key).collect::<Vec<_>>(), [&key("b")]);
    ledger.reinstate(&node("a"));
    assert_eq!(ledger.apply(met("a", 9.0, 3)).map(|event| event.sequence), Some(1));
}

#[test]
fn reinstating_includes_parts_but_not_the_covering_resource() {
    let cluster = Resource::new().with_cluster("orders");
    let mut ledger = ledger();
    ledger.retire(&cluster, "Cluster sold.", at(0));
    ledger.reinstate(&node("a"));
    assert_eq!(ledger.apply(met("a", 2.5, 1)), None, "its cluster is still retired");
    ledger.retire(&node("b"), "Node removed.", at(2));
    ledger.reinstate(&cluster);
    assert_eq!(ledger.retired().count(), 0);
    assert!(ledger.apply(met("b", 2.5, 3)).is_some());
}

#[test]
fn retired_resource_replaces_its_retired_parts() {
    let mut ledger = Ledger::new(Random::seeded(1));
    let cluster = Resource::new().with_cluster("orders");
    let node = cluster.clone().with_node("a");
    let volume = node.clone().with_part("/data");
    for resource in [&volume, &node] {
        ledger.retire(resource, "sold", at(0));
    }
    assert!(ledger.retired().map(|(resource, _)| resource).eq([&node]));
    ledger.retire(&cluster, "sold", at(0));
    ledger.retire(&volume, "sold", at(0));
    assert!(ledger.retired().map(|(resource, _)| resource).eq([&cluster]));
    let elsewhere = Resource::new().with_node("a");
    for (resource, retired) in [(&volume, true), (&node, true), (&elsewhere, false)] {
        assert_eq!(ledger.is_retired(resource), retired, "{resource}");
    }
}

#[test]
fn retiring_a_cluster_removes_its_state() {
    let mut ledger = ledger();
    ledger.composer.clusters.entry(cluster().cluster).or_default();
    for other in [node("a"), cluster().with_part("/data"), Resource::new().with_cluster("billing")] {
        ledger.retire(&other, "Removed.", at(0));
    }
    assert_eq!(ledger.composer.clusters.len(), 1);
    ledger.retire(&cluster(), "Removed.", at(0));
    assert!(ledger.composer.clusters.is_empty());
}
