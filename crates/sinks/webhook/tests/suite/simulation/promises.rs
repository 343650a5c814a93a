//! The messages that the receiver must have at the end of a schedule.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use tidegate_event::{Event, IssueEvent};
use tidegate_router::STORE_FAILING;
use tidegate_testkit::model::{WebhookMessage, WebhookReceiver};

use super::NAME;
use tidegate_harness::simulation::truth::{Truth, is_sent_to};

fn ensure(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

pub(super) fn check(mock: &WebhookReceiver, saved: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
    let messages = mock.messages();
    let mut episodes: BTreeMap<String, Vec<&WebhookMessage>> = BTreeMap::new();
    let mut notifications: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for message in &messages {
        let text = |name: &str| message.data[name].as_str().unwrap_or_default().to_owned();
        match message.r#type.split('.').next() {
            // Delivered before it is stored, so a crash may repeat it.
            Some("issue") if message.data["key"]["kind"] == STORE_FAILING => {}
            Some("issue") => episodes.entry(text("episode")).or_default().push(message),
            Some("notification") => {
                notifications.entry(text("id")).or_default().push(message.data["revision"].as_u64().unwrap_or(0));
            }
            _ => {}
        }
    }
    for (first, last) in truth.episodes.iter().filter(|(first, _)| &**first.key.kind() != STORE_FAILING) {
        let received = episodes.remove(&first.episode.to_string()).unwrap_or_default();
        if is_sent_to(first, NAME) {
            check_episode(&received, last)
                .map_err(|error| format!("{error}: received {received:?}, expected {last:?}"))?;
        } else {
            ensure(received.is_empty(), || format!("an issue about the receiver itself: {last:?}"))?;
        }
    }
    episodes.retain(|episode, _| !truth.has_lost_episode(episode));
    ensure(episodes.is_empty(), || format!("unknown episodes: {episodes:?}"))?;
    for event in saved {
        let Event::Notification(notification) = &**event else { continue };
        let received = notifications.get(&notification.id).cloned().unwrap_or_default();
        let last = truth.notifications.get(&notification.id).copied().map(u64::from);
        let correct = received.is_sorted_by(|a, b| a < b) && received.last().copied() == last;
        let id = &notification.id;
        ensure(correct, || format!("promise 3: received revisions {received:?} of {id}, expected up to {last:?}"))?;
    }
    Ok(())
}

fn check_episode(received: &[&WebhookMessage], last: &IssueEvent) -> Result<(), String> {
    let sequences: Vec<u64> = received.iter().filter_map(|message| message.data["sequence"].as_u64()).collect();
    ensure(sequences.is_sorted_by(|a, b| a < b), || format!("promise 1: received in the order {sequences:?}"))?;
    let mut expected = serde_json::to_value(last).map_err(|error| error.to_string())?;
    expected["id"] = last.key.id().into();
    if let Some(url) = last.guide_url() {
        expected["guide_url"] = url.into();
    }
    let shown = received.last().map_or(&Value::Null, |message| &message.data);
    ensure(*shown == expected, || format!("promise 2: the last message is {shown}"))?;
    let opened = received.iter().any(|message| message.r#type == "issue.opened");
    ensure(opened || last.is_closed(), || "promise 2: an open issue without `issue.opened`".to_owned())
}
