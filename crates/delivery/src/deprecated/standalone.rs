//! A lane without a [`Pipeline`](crate::Pipeline), for programs that apply mutes and form groups themselves.
//!
//! It runs the pipeline's code for single issues until a `Pipeline` takes over the lane. Every lane also uses it while it
//! restores its records.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueKey};

use crate::lane::{Outbox, Progress};
use crate::pipeline::{Placement, Singles};
use crate::{Inhibitions, MuteMatcher, Subscription};

/// The private pipeline of a lane, and the holds that were set on the lane. It treats each issue as a single one.
#[derive(Debug, Default)]
pub(crate) struct Standalone {
    /// `None` once a `Pipeline` has taken over.
    singles: Option<Singles>,
    pub(super) mutes: Vec<MuteMatcher>,
    pub(super) inhibitions: Option<Inhibitions>,
    /// The issues whose hold that `Pipeline` must check again.
    marked: Vec<IssueKey>,
}

impl Standalone {
    pub(crate) fn new(singles: Singles) -> Self {
        Self { singles: Some(singles), ..Self::default() }
    }

    /// Ends the private pipeline. Returns its issues the first time.
    pub(crate) fn hand_over(&mut self) -> Option<Singles> {
        self.singles.take()
    }

    pub(crate) fn take_marked(&mut self) -> Vec<IssueKey> {
        std::mem::take(&mut self.marked)
    }

    pub(crate) fn holds(&self, issue: &IssueKey, integration: &str) -> bool {
        self.mutes.iter().any(|mute| mute.matches(issue, integration))
            || self.inhibitions.as_ref().is_some_and(|inhibitions| inhibitions.source_of(issue).is_some())
    }

    /// Decides on the issues whose delivery has progressed or whose time has come. Returns when to do so again.
    pub(crate) fn run(
        &mut self,
        subscription: &Subscription,
        outbox: &mut Outbox,
        now: DateTime<Utc>,
    ) -> Option<DateTime<Utc>> {
        let singles = self.singles.as_mut()?;
        singles.decide_due(&outbox.take_progressed(), subscription, outbox, now);
        singles.wake()
    }

    /// Processes an event that has passed the filter. Returns `false` if the outbox must take it as it is.
    pub(crate) fn offer(
        &mut self,
        event: &Arc<Event>,
        subscription: &Subscription,
        outbox: &mut Outbox,
        now: DateTime<Utc>,
    ) -> bool {
        let Event::Issue(issue) = &**event else { return false };
        if outbox.digest().contains(&issue.episode) {
            if issue.is_closed() {
                outbox.drop_episode(&issue.key, issue.episode, now);
            }
            return true;
        }
        let is_held = self.holds(&issue.key, outbox.integration());
        let Some(singles) = &mut self.singles else { return false };
        let timing = subscription.timing(outbox.policy(), issue);
        Singles::put(event, &timing, outbox, now);
        singles.update(event, Placement { timing, is_held, ..Placement::default() }, outbox, now);
        true
    }

    pub(crate) fn check_duplicates(&mut self, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(singles) = &mut self.singles else { return };
        let held = outbox.last_episodes().filter(|last| last.is_held());
        for issue in held.filter_map(Progress::key).cloned().collect::<Vec<_>>() {
            singles.check_duplicate(&issue, outbox, now);
        }
    }

    pub(crate) fn check_hold(&mut self, issue: &IssueKey, outbox: &mut Outbox, now: DateTime<Utc>) {
        let has_hold = self.holds(issue, outbox.integration());
        if let Some(singles) = &mut self.singles {
            singles.set_hold(issue, has_hold, outbox, now);
        }
    }

    pub(super) fn check_holds(&mut self, outbox: &mut Outbox, now: DateTime<Utc>) {
        let issues: Vec<IssueKey> = outbox.last_episodes().filter_map(Progress::key).cloned().collect();
        for issue in &issues {
            self.check_hold(issue, outbox, now);
        }
        if self.singles.is_none() {
            self.marked = issues;
        }
    }
}
