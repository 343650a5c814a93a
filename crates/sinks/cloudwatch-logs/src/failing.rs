//! Remembers the streams whose last request has failed, so that they do not hold up the others.

use std::collections::HashMap;

use tidegate_sink::SinkErrorKind;

use crate::pack::Stream;

/// The number of streams at which the list starts again. Those of removed nodes would stay for ever.
const CAPACITY: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct FailingStreams {
    failed: HashMap<String, Failures>,
    last_accepted: u64,
    requests: u64,
}

/// The failed requests of a stream, by their numbers.
#[derive(Debug)]
struct Failures {
    first: u64,
    last: u64,
    is_throttled: bool,
}

impl FailingStreams {
    /// Puts the failing streams last, because a failure can end the delivery. They take turns.
    ///
    /// A quota hits whichever streams come last, so a throttled one gives way only until another one is accepted.
    pub(crate) fn sort(&self, streams: &mut [Stream]) {
        let gives_way = |failures: &&Failures| !failures.is_throttled || failures.last > self.last_accepted;
        streams
            .sort_by_cached_key(|stream| self.failed.get(&stream.name).filter(gives_way).map(|failures| failures.last));
    }

    pub(crate) fn accept(&mut self, stream: &str) {
        self.requests += 1;
        self.last_accepted = self.requests;
        self.failed.remove(stream);
    }

    /// Records a failure. Returns whether the service has accepted other streams since this one began to fail.
    pub(crate) fn fail(&mut self, stream: &str, kind: SinkErrorKind) -> bool {
        self.requests += 1;
        if self.failed.len() >= CAPACITY {
            self.failed.clear();
        }
        let first = self.failed.get(stream).map_or(self.requests, |failures| failures.first);
        let is_throttled = kind == SinkErrorKind::Throttled;
        self.failed.insert(stream.to_owned(), Failures { first, last: self.requests, is_throttled });
        first < self.last_accepted
    }
}
