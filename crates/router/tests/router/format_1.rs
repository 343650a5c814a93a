//! The conversion of state format 1, for the records that the directory in `tests/compat/state` lacks.

use std::sync::Arc;

use serde_json::{Value, json};
use tidegate_event::{Event, IssueKey, Resource};
use tidegate_sink::{Keeps, Profile};
use tidegate_store::{Append, Change, EventLog, MemoryLog, Space, StateStore};
use tidegate_testkit::sample::{self, Episode};

use crate::mock_sink::MockSink;
use crate::world::{LEVEL, World, integration, resource, run, wait};

fn episode(node: &str, number: u32) -> Episode {
    Episode::of(IssueKey::new(LEVEL, resource(node)), sample::episode(number))
}

fn record(space: Space, key: &str, mut value: Value) -> Change {
    value["version"] = 1.into();
    Change::put(space, key, value.to_string())
}

/// Returns the record of a lane that has read nothing of the journal.
fn lane(key: &str, destination: &str) -> Change {
    record(Space::Lane, key, json!({ "position": 1, "destination": destination }))
}

/// Starts a router twice. Returns the events that the integration `ops` has accepted.
async fn convert(keeps: Keeps, events: Vec<Event>, records: &[Change]) -> Vec<String> {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("channel").with_keeps(keeps)));
    let journal = Arc::new(MemoryLog::new());
    journal.append(Append::new().with_events(events.into_iter().map(Arc::new).collect())).await.expect("room");
    world.state.save(records).await.expect("saved");
    for _ in 0..2 {
        let router = world.router().with_journal(Arc::clone(&journal)).with_integration(integration("ops", &sink));
        let router = run(router).await;
        wait(5).await;
        router.stop().await;
    }
    let mut accepted = sink.accepted();
    accepted.sort();
    accepted
}

#[tokio::test(start_paused = true)]
async fn issue_that_opened_and_closed_unsent_is_one_message_and_no_page() {
    for (keeps, expected) in
        [(Keeps::Messages, &["level a closed", "level b open"][..]), (Keeps::Alerts, &["level b open"])]
    {
        let (brief, lasting) = (episode("a", 1), episode("b", 2));
        let events = vec![brief.open().into(), lasting.open().into(), brief.close().into()];
        assert_eq!(convert(keeps, events, &[lane("ops/issues", "channel")]).await, expected, "{keeps:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn issue_that_was_sent_is_not_sent_again_and_gets_its_close() {
    let (open, closed) = (episode("a", 1), episode("b", 2));
    let (first, second) = (open.open(), closed.open());
    let channel = IssueKey::new("", Resource::new().with_part("channel")).id();
    let sent = [&first, &second].map(|issue| {
        let told = json!({ "episode": issue.episode, "seen": true, "settled": false, "order": issue.sequence, "severity": issue.severity, "at": issue.at });
        let value = json!({ "subject": { "issue": issue.key }, "from": 3, "told": told });
        record(Space::Key, &format!("ops/{channel}/i/{}", issue.key.id()), value)
    });
    let events = vec![first.into(), second.into(), closed.close().into()];
    let records = [&sent[..], &[lane("ops/issues", "channel")]].concat();
    assert_eq!(convert(Keeps::Alerts, events, &records).await, ["level b closed"]);
}

#[tokio::test(start_paused = true)]
async fn issue_that_the_journal_could_not_take_stays_open() {
    let ahead = record(Space::Snapshot, "ahead", json!({ "number": 1, "issues": [episode("b", 2).open()] }));
    let events = vec![episode("a", 1).open().into()];
    let accepted = convert(Keeps::Alerts, events, &[ahead, lane("ops/issues", "channel")]).await;
    assert_eq!(accepted, ["level a open", "level b open"]);
}

#[tokio::test(start_paused = true)]
async fn unfinished_change_of_the_destination_sends_the_notifications_and_the_open_issues() {
    let (brief, lasting) = (episode("a", 1), episode("b", 2));
    let notification = World::new().notification("backup", 0);
    let events = vec![brief.open().into(), notification, lasting.open().into(), brief.close().into()];
    let records = [lane("ops/issues", "former"), lane("ops/next", "channel")];
    assert_eq!(convert(Keeps::Messages, events, &records).await, ["backup 0", "level b open"]);
}
