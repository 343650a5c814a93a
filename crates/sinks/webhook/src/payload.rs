//! The bodies of requests.

mod issue;
mod log;

use std::ops::Range;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use ring::digest;
use serde::{Deserialize, Serialize};
use tidegate_event::{Event, IssueEvent, Notification, time};
use tidegate_sink::{Delivery, DeliveryId, Receipt};
use uuid::Builder;

use self::issue::Issue;
use self::log::write_log;

/// The end of a batch's body, after its items.
const TAIL: &[u8] = b"]}}";
/// The size that the bodies of most issues and notifications do not exceed.
const EVENT_BYTES: usize = 1024;

/// The content of one request: an event, or a batch of logs or metrics.
#[derive(Debug)]
pub(crate) struct Payload {
    kind: Kind,
    items: Vec<Item>,
    body: Bytes,
    /// The receipt of its items, once they are accepted.
    receipt: Option<Receipt>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Event,
    Logs,
    Metrics,
}

impl Kind {
    /// Returns the beginning of a batch's body, before its items. `at` is the time of the last item.
    fn head(self, at: DateTime<Utc>) -> String {
        let (name, list) = match self {
            Self::Event => return String::new(),
            Self::Logs => ("log", "logs"),
            Self::Metrics => ("metric", "metrics"),
        };
        format!(r#"{{"type":"{name}.batch","timestamp":"{}","data":{{"{list}":["#, time::format(time::truncate(at)))
    }
}

#[derive(Debug, Clone)]
struct Item {
    /// The index in the lane's batch.
    index: usize,
    id: DeliveryId,
    at: DateTime<Utc>,
    /// The item's part of the body.
    json: Range<usize>,
}

impl Payload {
    /// Creates the payload of the event at `index` of the batch, with a body in another format.
    pub(crate) fn of_event(index: usize, delivery: &Delivery, body: &impl Serialize, receipt: Option<Receipt>) -> Self {
        let mut builder = PayloadBuilder::new(Kind::Event);
        // Cannot fail: all values are valid JSON, and the target is memory.
        builder.add(index, delivery.id, delivery.event.at(), |bytes| drop(serde_json::to_writer(bytes, body)));
        Self { receipt, ..builder.build() }
    }

    pub(crate) fn receipt(&self) -> Option<Receipt> {
        self.receipt.clone()
    }

    /// Returns the indices of the items in the lane's batch.
    pub(crate) fn indices(&self) -> impl Iterator<Item = usize> {
        self.items.iter().map(|item| item.index)
    }

    pub(crate) fn is_batch(&self) -> bool {
        self.kind != Kind::Event
    }

    /// Returns the number of items.
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    /// Returns the `webhook-id`, which depends on the items alone and is the same for every attempt.
    pub(crate) fn id(&self) -> String {
        if let (Kind::Event, [item, ..]) = (self.kind, self.items.as_slice()) {
            return item.id.to_string();
        }
        let mut ids = digest::Context::new(&digest::SHA256);
        for item in &self.items {
            ids.update(item.id.as_uuid().as_bytes());
        }
        let half = ids.finish().as_ref().first_chunk().copied().unwrap_or_default();
        Builder::from_custom_bytes(half).into_uuid().to_string()
    }

    pub(crate) fn body(&self) -> &Bytes {
        &self.body
    }

    /// Splits a batch into two halves.
    pub(crate) fn split(&self) -> (Self, Self) {
        let (first, second) = self.items.split_at(self.items.len() / 2);
        let part = |items| PayloadBuilder::from_items(self.kind, &self.body, items).build();
        (part(first), part(second))
    }
}

fn last_time(items: &[Item]) -> DateTime<Utc> {
    items.last().map_or(DateTime::UNIX_EPOCH, |item| item.at)
}

struct PayloadBuilder {
    kind: Kind,
    items: Vec<Item>,
    body: Vec<u8>,
}

impl PayloadBuilder {
    fn new(kind: Kind) -> Self {
        Self { kind, items: Vec::new(), body: kind.head(DateTime::UNIX_EPOCH).into() }
    }

    fn reserve(&mut self, items: usize, bytes: usize) {
        self.items.reserve(items);
        self.body.reserve(bytes);
    }

    /// Copies `items` out of `body`.
    fn from_items(kind: Kind, body: &[u8], items: &[Item]) -> Self {
        let mut builder = Self::new(kind);
        builder.reserve(items.len(), 0);
        for item in items {
            let json = body.get(item.json.clone()).unwrap_or_default();
            builder.add(item.index, item.id, item.at, |body| body.extend_from_slice(json));
        }
        builder
    }

    fn add(&mut self, index: usize, id: DeliveryId, at: DateTime<Utc>, write: impl FnOnce(&mut Vec<u8>)) {
        if !self.items.is_empty() {
            self.body.push(b',');
        }
        let start = self.body.len();
        write(&mut self.body);
        self.items.push(Item { index, id, at, json: start..self.body.len() });
    }

    /// Moves the last item to a new builder if the body exceeds `max_bytes`. A single item stays.
    fn split_overflow(&mut self, max_bytes: usize) -> Option<Self> {
        let item = self.items.pop_if(|item| item.json.end + TAIL.len() > max_bytes)?;
        let Some(previous) = self.items.last() else {
            self.items.push(item);
            return None;
        };
        let next = Self::from_items(self.kind, &self.body, &[item]);
        self.body.truncate(previous.json.end);
        Some(next)
    }

    fn build(mut self) -> Payload {
        if self.kind != Kind::Event {
            // Now that the last item is known, writes its time over the placeholder. All times have the same length.
            let head = self.kind.head(last_time(&self.items));
            self.body.splice(..head.len(), head.into_bytes());
            self.body.extend_from_slice(TAIL);
        }
        let receipt = if self.kind == Kind::Event { receipt() } else { None };
        Payload { kind: self.kind, items: self.items, body: self.body.into(), receipt }
    }
}

/// Divides `batch` into payloads, in order: logs and metrics in batches of up to `max_bytes`, every other event on its own.
pub(crate) fn payloads(batch: &[Delivery], max_bytes: usize) -> Vec<Payload> {
    let mut builders: Vec<PayloadBuilder> = Vec::new();
    for (index, delivery) in batch.iter().enumerate() {
        let kind = match &*delivery.event {
            Event::Issue(_) | Event::Notification(_) => Kind::Event,
            Event::Log(_) => Kind::Logs,
            Event::Metric(_) => Kind::Metrics,
        };
        // Reserves memory for the rest of the batch, assuming items like this one, and for one item that does not fit.
        let reserve = |builder: &mut PayloadBuilder| {
            let (rest, size) = (batch.len() - index, delivery.event.size_bytes());
            builder.reserve(rest, max_bytes.min(rest * size) + size);
        };
        let open = builders.iter().rposition(|builder| builder.kind == kind && kind != Kind::Event);
        let position = open.unwrap_or(builders.len());
        if open.is_none() {
            let mut builder = PayloadBuilder::new(kind);
            if kind == Kind::Event {
                builder.reserve(1, EVENT_BYTES);
            } else {
                reserve(&mut builder);
            }
            builders.push(builder);
        }
        let Some(builder) = builders.get_mut(position) else { continue };
        builder.add(index, delivery.id, delivery.event.at(), |body| write(delivery, body));
        if kind != Kind::Event
            && let Some(mut next) = builder.split_overflow(max_bytes)
        {
            reserve(&mut next);
            builders.push(next);
        }
    }
    builders.into_iter().map(PayloadBuilder::build).collect()
}

/// Writes the whole body of an issue or notification, or the item of a log or metric.
fn write(delivery: &Delivery, body: &mut Vec<u8>) {
    // Cannot fail: all values are valid JSON, and the target is memory.
    let _ = match &*delivery.event {
        Event::Issue(issue) => serde_json::to_writer(body, &issue_body(issue, delivery)),
        Event::Notification(notification) => serde_json::to_writer(body, &notification_body(notification, delivery)),
        Event::Log(record) => {
            write_log(delivery.id, record, body);
            Ok(())
        }
        Event::Metric(sample) => serde_json::to_writer(body, &MetricItem { id: delivery.id, sample }),
    };
}

/// The receipt. It shows that an earlier event of the same issue or notification was accepted, so that the next one is an
/// update.
#[derive(Serialize, Deserialize)]
struct Delivered {
    told: bool,
}

/// Returns the receipt of an accepted issue or notification.
fn receipt() -> Option<Receipt> {
    Receipt::new(&Delivered { told: true }).ok()
}

fn is_update(delivery: &Delivery) -> bool {
    delivery.prior.as_ref().and_then(|prior| prior.read::<Delivered>().ok()).is_some_and(|prior| prior.told)
}

#[derive(Serialize)]
struct Body<D> {
    r#type: &'static str,
    #[serde(with = "time")]
    timestamp: DateTime<Utc>,
    data: D,
}

#[derive(Serialize)]
struct MetricItem<'a, T> {
    id: DeliveryId,
    #[serde(flatten)]
    sample: &'a T,
}

/// The first accepted event of an episode is `issue.opened`, even if it is a later one.
fn issue_body<'a>(issue: &'a IssueEvent, delivery: &Delivery) -> Body<Issue<'a>> {
    let r#type = match (issue.is_closed(), is_update(delivery) || issue.notice().is_some()) {
        (true, _) => "issue.closed",
        (false, false) => "issue.opened",
        (false, true) => "issue.updated",
    };
    Body { r#type, timestamp: issue.at, data: Issue::new(issue) }
}

fn notification_body<'a>(notification: &'a Notification, delivery: &Delivery) -> Body<&'a Notification> {
    let r#type = if is_update(delivery) { "notification.updated" } else { "notification.created" };
    Body { r#type, timestamp: notification.at, data: notification }
}

#[cfg(test)]
mod tests;
