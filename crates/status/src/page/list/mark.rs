//! The deliveries of a row as one mark.

use std::collections::{BTreeMap, HashMap};

use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Resource};
use tidegate_router::{
    Attempt, Health, Holds, ISSUE_DIGEST, Integration, IntegrationStatus, Records, RouterError, Snapshot,
};

use super::search::is_message;
use crate::api::issues::{DeliveryState, delivery};

/// How far an issue has got in an integration. A mark shows the last of these that applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    #[default]
    NotSent,
    Muted,
    /// A closed member of a group, whose own delivery is not recorded.
    Grouped,
    Delivered,
    Waiting,
    Failed,
}

impl Reach {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::NotSent => "not sent",
            Self::Muted => "muted",
            Self::Grouped => "grouped",
            Self::Delivered => "delivered",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
        }
    }
}

/// The state in each integration that receives an issue.
#[derive(Default)]
pub(super) struct Mark(BTreeMap<Name, Reach>);

impl Mark {
    pub(super) fn reach(&self) -> Reach {
        self.0.values().copied().max().unwrap_or_default()
    }

    pub(super) fn details(&self) -> String {
        let states = self.0.iter().map(|(name, reach)| format!("{name}: {}", reach.label()));
        if self.0.is_empty() { "No integration receives it".to_owned() } else { states.collect::<Vec<_>>().join(", ") }
    }
}

/// Reads the marks of the visible rows.
pub(super) struct Marks<'a> {
    records: &'a Records,
    integrations: &'a [Integration],
    snapshot: &'a Snapshot,
    holds: &'a Holds,
    /// The open groups and digests. Integrations with the same destination have the same keys.
    messages: HashMap<&'a IssueKey, Vec<&'a IssueEvent>>,
    /// The attempts of those that were read.
    attempts: HashMap<(&'a Name, EpisodeId), Vec<Attempt>>,
}

impl<'a> Marks<'a> {
    pub(super) fn new(
        records: &'a Records,
        integrations: &'a [Integration],
        snapshot: &'a Snapshot,
        holds: &'a Holds,
    ) -> Self {
        let mut messages: HashMap<_, Vec<_>> = HashMap::new();
        for message in snapshot.issues.iter().filter(|issue| is_message(issue)) {
            messages.entry(&message.key).or_default().push(message);
        }
        Self { records, integrations, snapshot, holds, messages, attempts: HashMap::new() }
    }

    pub(super) async fn read(&mut self, issues: &[&IssueEvent]) -> Result<Mark, RouterError> {
        let mut mark = Mark::default();
        for integration in self.integrations {
            for issue in issues {
                let reach = self.reach(integration, issue).await?;
                if reach != Reach::NotSent {
                    let worst = mark.0.entry(integration.name().clone()).or_default();
                    *worst = reach.max(*worst);
                }
            }
        }
        Ok(mark)
    }

    async fn reach(&mut self, integration: &'a Integration, issue: &IssueEvent) -> Result<Reach, RouterError> {
        let Ok(selection) = integration.select(issue) else { return Ok(Reach::NotSent) };
        let is_firing = !issue.is_closed() && self.holds.reason(issue, integration.name()).is_none();
        let in_group = match integration.group_key(&selection).filter(|_| is_firing) {
            Some(group) => self.reach_in(&group, integration, issue).await?,
            None => Reach::Grouped,
        };
        // The usual case needs no look-ups for the member.
        if in_group == Reach::Delivered {
            return Ok(in_group);
        }
        let (delivery, attempts) = delivery(self.records, integration, self.holds, &issue.clone().into()).await?;
        Ok(match delivery.state {
            DeliveryState::Excluded => Reach::NotSent,
            // An escalation is not due yet, so nobody has missed it.
            DeliveryState::Waiting if attempts.is_empty() && delivery.details.is_some() => Reach::Waiting,
            DeliveryState::Muted => Reach::Muted,
            DeliveryState::Grouped => in_group,
            DeliveryState::Digest if issue.is_closed() => Reach::Grouped,
            DeliveryState::Digest => {
                let digest = IssueKey::new(ISSUE_DIGEST, Resource::new().with_part(integration.name().clone()));
                self.reach_in(&digest, integration, issue).await?
            }
            _ => self.judge(integration, issue, &attempts.iter().collect::<Vec<_>>()),
        })
    }

    /// Returns how far an issue has got as a part of a group or the digest.
    async fn reach_in(
        &mut self,
        key: &IssueKey,
        integration: &'a Integration,
        issue: &IssueEvent,
    ) -> Result<Reach, RouterError> {
        let messages = self.messages.get(key).cloned().unwrap_or_default();
        // Earlier messages of the group did not list this member.
        let received_at = issue.episode.opened_at().unwrap_or(issue.opened_at);
        let lists_it = |message: &&IssueEvent| message.at >= received_at && message.severity >= issue.severity;
        // Each stored attempt holds the alerts of its group, so reading them would take most of the time of a page.
        if !messages.is_empty() && messages.iter().all(lists_it) && self.has_delivered_all(integration) {
            return Ok(Reach::Delivered);
        }
        for message in &messages {
            let key = (integration.name(), message.episode);
            if !self.attempts.contains_key(&key) {
                let attempts = self.records.attempts(integration.name(), &(*message).clone().into()).await?;
                self.attempts.insert(key, attempts);
            }
        }
        let attempts = messages.iter().filter_map(|message| self.attempts.get(&(integration.name(), message.episode)));
        let attempts: Vec<_> = attempts.flatten().filter(|attempt| attempt.at >= received_at).collect();
        Ok(self.judge(integration, issue, &attempts))
    }

    fn status(&self, integration: &Integration) -> Option<&IntegrationStatus> {
        self.snapshot.integrations.iter().find(|status| status.name == *integration.name())
    }

    /// Returns whether the service has accepted every event so far.
    fn has_delivered_all(&self, integration: &Integration) -> bool {
        self.status(integration).is_some_and(|status| {
            let has_losses = status.dead_letters > 0 || status.rejected > 0 || status.given_up > 0;
            status.health == Health::Working && status.issues_waiting == 0 && !has_losses
        })
    }

    /// A failed update does not count once the issue was delivered with its severity.
    fn judge(&self, integration: &Integration, issue: &IssueEvent, attempts: &[&Attempt]) -> Reach {
        let is_accepted = |attempt: &&Attempt| attempt.outcome == "accepted";
        if attempts.iter().any(|attempt| is_accepted(attempt) && attempt.severity >= issue.severity) {
            Reach::Delivered
        } else if attempts.last().is_some_and(|last| !is_accepted(last))
            || self.status(integration).is_some_and(|status| status.health != Health::Working)
        {
            Reach::Failed
        } else {
            Reach::Waiting
        }
    }
}
