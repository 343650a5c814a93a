//! An internal integration that counts the delivered events of a simulation.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use tidegate::event::{EpisodeId, Event, EventKind};
use tidegate::router::{Integration, Subscription};
use tidegate::sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};

const NAME: &str = "tidegate.counter";

/// Returns whether this is the name of the counter.
pub(crate) fn is_counter(name: &str) -> bool {
    name == NAME
}

/// Counts events. Clones share their counts.
#[derive(Debug, Clone)]
pub(crate) struct Counter {
    profile: Profile,
    counts: Arc<Mutex<Counts>>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Counts {
    /// Whether each episode is closed.
    pub(crate) episodes: BTreeMap<EpisodeId, bool>,
    pub(crate) notifications: usize,
}

impl Counter {
    pub(crate) fn new() -> Self {
        let kinds = [EventKind::Issue, EventKind::Notification];
        Self { profile: Profile::new(NAME).with_kinds(kinds.into()), counts: Arc::default() }
    }

    pub(crate) fn integration(&self) -> Integration {
        Integration::new(NAME, self.clone(), Subscription::new([EventKind::Issue, EventKind::Notification]))
    }

    pub(crate) fn counts(&self) -> Counts {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[async_trait]
impl Sink for Counter {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        for delivery in batch {
            match &*delivery.event {
                Event::Issue(issue) => {
                    counts.episodes.insert(issue.episode, issue.is_closed());
                }
                Event::Notification(_) => counts.notifications += 1,
                Event::Log(_) | Event::Metric(_) => {}
            }
        }
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}
