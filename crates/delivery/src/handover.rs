//! Decides what happens to an alert when the configuration changes.
//!
//! [`Handover`] compares the owner and the key of an integration with the saved ones, and [`Integration::has_moved`] compares an
//! open issue with the present routes. Both work in the same way after a reload, a restart and a takeover.
//!
//! A configuration change needs no event of its own, because each open issue is compared with saved facts about its alert:
//!
//! - The scope and the hashes of the secrets show whether the owner is the same, and which events a new name or key may receive
//!   (`handover/owner.rs`).
//! - The saved *address* (channel or responders) of each single issue and member shows whether the alert must move.
//! - The saved recipients of the chain show since when each of them has waited for `escalate_after` (`pipeline/arrivals.rs`).
//!
//! A single alert moves within its episode: the outbox sends a close, discards the delivered state, and passes the issue to the
//! pipeline again. A member leaves its group, and a group that has lost all its members closes.
//!
//! The alerts of a pager's former key outlive its lane. `handover/former.rs` decides when they close.
//!
//! In `router/tests/router/simulation`, `model/edits.rs` compares the result with a fresh router, and `tenants.rs` checks which
//! events pass to another name or key.

mod former;
mod owner;

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidegate_event::internal::{Addressee, is_own_or_raised};
use tidegate_event::{Facts, IssueEvent, Name, Severity};
use tidegate_sink::Keeps;

pub use self::former::{Deliveries, Fate, FormerAlert};
pub(crate) use self::owner::{Handover, Inheritance, Scope};
use crate::Integration;
use crate::lane::Fingerprint;

/// The channel or the responders of an alert within its integration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Address {
    /// `None` for those of the destination itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hash: Option<Fingerprint>,
    /// The severity that has selected them.
    pub(crate) severity: Severity,
}

impl Address {
    /// The hash of an alert whose recipients are unknown. No issue has it.
    pub(crate) const UNKNOWN: Option<Fingerprint> = Some(Fingerprint::UNKNOWN);

    fn new(text: &str, severity: Severity) -> Self {
        Self { hash: (!text.is_empty()).then(|| Fingerprint::of_text(text)), severity }
    }
}

/// The people whom an integration notifies of an issue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecipientId {
    pub(crate) integration: Name,
    destination: Name,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    address: Option<Fingerprint>,
}

impl RecipientId {
    pub(crate) fn new(integration: &Integration, address: Option<Address>) -> Self {
        let profile = integration.profile();
        Self {
            integration: integration.name().clone(),
            destination: profile.destination().clone(),
            key: profile.address_hash().or(profile.credential_hash()),
            address: address.and_then(|address| address.hash),
        }
    }

    /// Returns whether both are the same people. The name or the key can change, but not both at once.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.shares_destination(other)
            && self.address == other.address
            && (self.integration == other.integration || self.key == other.key)
    }

    pub(crate) fn shares_destination(&self, other: &Self) -> bool {
        self.destination == other.destination
    }
}

impl Integration {
    /// Returns whether it selects an `issue` for other people than those who had it `before`, with the `former` integrations.
    #[doc(hidden)]
    pub fn is_new_recipient(&self, issue: &IssueEvent, before: &IssueEvent, former: &[Self]) -> bool {
        let recipient =
            |one: &Self, issue| one.select(issue).ok().map(|_| RecipientId::new(one, one.address_of(issue)));
        let mut earlier = former.iter().filter_map(|one| recipient(one, before));
        recipient(self, issue).is_some_and(|new| !earlier.any(|old| old.is_same(&new)))
    }

    /// Returns the address of an issue; `None` if the sink has no channels or responders.
    pub(crate) fn address_of(&self, issue: &IssueEvent) -> Option<Address> {
        Some(Address::new(&self.address_text(&self.as_addressed(issue))?, issue.severity))
    }

    /// Returns the address of a member, if the `saved` one was rendered without the labels of its group.
    pub(crate) fn convert_address(&self, member: &IssueEvent, saved: Address) -> Option<Address> {
        self.address_of(member)
            .filter(|_| self.address_text(member).is_some_and(|text| Address::new(&text, saved.severity) == saved))
    }

    /// Returns the event that the templates of the address see: for a member, its group with itself as the addressee.
    fn as_addressed<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        let selection = self.has_address_template().then(|| self.select(issue).ok()).flatten();
        let Some(group) = selection.and_then(|selection| self.group_key(&selection)) else {
            return Cow::Borrowed(issue);
        };
        let facts = Facts::of_group(Some(Arc::new(Addressee::new(issue))), issue.facts.circumstances().clone());
        Cow::Owned(IssueEvent { key: group, facts, ..issue.clone() })
    }

    /// Returns the hash of each responder of an issue.
    pub(crate) fn responders_of(&self, issue: &IssueEvent) -> Vec<Fingerprint> {
        self.address_text(&self.as_addressed(issue)).unwrap_or_default().lines().map(Fingerprint::of_text).collect()
    }

    /// Returns the channel or the responders of an issue, one in each line; empty for those of the destination itself.
    pub(crate) fn selected_address(&self, issue: &IssueEvent) -> String {
        self.addresses.as_ref().map(|address| address(&self.as_addressed(issue))).unwrap_or_default()
    }

    fn address_text(&self, issue: &IssueEvent) -> Option<String> {
        let selected = self.addresses.as_ref().map(|address| address(issue));
        if !self.profile().has_portable_receipts() {
            return selected;
        }
        // The lane continues with another default channel, so that is an address too.
        let default = || Self::default_address(self.profile().destination()).to_owned();
        Some(selected.filter(|text| !text.is_empty()).unwrap_or_else(default))
    }

    /// Returns the channel in a destination such as `slack:#ops`.
    #[doc(hidden)]
    pub fn default_address(destination: &str) -> &str {
        destination.split_once(':').map_or(destination, |(_, channel)| channel).trim_start_matches('#')
    }

    /// Returns whether an alert must move from the `saved` address to the `present` one.
    ///
    /// Another severity alone moves nothing: after a fall the alert stays, and after a rise the sink replaces it.
    pub(crate) fn has_moved(&self, issue: &IssueEvent, saved: Option<Address>, present: Option<Address>) -> bool {
        let Some((saved, present)) = saved.zip(present) else { return false };
        let at_saved_severity = || self.address_of(&with_severity(issue, saved.severity))?.hash;
        saved.hash != present.hash && saved.hash != at_saved_severity()
    }

    /// Returns whether an alert that it does not select still shows the new severity, so that a higher one notifies again.
    /// Otherwise it gets only an acknowledgement and the resolution. `shown`: the severity at the destination.
    pub(crate) fn updates_deselected(&self, issue: &IssueEvent, shown: Option<Severity>) -> bool {
        let selects = |severity| self.select(&with_severity(issue, severity)).is_ok();
        match shown.filter(|_| is_own_or_raised(&issue.key)) {
            None => false,
            Some(shown) if shown < issue.severity => selects(shown),
            // An update pages again if someone has closed the alert in the pager.
            Some(shown) if shown == issue.severity && self.profile().keeps() == Keeps::Alerts => false,
            Some(_) => Severity::ALL.into_iter().any(selects),
        }
    }
}

fn with_severity(issue: &IssueEvent, severity: Severity) -> IssueEvent {
    IssueEvent { severity, ..issue.clone() }
}
