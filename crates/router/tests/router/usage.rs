//! The daily load and memory usage of a cluster.

use std::time::Duration;

use chrono::{Datelike, Timelike};
use tidegate_event::{ClusterViews, Member, MemberRole, NodeView, Resource, Sample, Signal, View};
use tidegate_testkit::TokioClock;

use crate::world::{Running, World, resource, run, settle};

/// Returns a world half a minute before 1 December.
fn world() -> World {
    World { clock: TokioClock::starting_at("2026-11-30T23:59:30Z".parse().expect("a time")), ..World::new() }
}

async fn poll(world: &World, router: &Running) {
    let members = [("a:2113", MemberRole::Leader), ("b:2113", MemberRole::Follower)].map(|(node, role)| Member {
        node: node.into(),
        state: "any".into(),
        role,
        alive: true,
        read_only: false,
        written: None,
        details: Vec::new(),
    });
    let nodes =
        ["a:2113", "b:2113"].map(|node| NodeView { node: node.into(), view: Ok(View::new(node, members.clone())) });
    let resource = Resource::new().with_cluster("orders");
    router.signal(Signal::Views(ClusterViews { resource, at: world.now(), expected: None, nodes: nodes.into() })).await;
}

/// Publishes the load per core and the percentage of used memory of each node, and waits for the next minute.
async fn minute(world: &World, router: &Running, nodes: &[(&str, f64, u64)]) {
    for &(node, load, memory) in nodes {
        let (node, now) = (resource(node), world.now());
        let samples =
            [Sample::load(&node, load * 4.0, 4, now).expect("finite"), Sample::memory(&node, memory, 100, now)];
        router.handle.publish(samples.concat()).await.expect("the router runs");
    }
    tokio::time::advance(Duration::from_secs(u64::from(90 - world.now().second()))).await;
    settle().await;
}

/// The day of the month, the average, the busiest hour and the minutes.
type Day = (u32, f64, Option<f64>, u16);

/// Returns the days of the load and the memory.
fn figures(world: &World, router: &Running) -> [Vec<Day>; 2] {
    let figures = router.handle.readings().figures(Some(&"orders".into()), world.now());
    [figures.core_load, figures.memory_usage]
        .map(|days| days.iter().map(|day| (day.date.day(), day.average, day.busiest_hour, day.minutes)).collect())
}

#[tokio::test(start_paused = true)]
async fn three_days_with_a_daily_peak_survive_a_restart_and_a_failover() {
    let mut world = world();
    let mut router = run(world.router()).await;
    for day in 1..=3 {
        for time in 0..1_440 {
            // In the middle of the peak, whose two halves differ.
            if day > 1 && time == 750 {
                router.stop().await;
                world = if day == 2 { world } else { world.other_machine() };
                router = run(world.router()).await;
            }
            let (load, memory) = match time {
                720..750 => (0.4 + 1.2 * f64::from(day), 80),
                750..780 => (0.6 + 1.2 * f64::from(day), 88),
                _ => (0.1, 10),
            };
            poll(&world, &router).await;
            // `b` is the host of a member, and `app` is no member.
            minute(&world, &router, &[("a:2113", 0.5, 60), ("b", load, memory), ("app", 9.0, 99)]).await;
        }
    }
    let [load, memory] = figures(&world, &router);
    assert_eq!(load, [(1, 0.55, Some(1.7), 1_440), (2, 0.6, Some(2.9), 1_440), (3, 0.65, Some(4.1), 1_440)]);
    assert_eq!(memory, [1, 2, 3].map(|day| (day, 0.61, Some(0.84), 1_440)));
}

#[tokio::test(start_paused = true)]
async fn silent_node_does_not_count_and_a_short_spike_is_no_hour() {
    let world = world();
    let router = run(world.router()).await;
    for time in 0..130 {
        let nodes: &[_] = match time {
            0..59 => &[("a", 1.0, 50)],
            120.. => &[("a", 8.0, 50)],
            _ => &[],
        };
        minute(&world, &router, nodes).await;
    }
    assert_eq!(figures(&world, &router)[0], [(1, 2.0, Some(1.0), 70)]);
}

#[tokio::test(start_paused = true)]
async fn crash_loses_at_most_ten_minutes_and_a_stop_none() {
    for (is_polled, crashes, minutes) in [(true, true, 21), (false, true, 21), (false, false, 25)] {
        let world = world();
        let router = run(world.router()).await;
        for _ in 0..25 {
            if is_polled {
                poll(&world, &router).await;
            }
            minute(&world, &router, &[("a", 1.0, 50)]).await;
        }
        if crashes {
            router.crash().await;
        } else {
            router.stop().await;
        }
        let [load, _] = figures(&world, &run(world.router()).await);
        assert!(matches!(load[..], [(1, 1.0, None, saved)] if saved >= minutes), "{is_polled} {crashes}: {load:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn machine_does_not_count_before_the_first_gossip_round() {
    let world = world();
    let router = run(world.router()).await;
    tokio::time::advance(Duration::from_secs(27)).await;
    minute(&world, &router, &[("app", 9.0, 99)]).await;
    poll(&world, &router).await;
    minute(&world, &router, &[("a", 1.0, 50)]).await;
    assert_eq!(figures(&world, &router)[0], [(1, 1.0, None, 1)]);
}
