//! Detects a standby that polls the database, but cannot reach the active agent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidegate::status::{AgentRole, AgentStatus};
use tokio::time::sleep;

use super::Member;
use super::machine::RENEWALS_PER_LEASE;
use crate::failure::chain;

/// The leases without a request after which a standby is reported.
pub(super) const SILENT_LEASES: u32 = 3;

/// The renewals since each standby has last reached this agent. Unlike time, they do not advance while this agent is frozen.
#[derive(Default)]
pub(super) struct Contacts(BTreeMap<String, u32>);

impl Contacts {
    /// Records a renewal. `callers` have reached this agent since the last one.
    pub(super) fn renewed(&mut self, agents: &[AgentStatus], callers: &BTreeSet<String>) {
        let before = std::mem::take(&mut self.0);
        for AgentStatus { name, .. } in agents.iter().filter(|agent| agent.role == AgentRole::Standby) {
            let renewals = before.get(name).map_or(1, |renewals| renewals.saturating_add(1));
            self.0.insert(name.clone(), if callers.contains(name) { 0 } else { renewals });
        }
    }

    /// Returns the standbys that cannot reach this agent; `None` without a standby, or until that is certain.
    pub(super) fn cut_off(&self) -> Option<Vec<String>> {
        let silent = self.0.iter().filter(|(_, renewals)| **renewals >= SILENT_LEASES * RENEWALS_PER_LEASE);
        let names: Vec<_> = silent.map(|(name, _)| name.clone()).collect();
        let have_all_called = !self.0.is_empty() && self.0.values().all(|renewals| *renewals == 0);
        (have_all_called || !names.is_empty()).then_some(names)
    }
}

/// Requests the role of the active agent while this one is a standby. It does not return.
pub(super) async fn call_active(member: Arc<Member>) {
    let mut was_failing = false;
    loop {
        if let Some(address) = member.active_address() {
            let error = member.peers.role_of(&address, member.times.lease).await.err();
            if let Some(error) = error.as_ref().filter(|_| !was_failing) {
                tracing::warn!(error = chain(error), "this standby cannot reach the active agent");
            }
            was_failing = error.is_some();
        }
        sleep(member.times.poll()).await;
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::program::PROGRAM;

    #[test]
    fn a_standby_of_any_version_is_cut_off_after_three_silent_leases() {
        let standby = |name, version| AgentStatus::new(name, "", AgentRole::Standby, version, DateTime::UNIX_EPOCH);
        let agents = [standby("b", PROGRAM.version()), standby("old", "0.0.0")];
        let mut contacts = Contacts::default();
        for _ in 0..15 {
            assert_eq!(contacts.cut_off(), None);
            contacts.renewed(&agents, &BTreeSet::new());
        }
        assert_eq!(contacts.cut_off(), Some(vec!["b".to_owned(), "old".to_owned()]));
        contacts.renewed(&agents, &["b".to_owned(), "old".to_owned()].into());
        assert_eq!(contacts.cut_off(), Some(Vec::new()));
    }
}
