//! Holds the integrations by *party*: the operator's, and those of each isolated tenant.
//!
//! A turn of the engine visits only the parties that are awake, so an idle tenant costs it nothing. The operator is always awake.
//! A tenant wakes when one of its integrations is borrowed mutably, an issue concerns it, or its time has come.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

use chrono::{DateTime, Utc};
use tidegate_delivery::{Integration, TenantPipeline, sooner};
use tidegate_event::internal::{Owner, TENANT_LABEL, stated};
use tidegate_event::{IssueEvent, IssueKey, Name};

use super::state::{IntegrationState, Wake};

/// The [ID](TenantPipeline::id) of a tenant.
pub(super) type TenantId = Name;

/// Integrations that escalate together, and share the responses of their people.
#[derive(Default)]
pub(super) struct Party {
    /// Boxed, because the smallest map has room for eleven.
    pub(super) integrations: BTreeMap<Name, Box<IntegrationState>>,
    /// `None` for the operator.
    pub(super) tenant: Option<TenantPipeline>,
    /// Whether something has happened since the pipeline last ran for it.
    pub(super) is_changed: bool,
    /// When the pipeline must run for it again.
    pub(super) wake: Wake,
    /// The number of the last save with its deliveries.
    pub(super) saved_with: u64,
}

#[derive(Default)]
pub(super) struct Parties {
    operator: Party,
    awake: BTreeMap<TenantId, Box<Party>>,
    resting: BTreeMap<TenantId, Box<Party>>,
    /// When the resting ones must wake.
    timers: BTreeSet<(DateTime<Utc>, TenantId)>,
    /// The tenant of each isolated integration.
    isolated: BTreeMap<Name, TenantId>,
    /// The isolated integrations that select a cluster.
    by_cluster: BTreeMap<Name, BTreeSet<Name>>,
    /// The tenants that may have an alert for an open issue, even if it has left their scope.
    followers: BTreeMap<IssueKey, BTreeSet<TenantId>>,
}

impl Party {
    pub(super) fn configured(&self) -> impl Iterator<Item = &Integration> {
        self.states().map(|state| &state.integration)
    }

    fn of_tenant(pipeline: TenantPipeline) -> Box<Self> {
        Box::new(Self { tenant: Some(pipeline), is_changed: true, ..Self::default() })
    }

    pub(super) fn states(&self) -> impl Iterator<Item = &IntegrationState> + Clone {
        self.integrations.values().map(Box::as_ref)
    }

    pub(super) fn states_mut(&mut self) -> impl Iterator<Item = &mut IntegrationState> {
        self.integrations.values_mut().map(Box::as_mut)
    }

    /// Returns whether only an event or a time can give it work. `durable`: the number of the last save that has ended.
    fn can_rest(&self, durable: u64) -> bool {
        !self.is_changed && self.saved_with <= durable && self.states().all(|state| state.can_rest(durable))
    }
}

/// The integrations by name.
impl Parties {
    /// Creates the parties of the tenants that have a saved state, without any integration yet.
    pub(super) fn new(saved: BTreeMap<TenantId, TenantPipeline>) -> Self {
        let awake = saved.into_iter().map(|(id, pipeline)| (id, Party::of_tenant(pipeline))).collect();
        Self { awake, ..Self::default() }
    }

    pub(super) fn contains(&self, name: &Name) -> bool {
        self.get(name).is_some()
    }

    pub(super) fn get(&self, name: &Name) -> Option<&IntegrationState> {
        self.party_of(name)?.integrations.get(name).map(Box::as_ref)
    }

    /// Wakes its tenant.
    pub(super) fn get_mut(&mut self, name: &Name) -> Option<&mut IntegrationState> {
        self.wake_party_of(name)?.integrations.get_mut(name).map(Box::as_mut)
    }

    /// Adds an integration with a new name.
    pub(super) fn insert(&mut self, state: IntegrationState) {
        let (name, subscription) = (state.integration.name().clone(), state.integration.subscription());
        if let Owner::Tenant(tenant) = state.integration.owner().clone() {
            for cluster in subscription.clusters() {
                self.by_cluster.entry(cluster.clone()).or_default().insert(name.clone());
            }
            if self.wake(&tenant).is_none() {
                self.awake.insert(tenant.clone(), Party::of_tenant(TenantPipeline::new(&tenant)));
            }
            self.isolated.insert(name.clone(), tenant);
        }
        if let Some(party) = self.wake_party_of(&name) {
            party.integrations.insert(name, Box::new(state));
        }
    }

    pub(super) fn remove(&mut self, name: &Name) -> Option<IntegrationState> {
        let state = self.wake_party_of(name)?.integrations.remove(name)?;
        self.isolated.remove(name);
        for cluster in state.integration.subscription().clusters() {
            if self.by_cluster.get_mut(cluster).is_some_and(|names| names.remove(name) && names.is_empty()) {
                self.by_cluster.remove(cluster);
            }
        }
        Some(*state)
    }

    /// Returns all integrations, by party.
    pub(super) fn values(&self) -> impl Iterator<Item = &IntegrationState> {
        self.parties().flat_map(Party::states)
    }

    /// Wakes all tenants.
    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut IntegrationState> {
        self.wake_if(|_| true);
        self.awake_states()
    }

    /// Returns the integrations that may select an event of a cluster.
    pub(super) fn of_cluster(&self, cluster: Option<&Name>) -> impl Iterator<Item = &IntegrationState> {
        self.operator.states().chain(self.isolated_of(cluster))
    }

    pub(super) fn isolated_of(&self, cluster: Option<&Name>) -> impl Iterator<Item = &IntegrationState> {
        cluster.and_then(|cluster| self.by_cluster.get(cluster)).into_iter().flatten().filter_map(|name| self.get(name))
    }

    /// Like [`of_cluster`](Self::of_cluster), for a change that gives them no work. It wakes nobody.
    pub(super) fn visit_cluster(&mut self, cluster: Option<&Name>, mut visit: impl FnMut(&mut IntegrationState)) {
        self.operator.states_mut().for_each(&mut visit);
        for name in cluster.and_then(|cluster| self.by_cluster.get(cluster)).into_iter().flatten() {
            let Some(tenant) = self.isolated.get(name) else { continue };
            let party = self.awake.get_mut(tenant).or_else(|| self.resting.get_mut(tenant));
            party.and_then(|party| party.integrations.get_mut(name)).into_iter().for_each(|state| visit(state));
        }
    }

    pub(super) fn has_isolated(&self) -> bool {
        !self.isolated.is_empty()
    }
}

/// The parties.
impl Parties {
    pub(super) fn operator(&self) -> &Party {
        &self.operator
    }

    pub(super) fn parties(&self) -> impl Iterator<Item = &Party> {
        once(&self.operator).chain(self.tenants().map(|(_, party)| party))
    }

    pub(super) fn tenants(&self) -> impl Iterator<Item = (&TenantId, &Party)> {
        self.awake.iter().chain(&self.resting).map(|(id, party)| (id, &**party))
    }

    pub(super) fn tenant(&self, id: &TenantId) -> Option<&Party> {
        self.awake.get(id).or_else(|| self.resting.get(id)).map(Box::as_ref)
    }

    /// Returns the tenant of an isolated integration.
    pub(super) fn tenant_of(&self, integration: &Name) -> Option<&TenantId> {
        self.isolated.get(integration)
    }

    /// Returns the operator for an unknown name.
    pub(super) fn party_of(&self, integration: &Name) -> Option<&Party> {
        self.tenant_of(integration).map_or(Some(&self.operator), |tenant| self.tenant(tenant))
    }

    pub(super) fn wake_party_of(&mut self, integration: &Name) -> Option<&mut Party> {
        match self.tenant_of(integration).cloned() {
            Some(tenant) => self.wake(&tenant),
            None => Some(&mut self.operator),
        }
    }

    pub(super) fn wake(&mut self, tenant: &TenantId) -> Option<&mut Party> {
        if let Some((id, party)) = self.resting.remove_entry(tenant) {
            party.wake.iter().for_each(|at| _ = self.timers.remove(&(*at, id.clone())));
            self.awake.insert(id, party);
        }
        let party = self.awake.get_mut(tenant)?;
        party.is_changed = true;
        Some(party)
    }

    /// Visits all parties, and wakes those for which `has_work` returns true.
    pub(super) fn wake_if(&mut self, mut has_work: impl FnMut(&mut Party) -> bool) {
        has_work(&mut self.operator);
        let tenants = self.awake.iter_mut().chain(&mut self.resting);
        let busy: Vec<TenantId> = tenants.filter_map(|(id, party)| has_work(party).then(|| id.clone())).collect();
        for tenant in &busy {
            self.wake(tenant);
        }
    }

    /// Wakes the tenants whose time has come.
    pub(super) fn wake_due(&mut self, now: DateTime<Utc>) {
        while self.timers.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, tenant)) = self.timers.pop_first()
        {
            self.wake(&tenant);
        }
    }

    pub(super) fn awake(&self) -> impl Iterator<Item = &Party> {
        once(&self.operator).chain(self.awake.values().map(Box::as_ref))
    }

    pub(super) fn awake_mut(&mut self) -> impl Iterator<Item = &mut Party> {
        once(&mut self.operator).chain(self.awake.values_mut().map(Box::as_mut))
    }

    pub(super) fn awake_states(&mut self) -> impl Iterator<Item = &mut IntegrationState> {
        self.awake_mut().flat_map(Party::states_mut)
    }

    /// Lets the tenants without work rest, and forgets those without any state. Returns when the first one must wake.
    pub(super) fn rest(&mut self, durable: u64) -> Wake {
        for (id, mut party) in self.awake.extract_if(.., |_, party| party.can_rest(durable)) {
            if party.integrations.is_empty() && party.tenant.as_ref().is_none_or(TenantPipeline::is_empty) {
                continue;
            }
            party.wake = party.states().map(|state| state.wake).fold(party.wake, sooner);
            self.timers.extend(party.wake.map(|at| (at, id.clone())));
            self.resting.insert(id, party);
        }
        self.timers.first().map(|(at, _)| *at)
    }
}

/// The tenants that an issue concerns.
impl Parties {
    /// Returns the tenants that may select an issue, or have an alert for it.
    pub(super) fn concerned(&self, issue: &IssueKey) -> BTreeSet<TenantId> {
        if !self.has_isolated() && self.followers.is_empty() {
            return BTreeSet::new();
        }
        let names = issue.resource().cluster.as_ref().and_then(|cluster| self.by_cluster.get(cluster));
        let of_cluster = names.into_iter().flatten().filter_map(|name| self.tenant_of(name));
        let of_integration = stated(issue).source_labels.value(TENANT_LABEL).map(|tenant| TenantPipeline::id(tenant));
        of_cluster.chain(self.followers.get(issue).into_iter().flatten()).cloned().chain(of_integration).collect()
    }

    /// Passes an event to some tenants, and lets them follow its issue until it closes.
    pub(super) fn pass_event(&mut self, issue: &IssueEvent, tenants: BTreeSet<TenantId>) {
        for tenant in &tenants {
            if let Some(pipeline) = self.wake_pipeline(tenant) {
                pipeline.observe(issue);
            }
        }
        if issue.is_closed() || tenants.is_empty() {
            self.followers.remove(&issue.key);
        } else {
            self.followers.insert(issue.key.clone(), tenants);
        }
    }

    /// Lets the tenants of an open issue process it again.
    pub(super) fn pass_mark(&mut self, issue: &IssueKey) {
        for tenant in &self.followers.get(issue).cloned().unwrap_or_default() {
            if let Some(pipeline) = self.wake_pipeline(tenant) {
                pipeline.mark(issue);
            }
        }
    }

    pub(super) fn wake_pipeline(&mut self, tenant: &TenantId) -> Option<&mut TenantPipeline> {
        self.wake(tenant)?.tenant.as_mut()
    }

    pub(super) fn follow(&mut self, issue: &IssueKey, tenant: &TenantId) {
        self.followers.entry(issue.clone()).or_default().insert(tenant.clone());
    }
}
