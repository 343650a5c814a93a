//! A lane without a [`Pipeline`](crate::Pipeline), for programs that apply mutes and form groups themselves.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, IssueKey};

use crate::lane::{Progress, Subject};
use crate::pipeline::{Placement, Singles, drop_unsent, find_unsent};
use crate::route::group_key;
use crate::{AlertLane, Events, Inhibitions, MuteMatcher};

/// The private pipeline of a lane, and the holds that were set on the lane. It treats each issue as a single one.
#[derive(Debug)]
pub(crate) struct Standalone {
    /// `None` once a `Pipeline` has taken over.
    singles: Option<Singles>,
    mutes: Vec<MuteMatcher>,
    inhibitions: Option<Inhibitions>,
    /// The issues whose hold that `Pipeline` must check again.
    marked: Vec<IssueKey>,
}

impl Standalone {
    pub(crate) fn new() -> Self {
        Self { singles: Some(Singles::default()), mutes: Vec::new(), inhibitions: None, marked: Vec::new() }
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
}

/// The steps of the private pipeline. They do nothing once a `Pipeline` has taken over.
impl AlertLane {
    /// Decides on the issues whose delivery has progressed or whose time has come. Returns when to do so again.
    pub(crate) fn run_standalone(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let singles = self.standalone.singles.as_mut()?;
        singles.decide_due(&self.outbox.take_progressed(), &self.subscription, &mut self.outbox, now);
        singles.wake()
    }

    /// Continues the issues that the outbox has restored. `events`: their last events.
    pub(crate) fn resume_standalone(&mut self, events: &Events, now: DateTime<Utc>) {
        let Some(singles) = &mut self.standalone.singles else { return };
        let name = |last: Progress<'_>| Some(Subject::Issue(last.key()?.clone()).record(last.episode()));
        for event in self.outbox.last_episodes().filter_map(|last| events.get(&name(last)?)) {
            singles.adopt(event, &self.subscription, &self.outbox);
        }
        self.run_standalone(now);
    }

    /// Processes an event that has passed the filter. Returns `false` if the outbox must take it as it is.
    pub(crate) fn offer_standalone(&mut self, event: &Arc<Event>, now: DateTime<Utc>) -> bool {
        let Event::Issue(issue) = &**event else { return false };
        if self.digest().contains(&issue.episode) {
            if issue.is_closed() {
                self.outbox.drop_episode(&issue.key, issue.episode, now);
            }
            return true;
        }
        let has_hold = self.has_own_hold(&issue.key);
        let Some(singles) = &mut self.standalone.singles else { return false };
        let timing = self.subscription.timing(self.outbox.policy(), issue);
        Singles::put(event, &timing, &mut self.outbox, now);
        singles.update(event, Placement { timing, is_held: has_hold, ..Placement::default() }, &mut self.outbox, now);
        true
    }

    /// Applies the holds to an event that the outbox has taken as it is.
    pub(crate) fn hold_standalone(&mut self, event: &Event, now: DateTime<Utc>) {
        self.run_standalone(now);
        if let Event::Issue(issue) = event {
            self.check_hold(&issue.key, now);
        }
    }

    pub(crate) fn check_standalone_duplicates(&mut self, now: DateTime<Utc>) {
        let Some(singles) = &mut self.standalone.singles else { return };
        let held = self.outbox.last_episodes().filter(|last| last.is_held());
        for issue in held.filter_map(Progress::key).cloned().collect::<Vec<_>>() {
            singles.check_duplicate(&issue, &mut self.outbox, now);
        }
    }

    fn has_own_hold(&self, issue: &IssueKey) -> bool {
        self.standalone.holds(issue, self.outbox.integration())
    }

    fn check_hold(&mut self, issue: &IssueKey, now: DateTime<Utc>) {
        let has_hold = self.has_own_hold(issue);
        if let Some(singles) = &mut self.standalone.singles {
            singles.set_hold(issue, has_hold, &mut self.outbox, now);
        }
    }

    fn check_holds(&mut self, now: DateTime<Utc>) {
        let issues: Vec<IssueKey> = self.outbox.last_episodes().filter_map(Progress::key).cloned().collect();
        for issue in &issues {
            self.check_hold(issue, now);
        }
        if self.standalone.singles.is_none() {
            self.standalone.marked = issues;
        }
    }
}

impl AlertLane {
    /// Sets the mutes in effect.
    #[deprecated(note = "use `Pipeline::set_mutes`")]
    pub fn set_mutes(&mut self, mutes: Vec<MuteMatcher>, now: DateTime<Utc>) {
        self.standalone.mutes = mutes;
        self.check_holds(now);
    }

    /// Sets the alerts that mute others.
    #[deprecated(note = "a `Pipeline` applies inhibitions")]
    pub fn set_inhibitions(&mut self, inhibitions: Inhibitions, now: DateTime<Utc>) {
        self.standalone.inhibitions = Some(inhibitions);
        self.check_holds(now);
    }

    /// Returns whether a mute or an inhibition that was set on the lane applies to an issue.
    #[deprecated(note = "use `Holds::reason`")]
    pub fn mutes_issue(&self, issue: &IssueKey) -> bool {
        self.has_own_hold(issue)
    }

    /// Adds the `open` issues that it does not have yet. `may_know`: the destination may have received them from a router
    /// that could not save.
    #[deprecated(note = "use `Pipeline::mark_all`")]
    pub fn reconcile<'a>(&mut self, open: impl Iterator<Item = &'a IssueEvent>, may_know: bool, now: DateTime<Utc>) {
        for issue in open {
            if self.has_issue(&issue.key, issue.episode) {
                continue;
            }
            let event = Event::from(issue.clone()).into();
            if may_know {
                self.offer_again(&event, 0, now);
            } else {
                self.offer(&event, now);
            }
        }
    }

    /// Returns the group that an alert joins; `None` if there is none, or the alert is muted or was offered on its own.
    #[deprecated(note = "use `Integration::group_key`")]
    pub fn group_of(&self, event: &Event) -> Option<IssueKey> {
        let labels = self.subscription.group_labels(event)?;
        let Event::Issue(issue) = event else { return None };
        let joins = !self.has_own_hold(&issue.key) && !self.has(event);
        joins.then(|| group_key(self.outbox.integration(), &labels))
    }

    /// Returns whether an open issue waits for its first message.
    #[deprecated(note = "a `Pipeline` queues a group only when it is due")]
    pub fn is_unsent(&self, issue: &IssueKey) -> bool {
        find_unsent(issue, &self.outbox).is_some()
    }

    /// Drops an issue that waits for its first message, so that its close is not sent either.
    #[deprecated(note = "a `Pipeline` queues a group only when it is due")]
    pub fn withdraw(&mut self, issue: &IssueKey, now: DateTime<Utc>) {
        drop_unsent(issue, &mut self.outbox, now);
        self.run_standalone(now);
    }
}
