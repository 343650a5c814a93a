//! Finds the persistent subscriptions that can skip messages when their leader stops.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tidegate_detect::internal::GroupDetails;
use tidegate_event::text;
use tokio::time::sleep;

use crate::list::Key;
use crate::node::Node;
use crate::node_client::{NodeClient, UNKNOWN_FORMAT};
use crate::subscriptions::{self, DETAILS_PER_BATCH, SUBSCRIPTIONS, details};

/// The time for reading the details of all groups once.
const READ_TIME: Duration = Duration::from_secs(20);
/// The most groups that a result names.
const NAMED: usize = 10;

/// The exposed groups of a leader.
#[derive(Default)]
pub(super) struct Exposed {
    groups: BTreeMap<Key, GroupDetails>,
    /// The groups that were read, and are not exposed.
    drained: BTreeSet<Key>,
    /// The names of the groups that were exposed in any reading.
    pub(super) seen: Vec<String>,
    /// The sentence about the groups that cannot be read.
    pub(super) failure: Option<String>,
}

impl Exposed {
    /// Reads all groups of a leader. A replay shows only in the details, so each group needs a request.
    pub(super) async fn read(client: &NodeClient, leader: &Node) -> Self {
        let list = client.get_json(leader, &SUBSCRIPTIONS).await;
        let keys = match list.and_then(|list| subscriptions::keys(&list).ok_or_else(|| UNKNOWN_FORMAT.to_owned())) {
            Ok(keys) => keys,
            Err(reason) => {
                let failure = Some(unknown("the persistent subscriptions", &format!(": {reason}")));
                return Self { failure, ..Self::default() };
            }
        };
        let read =
            |key: Key| async move { details::request(&key, client, leader, 0).await.map(|details| (key, details)) };
        let responses = stream::iter(keys.clone()).map(read).buffered(DETAILS_PER_BATCH).take_until(sleep(READ_TIME));
        let mut groups: BTreeMap<_, _> = responses.filter_map(std::future::ready).collect().await;
        let (count, unread) = (keys.len(), keys.len() - groups.len());
        let failure =
            (unread > 0).then(|| unknown(&format!("the details of {unread} of {count} persistent subscriptions"), ""));
        let drained = groups.extract_if(.., |_, details| details.exposure().is_none()).map(|(key, _)| key).collect();
        Self { seen: groups.keys().map(name).collect(), groups, drained, failure }
    }

    /// Keeps the groups that a `later` reading does not show to be safe.
    pub(super) fn confirm(mut self, mut later: Self) -> Self {
        let is_deleted = |key: &Key| later.failure.is_none() && !later.groups.contains_key(key);
        self.groups.retain(|key, _| !later.drained.contains(key) && !is_deleted(key));
        for (key, details) in &mut self.groups {
            *details = later.groups.remove(key).unwrap_or(*details);
        }
        self.seen.append(&mut later.seen);
        Self { failure: self.failure.or(later.failure), ..self }
    }

    /// Returns a sentence for each group.
    pub(super) fn sentences(&self) -> Vec<String> {
        let describe = |(key, details): (&Key, &GroupDetails)| {
            let messages = match details.unfinished() {
                1 => "1 waiting message".to_owned(),
                count if details.is_live => format!("{count} waiting messages"),
                count => format!("at least {count} waiting messages"),
            };
            Some(format!("Subscription {} has {messages}. {}", name(key), details.explain_exposure()?))
        };
        let rest = self.groups.len().checked_sub(NAMED).filter(|rest| *rest > 0);
        let rest = rest.map(|rest| format!("Further subscriptions that can skip messages: {rest}."));
        self.groups.iter().take(NAMED).filter_map(describe).chain(rest).collect()
    }
}

fn name((stream, group): &Key) -> String {
    text::line(&format!("{} on {stream}", group.as_deref().unwrap_or_default()), 200)
}

fn unknown(subject: &str, reason: &str) -> String {
    format!("Cannot read {subject}{reason}. It is unknown whether a change of the leader skips messages.")
}
