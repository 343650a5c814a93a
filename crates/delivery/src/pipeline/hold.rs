//! Why an issue is held back.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Owner, is_subsiding};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Severity, figure};

use super::incidents::Incidents;
use crate::{ALERT_GROUP, ISSUE_DIGEST, Inhibitions, Mute, MuteMatcher, later};

/// The reason why an integration does not receive an issue for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Hold<'a> {
    /// A mute, a silence or a maintenance window.
    Mute(&'a Mute),
    /// This open issue inhibits it.
    Inhibited(&'a IssueKey),
    /// The integration has an `escalate_after`, and receives the issue at this time.
    Escalation(DateTime<Utc>),
    /// The integration has an `escalate_after`, and the issue is acknowledged.
    Acknowledged,
    /// The integration has an `escalate_after`, and the issue has recovered.
    Recovering,
    /// The integration has an `escalate_after`, and this acknowledged issue is about the same incident.
    Duplicate(&'a IssueKey),
}

/// The mutes in effect, and the open issues that inhibit others.
#[derive(Debug, Clone, Default)]
#[doc(hidden)]
pub struct Holds {
    pub(super) mutes: Vec<Mute>,
    /// The mutes that begin later.
    planned: Vec<Mute>,
    pub(super) inhibitions: Inhibitions,
    pub(super) incidents: Incidents,
    /// For each isolated integration, the name with which a mute selects its tenant.
    tenants: BTreeMap<Name, Name>,
    /// By integration. Empty in the pipeline, where each integration has its own.
    escalations: BTreeMap<Name, BTreeMap<EpisodeId, DateTime<Utc>>>,
}

impl Holds {
    /// Creates the holds of the active `mutes`, with the earliest end first, and of `inhibitions`.
    pub fn new(mutes: Vec<Mute>, inhibitions: Inhibitions) -> Self {
        Self { mutes, inhibitions, ..Self::default() }
    }

    /// Adds the open issues. An acknowledged one stops the escalation of its duplicates.
    #[must_use]
    pub fn with_issues(mut self, issues: &[IssueEvent]) -> Self {
        for issue in issues {
            self.incidents.update(issue);
        }
        self
    }

    /// Adds the mutes that begin later, so that a predicted escalation allows for them.
    #[must_use]
    pub fn with_planned(self, planned: Vec<Mute>) -> Self {
        Self { planned, ..self }
    }

    /// Returns when an escalation that is due `at` takes place. A mute that begins before that restarts its `delay`.
    pub(crate) fn postpone(
        &self,
        issue: &IssueEvent,
        integration: &str,
        at: DateTime<Utc>,
        delay: Duration,
    ) -> DateTime<Utc> {
        let labels = issue.label_view();
        let holds = |mute: &&Mute| mute.matcher.holds_episode(issue, &labels, Some(integration));
        let mut mutes: Vec<&Mute> = self.planned.iter().filter(holds).collect();
        mutes.sort_by_key(|mute| mute.start);
        mutes.into_iter().fold(at, |at, mute| if mute.start <= at { at.max(later(mute.end, delay)) } else { at })
    }

    /// Returns an open issue about the same incident, among those for which `look_up` returns an episode and a severity.
    pub(crate) fn cover(
        &self,
        issue: &IssueEvent,
        look_up: impl Fn(&IssueKey) -> Option<(EpisodeId, Severity)>,
    ) -> Option<&IssueKey> {
        self.incidents.open.find_cover(issue, look_up)
    }

    /// Adds the episodes that the `escalate_after` of an integration holds, each with the time of its escalation.
    #[must_use]
    pub fn with_escalations(mut self, integration: Name, times: BTreeMap<EpisodeId, DateTime<Utc>>) -> Self {
        self.escalations.insert(integration, times);
        self
    }

    /// Sets or removes the isolated tenant of an integration, so that the mutes of that tenant apply to it.
    pub fn set_tenant(&mut self, integration: &Name, tenant: Option<&Name>) {
        self.tenants.remove(integration);
        self.tenants.extend(tenant.map(|tenant| (integration.clone(), MuteMatcher::integrations_of(tenant))));
    }

    /// Returns why `integration` does not receive an issue: the mute that lasts longest, an inhibition, or `escalate_after`.
    pub fn reason(&self, issue: &IssueEvent, integration: &str) -> Option<Hold<'_>> {
        let labels = issue.label_view();
        let tenant = self.tenants.get(integration).map(|tenant| &**tenant);
        let name = |mute: &Mute| match tenant {
            Some(tenant) if mute.matcher.integration.as_deref() == Some(tenant) => tenant,
            _ => integration,
        };
        let mute = self.mutes.iter().rfind(|mute| mute.matcher.holds_episode(issue, &labels, Some(name(mute))));
        let inhibition = || self.inhibitions.inhibitor(&issue.key, &labels).map(Hold::Inhibited);
        mute.map(Hold::Mute).or_else(inhibition).or_else(|| self.escalation(issue, integration))
    }

    fn escalation(&self, issue: &IssueEvent, integration: &str) -> Option<Hold<'_>> {
        let at = self.escalations.get(integration)?.get(&issue.episode)?;
        Some(self.suspension(issue).unwrap_or(Hold::Escalation(*at)))
    }

    /// Returns why an issue does not escalate at any time.
    #[doc(hidden)]
    pub fn suspension(&self, issue: &IssueEvent) -> Option<Hold<'_>> {
        self.suspension_for(issue, &Owner::Operator)
    }

    /// Like [`suspension`](Self::suspension), for an issue as `owner` sees it.
    pub(super) fn suspension_for(&self, issue: &IssueEvent, owner: &Owner) -> Option<Hold<'_>> {
        match issue.acknowledgement() {
            Some(_) => Some(Hold::Acknowledged),
            None if is_subsiding(issue) => Some(Hold::Recovering),
            None => self.incidents.acknowledged_cover(issue, owner).map(Hold::Duplicate),
        }
    }

    /// Returns the mute of the kind `alert-group` that holds the members of a group.
    pub(super) fn group_mute(&self, group: &IssueKey, integration: &str) -> Option<&Mute> {
        self.mutes.iter().rfind(|mute| is_for_groups(mute) && mute.matcher.matches(group, integration))
    }

    pub(super) fn mute(&self, id: &Name) -> Option<&Mute> {
        self.mutes.iter().find(|mute| mute.id == *id)
    }

    /// Returns the active mutes.
    pub fn mutes(&self) -> &[Mute] {
        &self.mutes
    }

    /// Returns the open issues that inhibit others.
    pub fn inhibitions(&self) -> &Inhibitions {
        &self.inhibitions
    }
}

/// Returns whether a mute names the kind of a group, or that of the digest.
pub(super) fn is_for_groups(mute: &Mute) -> bool {
    matches!(mute.matcher.kind.as_deref(), Some(ALERT_GROUP | ISSUE_DIGEST))
}

/// Writes the reason for people: `until 2026-11-24 05:00:00 UTC, by anna`, or `inhibited by NodeDown at node a`.
impl fmt::Display for Hold<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mute(mute) => f.write_str(&mute.describe()),
            Self::Inhibited(source) => write!(f, "inhibited by {source}"),
            Self::Escalation(at) => write!(f, "escalates at {}", figure::time(*at)),
            Self::Acknowledged => f.write_str("does not escalate while it is acknowledged"),
            Self::Recovering => f.write_str("does not escalate unless the problem returns"),
            Self::Duplicate(cover) => write!(f, "does not escalate while {cover} is acknowledged"),
        }
    }
}
