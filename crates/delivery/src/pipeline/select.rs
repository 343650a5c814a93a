//! Whether an integration receives an issue, and by which route.

use std::hash::BuildHasher;
use std::time::Duration;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use tidegate_event::{Event, EventKind, IssueEvent, IssueKey, Labels, Name, Origin, Resource, Severity};

use super::decide::{first_due, was_due};
use super::is_group;
use crate::handover::Address;
use crate::lane::{Fingerprint, hash};
use crate::mute::is_about_tidegate;
use crate::{ALERT_GROUP, ISSUE_DIGEST, Integration, Policy, Route, Subscription, Timing, alert_key, later};

/// The label of a group with the hash of its destination and route.
const GROUP: &str = "__group__";
/// The label of a group with the hash of its channel or responders, if a template selects them.
const RECIPIENT: &str = "__recipient__";

/// How an integration receives an issue.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Selection {
    /// The index of the first route that matches; `None` for an integration without routes.
    pub route: Option<usize>,
    /// The values of `group_by`; `None` if the issue is sent on its own.
    pub group: Option<Labels>,
    /// The times of its messages.
    pub timing: Timing,
}

impl Selection {
    /// Returns the end of `escalate_after` if it counts from `start`; `None` without it.
    #[doc(hidden)]
    pub fn escalates_from(&self, start: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let delay = Some(self.timing.escalate_after).filter(|delay| !delay.is_zero())?;
        Some(later(start, delay))
    }
}

impl Integration {
    /// Returns how the integration would receive a new issue.
    ///
    /// # Errors
    /// The rule that excludes the issue, as text for people.
    pub fn select(&self, issue: &IssueEvent) -> Result<Selection, &'static str> {
        let selection = self.subscription().select(self.name(), self.policy(), issue)?;
        let is_supported = self.sink().profile().kinds().contains(EventKind::Issue);
        is_supported.then_some(selection).ok_or("its sink does not accept such events")
    }

    /// Returns the key of the group of a selected issue; `None` if it is sent on its own.
    ///
    /// It depends on the destination, the filters, the matchers and the `group_by` of the route, and the values. The name of
    /// the integration and the position of the route can change. If a template selects the channel or the responders, each
    /// recipient has its own group, whose key has one more label.
    pub fn group_key(&self, selection: &Selection) -> Option<IssueKey> {
        Some(group_key(selection.group.as_ref()?, &self.route_id(selection.route)))
    }

    /// Returns the key of the group that a new issue would join; `None` if it is sent on its own, or not at all.
    #[doc(hidden)]
    pub fn group_of(&self, issue: &IssueEvent) -> Option<IssueKey> {
        let selection = self.select(issue).ok().filter(|selection| selection.group.is_some())?;
        self.group_at(&selection, self.address_of(issue))
    }

    /// Returns the key of the group of a selected issue with this address.
    pub(super) fn group_at(&self, selection: &Selection, address: Option<Address>) -> Option<IssueKey> {
        let key = self.group_key(selection)?;
        let Some(address) = address.filter(|_| self.has_address_template()) else { return Some(key) };
        let recipient = address.hash.map_or("default".to_owned(), |hash| Fingerprint::name(Some(hash)));
        let labels = key.labels().iter().map(|(name, value)| (name.clone(), value.clone()));
        Some(alert_key(ALERT_GROUP.into(), labels.chain([(RECIPIENT.into(), recipient.into())]).collect()))
    }

    /// Returns whether the present routes can give a group this key.
    pub(super) fn can_form(&self, group: &IssueKey) -> bool {
        self.has_route_of(group) && group.labels().value(RECIPIENT).is_some() == self.has_address_template()
    }

    /// Returns whether an issue would belong to a digest with a higher severity.
    pub(super) fn may_have_fallen_from(&self, digest: &IssueKey, issue: &IssueEvent) -> bool {
        let mut higher = Severity::ALL.into_iter().filter(|severity| *severity > issue.severity);
        higher.any(|severity| self.digest_of(&IssueEvent { severity, ..issue.clone() }) == *digest)
    }

    /// Returns the key of the digest for an issue beyond `new_issues_per_minute`. Each audience has its own.
    pub(super) fn digest_of(&self, issue: &IssueEvent) -> IssueKey {
        self.digest_key(self.audiences.as_ref().map(|audience| audience(issue)).as_deref())
    }

    /// Returns the hash of the route, the audience and the urgency of an issue; `None` if it is not selected.
    pub(super) fn recipients_of(&self, issue: &IssueEvent) -> Option<u64> {
        let fields = [&self.audiences, &self.urgency].map(|field| field.as_ref().map(|describe| describe(issue)));
        Some(FixedState::default().hash_one((self.select(issue).ok()?.route, fields)))
    }

    /// Returns the key of the digest for an audience.
    pub(super) fn digest_key(&self, audience: Option<&str>) -> IssueKey {
        let name = self.name();
        let part = audience.map_or(name.clone(), |audience| format!("{name}-{:08x}", hash(audience) >> 96).into());
        let key = IssueKey::new(ISSUE_DIGEST, Resource { cluster: None, node: self.shard.clone(), part: Some(part) });
        let Some(audience) = audience else { return key };
        key.with_annotations([(Self::AUDIENCE, audience)].into_iter().collect())
    }

    /// Returns whether a group belongs to one of the routes.
    pub(crate) fn has_route_of(&self, group: &IssueKey) -> bool {
        group.labels().value(GROUP).is_some_and(|id| self.route_ids().contains(id))
    }

    fn route_id(&self, route: Option<usize>) -> Name {
        // The last one is for an integration without routes.
        let ids = self.route_ids();
        route.and_then(|route| ids.get(route)).or(ids.last()).cloned().unwrap_or_default()
    }
}

/// Returns the hash of the destination, the filters and each route, then that for no route.
pub(crate) fn route_ids(destination: &str, subscription: &Subscription) -> Vec<Name> {
    // The teams of one Opsgenie account have the same destination, and must not share an alert.
    let clusters: Vec<&str> = subscription.clusters().map(|cluster| &**cluster).collect();
    let tenant = subscription.tenant().map(|tenant| format!("\n{tenant}")).unwrap_or_default();
    let filters = format!("{} {}{tenant}", subscription.min_severity(), clusters.join(" "));
    let id = |route: &Route| {
        let mut names = route.settings().group_by(subscription.route_defaults()).unwrap_or_default().to_vec();
        names.sort();
        let text = format!("{destination}\n{filters}\n{route}\n{}", names.join("\n"));
        Name::from(format!("{:016x}", hash(&text) >> 64))
    };
    subscription.routes().iter().chain([&Route::default()]).map(id).collect()
}

/// Returns the [key](Integration::group_key) that a group shares with those of the other recipients.
pub fn without_recipient(group: &IssueKey) -> IssueKey {
    let labels = group.labels().iter().filter(|(name, _)| &***name != RECIPIENT);
    alert_key(ALERT_GROUP.into(), labels.map(|(name, value)| (name.clone(), value.clone())).collect())
}

/// Returns whether two groups belong to the same route.
pub(super) fn share_route(one: &IssueKey, other: &IssueKey) -> bool {
    one.labels().value(GROUP) == other.labels().value(GROUP)
}

fn group_key(values: &Labels, route_id: &Name) -> IssueKey {
    let values = values.iter().map(|(name, value)| (name.clone(), value.clone()));
    alert_key(ALERT_GROUP.into(), values.chain([(GROUP.into(), route_id.clone())]).collect())
}

impl Subscription {
    /// Applies the filters, then the routes.
    pub(crate) fn select(&self, name: &str, policy: &Policy, issue: &IssueEvent) -> Result<Selection, &'static str> {
        if let Some(rule) = self.refuse_issue(name, issue) {
            return Err(rule);
        }
        let selection = self.route(policy, issue);
        let has_route = selection.route.is_some() || self.routes().is_empty();
        has_route.then_some(selection).ok_or_else(|| self.no_route())
    }

    /// Returns the route that an alert misses only because its label `severity` has another word than tidegate for its severity.
    pub(super) fn missed_route(&self, alert: &IssueEvent) -> Option<&Route> {
        let labels = alert.key.labels();
        let reads_severity =
            |route: &Route| route.selector().matchers.as_slice().iter().any(|one| one.name() == "severity");
        if **labels.value("severity")? == *alert.severity.as_str() || !self.routes().iter().any(reads_severity) {
            return None;
        }
        let others = labels.iter().filter(|(name, _)| &***name != "severity").map(|(name, value)| (&**name, &**value));
        let renamed: Labels = others.chain([("severity", alert.severity.as_str())]).collect();
        let find = |labels| self.routes().iter().position(|route| route.matches(labels, alert.severity));
        let missed = find(&renamed)?;
        // A route for the word itself is intended.
        let is_missed = find(labels).is_none_or(|taken| missed < taken && !reads_severity(&self.routes()[taken]));
        self.routes().get(missed).filter(|_| is_missed)
    }

    /// Returns the times of an issue that is sent on its own. The events of a group have waited already.
    pub(crate) fn timing(&self, policy: &Policy, issue: &IssueEvent) -> Timing {
        if is_group(&issue.key) { Timing::default() } else { self.route(policy, issue).timing }
    }

    /// Returns whether the first message about an issue is or was due.
    pub(crate) fn has_been_due(&self, policy: &Policy, issue: &IssueEvent, now: DateTime<Utc>) -> bool {
        let timing = self.timing(policy, issue);
        if issue.is_closed() { was_due(issue, &timing) } else { first_due(issue, &timing, now) <= now }
    }

    /// Returns whether a replay sends an event that the lane does not have.
    ///
    /// An open issue must escalate first. A close does not show whether its issue has escalated, and a needless close does less
    /// harm than a missing one.
    pub(crate) fn takes_again(&self, name: &str, policy: &Policy, event: &Event) -> bool {
        let must_escalate =
            |issue: &IssueEvent| !issue.is_closed() && !self.timing(policy, issue).escalate_after.is_zero();
        self.takes(name, event) && !matches!(event, Event::Issue(issue) if must_escalate(issue))
    }

    /// Returns the settings of the first route that matches, or else the defaults.
    pub(crate) fn route(&self, policy: &Policy, issue: &IssueEvent) -> Selection {
        let labels = issue.key.routing_labels(Some(issue.severity));
        let route = self.routes().iter().position(|route| route.matches(&labels, issue.severity));
        let defaults = self.route_defaults();
        let settings = route.and_then(|route| self.routes().get(route)).map_or(defaults, Route::settings);
        let mut timing = settings.timing(defaults, policy.group_wait);
        let is_internal = is_about_tidegate(&issue.key);
        if is_internal {
            // If the store fails, a close that waits is lost at the next stop.
            timing.group_interval = None;
        }
        if issue.key.origin() == Origin::Own && (is_internal || !settings.covers_own_issues(defaults)) {
            timing.group_wait = Duration::ZERO;
            return Selection { route, group: None, timing };
        }
        let group = settings.group_by(defaults).map(|names| {
            let labels = issue.label_view();
            names.iter().filter_map(|name| Some((name.clone(), labels.value(name)?.clone()))).collect()
        });
        Selection { route, group, timing }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{EventKind, Severity};

    use super::*;
    use crate::Selector;
    use crate::handover::Scope;

    /// Both depend on the text of a route. With other values, an upgrade would replace the open groups.
    #[test]
    fn the_saved_hashes_of_routes_never_change() {
        let matchers = |text: &str| text.parse().expect("valid");
        let selector = Selector::new(matchers(r#"team="db",env=~"prod|qa""#)).with_exception(matchers("node!=a"));
        let route = Route::new(selector).with_min_severity(Severity::Error).with_group_by(["team", "cluster"]);
        let subscription = Subscription::new([EventKind::Issue]).with_clusters(["orders"]).with_tenant_scope("acme");
        let subscription = subscription.with_route(route);
        let filters = serde_json::to_value(Scope::of(&subscription)).expect("JSON")["filters"].take();
        assert_eq!(route_ids("pagerduty:us", &subscription).join(" "), "b549f71d5ea65ecf c9a8f60e29305de0");
        assert_eq!(filters, 3_727_011_040_354_714_090_u64);
    }
}
