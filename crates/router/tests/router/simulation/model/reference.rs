//! The rules for notifications, acknowledgements and escalation. It shares no code with the router, and reloads, renames
//! and crashes change nothing in it, apart from `Group::restart` and `failing_since`.

mod group;

use std::collections::BTreeMap;
use std::ops::Range;

use tidegate_event::Severity;

use self::group::{Group, Standing};
use super::schedule::{GroupBy, Issue, Route, Schedule, Service, Step, issue};
use super::{Action, Message};
use crate::simulation::clock::Round;

/// How long a closed episode counts.
const HOUR: Round = 12;

/// The result of a schedule.
#[derive(Default)]
pub(super) struct Expected {
    /// The messages that the destinations must accept, sorted.
    pub(super) messages: Vec<Message>,
    /// Whether a hold applied while a resolved message waited. The router may then drop that message.
    pub(super) may_omit_resolved: bool,
    /// Where the rules allow several results: from this destination and this round on.
    pub(super) doubts: Vec<(usize, Round)>,
}

struct Episode {
    severity: Severity,
    start: Round,
    /// The round from which `escalate_after` counts.
    since: Round,
    /// The round in which a hold or a rise has restarted that time.
    restarted_at: Option<Round>,
    /// Whether the time starts again at the end of its hold.
    is_held: bool,
    was_inhibited: bool,
    /// The rounds in which its last acknowledgement applies.
    acknowledged: Range<Round>,
}

impl Episode {
    fn restart(&mut self, now: Round) {
        self.since = now;
        self.restarted_at = Some(now);
    }
}

#[derive(Default)]
struct Destination {
    /// By route, `group_by` and value.
    groups: BTreeMap<(usize, GroupBy, &'static str), Group>,
    outage_until: Round,
    /// The first failed request since the last success, restart or reload.
    failing_since: Option<Round>,
    /// The messages that are due.
    queue: Vec<Message>,
}

impl Destination {
    fn group_of(&mut self, issue: Issue, routes: &[Route]) -> &mut Group {
        let index = issue.route % routes.len();
        let mut route = routes[index];
        if issue.severity.is_none() {
            route = Route { group_by: GroupBy::NoGroups, group_wait: None, ..route };
        }
        let value = match route.group_by {
            GroupBy::NoGroups => issue.id,
            GroupBy::OneGroup => "",
            GroupBy::Name => issue.name,
            GroupBy::Node => issue.node,
        };
        self.groups.entry((index, route.group_by, value)).or_insert(Group::new(route))
    }
}

struct Model<'a> {
    schedule: &'a Schedule,
    open: BTreeMap<&'static str, Episode>,
    /// The closed episodes that count for the next ones: the round of the close, and the rounds without an acknowledgement.
    earlier: BTreeMap<&'static str, Vec<(Round, Round)>>,
    /// The end of the mute of each node.
    mutes: BTreeMap<&'static str, Round>,
    /// The issues whose last closed episode has had its one restart by an inhibition.
    inhibited: BTreeMap<&'static str, bool>,
    destinations: Vec<Destination>,
    expected: Expected,
}

impl Model<'_> {
    fn apply(&mut self, step: Step, now: Round) {
        let routes = &self.schedule.routes;
        match step {
            Step::Fire(id, severity) => self.fire(issue(id), severity, now),
            Step::Resolve(id) => self.resolve(id, now),
            Step::Mute(node, rounds) => _ = self.mutes.insert(node, now + rounds),
            Step::Unmute(node) => _ = self.mutes.remove(node),
            Step::Acknowledge(id, rounds) => self.acknowledge(id, rounds, now),
            Step::Unacknowledge(id) => _ = self.open.entry(id).and_modify(|episode| episode.acknowledged = 0..0),
            Step::Click(id) => {
                for member in self.destinations[0].group_of(issue(id), routes).covered_by_click(id) {
                    self.acknowledge(member, None, now);
                }
            }
            Step::Outage(index, rounds) => {
                if let Some(destination) = self.destinations.get_mut(index) {
                    destination.outage_until = now + rounds;
                }
            }
            Step::Rename | Step::Crash => {
                self.destinations.iter_mut().flat_map(|one| one.groups.values_mut()).for_each(Group::restart);
            }
            Step::Wait | Step::Reload => {}
            Step::Extra(extra) => panic!("the model has no rule for {extra:?}"),
        }
        if matches!(step, Step::Rename | Step::Crash | Step::Reload) {
            self.destinations.iter_mut().for_each(|destination| destination.failing_since = None);
        }
    }

    fn fire(&mut self, issue: Issue, severity: Severity, now: Round) {
        let severity = issue.severity.unwrap_or(severity);
        let earlier = self.earlier.get(issue.id).into_iter().flatten().filter(|(closed, _)| now < closed + HOUR);
        let since = now - earlier.map(|(_, rounds)| rounds).sum::<Round>();
        let was_inhibited = since < now && self.inhibited[issue.id];
        let episode = self.open.entry(issue.id).or_insert(Episode {
            severity,
            start: now,
            since,
            restarted_at: None,
            is_held: false,
            was_inhibited,
            acknowledged: 0..0,
        });
        if severity > episode.severity {
            if episode.acknowledged.contains(&now) {
                episode.restart(now.max(episode.restarted_at.unwrap_or(0)));
            }
            episode.acknowledged = 0..0;
        }
        episode.severity = severity;
        for destination in &mut self.destinations {
            destination.group_of(issue, &self.schedule.routes).fire(issue, severity, now);
        }
    }

    /// Closes an issue. The time in which it was unacknowledged counts for its next episodes.
    fn resolve(&mut self, id: &'static str, now: Round) {
        let Some(episode) = self.open.remove(id) else { return };
        for (index, destination) in self.destinations.iter_mut().enumerate() {
            let group = destination.group_of(issue(id), &self.schedule.routes);
            // It has joined early because of a failure. That may have ended in this round, and then it has left again.
            if now < episode.since + self.schedule.destinations[index].escalate_after && group.is_unannounced(id) {
                self.expected.doubts.push((index, now));
            }
            group.resolve(id, now);
        }
        self.inhibited.insert(id, episode.was_inhibited);
        let earlier = self.earlier.entry(id).or_default();
        if episode.is_held || episode.restarted_at.is_some() {
            earlier.clear();
        }
        let end = if episode.acknowledged.contains(&now) { episode.acknowledged.start } else { now };
        if !episode.is_held {
            earlier.push((now, end.saturating_sub(episode.restarted_at.unwrap_or(episode.start))));
        }
    }

    fn is_muted(&self, issue: Issue, now: Round) -> bool {
        self.mutes.get(issue.node).is_some_and(|end| now < *end)
    }

    fn is_inhibited(&self, issue: Issue) -> bool {
        self.open.contains_key("down-a") && issue.name == "Slow" && issue.node == "a"
    }

    /// Updates the holds of an issue. The end of a mute, or of its first inhibition, restarts its escalation.
    fn hold(&mut self, id: &'static str, now: Round) {
        let (is_muted, is_inhibited) = (self.is_muted(issue(id), now), self.is_inhibited(issue(id)));
        let mut released_until = 0;
        for destination in &mut self.destinations {
            released_until =
                destination.group_of(issue(id), &self.schedule.routes).hold(id, is_muted || is_inhibited, now);
        }
        let episode = self.open.get_mut(id).expect("an open issue");
        if episode.is_held && !is_muted && !is_inhibited {
            episode.restart(now.max(released_until));
        }
        episode.is_held = is_muted || (is_inhibited && (episode.is_held || !episode.was_inhibited));
        episode.was_inhibited |= is_inhibited && !is_muted;
        if episode.is_held {
            episode.since = now;
        }
    }

    /// Acknowledges an open issue. A second acknowledgement counts only if it sets another end.
    fn acknowledge(&mut self, id: &str, rounds: Option<Round>, now: Round) {
        let Some(episode) = self.open.get_mut(id) else { return };
        let until = rounds.map_or(Round::MAX, |rounds| now + rounds);
        if !episode.acknowledged.contains(&now) || (rounds.is_some() && until != episode.acknowledged.end) {
            episode.acknowledged = now..until;
        }
    }

    /// Returns the longest `escalate_after` that has passed for an issue, or that does not apply because the step before
    /// it has failed.
    fn reach(&mut self, id: &'static str, now: Round) -> Round {
        let mut reach = now.saturating_sub(self.open[id].since);
        let delays = || self.schedule.destinations.iter().map(|destination| destination.escalate_after);
        for (delay, destination) in delays().zip(&mut self.destinations) {
            // A failure counts after 30 s, which is in the next round.
            let is_failing = destination.failing_since.is_some_and(|since| since < now);
            if delay <= reach && is_failing && !destination.group_of(issue(id), &self.schedule.routes).has_accepted(id)
            {
                let next = delays().find(|next| *next > delay).unwrap_or(0);
                // The second step recovers in the round in which the third is notified early. Either can come first.
                if delay > 0 && next > reach && now == destination.outage_until {
                    self.expected.doubts.push((2, now));
                }
                reach = reach.max(next);
                // If no request has succeeded since the outage, a probe may have.
                if now > destination.outage_until || (now == destination.outage_until && self.open[id].start == now) {
                    self.expected.doubts.push((1, now));
                }
            }
        }
        reach
    }

    /// Sends what is due.
    fn notify_all(&mut self, now: Round) {
        let ids: Vec<_> = self.open.keys().copied().collect();
        for id in &ids {
            self.hold(id, now);
        }
        let reaches = ids.into_iter().map(|id| (id, self.reach(id, now))).collect();
        let pending: Vec<_> = (0..self.destinations.len()).map(|index| self.pending_before(index, now)).collect();
        for (index, was_pending) in pending.iter().enumerate() {
            self.notify(index, &reaches, was_pending, now);
        }
    }

    /// Returns the issues for which a destination waits for an earlier step.
    fn pending_before(&mut self, index: usize, now: Round) -> Vec<&'static str> {
        let ids: Vec<_> = self.open.keys().copied().collect();
        let delay = self.schedule.destinations[index].escalate_after;
        ids.into_iter().filter(|id| self.has_pending_before(delay, id, now)).collect()
    }

    /// Returns whether a step before `escalate_after` works and is not held, but does not have an issue.
    fn has_pending_before(&mut self, escalate_after: Round, id: &'static str, now: Round) -> bool {
        let steps = self.schedule.destinations.iter().zip(&mut self.destinations);
        steps.filter(|(settings, _)| settings.escalate_after < escalate_after).any(|(_, destination)| {
            let is_failing = destination.failing_since.is_some_and(|since| since < now);
            let group = destination.group_of(issue(id), &self.schedule.routes);
            !is_failing && !group.is_member_held(id, now) && !group.has_accepted(id)
        })
    }

    fn notify(&mut self, index: usize, reaches: &BTreeMap<&str, Round>, was_pending: &[&str], now: Round) {
        let settings = self.schedule.destinations[index];
        let delay = settings.escalate_after;
        let next = self.schedule.destinations.iter().map(|step| step.escalate_after).find(|next| *next > delay);
        let pending = self.pending_before(index, now);
        let standing = |issue: Issue| {
            let episode = &self.open[issue.id];
            let is_acknowledged = episode.acknowledged.contains(&now);
            Standing {
                acknowledged_at: is_acknowledged.then_some(episode.acknowledged.start),
                must_wait: delay > 0 && (is_acknowledged || reaches[issue.id] < delay),
                has_pending_before: pending.contains(&issue.id),
                had_pending_before: was_pending.contains(&issue.id),
                is_halfway: now > episode.start && next.is_some_and(|next| 2 * now >= 2 * episode.since + delay + next),
            }
        };
        let message = |action, issues, is_acknowledged| Message {
            round: now,
            destination: index,
            action,
            issues,
            is_acknowledged,
        };
        let Destination { groups, outage_until, failing_since, queue } = &mut self.destinations[index];
        let is_available = now >= *outage_until;
        for group in groups.values_mut() {
            if group.update(standing, now) {
                self.expected.doubts.push((index, now));
            }
            // The pager pages again, unless a hold or a later event has replaced the acknowledgement before the restart.
            if settings.service == Service::Pager
                && group.has_lost_acknowledgement(self.schedule.failure.may_have_applied())
            {
                self.expected.doubts.push((index, now));
            }
            self.expected.may_omit_resolved |=
                group.is_held() && queue.iter().any(|one| one.action == Action::Resolved);
            let Some(action) = group.decide(settings.service, self.schedule.update_interval, now) else { continue };
            // A rise that a pager may have received counts as a notification. Whether it was tried depends on the queue.
            if settings.service == Service::Pager
                && self.schedule.failure.may_have_applied()
                && group.replaces_rise(action)
            {
                self.expected.doubts.push((index, now));
            }
            match action {
                // A close that is due is final, even if it must wait for the end of an outage.
                Action::Close | Action::Resolved => {
                    queue.extend(group.close(settings.service).map(|issues| message(action, issues, false)));
                }
                Action::Edit if group.is_held() && is_available => {
                    // It lists the members of the last event, which may have failed.
                    self.expected.doubts.extend(group.has_missed_members().then_some((index, now)));
                    queue.push(message(action, group.respond(), true));
                }
                _ if is_available => {
                    let issues = group.send(action, settings.service, now);
                    queue.push(message(action, issues, group.is_acknowledged()));
                }
                _ => {
                    group.miss(action);
                    failing_since.get_or_insert(now);
                }
            }
        }
        if is_available {
            failing_since.take_if(|_| !queue.is_empty() || !groups.values().any(Group::is_open));
            self.expected.messages.extend(queue.drain(..).map(|message| Message { round: now, ..message }));
        } else if !queue.is_empty() {
            failing_since.get_or_insert(now);
        }
    }
}

pub(super) fn run(schedule: &Schedule) -> Expected {
    let mut model = Model {
        schedule,
        open: BTreeMap::new(),
        earlier: BTreeMap::new(),
        mutes: BTreeMap::new(),
        inhibited: BTreeMap::new(),
        destinations: schedule.destinations.iter().map(|_| Destination::default()).collect(),
        expected: Expected::default(),
    };
    for (now, step) in schedule.rounds() {
        model.notify_all(now);
        model.apply(step, now);
        model.notify_all(now);
    }
    model.expected.messages.sort();
    model.expected
}
