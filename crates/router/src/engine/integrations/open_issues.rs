//! Finds the open issues in the scope of a tenant, without reading those of all others.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_delivery::Subscription;
use tidegate_detect::Ledger;
use tidegate_event::internal::{TENANT_LABEL, stated};
use tidegate_event::{IssueEvent, IssueKey, Name};

/// The open issues by cluster. An issue without a cluster is under the tenant of its integration.
///
/// A tenant and a cluster can have the same name, so the caller must still check the scope.
#[derive(Default)]
pub(super) struct OpenIssues(BTreeMap<Name, BTreeSet<IssueKey>>);

impl OpenIssues {
    pub(super) fn new(ledger: &Ledger) -> Self {
        let mut all = Self::default();
        ledger.open().for_each(|issue| all.update(issue));
        all
    }

    pub(super) fn update(&mut self, issue: &IssueEvent) {
        let key = &issue.key;
        let Some(name) = key.resource().cluster.as_ref().or(stated(key).source_labels.value(TENANT_LABEL)) else {
            return;
        };
        if !issue.is_closed() {
            self.0.entry(name.clone()).or_default().insert(key.clone());
        } else if self.0.get_mut(name).is_some_and(|keys| keys.remove(key) && keys.is_empty()) {
            self.0.remove(name);
        }
    }

    pub(super) fn of<'a>(&'a self, scope: &'a Subscription) -> impl Iterator<Item = &'a IssueKey> {
        scope.clusters().chain(scope.tenant()).filter_map(|name| self.0.get(name)).flatten()
    }
}
