//! The deliveries of the groups in which issues were sent. A member of a group has no attempts of its own.

use std::collections::{BTreeMap, BTreeSet};

use tidegate::event::{EpisodeId, IssueEvent, IssueKey, Origin};
use tidegate::router::routing::without_recipient;
use tidegate::router::{About, Attempt, History, Integration, RouterError};

use crate::run::requests::Tools;

/// The stored groups of some issues.
#[derive(Default)]
pub(super) struct Groups {
    /// The last event of each episode of a group.
    episodes: BTreeMap<EpisodeId, IssueEvent>,
    history: History,
}

impl Groups {
    /// Reads the groups to which the present routes assign `issues`.
    pub(super) async fn read(tools: &Tools, issues: &[&IssueEvent]) -> Result<Self, RouterError> {
        let keys_of = |integration| issues.iter().filter_map(move |issue| key(integration, issue));
        let keys: BTreeSet<IssueKey> = tools.integrations.iter().flat_map(keys_of).collect();
        if keys.is_empty() {
            return Ok(Self::default());
        }
        let records = tools.state.records();
        let events = records
            .issues(&tools.state.journal(), |issue| {
                issue.key.origin() == Origin::Group && keys.contains(&without_recipient(&issue.key))
            })
            .await?;
        let history = records.history_of(events.keys().copied()).await?;
        let episodes = events.into_iter().filter_map(|(id, mut events)| Some((id, events.pop()?))).collect();
        Ok(Self { episodes, history })
    }

    /// Returns the attempts of the group of an issue, from the start of the issue on.
    ///
    /// The history does not record which members a message listed.
    pub(super) fn attempts(&self, integration: &Integration, issue: &IssueEvent) -> Vec<&Attempt> {
        let Some(key) = key(integration, issue) else { return Vec::new() };
        let is_candidate = |group: &&IssueEvent| {
            without_recipient(&group.key) == key && !(issue.is_closed() && group.opened_at > issue.at)
        };
        // A member stays in its group when its severity falls, and an open group keeps its key.
        let is_listed = self.episodes.values().filter(is_candidate).any(|group| lists(group, issue));
        let present = integration.group_of(issue);
        let is_its_group = |group: &IssueEvent| {
            is_candidate(&group)
                && (group.key == key
                    || if is_listed { lists(group, issue) } else { present.as_ref() == Some(&group.key) })
        };
        let is_of_its_group = |attempt: &&Attempt| match &attempt.about {
            About::Issue { episode, .. } => self.episodes.get(episode).is_some_and(is_its_group),
            _ => false,
        };
        // An alert can have begun long before it was received.
        let received_at = issue.episode.opened_at().unwrap_or(issue.opened_at);
        let attempts = self.history.attempts.get(integration.name()).into_iter().flatten();
        attempts.filter(|attempt| attempt.at >= received_at).filter(is_of_its_group).collect()
    }
}

fn key(integration: &Integration, issue: &IssueEvent) -> Option<IssueKey> {
    if issue.key.origin() == Origin::Group {
        return None;
    }
    integration.group_key(&integration.select(issue).ok()?)
}

/// Returns whether the last event of a group lists an issue, at any severity.
fn lists(group: &IssueEvent, issue: &IssueEvent) -> bool {
    let mut members = group.key.group().into_iter().flat_map(|content| &content.alerts);
    members.any(|member| member.labels == issue.key.label_view(Some(member.severity)))
}
