//! The acknowledgements of an episode, by their owner.
//!
//! Everyone receives the operator's. Those of an isolated tenant travel in the [memo](crate::internal::Memo) of each event, until
//! [`IssueEvent::seen_by`] applies or removes them. A tenant's response is an event only for that tenant, so its sequence numbers
//! run ahead of the ledger's.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter::once;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};

use crate::issue_json::is_default;
use crate::steady::advance_time;
use crate::{Acknowledgement, EpisodeId, IssueEvent, Name};

/// The people whose integrations escalate together, and share their acknowledgements.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// Its acknowledgement applies to everyone.
    #[default]
    Operator,
    /// An isolated tenant, by its ID in the state.
    Tenant(Name),
}

/// The subject of a person's acknowledgement.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GivenFor {
    /// Versions up to 0.1.7 did not record it.
    #[default]
    Unknown,
    /// The issue itself, alone or in a selection.
    Issue,
    /// The group with this episode.
    Group(EpisodeId),
}

/// An acknowledgement with its subject.
#[derive(Debug, Clone)]
pub struct Given {
    /// The part that destinations receive.
    pub acknowledgement: Acknowledgement,
    /// Its subject.
    pub given_for: GivenFor,
}

/// The responses of the tenants, by their IDs.
pub(crate) type Responses = BTreeMap<Name, Response>;

/// The responses of one tenant to an episode.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// The acknowledgement in effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledgement: Option<Acknowledgement>,
    /// Its subject.
    #[serde(default, skip_serializing_if = "is_default")]
    pub given_for: GivenFor,
    /// The number of events that they have caused.
    pub events: u32,
    /// The sequence number of the issue at the last one.
    pub sequence: u32,
    /// The milliseconds from the event with that number to the last response.
    pub delay_ms: i64,
}

#[doc(hidden)]
impl IssueEvent {
    /// Returns the acknowledgement that an owner has given.
    pub fn acknowledgement_of(&self, owner: &Owner) -> Option<&Acknowledgement> {
        match owner {
            Owner::Operator => self.acknowledgement(),
            Owner::Tenant(id) => self.facts.memo().responses.as_ref()?.get(id)?.acknowledgement.as_ref(),
        }
    }

    /// Returns all acknowledgements, the operator's first.
    pub fn acknowledgements(&self) -> impl Iterator<Item = (Owner, &Acknowledgement)> {
        let responses = self.facts.memo().responses.as_deref().into_iter().flatten();
        let of_tenants = responses.map(|(id, response)| (Owner::Tenant(id.clone()), response.acknowledgement.as_ref()));
        once((Owner::Operator, self.acknowledgement()))
            .chain(of_tenants)
            .filter_map(|(owner, given)| Some((owner, given?)))
    }

    /// Like [`acknowledgement_of`](Self::acknowledgement_of), with its subject.
    pub fn given_by(&self, owner: &Owner) -> Option<Given> {
        let given_for = match owner {
            Owner::Operator => self.facts.memo().given_for,
            Owner::Tenant(id) => self.facts.memo().responses.as_ref()?.get(id)?.given_for,
        };
        Some(Given { acknowledgement: self.acknowledgement_of(owner)?.clone(), given_for })
    }

    /// Changes the acknowledgement of an owner within this event.
    pub fn with_given(mut self, owner: &Owner, given: Option<Given>) -> Self {
        let (acknowledgement, given_for) = given.map(|given| (given.acknowledgement, given.given_for)).unzip();
        let Owner::Tenant(id) = owner else {
            self.facts.memo_mut().given_for = given_for.unwrap_or_default();
            return self.with_acknowledgement(acknowledgement);
        };
        let response = self.response_mut(id);
        (response.acknowledgement, response.given_for) = (acknowledgement, given_for.unwrap_or_default());
        self
    }

    /// Returns the next event that an owner receives after a response at `at`, with the same content.
    pub fn after_response(mut self, owner: &Owner, at: DateTime<Utc>) -> Self {
        let (sequence, delay_ms) = (self.sequence, (crate::time::truncate(at) - self.at).num_milliseconds());
        match owner {
            Owner::Operator => self.add_events(1, sequence, delay_ms),
            Owner::Tenant(id) => {
                let response = self.response_mut(id);
                let earlier_delay = if response.sequence == sequence { response.delay_ms } else { 0 };
                (response.events, response.sequence) = (response.events.saturating_add(1), sequence);
                response.delay_ms = delay_ms.max(earlier_delay);
            }
        }
        self
    }

    /// Applies the responses of an owner, and removes those of all others. The operator's acknowledgement takes precedence.
    ///
    /// If a tenant has acknowledged event 3 and taken that back, it has received them as 4 and 5. It sees event 4 of the ledger as 6.
    pub fn seen_by(&self, owner: &Owner) -> Cow<'_, Self> {
        let Some(responses) = &self.facts.memo().responses else { return Cow::Borrowed(self) };
        let mut view = self.clone();
        view.facts.memo_mut().responses = None;
        if let Owner::Tenant(id) = owner
            && let Some(Response { acknowledgement, events, sequence, delay_ms, .. }) = responses.get(id)
        {
            view.add_events(*events, *sequence, *delay_ms);
            view = view.with_acknowledgement(self.acknowledgement().or(acknowledgement.as_ref()).cloned());
        }
        Cow::Owned(view)
    }

    /// Returns the responses of a tenant, and adds them if there are none.
    pub fn response_mut(&mut self, tenant: &Name) -> &mut Response {
        Arc::make_mut(self.facts.memo_mut().responses.get_or_insert_default()).entry(tenant.clone()).or_default()
    }

    /// Counts responses as events. The last one has followed the event `sequence` by `delay_ms`.
    fn add_events(&mut self, count: u32, sequence: u32, delay_ms: i64) {
        let later_events = self.sequence.saturating_sub(sequence);
        if later_events == 0 {
            let at = TimeDelta::try_milliseconds(delay_ms).and_then(|delay_ms| self.at.checked_add_signed(delay_ms));
            advance_time(self, at.unwrap_or(self.at));
        }
        self.sequence = self.sequence.saturating_add(count);
        // A response is news for a pager, so only the events after it can be mere remarks.
        if let Some(text) = &mut self.facts.memo_mut().pager {
            Arc::make_mut(text).remark_events = text.remark_events.min(later_events);
        }
    }
}
