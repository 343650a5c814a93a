//! Finds the issues that the response of a person applies to.

use std::collections::BTreeMap;

use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Severity};
use tidegate_sink::OpenAlert;

use super::Integrations;
use crate::engine::issues::Episodes;
use crate::engine::services::is_stream;
use crate::{RouterError, RouterErrorKind};

impl Integrations {
    /// Returns the open issues that an acknowledgement applies to. `origin`: the destination in which it was given.
    pub(in crate::engine) fn select(
        &self,
        episodes: &Episodes,
        origin: Option<&Name>,
        ledger: &Ledger,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        match episodes {
            Episodes::One(episode, seen) => {
                let issues = self.issues_of(*episode, origin, ledger)?;
                let Some(rise) = self.unseen_rise(&issues, *episode, *seen, origin) else { return Ok(issues) };
                let context = format!("nothing was acknowledged: {rise}");
                Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, context))
            }
            Episodes::Many(seen, _) => {
                let applies =
                    |issue: &&IssueEvent| seen.get(&issue.episode).is_some_and(|seen| issue.severity <= *seen);
                Ok(ledger.open().filter(applies).cloned().collect())
            }
        }
    }

    /// Returns the group that a request is about; `None` for an issue or a selection.
    pub(in crate::engine) fn group_of(&self, episodes: &Episodes) -> Option<EpisodeId> {
        match *episodes {
            Episodes::One(episode, _) => self.is_open_group(episode).then_some(episode),
            Episodes::Many(_, group) => group,
        }
    }

    /// Returns the open issues that the mute of an episode applies to. `origin`: the destination in which it was requested.
    pub(in crate::engine) fn select_to_mute(
        &self,
        episode: EpisodeId,
        origin: Option<&Name>,
        ledger: &Ledger,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        let issues = self.issues_of(episode, origin, ledger)?;
        match self.unseen_rise(&issues, episode, Severity::Critical, origin) {
            Some(rise) => Err(RouterError::new(RouterErrorKind::InvalidMute, rise)),
            None => Ok(issues),
        }
    }

    /// Describes the rise, if the `issues` of an episode are more severe than the person has `seen`, or than `origin` shows.
    fn unseen_rise(
        &self,
        issues: &[IssueEvent],
        episode: EpisodeId,
        seen: Severity,
        origin: Option<&Name>,
    ) -> Option<String> {
        let shown = match (origin, issues.first()) {
            (Some(origin), Some(issue)) if !self.is_open_group(episode) => self.shown_severity(origin, &issue.key),
            _ => None,
        };
        let seen = shown.map_or(seen, |shown| shown.min(seen));
        let risen = issues.iter().map(|issue| issue.severity).max().filter(|highest| *highest > seen)?;
        Some(format!("the severity has risen from {seen} to {risen}; check the issue again"))
    }

    /// Returns the open issues that an episode stands for: its issue, or members of its group. A person who responds in the
    /// destination `origin` has seen only the members that it shows.
    fn issues_of(
        &self,
        episode: EpisodeId,
        origin: Option<&Name>,
        ledger: &Ledger,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        let continued = || self.all.values().find_map(|state| state.alerts.continuation(episode));
        let find = |episode| ledger.open().find(|issue| issue.episode == episode);
        if let Some(issue) = find(episode).or_else(|| find(continued()?)) {
            return Ok(vec![issue.clone()]);
        }
        let members: Vec<IssueEvent> = match origin {
            None => self.firing_members(episode, ledger).cloned().collect(),
            Some(_) => self.shown_members(episode, ledger).cloned().collect(),
        };
        if members.is_empty() {
            let context = if self.is_open_group(episode) {
                format!("all alerts of the group {episode} are muted, inhibited or resolved")
            } else {
                format!("there is no open issue with the episode {episode}")
            };
            return Err(RouterError::new(RouterErrorKind::NotFound, context));
        }
        Ok(members)
    }

    /// Returns the alerts that another stream continues, each with the episode of that stream.
    pub(in crate::engine) fn continued_alerts(&self, ledger: &Ledger) -> Vec<(IssueEvent, EpisodeId)> {
        let mut continued = Vec::new();
        for stream in ledger.open().filter(|issue| is_stream(issue)) {
            let alerts = self.all.values().filter_map(|state| state.alerts.continued_alert(stream));
            continued.extend(alerts.map(|alert| (alert, stream.episode)));
        }
        continued
    }

    fn is_open_group(&self, episode: EpisodeId) -> bool {
        self.all.values().flat_map(|state| state.pipeline.open_groups()).any(|group| group.episode == episode)
    }

    /// Returns the members of a group that are not held.
    pub(in crate::engine) fn firing_members<'a>(
        &'a self,
        group: EpisodeId,
        ledger: &'a Ledger,
    ) -> impl Iterator<Item = &'a IssueEvent> {
        let members = self.all.values().flat_map(move |state| state.pipeline.members(group));
        members.filter_map(|member| ledger.find_episode(&member.key, member.episode))
    }

    /// Returns the open members that the destination shows for a group, unless they are more severe than shown.
    fn shown_members<'a>(&'a self, group: EpisodeId, ledger: &'a Ledger) -> impl Iterator<Item = &'a IssueEvent> {
        let shown = self.all.values().flat_map(move |state| state.pipeline.shown_members(group, &state.alerts));
        shown.filter_map(|(member, severity)| ledger.find(member).filter(|issue| issue.severity <= severity))
    }

    /// Returns the highest severity with which a destination shows an issue on its own.
    fn shown_severity(&self, destination: &Name, issue: &IssueKey) -> Option<Severity> {
        let lanes = self.all.values().map(|state| &state.alerts).filter(|lane| lane.destination() == destination);
        lanes.filter_map(|lane| lane.shown_severity(issue)).max()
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
            // Another stream of a stopped service may continue the alert.
            let heir = || ledger.open().take_while(|_| alert.episode != present).find(|issue| issue.episode == present);
            let issue = issue.filter(|issue| issue.episode == present).or_else(heir)?;
            alert.acknowledgement = state.integration.view(issue).acknowledgement().cloned();
            Some((alert, present))
        };
        state.alerts.open_alerts(only).filter_map(if_open).collect()
    }
}
