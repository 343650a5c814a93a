//! Remembers the streams whose last request has failed, so that they do not hold up the others.

use std::collections::HashMap;

use crate::pack::Stream;

/// The number of streams at which the list starts again. Those of removed nodes would stay for ever.
const CAPACITY: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct FailingStreams {
    /// The numbers of each stream's first and last failed request.
    failed: HashMap<String, (u64, u64)>,
    last_accepted: u64,
    requests: u64,
}

impl FailingStreams {
    /// Puts the failing streams last, because a failure can end the delivery. They take turns.
    pub(crate) fn sort(&self, streams: &mut [Stream]) {
        streams.sort_by_cached_key(|stream| self.failed.get(&stream.name).map(|(_, last)| *last));
    }

    pub(crate) fn accept(&mut self, stream: &str) {
        self.requests += 1;
        self.last_accepted = self.requests;
        self.failed.remove(stream);
    }

    /// Records a failure. Returns whether the service has accepted other streams since this one began to fail.
    pub(crate) fn fail(&mut self, stream: &str) -> bool {
        self.requests += 1;
        if self.failed.len() >= CAPACITY {
            self.failed.clear();
        }
        let (first, last) = self.failed.entry(stream.to_owned()).or_insert((self.requests, 0));
        *last = self.requests;
        *first < self.last_accepted
    }
}
