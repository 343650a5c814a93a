use tidegate_event::{Member, MemberRole, NodeView, Signal, View};

use super::*;
use crate::readings::record::MIB;
use crate::readings::uptime::Measured;
use crate::readings::{Readings, record};

const DAY: u32 = 86_400;

/// Returns a time after a midnight.
fn at(second: u32) -> DateTime<Utc> {
    DateTime::from_timestamp(1_795_478_400 + i64::from(second), 0).expect("24 November 2026")
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

fn figures(readings: &Readings, second: u32) -> ClusterFigures {
    readings.figures(Some(&Name::from("orders")), at(second))
}

fn add(readings: &Readings, of: &str, metric: &str, labels: &[(&str, &str)], value: f64, second: u32) {
    let sample = Sample::new(metric, node(of), value, "1", at(second)).expect("finite");
    readings.add(&sample.with_labels(labels.iter().copied().collect()));
}

fn add_volume(readings: &Readings, used_mib: u32, second: u32) {
    for (metric, mib) in [("system.filesystem.size", 10_000), ("system.filesystem.used", used_mib)] {
        let sample = Sample::new(metric, node("a").with_part("/data"), f64::from(mib) * MIB, "By", at(second));
        readings.add(&sample.expect("finite"));
    }
}

fn add_round(readings: &Readings, leader: &str, position: u32, second: u32) {
    let members = ["a", "b"].map(|name| Member {
        node: name.into(),
        state: "any".into(),
        role: if name == leader { MemberRole::Leader } else { MemberRole::Follower },
        alive: true,
        read_only: false,
        written: Some(if name == leader { u64::from(position) } else { 0 }),
        details: Vec::new(),
    });
    let nodes = ["a", "b"].map(|name| NodeView {
        node: name.into(),
        view: Ok(View { digest: 0, own: Some(name.into()), seeds: 0, members: members.to_vec() }),
    });
    let resource = Resource::new().with_cluster("orders");
    let nodes = nodes.into_iter().collect();
    readings.observe(&Signal::Views(ClusterViews { resource, at: at(second), expected: None, nodes }));
}

/// Returns new readings with the saved history of these.
fn restart(readings: &Readings) -> Readings {
    let next = Readings::default();
    for change in readings.take_changes(usize::MAX) {
        let (resource, history) = record::read(&change.key, &change.value.expect("a value")).expect("readable");
        next.lock().clusters.daily.restore(resource, history);
    }
    next
}

#[test]
fn write_rate_follows_the_leader_through_an_election_and_a_restart() {
    let readings = Readings::default();
    for (second, leader, counts, expected) in [
        (0, "a", [100.0, 0.0], None),
        (5, "a", [150.0, 9_000.0], Some(10.0)),
        (10, "b", [150.0, 9_050.0], None),
        (15, "b", [150.0, 9_150.0], Some(20.0)),
        (20, "b", [150.0, 5.0], None),
        (25, "b", [150.0, 20.0], Some(3.0)),
    ] {
        add_round(&readings, leader, 7_000 + second * 100, second);
        for (name, count) in ["a", "b"].into_iter().zip(counts) {
            add(&readings, name, "kurrentdb.io_events", &[("activity", "written")], count, second);
            add(&readings, name, "kurrentdb.io_events", &[("activity", "read")], 1.0, second);
        }
        let found = figures(&readings, second);
        assert_eq!((found.events_per_second, found.bytes_per_second), (expected, (second > 0).then_some(100.0)));
    }
    let old = figures(&readings, 100);
    assert_eq!((old.events_per_second, old.bytes_per_second), (None, None));
}

#[test]
fn earlier_writes_and_the_jump_of_a_scavenge_are_no_write_rate() {
    let readings = Readings::default();
    for (second, position) in [(0, 0), (30, 900), (60, 900), (90, 900), (120, 256 << 20)] {
        add_round(&readings, "a", position, second);
    }
    let found = figures(&readings, 120);
    assert_eq!((found.bytes_per_second, found.days.first().map(|day| day.bytes)), (Some(0.0), Some(900.0)));
}

#[test]
fn writes_during_a_stop_are_divided_over_its_days() {
    let readings = Readings::default();
    add_round(&readings, "a", 5_000, DAY / 2);
    add(&readings, "b", "kurrentdb.maintenance_seconds", &[("task", "scavenge")], 1.0, DAY / 2 + 5);
    add(&readings, "b", "kurrentdb.maintenance_seconds", &[("task", "scavenge")], 0.0, DAY / 2 + 9);
    add(&readings, "b", "kurrentdb.maintenance_seconds", &[("task", "merge")], 1.0, DAY / 2 + 9);
    let readings = restart(&readings);
    add_round(&readings, "a", 7_000, 5 * DAY / 2);
    let found = figures(&restart(&readings), 5 * DAY / 2);
    assert_eq!(found.days.iter().map(|day| day.bytes).collect::<Vec<_>>(), vec![500.0, 1_000.0, 500.0]);
    assert_eq!(found.bytes_per_day, Some(1_000.0));
    assert_eq!((found.watched_since, found.last_scavenge_at), (Some(at(DAY / 2)), Some(at(DAY / 2 + 5))));
}

#[test]
fn growth_of_a_volume_is_the_same_on_each_day_of_a_weekly_scavenge() {
    let readings = Readings::default();
    for day in 0..100 {
        let used = 1_000 + day * 10 + (day + 2) % 7 * 100;
        add_volume(&readings, used, day * DAY);
        let growth = match day {
            0..=2 | 5 | 6 => None,
            3 | 4 => Some(110.0),
            _ => Some(10.0),
        };
        let volume = figures(&readings, day * DAY).volumes.remove(0);
        assert_eq!(volume.bytes_per_day, growth.map(|mib: f64| mib * MIB), "day {day}");
        assert_eq!(volume.days_until_full, growth.map(|mib| f64::from(10_000 - used) / mib));
        assert!(volume.current);
    }
    let volume = figures(&readings, 99 * DAY + 3_000).volumes.remove(0);
    assert_eq!((volume.current, volume.days.len()), (false, 90));
}

#[test]
fn history_is_saved_rarely_and_deleted_after_90_days() {
    let readings = Readings::default();
    let mut saves = Vec::new();
    for second in (0..2 * DAY).step_by(60) {
        add_round(&readings, "a", second, second);
        add_volume(&readings, second / 600, second);
        saves.extend(readings.take_changes(usize::MAX));
    }
    let of_volume = saves.iter().filter(|change| change.key.contains("/data")).count();
    assert_eq!((of_volume, saves.len() - of_volume), (2, 2 * 24 * 6), "once a day, and every ten minutes");
    for (day, deletions) in [(90, 0), (91, 2)] {
        readings.expire_daily(at(day * DAY));
        assert_eq!(readings.take_changes(usize::MAX).iter().filter(|change| change.value.is_none()).count(), deletions);
    }
}

#[test]
fn history_of_1000_clusters_with_nine_volumes_each_is_below_12_mb() {
    let mut daily = Daily::default();
    let cluster = Resource::new().with_cluster("production-orders-0999");
    for day in 0..120 {
        daily.add_position(&cluster, at(day * DAY), u64::from(day) * 987_654_321_012, 0);
        daily.add_scavenge(&cluster, at(day * DAY), true);
        let monitored = Some(at(day * DAY)..at((day + 1) * DAY - 1));
        daily.add_uptime(&cluster, &Measured { monitored, ..Measured::default() }, false);
        for minute in 0..120 {
            daily.add_usage(&cluster, at(day * DAY + minute * 60), [Some(12.345), Some(0.987)], true);
        }
        for number in 0..9 {
            let node = cluster.clone().with_node(format!("node-{}.orders.example.com:2113", number / 3));
            daily.add_used(&node.with_part(format!("/var/lib/kurrentdb/{number}")), at(day * DAY), 8e12);
        }
    }
    // Clusters share no record.
    let changes = daily.take_changes(usize::MAX);
    assert_eq!(changes.len(), 10);
    let bytes: usize = changes.into_iter().map(|change| change.key.len() + change.value.expect("a value").len()).sum();
    assert!((8_000_000..12_000_000).contains(&(bytes * 1_000)), "{bytes} bytes per cluster");
}

#[test]
fn worst_node_gives_the_dates_and_the_cpu_usage() {
    let readings = Readings::default();
    for (name, expiry, cpu) in [("a", 2 * DAY, 75.0), ("b", DAY, 25.0)] {
        add(&readings, name, "kurrentdb.certificate.not_after", &[], at(expiry).timestamp() as f64, 0);
        add(&readings, name, "kurrentdb.license.not_after", &[], at(expiry).timestamp() as f64, 0);
        add(&readings, name, "kurrentdb.sys_cpu", &[], cpu, 0);
    }
    add(&readings, "b", "kurrentdb.license.has_expiry", &[], 0.0, 0);
    let found = figures(&readings, 0);
    assert_eq!((found.license_expires_at, found.cpu_usage), (Some(at(2 * DAY)), Some(0.75)));
    assert_eq!(serde_json::to_value(found).expect("JSON")["certificate_expires_at"], "2026-11-25T00:00:00.000Z");
    assert_eq!(readings.figures(None, at(0)), ClusterFigures::default());
}

#[test]
fn share_of_cache_hits_needs_enough_lookups() {
    let readings = Readings::default();
    add_round(&readings, "a", 0, 0);
    for (second, misses, expected) in [(0, 0.0, None), (5, 10.0, None), (10, 100.0, Some(0.75))] {
        for (kind, count) in [("hits", 3.0 * misses), ("misses", 5_000.0 + misses)] {
            let labels = [("cache", "stream-info"), ("kind", kind)];
            add(&readings, "a", "kurrentdb.cache_hits_misses", &labels, count, second);
        }
        assert_eq!(figures(&readings, second).stream_cache_hits, expected);
    }
}

#[test]
fn new_router_drops_the_advice_and_the_gossip_that_no_source_renews() {
    let readings = Readings::default();
    add_round(&readings, "a", 0, 0);
    let advice = Advice(vec!["One.".to_owned(), "Two.".to_owned()]);
    readings.add(&Sample::carrying(Advice::METRIC, Resource::new().with_cluster("orders"), advice, at(0)));
    assert_eq!(figures(&readings, 0).advice, ["One.", "Two."]);
    readings.inherit(at(10));
    assert_eq!((figures(&readings, 10).advice.len(), readings.nodes(at(10)).len()), (0, 2));
    assert_eq!(readings.nodes(at(DAY)), []);
}

#[test]
fn uptime_survives_a_stop_and_most_of_it_a_crash() {
    let monitored = |readings: &Readings| figures(readings, 700).uptime.first().map(|day| day.monitored_seconds);
    let readings = Readings::default();
    for second in (0..=690).step_by(30) {
        add_round(&readings, "a", 0, second);
        if second == 600 {
            assert_eq!(monitored(&restart(&readings)), Some(600.0));
        }
    }
    assert!(readings.take_changes(usize::MAX).is_empty(), "a round needs no save");
    readings.save_clusters();
    assert_eq!(monitored(&restart(&readings)), Some(690.0));
}
