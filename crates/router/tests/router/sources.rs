use futures::FutureExt;
use tidegate_router::SOURCE_UNAVAILABLE;

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, resource, run, settle, skip, wait};

#[tokio::test(start_paused = true)]
async fn an_intake_is_acknowledged_after_its_save() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone())).await;
    world.state.block();
    let mut ack = feed.publish(world.notification("backup", 0), "1");
    wait(60).await;
    assert!((&mut ack).now_or_never().is_none());
    world.state.unblock();
    settle().await;
    assert_eq!(ack.now_or_never(), Some(Ok(())));
    drop(router);
}

#[tokio::test(start_paused = true)]
async fn a_failed_source_is_reopened_at_its_position_and_has_an_issue_until_it_recovers() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    let _ack = feed.publish(world.notification("one", 0), "cursor 1");
    feed.fail();
    settle().await;
    assert_eq!(
        router.open().await,
        [format!("{SOURCE_UNAVAILABLE} {}", tidegate_event::Resource::new().with_part("feed"))]
    );
    wait(2).await;
    assert_eq!(feed.opened(), [None, Some("cursor 1".to_owned())]);
    assert_eq!(router.open().await.len(), 1, "an open source has not recovered yet");
    let _ack = feed.publish(world.notification("two", 0), "cursor 2");
    settle().await;
    assert_eq!(router.handle.snapshot().await.expect("the router runs").sources[0].away, None);
    assert_eq!(router.open().await.len(), 1, "it must work for a minute");
    wait(61).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    let expected = ["one 0", "source-unavailable feed open", "source-unavailable feed closed", "two 0"];
    assert_eq!(sink.accepted().len(), 4);
    assert!(expected.iter().all(|event| sink.accepted().contains(&(*event).to_owned())), "{:?}", sink.accepted());
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_source_is_retried_with_backoff_and_has_one_issue() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    feed.fail_to_open(usize::MAX);
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    wait(1_000).await;
    let opened = feed.opened_at();
    let waits: Vec<f64> = opened.windows(2).map(|pair| (pair[1] - pair[0]).as_secs_f64()).collect();
    for (wait, ceiling) in waits.iter().zip([1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 60.0, 60.0, 60.0]) {
        assert!((ceiling / 2.0..=ceiling + 0.01).contains(wait), "{wait} s, at most {ceiling} s: {waits:?}");
    }
    assert_eq!(sink.accepted(), ["source-unavailable feed open"]);
    let status = &router.handle.snapshot().await.expect("the router runs").sources[0];
    let (_, why) = status.away.clone().expect("it is unavailable");
    assert_eq!((&*status.name, &*why, status.ended), ("feed", "10.0.0.1: unreachable", false));
}

#[tokio::test(start_paused = true)]
async fn an_idle_source_recovers_a_minute_after_it_was_reopened() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    feed.fail_to_open(1);
    let router = run(world.router().with_source(feed.clone())).await;
    wait(50).await;
    assert_eq!((router.open().await.len(), feed.opened().len()), (1, 2));
    wait(15).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    assert_eq!(router.handle.snapshot().await.expect("the router runs").sources[0].away, None);
}

#[tokio::test(start_paused = true)]
async fn a_source_that_has_ended_is_not_reopened() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone())).await;
    let ack = feed.publish(world.notification("backup", 0), "1");
    feed.end();
    skip(1_000).await;
    assert_eq!(ack.now_or_never(), Some(Ok(())));
    let status = &router.handle.snapshot().await.expect("the router runs").sources[0];
    assert_eq!((status.ended, &status.away, feed.opened().len()), (true, &None, 1));
}

#[tokio::test(start_paused = true)]
async fn a_source_that_panics_is_reopened() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone())).await;
    feed.publish(world.notification("one", 0), "1").await.expect("acknowledged");
    feed.panic();
    settle().await;
    let (_, why) =
        router.handle.snapshot().await.expect("the router runs").sources.remove(0).away.expect("it is unavailable");
    assert_eq!(why, "the source panicked: a scripted panic: unreachable");
    wait(2).await;
    feed.publish(world.notification("two", 0), "2").await.expect("acknowledged");
    assert_eq!(feed.opened(), [None, Some("1".to_owned())]);
    wait(61).await;
    assert_eq!(router.open().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn a_flapping_source_has_one_issue_and_is_reopened_less_and_less_often() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    for number in 0..600_u32 {
        feed.fail();
        let _ack = feed.publish(world.notification("flap", number), &number.to_string());
        wait(1).await;
    }
    let issues: Vec<String> = sink.accepted().into_iter().filter(|event| event.starts_with("source")).collect();
    assert_eq!(issues, ["source-unavailable feed open"]);
    assert!(feed.opened().len() < 25, "opened {} times in ten minutes", feed.opened().len());
    drop(router);
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_source_does_not_affect_the_others() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let (unavailable, calm) = (Feed::new("unavailable"), Feed::new("calm"));
    unavailable.fail_to_open(usize::MAX);
    let builder = world.router().with_source(unavailable).with_source(calm.clone());
    let _router = run(builder.with_integration(integration("ops", &sink))).await;
    let ack = calm.publish(world.notification("backup", 0), "1");
    settle().await;
    assert_eq!(ack.now_or_never(), Some(Ok(())));
    assert!(sink.accepted().contains(&"backup 0".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_source_continues_at_the_later_position_of_state_and_log() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let archive = || {
        let logs = tidegate_router::Subscription::new([tidegate_event::EventKind::Log]);
        tidegate_router::Integration::new("archive", MockSink::new("s3"), logs)
    };
    let events = [world.notification("a", 0), world.line("b"), world.notification("c", 0), world.line("d")];
    for (event, cursor) in events.into_iter().zip(["1", "2", "3", "4"]) {
        let router = run(world.router().with_source(feed.clone()).with_integration(archive())).await;
        feed.publish(event, cursor).await.expect("acknowledged");
        router.crash().await;
    }
    let _router = run(world.router().with_source(feed.clone()).with_integration(archive())).await;
    let expected = [None, Some("1"), Some("2"), Some("3"), Some("4")];
    assert_eq!(feed.opened(), expected.map(|cursor| cursor.map(str::to_owned)));
}

#[tokio::test(start_paused = true)]
async fn a_source_without_lines_saves_its_position_while_the_log_is_behind() {
    let (world, feed, files) = (World::new(), Feed::new("feed"), Feed::new("files"));
    let logs = tidegate_router::Subscription::new([tidegate_event::EventKind::Log]);
    let archive = tidegate_router::Integration::new("archive", MockSink::new("s3"), logs);
    let builder = || world.router().with_source(feed.clone()).with_source(files.clone());
    let router = run(builder().with_integration(archive)).await;
    world.bulk.block();
    let _line = files.publish(world.line("up"), "1");
    wait(5).await;
    let _acks = (feed.publish_all(Vec::new(), "1"), files.publish_all(Vec::new(), "2"));
    wait(5).await;
    router.crash().await;
    world.bulk.unblock();
    let _router = run(builder()).await;
    assert_eq!(feed.opened(), [None, Some("1".to_owned())]);
    assert_ne!(files.opened()[1].as_deref(), Some("2"), "this position covers the line");
}

#[tokio::test(start_paused = true)]
async fn a_source_continues_at_its_last_saved_position() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone())).await;
    feed.publish(world.notification("one", 0), "1").await.expect("acknowledged");
    world.state.block();
    let ack = feed.publish(world.notification("two", 0), "2");
    settle().await;
    router.crash().await;
    world.state.unblock();
    assert!(ack.await.is_err(), "the source learns that the event was not saved");
    let _router = run(world.router().with_source(feed.clone())).await;
    assert_eq!(feed.opened(), [None, Some("1".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_a_source_belongs_to_the_cluster_of_its_nodes() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    feed.fail_to_open(1);
    let nodes = [resource("a"), resource("b")];
    let router = run(world.router().with_source_watching(feed.clone(), nodes)).await;
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    assert_eq!(issues[0].key.resource().cluster.as_deref(), Some("orders"));
}
