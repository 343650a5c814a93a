//! The parts of an ID that a delivery adds to the identity of a key.

use crate::IssueKey;

/// The parts of an ID besides the identity.
#[derive(Debug, Clone, Default)]
pub(crate) struct Alias {
    /// The key that a [plain](crate::IssueEvent::is_plain) one stands for.
    pub(crate) full: Option<IssueKey>,
    /// The hash of the router's name, for the ID in a pager.
    pub(crate) agent: Option<u32>,
}

/// Returns a key with the hash for its [ID in a pager](IssueKey::pager_id).
pub fn with_agent(mut key: IssueKey, agent: Option<u32>) -> IssueKey {
    if key.alias().agent != agent {
        key.alias_mut().agent = agent;
    }
    key
}
