//! Machines that are replaced or renamed, and the pods of their agents.

use super::*;

/// Each node reports during a range of minutes. Returns those that are missing after four hours.
async fn missing_after(agents: Agents, nodes: &[(&str, std::ops::Range<u64>)]) -> Vec<String> {
    let mut central = Central::start(agents).await;
    central.missing().await;
    for minute in 0..240 {
        central.clock.advance(60 * SECOND);
        let reporting = nodes.iter().filter(|(_, minutes)| minutes.contains(&minute));
        let pulses = reporting.map(|(name, _)| central.pulse(name, Some(10 * SECOND)));
        let events = pulses.chain([central.line("a")]).collect();
        central.send(1, 10 * minute, events).await;
        central.missing().await;
    }
    central.missing().await.iter().filter_map(|line| Some(line.split_once(": ")?.0.to_owned())).collect()
}

#[tokio::test(start_paused = true)]
async fn new_machine_replaces_one_that_has_fallen_silent() {
    for (nodes, missing) in [
        (&[("old", 0..5), ("new", 30..240)][..], &[][..]),
        (&[("old", 0..100), ("new", 90..240)], &[]),
        (&[("old", 0..30), ("second-upgrade", 25..240)], &[]),
        (&[("old", 0..30), ("installed-with-it", 1..240)], &["old"]),
        (&[("old", 0..200), ("added-long-before", 90..240)], &["old"]),
        (&[("a", 0..5), ("b", 0..5), ("new", 30..240)], &["b"]),
        (&[("vm1", 0..5), ("vm2", 30..240)], &["vm1"]),
        (&[("db1:2113", 0..5), ("db2:2113", 30..240)], &["db1:2113"]),
    ] {
        assert_eq!(missing_after(agents(), nodes).await, missing, "{nodes:?}");
    }
    assert_eq!(missing_after(agents().with_nodes([node("old")]), &[("old", 0..5), ("new", 30..240)]).await, ["old"]);
}

/// Each agent reports the node `m` under a cluster during a range of minutes. An agent has a log, and a first position in it.
/// Returns the clusters in which the node is silent after ten minutes.
async fn silent_clusters(agents: Agents, reports: &[(&str, (u64, u64), std::ops::Range<u64>)]) -> Vec<String> {
    let mut central = Central::start(agents.clone()).await;
    for minute in 0..10 {
        central.clock.advance(60 * SECOND);
        for (number, (cluster, (log, first), minutes)) in (0..).zip(reports) {
            if minutes.contains(&minute) {
                let pulse = central.pulse_of(node("m").with_cluster(*cluster), Some(10 * SECOND));
                central.send(*log, first + 10 * minute + number, vec![pulse]).await;
            }
        }
        central.restart(agents.clone()).await;
        central.missing().await;
    }
    let silent = central.agents.reports().into_iter().filter(|report| report.problem.is_some());
    silent.map(|report| report.node.cluster.expect("a cluster").to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn former_name_ends_only_if_the_same_agent_reports_another_cluster() {
    let (agent, other, copy_ahead, copy_behind) = ((1, 500), (2, 900), (1, 900), (1, 0));
    for (reports, silent) in [
        (&[("orders", agent, 0..3), ("new", agent, 3..10)][..], &[][..]),
        (&[("orders", agent, 0..5), ("new", agent, 3..10)], &[]),
        (&[("orders", agent, 0..3), ("new", agent, 3..6)], &["new"]),
        (&[("orders", agent, 0..3), ("new", agent, 0..3)], &["new", "orders"]),
        (&[("orders", agent, 0..3), ("new", other, 3..10)], &["orders"]),
        (&[("orders", agent, 0..5), ("new", copy_ahead, 3..10)], &["orders"]),
        (&[("orders", agent, 0..5), ("new", copy_behind, 3..10)], &["orders"]),
    ] {
        assert_eq!(silent_clusters(agents(), reports).await, silent, "{reports:?}");
    }
    let renamed = [("orders", agent, 0..3), ("new", agent, 3..10)];
    assert_eq!(silent_clusters(agents().with_nodes([node("m")]), &renamed).await, ["orders"]);
}

#[tokio::test(start_paused = true)]
async fn pod_of_each_agent_is_known_after_a_restart() {
    let mut central = Central::start(agents()).await;
    central.send(1, 0, vec![central.pulse("a", None), central.pulse("vm", None)]).await;
    central.restart(agents()).await;
    let tick = central.intakes.next().await.expect("endless").expect("an intake");
    let pod = |event| if let Event::Metric(sample) = event { sample.payload::<NodeAgent>().cloned() } else { None };
    let pods: Vec<_> = events(tick.signals).into_iter().filter_map(pod).map(|agent| agent.pod).collect();
    assert_eq!(pods, [Some("shop/agent-a".into()), None]);
}

#[tokio::test(start_paused = true)]
async fn rename_and_its_rollback_close_nothing_of_a_database_node_or_a_dead_machine() {
    let polling = || agents().with_monitored(vec![Resource::new().with_cluster("orders")]);
    for (name, agents, ended) in [
        ("m", polling(), &["orders", "typo"][..]),
        ("vm", polling(), &["orders", "typo"]),
        ("rack:a", polling(), &["orders", "typo"]),
        ("listed", polling().with_nodes([node("listed")]), &["typo"]),
        ("db:2113", polling(), &["typo"]),
        ("db:2113", agents(), &[]),
    ] {
        let mut central = Central::start(agents).await;
        central.send(2, 0, vec![central.pulse("dead", None)]).await;
        let mut retired = Vec::new();
        for minute in 0..12 {
            let cluster = if (3..6).contains(&minute) { "typo" } else { "orders" };
            central.send(1, minute, vec![central.pulse_of(node(name).with_cluster(cluster), None)]).await;
            let tick = central.intakes.next().await.expect("endless").expect("an intake");
            retired.extend(tick.signals.into_iter().filter_map(|signal| match signal {
                Signal::Retired { resource, .. } => Some(resource),
                _ => None,
            }));
            central.clock.advance(60 * SECOND);
        }
        let expected: Vec<_> = ended.iter().map(|cluster| node(name).with_cluster(*cluster)).collect();
        assert_eq!(retired, expected, "{name}");
    }
}
