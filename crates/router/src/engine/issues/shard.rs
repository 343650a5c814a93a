//! The keys of the router's own issues. Those of two shards must differ, or one would close the alert of the other.

use std::collections::HashMap;

use tidegate_detect::Ledger;
use tidegate_event::{IssueKey, Name, Origin, Resource};

use crate::OWN_KINDS;

pub(super) struct Shard {
    /// The node in the keys; `None` if the state is not shared.
    pub(super) node: Option<Name>,
    /// The keys of the own issues that were open at the start, by their [`plain`] key.
    restored: HashMap<IssueKey, IssueKey>,
}

impl Shard {
    pub(super) fn new(name: Option<&str>, ledger: &Ledger) -> Self {
        let keys = ledger.open().map(|issue| &issue.key);
        let own = keys.filter(|key| key.origin() == Origin::Own && OWN_KINDS.contains(&&**key.kind()));
        Self {
            node: name.map(|name| format!("shard:{name}").into()),
            restored: own.map(|key| (plain(key), key.clone())).collect(),
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        self.node.is_some()
    }

    /// Adds the shard to a [`plain`] key. An issue that was open at an import or export keeps its key until it closes.
    pub(super) fn key(&self, key: IssueKey, ledger: &Ledger) -> IssueKey {
        if let Some(open) = self.restored.get(&key).filter(|restored| ledger.find(restored).is_some()) {
            return open.clone();
        }
        match &self.node {
            // A cluster belongs to one shard.
            Some(node) if key.resource().cluster.is_none() => {
                IssueKey::new(key.kind().clone(), key.resource().clone().with_node(node.clone()))
            }
            _ => key,
        }
    }
}

/// Returns the key of an own issue without its shard.
pub(crate) fn plain(key: &IssueKey) -> IssueKey {
    IssueKey::new(key.kind().clone(), Resource { node: None, ..key.resource().clone() })
}
