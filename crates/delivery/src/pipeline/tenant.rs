//! The pipeline of an isolated tenant: its own escalations and acknowledgements. It shares the holds with all others.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, IssueKey, Name, Resource};
use tidegate_store::{Change, StateStore, StoreError};

use super::chains::{CHAINS, Chains};
use super::party::{Party, Shared};
use super::responses::{Response, Responses};
use super::{Effects, Pipeline, Recipient, RecipientState, as_issue};
use crate::AlertLane;
use crate::lane::hash;
use crate::saved::record::Record;

/// The start of the record names. The ID of the tenant follows.
const TENANTS: &str = "tenant/";
const RESPONSES: &str = "response/";

/// The state that the isolated integrations of one tenant share.
#[derive(Debug)]
pub struct TenantPipeline {
    /// The start of its record names.
    prefix: String,
    party: Party,
    responses: Responses,
    /// The changes of its records since the last run.
    changes: Vec<Change>,
}

impl TenantPipeline {
    /// Returns the ID of a tenant in the state. Its name can be any text.
    pub fn id(tenant: &str) -> Name {
        format!("{:032x}", hash(tenant)).into()
    }

    /// Creates the pipeline of the tenant with this [ID](Self::id).
    pub fn new(id: &str) -> Self {
        let prefix = format!("{TENANTS}{id}/");
        let party = Party { chains: Chains::of_tenant(prefix.clone()), ..Party::default() };
        Self { prefix, party, responses: Responses::default(), changes: Vec::new() }
    }

    /// Reads the saved pipelines, by ID. Unreadable records are deleted, which can only cause more alerts.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<BTreeMap<Name, Self>, StoreError> {
        let mut all = BTreeMap::new();
        for (key, bytes) in state.load(Response::SPACE, TENANTS).await? {
            let Some((id, name)) = key.strip_prefix(TENANTS).and_then(|rest| rest.split_once('/')) else { continue };
            let tenant = all.entry(id.into()).or_insert_with(|| Self::new(id));
            if name.starts_with(CHAINS) {
                tenant.changes.extend(tenant.party.chains.restore(key, &bytes));
            } else if let Ok(response) = Response::read(&key, &bytes) {
                tenant.responses.0.insert(response.episode, response);
            } else {
                tenant.changes.push(Change::delete(Response::SPACE, key));
            }
        }
        Ok(all)
    }

    /// Returns whether it has nothing to keep or to save.
    pub fn is_empty(&self) -> bool {
        !self.has_responses() && self.party.chains.is_empty() && self.changes.is_empty()
    }

    /// Returns whether the [view](Self::view) of any event differs from the event.
    pub fn has_responses(&self) -> bool {
        !self.responses.0.is_empty()
    }

    /// Returns the issues that it has responded to.
    pub fn issues(&self) -> impl Iterator<Item = &IssueKey> {
        self.responses.0.values().map(|response| &response.issue)
    }

    /// Returns the issues whose escalation it has saved. Some may have closed.
    pub fn escalating_issues(&self) -> impl Iterator<Item = &IssueKey> {
        self.party.chains.issues()
    }

    /// Returns an event of the ledger as the tenant receives it.
    pub fn view<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        self.responses.view(issue)
    }

    /// Adds an event of the ledger for the next run.
    pub fn observe(&mut self, issue: &IssueEvent) {
        if let Some(before) = self.responses.0.get(&issue.episode) {
            self.set_response(before.clone().after(issue));
        }
        self.party.events.push(Arc::new(self.view(issue).into_owned().into()));
    }

    /// Includes an open issue in the next run.
    pub fn mark(&mut self, issue: &IssueKey) {
        self.party.marked.insert(issue.clone());
    }

    /// Gives the tenant's acknowledgement of an open issue, or with `None` ends it. An earlier acknowledgement stays.
    /// Returns whether anything has changed.
    pub fn respond(
        &mut self,
        issue: &IssueEvent,
        acknowledgement: Option<Acknowledgement>,
        now: DateTime<Utc>,
    ) -> bool {
        let has_own = self.responses.0.get(&issue.episode).is_some_and(|last| last.acknowledgement.is_some());
        let is_change = match acknowledgement {
            Some(_) => self.view(issue).acknowledgement().is_none(),
            None => has_own,
        };
        if is_change {
            self.set_response(self.responses.next(issue, acknowledgement, now));
            self.observe(issue);
        }
        is_change
    }

    /// Ends the acknowledgements whose time is up, and forgets the responses to the closed episodes that are not needed.
    /// Returns whether anything has changed.
    pub fn expire(
        &mut self,
        ledger: &Ledger,
        is_needed: impl Fn(&IssueKey, EpisodeId) -> bool,
        now: DateTime<Utc>,
    ) -> bool {
        let (mut expired, mut ended) = (Vec::new(), Vec::new());
        for Response { issue, episode, acknowledgement, .. } in self.responses.0.values() {
            let until = acknowledgement.as_ref().and_then(|given| given.until);
            match ledger.find_episode(issue, *episode) {
                Some(open) if until.is_some_and(|until| until <= now) && !open.waits_to_close() => expired.push(open),
                None if !is_needed(issue, *episode) => ended.push(*episode),
                Some(_) | None => {}
            }
        }
        for issue in expired {
            self.respond(issue, None, now);
        }
        for episode in ended {
            self.responses.0.remove(&episode);
            self.changes.push(Change::delete(Response::SPACE, self.name(episode)));
        }
        !self.changes.is_empty()
    }

    /// Forgets the escalations of the resources for which `is_gone` holds. Returns whether anything has changed.
    pub fn forget(&mut self, is_gone: impl Fn(&Resource) -> bool) -> bool {
        self.changes.extend(self.party.chains.forget(is_gone));
        !self.changes.is_empty()
    }

    fn set_response(&mut self, response: Response) {
        if self.responses.0.get(&response.episode) != Some(&response) {
            self.changes.push(response.put(self.name(response.episode)));
            self.responses.0.insert(response.episode, response);
        }
    }

    fn name(&self, episode: EpisodeId) -> String {
        format!("{}{RESPONSES}{episode}", self.prefix)
    }
}

#[doc(hidden)]
impl Pipeline {
    /// See [`Holds::set_tenant`](super::Holds::set_tenant).
    pub fn set_tenant(&mut self, integration: &Name, tenant: Option<&Name>) {
        self.holds.set_tenant(integration, tenant);
    }

    /// Like [`run`](Self::run), for the integrations of a tenant.
    pub fn run_tenant<'a>(
        &mut self,
        tenant: &'a mut TenantPipeline,
        recipients: &mut [Recipient<'a>],
        ledger: &Ledger,
        durable: u64,
        now: DateTime<Utc>,
    ) -> Effects {
        let TenantPipeline { party, responses, changes, .. } = tenant;
        let responses = &*responses;
        // An acknowledgement also stops the escalation of the duplicates.
        let events = party.events.iter().filter_map(|event| as_issue(event));
        for issue in events.filter(|issue| responses.0.contains_key(&issue.episode)) {
            party.marked.extend(self.holds.incidents.open.near(&issue.key).cloned());
        }
        for recipient in recipients.iter_mut() {
            recipient.responses = responses;
        }
        let shared = Shared { holds: &self.holds, ledger, responses, durable, now };
        let mut effects = party.run(recipients, shared, &mut self.random);
        effects.changes.splice(..0, changes.drain(..));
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
            tenant.party.chains.observe(&tenant.responses.view(issue));
            tenant.mark(&issue.key);
            marked.push(&issue.key);
        }
        marked
    }
}
