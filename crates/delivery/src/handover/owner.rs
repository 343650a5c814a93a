//! Compares an integration with the owner of its saved deliveries.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidegate_event::{Event, Labels, Name};

use crate::lane::{Fingerprint, LaneRecord};
use crate::{Integration, Operator, Route, Subscription};

/// The saved scope of an integration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scope {
    tenant: Option<Name>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_isolated: bool,
    clusters: BTreeSet<Name>,
    /// The labels that each route requires, except the severity.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    routes: Vec<Labels>,
    /// The hash of all other filters; `None` in the records of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    filters: Option<Fingerprint>,
}

/// An integration, and the record of the lane that it may continue.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Handover<'a> {
    pub(crate) saved: &'a LaneRecord,
    pub(crate) integration: &'a Integration,
}

/// The effect of a handover on one alert or notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inheritance {
    /// It continues unchanged.
    Keep,
    /// It is sent again if it is open and still selected.
    Resend,
    /// The integration receives nothing about it.
    Drop,
}

impl Scope {
    pub(crate) fn of(subscription: &Subscription) -> Self {
        let required = |route: &Route| {
            let matchers = route.selector().matchers.as_slice().iter();
            let fixed = matchers.filter(|one| one.operator() == Operator::Equal && one.name() != "severity");
            fixed.map(|one| (one.name(), one.value())).collect()
        };
        let mut filters: Vec<String> = subscription.routes().iter().map(Route::to_string).collect();
        filters.extend([subscription.min_severity().to_string(), subscription.is_muted().to_string()]);
        Self {
            tenant: subscription.tenant().cloned(),
            is_isolated: subscription.isolated_tenant().is_some(),
            clusters: subscription.clusters().cloned().collect(),
            routes: subscription.routes().iter().map(required).collect(),
            filters: Some(Fingerprint::of_text(&filters.join("\n"))),
        }
    }

    /// Returns the names of its tenant and its clusters; `None` if it has no tenant.
    pub(crate) fn names(&self) -> Option<impl Iterator<Item = &Name>> {
        Some(self.clusters.iter().chain([self.tenant.as_ref()?]))
    }

    /// Returns whether it is certain that no issue is in both scopes.
    fn is_disjoint(&self, other: &Subscription) -> bool {
        let excludes = |route: &Route, labels: &Labels| {
            let mut matchers = route.selector().matchers.as_slice().iter();
            matchers.any(|one| labels.value(one.name()).is_some_and(|value| !one.matches(value)))
        };
        let is_excluded = |labels| other.routes().iter().all(|route| excludes(route, labels));
        // An empty list selects everything.
        let has_routes = !self.routes.is_empty() && !other.routes().is_empty();
        !other.shares_cluster(&self.clusters) || (has_routes && self.routes.iter().all(is_excluded))
    }
}

impl Handover<'_> {
    /// Returns whether the lane continues. Otherwise it starts anew, with the waiting events that are in its scope.
    pub(crate) fn continues(self) -> bool {
        let profile = self.integration.profile();
        let has_same_account = profile.has_portable_receipts()
            && profile.credential_hash().is_some_and(|hash| self.saved.credential_hash == Some(hash));
        // Earlier versions did not save the channel of each alert.
        let can_move = has_same_account && self.is_edited().is_some();
        !self.has_other_owner() && !self.leaves_isolation() && (can_move || !self.has_new_destination())
    }

    /// Returns the effect on the delivery whose last event is `event`, in a lane that continues.
    pub(crate) fn inheritance(self, event: &Event) -> Inheritance {
        let is_visible = self.integration.subscription().may_read(event);
        match event {
            _ if self.has_new_tenant() && !is_visible => Inheritance::Drop,
            // The edit renews its buttons, which name the destination. The pipeline moves it if its channel has changed.
            Event::Issue(_) if self.has_new_destination() => Inheritance::Resend,
            _ if !self.has_new_key() && !self.has_new_destination() => Inheritance::Keep,
            // An alert outside the scope stays, so that it can be closed by its ID.
            Event::Issue(_) if is_visible || self.integration.profile().can_edit() => Inheritance::Resend,
            _ if is_visible => Inheritance::Keep,
            _ => Inheritance::Drop,
        }
    }

    /// Returns whether it affects any delivery.
    pub(crate) fn has_effect(self) -> bool {
        self.has_new_key() || self.has_new_tenant() || self.has_new_destination()
    }

    /// Returns whether its secret address, such as a routing key, is known to differ.
    pub(crate) fn has_new_key(self) -> bool {
        differs(self.saved.address_hash, self.integration.profile().address_hash())
    }

    pub(crate) fn has_new_destination(self) -> bool {
        self.saved.destination != *self.integration.profile().destination()
    }

    /// Returns whether its filters or routes have changed; `None` if an earlier version has saved the record.
    pub(crate) fn is_edited(self) -> Option<bool> {
        let saved = self.saved.scope.as_ref().filter(|scope| scope.filters.is_some())?;
        Some(*saved != Scope { is_isolated: saved.is_isolated, ..Scope::of(self.integration.subscription()) })
    }

    /// Returns whether an integration with another name has the same clusters, or the same key and a cluster in common.
    pub(crate) fn is_renamed(self) -> bool {
        let Some(saved) = &self.saved.scope else { return false };
        let scope = Scope::of(self.integration.subscription());
        let has_same_key =
            self.saved.address_hash.is_some_and(|hash| self.integration.profile().address_hash() == Some(hash));
        let overlaps = saved.clusters.is_empty() || !saved.clusters.is_disjoint(&scope.clusters);
        saved.tenant == scope.tenant && (saved.clusters == scope.clusters || (has_same_key && overlaps))
    }

    /// Returns the record of a lane that continues. A secret that is unreadable at present keeps its saved hash.
    pub(crate) fn record(self) -> LaneRecord {
        let new = LaneRecord::of(self.integration);
        LaneRecord {
            address_hash: new.address_hash.or(self.saved.address_hash),
            credential_hash: new.credential_hash.or(self.saved.credential_hash),
            destination: new.destination,
            scope: new.scope,
            ..self.saved.clone()
        }
    }

    /// Returns whether at least two of the secrets, the tenant and the whole scope were replaced. One change alone is routine.
    fn has_other_owner(self) -> bool {
        let Some(saved) = &self.saved.scope else { return false };
        let replaced = [
            self.has_new_key() || differs(self.saved.credential_hash, self.integration.profile().credential_hash()),
            saved.tenant.is_some() && self.has_new_tenant(),
            saved.is_disjoint(self.integration.subscription()),
        ];
        replaced.into_iter().filter(|is_replaced| *is_replaced).count() >= 2
    }

    /// The events of an isolated tenant have their own sequence numbers, which no other lane can continue.
    fn leaves_isolation(self) -> bool {
        let tenant = self.integration.subscription().isolated_tenant();
        self.saved.scope.as_ref().is_some_and(|saved| saved.is_isolated && saved.tenant.as_ref() != tenant)
    }

    pub(crate) fn has_new_tenant(self) -> bool {
        let saved = self.saved.scope.as_ref().and_then(|scope| scope.tenant.as_ref());
        self.integration.subscription().tenant().is_some_and(|tenant| Some(tenant) != saved)
    }
}

/// Returns whether two secrets are known to differ.
pub(super) fn differs(saved: Option<u32>, new: Option<u32>) -> bool {
    saved.zip(new).is_some_and(|(saved, new)| saved != new)
}
