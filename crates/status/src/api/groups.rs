//! The deliveries of the groups that an issue belongs to.

use std::collections::BTreeMap;

use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Origin};
use tidegate_router::{About, Integration, Records, RouterError};

use super::issues::IssueAttempt;

/// An episode of a group, with its attempts while a member was open.
#[derive(Debug)]
pub(crate) struct GroupAttempts {
    pub(crate) integration: Name,
    pub(crate) episode: EpisodeId,
    /// Whether the integration had received the group before the member opened.
    pub(crate) was_delivered: bool,
    /// Oldest first.
    pub(crate) attempts: Vec<IssueAttempt>,
}

/// Returns the groups that the present routes give an issue. `open` has the open issues and groups.
pub(super) async fn of_member(
    records: &Records,
    integrations: &[Integration],
    open: &[IssueEvent],
    member: &IssueEvent,
) -> Result<Vec<GroupAttempts>, RouterError> {
    let key_in = |integration: &Integration| integration.group_key(&integration.select(member).ok()?);
    let keys: Vec<IssueKey> = integrations.iter().filter_map(key_in).collect();
    if keys.is_empty() || member.key.origin() == Origin::Group {
        return Ok(Vec::new());
    }
    let history = if member.is_closed() {
        // Only the history has the episodes of closed groups.
        records.history(|about| matches!(about, About::Issue { key, .. } if keys.contains(key))).await?
    } else {
        let groups = open.iter().filter(|issue| keys.contains(&issue.key));
        records.history_of(groups.map(|group| group.episode).collect::<Vec<_>>()).await?
    };
    let received_at = member.episode.opened_at().unwrap_or(member.opened_at);
    let mut groups = BTreeMap::new();
    for (integration, attempts) in history.attempts {
        for attempt in attempts {
            let About::Issue { episode, .. } = attempt.about else { continue };
            let new = || GroupAttempts {
                integration: integration.clone(),
                episode,
                was_delivered: false,
                attempts: Vec::new(),
            };
            let group = groups.entry((integration.clone(), episode)).or_insert_with(new);
            if attempt.at < received_at {
                group.was_delivered |= attempt.outcome == "accepted";
            } else if !member.is_closed() || attempt.at <= member.at {
                group.attempts.extend(IssueAttempt::new(&integration, attempt));
            }
        }
    }
    Ok(groups.into_values().filter(|group| !group.attempts.is_empty()).collect())
}
