//! The requests for the details of persistent subscriptions.

use serde_json::json;

use super::scene::{SYSTEM, Scene, listed, subscription};

/// Starts a leader with this many groups. `waiting`: the messages in the details of each group, if they are readable.
async fn start(count: u32, waiting: impl Fn(&str) -> Option<u32>) -> (Scene, Vec<String>) {
    let scene = Scene::start().await;
    let groups: Vec<String> = (100..100 + count).map(|number| format!("g{number}")).collect();
    scene.set_lists(SYSTEM, &groups.iter().map(|group| listed(group)).collect::<Vec<_>>().join(","));
    for (group, waiting) in groups.iter().filter_map(|group| Some((group, waiting(group)?))) {
        let details = json!({
            "status": "Live", "readBufferCount": waiting, "retryBufferCount": 0, "outstandingMessagesCount": 0,
            "parkedMessageCount": 0, "totalItemsProcessed": 3,
            "lastCheckpointedEventPosition": "999", "lastKnownEventPosition": "1102",
            "config": { "startFrom": 0, "messageTimeoutMilliseconds": 30_000, "maxRetryCount": 10, "minCheckPointCount": 10 },
        });
        scene.pages.set(format!("/subscriptions/orders/{group}/info").leak(), super::json(details.to_string().into()));
    }
    (scene, groups)
}

fn metrics(groups: &[String], delivered: u32, checkpoint: u32, in_flight: u32) -> String {
    let values = [
        ("connections", 1),
        ("items_processed", delivered),
        ("in_flight_messages", in_flight),
        ("last_known_event_number", checkpoint + 103),
        ("checkpointed_event_number", checkpoint),
    ];
    groups.iter().map(|group| subscription(group, &values)).collect()
}

fn requests(scene: &Scene) -> usize {
    scene
        .server
        .received()
        .iter()
        .filter(|received| received.request.uri().path().starts_with("/subscriptions/"))
        .count()
}

#[tokio::test(start_paused = true)]
async fn an_old_checkpoint_is_a_stall_only_if_the_details_confirm_it() {
    let (mut scene, groups) = start(700, |group| (group != "g100").then_some(u32::from(group == "g799"))).await;
    let idle = metrics(&groups, 3, 999, 0);
    scene.run(14, |_| idle.clone()).await;
    let texts = scene.texts();
    assert!(matches!(&texts[..], [only] if only.contains("g799")), "{texts:?}");
}

#[tokio::test(start_paused = true)]
async fn idle_groups_and_those_with_checkpoints_are_read_once() {
    for speed in [0, 50] {
        let (mut scene, groups) = start(100, |_| Some(0)).await;
        scene.run(5, |scrape| metrics(&groups, 3 + scrape * speed, 999 + scrape * speed, speed / 10)).await;
        assert_eq!(requests(&scene), 100, "{speed} messages in each scrape");
    }
}

#[tokio::test(start_paused = true)]
async fn failing_groups_share_the_limit_and_all_open() {
    let (mut scene, groups) = start(100, |_| Some(5)).await;
    let throwing = |scrape| metrics(&groups, 3 + scrape * 150, 999, 10);
    scene.run(2, throwing).await;
    let before = requests(&scene);
    scene.run(11, throwing).await;
    assert_eq!((requests(&scene) - before, scene.texts().len()), (11 * 4 * 16, 100));
}

#[tokio::test(start_paused = true)]
async fn reloads_of_the_agent_do_not_hide_a_hanging_consumer() {
    let (mut scene, groups) = start(1, |_| Some(5)).await;
    for _ in 0..14 {
        scene.run(1, |_| metrics(&groups, 3, 999, 10)).await;
        scene.reload_agent().await;
    }
    assert_eq!(scene.open_kinds(), ["subscription-stalled"]);
}
