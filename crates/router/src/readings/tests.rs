use tidegate_detect::{Rule, Threshold};
use tidegate_event::{ClusterViews, MemberRole, NodeView, View, ViewError, ViewErrorKind};

use super::*;

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century")
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

fn disk(node: Resource, value: f64, seconds: i64) -> Sample {
    Sample::new("tidegate.disk_usage", node.with_part("/data"), value, "1", at(seconds)).expect("finite")
}

#[test]
fn history_has_the_highest_values_of_the_last_hour() {
    let readings = Readings::default();
    for second in (0..2 * 3_600).step_by(15) {
        readings.add(&disk(node("a"), f64::from(second), second.into()));
    }
    let history = readings.history(&node("a").with_part("/data"), "tidegate.disk_usage");
    assert_eq!(
        (history.len(), history.first(), history.last()),
        (30, Some(&(at(3_600), 3_705.0)), Some(&(at(7_080), 7_185.0)))
    );
    let status = readings.node(&node("a")).expect("a node");
    assert_eq!(status.samples, [disk(node("a"), 7_185.0, 7_185)]);
    assert_eq!(readings.history(&node("a"), "tidegate.disk_usage"), [], "another resource");
}

#[test]
fn nodes_without_new_data_and_retired_ones_are_left_out() {
    let readings = Readings::default();
    readings.add(&disk(node("old"), 0.5, 0));
    readings.add(&disk(node("b"), 0.5, 3_000));
    readings.add(&disk(node("a"), 0.5, 3_601));
    assert_eq!(readings.nodes(at(3_601)), [node("a"), node("b")]);
    readings.observe(&Signal::Retired { resource: node("a"), why: "replaced".to_owned() });
    assert_eq!(readings.nodes(at(3_601)), [node("b")]);
}

#[test]
fn readings_continue_after_the_clock_was_set_back() {
    let readings = Readings::default();
    readings.add(&disk(node("a"), 0.9, 7_200));
    readings.add(&disk(node("a"), 0.5, 15));
    let status = readings.node(&node("a")).expect("a node");
    assert_eq!((status.data_at, status.samples), (at(15), vec![disk(node("a"), 0.5, 15)]));
}

#[test]
fn number_of_nodes_is_limited() {
    let readings = Readings::default();
    for number in 0..=MAX_NODES {
        readings.add(&disk(node(&number.to_string()), 0.5, 0));
    }
    assert_eq!(readings.nodes(at(0)).len(), MAX_NODES);
    // Those without new data make room.
    readings.add(&disk(node("new"), 0.5, 3_601));
    assert_eq!(readings.nodes(at(3_601)), [node("new")]);
}

/// Returns a round in which `a` leads, and each node with a position responds.
fn round(seconds: i64, nodes: &[(&str, Option<u64>)]) -> Signal {
    let member = |&(name, written): &(&str, Option<u64>)| Member {
        node: name.into(),
        state: "any".into(),
        role: if name == "a" { MemberRole::Leader } else { MemberRole::Follower },
        alive: written.is_some(),
        read_only: false,
        written,
        details: Vec::new(),
    };
    let polled = |&(name, written): &(&str, Option<u64>)| {
        let view = View { digest: 0, own: Some(name.into()), seeds: 0, members: nodes.iter().map(member).collect() };
        let error = ViewError { kind: ViewErrorKind::Refused, message: "refused".to_owned() };
        NodeView { node: name.into(), view: written.map(|_| view).ok_or(error) }
    };
    let resource = Resource::new().with_cluster("orders");
    Signal::Views(ClusterViews { resource, at: at(seconds), expected: None, nodes: nodes.iter().map(polled).collect() })
}

#[test]
fn missing_samples_are_gaps_and_a_slow_source_has_none() {
    let readings = Readings::default();
    for second in [0, 15, 30, 100, 190, 205] {
        readings.add(&disk(node("fast"), 0.5, second));
    }
    for second in [0, 180, 360, 540] {
        readings.add(&disk(node("slow"), 0.5, second));
    }
    let gaps = |name| readings.gaps(&node(name).with_part("/data"), "tidegate.disk_usage");
    assert_eq!(gaps("fast"), [at(30)..at(100), at(100)..at(190)]);
    assert_eq!(gaps("slow"), []);
}

#[test]
fn failing_node_keeps_its_last_entry_and_gets_no_lag() {
    let readings = Readings::default();
    readings.observe(&round(0, &[("a", Some(500)), ("b", Some(200))]));
    readings.observe(&round(30, &[("a", Some(900)), ("b", None)]));
    readings.observe(&round(60, &[("a", Some(900)), ("b", None)]));
    let status = readings.node(&node("b")).expect("a node");
    assert_eq!((status.member, status.failing_since), (None, Some(at(30))));
    assert_eq!(status.last_member.and_then(|member| member.written), Some(200));
    assert_eq!(readings.history(&node("b"), REPLICATION_LAG), [(at(0), 300.0)]);
}

#[test]
fn node_is_listed_as_long_as_the_last_round_has_it() {
    let readings = Readings::default();
    readings.observe(&round(0, &[("a", Some(1)), ("removed", Some(1))]));
    readings.observe(&round(30, &[("a", Some(1))]));
    assert_eq!(readings.node(&node("removed")).expect("a node").member, None);
    assert_eq!(readings.nodes(at(100_000)), [node("a")]);
}

#[test]
fn limit_is_that_of_the_detector() {
    let readings = Readings::default();
    let detector = Threshold::core_load().with_open(Rule::at_once(3.5)).build().expect("valid");
    let other = Threshold::core_load().with_open(Rule::at_once(5.0)).build().expect("valid");
    let selector = crate::Selector::new("instance=b".parse().expect("valid"));
    readings.set_limits(&[Box::new(crate::Overrides::new(detector).with_override(selector, other))]);
    assert_eq!(["a", "b"].map(|name| readings.limit_at(&node(name), "tidegate.core_load")), [Some(3.5), Some(5.0)]);
    assert_eq!(readings.limit("tidegate.core_load"), Some(3.5));
    assert_eq!(readings.limit("tidegate.disk_usage"), None);
}

#[test]
fn leader_with_a_follower_is_the_measure_for_the_lag_at_any_expected_size() {
    let readings = Readings::default();
    let Signal::Views(mut views) = round(0, &[("a", Some(500)), ("b", Some(200))]) else { panic!("a round") };
    views.expected = Some(5);
    readings.observe(&Signal::Views(views));
    assert_eq!(readings.history(&node("b"), REPLICATION_LAG).len(), 1);
}

#[test]
fn frequent_rounds_do_not_shorten_the_interval_of_the_gossip() {
    let readings = Readings::default();
    let cluster = Resource::new().with_cluster("orders");
    readings.observe(&round(0, &[("a", Some(1))]));
    for second in [300, 600, 603, 606, 609, 612, 615, 900, 1_200] {
        if (603..=612).contains(&second) {
            let interval = Sample::new(ClusterConsensus::INTERVAL_METRIC, cluster.clone(), 300.0, "s", at(second));
            readings.add(&interval.expect("finite"));
        }
        readings.observe(&round(second, &[("a", Some(1))]));
        let interval = readings.node(&node("a")).expect("a node").gossip_interval;
        assert!(
            interval.is_some_and(|interval| (285..=300).contains(&interval.num_seconds())),
            "{second}: {interval:?}"
        );
    }
    assert_eq!(readings.gaps(&node("a"), REPLICATION_LAG), []);
}
