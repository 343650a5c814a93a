use tidegate_base::Random;
use tidegate_event::{Event, EventKind, Resource};
use tidegate_router::{About, Integration, KeptLetter, Records, RouterBuilder, RouterErrorKind, Subscription};
use tidegate_sink::DeliveryId;
use tidegate_store::{Change, Space, StateStore};

use crate::mock_sink::{MockSink, Response};
use crate::stores::summary;
use crate::world::{Running, World, integration, issues_and_notifications, run, wait};

async fn letters(records: &Records) -> Vec<KeptLetter> {
    let found = records.dead_letters(Some("ops")).await.expect("memory does not fail");
    assert!(found.unreadable.is_empty(), "{:?}", found.unreadable);
    found.letters
}

/// Lets some other events pass, so that the rejected ones become dead letters.
async fn pass_others(world: &World, router: &Running, sink: &MockSink) {
    sink.always(Response::RejectIf(|event| !summary(event).starts_with("other")));
    for number in 0..2 {
        router.publish(world.notification("other", number)).await;
        router.publish(world.line("other")).await;
        wait(30).await;
    }
}

fn accepted(sink: &MockSink) -> Vec<String> {
    sink.accepted().into_iter().filter(|event| !event.starts_with("other")).collect()
}

#[tokio::test(start_paused = true)]
async fn dead_letters_are_retried_at_once_or_at_the_next_start() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let records = Records::new(world.state.clone());
    let mut random = Random::seeded(5);
    let all = Subscription::new([EventKind::Issue, EventKind::Notification, EventKind::Log]);
    let builder = || world.router().with_integration(Integration::new("ops", sink.clone(), all.clone()));
    let router = run(builder()).await;
    sink.always(Response::Reject);
    router.publish(world.level("a", 0.9)).await;
    router.publish(world.notification("n", 0)).await;
    router.publish(world.line("a line")).await;
    pass_others(&world, &router, &sink).await;
    let kept = letters(&records).await;
    assert_eq!(kept.len(), 3);
    assert_eq!(kept[0].letter.reason.to_string(), "invalid");
    let by_id = records.dead_letter(kept[1].letter.id).await.expect("it exists");
    assert_eq!(by_id, kept[1]);

    sink.always(Response::Accept);
    let is_line = |kept: &KeptLetter| matches!(*kept.letter.event, Event::Log(_));
    let (lines, others): (Vec<_>, Vec<_>) = kept.into_iter().partition(is_line);
    assert_eq!(records.redeliver(&others, &mut random).await.expect("saved"), 2);
    wait(10).await;
    assert_eq!(accepted(&sink), Vec::<String>::new(), "the request is only saved");
    router.handle.redeliver("ops").await.expect("it exists");
    wait(10).await;
    let mut accepted = accepted(&sink);
    accepted.sort();
    assert_eq!(accepted, ["level a open", "n 0"]);
    assert_eq!(letters(&records).await, lines);
    assert_eq!(records.redeliver(&others, &mut random).await.expect("saved"), 0, "they are delivered");
    router.stop().await;

    assert_eq!(records.redeliver(&lines, &mut random).await.expect("saved"), 1);
    let router = run(builder()).await;
    wait(10).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("a line"));
    assert!(letters(&records).await.is_empty());
    router.publish(world.level("a", 0.1)).await;
    wait(10).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a closed"));
    assert_eq!(
        router.handle.redeliver("unknown").await.expect_err("an unknown integration").kind(),
        RouterErrorKind::NotFound
    );
    router.stop().await;
}

#[tokio::test(start_paused = true)]
async fn dead_letters_can_be_dropped_and_damaged_ones_are_reported() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let records = Records::new(world.state.clone());
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    sink.always(Response::Reject);
    router.publish(world.notification("n", 0)).await;
    pass_others(&world, &router, &sink).await;
    let damaged = [Change::put(Space::DeadLetter, "ops/x", "?"), Change::put(Space::DeadLetter, "ops-2/y", "?")];
    world.state.save(&damaged).await.expect("memory does not fail");
    let found = records.dead_letters(Some("ops")).await.expect("memory does not fail");
    assert_eq!((found.letters.len(), found.unreadable.len()), (1, 1));
    let error: &dyn std::error::Error = &found.unreadable[0];
    assert_eq!(error.source().map(ToString::to_string), Some("the record `ops/x` of DeadLetter: damaged".to_owned()));
    assert_eq!(records.dead_letters(None).await.expect("memory does not fail").unreadable.len(), 2);

    records.drop_letters(&found.letters).await.expect("memory does not fail");
    let error = records.dead_letter(found.letters[0].letter.id).await.expect_err("it is dropped");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
    let other = DeliveryId::new("ops", "another");
    assert!(records.dead_letter(other).await.expect_err("an unknown ID").to_string().contains(&other.to_string()));
    router.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_history_has_the_result_of_each_delivery_attempt() {
    let (world, ops, others) = (World::new(), MockSink::new("ops"), MockSink::new("others"));
    let records = Records::new(world.state.clone());
    let integrations =
        [integration("ops", &ops), Integration::new("others", others.clone(), issues_and_notifications())];
    let router = run(integrations.into_iter().fold(world.router(), RouterBuilder::with_integration)).await;
    others.next([Response::Fail(tidegate_sink::SinkErrorKind::Unavailable)]);
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    router.publish(world.level("b", 0.9)).await;
    router.publish(world.level("a", 0.1)).await;
    router.publish(world.notification("n", 2)).await;
    wait(10).await;
    router.stop().await;

    let node = |name: &str| Resource::new().with_cluster("orders").with_node(name);
    let is_about_a = |about: &About| matches!(about, About::Issue { key, .. } if *key.resource() == node("a"));
    let history = records.history(is_about_a).await.expect("memory does not fail");
    let attempts = |name: &str| {
        let history = history.attempts[name].iter();
        history.map(|attempt| format!("{} {}", attempt.outcome, attempt.summary)).collect::<Vec<_>>()
    };
    assert_eq!(attempts("ops"), ["accepted The level is high", "accepted The level is high"]);
    assert_eq!(attempts("others").len(), 3);
    assert!(attempts("others")[0].starts_with("unavailable "), "{:?}", attempts("others"));
    assert!(history.attempts["ops"].is_sorted_by_key(|attempt| attempt.at));

    let episode = match &history.attempts["ops"][0].about {
        About::Issue { episode, .. } => *episode,
        about => panic!("{about:?}"),
    };
    let same = records.history_of([episode]).await.expect("memory does not fail");
    assert_eq!(same.attempts, history.attempts);

    let is_about_n = |about: &About| *about == About::Notification { id: "n".to_owned(), revision: 2 };
    let history = records.history(is_about_n).await.expect("memory does not fail");
    assert_eq!(history.attempts.values().map(Vec::len).collect::<Vec<_>>(), [1, 1]);
    assert!(history.unreadable.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_dead_letter_is_deleted_after_a_retry_that_a_crash_interrupted() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let records = Records::new(world.state.clone());
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    sink.always(Response::Reject);
    router.publish(world.notification("n", 0)).await;
    pass_others(&world, &router, &sink).await;
    sink.always(Response::Hang);
    let kept = letters(&records).await;
    records.redeliver(&kept, &mut Random::seeded(1)).await.expect("saved");
    router.handle.redeliver("ops").await.expect("it exists");
    wait(10).await;
    router.crash().await;
    sink.always(Response::Accept);
    let _router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(10).await;
    assert_eq!(accepted(&sink), ["n 0"]);
    assert_eq!(letters(&records).await, []);
}

#[tokio::test(start_paused = true)]
async fn only_the_letters_that_stay_undelivered_are_reported_at_the_stop() {
    let reject_line = Response::RejectIf(|event| summary(event) == "a line");
    for (response, is_single_call, is_ok) in
        [(Response::Accept, true, true), (Response::Accept, false, true), (reject_line, true, false)]
    {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(Integration::new(
            "ops",
            sink.clone(),
            Subscription::new(EventKind::ALL),
        )))
        .await;
        sink.always(Response::Reject);
        router.handle.publish([world.notification("n", 0), world.line("a line")]).await.expect("saved");
        pass_others(&world, &router, &sink).await;
        sink.always(response);
        let records = router.handle.records().expect("the router runs");
        if is_single_call {
            assert_eq!(router.handle.retry_dead_letters("ops").await.expect("it exists"), 2);
        } else {
            records.redeliver(&letters(&records).await, &mut Random::seeded(5)).await.expect("saved");
            router.handle.redeliver("ops").await.expect("it exists");
        }
        router.publish(world.line("other")).await;
        wait(60).await;
        let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
        assert_eq!((status.dead_letters, status.rejected >= 2), (usize::from(!is_ok), true));
        assert_eq!(router.leftover().await.into_result().is_ok(), is_ok);
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_does_not_bring_back_a_letter_whose_deletion_is_not_saved() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    sink.always(Response::Reject);
    router.publish(world.notification("n", 0)).await;
    pass_others(&world, &router, &sink).await;
    sink.always(Response::Accept);
    assert_eq!(router.handle.retry_dead_letters("ops").await.expect("it exists"), 1);
    crate::world::settle().await;
    assert_eq!(router.handle.retry_dead_letters("ops").await.expect("it exists"), 0);
    assert_eq!(accepted(&sink), ["n 0"]);
    assert_eq!(router.handle.retry_dead_letters("none").await.expect_err("unknown").kind(), RouterErrorKind::NotFound);

    router.handle.replace(integration("ops", &MockSink::new("elsewhere"))).await.expect("it exists");
    assert_eq!(router.handle.snapshot().await.expect("the router runs").integrations[0].rejected, 1);
}

#[tokio::test(start_paused = true)]
async fn a_removal_deletes_the_letters_of_an_integration_that_has_not_returned() {
    for (closes, has_alert) in [(false, false), (false, true), (true, false), (true, true)] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let router = run(world.router()).await;
        router.handle.add(integration("ops", &sink)).await.expect("new");
        router.publish(world.level("a", if has_alert { 0.9 } else { 0.1 })).await;
        wait(1).await;
        sink.always(Response::Reject);
        router.publish(world.notification("n", 0)).await;
        pass_others(&world, &router, &sink).await;
        router.stop().await;
        assert_eq!(world.records(Space::DeadLetter).len(), 1);

        let router = run(world.router()).await;
        let remove = async |name: &'static str| {
            let result =
                if closes { router.handle.close_and_remove(name).await } else { router.handle.remove(name).await };
            result.err().map(|error| error.kind())
        };
        assert_eq!(remove("ops/issue").await, Some(RouterErrorKind::NotFound));
        let stays = (closes && has_alert).then_some(RouterErrorKind::AlertsOpen);
        assert_eq!(remove("ops").await, stays);
        assert_eq!(remove("ops").await, stays.or(Some(RouterErrorKind::NotFound)));
        wait(1).await;
        assert_eq!(world.records(Space::DeadLetter), [""; 0]);
        assert_eq!(world.records(Space::Lane).is_empty(), stays.is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn the_letters_and_their_retry_pass_to_a_new_destination() {
    for retries in [true, false] {
        let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
        let all = |sink: &MockSink| Integration::new("ops", sink.clone(), Subscription::new(EventKind::ALL));
        let router = run(world.router().with_integration(all(&old))).await;
        old.always(Response::Reject);
        router.handle.publish([world.notification("n", 0), world.line("a line")]).await.expect("saved");
        pass_others(&world, &router, &old).await;
        old.always(Response::Hang);
        world.state.delay(std::time::Duration::from_millis(20));
        if retries {
            router.handle.retry_dead_letters("ops").await.expect("it exists");
        }
        router.handle.close_and_replace(all(&new)).await.expect("it exists");
        wait(10).await;
        assert_eq!(
            (accepted(&new).len(), world.records(Space::DeadLetter).len()),
            if retries { (2, 0) } else { (0, 2) }
        );
        assert_eq!(router.leftover().await.into_result().is_ok(), retries);
    }
}
