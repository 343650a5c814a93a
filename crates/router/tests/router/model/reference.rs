//! The rules for notifications. It shares no code with the router, and reloads, renames and crashes change
//! nothing in it, apart from `may_be_open`.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Severity;

use super::schedule::{GroupBy, Issue, Round, Route, Schedule, Service, Step, issue};
use super::{Action, Message};

/// The content of a message.
#[derive(Clone, Default, PartialEq)]
struct Content {
    /// The severity and the version of the text.
    firing: BTreeMap<&'static str, (Severity, Round)>,
    ended: BTreeMap<&'static str, Round>,
}

struct Member {
    severity: Severity,
    text: Round,
    received: Round,
    has_hold: bool,
    /// It counts as held until this round, after its hold has ended.
    released_until: Round,
}

/// The last message that the destination has accepted about an open alert.
#[derive(Default)]
struct Sent {
    content: Content,
    at: Round,
    notified_at: Round,
    /// The members that are no news.
    known: BTreeSet<&'static str>,
}

#[derive(Default)]
struct Group {
    route: Route,
    /// The open issues.
    members: BTreeMap<&'static str, Member>,
    content: Content,
    sent: Option<Sent>,
    /// Whether a message was due during an outage.
    is_missed: bool,
    /// Whether the router has restarted since. It then assumes that the message may have arrived.
    may_be_open: bool,
    /// When the last member that was not held ended, or the last of all.
    ended_at: Option<Round>,
    last_ends: BTreeMap<&'static str, Round>,
}

impl Group {
    /// Returns the action that is due.
    fn decide(&self, schedule: &Schedule, now: Round) -> Option<Action> {
        let route = self.route;
        let firing = &self.content.firing;
        let has_passed = |since: Round, delay: Option<Round>| now >= since + delay.unwrap_or(0);
        match (&self.sent, self.ended_at) {
            (None, Some(_)) => Some(Action::Resolved),
            (Some(_), Some(end)) => has_passed(end, route.group_interval).then_some(Action::Close),
            (_, None) if firing.is_empty() => None,
            (None, None) => {
                let has_waited = firing.keys().any(|id| has_passed(self.members[id].received, route.group_wait));
                (has_waited || self.is_missed).then_some(Action::Open)
            }
            (Some(sent), None) => {
                let severity = |content: &Content| content.firing.values().map(|(severity, _)| *severity).max();
                let must_remind =
                    route.repeat_interval.is_some() && has_passed(sent.notified_at, route.repeat_interval);
                let interval = route.group_interval.or(Some(schedule.update_interval));
                if severity(&self.content) > severity(&sent.content) {
                    Some(Action::HigherSeverity)
                } else if firing.keys().any(|id| !sent.known.contains(id)) {
                    (must_remind || has_passed(sent.notified_at, interval)).then_some(Action::NewMember)
                } else if must_remind {
                    Some(Action::Reminder)
                } else {
                    let can_edit = schedule.service != Service::ChatWithoutEdits;
                    let is_due = has_passed(sent.at, Some(schedule.update_interval));
                    (can_edit && is_due && (self.content != sent.content || self.is_missed)).then_some(Action::Edit)
                }
            }
        }
    }

    /// Records an accepted message about the open alert. Returns the issues that it lists.
    fn send(&mut self, action: Action, now: Round) -> Vec<&'static str> {
        let notified_at = self.sent.as_ref().filter(|_| action == Action::Edit).map_or(now, |sent| sent.notified_at);
        self.is_missed = false;
        let known = self.content.firing.keys().copied().collect();
        self.sent = Some(Sent { content: self.content.clone(), at: now, notified_at, known });
        self.content.firing.keys().copied().collect()
    }

    /// Ends the alert. Returns the issues of its last message, if the service gets the close.
    fn close(&mut self, service: Service) -> Option<Vec<&'static str>> {
        let sends = !self.route.omits_resolved;
        let is_sent = match self.sent {
            Some(_) => sends || service == Service::Chat,
            None => sends && (self.may_be_open || (service != Service::Pager && self.is_missed)),
        };
        let before = std::mem::take(self);
        self.route = before.route;
        self.members = before.members;
        is_sent.then(|| before.sent.unwrap_or_default().content.firing.into_keys().collect())
    }

    fn fire(&mut self, issue: Issue, severity: Severity, now: Round) {
        let new = Member { severity, text: now, received: now, has_hold: false, released_until: 0 };
        let member = self.members.entry(issue.id).or_insert(new);
        member.severity = issue.severity.unwrap_or(severity);
        member.text = now;
        // An issue on its own continues its alert even if it returns under a hold.
        if self.route.group_by == GroupBy::NoGroups {
            self.ended_at = None;
        }
        // A member that returns after `group_interval` is news, even if no message has shown its end.
        if let (Some(end), Some(sent)) = (self.last_ends.remove(issue.id), &mut self.sent)
            && now >= end + self.route.group_interval.unwrap_or(0)
        {
            sent.known.remove(issue.id);
        }
    }

    fn resolve(&mut self, id: &'static str, now: Round) {
        let Some(member) = self.members.remove(id) else { return };
        let was_firing = self.content.firing.remove(id).is_some();
        let was_due = was_firing && now >= member.received + self.route.group_wait.unwrap_or(0);
        if was_due || self.sent.as_ref().is_some_and(|sent| sent.content.firing.contains_key(id)) {
            self.content.ended.insert(id, now);
        }
        self.last_ends.insert(id, now);
        if self.content.firing.is_empty() && (was_firing || self.members.is_empty()) {
            self.ended_at.get_or_insert(now);
            self.is_missed &= was_firing;
        }
    }

    /// Updates the content with the members that are not held.
    fn hold(&mut self, has_hold: impl Fn(Issue) -> bool, now: Round) {
        self.content.firing.clear();
        for (id, member) in &mut self.members {
            let was_held = std::mem::replace(&mut member.has_hold, has_hold(issue(id)));
            if was_held && !member.has_hold && now >= member.released_until {
                member.released_until = now + self.route.group_interval.or(self.route.group_wait).unwrap_or(0);
            }
            if !member.has_hold && now >= member.released_until {
                self.content.firing.insert(id, (member.severity, member.text));
                self.content.ended.remove(id);
                self.ended_at = None;
            }
        }
    }
}

/// The result of a schedule.
#[derive(Default)]
pub(super) struct Expected {
    /// The messages that the destination must accept, sorted.
    pub(super) messages: Vec<Message>,
    /// Whether a hold applied while a resolved message waited. The router may then drop that message.
    pub(super) may_omit_resolved: bool,
}

struct Model<'a> {
    schedule: &'a Schedule,
    /// By route, `group_by` and value.
    groups: BTreeMap<(usize, GroupBy, &'static str), Group>,
    /// The end of the mute of each node.
    mutes: BTreeMap<&'static str, Round>,
    outage_until: Round,
    queue: Vec<(Action, Vec<&'static str>)>,
    expected: Expected,
}

impl Model<'_> {
    fn apply(&mut self, step: Step, now: Round) {
        match step {
            Step::Fire(id, severity) => self.group_of(issue(id)).fire(issue(id), severity, now),
            Step::Resolve(id) => self.group_of(issue(id)).resolve(id, now),
            Step::Mute(node, rounds) => _ = self.mutes.insert(node, now + rounds),
            Step::Unmute(node) => _ = self.mutes.remove(node),
            Step::Outage(rounds) => self.outage_until = now + rounds,
            Step::Rename | Step::Crash => {
                for group in self.groups.values_mut() {
                    group.may_be_open |= group.is_missed && !group.content.firing.is_empty();
                }
            }
            Step::Wait | Step::Reload => {}
        }
    }

    fn group_of(&mut self, issue: Issue) -> &mut Group {
        let index = issue.route % self.schedule.routes.len();
        let mut route = self.schedule.routes[index];
        if issue.severity.is_none() {
            route = Route { group_by: GroupBy::NoGroups, group_wait: None, ..route };
        }
        let value = match route.group_by {
            GroupBy::NoGroups => issue.id,
            GroupBy::OneGroup => "",
            GroupBy::Name => issue.name,
            GroupBy::Node => issue.node,
        };
        self.groups.entry((index, route.group_by, value)).or_insert(Group { route, ..Group::default() })
    }

    fn notify(&mut self, now: Round) {
        let is_down = self.groups.values().any(|group| group.members.contains_key("down-a"));
        let is_inhibited = |issue: Issue| is_down && issue.name == "Slow" && issue.node == "a";
        let is_muted = |issue: Issue| self.mutes.get(issue.node).is_some_and(|end| now < *end);
        let is_available = now >= self.outage_until;
        for group in self.groups.values_mut() {
            group.hold(|issue| is_muted(issue) || is_inhibited(issue), now);
            let is_held = group.content.firing.is_empty() && !group.members.is_empty();
            self.expected.may_omit_resolved |=
                is_held && self.queue.iter().any(|(action, _)| *action == Action::Resolved);
            let Some(action) = group.decide(self.schedule, now) else { continue };
            match action {
                // A close that is due is final, even if it must wait for the end of an outage.
                Action::Close | Action::Resolved => {
                    self.queue.extend(group.close(self.schedule.service).map(|issues| (action, issues)));
                }
                _ if is_available => self.queue.push((action, group.send(action, now))),
                _ => group.is_missed = true,
            }
        }
        if is_available {
            self.expected.messages.extend(self.queue.drain(..).map(|(action, issues)| Message {
                round: now,
                action,
                issues,
            }));
        }
    }
}

pub(super) fn run(schedule: &Schedule) -> Expected {
    let mut model = Model {
        schedule,
        groups: BTreeMap::new(),
        mutes: BTreeMap::new(),
        outage_until: 0,
        queue: Vec::new(),
        expected: Expected::default(),
    };
    for (now, step) in schedule.rounds() {
        model.notify(now);
        model.apply(step, now);
        model.notify(now);
    }
    model.expected.messages.sort();
    model.expected
}
