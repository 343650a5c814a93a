//! The messages that must be in the channel at the end of a schedule.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use tidegate_event::{Event, Severity};
use tidegate_http::{Dialect, Step};
use tidegate_router::STORE_FAILING;
use tidegate_sink_slack::Slack;
use tidegate_testkit::model::{SlackMessage, SlackService};
use tidegate_testkit::sample;

use super::{Mode, NAME, dialect};
use tidegate_harness::simulation::truth::{Truth, is_sent_to};

const MAYBE_DUPLICATE: &str = "This may be a duplicate";

fn ensure(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

pub(super) fn check(mode: Mode, slack: &SlackService, saved: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
    let (dialect, all) = (dialect(mode), slack.all());
    let mut by_subject: BTreeMap<String, Vec<&SlackMessage>> = BTreeMap::new();
    for message in &all {
        ensure(message.history.iter().all(|body| subject(body).0 == subject(&message.history[0]).0), || {
            format!("promise 1: a message was edited to show another issue: {message:?}")
        })?;
        let id = if let (Some(episode), _) = subject(message.body()) { episode } else { message.id().unwrap_or("") };
        by_subject.entry(id.to_owned()).or_default().push(message);
    }
    for (first, last) in &truth.episodes {
        let messages = by_subject.remove(&first.episode.to_string()).unwrap_or_default();
        ensure(is_sent_to(first, NAME) || messages.is_empty(), || format!("an issue about Slack itself: {last:?}"))?;
        if is_sent_to(first, NAME) {
            let last = last.clone().into();
            check_messages(mode, &dialect, &messages, &last).map_err(|error| format!("{error}, expected {last:?}"))?;
        }
    }
    for notification in notifications(saved) {
        let Event::Notification(last) = &*notification else { continue };
        let messages = match mode {
            // Messages of a webhook have no metadata, but each notification has a text of its own.
            Mode::Webhook => all.iter().filter(|message| message.text().ends_with(&last.message)).collect(),
            Mode::Bot | Mode::OneSearch | Mode::NoSearch | Mode::NoMetadata => {
                by_subject.remove(&last.id).unwrap_or_default()
            }
        };
        let checked = check_messages(mode, &dialect, &messages, &notification);
        checked.map_err(|error| format!("{error}, expected {last:?}"))?;
    }
    Ok(())
}

/// Returns the last revision of each notification, as first accepted.
fn notifications(saved: &[Arc<Event>]) -> Vec<Arc<Event>> {
    let mut last: BTreeMap<&str, (u32, &Arc<Event>)> = BTreeMap::new();
    for event in saved {
        if let Event::Notification(notification) = &**event {
            let known = last.entry(&notification.id).or_insert((notification.revision, event));
            if notification.revision > known.0 {
                *known = (notification.revision, event);
            }
        }
    }
    last.into_values().map(|(_, event)| Arc::clone(event)).collect()
}

/// Checks the messages about one episode or notification, whose last event is `last`.
fn check_messages(mode: Mode, dialect: &Slack, messages: &[&SlackMessage], last: &Event) -> Result<(), String> {
    let expected = texts(&first_message(dialect, last));
    let is_current = |message: &SlackMessage| texts(message.body()) == expected;
    let existing: Vec<&&SlackMessage> = messages.iter().filter(|message| !message.deleted).collect();
    // Events about failing stores are delivered before they are stored, so a crash may repeat them out of order.
    let is_stored = !matches!(last, Event::Issue(issue) if &**issue.key.kind() == STORE_FAILING);
    if is_stored {
        check_order(mode, messages)?;
    }
    if mode == Mode::Bot {
        ensure(existing.len() <= 1, || format!("promise 1: {} messages: {existing:?}", existing.len()))?;
        ensure(existing.len() == 1 || messages.iter().any(|message| message.deleted), || {
            "promise 2: no message".to_owned()
        })?;
        // A message deleted after its last edit is not posted again.
        let candidates = if existing.is_empty() { messages } else { &[*existing[0]][..] };
        ensure(candidates.iter().any(|message| is_current(message)), || {
            format!("promise 2: no message is up to date: {messages:?}")
        })?;
    } else {
        let newest = messages.last().ok_or("promise 2: there is no message")?;
        let is_enough = match last {
            // A webhook gets no changes of texts or values, and no lower severity.
            Event::Issue(issue) if mode == Mode::Webhook && !issue.is_closed() => {
                severity(newest) >= Some(issue.severity)
            }
            _ => is_current(newest),
        };
        ensure(is_enough, || format!("promise 2: the last message is not up to date: {messages:?}"))?;
    }
    if let (Event::Issue(issue), Some(shown)) = (last, existing.last()) {
        let (green, closed) = (shown.is_green(), issue.is_closed());
        ensure(messages.last().is_some_and(|last| last.deleted) || green == closed, || {
            format!("promise 2: green is {green} in {shown:?}")
        })?;
    }
    Ok(())
}

fn severity(message: &SlackMessage) -> Option<Severity> {
    Severity::ALL.into_iter().find(|severity| message.text().to_lowercase().starts_with(severity.as_str()))
}

/// Checks that no message goes back to an earlier event, and that exactly the possible duplicates are marked.
fn check_order(mode: Mode, messages: &[&SlackMessage]) -> Result<(), String> {
    for (index, message) in messages.iter().enumerate() {
        let numbers: Vec<u32> = message.history.iter().map(|body| subject(body).1).collect();
        ensure(numbers.is_sorted(), || format!("promise 1: shown in the order {numbers:?} in {message:?}"))?;
        let marked = message.history[0].to_string().contains(MAYBE_DUPLICATE);
        let correct = match mode {
            Mode::Bot => !marked,
            Mode::NoSearch | Mode::NoMetadata => index == 0 || marked,
            // With one search a minute, some are found and some posted again.
            Mode::OneSearch | Mode::Webhook => true,
        };
        ensure(correct, || format!("promise 1: message {index} is marked as duplicate: {marked}: {message:?}"))?;
    }
    let posts: Vec<u32> = messages.iter().map(|message| subject(&message.history[0]).1).collect();
    ensure(posts.is_sorted(), || format!("promise 1: posted in the order {posts:?}"))
}

/// Reads the episode (for issues) and the number of the event or revision from the footer of a message.
pub(super) fn subject(body: &Value) -> (Option<&str>, u32) {
    let blocks = body["attachments"][0]["blocks"].as_array();
    let footer = blocks.and_then(|blocks| blocks.last()?["elements"][0]["text"].as_str()).unwrap_or_default();
    let part = |name: &str| footer.split(" · ").find_map(|part| part.strip_prefix(name)?.strip_prefix(' '));
    let number = part("event").or_else(|| part("revision")).and_then(|number| number.parse().ok());
    (part("episode"), number.unwrap_or(0))
}

/// Returns the message that the dialect posts for the first delivery of `event`.
pub(super) fn first_message(dialect: &Slack, event: &Event) -> Value {
    let delivery = sample::delivery(event.clone());
    match dialect.step(&delivery, &[], sample::at()) {
        Ok(Step::Send { request, .. }) => serde_json::from_slice(request.body()).expect("JSON"),
        other => panic!("no request: {other:?}"),
    }
}

/// Returns the visible parts of a message, without the mark of a duplicate.
fn texts(body: &Value) -> (Value, Value, Value) {
    let mut attachments = body["attachments"].clone();
    if let Some(blocks) = attachments[0]["blocks"].as_array_mut() {
        blocks.retain(|block| !block["text"]["text"].as_str().unwrap_or_default().contains(MAYBE_DUPLICATE));
    }
    (body["text"].clone(), body["blocks"].clone(), attachments)
}
