//! The work for isolated tenants: the events and the issues that they must process.

use std::collections::BTreeSet;

use tidegate_detect::Ledger;
use tidegate_event::{IssueEvent, IssueKey, Name};

use super::Integrations;
use super::open_issues::OpenIssues;
use super::parties::{Party, TenantId};

impl Integrations {
    /// Keeps an event in which only the response of a tenant has changed, for the next run of that tenant.
    pub(in crate::engine) fn observe_response(&mut self, tenant: TenantId, issue: IssueEvent) {
        self.responses.push((tenant, issue));
    }

    /// Passes the new events and the marked issues to the tenants that they concern.
    pub(super) fn inform_tenants(&mut self, ledger: &Ledger, is_first_run: bool) {
        self.pass_events(is_first_run);
        self.pass_responses(ledger);
        self.pipeline.marked().for_each(|issue| self.all.pass_mark(issue));
    }

    fn pass_events(&mut self, is_first_run: bool) {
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
    }

    /// A later event of the ledger has the response too. The tenant has that event by now, and must not get an older one after it.
    fn pass_responses(&mut self, ledger: &Ledger) {
        for (id, issue) in std::mem::take(&mut self.responses).iter().filter(|(_, issue)| ledger.is_last(issue)) {
            if let Some(tenant) = self.all.wake_pipeline(id) {
                self.pipeline.observe_response(tenant, issue);
                self.all.follow(&issue.key, id);
            }
        }
    }

    /// Reads only the issues of its clusters, and those that it has already, because there can be thousands of tenants.
    pub(super) fn mark_for_tenant(&mut self, id: &TenantId, name: &Name, ledger: &Ledger) {
        let Some(Party { integrations, tenant: Some(tenant), .. }) = self.all.wake(id) else { return };
        let Some(state) = integrations.get(name) else { return };
        let in_scope =
            self.open_issues.get_or_insert_with(|| OpenIssues::new(ledger)).of(state.integration.subscription());
        let known = state.pipeline.issues(&state.alerts).chain(tenant.escalating_issues());
        let keys: BTreeSet<&IssueKey> = in_scope.chain(known).collect();
        let open: Vec<_> = keys.into_iter().filter_map(|key| ledger.find(key)).collect();
        for issue in self.pipeline.mark_for_tenant(tenant, &state.pipeline, &state.alerts, open.into_iter()) {
            self.all.follow(issue, id);
        }
    }

    /// Deletes the escalations of the tenants that have no integration any more.
    pub(in crate::engine) fn forget_former_tenants(&mut self) {
        self.all.wake_if(|Party { integrations, tenant, .. }| {
            integrations.is_empty() && tenant.as_mut().is_some_and(|tenant| tenant.forget(|_| true))
        });
    }
}
