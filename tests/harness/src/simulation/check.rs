//! Checks of the promises to users. Error messages refer to their numbers:
//!
//! 1. An issue opens once, is updated, and closes once in each integration.
//! 2. An integration that may have received an open issue also receives its end.
//! 3. Each event is delivered, or kept as a dead letter.
//! 4. A failing integration does not delay the others.
//! 5. Missing data does not close an issue.
//! 6. The memory for waiting events is limited.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey};
use tidegate_router::{DeadLetter, STORE_FAILING};
use tidegate_sink::{Delivery, DeliveryId};
use tidegate_store::Space;
use tidegate_testkit::model::{Alert, AlertService, AppliedEvent, Message, MessageService, Subject};

use super::truth::{Truth, is_sent_to};
use super::world::World;

/// The limit for events that wait for `blind`, in bytes. After a restart, a lane may exceed it by one read.
pub const BLIND_WINDOW: usize = 4_000;
const ONE_READ: usize = 17 * 1024;

fn ensure(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

/// Checks promises 4 and 6 while other integrations fail.
pub async fn calm_is_up_to_date(world: &World) -> Result<(), String> {
    let truth = Truth::read(world)?;
    let calm = &world.services.calm;
    // A router that stops while its state fails sends the close of this issue, but cannot save it.
    let is_about_store = |issue: &IssueEvent| &**issue.key.kind() == STORE_FAILING;
    // An issue can recover while it waits for the save of the close before it. It is then not sent.
    let is_due = |issue: &IssueEvent| !issue.is_recovered() || !calm.events(issue.episode).is_empty();
    let open_issues = || truth.open_for("calm").filter(|issue| is_due(issue) || !truth.was_unsaved(issue.opened_at));
    let expected: BTreeSet<EpisodeId> =
        open_issues().filter(|issue| !is_about_store(issue)).map(|issue| issue.episode).collect();
    let mut open: BTreeSet<EpisodeId> = calm.open().into_iter().collect();
    open.retain(|episode| {
        !truth.has_lost_episode(&episode.to_string()) && !truth.last(*episode).is_some_and(is_about_store)
    });
    ensure(open == expected, || format!("promise 4: calm shows {open:?}, expected {expected:?}"))?;
    for issue in open_issues() {
        let shown = calm.events(issue.episode).last().and_then(AppliedEvent::severity);
        ensure(shown >= Some(issue.severity), || format!("calm shows {shown:?}, expected {issue:?}"))?;
    }
    let Some(process) = &world.process else { return Ok(()) };
    for integration in process.snapshot().await.iter().flat_map(|snapshot| &snapshot.integrations) {
        let limit = if &*integration.name == "blind" { BLIND_WINDOW + ONE_READ } else { 1_000_000 };
        ensure(integration.waiting_bytes <= limit, || format!("promise 6: {integration:?}"))?;
    }
    Ok(())
}

/// Checks all promises, after the faults have ended and everything had time to be delivered.
pub async fn everything(world: &World) -> Result<(), String> {
    let truth = Truth::read(world)?;
    let others = world.services.breaches().into_iter().chain(world.stores.breaches());
    let breaches: Vec<String> = world.feed.breaches().into_iter().chain(others).collect();
    ensure(breaches.is_empty(), || breaches.join("; "))?;
    let (acknowledged, published) = (world.feed.acknowledged(), world.feed.published());
    ensure(acknowledged == published, || format!("{acknowledged} of {published} intakes are acknowledged"))?;
    let (detected, expected) = (truth.detected(), world.expected_issues());
    ensure(detected == expected, || format!("promises 1 and 5: {detected:?} are open, expected {expected:?}"))?;
    pager(world, &truth)?;
    chat(world, &truth)?;
    rejected_events(world, &truth).await?;
    blind(world, &truth).await?;
    calm(world, &truth)?;
    if let Some(guest) = &world.guest {
        guest.check(&world.stores.durable().events(), &truth)?;
    }
    logs(world).await
}

/// Checks that the stores keep nothing about events that were delivered to all integrations.
pub async fn no_leftovers(world: &World) -> Result<(), String> {
    let bulk = world.stores.bulk_leftovers();
    ensure(bulk == 0, || format!("{bulk} events are left in the bulk log"))?;
    let records = world.stores.records(Space::Key, "").await;
    let issues: Vec<&String> = records.iter().map(|(key, _)| key).filter(|key| key.contains("/issue/")).collect();
    ensure(issues.is_empty(), || format!("records are left: {issues:?}"))
}

/// The issue events that a service rejected. It may still show the state before them.
struct Rejected {
    closes: BTreeSet<IssueKey>,
    events: BTreeSet<(EpisodeId, u32)>,
}

impl Rejected {
    fn new(rejected: &[Delivery]) -> Self {
        let issues: Vec<&IssueEvent> = rejected
            .iter()
            .filter_map(|delivery| if let Event::Issue(issue) = &*delivery.event { Some(&**issue) } else { None })
            .collect();
        Self {
            closes: issues.iter().filter(|issue| issue.is_closed()).map(|issue| issue.key.clone()).collect(),
            events: issues.iter().map(|issue| (issue.episode, issue.sequence)).collect(),
        }
    }

    fn contains(&self, issue: &IssueEvent) -> bool {
        self.events.contains(&(issue.episode, issue.sequence))
    }
}

fn pager(world: &World, truth: &Truth) -> Result<(), String> {
    let destination = world.services.pager.destination();
    let service: &AlertService = &destination.service;
    let rejected = Rejected::new(&service.rejected());
    let open: BTreeMap<String, _> =
        service.all().into_iter().filter(Alert::is_open).map(|alert| (alert.key.clone(), alert)).collect();
    for issue in truth.open_for("pager").filter(|issue| !rejected.contains(issue)) {
        let alert = open.get(&issue.key.id()).ok_or_else(|| format!("the pager has no alert for {issue:?}"))?;
        let shown = alert.severity();
        ensure(shown == Some(issue.severity), || format!("the pager shows {shown:?}, expected {issue:?}"))?;
    }
    for (issue, last) in
        truth.episodes.iter().filter(|(_, last)| last.is_closed() && !rejected.closes.contains(&last.key))
    {
        let alerts = service.opened_for(issue.episode);
        // The router cannot save that it sent this issue. After a crash, a changed filter may suppress the close.
        if &**last.key.kind() == STORE_FAILING {
            continue;
        }
        let is_single = alerts.len() <= 1 || truth.may_repeat(last.episode);
        ensure(is_single, || format!("promise 1: the pager has {} alerts for {last:?}", alerts.len()))?;
        for alert in &alerts {
            // An alert that was sent unsaved stays open if its cause ended before the restart.
            ensure(!alert.is_open() || truth.may_repeat(last.episode), || {
                format!("promise 2: the pager has an open alert for {last:?}")
            })?;
            let episodes = alert.episodes();
            let is_single = episodes.len() == 1 || episodes.iter().any(|episode| truth.may_repeat(*episode));
            ensure(is_single, || format!("promise 1: an alert of several episodes: {episodes:?}"))?;
            in_order(alert.history().map(|applied| (applied.sequence(), applied.is_closed())), last, truth)?;
        }
    }
    Ok(())
}

/// Checks that the events of an alert or message arrived in order, with the close at the end.
fn in_order(events: impl Iterator<Item = (u32, bool)>, last: &IssueEvent, truth: &Truth) -> Result<(), String> {
    let events: Vec<(u32, bool)> = events.collect();
    ensure(events.is_sorted() || truth.may_repeat(last.episode), || {
        format!("promise 1: received in the order {events:?}: {last:?}")
    })
}

fn chat(world: &World, truth: &Truth) -> Result<(), String> {
    let destination = world.services.chat.destination();
    let rejected = Rejected::new(&destination.service.rejected());
    for (first, last) in &truth.episodes {
        let posts = destination.service.posts(first.episode);
        let is_single = posts.len() <= 1 || truth.may_repeat(last.episode);
        ensure(is_single, || format!("promise 1: chat has {} messages for {last:?}", posts.len()))?;
        ensure(posts.is_empty() || is_sent_to(first, "chat"), || format!("chat has an issue about itself: {last:?}"))?;
        let since = destination.since;
        let is_old = truth.was_closed_within(first.episode, since);
        // The events that waited for the former destination follow the integration.
        let former =
            world.services.chat.destinations.iter().rev().nth(1).map(|former| former.service.posts(first.episode));
        let had_end = former.is_some_and(|posts| posts.last().is_some_and(|post| !post.is_open()));
        // During an outage of the state, the router cannot save that the former destination has accepted the close.
        let may_repeat = world.chat_is_replayed || truth.may_repeat(last.episode);
        ensure(posts.is_empty() || !is_old || !had_end || may_repeat, || {
            format!("a new destination has an issue that the former one has closed: {last:?}")
        })?;
        // Only the last one can still be edited.
        message(posts.last(), last, truth, &rejected, "chat")?;
    }
    Ok(())
}

/// Checks the last message about an episode.
fn message(
    post: Option<&Message>,
    last: &IssueEvent,
    truth: &Truth,
    rejected: &Rejected,
    integration: &str,
) -> Result<(), String> {
    let Some(post) = post else {
        let is_missing = is_sent_to(last, integration) && !last.is_closed() && !rejected.contains(last);
        return ensure(!is_missing, || format!("{integration} has no message for {last:?}"));
    };
    ensure(!post.is_mixed(), || format!("promise 1: {integration} has a message about several issues: {post:?}"))?;
    in_order(post.history.iter().map(|applied| (applied.sequence(), applied.is_closed())), last, truth)?;
    // During an outage of the state, the router cannot save that it sent an event. After a crash, a changed filter may
    // suppress the close.
    let is_forgotten = truth.may_repeat(last.episode) && integration == "chat";
    if !rejected.contains(last) && !is_forgotten {
        ensure(post.is_open() != last.is_closed(), || {
            format!("promise 2: {integration} shows {post:?}, expected {last:?}")
        })?;
    }
    Ok(())
}

/// Returns whether the event is about failing stores. Its dead letter may not be saved either.
fn is_about_stores(event: &Event) -> bool {
    matches!(event, Event::Issue(issue) if &**issue.key.kind() == STORE_FAILING)
}

/// Returns the episode or notification, and the number of the event or revision.
fn event_id(event: &Event) -> (String, u32) {
    match event {
        Event::Issue(issue) => (issue.episode.to_string(), issue.sequence),
        Event::Notification(notification) => (notification.id.clone(), notification.revision),
        Event::Log(_) | Event::Metric(_) => (String::new(), 0),
    }
}

/// Checks promise 3 for events that were rejected, if they are the last of their episode or notification.
async fn rejected_events(world: &World, truth: &Truth) -> Result<(), String> {
    let services = &world.services;
    let (pager, chat, blind) =
        (&services.pager.destination().service, &services.chat.destination().service, &services.blind);
    // Compares events instead of deliveries: an event that is sent again is another delivery.
    let received = |messages: &MessageService| -> BTreeSet<(String, u32)> {
        let messages = messages.messages();
        messages.iter().flat_map(|message| &message.history).map(|applied| event_id(&applied.event)).collect()
    };
    let alerts: BTreeSet<(String, u32)> = pager
        .all()
        .iter()
        .flat_map(|alert| alert.history().map(|applied| event_id(&applied.event)).collect::<Vec<_>>())
        .collect();
    for (name, rejected, received) in [
        ("pager", pager.rejected(), alerts),
        ("chat", chat.rejected(), received(chat)),
        ("blind", blind.rejected(), received(blind)),
    ] {
        let letters = dead_letters(world, name).await?;
        // A dead letter that is retried and rejected again keeps the ID of its first delivery.
        let retried: BTreeSet<_> =
            letters.iter().filter(|_| world.has_redeliveries).map(|letter| event_id(&letter.event)).collect();
        let letters: BTreeSet<DeliveryId> = letters.iter().map(|letter| letter.id).collect();
        // During an outage of the state, events are sent unsaved. A crash then loses their dead letters.
        let is_required = |delivery: &&Delivery| {
            let event = &delivery.event;
            truth.is_last(event) && !is_about_stores(event) && !truth.was_unsaved(event.at())
        };
        for delivery in rejected.iter().filter(is_required) {
            // The service accepted a retry of the close, but does not show it, because it had no open alert.
            let is_idle_close = match &*delivery.event {
                Event::Issue(issue) => {
                    // With redeliveries, the close of another episode may have closed the alert.
                    let had_no_alert = world.has_redeliveries || pager.opened_for(issue.episode).is_empty();
                    name == "pager" && issue.is_closed() && had_no_alert
                }
                _ => false,
            };
            let is_dead = letters.contains(&delivery.id) || retried.contains(&event_id(&delivery.event));
            let is_found = is_dead || received.contains(&event_id(&delivery.event)) || is_idle_close;
            ensure(is_found, || format!("promise 3: {name} rejected an event without a dead letter: {delivery:?}"))?;
        }
    }
    Ok(())
}

async fn blind(world: &World, truth: &Truth) -> Result<(), String> {
    let service: &MessageService = &world.services.blind;
    let rejected = Rejected::new(&service.rejected());
    let open: BTreeSet<EpisodeId> = service.open().into_iter().collect();
    for (first, last) in truth.episodes.iter().filter(|(_, last)| !rejected.contains(last)) {
        let is_open = open.contains(&first.episode);
        let expected = !last.is_closed() && is_sent_to(first, "blind");
        ensure(is_open == expected, || format!("promise 2: blind shows it as open: {is_open}, expected {last:?}"))?;
        let posts = service.posts(first.episode);
        let unmarked = posts.iter().skip(1).find(|post| !post.marked && !truth.may_repeat(last.episode));
        ensure(unmarked.is_none(), || format!("promise 1: a duplicate that is not marked: {unmarked:?}"))?;
        for post in &posts {
            ensure(!post.is_mixed(), || format!("promise 1: a message about several issues: {post:?}"))?;
        }
    }
    let letters = dead_letters(world, "blind").await?;
    for (id, revision) in &truth.notifications {
        let posts = service.about(&Subject::Notification(id.clone()));
        let is_shown = posts.iter().flat_map(|post| &post.history).any(|applied| applied.sequence() == *revision);
        let is_dead = letters.iter().any(|letter| match &*letter.event {
            Event::Notification(notification) => notification.id == *id && notification.revision == *revision,
            _ => false,
        });
        ensure(is_shown || is_dead, || format!("promise 3: revision {revision} of notification {id} is lost"))?;
    }
    Ok(())
}

fn calm(world: &World, truth: &Truth) -> Result<(), String> {
    let service = &world.services.calm;
    let rejected = Rejected::new(&[]);
    for (first, last) in truth.episodes.iter().filter(|(first, _)| is_sent_to(first, "calm")) {
        let posts = service.posts(first.episode);
        ensure(posts.len() == 1, || format!("promise 1: calm has {} messages for {last:?}", posts.len()))?;
        message(posts.first(), last, truth, &rejected, "calm")?;
        let shown = posts.first().and_then(Message::last).map(|applied| applied.event.clone());
        let shown =
            shown.and_then(|event| if let Event::Issue(issue) = &*event { Some((**issue).clone()) } else { None });
        ensure(shown.as_ref() == truth.last(first.episode), || format!("calm shows {shown:?}, expected {last:?}"))?;
    }
    for (id, (revision, intake)) in &world.notifications {
        ensure(*intake <= world.feed.acknowledged(), || format!("notification {id} is not acknowledged"))?;
        let posts = service.about(&Subject::Notification(id.clone()));
        let revisions: Vec<u32> = posts.iter().flat_map(|post| &post.history).map(AppliedEvent::sequence).collect();
        let is_correct = posts.len() == 1 && revisions.is_sorted() && revisions.last() == Some(revision);
        ensure(is_correct, || {
            format!("promise 3: calm shows {posts:?}, expected revision {revision} of notification {id}")
        })?;
    }
    Ok(())
}

async fn logs(world: &World) -> Result<(), String> {
    let mut found = BTreeSet::new();
    for item in world.services.archive.items() {
        if let Event::Log(record) = &*item.event {
            found.insert(record.message.clone());
        }
    }
    for letter in dead_letters(world, "archive").await? {
        if let Event::Log(record) = &*letter.event {
            found.insert(record.message.clone());
        }
    }
    for (line, intake) in &world.logs {
        ensure(found.contains(line), || format!("promise 3: {line} of intake {intake} is lost"))?;
    }
    Ok(())
}

async fn dead_letters(world: &World, integration: &str) -> Result<Vec<DeadLetter>, String> {
    let records = world.stores.records(Space::DeadLetter, &format!("{integration}/")).await;
    records
        .iter()
        .map(|(key, bytes)| serde_json::from_slice(bytes).map_err(|error| format!("{key}: {error}")))
        .collect()
}
