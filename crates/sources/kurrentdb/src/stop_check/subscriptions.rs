//! Finds the persistent subscriptions that can skip messages when their leader stops.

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

/// The exposed groups at one time.
#[derive(Default)]
pub(super) struct Exposed {
    groups: Vec<(Key, GroupDetails)>,
    /// The sentence about the groups that cannot be read.
    pub(super) failure: Option<String>,
}

impl Exposed {
    /// Reads all groups of a leader. A replay shows only in the details, so each group needs a request.
    pub(super) async fn read(client: &NodeClient, leader: &Node) -> Self {
        let list = client.get_json(leader, &SUBSCRIPTIONS).await;
        let keys = list.and_then(|list| subscriptions::keys(&list).ok_or_else(|| UNKNOWN_FORMAT.to_owned()));
        match keys {
            Ok(keys) => Self::among(keys, client, leader).await,
            Err(reason) => Self {
                groups: Vec::new(),
                failure: Some(unknown("the persistent subscriptions", &format!(": {reason}"))),
            },
        }
    }

    /// Keeps the groups that are still exposed.
    pub(super) async fn confirm(self, client: &NodeClient, leader: &Node) -> Self {
        let later = Self::among(self.groups.into_iter().map(|(key, _)| key).collect(), client, leader).await;
        Self { failure: self.failure.or(later.failure), groups: later.groups }
    }

    async fn among(keys: Vec<Key>, client: &NodeClient, leader: &Node) -> Self {
        let count = keys.len();
        let read =
            |key: Key| async move { details::request(&key, client, leader, 0).await.map(|details| (key, details)) };
        let responses = stream::iter(keys).map(read).buffered(DETAILS_PER_BATCH).take_until(sleep(READ_TIME));
        let mut groups: Vec<_> = responses.filter_map(std::future::ready).collect().await;
        let unread = count - groups.len();
        groups.retain(|(_, details)| details.exposure().is_some());
        let failure =
            (unread > 0).then(|| unknown(&format!("the details of {unread} of {count} persistent subscriptions"), ""));
        Self { groups, failure }
    }

    /// Returns a sentence for each group.
    pub(super) fn sentences(&self) -> Vec<String> {
        let describe = |((stream, group), details): &(Key, GroupDetails)| {
            let name = text::line(&format!("{} on {stream}", group.as_deref().unwrap_or_default()), 200);
            let messages = match details.unfinished() {
                1 => "1 waiting message".to_owned(),
                count if details.is_live => format!("{count} waiting messages"),
                count => format!("at least {count} waiting messages"),
            };
            Some(format!("Subscription {name} has {messages}. {}", details.exposure()?.explanation()))
        };
        let rest = self.groups.len().checked_sub(NAMED).filter(|rest| *rest > 0);
        let rest = rest.map(|rest| format!("Further subscriptions that can skip messages: {rest}."));
        self.groups.iter().take(NAMED).filter_map(describe).chain(rest).collect()
    }
}

fn unknown(subject: &str, reason: &str) -> String {
    format!("Cannot read {subject}{reason}. It is unknown whether a change of the leader skips messages.")
}
