//! A state folder on a small volume that fills up.

use std::time::Duration;

use tidegate::event::{Event, Notification};
use tidegate_testkit::model::SlackMessage;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::common::http::get;
use crate::common::site::Agent;
use crate::common::slack::Slack;
use crate::common::volume::Volume;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};
use crate::feed::{Feed, notification};

/// Sends 20 notifications of 40 kB, which do not fit on the full volume.
fn send_large_events(feed: &Feed) -> JoinHandle<()> {
    let feed = feed.clone();
    tokio::spawn(async move {
        for number in 0..20 {
            let Event::Notification(small) = notification(&format!("large-{number}")) else { continue };
            let large = Notification::new(small.id.as_str(), "backup", "x".repeat(40_000), small.at);
            feed.send(vec![large.into()]).await;
        }
    })
}

async fn wait_until_storage_fails(agent: &Agent) {
    wait_until("storage error", || {
        agent.output().lines().any(|line| line.contains("ERROR") && line.contains("store="))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_is_reported_and_loses_no_events() {
    let slack = Slack::start().await;
    let (site, feed) = Feed::site(&format!("[status]\nlisten = \"127.0.0.1:0\"\n{}", slack.integration("ops", "")));
    let Some(volume) = Volume::mount(&site) else { return };
    let site = site.with_mounts_of(volume.holder.id());
    let agent = site.start();
    feed.notify("before").await;
    feed.fill("/data", 0.95).await;
    wait_until("delivered", || slack.service.all().len() == 2).await;
    let address = agent.address();
    assert_eq!(get(&address, "/health/ready").await.status, 200);

    volume.fill();
    let filled = Instant::now();
    let sending = send_large_events(&feed);
    wait_until_storage_fails(&agent).await;
    assert!(filled.elapsed() < Duration::from_secs(5), "{:?}", filled.elapsed());
    assert_eq!(get(&address, "/health/ready").await.status, 503);
    assert_eq!(get(&address, "/health/live").await.status, 200);
    let alert = || slack.service.all().into_iter().find(|message| message.mentions("store-failing"));
    wait_until("an alert", || alert().is_some_and(|message| message.is_open())).await;
    assert!(!sending.is_finished(), "events are acknowledged before they are stored");

    volume.free();
    sending.await.expect("acknowledged");
    feed.fill("/data", 0.5).await;
    let ready = async {
        while get(&address, "/health/ready").await.status != 200 {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIME_LIMIT, ready).await.expect("ready in time");
    wait_until("the alert is closed", || alert().is_some_and(|message| message.is_green())).await;
    let messages = || slack.service.all();
    wait_until("all delivered", || messages().len() >= 23).await;
    wait_until("closed", || messages().iter().any(|message| message.mentions("/data") && message.is_green())).await;
    sleep(Duration::from_secs(1)).await;
    let mut ids: Vec<_> = messages().iter().map(|message| message.id().map(str::to_owned)).collect();
    ids.sort();
    ids.dedup();
    assert_eq!((messages().len(), ids.len()), (23, 23), "each once");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_acknowledged_on_a_full_disk_outlive_a_kill() {
    let slack = Slack::start().await;
    let (site, feed) = Feed::site(&slack.integration("ops", ""));
    let Some(volume) = Volume::mount(&site) else { return };
    let site = site.with_mounts_of(volume.holder.id());
    let agent = site.start();
    feed.fill("/data", 0.95).await;
    wait_until("open", || slack.is_open()).await;
    volume.fill();
    let sending = send_large_events(&feed);
    wait_until_storage_fails(&agent).await;
    agent.kill();

    let agent = site.start();
    wait_until_storage_fails(&agent).await;
    volume.free();
    sending.await.expect("acknowledged");
    feed.fill("/data", 0.5).await;
    let messages = || {
        let messages = slack.service.all().into_iter();
        messages.filter(|message| !message.mentions("store-failing")).collect::<Vec<_>>()
    };
    wait_until("all delivered", || messages().len() >= 21).await;
    wait_until("closed", || messages().iter().any(|message| message.mentions("/data") && message.is_green())).await;
    assert_eq!(messages().len(), 21);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_starts_on_a_full_disk_and_alerts() {
    tokio::join!(start_without_space(false), start_without_space(true));
}

async fn start_without_space(has_crashed: bool) {
    let slack = Slack::start().await;
    let (site, feed) = Feed::site(&slack.integration("ops", ""));
    let Some(volume) = Volume::mount(&site) else { return };
    let site = site.with_mounts_of(volume.holder.id());
    let agent = site.start();
    feed.fill("/data", 0.95).await;
    wait_until("open", || slack.is_open()).await;
    // The delivery is saved with it.
    feed.notify("before").await;
    wait_until("delivered", || slack.service.all().len() == 2).await;
    sleep(Duration::from_secs(2)).await;
    if has_crashed {
        agent.kill();
    } else {
        agent.stop().await;
    }
    volume.fill();

    let agent = site.start();
    let sending = tokio::spawn({
        let feed = feed.clone();
        async move { feed.fill("/new", 0.95).await }
    });
    let alerts = |text| slack.service.all().into_iter().filter(|one| one.mentions(text)).collect::<Vec<_>>();
    wait_until("the new alert", || !alerts("/new").is_empty()).await;
    wait_until("the alert about the store", || !alerts("store-failing").is_empty()).await;
    assert!(alerts("store-failing")[0].mentions(&site.path("state").display().to_string()));

    volume.free();
    sending.await.expect("acknowledged");
    for path in ["/data", "/new"] {
        feed.fill(path, 0.5).await;
    }
    for text in ["/data", "/new", "store-failing"] {
        wait_until(text, || alerts(text).iter().all(SlackMessage::is_green)).await;
        assert_eq!(alerts(text).len(), 1, "{text}");
    }
    assert!(volume.path().join("control.sock").exists());
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn close_sends_nothing_that_it_cannot_record() {
    let slack = Slack::start().await;
    let (site, feed) = Feed::site(&slack.integration("ops", ""));
    let Some(volume) = Volume::mount(&site) else { return };
    let site = site.with_mounts_of(volume.holder.id());
    let agent = site.start();
    feed.fill("/data", 0.95).await;
    wait_until("open", || slack.is_open()).await;
    agent.stop().await;
    // A stop leaves no changes in this file, only reserved space.
    std::fs::remove_file(volume.path().join("state.log")).expect("deleted");
    volume.fill();

    assert_contains(&site.fail(&["close", "--integration", "ops"]), &["free some space"]);
    assert!(slack.is_open());
    site.succeed(&["mute", "list"]);
    volume.free();
    site.succeed(&["close", "--integration", "ops"]);
    assert!(!slack.is_open());
}
