//! Divides a batch into requests that can run in parallel.
//!
//! Prometheus refuses a sample that is older than the last one of its series, and it derives the series `target_info` from each
//! resource. So all events of a resource stay in one sequence of requests.

use std::collections::{BTreeMap, VecDeque};
use std::iter;
use std::ops::Range;

use foldhash::fast::RandomState;
use indexmap::IndexMap;
use tidegate_sink::Delivery;

use crate::payload::{Signal, service_instance};
use crate::window::SMALLEST_EVENT;

/// The most events in a request.
pub(crate) const REQUEST_EVENTS: usize = 2_000;
/// The least size that an event counts with, so that one limit covers both the number and the size of the events.
const EVENT_BYTES: usize = 512;
/// The most bytes of these events in memory. A request then stays below the usual limit of 4 MB.
const REQUEST_BYTES: usize = REQUEST_EVENTS * EVENT_BYTES;

/// The positions in the batch of the events of one request.
pub(crate) struct Request {
    pub(crate) signal: Signal,
    pub(crate) items: Vec<usize>,
    /// Its share of the window.
    pub(crate) bytes: usize,
}

/// Requests that must be sent one after the other.
pub(crate) type Sequence = VecDeque<Request>;

/// Returns the sequences of a batch. Resources share a request if they fit into it. `configured` are the resource attributes.
pub(crate) fn sequences(batch: &[Delivery], configured: &BTreeMap<String, String>) -> Vec<Sequence> {
    let sizes: Vec<usize> = batch.iter().map(|delivery| delivery.event.size_bytes().max(SMALLEST_EVENT)).collect();
    let resources = resources(batch, configured).into_iter().map(|ranges| ranges.into_iter().flatten());
    pack(resources, &sizes).iter().map(|items| requests(batch, items, &sizes)).collect()
}

/// Joins consecutive groups of events while they fit into one request. A larger group stays whole.
fn pack(groups: impl Iterator<Item = impl Iterator<Item = usize> + Clone>, sizes: &[usize]) -> Vec<Vec<usize>> {
    let mut parts: Vec<Vec<usize>> = Vec::new();
    let mut room = 0;
    for items in groups {
        let size: usize = items.clone().map(|item| sizes[item].max(EVENT_BYTES)).sum();
        if let Some(part) = parts.last_mut().filter(|_| size <= room) {
            part.extend(items);
        } else {
            parts.push(items.collect());
            room = REQUEST_BYTES;
        }
        room = room.saturating_sub(size);
    }
    parts
}

/// Returns the positions of the events of each resource.
fn resources(batch: &[Delivery], configured: &BTreeMap<String, String>) -> Vec<Vec<Range<usize>>> {
    let mut resources: IndexMap<_, Vec<Range<usize>>, RandomState> = IndexMap::default();
    let mut start = 0;
    for run in batch.chunk_by(|one, next| one.event.resource() == next.event.resource()) {
        resources.entry(service_instance(&run[0], configured)).or_default().push(start..start + run.len());
        start += run.len();
    }
    resources.into_values().collect()
}

fn requests(batch: &[Delivery], items: &[usize], sizes: &[usize]) -> Sequence {
    let mut requests = Sequence::new();
    for signal in Signal::ALL {
        let items = items.iter().copied().filter(|item| Signal::of(&batch[*item].event) == signal);
        let request = |items: Vec<usize>| Request { signal, bytes: items.iter().map(|item| sizes[*item]).sum(), items };
        requests.extend(pack(items.map(iter::once), sizes).into_iter().map(request));
    }
    requests
}
