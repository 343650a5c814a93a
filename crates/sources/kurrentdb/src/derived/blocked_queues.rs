//! Finds the queues of a node that are busy with one message. The server records a wait only when a message leaves.
//!
//! Only servers up to 25.1 report the busy time. One blocked worker among several is not detected, because the messages
//! of the other workers still leave the queue.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::QUEUE_BLOCKED;
use tidegate_event::{Name, Sample};

use crate::list::{Origin, QUEUES};

const BUSY: &str = "kurrentdb.queue_busy_seconds";
/// The least busy share of the time since the last response. A blocked queue is busy all the time, but a response can be
/// seconds old.
const LEAST_BUSY: f64 = 0.4;

/// The queues that no message had left in the last response.
#[derive(Debug, Default)]
pub(crate) struct BlockedQueues {
    queues: BTreeMap<Name, Queue>,
    at: DateTime<Utc>,
}

/// The times of a queue in seconds.
#[derive(Debug, Clone, Copy)]
struct Queue {
    busy: f64,
    blocked: f64,
}

impl BlockedQueues {
    /// Returns for how long each blocked queue has been blocked. `pace`: the speed of the node's time.
    pub(crate) fn measure(&mut self, samples: &[Sample], origin: Origin<'_>, pace: f64) -> Vec<Sample> {
        let elapsed = (origin.at - self.at).as_seconds_f64() * pace;
        let waits = samples.iter().filter(|sample| &*sample.name == QUEUES.metrics && sample.value() == 0.0);
        let silent: Vec<&Name> = waits.filter_map(|sample| sample.labels.value("name")).collect();
        let mut queues = BTreeMap::new();
        for sample in samples.iter().filter(|sample| &*sample.name == BUSY) {
            let Some(name) = sample.labels.value("queue").filter(|name| silent.contains(name)) else { continue };
            let busy = sample.value();
            let last = self.queues.get(name).filter(|last| elapsed > 0.0 && busy - last.busy >= elapsed * LEAST_BUSY);
            let blocked = last.map_or(0.0, |last| last.blocked + busy - last.busy);
            queues.insert(name.clone(), Queue { busy, blocked });
        }
        *self = Self { queues, at: origin.at };
        let blocked = self.queues.iter().filter(|(_, queue)| queue.blocked > 0.0);
        blocked.filter_map(|(name, queue)| origin.gauge(QUEUE_BLOCKED, &[("name", name)], queue.blocked)).collect()
    }
}
