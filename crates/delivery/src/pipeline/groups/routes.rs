//! Assigns the open groups to the routes, after a start or a change of the configuration.

use tidegate_detect::Ledger;
use tidegate_event::{Facts, IssueEvent, IssueKey};

use super::Groups;
use crate::Integration;
use crate::pipeline::group::Group;
use crate::pipeline::group_text::group_labels;

impl Groups {
    /// Assigns the groups to the present routes. An open group whose route has changed continues as the group that its
    /// members would join now, if that has the same labels. It keeps its address.
    pub(in crate::pipeline) fn assign(&mut self, integration: &Integration, ledger: &Ledger) {
        self.by_identity.clear();
        for (id, group) in &mut self.all {
            restore_timing(group, integration, ledger);
            self.marked.insert(id);
            group.identity = own_identity(&group.key, integration);
            self.by_identity.extend(group.identity.clone().map(|identity| (identity, id)));
        }
        // A group whose route has stayed takes precedence, so these come second.
        for (id, group) in self.all.iter_mut().filter(|(_, group)| group.identity.is_none()) {
            group.identity = successor(group, integration, ledger).filter(|it| !self.by_identity.contains_key(it));
            self.by_identity.extend(group.identity.clone().map(|identity| (identity, id)));
        }
    }
}

fn restore_timing(group: &mut Group, integration: &Integration, ledger: &Ledger) {
    // A member that has returned outside the digest does not set its times.
    if !group.has_timing && group.key.is_digest() {
        let timing = |member| Some(integration.select(ledger.find(member)?).ok()?.timing);
        group.timing = group.listings.keys().find_map(timing).unwrap_or(group.timing);
    }
    group.reset_times();
}

/// Returns the identity of a group that a route can still form.
fn own_identity(group: &IssueKey, integration: &Integration) -> Option<IssueKey> {
    if group.is_digest() {
        return Some(integration.digest_key(group.annotations().value(Integration::AUDIENCE).map(|text| &**text)));
    }
    integration.can_form(group).then(|| group.clone())
}

/// Returns the identity with the same labels that a member would get now.
fn successor(group: &Group, integration: &Integration, ledger: &Ledger) -> Option<IssueKey> {
    // A member that has ended can return, so its key stands in for its event.
    let stand_in =
        |key: &IssueKey| Some(IssueEvent { key: key.clone(), facts: Facts::default(), ..group.last.clone()? });
    let members = group.listings.keys().filter_map(|key| ledger.find(key).cloned().or_else(|| stand_in(key)));
    let listed = group.listings.address();
    let identity = |member: IssueEvent| {
        integration.group_at(&integration.select(&member).ok()?, listed.or_else(|| integration.address_of(&member)))
    };
    members.filter_map(identity).find(|identity| group_labels(identity) == group_labels(&group.key))
}
