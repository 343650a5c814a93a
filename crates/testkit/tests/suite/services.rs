//! The mocks that implement `Sink`, and the faults of sinks.

use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt;
use futures::executor::block_on;
use tidegate_base::Random;
use tidegate_event::{EventKind, Severity};
use tidegate_sink::{Delivery, FieldValues, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError, SinkErrorKind};
use tidegate_testkit::faults::{Fault, FaultySink, RandomFaults, Rates, Script};
use tidegate_testkit::model::{AlertService, AppliedEvent, BatchService, MessageService, Subject};
use tidegate_testkit::sample::{self, Episode};

/// Delivers one item, which must be accepted.
fn accept(sink: &impl Sink, delivery: &Delivery) -> Option<Receipt> {
    match block_on(sink.deliver(std::slice::from_ref(delivery))).as_deref() {
        Ok([Outcome::Accepted(receipt)]) => receipt.clone(),
        other => panic!("not accepted: {other:?}"),
    }
}

fn lost_response() -> Script {
    Script::new([Fault::lost(SinkErrorKind::Unconfirmed)])
}

#[test]
fn a_message_is_posted_once_and_then_edited() {
    let chat = MessageService::new("chat");
    let disk = Episode::new("disk-usage");

    let receipt = accept(&chat, &sample::delivery(disk.open())).unwrap();
    assert_eq!(chat.open(), [disk.id()]);
    let worse = sample::delivery(disk.update_at(Severity::Critical)).with_prior(receipt.clone());
    assert_eq!(accept(&chat, &worse), Some(receipt.clone()));
    assert_eq!(chat.messages()[0].last().unwrap().severity(), Some(Severity::Critical));
    accept(&chat, &sample::delivery(disk.close()).with_prior(receipt));

    let posts = chat.posts(disk.id());
    assert_eq!(posts.len(), 1);
    assert_eq!(posts[0].history.iter().map(AppliedEvent::sequence).collect::<Vec<_>>(), [1, 2, 3]);
    assert!(!posts[0].is_open() && chat.open().is_empty() && chat.open_messages().is_empty());
}

#[test]
fn each_event_without_a_prior_is_a_new_message() {
    let chat = MessageService::new("chat");
    let disk = Episode::new("disk-usage");
    accept(&chat, &sample::delivery(disk.open()));
    accept(&chat, &sample::delivery(disk.update()));
    assert_eq!(chat.posts(disk.id()).len(), 2);
}

#[test]
fn a_message_that_may_exist_is_looked_up_by_its_episode() {
    let chat = MessageService::new("chat").with_faults(lost_response());
    let (disk, other) = (Episode::numbered("disk-usage", 1), Episode::numbered("disk-usage", 2));
    let open = sample::delivery(disk.open());
    assert!(block_on(chat.deliver(std::slice::from_ref(&open))).is_err());
    assert_eq!(chat.posts(disk.id()).len(), 1, "applied, but the response is lost");

    accept(&chat, &sample::delivery(other.open()).with_maybe_applied());
    accept(&chat, &open.with_maybe_applied());
    assert_eq!((chat.posts(disk.id()).len(), chat.posts(other.id()).len()), (1, 1));
    assert!(!chat.messages()[0].marked);
}

#[test]
fn without_lookup_a_message_that_may_exist_is_posted_again_and_marked() {
    let chat = MessageService::new("chat").with_lookup(false).with_faults(lost_response());
    let disk = Episode::new("disk-usage");
    block_on(chat.deliver(&[sample::delivery(disk.open())])).unwrap_err();
    accept(&chat, &sample::delivery(disk.close()).with_maybe_applied());

    let posts = chat.posts(disk.id());
    let states: Vec<_> = posts.iter().map(|post| (post.marked, post.is_open())).collect();
    assert_eq!(states, [(false, true), (true, false)]);
    assert!(chat.open().is_empty(), "the last message is closed");
    assert_eq!(chat.open_messages().len(), 1, "the first one cannot be edited");
}

#[test]
fn a_deleted_message_is_posted_again_after_a_lookup() {
    let chat = MessageService::new("chat");
    let disk = Episode::new("disk-usage");
    let first = accept(&chat, &sample::delivery(disk.open())).unwrap();
    assert!(chat.delete(1) && !chat.delete(1));
    assert!(chat.open_messages().is_empty());

    let second = accept(&chat, &sample::delivery(disk.update()).with_prior(first.clone())).unwrap();
    assert_eq!(chat.posts(disk.id()).len(), 2);
    let found = accept(&chat, &sample::delivery(disk.update()).with_prior(first)).unwrap();
    assert_eq!((found, chat.posts(disk.id()).len()), (second, 2), "the look-up finds the second message");
}

#[test]
fn a_lookup_skips_deleted_messages_and_marks_none() {
    let chat = MessageService::new("chat");
    let disk = Episode::new("disk-usage");
    accept(&chat, &sample::delivery(disk.open()).with_maybe_applied());
    assert!(!chat.messages()[0].marked, "the look-up found no message, so this is the first");
    accept(&chat, &sample::delivery(disk.update()));
    assert!(chat.delete(2));
    accept(&chat, &sample::delivery(disk.update()).with_maybe_applied());
    assert_eq!(chat.posts(disk.id()).iter().map(|post| post.history.len()).collect::<Vec<_>>(), [2, 1]);
}

#[test]
fn a_message_with_events_of_two_episodes_or_notifications_is_mixed() {
    let chat = MessageService::new("chat");
    let (first, second) = (Episode::new("disk-usage"), Episode::of(sample::key("disk-usage"), sample::episode(2)));
    let receipt = accept(&chat, &sample::delivery(first.open())).unwrap();
    assert!(!chat.messages()[0].is_mixed());
    accept(&chat, &sample::delivery(second.open()).with_prior(receipt));
    assert!(chat.messages()[0].is_mixed());

    let receipt = accept(&chat, &sample::delivery(sample::notification("n-1"))).unwrap();
    assert!(!chat.messages()[1].is_mixed());
    accept(&chat, &sample::delivery(sample::notification("n-2")).with_prior(receipt));
    assert!(chat.messages()[1].is_mixed());
}

#[test]
fn a_revised_notification_edits_its_message() {
    let chat = MessageService::new("chat");
    let receipt = accept(&chat, &sample::delivery(sample::notification("n-1"))).unwrap();
    accept(&chat, &sample::delivery(sample::notification("n-1").with_revision(1)).with_prior(receipt));
    let messages = chat.about(&Subject::Notification("n-1".to_owned()));
    assert_eq!((messages.len(), messages[0].last().unwrap().sequence()), (1, 1));
    assert!(chat.open().is_empty() && !messages[0].is_mixed());
}

#[test]
fn a_delayed_lookup_does_not_find_the_last_messages() {
    let chat = MessageService::new("chat").with_lookup_lag(2);
    let disk = Episode::new("disk-usage");
    let open = sample::delivery(disk.open());
    // The first message becomes visible after two more events.
    for expected in [1, 2, 3, 3] {
        accept(&chat, &open.clone().with_maybe_applied());
        assert_eq!(chat.posts(disk.id()).len(), expected);
    }
}

#[test]
fn alerts_are_deduplicated_by_key_until_they_are_closed() {
    let pager = AlertService::new("pager");
    let disk = Episode::new("disk-usage");
    let (open, worse) = (sample::delivery(disk.open()), sample::delivery(disk.update_at(Severity::Critical)));
    for delivery in [&open, &open, &worse] {
        accept(&pager, delivery);
    }
    let alerts = pager.alerts(disk.key());
    assert_eq!((pager.open(), alerts.len(), alerts[0].updates.len()), (vec![disk.key().id()], 1, 2));
    assert_eq!(alerts[0].severity(), Some(Severity::Critical));

    let close = sample::delivery(disk.close());
    accept(&pager, &close);
    accept(&pager, &close);
    assert_eq!((pager.open().len(), pager.idle_closes()), (0, 1));
    accept(&pager, &open);
    assert_eq!((pager.open().len(), pager.opened_for(disk.id()).len()), (1, 2));
}

#[test]
fn an_alert_has_all_episodes_of_its_key_until_a_user_closes_it() {
    let pager = AlertService::new("pager");
    let (first, second) = (Episode::new("disk-usage"), Episode::of(sample::key("disk-usage"), sample::episode(2)));
    accept(&pager, &sample::delivery(first.open()));
    accept(&pager, &sample::delivery(second.open()));
    assert_eq!(pager.all()[0].episodes(), [first.id(), second.id()]);
    assert!(pager.close_by_hand(first.key()) && !pager.close_by_hand(first.key()));
    assert!(pager.open().is_empty());
}

#[test]
fn a_revised_notification_updates_its_alert() {
    let pager = AlertService::new("pager");
    accept(&pager, &sample::delivery(sample::notification("n-1")));
    accept(&pager, &sample::delivery(sample::notification("n-1").with_revision(1)));
    assert_eq!(pager.alerts_by("n-1").len(), 1);
    assert!(pager.open().is_empty());
}

#[test]
fn a_queue_is_processed_later_and_in_order() {
    let pager = AlertService::new("pager").with_queue(2);
    let disk = Episode::new("disk-usage");
    accept(&pager, &sample::delivery(disk.open()));
    accept(&pager, &sample::delivery(disk.update()));
    assert!(pager.open().is_empty());
    accept(&pager, &sample::delivery(disk.close()));
    assert_eq!(pager.open(), [disk.key().id()]);
    pager.settle();
    assert!(pager.open().is_empty());
    assert_eq!(pager.alerts(disk.key())[0].history().map(AppliedEvent::sequence).collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn partial_faults_affect_the_end_of_a_batch() {
    let logs = BatchService::new("logs").with_faults(Script::new([
        Fault::partial(2, Fault::fail(SinkErrorKind::Unavailable)),
        Fault::partial(1, Fault::lost(SinkErrorKind::Unconfirmed)),
    ]));
    let batch: Vec<Delivery> = (0..3).map(|number| sample::delivery(sample::event(EventKind::Log, number))).collect();

    let outcomes = block_on(logs.deliver(&batch)).unwrap();
    assert!(matches!(outcomes[..], [Outcome::Accepted(_), Outcome::Accepted(_), Outcome::Failed(_)]), "{outcomes:?}");
    assert_eq!((logs.len(), logs.count(batch[2].id)), (2, 0));

    let outcomes = block_on(logs.deliver(&batch[1..])).unwrap();
    assert!(matches!(outcomes[..], [Outcome::Accepted(_), Outcome::Failed(_)]), "{outcomes:?}");
    assert!(logs.items().iter().map(|item| (item.id, item.count)).eq([0, 1, 2].map(|n| (batch[n].id, [1, 2, 1][n]))));
    assert_eq!(logs.repeated().len(), 1);
}

#[test]
fn each_fault_has_its_outcome_and_effect() {
    let batch = [sample::delivery(sample::log("one")), sample::delivery(sample::log("two"))];
    let deliver = |fault: Fault| {
        let logs = BatchService::new("logs").with_faults(Script::new([fault]));
        (logs.deliver(&batch).now_or_never(), logs)
    };
    for kind in SinkErrorKind::ALL {
        let (result, logs) = deliver(Fault::fail(kind));
        assert_eq!((result.unwrap().unwrap_err().kind(), logs.len()), (kind, 0));
    }
    for kind in SinkErrorKind::ALL.into_iter().filter(|kind| kind.may_have_applied()) {
        let (result, logs) = deliver(Fault::lost(kind));
        assert_eq!((result.unwrap().unwrap_err().kind(), logs.len()), (kind, 2));
    }
    let (result, logs) = deliver(Fault::throttled(Duration::from_secs(30)));
    assert_eq!((result.unwrap().unwrap_err().retry_after(), logs.len()), (Some(Duration::from_secs(30)), 0));

    let (result, logs) = deliver(Fault::Reject);
    assert!(matches!(result.unwrap().unwrap()[..], [Outcome::Rejected(_), Outcome::Rejected(_)]));
    assert_eq!((logs.len(), logs.rejected().len()), (0, 2));
    let (result, logs) = deliver(Fault::Untouched);
    assert!(matches!(result.unwrap().unwrap()[..], [Outcome::Untouched, Outcome::Untouched]) && logs.is_empty());

    for applied in [false, true] {
        let (result, logs) = deliver(Fault::Hang { applied });
        assert_eq!((result.is_none(), logs.is_empty()), (true, !applied));
    }
    assert!(std::panic::catch_unwind(|| deliver(Fault::Panic)).is_err());
}

/// A sink that returns the field `team` as its preview, and as the reason for rejecting each event.
struct Echo(Profile);

#[async_trait]
impl Sink for Echo {
    fn profile(&self) -> &Profile {
        &self.0
    }

    async fn deliver(&self, _: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        Err(SinkError::new(SinkErrorKind::Misconfigured, "no fields"))
    }

    async fn deliver_with_fields(&self, _: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        Ok(fields.iter().map(|fields| Outcome::Rejected(Reason::new(fields.text("team").unwrap()))).collect())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }

    fn preview(&self, _: &Delivery) -> Result<String, SinkError> {
        Ok("no team".to_owned())
    }

    fn preview_with_fields(&self, _: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        Ok(fields.text("team").unwrap().to_owned())
    }
}

#[test]
fn a_faulty_sink_passes_on_fields_and_previews() {
    let split = Fault::partial(1, Fault::None);
    let sink = FaultySink::new(Echo(Profile::new("echo")), Script::new([split]));
    let batch = [sample::delivery(sample::log("one")), sample::delivery(sample::log("two"))];
    let fields = ["db", "web"].map(|team| FieldValues::new().with_text("team", team));

    let outcomes = block_on(sink.deliver_with_fields(&batch, &fields)).unwrap();
    let [Outcome::Rejected(first), Outcome::Rejected(second)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!([first.to_string(), second.to_string()], ["db", "web"]);
    assert_eq!(sink.preview(&batch[0]).unwrap(), "no team");
    assert_eq!(sink.preview_with_fields(&batch[0], &fields[0]).unwrap(), "db");
}

#[test]
#[should_panic(expected = "throttled errors mean that nothing was applied")]
fn a_throttled_call_cannot_be_applied() {
    let logs = BatchService::new("logs").with_faults(Script::new([Fault::lost(SinkErrorKind::Throttled)]));
    let _ = block_on(logs.deliver(&[sample::delivery(sample::log("one"))]));
}

#[test]
fn random_faults_occur_at_their_rates_and_can_be_stopped() {
    let faults = RandomFaults::new(Random::seeded(7), Rates::ROUGH);
    let logs = BatchService::new("logs").with_faults(faults.clone());
    let failures = |from: u32| {
        let fails = |number: &u32| {
            let item = sample::delivery(sample::event(EventKind::Log, *number));
            !matches!(logs.deliver(&[item]).now_or_never(), Some(Ok(outcomes)) if matches!(outcomes[0], Outcome::Accepted(_)))
        };
        (from..from + 1_000).filter(fails).count()
    };
    let first = failures(0);
    assert!((280..420).contains(&first), "a single item has no partial faults: {first}");
    faults.stop();
    assert_eq!(failures(1_000), 0);
    faults.resume();
    assert!(failures(2_000) > 0);
    assert!(logs.len() > 2_000 && logs.breaches().is_empty(), "{:?}", logs.breaches());
}

#[test]
fn violations_of_the_profile_are_recorded() {
    let profile = Profile::new("chat").with_kinds([EventKind::Issue].into()).with_concurrency(1);
    let chat = MessageService::new("chat").with_profile(profile.with_batch(2).with_batch_bytes(2_000));
    let chat = chat.with_faults(|_: &[Delivery]| Fault::Hang { applied: false });
    let disk = Episode::new("disk-usage");
    let (open, close) = (sample::delivery(disk.open()), sample::delivery(disk.close()));

    let first = [open.clone()];
    let mut running = chat.deliver(&first);
    assert!((&mut running).now_or_never().is_none() && chat.breaches().is_empty());
    let _ = chat.deliver(std::slice::from_ref(&close)).now_or_never();
    drop(running);
    let _ = chat.deliver(&[open.clone(), close]).now_or_never();
    let items: Vec<Delivery> = (0..9).map(|number| sample::delivery(sample::event(EventKind::Log, number))).collect();
    let _ = chat.deliver(&items).now_or_never();

    let breaches = chat.breaches().join("\n");
    for text in
        ["2 concurrent calls", "in flight", "twice in one batch", "9 items", "bytes; the maximum", "a log, which"]
    {
        assert!(breaches.contains(text), "{text} in {breaches}");
    }
    assert_eq!((chat.most_at_once(), chat.calls()), (2, 4));
}
