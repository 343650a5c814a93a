//! A pipeline with one lane, driven as the router does it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{Event, EventKind, IssueEvent, IssueKey, Notification, Severity};
use tidegate_sink::{Delivery, Keeps, Outcome, Probe, Profile, Rate, Receipt, Sink, SinkError, SinkErrorKind};
use tidegate_store::Change;
use tidegate_testkit::sample::{self, Episode};

use super::{Pipeline, Recipient, RecipientState, SavedGroups, Singles, as_issue};
use crate::lane::fixture::{Sent, at, event, failure, gate};
use crate::lane::{AlertLane, Gate, Next, Subject, Unsaved};
use crate::{Events, Integration, Mute, MuteMatcher, Policy, Subscription};

/// A sink that is never called, because the tests take the deliveries from the lane.
struct OnlyProfile(Profile);

#[async_trait]
impl Sink for OnlyProfile {
    fn profile(&self) -> &Profile {
        &self.0
    }

    async fn deliver(&self, _: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        unreachable!()
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        unreachable!()
    }
}

/// Its events are saved with the save that has their number.
struct Fixture {
    integration: Integration,
    ledger: Ledger,
    pipeline: Pipeline,
    state: RecipientState,
    lane: AlertLane,
    gate: Gate,
    saved: Vec<Change>,
}

impl Fixture {
    fn new(profile: &Profile) -> Self {
        Self::restored(profile, Vec::new(), &Events::new())
    }

    /// Starts with the records in `saved`, and the last event of each episode.
    fn restored(profile: &Profile, saved: Vec<Change>, events: &Events) -> Self {
        let subscription = Subscription::new([EventKind::Issue, EventKind::Notification]);
        let integration = Integration::new("ops", OnlyProfile(profile.clone()), subscription.clone());
        let mut ledger = Ledger::new(Random::seeded(1));
        ledger.restore(events.values().filter_map(|event| as_issue(event)).filter(|it| !it.is_closed()).cloned());
        let mut lane = AlertLane::new("ops".into(), subscription, profile, &Policy::new());
        assert!(lane.restore(&records(saved.clone()), events, at(0)).is_empty());
        let singles = Singles::resume(events, &mut lane, at(0));
        let mut state = SavedGroups::default().claim(&integration, &lane, false, &ledger);
        state.resume(singles);
        let mut pipeline = Pipeline::new(Vec::new(), &ledger, Random::seeded(1));
        pipeline.mark_all(&ledger);
        Self { integration, ledger, pipeline, state, lane, gate: gate(profile), saved }
    }

    fn decide(&mut self, durable: u64, now: DateTime<Utc>) {
        let recipient = Recipient::new(&self.integration, &mut self.lane, &mut self.state);
        self.pipeline.run(&mut [recipient], &self.ledger, durable, now);
    }

    fn save(&mut self, number: u64, now: DateTime<Utc>) {
        self.decide(number.saturating_sub(1), now);
        self.lane.take_changes(number, &mut self.saved);
    }

    fn offer(&mut self, event: &Arc<Event>, number: u64, now: DateTime<Utc>) {
        match as_issue(event) {
            Some(issue) => {
                self.ledger.fold(issue);
                self.pipeline.observe(issue.clone());
            }
            None => self.lane.offer(event, now),
        }
        self.save(number, now);
    }

    /// Returns the next delivery. All saves up to `durable` are durable.
    fn next(&mut self, durable: u64, now: DateTime<Utc>) -> Option<Sent> {
        self.decide(durable, now);
        match self.lane.next(&mut self.gate, durable, Unsaved::Wait, now) {
            Next::Deliver(ticket, batch) => Some(Sent { ticket, batch }),
            Next::Wait(_) => None,
        }
    }

    fn mute(&mut self, is_muted: bool, number: u64) {
        let mute = Mute::new("disks", MuteMatcher::new().with_kind("disk-usage"), at(0), at(99_999));
        self.pipeline.set_mutes(if is_muted { vec![mute] } else { Vec::new() }, &self.ledger);
        self.save(number, at(0));
    }

    fn accept(&mut self, sent: &Sent, number: u64, now: DateTime<Utc>) {
        let outcomes = Ok(vec![Outcome::Accepted(None); sent.batch.len()]);
        self.lane.settle(sent.ticket, outcomes, &mut self.gate, now);
        self.save(number, now);
    }
}

/// Returns the records after all changes.
fn records(changes: Vec<Change>) -> Vec<(String, Bytes)> {
    let mut records: BTreeMap<String, Bytes> = BTreeMap::new();
    for Change { key, value, .. } in changes {
        match value {
            Some(value) => records.insert(key, value),
            None => records.remove(&key),
        };
    }
    records.into_iter().collect()
}

fn episode(number: u32) -> Episode {
    Episode::of(IssueKey::new("disk-usage", sample::node()), sample::episode(number))
}

#[test]
fn an_event_is_sent_once_it_is_saved() {
    let mut fixture = Fixture::new(&Profile::new("ops"));
    fixture.offer(&event(episode(1).open()), 7, at(0));
    assert!(fixture.next(6, at(0)).is_none());
    assert_eq!(fixture.next(7, at(0)).expect("saved").said(), ["disk-usage 1 open"]);
}

/// After a crash, the close would be repeated, and close the alert of the next episode.
#[test]
fn the_next_episode_waits_until_the_close_is_saved() {
    let mut fixture = Fixture::new(&Profile::new("ops"));
    let first = episode(1);
    let second = episode(2);
    fixture.offer(&event(first.open()), 1, at(0));
    let open = fixture.next(1, at(0)).expect("saved");
    fixture.accept(&open, 2, at(0));
    fixture.offer(&event(first.close()), 3, at(1));
    let close = fixture.next(3, at(1)).expect("saved");
    fixture.offer(&event(second.open()), 4, at(1));
    fixture.accept(&close, 5, at(1));
    assert!(fixture.next(4, at(1)).is_none());
    assert_eq!(fixture.next(5, at(1)).expect("the close is saved").said(), ["disk-usage 1 open"]);
}

#[test]
fn updates_wait_for_their_interval_unless_the_severity_rises() {
    let mut fixture = Fixture::new(&Profile::new("ops").with_update_interval(Duration::from_mins(1)));
    let issue = episode(1);
    fixture.offer(&event(issue.open()), 0, at(0));
    let open = fixture.next(0, at(0)).expect("saved");
    fixture.accept(&open, 0, at(0));
    fixture.offer(&event(issue.update()), 0, at(1));
    assert!(fixture.next(0, at(59)).is_none());
    fixture.offer(&event(issue.update_at(Severity::Critical)), 0, at(59));
    assert_eq!(fixture.next(0, at(59)).expect("critical").said(), ["disk-usage 3 open"]);
}

#[test]
fn an_issue_that_closed_unseen_is_one_message_and_no_alert() {
    for (keeps, sent) in [(Keeps::Messages, Some(vec!["disk-usage 2 closed".to_owned()])), (Keeps::Alerts, None)] {
        let mut fixture = Fixture::new(&Profile::new("ops").with_keeps(keeps));
        let issue = episode(1);
        fixture.offer(&event(issue.open()), 1, at(0));
        fixture.offer(&event(issue.close()), 2, at(0));
        assert_eq!(fixture.next(2, at(0)).map(|sent| sent.said()), sent, "{keeps:?}");
    }
}

/// Two episodes that opened in the same millisecond have ids in any order.
#[test]
fn after_a_restart_the_open_episode_is_the_last() {
    let mut fixture = Fixture::new(&Profile::new("ops"));
    let first = episode(2);
    let second = episode(1);
    let mut events = Events::new();
    let mut offer = |fixture: &mut Fixture, issue: IssueEvent| {
        let name = Subject::Issue(issue.key.clone()).record(issue.episode);
        let event = event(issue);
        fixture.offer(&event, 0, at(0));
        events.insert(name, event);
    };
    offer(&mut fixture, first.open());
    let open = fixture.next(0, at(0)).expect("saved");
    fixture.accept(&open, 0, at(0));
    offer(&mut fixture, first.close());
    offer(&mut fixture, second.open());

    let mut fixture = Fixture::restored(&Profile::new("ops"), fixture.saved, &events);
    let close = fixture.next(0, at(0)).expect("it waits");
    assert_eq!(close.said(), ["disk-usage 2 closed"]);
    fixture.accept(&close, 0, at(0));
    assert_eq!(fixture.next(0, at(0)).expect("it waits").said(), ["disk-usage 1 open"]);
}

#[test]
fn a_mute_delays_opens_and_updates_and_no_close() {
    let mut fixture = Fixture::new(&Profile::new("ops"));
    let known = episode(1);
    let unseen = Episode::of(IssueKey::new("disk-usage", sample::node().with_part("/")), sample::episode(2));
    fixture.offer(&event(known.open()), 0, at(0));
    let open = fixture.next(0, at(0)).expect("saved");
    fixture.accept(&open, 0, at(0));
    fixture.mute(true, 0);
    fixture.offer(&event(known.update_at(Severity::Critical)), 0, at(1));
    fixture.offer(&event(unseen.open()), 0, at(1));
    assert!(fixture.next(0, at(9_999)).is_none());
    fixture.offer(&event(unseen.close()), 0, at(2));
    fixture.offer(&event(known.close()), 0, at(2));
    assert_eq!(fixture.next(0, at(2)).expect("the close").said(), ["disk-usage 3 closed"]);
    fixture.mute(false, 0);
    assert!(fixture.next(0, at(9_999)).is_none());
}

/// Otherwise, a restart during a mute would send the end of an alert that nobody has seen, and a crash after the mute would
/// send the alert twice.
#[test]
fn a_muted_issue_counts_as_sent_only_after_its_mute() {
    let issue = episode(1);
    let name = Subject::Issue(issue.open().key).record(issue.open().episode);
    let restart = |saved: Vec<Change>, last: IssueEvent| {
        Fixture::restored(&Profile::new("ops"), saved, &Events::from([(name.clone(), event(last))]))
    };
    let mut fixture = Fixture::new(&Profile::new("ops"));
    fixture.mute(true, 0);
    fixture.offer(&event(issue.open()), 0, at(0));
    assert!(restart(fixture.saved.clone(), issue.close()).next(9, at(1)).is_none(), "it closed unseen");

    let mut fixture = restart(fixture.saved, issue.open());
    assert!(fixture.next(9, at(1)).is_none(), "the record says that it was not sent");
    fixture.lane.take_changes(10, &mut fixture.saved);
    assert!(!fixture.next(10, at(1)).expect("saved").only().maybe_applied);
    assert!(restart(fixture.saved, issue.open()).next(0, at(1)).expect("it waits").only().maybe_applied);
}

#[test]
fn a_replay_during_a_mute_does_not_send_the_end_of_an_unsent_issue() {
    for keeps in [Keeps::Messages, Keeps::Alerts] {
        let mut fixture = Fixture::new(&Profile::new("ops").with_keeps(keeps));
        let issue = episode(1);
        fixture.mute(true, 0);
        fixture.offer(&event(issue.open()), 0, at(0));
        fixture.lane.offer_again(&event(issue.open()), 1, at(1));
        fixture.offer(&event(issue.close()), 0, at(2));
        assert!(fixture.next(0, at(3)).is_none(), "{keeps:?}");
        fixture.mute(false, 0);
        assert!(fixture.next(0, at(4)).is_none(), "{keeps:?}");
    }
}

#[test]
fn separate_requests_are_divided_among_the_calls_and_count_for_the_rate() {
    let calls = |profile: Profile| {
        let mut fixture = Fixture::new(&profile.with_batch(5).with_concurrency(4));
        for number in 0..24 {
            let notification = Notification::new(number.to_string(), "backup", "Failed.", at(0));
            fixture.offer(&event(notification.with_severity(Severity::Critical)), 1, at(0));
        }
        std::iter::from_fn(|| fixture.next(1, at(0))).map(|sent| sent.batch.len()).collect::<Vec<_>>()
    };
    let together = Profile::new("hook");
    let rate = Rate::new(2, Duration::from_secs(1));
    let separate = together.clone().with_separate_requests();
    assert_eq!(calls(together.clone()), [5, 5, 5, 5]);
    assert_eq!(calls(together.with_rate(rate)), [5, 5]);
    assert_eq!(calls(separate.clone()), [5, 5, 4, 3]);
    assert_eq!(calls(separate.with_rate(rate)), [1, 1]);
}

#[test]
fn events_that_are_not_due_do_not_enlarge_a_call() {
    let mut fixture = Fixture::new(&Profile::new("hook").with_batch(5).with_concurrency(4).with_separate_requests());
    for number in 0..24 {
        // The first four are due, and the others follow later.
        let due = at(if number < 4 { 0 } else { 60 });
        fixture.offer(&event(Notification::new(number.to_string(), "backup", "Done.", due)), 1, due);
    }
    assert_eq!(fixture.next(1, at(0)).map(|sent| sent.batch.len()), Some(1));
}

#[test]
fn after_a_failed_rise_a_pager_gets_the_next_event_at_once_with_the_receipt_of_the_failure() {
    let profile = Profile::new("pager").with_keeps(Keeps::Alerts).with_update_interval(Duration::from_mins(15));
    let mut lane = Fixture::new(&profile);
    let disk = episode(1);
    lane.offer(&event(disk.update_at(Severity::Warning)), 1, at(0));
    let sent = lane.next(1, at(0)).expect("the alert");
    lane.accept(&sent, 2, at(0));
    lane.offer(&event(disk.update_at(Severity::Critical)), 3, at(10));
    let sent = lane.next(3, at(10)).expect("the rise");
    let receipt = Receipt::new(&"resolved").expect("JSON");
    let error = failure(SinkErrorKind::Unconfirmed).with_receipt(receipt.clone());
    lane.lane.settle(sent.ticket, Ok(vec![Outcome::Failed(error)]), &mut lane.gate, at(10));

    lane.offer(&event(disk.update_at(Severity::Warning)), 4, at(11));
    let sent = lane.next(4, at(60)).expect("the lower severity");
    assert_eq!(sent.only().prior, Some(receipt));
}

#[test]
fn an_untouched_event_records_the_error_that_ended_its_call() {
    let mut fixture = Fixture::new(&Profile::new("hook").with_batch(2).with_concurrency(1));
    for id in ["one", "two"] {
        fixture.offer(&event(Notification::new(id, "backup", "Done.", at(0))), 1, at(0));
    }
    let sent = fixture.next(1, at(0)).expect("a call");
    let error = SinkError::new(SinkErrorKind::Unavailable, "503");
    let outcomes = vec![Outcome::Failed(error), Outcome::Untouched];
    let changes = fixture.lane.settle(sent.ticket, Ok(outcomes), &mut fixture.gate, at(0));
    let words = |change: Change| serde_json::from_slice::<crate::Attempt>(&change.value?).ok()?.words;
    let words: Vec<String> = changes.into_iter().filter_map(words).collect();
    assert_eq!(words, ["503", "an earlier request failed: 503"]);
}
