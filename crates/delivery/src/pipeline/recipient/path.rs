//! Compares the present route of an issue with the alert that an integration has for it.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, IssueKey, Name};

use super::Recipient;
use crate::handover::{Address, RecipientId};
use crate::pipeline::{Effects, HoldReason, Selection, closes};

/// The route, the address and the hold of an issue in one integration.
pub(in crate::pipeline) struct Path {
    pub(super) selection: Selection,
    /// If false, the integration only has an alert from before.
    pub(in crate::pipeline) is_selected: bool,
    /// The key that its route gives its group.
    pub(super) identity: Option<IssueKey>,
    pub(super) is_grouped: bool,
    pub(super) address: Option<Address>,
    pub(in crate::pipeline) hold: Option<HoldReason>,
    /// The note about its mute, if the sink shows such notes.
    pub(super) mute: Option<Name>,
}

impl Path {
    fn new(selection: Selection, is_grouped: bool) -> Self {
        Self { selection, is_selected: true, identity: None, is_grouped, address: None, hold: None, mute: None }
    }

    pub(in crate::pipeline) fn escalate_after(&self) -> Duration {
        if self.is_selected { self.selection.timing.escalate_after } else { Duration::ZERO }
    }
}

impl Recipient<'_> {
    pub(in crate::pipeline) fn id(&self, path: &Path) -> RecipientId {
        RecipientId::new(self.integration, path.address)
    }

    /// Returns the path of an issue; `None` if the integration does not receive it.
    ///
    /// With the same recipients, an issue keeps its single alert or its group, because another one would notify them again.
    pub(super) fn select(&mut self, issue: &IssueEvent, now: DateTime<Utc>, effects: &mut Effects) -> Option<Path> {
        let integration = self.integration;
        let selected = integration.select(issue);
        if !selected.as_ref().is_ok_and(|selection| selection.group.is_none()) {
            closes::drop_unsent(&issue.key, &mut self.lane.outbox, now);
        }
        let selection = match selected {
            Ok(selection) => selection,
            Err(rule) => return self.deselect(issue, rule, now),
        };
        let address = if issue.is_closed() { None } else { integration.address_of(issue) };
        let identity = if self.lane.digest().contains(&issue.episode) {
            Some(integration.digest_of(issue))
        } else if self.lane.has_issue(&issue.key, issue.episode) {
            return Some(Path { address, ..Path::new(selection, false) });
        } else {
            integration.group_at(&selection, address)
        };
        if !issue.is_closed() {
            self.state.groups.follow_route(issue, identity.as_ref(), address, integration, effects);
        }
        let is_grouped = identity.is_some() || self.state.groups.lists(&issue.key);
        Some(Path { identity, address, ..Path::new(selection, is_grouped) })
    }

    /// Returns the path of an issue that `rule` excludes, if the destination may have an alert for it.
    fn deselect(&mut self, issue: &IssueEvent, rule: &'static str, now: DateTime<Utc>) -> Option<Path> {
        let (groups, outbox) = (&mut self.state.groups, &mut self.lane.outbox);
        let is_listed = groups.lists(&issue.key);
        let is_inherited = if is_listed {
            groups.progress(&issue.key, outbox).is_some_and(|group| group.delivered().is_inherited)
        } else {
            groups.remove(&issue.key);
            if outbox.digest().contains(&issue.episode) {
                outbox.drop_episode(&issue.key, issue.episode, now);
            }
            outbox.progress(issue)?.delivered().is_inherited
        };
        let shown = self.state.delivery(issue, self.lane).accepted.filter(|_| !is_inherited);
        let hold = (!self.integration.updates_deselected(issue, shown)).then_some(HoldReason::Deselected(rule));
        let defaults = self.integration.subscription().route(self.integration.policy(), issue);
        Some(Path { is_selected: false, hold, ..Path::new(defaults, is_listed) })
    }

    /// Returns the former recipients of an issue with the ID of their alert, if that ID applies to the whole account.
    fn former_alert(&self, issue: &IssueEvent, path: Option<&Path>) -> Option<(RecipientId, String)> {
        let path = path.filter(|path| !path.is_selected && self.integration.profile().has_shared_ids())?;
        let (groups, outbox) = (&self.state.groups, &self.lane.outbox);
        let progress = if path.is_grouped { groups.progress(&issue.key, outbox) } else { outbox.progress(issue) }?;
        let address = progress.delivered().address.or_else(|| groups.listed_address(&issue.key));
        Some((RecipientId::new(self.integration, address), progress.pager_id()?))
    }
}

/// Prevents the service from merging the alert for new recipients into that of the former ones.
pub(in crate::pipeline) fn separate_ids(recipients: &mut [Recipient<'_>], paths: &[Option<Path>], issue: &IssueEvent) {
    let alerts = recipients.iter().zip(paths).filter_map(|(one, path)| one.former_alert(issue, path.as_ref()));
    for (former, alert) in alerts.collect::<Vec<_>>() {
        for (recipient, path) in recipients.iter_mut().zip(paths) {
            let id = path.as_ref().filter(|path| path.is_selected).map(|path| recipient.id(path));
            if id.is_some_and(|id| id.shares_destination(&former) && !id.is_same(&former)) {
                recipient.lane.outbox.avoid_ids([alert.clone()]);
            }
        }
    }
}
