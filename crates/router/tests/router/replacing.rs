use std::time::Duration;

use tidegate_event::{Event, EventKind};
use tidegate_router::{Integration, RouterErrorKind, Subscription};
use tidegate_sink::SinkErrorKind;
use tidegate_store::Space;

use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, issues_and_notifications, run, settle, skip, wait};

#[tokio::test(start_paused = true)]
async fn a_replacement_with_the_same_destination_keeps_position_and_receipts() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(1).await;
    assert_eq!(new.calls().len(), 0, "nothing is sent again");
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a closed".to_owned()], Some(1)));
    assert_eq!(old.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn deliveries_in_progress_end_before_those_of_the_replacement_start() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    old.always(Response::Late(Duration::from_secs(20)));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    router.publish(world.level("a", 0.1)).await;
    wait(19).await;
    assert_eq!((old.accepted().len(), new.calls().len()), (0, 0));
    wait(2).await;
    assert_eq!(old.accepted(), ["level a open"], "no new delivery");
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a closed".to_owned()], Some(1)));
}

#[tokio::test(start_paused = true)]
async fn a_delivery_that_hangs_delays_the_replacement_until_its_timeout() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    old.always(Response::Hang);
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.notification("backup", 0)).await;
    settle().await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(125).await;
    assert_eq!(new.accepted(), ["backup 0"]);
    assert!(new.calls()[0].batch[0].maybe_applied);
}

#[tokio::test(start_paused = true)]
async fn a_new_destination_receives_the_open_issues_and_the_old_one_stays_unchanged() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("open", 0.9)).await;
    router.publish(world.level("closed", 0.9)).await;
    router.publish(world.level("closed", 0.1)).await;
    wait(1).await;
    let before = old.calls().len();
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(1).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level open open".to_owned()], None));
    assert!(!new.calls()[0].batch[0].maybe_applied);
    router.publish(world.level("open", 0.1)).await;
    wait(1).await;
    assert_eq!((new.accepted().len(), new.calls()[1].prior()), (2, Some(1)));
    assert_eq!(old.calls().len(), before);
}

#[tokio::test(start_paused = true)]
async fn a_new_destination_receives_the_waiting_close_before_the_next_episode() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
    old.always(Response::Fail(SinkErrorKind::Unauthorized));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    for value in [0.9, 0.1, 0.9] {
        router.publish(world.level("a", value)).await;
    }
    wait(1).await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(1).await;
    assert_eq!(new.accepted(), ["level a closed", "level a open"]);
    router.publish(world.level("a", 0.1)).await;
    // An issue that opened twice closes later.
    skip(16 * 60).await;
    assert_eq!(new.accepted().last().map(String::as_str), Some("level a closed"));
}

#[tokio::test(start_paused = true)]
async fn an_integration_receives_the_open_issues_when_it_is_no_longer_muted() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let muted = Integration::new("ops", sink.clone(), issues_and_notifications().with_mute(true));
    let router = run(world.router().with_integration(muted)).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    router.handle.replace(integration("ops", &sink)).await.expect("it exists");
    wait(1).await;
    assert_eq!(sink.accepted(), ["level a open"]);
    let muted = Integration::new("ops", sink.clone(), issues_and_notifications().with_mute(true));
    router.handle.replace(muted).await.expect("it exists");
    router.publish(world.level("b", 0.9)).await;
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
}

#[tokio::test(start_paused = true)]
async fn the_last_of_several_replacements_is_used() {
    let (world, sinks) = (World::new(), [MockSink::new("ops"), MockSink::new("ops"), MockSink::new("ops")]);
    let router = run(world.router().with_integration(integration("ops", &sinks[0]))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    for sink in &sinks[1..] {
        router.handle.replace(integration("ops", sink)).await.expect("it exists");
    }
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    let accepted: Vec<String> = sinks.iter().flat_map(MockSink::accepted).collect();
    assert_eq!(accepted, ["level a open", "level a closed"]);
    assert_eq!(sinks[2].calls()[0].prior(), Some(1));
}

#[tokio::test(start_paused = true)]
async fn an_unknown_integration_cannot_be_replaced() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router()).await;
    let error = router.handle.replace(integration("ops", &sink)).await.expect_err("an unknown integration");
    assert_eq!(
        (error.kind(), error.to_string()),
        (RouterErrorKind::NotFound, "there is no integration `ops`: not found".to_owned(),)
    );
    assert_eq!(world.records(Space::Lane), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn an_issue_that_was_sent_is_closed_although_the_filter_excludes_it_now() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    let logs = Integration::new("ops", sink.clone(), Subscription::new([EventKind::Log]));
    router.handle.replace(logs.clone()).await.expect("it exists");
    wait(1).await;
    router.publish(world.level("a", 0.1)).await;
    router.publish(world.level("b", 0.9)).await;
    wait(10).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
    router.crash().await;
    let router = run(world.router().with_integration(logs)).await;
    wait(10).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
    router.handle.replace(integration("ops", &sink)).await.expect("it exists");
    wait(10).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level b open"));
}

#[tokio::test(start_paused = true)]
async fn a_replaced_integration_does_not_wait_for_later_events() {
    let (world, before, after) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    world.state.delay(Duration::from_millis(50));
    let router = run(world.router().with_integration(integration("ops", &before))).await;
    let (handle, events) = (router.handle.clone(), world.clone());
    let _others = tokio::spawn(async move {
        for number in 0.. {
            let event: Event = events.notification(&format!("n{number}"), 0);
            if handle.publish([event]).await.is_err() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(30)).await;
        }
    });
    wait(5).await;
    router.handle.replace(integration("ops", &after)).await.expect("it exists");
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    assert!(after.accepted().contains(&"level a open".to_owned()), "{:?}", after.accepted());
}

#[tokio::test(start_paused = true)]
async fn nothing_is_sent_to_a_new_destination_before_it_is_saved() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    world.state.fail_saves_of(Some("ops/issues"));
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(20).await;
    assert_eq!(new.accepted(), Vec::<String>::new(), "its new position is not saved");
    router.crash().await;
    world.state.fail_saves_of(None);
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    wait(10).await;
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!(
        (old.accepted(), old.calls()[1].prior()),
        (vec!["level a open".into(), "level a closed".into()], Some(1))
    );
}

#[tokio::test(start_paused = true)]
async fn a_replacement_does_not_wait_for_a_failing_store_that_has_no_other_destination() {
    for is_saved in [true, false] {
        let (world, sink, mistake) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
        let router = run(world.router()).await;
        if is_saved {
            router.handle.add(integration("ops", &sink)).await.expect("new");
        }
        wait(1).await;
        world.state.fail_saves(true);
        router.handle.configure(vec![integration("ops", &mistake)]).await.expect("valid");
        router.handle.replace(integration("ops", &sink)).await.expect("it exists");
        let (handle, level) = (router.handle.clone(), world.level("a", 0.9));
        let _unsaved = tokio::spawn(async move { handle.publish([level]).await });
        wait(20).await;
        assert!(sink.accepted().iter().any(|event| event == "level a open"), "{is_saved}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_integration_removed_and_added_at_once_keeps_its_deliveries_after_a_crash() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    world.state.fail_saves(true);
    router.handle.remove("ops").await.expect("it exists");
    router.handle.add(integration("ops", &sink)).await.expect("it is removed");
    world.state.fail_saves(false);
    wait(10).await;
    sink.always(Response::Fail(SinkErrorKind::Unavailable));
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    router.crash().await;
    sink.always(Response::Accept);
    let _router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(60).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a closed"));
}

#[tokio::test(start_paused = true)]
async fn new_settings_must_work_before_an_integration_counts_as_available() {
    let (world, sink, other) = (World::new(), MockSink::new("ops"), MockSink::new("other"));
    let builder = world.router().with_integration(integration("ops", &sink));
    let router = run(builder.with_integration(integration("other", &other))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    sink.always(Response::Fail(SinkErrorKind::Unauthorized));
    router.publish(world.level("b", 0.9)).await;
    wait(600).await;
    let unavailable = "sink-unavailable ops".to_owned();
    assert!(router.open().await.contains(&unavailable), "{:?}", router.open().await);
    let slow = MockSink::new("ops");
    slow.always(Response::Late(Duration::from_secs(20)));
    router.handle.replace(integration("ops", &slow)).await.expect("it exists");
    wait(10).await;
    assert!(router.open().await.contains(&unavailable), "before its first response");
    wait(20).await;
    assert!(!router.open().await.contains(&unavailable));
}

#[tokio::test(start_paused = true)]
async fn each_removed_integration_waits_only_for_its_own_calls() {
    let (world, slow, quick) = (World::new(), MockSink::new("slow"), MockSink::new("quick"));
    slow.always(Response::Late(Duration::from_secs(20)));
    quick.always(Response::Late(Duration::from_secs(2)));
    let router = run(world.router()).await;
    for (name, sink) in [("slow", &slow), ("quick", &quick)] {
        router.handle.add(integration(name, sink)).await.expect("new");
    }
    router.handle.replace(integration("slow", &slow)).await.expect("it exists");
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    for name in ["slow", "quick"] {
        router.handle.remove(name).await.expect("it exists");
    }
    wait(3).await;
    router.handle.add(integration("quick", &quick)).await.expect("its call has ended");
    router.handle.add(integration("slow", &slow)).await.expect_err("its call runs");
}

#[tokio::test(start_paused = true)]
async fn only_the_same_destination_waits_for_the_calls_of_a_former_one() {
    let (world, old, new, back) =
        (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"), MockSink::new("ops"));
    old.always(Response::Late(Duration::from_secs(20)));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    wait(1).await;
    assert_eq!(new.accepted(), ["level a open"]);
    router.handle.remove("ops").await.expect("it exists");
    assert_eq!(
        router.handle.add(integration("ops", &new)).await.expect_err("a call runs").kind(),
        RouterErrorKind::Busy
    );
    wait(20).await;

    router.handle.add(integration("ops", &old)).await.expect("the call has ended");
    settle().await;
    for sink in [&new, &back] {
        router.handle.replace(integration("ops", sink)).await.expect("it exists");
    }
    wait(19).await;
    assert_eq!(back.calls().len(), 0);
    wait(2).await;
    assert_eq!(back.accepted(), ["level a open"]);
}
