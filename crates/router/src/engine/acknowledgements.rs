//! Requests to acknowledge issues. An acknowledgement is part of the events of its issue, so the ledger keeps it.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_delivery::later;
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, Severity, time};

use super::Engine;
use super::requests::{ACKNOWLEDGEMENT_STAYS, Reply, Requested};
use crate::{RouterError, RouterErrorKind};

/// A request to give an acknowledgement, or to take it back.
#[derive(Debug)]
pub(crate) enum AcknowledgementChange {
    Give(Acknowledgement),
    /// With the author.
    TakeBack(String),
}

/// The episodes that a request applies to.
#[derive(Debug)]
pub(crate) enum Episodes {
    /// An issue or a group. It must be open.
    One(EpisodeId),
    /// An issue or a group. It must be open, and at most this severe.
    UpTo(EpisodeId, Severity),
    /// Issues, each with its highest severity. Groups, closed episodes and more severe ones are skipped.
    Many(BTreeMap<EpisodeId, Severity>),
}

/// The members of a group that a request applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Firing,
    /// Only those that the destination shows. The person who responds there has not seen the others.
    Shown,
}

impl AcknowledgementChange {
    fn scope(&self) -> Scope {
        match self {
            Self::Give(given) if given.origin.is_some() => Scope::Shown,
            Self::Give(_) | Self::TakeBack(_) => Scope::Firing,
        }
    }
}

impl Engine {
    /// Changes the acknowledgement of issues. Replies once that is saved.
    pub(super) fn request_acknowledgement(
        &mut self,
        episodes: &Episodes,
        change: &AcknowledgementChange,
        reply: Reply,
    ) {
        // The caller has stopped waiting, and may have reported an error.
        if reply.is_closed() {
            return;
        }
        let issues = match episodes {
            Episodes::One(episode) => self.issues_of(*episode, change.scope()),
            Episodes::UpTo(episode, seen) => self.issues_up_to(*episode, *seen),
            Episodes::Many(episodes) => Ok(self.issues_among(episodes)),
        };
        match issues.and_then(|issues| self.change_acknowledgement(issues, change)) {
            // A repeated request waits too, because the first one may not be saved yet.
            Ok(before) => self.await_save(Requested::Acknowledgement(before), reply),
            Err(error) => drop(reply.send(Err(error))),
        }
    }

    /// Returns the previous events of the issues that have changed.
    fn change_acknowledgement(
        &mut self,
        mut issues: Vec<IssueEvent>,
        change: &AcknowledgementChange,
    ) -> Result<Vec<IssueEvent>, RouterError> {
        let now = self.now();
        let acknowledgement = match change {
            AcknowledgementChange::Give(new) => {
                validate(new, now)?;
                issues.retain(|issue| issue.acknowledgement().is_none_or(|old| replaces(new, old)));
                Some(self.with_default_end(new.clone(), now))
            }
            AcknowledgementChange::TakeBack(_) => {
                issues.retain(|issue| issue.acknowledgement().is_some());
                None
            }
        };
        self.check_store(ACKNOWLEDGEMENT_STAYS)?;
        for issue in &issues {
            if let AcknowledgementChange::TakeBack(author) = change {
                self.state.next().add([self.stories.take_back(issue.episode, author, now)]);
            }
            let event = self.ledger.acknowledge(&issue.key, acknowledgement.clone(), now);
            self.emit(event);
        }
        Ok(issues)
    }

    fn with_default_end(&self, acknowledgement: Acknowledgement, now: DateTime<Utc>) -> Acknowledgement {
        match self.acknowledgement_timeout {
            Some(timeout) if acknowledgement.until.is_none() => acknowledgement.with_until(later(now, timeout)),
            _ => acknowledgement,
        }
    }

    /// Returns the open issues that an episode stands for: its issue, or members of its group.
    pub(super) fn issues_of(&self, episode: EpisodeId, scope: Scope) -> Result<Vec<IssueEvent>, RouterError> {
        let continued = || self.integrations.values().find_map(|state| state.alerts.continuation(episode));
        let find = |episode| self.ledger.open().find(|issue| issue.episode == episode);
        if let Some(issue) = find(episode).or_else(|| find(continued()?)) {
            return Ok(vec![issue.clone()]);
        }
        let members = self.integrations.values().flat_map(|state| {
            let applies =
                move |member: &&IssueEvent| scope == Scope::Firing || state.pipeline.shows(&member.key, &state.alerts);
            state.pipeline.members(episode).filter(applies)
        });
        let open = |member: &IssueEvent| self.ledger.find(&member.key).filter(|issue| issue.episode == member.episode);
        let members: Vec<IssueEvent> = members.filter_map(open).cloned().collect();
        if members.is_empty() {
            let mut groups = self.integrations.values().flat_map(|state| state.pipeline.open_groups());
            let context = if groups.any(|group| group.episode == episode) {
                format!("all alerts of the group {episode} are muted, inhibited or resolved")
            } else {
                format!("there is no open issue with the episode {episode}")
            };
            return Err(RouterError::new(RouterErrorKind::NotFound, context));
        }
        Ok(members)
    }

    /// Returns the open issues that an episode stands for, or an error if one is more severe than `seen`.
    fn issues_up_to(&self, episode: EpisodeId, seen: Severity) -> Result<Vec<IssueEvent>, RouterError> {
        let issues = self.issues_of(episode, Scope::Firing)?;
        let Some(risen) = issues.iter().map(|issue| issue.severity).max().filter(|highest| *highest > seen) else {
            return Ok(issues);
        };
        let context =
            format!("nothing was acknowledged: the severity has risen from {seen} to {risen}; check the issue again");
        Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, context))
    }

    /// Returns the open issues that are listed, and at most as severe as listed.
    fn issues_among(&self, episodes: &BTreeMap<EpisodeId, Severity>) -> Vec<IssueEvent> {
        let applies = |issue: &&IssueEvent| episodes.get(&issue.episode).is_some_and(|seen| issue.severity <= *seen);
        self.ledger.open().filter(applies).cloned().collect()
    }

    /// Gives issues the acknowledgement of their event `before`, because the change could not be saved.
    pub(super) fn restore_acknowledgements(&mut self, before: &[IssueEvent]) {
        let now = self.now();
        for before in before {
            let Some(issue) = self.ledger.find(&before.key).filter(|issue| issue.episode == before.episode) else {
                continue;
            };
            let acknowledgement = before.acknowledgement().filter(|_| issue.severity <= before.severity);
            let event = self.ledger.acknowledge(&before.key, acknowledgement.cloned(), now);
            self.state.next().add(event.as_ref().and_then(|event| self.stories.undo(event)));
            self.emit(event);
        }
    }
}

fn validate(acknowledgement: &Acknowledgement, now: DateTime<Utc>) -> Result<(), RouterError> {
    let invalid = |context| Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, context));
    if acknowledgement.author.trim().is_empty() {
        return invalid("the author is empty; give the name of the person".to_owned());
    }
    match acknowledgement.until {
        Some(until) if until <= now => invalid(format!("the end {} is not in the future", time::format(until))),
        _ => Ok(()),
    }
}

/// Returns whether an acknowledgement has a new note or end. Otherwise the first one stays: a pager reports ours as its own.
fn replaces(new: &Acknowledgement, old: &Acknowledgement) -> bool {
    let has_new_note = !new.note.is_empty() && new.note != old.note;
    let has_new_end = new.until.is_some() && new.until != old.until;
    new.origin.is_none() && (has_new_note || has_new_end)
}
