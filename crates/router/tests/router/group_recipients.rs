//! A group has one channel or one set of responders.

use serde_json::Value;
use tidegate_event::internal::Addressee;
use tidegate_event::{Event, IssueEvent};
use tidegate_router::routing::AddressInputs;
use tidegate_router::{Integration, RouteSettings};
use tidegate_store::{Change, Space, StateStore};

use crate::acknowledgements::with_settings;
use crate::mock_sink::MockSink;
use crate::world::{World, run, skip};

type Channel = fn(&IssueEvent) -> String;

fn of_node(issue: &IssueEvent) -> String {
    issue.key.resource().node.as_deref().unwrap_or_default().to_owned()
}

fn grouped(sink: &MockSink) -> Integration {
    with_settings("chat", sink, RouteSettings::new().with_group_by(["alertname"]).with_own_issues(true))
}

fn with_template(sink: &MockSink, channel: Channel) -> Integration {
    grouped(sink)
        .with_addresses(move |issue| channel(Addressee::of(issue).as_ref().unwrap_or(issue)))
        .with_address_inputs(AddressInputs::AllLabels)
}

/// Returns the requests from the index `start` on that are no edits, such as `opens a with 1`.
fn messages(sink: &MockSink, channel: Channel, start: usize) -> Vec<String> {
    let describe = |call: &crate::mock_sink::Call| {
        let Event::Issue(group) = &*call.batch[0].event else { return None };
        let channel = Addressee::of(group).as_ref().map(channel).unwrap_or_default();
        match (call.prior(), group.notice()) {
            _ if group.is_closed() => {
                Some(format!("{} {channel}", if group.is_moved() { "moves from" } else { "closes" }))
            }
            (None, _) => Some(format!("opens {channel} with {}", group.key.group()?.firing)),
            (Some(_), notice) => notice.map(|_| format!("notifies {channel}")),
        }
    };
    sink.calls().iter().skip(start).filter_map(describe).collect()
}

#[tokio::test(start_paused = true)]
async fn member_moves_when_it_rises_and_stays_when_it_falls() {
    let channel: Channel = |issue| issue.severity.to_string();
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(with_template(&chat, channel))).await;
    for (node, level) in
        [("a", 0.9), ("b", 0.99), ("a", 0.99), ("a", 0.9), ("b", 0.9), ("c", 0.9), ("a", 0.1), ("b", 0.1)]
    {
        router.publish(world.level(node, level)).await;
        skip(660).await;
    }
    let expected = [
        "opens warning with 1",
        "opens critical with 1",
        "notifies critical",
        "moves from warning",
        "opens warning with 1",
        "closes critical",
    ];
    assert_eq!(messages(&chat, channel, 0), expected);
}

#[tokio::test(start_paused = true)]
async fn open_group_keeps_its_key_when_a_template_replaces_its_channel() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(grouped(&chat).with_addresses(|_| "a".to_owned()))).await;
    router.publish(world.level("a", 0.9)).await;
    router.publish(world.level("b", 0.9)).await;
    skip(600).await;
    let start = chat.calls().len();
    router.handle.replace(with_template(&chat, of_node)).await.expect("valid");
    skip(600).await;
    router.publish(world.level("a", 0.1)).await;
    skip(600).await;
    assert_eq!(messages(&chat, of_node, start), ["opens b with 1", "closes a"]);
    assert_eq!(crate::alerts::last(&chat).key, first_key(&chat));
}

#[tokio::test(start_paused = true)]
async fn group_of_an_earlier_version_stays_with_its_first_recipient_if_that_is_certain() {
    // The address of `b` is saved while it has a group of its own.
    let other = World::new();
    let router = run(other.router().with_integration(with_template(&MockSink::new("chat"), of_node))).await;
    router.publish(other.level("b", 0.9)).await;
    skip(60).await;
    let address_of_b = listings(&other).await.remove(0).1["address"].take();

    let cases: [(f64, &[&str]); 3] = [
        (0.9, &["opens b with 1"]),
        (0.1, &["moves from ", "opens b with 1"]),
        (0.99, &["moves from ", "opens a with 1", "opens b with 1"]),
    ];
    for (last_level, expected) in cases {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let router = run(world.router().with_integration(grouped(&chat).with_addresses(|_| "a".to_owned()))).await;
        for (node, level) in [("a", 0.9), ("b", 0.9), ("a", last_level)] {
            router.publish(world.level(node, level)).await;
            skip(600).await;
        }
        router.stop().await;
        let (name, mut second) = listings(&world).await.pop().expect("the listing of `b`");
        second["address"] = address_of_b.clone();
        world.state.save(&[Change::put(Space::Catalog, name, second.to_string())]).await.expect("saved");

        let start = chat.calls().len();
        let _router = run(world.router().with_integration(with_template(&chat, of_node))).await;
        skip(600).await;
        let mut messages = messages(&chat, of_node, start);
        messages.sort();
        assert_eq!(messages, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn address_of_a_member_can_depend_on_the_labels_of_its_group() {
    let channel = |issue: &IssueEvent| {
        let member = Addressee::of(issue).filter(|_| issue.key.labels().value("alertname").is_some());
        member.as_ref().map(of_node).unwrap_or_default()
    };
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let integration = grouped(&chat).with_addresses(channel).with_address_inputs(AddressInputs::AllLabels);
    let router = run(world.router().with_integration(integration)).await;
    for node in ["a", "b"] {
        router.publish(world.level(node, 0.9)).await;
        skip(600).await;
    }
    assert_eq!(messages(&chat, of_node, 0), ["opens a with 1", "opens b with 1"]);
}

fn first_key(sink: &MockSink) -> tidegate_event::IssueKey {
    let Event::Issue(first) = &*sink.calls()[0].batch[0].event else { panic!("no issue") };
    first.key.clone()
}

/// Returns the saved members of groups, the oldest first.
async fn listings(world: &World) -> Vec<(String, Value)> {
    let records = world.state.load(Space::Catalog, "listed/").await.expect("readable");
    records.into_iter().map(|(name, bytes)| (name, serde_json::from_slice(&bytes).expect("JSON"))).collect()
}
