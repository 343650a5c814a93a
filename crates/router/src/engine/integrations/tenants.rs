//! The work for isolated tenants: their issues and their responses.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_delivery::{Events, Integration, TenantPipeline, listed_streams};
use tidegate_detect::Ledger;
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, Name};

use super::Integrations;
use super::open_issues::OpenIssues;
use super::parties::{Party, TenantId};

impl Party {
    pub(super) fn configured(&self) -> impl Iterator<Item = &Integration> {
        self.states().map(|state| &state.integration)
    }

    /// Returns an event as its integrations receive it.
    pub(super) fn view<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        self.tenant.as_ref().map_or(Cow::Borrowed(issue), |tenant| tenant.view(issue))
    }

    fn has_responses(&self) -> bool {
        self.tenant.as_ref().is_some_and(TenantPipeline::has_responses)
    }
}

impl Integrations {
    /// Passes the new events and the marked issues to the tenants that they concern.
    pub(super) fn inform_tenants(&mut self) {
        let is_first_run = !std::mem::replace(&mut self.has_decided, true);
        for issue in self.pipeline.events() {
            // An issue can close at the start, before the tenants with its alert are known.
            let tenants = if is_first_run && issue.is_closed() {
                self.all.tenants().map(|(id, _)| id.clone()).collect()
            } else {
                self.all.concerned(&issue.key)
            };
            self.all.pass_event(issue, tenants);
            self.open_issues.iter_mut().for_each(|open| open.update(issue));
        }
        self.pipeline.marked().for_each(|issue| self.all.pass_mark(issue));
    }

    /// Includes the open issues that concern an integration in the next run of its party.
    pub(super) fn mark_for(&mut self, name: &Name, ledger: &Ledger) {
        let id = self.all.tenant_of(name).cloned();
        let Some(Party { integrations, tenant, .. }) = self.all.wake_party_of(name) else { return };
        let Some(state) = integrations.get(name) else { return };
        let Some((tenant, id)) = tenant.as_mut().zip(id) else {
            return self.pipeline.mark_for(&state.pipeline, &state.alerts, ledger);
        };
        let in_scope =
            self.open_issues.get_or_insert_with(|| OpenIssues::new(ledger)).of(state.integration.subscription());
        let known = state.pipeline.issues(&state.alerts).chain(tenant.escalating_issues());
        let keys: BTreeSet<&IssueKey> = in_scope.chain(known).collect();
        let open: Vec<_> = keys.into_iter().filter_map(|key| ledger.find(key)).collect();
        for issue in self.pipeline.mark_for_tenant(tenant, &state.pipeline, &state.alerts, open.into_iter()) {
            self.all.follow(issue, &id);
        }
    }

    /// Returns the tenant of an integration, if the events that it receives can differ from those of the ledger.
    fn viewer(&self, integration: &Integration) -> Option<&TenantPipeline> {
        self.all.pipeline_of(integration).filter(|tenant| tenant.has_responses())
    }

    /// Returns an event as an integration receives it.
    pub(super) fn view(&self, event: Arc<Event>, integration: &Integration) -> Arc<Event> {
        integration.view_event(&match (self.viewer(integration), &*event) {
            (Some(tenant), Event::Issue(issue)) => Arc::new(tenant.view(issue).into_owned().into()),
            _ => event,
        })
    }

    /// Returns the saved events as an integration receives them.
    pub(super) fn view_all<'a>(&self, events: &'a Events, integration: &Integration) -> Cow<'a, Events> {
        let is_same = |event| Arc::ptr_eq(event, &integration.view_event(event));
        if self.viewer(integration).is_none() && events.values().all(is_same) {
            return Cow::Borrowed(events);
        }
        Cow::Owned(
            events.iter().map(|(name, event)| (name.clone(), self.view(Arc::clone(event), integration))).collect(),
        )
    }

    /// Returns the isolated integrations of a tenant, or for `None` the operator's.
    pub(in crate::engine) fn party(&self, tenant: Option<&str>) -> Vec<&Integration> {
        let party = tenant.map_or(Some(self.all.operator()), |tenant| self.all.tenant(&TenantPipeline::id(tenant)));
        party.into_iter().flat_map(Party::configured).collect()
    }

    /// Gives or ends the acknowledgement of a tenant. Returns the issues that this has changed.
    pub(in crate::engine) fn respond(
        &mut self,
        tenant: &str,
        issues: &[IssueEvent],
        given: Option<&Acknowledgement>,
        now: DateTime<Utc>,
    ) -> Vec<IssueEvent> {
        let tenant = TenantPipeline::id(tenant);
        issues.iter().filter(|issue| self.respond_as(&tenant, issue, given.cloned(), now)).cloned().collect()
    }

    /// Returns whether the ledger's acknowledgement of an issue comes from a destination that only this tenant uses.
    pub(in crate::engine) fn has_acknowledged_for_all(&self, tenant: &str, issue: &IssueEvent) -> bool {
        let Some(origin) = issue.acknowledgement().and_then(|given| given.origin.as_ref()) else { return false };
        let mut users = self.all.values().filter(|state| state.alerts.destination() == origin).peekable();
        users.peek().is_some()
            && users.all(|state| state.integration.subscription().isolated_tenant().is_some_and(|one| **one == *tenant))
    }

    /// Ends the acknowledgements of all tenants, because the operator has taken them back.
    pub(in crate::engine) fn end_tenants_acknowledgements(&mut self, issues: &[IssueEvent], now: DateTime<Utc>) {
        for issue in issues {
            for tenant in self.all.concerned(&issue.key) {
                self.respond_as(&tenant, issue, None, now);
            }
        }
    }

    fn respond_as(
        &mut self,
        tenant: &TenantId,
        issue: &IssueEvent,
        given: Option<Acknowledgement>,
        now: DateTime<Utc>,
    ) -> bool {
        let Some(pipeline) = self.all.wake(tenant).and_then(|party| party.tenant.as_mut()) else { return false };
        let is_change = pipeline.respond(issue, given, now);
        self.all.follow(&issue.key, tenant);
        is_change
    }

    /// Applies each tenant's acknowledgement of a stopped service to the `stalled` streams that its alert lists.
    pub(in crate::engine) fn cover_tenants_streams(&mut self, stalled: &[&IssueEvent], now: DateTime<Utc>) {
        let tenants: BTreeSet<TenantId> = stalled.iter().flat_map(|stream| self.all.concerned(&stream.key)).collect();
        for tenant in &tenants {
            let Some(party) = self.all.tenant(tenant).filter(|party| party.has_responses()) else { continue };
            let views = stalled.iter().filter(|stream| stream.acknowledgement().is_none()).map(|it| party.view(it));
            let handled: Vec<_> = views.filter(|view| view.acknowledgement().is_some()).map(Cow::into_owned).collect();
            let listed = listed_streams(&handled, stalled.iter().copied(), &party.configured().collect::<Vec<_>>());
            for (first, stream) in listed {
                self.respond_as(tenant, stream, first.acknowledgement().cloned(), now);
            }
        }
    }

    /// Ends the tenants' acknowledgements whose time is up, and deletes the state that nobody needs.
    ///
    /// `is_takeover`: a tenant without an integration may still get one.
    pub(in crate::engine) fn expire_tenants(&mut self, ledger: &Ledger, is_takeover: bool, now: DateTime<Utc>) {
        let removed = &self.removed;
        self.all.wake_if(|Party { integrations, tenant, .. }| {
            let Some(tenant) = tenant else { return false };
            let is_needed = |issue: &_, episode: EpisodeId| {
                integrations.values().any(|state| state.alerts.has_issue(issue, episode)) || removed.needs(episode)
            };
            let has_left = integrations.is_empty() && !is_takeover;
            (has_left && tenant.forget(|_| true)) | tenant.expire(ledger, is_needed, now)
        });
    }
}
