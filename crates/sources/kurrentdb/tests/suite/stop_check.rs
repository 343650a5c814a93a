//! `ok_to_stop` in the situations that no recording has, in paused time.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder, StopCheck};
use tidegate_testkit::kurrentdb::workload::Group;
use tidegate_testkit::kurrentdb::{Cluster, Nodes};
use tokio::time::sleep;

use super::seconds;

const OPTIONS: &str = "/info/options";
const STEP: Duration = Duration::from_millis(100);

/// A running cluster, in which node 1 leads.
struct Scene {
    cluster: Cluster,
    nodes: Nodes,
}

impl Scene {
    async fn start(voters: usize, replicas: usize) -> Self {
        let cluster = Cluster::builder().with_nodes(voters).with_replicas(replicas).build();
        let nodes = cluster.serve().await.expect("free ports");
        let running = cluster.clone();
        tokio::spawn(async move {
            loop {
                sleep(STEP).await;
                running.advance(STEP);
            }
        });
        Self { cluster, nodes }
    }

    /// Kills a node, and lets the others notice it.
    fn kill(&self, node: usize) {
        self.cluster.kill(node);
        self.cluster.advance(seconds(30));
    }

    /// Returns a source with the addresses of the first `count` nodes.
    fn source(&self, count: usize) -> KurrentDbBuilder {
        let source = KurrentDb::builder("orders").with_nodes(self.nodes.urls().into_iter().take(count));
        source.with_credentials("admin", Secret::literal("changeit")).with_clock(self.cluster.clock())
    }

    /// Checks a node with a source that discovers the cluster from node 1.
    async fn check(&self, node: usize) -> StopCheck {
        check(self.source(1).with_discover(true), &self.cluster.address(node)).await
    }
}

async fn check(source: KurrentDbBuilder, name: &str) -> StopCheck {
    let source = source.build().expect("valid settings");
    Box::pin(source.ok_to_stop(name)).await
}

#[track_caller]
fn assert_yes(check: &StopCheck, notes: &[&str]) {
    let has_notes = check.notes.iter().zip(notes).all(|(note, part)| note.contains(part));
    assert!(check.is_ok() && has_notes && check.notes.len() == notes.len(), "{check:?}");
}

#[track_caller]
fn assert_no(check: &StopCheck, reason: &str) {
    assert!(check.reasons.join(" ").contains(reason) && !check.is_final, "{check:?}");
}

#[track_caller]
fn assert_never(check: &StopCheck, reason: &str) {
    assert!(check.reasons.join(" ").contains(reason) && check.is_final, "{check:?}");
}

#[tokio::test(start_paused = true)]
async fn all_others_of_five_nodes_must_be_alive() {
    let scene = Scene::start(5, 0).await;
    assert_yes(&scene.check(2).await, &[]);
    scene.kill(5);
    assert_no(&scene.check(2).await, &format!("Node {} is dead.", scene.cluster.address(5)));
    assert_yes(&scene.check(5).await, &["already lists node"]);
    scene.kill(4);
    assert_no(&scene.check(2).await, "Only 2 of 5");
    scene.cluster.forbid(OPTIONS);
    assert_no(&scene.check(2).await, "Only 2 of 5");
}

#[tokio::test(start_paused = true)]
async fn dead_members_count_after_they_have_left_the_gossip() {
    let scene = Scene::start(5, 0).await;
    scene.kill(4);
    scene.kill(5);
    scene.cluster.advance(seconds(2_000));
    let expected = ["Only 2 of 5 voting nodes would be left."];
    assert_eq!(scene.check(2).await.reasons, expected, "by ClusterSize");
    scene.cluster.forbid(OPTIONS);
    let target = scene.cluster.address(2);
    assert_eq!(check(scene.source(3).with_expected_nodes(5), &target).await.reasons, expected);
    let mut missing = [4, 5].map(|node| format!("Node {} is missing.", scene.cluster.address(node)));
    missing.sort();
    assert_eq!(check(scene.source(5), &target).await.reasons, [&missing[0], &missing[1], expected[0]]);
}

#[tokio::test(start_paused = true)]
async fn a_restart_does_not_replace_two_dead_members() {
    let scene = Scene::start(5, 0).await;
    scene.cluster.forbid(OPTIONS);
    scene.cluster.skip(seconds(3_600));
    scene.kill(4);
    scene.kill(5);
    scene.cluster.restart(3);
    scene.cluster.advance(seconds(60));
    let result = scene.check(2).await;
    assert!(!result.is_ok(), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_single_node_may_never_stop() {
    assert_never(&Scene::start(1, 0).await.check(1).await, "size 1 has no majority");
}

#[tokio::test(start_paused = true)]
async fn a_read_only_replica_has_no_vote() {
    assert_yes(&Scene::start(1, 1).await.check(2).await, &[]);
    let scene = Scene::start(3, 2).await;
    assert_yes(&scene.check(4).await, &[]);
    scene.kill(5);
    assert_yes(&scene.check(2).await, &[]);
    scene.kill(3);
    assert_no(&scene.check(2).await, "Only 1 of 3");
}

#[tokio::test(start_paused = true)]
async fn the_name_must_be_that_of_one_member() {
    let scene = Scene::start(3, 0).await;
    assert_yes(&check(scene.source(3), &format!("HTTP://{}/", scene.cluster.address(2))).await, &[]);
    assert_never(&check(scene.source(3), "127.0.0.1").await, "Several members have this name.");
    for name in ["node9", "127", ""] {
        assert_never(&check(scene.source(3), name).await, "No member has this name. The members are 127.0.0.1:");
    }
    // The missing node may return with this name.
    scene.kill(3);
    assert_no(&check(scene.source(3), "node9").await, "No member has this name.");
}

#[tokio::test(start_paused = true)]
async fn notes_name_the_leader_a_scavenge_and_an_assumed_size() {
    let scene = Scene::start(3, 0).await;
    scene.cluster.scavenge(2);
    assert_yes(&scene.check(1).await, &["is the leader"]);
    assert_yes(&scene.check(2).await, &["is running a scavenge"]);
    scene.cluster.forbid(OPTIONS);
    assert_yes(&scene.check(3).await, &["assumes 3 voting nodes"]);
}

#[tokio::test(start_paused = true)]
async fn all_other_members_must_be_polled() {
    let scene = Scene::start(3, 0).await;
    let [polled, other] = [2, 3].map(|node| scene.cluster.address(node));
    assert_no(&check(scene.source(2), &polled).await, &format!("No polled address leads to node {other}."));
    assert_yes(&check(scene.source(2), &other).await, &[]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_hangs_may_stop_but_no_follower() {
    let scene = Scene::start(3, 0).await;
    scene.cluster.hang_disk(1);
    scene.cluster.advance(seconds(10));
    assert_yes(&scene.check(1).await, &["is blocked"]);
    let expected = format!("Node {} has not flushed its last write to its disk.", scene.cluster.address(1));
    assert_eq!(scene.check(2).await.reasons, [expected]);
}

#[tokio::test(start_paused = true)]
async fn the_larger_of_two_sizes_counts() {
    let scene = Scene::start(5, 0).await;
    scene.kill(4);
    scene.kill(5);
    let result = check(scene.source(3).with_expected_nodes(3), &scene.cluster.address(2)).await;
    assert_no(&result, "Only 2 of 5");
    assert!(result.notes.concat().contains("`expected_nodes` is 3, but the server's ClusterSize is 5."), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_restart_before_two_deaths_replaces_neither() {
    let scene = Scene::start(5, 0).await;
    scene.cluster.forbid(OPTIONS);
    scene.cluster.restart(2);
    scene.cluster.advance(seconds(120));
    scene.kill(4);
    scene.cluster.restart(3);
    scene.cluster.advance(seconds(30));
    scene.kill(5);
    assert_no(&scene.check(2).await, "Set `expected_nodes`");
}

#[tokio::test(start_paused = true)]
async fn the_leader_may_not_stop_while_a_group_can_skip_its_messages() {
    type Expose = fn(&mut Group);
    let cases: [(&str, Expose, &str); 4] = [
        ("$all", |group| (group.batch, group.starts_at_end) = (20, true), "has no checkpoint"),
        ("$all", |group| group.batch = 20, "if the group has a filter"),
        ("jobs", |group| (group.batch, group.starts_at_end) = (20, true), "has no checkpoint"),
        (
            "mails",
            |group| {
                group.reject(20);
                group.replay();
            },
            "replayed parked messages",
        ),
    ];
    for (stream, expose, words) in cases {
        let scene = Scene::start(3, 0).await;
        let mut group = Group::new(stream, "archive", 50.0);
        group.set_connected(false);
        expose(&mut group);
        scene.cluster.workload(|workload| workload.groups.push(group));
        scene.cluster.advance(seconds(1));
        let refused = scene.check(1).await;
        assert_no(&refused, &format!("Subscription archive on {stream} has 20 waiting messages."));
        assert_no(&refused, words);
        assert!(refused.can_skip_messages);
        assert_yes(&scene.check(2).await, &[]);
        let source = scene.source(3).build().expect("valid settings");
        assert_yes(&source.ok_to_stop_ignoring_subscriptions(&scene.cluster.address(1)).await, &["is the leader"]);

        // The backlog drains during the check.
        let reconnect = async {
            sleep(seconds(3)).await;
            scene.cluster.workload(|workload| workload.groups[1].set_connected(true));
        };
        assert_yes(&tokio::join!(scene.check(1), reconnect).0, &["is the leader"]);
    }
}

#[tokio::test(start_paused = true)]
async fn group_stays_exposed_if_its_last_reading_fails() {
    let scene = Scene::start(3, 0).await;
    let mut group = Group::new("$all", "archive", 50.0);
    group.set_connected(false);
    group.batch = 20;
    scene.cluster.workload(|workload| workload.groups.push(group));
    scene.cluster.advance(seconds(1));
    let fail = async {
        sleep(seconds(3)).await;
        scene.cluster.forbid("/subscriptions");
    };
    assert_no(&tokio::join!(scene.check(1), fail).0, "Subscription archive on $all has 20 waiting messages.");
}
