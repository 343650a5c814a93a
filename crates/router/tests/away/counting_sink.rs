use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use async_trait::async_trait;
use chrono::TimeDelta;
use tidegate_base::Clock;
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};

use crate::detector::LEVEL;
use tidegate_harness::simulation::clock::SimulatedClock;

/// A sink that counts the received events, and can be unavailable.
#[derive(Clone)]
pub(crate) struct CountingSink {
    profile: Profile,
    clock: SimulatedClock,
    unavailable: Arc<AtomicBool>,
    received: Arc<Mutex<Received>>,
}

/// The events that a [`CountingSink`] has received.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The number of log lines.
    pub(crate) lines: usize,
    /// The number of log lines that did not follow the previous one.
    pub(crate) lines_out_of_order: usize,
    /// For each episode, in the order in which they opened, the number of the last event, and whether it was the close.
    pub(crate) issues: BTreeMap<EpisodeId, (u32, bool)>,
    /// The number of issue events that arrived after a later one.
    pub(crate) issues_out_of_order: usize,
    pub(crate) longest_delay: TimeDelta,
}

impl Received {
    /// Returns the number of open episodes.
    pub(crate) fn open(&self) -> usize {
        self.issues.values().filter(|(_, closed)| !closed).count()
    }

    /// Removes closed episodes, so that the measured memory is that of the router.
    pub(crate) fn forget_closed(&mut self) {
        self.issues.retain(|_, (_, closed)| !*closed);
    }

    fn add(&mut self, issue: &IssueEvent) {
        let last = self.issues.entry(issue.episode).or_default();
        if issue.sequence <= last.0 {
            self.issues_out_of_order += 1;
        }
        *last = (issue.sequence, issue.is_closed());
    }
}

impl CountingSink {
    /// Creates a sink for up to `batch` events per delivery.
    pub(crate) fn new(name: &'static str, clock: SimulatedClock, kinds: &[EventKind], batch: usize) -> Self {
        let profile = Profile::new(name).with_kinds(kinds.iter().copied().collect()).with_batch(batch);
        Self { profile, clock, unavailable: Arc::default(), received: Arc::default() }
    }

    pub(crate) fn set_unavailable(&self, unavailable: bool) {
        self.unavailable.store(unavailable, Ordering::Relaxed);
    }

    pub(crate) fn received(&self) -> MutexGuard<'_, Received> {
        self.received.lock().expect("no test panics here")
    }
}

#[async_trait]
impl Sink for CountingSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if self.unavailable.load(Ordering::Relaxed) {
            return Err(SinkError::new(SinkErrorKind::Unreachable, "unavailable"));
        }
        let mut received = self.received();
        for delivery in batch {
            let at = match &*delivery.event {
                Event::Issue(issue) if **issue.key.kind() == *LEVEL => {
                    received.add(issue);
                    issue.at
                }
                Event::Log(line) => {
                    let next = line.message.rsplit(' ').next().and_then(|number| number.parse().ok());
                    received.lines_out_of_order += usize::from(next != Some(received.lines));
                    received.lines += 1;
                    line.at
                }
                _ => continue,
            };
            received.longest_delay = received.longest_delay.max(self.clock.now() - at);
        }
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}
