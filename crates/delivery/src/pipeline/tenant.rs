//! The pipeline of an isolated tenant: its own escalations. It shares the holds with all others.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::internal::Owner;
use tidegate_event::{IssueEvent, IssueKey, Name, Resource};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::chains::{CHAINS, Chains};
use super::party::{Party, Shared};
use super::{Effects, Pipeline, Recipient, RecipientState};
use crate::AlertLane;
use crate::lane::hash;

/// The start of the record names. The ID of the tenant follows.
pub(crate) const TENANTS: &str = "tenant/";

/// The state that the isolated integrations of one tenant share.
#[derive(Debug)]
pub struct TenantPipeline {
    party: Party,
    /// The changes of its records since the last run.
    changes: Vec<Change>,
}

impl TenantPipeline {
    /// Returns the ID of a tenant in the state. Its name can be any text.
    pub fn id(tenant: &str) -> Name {
        format!("{:032x}", hash(tenant)).into()
    }

    /// Returns the owner that an isolated tenant is, or for `None` the operator.
    pub fn owner(tenant: Option<&str>) -> Owner {
        tenant.map_or(Owner::Operator, |tenant| Owner::Tenant(Self::id(tenant)))
    }

    /// Creates the pipeline of the tenant with this [ID](Self::id).
    pub fn new(id: &Name) -> Self {
        let chains = Chains::of_tenant(format!("{TENANTS}{id}/"));
        Self { party: Party { owner: Owner::Tenant(id.clone()), chains, ..Party::default() }, changes: Vec::new() }
    }

    /// Reads the saved pipelines, by ID. Unreadable records are deleted, which can only cause more alerts.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<BTreeMap<Name, Self>, StoreError> {
        let mut all = BTreeMap::new();
        for (key, bytes) in state.load(Space::Catalog, TENANTS).await? {
            let Some((id, name)) = key.strip_prefix(TENANTS).and_then(|rest| rest.split_once('/')) else { continue };
            if name.starts_with(CHAINS) {
                let tenant = all.entry(id.into()).or_insert_with_key(Self::new);
                tenant.changes.extend(tenant.party.chains.restore(key, &bytes));
            }
        }
        Ok(all)
    }

    /// Returns whether it has nothing to keep or to save.
    pub fn is_empty(&self) -> bool {
        self.party.chains.is_empty() && self.changes.is_empty()
    }

    /// Returns the issues whose escalation it has saved. Some may have closed.
    pub fn escalating_issues(&self) -> impl Iterator<Item = &IssueKey> {
        self.party.chains.issues()
    }

    /// Adds an event of the ledger for the next run.
    pub fn observe(&mut self, issue: &IssueEvent) {
        self.party.events.push(Arc::new(issue.clone().into()));
    }

    /// Includes an open issue in the next run.
    pub fn mark(&mut self, issue: &IssueKey) {
        self.party.marked.insert(issue.clone());
    }

    /// Forgets the escalations of the resources for which `is_gone` holds. Returns whether anything has changed.
    pub fn forget(&mut self, is_gone: impl Fn(&Resource) -> bool) -> bool {
        self.changes.extend(self.party.chains.forget(is_gone));
        !self.changes.is_empty()
    }
}

#[doc(hidden)]
impl Pipeline {
    /// See [`Holds::set_tenant`](super::Holds::set_tenant).
    pub fn set_tenant(&mut self, integration: &Name, tenant: Option<&Name>) {
        self.holds.set_tenant(integration, tenant);
    }

    /// Adds an event in which only the response of a tenant has changed.
    pub fn observe_response(&mut self, tenant: &mut TenantPipeline, issue: &IssueEvent) {
        // An acknowledgement also stops the escalation of the duplicates.
        tenant.party.marked.extend(self.holds.incidents.update(issue));
        tenant.observe(issue);
    }

    /// Like [`run`](Self::run), for the integrations of a tenant.
    pub fn run_tenant(
        &mut self,
        tenant: &mut TenantPipeline,
        recipients: &mut [Recipient<'_>],
        ledger: &Ledger,
        durable: u64,
        now: DateTime<Utc>,
    ) -> Effects {
        let mut effects =
            tenant.party.run(recipients, Shared { holds: &self.holds, ledger, durable, now }, &mut self.random);
        effects.changes.splice(..0, tenant.changes.drain(..));
        effects
    }

    /// Like [`mark_for`](Self::mark_for), for an integration of a tenant. Returns the marked issues.
    pub fn mark_for_tenant<'l>(
        &self,
        tenant: &mut TenantPipeline,
        state: &RecipientState,
        lane: &AlertLane,
        open: impl Iterator<Item = &'l IssueEvent>,
    ) -> Vec<&'l IssueKey> {
        let mut marked = Vec::new();
        for issue in open {
            if !state.concerns(issue, lane) && !tenant.party.has_arrival(issue, lane) {
                continue;
            }
            // The integration was not isolated before, and its escalation must not start again.
            if self.operator.has_arrival(issue, lane) {
                tenant.changes.extend(tenant.party.chains.adopt(&issue.key, &self.operator.chains));
            }
            tenant.party.chains.observe(&issue.seen_by(&tenant.party.owner));
            tenant.mark(&issue.key);
            marked.push(&issue.key);
        }
        marked
    }
}
