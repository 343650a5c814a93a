//! Finds the issues that the response of a person applies to.

use std::collections::BTreeMap;

use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, IssueEvent, Name};
use tidegate_sink::OpenAlert;

use super::Integrations;
use crate::engine::issues::{Episodes, Scope};
use crate::{RouterError, RouterErrorKind};

impl Integrations {
    /// Returns the open issues that an acknowledgement applies to.
    pub(in crate::engine) fn select(
        &self,
        episodes: &Episodes,
        scope: Scope,
        ledger: &Ledger,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        match episodes {
            Episodes::One(episode, seen) => {
                let issues = self.issues_of(*episode, scope, ledger)?;
                let highest = issues.iter().map(|issue| issue.severity).max();
                let Some(risen) = highest.filter(|highest| highest > seen) else { return Ok(issues) };
                let context = format!(
                    "nothing was acknowledged: the severity has risen from {seen} to {risen}; check the issue again"
                );
                Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, context))
            }
            Episodes::Many(seen) => {
                let applies =
                    |issue: &&IssueEvent| seen.get(&issue.episode).is_some_and(|seen| issue.severity <= *seen);
                Ok(ledger.open().filter(applies).cloned().collect())
            }
        }
    }

    /// Returns the open issues that an episode stands for: its issue, or members of its group.
    pub(in crate::engine) fn issues_of(
        &self,
        episode: EpisodeId,
        scope: Scope,
        ledger: &Ledger,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        let continued = || self.all.values().find_map(|state| state.alerts.continuation(episode));
        let find = |episode| ledger.open().find(|issue| issue.episode == episode);
        if let Some(issue) = find(episode).or_else(|| find(continued()?)) {
            return Ok(vec![issue.clone()]);
        }
        let members = self.all.values().flat_map(|state| {
            let applies =
                move |member: &&IssueEvent| scope == Scope::Firing || state.pipeline.shows(&member.key, &state.alerts);
            state.pipeline.members(episode).filter(applies)
        });
        let open = |member: &IssueEvent| ledger.find(&member.key).filter(|issue| issue.episode == member.episode);
        let members: Vec<IssueEvent> = members.filter_map(open).cloned().collect();
        if members.is_empty() {
            let mut groups = self.all.values().flat_map(|state| state.pipeline.open_groups());
            let context = if groups.any(|group| group.episode == episode) {
                format!("all alerts of the group {episode} are muted, inhibited or resolved")
            } else {
                format!("there is no open issue with the episode {episode}")
            };
            return Err(RouterError::new(RouterErrorKind::NotFound, context));
        }
        Ok(members)
    }

    /// Returns the open alerts of an integration, each with its present episode. With `only`, it returns just those that were
    /// sent with that episode.
    pub(in crate::engine) fn open_alerts(
        &self,
        name: &Name,
        only: Option<EpisodeId>,
        ledger: &Ledger,
    ) -> Vec<(OpenAlert, EpisodeId)> {
        let Some(state) = self.all.get(name) else { return Vec::new() };
        let groups: BTreeMap<_, _> = state.pipeline.open_groups().map(|group| (&group.key, group)).collect();
        let if_open = |(mut alert, present): (OpenAlert, EpisodeId)| {
            let issue = ledger.find(&alert.key).or_else(|| groups.get(&alert.key).copied());
            alert.acknowledgement = issue.filter(|issue| issue.episode == present)?.acknowledgement().cloned();
            Some((alert, present))
        };
        state.alerts.open_alerts(only).filter_map(if_open).collect()
    }
}
