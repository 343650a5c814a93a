//! Keeps the alerts of two routers apart in one pager. Both can have an integration `chat`, or a group of the alerts `DiskFull`.

use tidegate_event::{Origin, Resource};
use tidegate_sink::Keeps;

use super::Outbox;
use crate::lane::{Subject, hash};

impl Outbox {
    /// Sets the name of the router for new episodes. The open ones keep their IDs.
    pub(in crate::lane) fn set_agent(&mut self, name: Option<&str>) {
        let name = name.filter(|_| self.profile.keeps() == Keeps::Alerts);
        self.agent = name.map(short_hash);
        for (_, entry) in &mut self.entries {
            entry.agent = of(&entry.subject, self.agent);
        }
    }
}

/// Returns `agent` if another router can have a different issue with the same key.
pub(super) fn of(subject: &Subject, agent: Option<u32>) -> Option<u32> {
    let Subject::Issue(key) = subject else { return None };
    let Resource { cluster, node, .. } = key.resource();
    let is_local = |node: &str| ["localhost", "127.", "[::1]", "shard:"].iter().any(|start| node.starts_with(start));
    agent.filter(|_| key.origin() != Origin::Alert && cluster.is_none() && node.as_deref().is_none_or(is_local))
}

pub(super) fn short_hash(text: &str) -> u32 {
    u32::try_from(hash(text) >> 96).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It is part of the IDs of open alerts.
    #[test]
    fn the_saved_hash_never_changes() {
        assert_eq!(short_hash("agent1"), 0xcd50_78be);
    }
}
