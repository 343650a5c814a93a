//! Explains why subscriptions have parked messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidegate_detect::internal::PARKED_REASON;
use tidegate_event::Sample;
use tidegate_event::internal::Audience;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{NAMES, parked_feed};
use crate::list::{Key, Origin};
use crate::node::Node;
use crate::node_client::NodeClient;

/// The shortest time between two requests for the messages of a subscription.
const INTERVAL: Duration = Duration::from_mins(5);
const REQUESTS_PER_SCRAPE: usize = 8;

pub(crate) struct ParkedReasons {
    /// The subscriptions that have parked a message at any time. Boxed, because a map reserves room for eleven.
    groups: BTreeMap<Key, Box<Group>>,
    /// `None` unless the messages may be read. The requests run as tasks, so that they delay no metrics.
    requests: Option<JoinSet<(Key, Option<String>)>>,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct Counts {
    parked: f64,
    rejected: f64,
    exhausted: f64,
}

#[derive(Default)]
struct Group {
    /// The server's counters when nothing was parked. They include replayed messages.
    base: Counts,
    requested: Option<(Instant, Counts)>,
    from_messages: Option<String>,
    is_explained: bool,
}

impl ParkedReasons {
    pub(crate) fn new(reads_messages: bool) -> Self {
        Self { groups: BTreeMap::new(), requests: reads_messages.then(JoinSet::new) }
    }

    /// Returns the samples with the reasons. A sample without a reason clears the previous reason.
    pub(crate) fn explain(
        &mut self,
        samples: &[Sample],
        client: &Arc<NodeClient>,
        node: &Node,
        origin: Origin<'_>,
    ) -> Vec<Sample> {
        while let Some(Ok((key, text))) = self.requests.as_mut().and_then(JoinSet::try_join_next) {
            self.groups.entry(key).and_modify(|group| group.from_messages = text);
        }
        let mut all = counts(samples);
        all.retain(|key, counts| *counts != Counts::default() || self.groups.contains_key(key));
        self.groups.retain(|key, _| all.contains_key(key));
        let mut reasons = Vec::new();
        for (key, counts) in all {
            let group = self.groups.entry(key.clone()).or_default();
            let was_explained = group.is_explained;
            if counts.parked == 0.0 {
                **group = Group { base: counts, ..Group::default() };
            } else if let Some(requests) = self.requests.as_mut().filter(|all| all.len() < REQUESTS_PER_SCRAPE)
                && group.is_due(counts)
            {
                group.requested = Some((Instant::now(), counts));
                let (key, client, node) = (key.clone(), Arc::clone(client), node.clone());
                requests.spawn(async move { (key.clone(), parked_feed::request(&key, &client, &node).await) });
            }
            let reason = group.from_messages.clone().or_else(|| group.by_counters(counts));
            group.is_explained = reason.is_some();
            if was_explained || group.is_explained {
                let mut labels = NAMES.labels_of(&key);
                labels.extend(reason.as_deref().map(|reason| ("reason", reason)));
                reasons.extend(origin.gauge(PARKED_REASON, &labels, 1.0));
            }
        }
        for sample in &mut reasons {
            sample.audience = Audience::Detectors;
        }
        reasons
    }
}

impl Group {
    fn is_due(&self, counts: Counts) -> bool {
        self.requested
            .is_none_or(|(at, last)| at.elapsed() >= INTERVAL && (last != counts || self.from_messages.is_none()))
    }

    fn by_counters(&self, counts: Counts) -> Option<String> {
        // The counters start again when the leader reloads the subscription.
        let since_base = |now: f64, base: f64| if now < base { now } else { now - base };
        let rejected = since_base(counts.rejected, self.base.rejected);
        let exhausted = since_base(counts.exhausted, self.base.exhausted);
        // The counters include replayed messages, so the parked ones may be of either kind.
        if rejected > 0.0 && exhausted > 0.0 && rejected + exhausted > counts.parked {
            return None;
        }
        origin_of_messages(rejected > 0.0, exhausted > 0.0, rejected + exhausted >= counts.parked)
    }
}

/// Returns the sentence about how messages were parked. `is_complete`: whether that is known for all of them.
pub(super) fn origin_of_messages(has_rejected: bool, has_exhausted: bool, is_complete: bool) -> Option<String> {
    let (subject, object) = if is_complete { ("They", "them") } else { ("The latest ones", "the latest ones") };
    match (has_rejected, has_exhausted) {
        (true, true) => Some("The consumer has rejected some messages, and others ran out of retries.".to_owned()),
        (true, false) => Some(format!("The consumer rejected {object}.")),
        (false, true) => Some(format!("{subject} ran out of retries.")),
        (false, false) => None,
    }
}

/// Returns the counts of the subscriptions whose number of parked messages is known.
fn counts(samples: &[Sample]) -> BTreeMap<Key, Counts> {
    let named = |name: &'static str| {
        samples
            .iter()
            .filter(move |sample| &*sample.name == name)
            .filter_map(|sample| Some((NAMES.key(sample)?, sample)))
    };
    let parked = named("kurrentdb.persistent_sub_parked_messages");
    let mut all: BTreeMap<_, _> =
        parked.map(|(key, sample)| (key, Counts { parked: sample.value(), ..Counts::default() })).collect();
    for (key, sample) in named("kurrentdb.persistent_sub_park_message_requests") {
        match (all.get_mut(&key), sample.labels.value("reason").map(|reason| &**reason)) {
            (Some(counts), Some("client-nak")) => counts.rejected = sample.value(),
            (Some(counts), Some("max-retries")) => counts.exhausted = sample.value(),
            _ => {}
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_explain_only_the_messages_since_the_last_replay() {
        let group = Group { base: Counts { rejected: 4.0, ..Counts::default() }, ..Group::default() };
        let reason = |parked, rejected, exhausted| group.by_counters(Counts { parked, rejected, exhausted });
        assert_eq!(reason(3.0, 4.0, 3.0).unwrap(), "They ran out of retries.");
        assert_eq!(reason(3.0, 7.0, 0.0).unwrap(), "The consumer rejected them.");
        assert_eq!(reason(9.0, 1.0, 0.0).unwrap(), "The consumer rejected the latest ones.");
        assert_eq!(reason(9.0, 0.0, 0.0), None);
        assert_eq!(reason(3.0, 9.0, 3.0), None, "some of them were replayed");
    }
}
