//! Moves of the configured addresses, and edits that contradict the running nodes.

use super::*;

/// Returns a cluster behind the name in its fourth server, and a second cluster.
async fn blue_and_green(discover: bool) -> (Scene, Scene) {
    let (mut blue, mut green) = (Scene::start("LFF-").await, Scene::start("LFF").await);
    green.starts.fill(9);
    green.set("LFF");
    blue.forward(3, 0);
    blue.configure(3..4, |source| source.with_discover(discover)).await;
    blue.round().await;
    (blue, green)
}

fn move_name(blue: &Scene, green: &Scene) {
    blue.pages[3].set("/gossip", green.pages[0].get(&tidegate_testkit::kurrentdb::get("/gossip")));
}

#[tokio::test(start_paused = true)]
async fn only_a_lasting_move_is_followed_and_neither_begins_with_an_outage() {
    for discover in [true, false] {
        let (mut blue, green) = blue_and_green(discover).await;
        for _ in 0..2 {
            blue.forward(3, 0);
            assert_eq!(blue.round().await.setup.foreign, []);
            move_name(&blue, &green);
            for _ in 0..2 {
                let state = blue.round_after(seconds(30)).await;
                assert_eq!((state.setup.foreign.len(), blue.presence(&state, 0)), (1, Some(Presence::Up)));
            }
        }
        let state = blue.round_after(seconds(30)).await;
        assert_eq!((blue.presence(&state, 0), green.presence(&state, 0)), (None, Some(Presence::Up)));
        assert_eq!((&state.changes[..], state.setup.former_cluster.len()), (&[ClusterChange::Moved][..], 3));
        assert_eq!(blue.round_after(seconds(901)).await.setup.former_cluster, []);
    }
}

#[tokio::test(start_paused = true)]
async fn new_voters_are_the_same_cluster_if_no_former_one_responds() {
    let (mut blue, green) = blue_and_green(true).await;
    blue.set("lff-");
    move_name(&blue, &green);
    let state = blue.round().await;
    assert!((0..3).all(|node| green.presence(&state, node) == Some(Presence::Up)));
    assert_eq!((state.nodes.len(), state.setup.former_cluster.len()), (3, 0));
}

#[tokio::test(start_paused = true)]
async fn a_lower_size_retires_the_dead_voters_but_the_processes_keep_their_majority() {
    let mut scene = Scene::start("LFFFF").await;
    scene.play("LFFFF").await;
    scene.play("LFFff").await;
    scene.reopen(|source| source.with_expected_nodes(3)).await;
    for (restarted, size) in [(0, 5), (2, 5), (3, 3)] {
        scene.starts[..restarted].fill(2);
        let state = scene.play("LFFff").await;
        assert_eq!((state.nodes.len(), state.size.for_stop_check()), (3, size), "{restarted} have restarted");
    }
}

#[tokio::test(start_paused = true)]
async fn removed_hides_no_new_process_until_it_is_set_again() {
    let mut scene = Scene::start("LFFR").await;
    let name = scene.name(3);
    scene.round().await;
    scene.reopen(|source| source.with_removed([&name])).await;
    assert_eq!(scene.play("LFFr").await.nodes.len(), 3);
    scene.starts[3] += 1;
    assert_eq!(scene.play("LFFR").await.setup.returned, [name.as_str().into()]);
    let state = scene.play("LFFr").await;
    assert_eq!(scene.presence(&state, 3), Some(Presence::Dead));
    scene.reopen(|source| source).await;
    scene.round().await;
    scene.reopen(|source| source.with_removed([&name])).await;
    assert_eq!(scene.round().await.nodes.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_reinstalled_voter_does_not_replace_its_running_cluster() {
    let mut scene = Scene::start("LFF").await;
    scene.round().await;
    scene.set("fLF");
    scene.reassign(0);
    for _ in 0..5 {
        let state = scene.round_after(seconds(30)).await;
        assert_eq!((scene.presence(&state, 1), &state.lone_leader), (Some(Presence::Up), &None));
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_is_no_move_if_an_address_stays_or_the_new_nodes_wait_for_a_known_one() {
    for (nodes, layout) in [(2..5, "---LF"), (3..5, "--sLF")] {
        let mut scene = Scene::start("LFF--").await;
        scene.round().await;
        scene.set(layout);
        scene.configure(nodes, |source| source).await;
        let state = scene.round().await;
        assert!(state.leader().is_some() && !state.changes.contains(&ClusterChange::Moved), "{layout}");
    }
}
