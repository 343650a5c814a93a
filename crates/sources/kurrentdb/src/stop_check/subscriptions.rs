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
/// The time between the two readings, in which a healthy consumer finishes a batch.
const CONFIRM_AFTER: Duration = Duration::from_secs(6);
/// The most groups that a result names.
const NAMED: usize = 10;

/// The exposed groups of a leader.
#[derive(Default)]
pub(super) struct Exposed {
    groups: BTreeMap<Key, GroupDetails>,
    /// The sentence about the groups that cannot be read.
    pub(super) failure: Option<String>,
}

impl Exposed {
    /// Returns the groups that are exposed in two readings. A replay shows only in the details, so each group needs a request.
    pub(super) async fn find(client: &NodeClient, leader: Option<&Node>) -> Self {
        let failed = |reason: &str| Self {
            failure: Some(unknown("the persistent subscriptions", &format!(": {reason}"))),
            ..Self::default()
        };
        let Some(leader) = leader else { return failed("no configured or verified address leads to the leader") };
        let keys = match list(client, leader).await {
            Ok(keys) => keys,
            Err(reason) => return failed(&reason),
        };
        let mut exposed = Self::default();
        exposed.read(keys, client, leader).await;
        if !exposed.groups.is_empty() {
            sleep(CONFIRM_AFTER.div_f64(client.pace)).await;
            if let Ok(existing) = list(client, leader).await {
                exposed.groups.retain(|key, _| existing.contains(key));
            }
            exposed.read(exposed.groups.keys().cloned().collect(), client, leader).await;
        }
        exposed
    }

    /// Reads these groups. One that cannot be read stays exposed if it was.
    async fn read(&mut self, keys: BTreeSet<Key>, client: &NodeClient, leader: &Node) {
        let count = keys.len();
        let read = |key: Key| async move { details::request(&key, client, leader).await.map(|details| (key, details)) };
        let responses = stream::iter(keys).map(read).buffered(DETAILS_PER_BATCH).take_until(sleep(READ_TIME));
        let groups: Vec<_> = responses.filter_map(std::future::ready).collect().await;
        if groups.len() < count {
            let subject = format!("the details of {} of {count} persistent subscriptions", count - groups.len());
            self.failure.get_or_insert(unknown(&subject, ""));
        }
        self.groups.extend(groups);
        self.groups.retain(|_, details| details.exposure().is_some());
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.groups.keys().map(name).collect()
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

async fn list(client: &NodeClient, leader: &Node) -> Result<BTreeSet<Key>, String> {
    subscriptions::keys(&client.get_json(leader, &SUBSCRIPTIONS).await?).ok_or_else(|| UNKNOWN_FORMAT.to_owned())
}

fn name((stream, group): &Key) -> String {
    text::line(&format!("{} on {stream}", group.as_deref().unwrap_or_default()), 200)
}

fn unknown(subject: &str, reason: &str) -> String {
    format!("Cannot read {subject}{reason}. It is unknown whether a change of the leader skips messages.")
}
