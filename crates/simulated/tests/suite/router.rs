//! The scenario with a real router.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::{Event, EventKind, IssueEvent};
use tidegate_router::{Integration, Policy, Router, Subscription};
use tidegate_simulated::Cluster;
use tidegate_testkit::model::{AlertService, AppliedEvent, MessageService};

/// The changes of each issue, in order. Two issues can change at almost the same time, so their order to each other varies.
const CHANGES: [(&str, &[&str]); 4] = [
    ("cluster-consensus", &["error", "closed"]),
    ("core-load", &["warning", "closed"]),
    ("disk-usage", &["warning", "critical", "closed"]),
    ("memory-usage", &["warning", "closed"]),
];

/// Plays the whole scenario.
async fn play(cluster: &Cluster, chat: &MessageService, pager: &AlertService) {
    let all = Subscription::new([EventKind::Issue, EventKind::Notification]);
    let immediately = Policy::new().with_update_interval(Duration::ZERO);
    let issues = Subscription::new([EventKind::Issue]);
    let router = Router::builder()
        .with_source_watching(cluster.clone(), cluster.resources())
        .with_detectors(cluster.accelerate_all(tidegate_detect::standard()))
        .with_integration(Integration::new("chat", chat.clone(), all).with_policy(immediately))
        .with_integration(Integration::new("pager", pager.clone(), issues))
        .with_random(Random::seeded(5))
        .build()
        .expect("valid settings");
    let (handle, running) = (router.handle(), tokio::spawn(router.run()));
    while !handle.snapshot().await.expect("a running router").sources.iter().all(|source| source.ended) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(cluster.progress().now().expect("an open source").is_over());
    assert!(handle.snapshot().await.expect("a running router").issues.is_empty());
    handle.stop();
    let undelivered = running.await.expect("no panic").expect("no error");
    assert!(undelivered.is_empty(), "{undelivered:?}");
}

fn issue(applied: &AppliedEvent) -> Option<&IssueEvent> {
    if let Event::Issue(issue) = &*applied.event { Some(issue) } else { None }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_issue_opens_and_closes_in_one_message() {
    let cluster = Cluster::builder().with_cluster("orders").with_speed(60.0).build().expect("valid settings");
    let (chat, pager) = (MessageService::new("chat"), AlertService::new("pager"));
    play(&cluster, &chat, &pager).await;

    let messages = chat.messages();
    assert_eq!(messages.len(), 5, "four issues and a notification: {messages:#?}");
    let mut events: Vec<&AppliedEvent> = messages.iter().flat_map(|message| &message.history).collect();
    events.sort_by_key(|event| event.number);
    let issues: Vec<&IssueEvent> = events.iter().filter_map(|event| issue(event)).collect();
    let mut changes: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for issue in &issues {
        let state = if issue.is_closed() { "closed" } else { issue.severity.as_str() };
        changes
            .entry(issue.key.kind())
            .or_default()
            .push(format!("{state}{}", if issue.stale { " stale" } else { "" }));
    }
    // An event with other figures is no change.
    changes.values_mut().for_each(Vec::dedup);
    let changes: Vec<(&str, Vec<&str>)> =
        changes.iter().map(|(kind, changes)| (*kind, changes.iter().map(String::as_str).collect())).collect();
    assert_eq!(changes, CHANGES.map(|(kind, changes)| (kind, changes.to_vec())));
    assert_eq!((chat.open().len(), pager.open().len(), chat.open_messages().len()), (0, 0, 0));
    assert!(chat.breaches().is_empty() && pager.breaches().is_empty());

    let names: Vec<String> = cluster.addresses().iter().map(ToString::to_string).collect();
    let (first, second) = (names[0].clone().min(names[1].clone()), names[0].clone().max(names[1].clone()));
    for (kind, resource, cause) in [
        ("core-load", format!("node {} of cluster orders", names[0]), "on 4 physical cores".to_owned()),
        ("disk-usage", format!("/var/lib/kurrentdb on node {} of cluster orders", names[1]), String::new()),
        ("memory-usage", format!("node {} of cluster orders", names[2]), "of 16.0 GiB used (9".to_owned()),
        (
            "cluster-consensus",
            format!("node {} of cluster orders", names[2]),
            format!("lists {first} and {second} as dead"),
        ),
    ] {
        let issue = issues.iter().find(|issue| **issue.key.kind() == *kind).expect("an issue of each kind");
        assert_eq!(issue.key.resource().to_string(), resource);
        assert!(issue.cause.contains(&cause), "{kind}: {}", issue.cause);
    }
    let resources = cluster.resources();
    let is_covered = |issue: &&IssueEvent| resources.iter().any(|resource| resource.covers(issue.key.resource()));
    assert!(issues.iter().all(is_covered), "{resources:?}");
    let message = events.iter().find(|event| event.kind() == EventKind::Notification).expect("a notification").text();
    let start = format!("Cluster volumes failed to provision: the volume of {} stays at 500 GiB", names[1]);
    assert!(message.starts_with(&start), "{message}");
}
