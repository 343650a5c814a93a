//! What has happened in the run of a schedule: the open issues, and the requests to the destinations.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidegate_event::{EpisodeId, IssueKey, Severity};
use tidegate_sink::Delivery;

use super::schedule::{Extra, Schedule, Step, issue};
use super::{Action, Message};
use crate::simulation::clock::Round;

/// Half a round. The even ones end before the step, the odd ones after it.
pub(super) type Moment = usize;

#[derive(Default)]
pub(super) struct Trace {
    /// The open issues at the end of each moment.
    pub(super) moments: Vec<BTreeMap<&'static str, OpenIssue>>,
    /// In their order, for each destination.
    pub(super) requests: Vec<Request>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct OpenIssue {
    pub(super) episode: EpisodeId,
    pub(super) severity: Severity,
    pub(super) is_acknowledged: bool,
    pub(super) is_recovered: bool,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) moment: Moment,
    pub(super) destination: usize,
    /// The same for all requests about one message or incident.
    pub(super) alert: EpisodeId,
    /// The same for all episodes of its issue or group.
    pub(super) key: IssueKey,
    pub(super) is_accepted: bool,
    /// Whether its title shows a recovery.
    pub(super) is_recovered: bool,
    pub(super) delivery: Delivery,
    /// The issues that it lists as firing; none in a close.
    pub(super) listed: BTreeMap<&'static str, Severity>,
    /// `None` if it has failed, or is only repeated after a crash.
    pub(super) message: Option<Message>,
}

/// A trace with its schedule.
pub(super) struct Run<'a> {
    pub(super) schedule: &'a Schedule,
    pub(super) trace: &'a Trace,
}

/// Returns the number of moments in some rounds.
pub(super) fn moments(rounds: Round) -> Moment {
    2 * usize::try_from(rounds).expect("a short schedule")
}

impl Request {
    pub(super) fn rings(&self) -> bool {
        let rings = [Action::Open, Action::HigherSeverity, Action::NewMember, Action::Reminder];
        self.message.as_ref().is_some_and(|message| rings.contains(&message.action))
    }
}

impl Run<'_> {
    /// Returns each step with its moment.
    pub(super) fn steps(&self) -> impl Iterator<Item = (Moment, Step)> {
        self.schedule.rounds().map(|(round, step)| (moments(round) + 1, step))
    }

    /// Returns each open issue of each moment.
    pub(super) fn issues(&self) -> impl Iterator<Item = (Moment, &'static str, OpenIssue)> {
        let all = self.trace.moments.iter().enumerate();
        all.flat_map(|(moment, issues)| issues.iter().map(move |(id, open)| (moment, *id, *open)))
    }

    pub(super) fn issue(&self, id: &str, moment: Moment) -> Option<OpenIssue> {
        self.trace.moments.get(moment)?.get(id).copied()
    }

    /// Returns the moment in which the episode has opened that an issue has at `moment`.
    pub(super) fn start(&self, id: &str, moment: Moment) -> Moment {
        let episode = |moment| self.issue(id, moment).map(|open| open.episode);
        (0..=moment).find(|earlier| episode(*earlier) == episode(moment)).unwrap_or(moment)
    }

    /// Returns whether a problem exists, does not change and is not held throughout some moments.
    pub(super) fn is_steady(&self, id: &str, during: RangeInclusive<Moment>) -> bool {
        let first = self.issue(id, *during.start());
        first.is_some_and(|first| !first.is_recovered)
            && during.into_iter().all(|moment| self.issue(id, moment) == first && !self.may_be_held(id, moment))
    }

    pub(super) fn is_muted(&self, id: &str, moment: Moment) -> bool {
        let end = |(at, step)| match step {
            Step::Mute(node, rounds) if node == issue(id).node => Some(at - 1 + moments(rounds)),
            Step::Unmute(node) if node == issue(id).node => Some(at),
            _ => None,
        };
        self.steps().take_while(|(at, _)| *at <= moment).filter_map(end).last().is_some_and(|end| moment < end)
    }

    /// Returns whether an issue is muted or inhibited.
    pub(super) fn has_hold(&self, id: &str, moment: Moment) -> bool {
        let can_be_inhibited = issue(id).name == "Slow" && issue(id).node == "a";
        self.is_muted(id, moment) || (can_be_inhibited && self.issue("down-a", moment).is_some())
    }

    /// Returns whether an issue has a hold, or may be in the delay after one.
    pub(super) fn may_be_held(&self, id: &str, moment: Moment) -> bool {
        let route = self.schedule.route(issue(id));
        let delay = moments(route.group_interval.or(route.group_wait).unwrap_or(0));
        (moment.saturating_sub(delay)..=moment).any(|moment| self.has_hold(id, moment))
    }

    /// Returns the longest time for which a destination may collect changes before it sends a new issue.
    pub(super) fn longest_wait(&self) -> Moment {
        let waits = self.schedule.routes.iter().flat_map(|route| [route.group_wait, route.group_interval]);
        moments(waits.flatten().chain([self.schedule.update_interval, 1]).max().unwrap_or(0))
    }

    /// Returns whether a destination accepts all requests in some moments, and has had a round to recover before them.
    pub(super) fn works(&self, destination: usize, during: RangeInclusive<Moment>) -> bool {
        !self.steps().any(|(at, step)| match step {
            Step::Outage(index, rounds) | Step::Extra(Extra::Reject(index, rounds)) => {
                index == destination && at <= *during.end() && *during.start() <= at + moments(rounds)
            }
            _ => false,
        })
    }

    pub(super) fn has_restarted(&self, until: Moment) -> bool {
        self.steps().any(|(at, step)| at <= until && matches!(step, Step::Crash | Step::Rename))
    }

    /// Returns whether all destinations have worked up to a moment.
    pub(super) fn all_work(&self, until: Moment) -> bool {
        (0..self.schedule.destinations.len()).all(|destination| self.works(destination, 0..=until))
    }

    /// Returns the requests that a destination has accepted in some moments.
    pub(super) fn accepted(
        &self,
        destination: usize,
        during: RangeInclusive<Moment>,
    ) -> impl DoubleEndedIterator<Item = &Request> {
        let is_accepted = move |request: &&Request| request.destination == destination && request.is_accepted;
        self.trace.requests.iter().filter(is_accepted).filter(move |request| during.contains(&request.moment))
    }

    /// Returns the last accepted request about the alert that has last listed an issue.
    pub(super) fn last_of_alert(&self, destination: usize, id: &str, moment: Moment) -> Option<&Request> {
        let alert = self.accepted(destination, 0..=moment).rfind(|request| request.listed.contains_key(id))?.alert;
        self.accepted(destination, 0..=moment).rfind(|request| request.alert == alert)
    }

    /// Returns the request with which a destination shows the present episode of an issue as firing.
    pub(super) fn showing(&self, destination: usize, id: &str, moment: Moment) -> Option<&Request> {
        self.issue(id, moment)?;
        let last = self.last_of_alert(destination, id, moment)?;
        (last.listed.contains_key(id) && last.moment >= self.start(id, moment)).then_some(last)
    }

    /// Returns whether the last message of a destination about an issue lists it as firing. It can be of an earlier episode.
    pub(super) fn lists(&self, destination: usize, id: &str, moment: Moment) -> bool {
        self.last_of_alert(destination, id, moment).is_some_and(|last| last.listed.contains_key(id))
    }
}
