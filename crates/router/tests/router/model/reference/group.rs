//! The rules for one alert in one destination: a group, or an issue on its own.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Severity;

use crate::model::Action;
use crate::model::schedule::{GroupBy, Issue, Round, Route, Service, issue};

/// The content of a message.
#[derive(Clone, Default, PartialEq)]
struct Content {
    /// The severity and the version of the text.
    firing: BTreeMap<&'static str, (Severity, Round)>,
    ended: BTreeMap<&'static str, Round>,
    /// The round of the latest acknowledgement, if all that fire have one.
    acknowledged_at: Option<Round>,
}

struct Member {
    severity: Severity,
    text: Round,
    received: Round,
    has_hold: bool,
    /// It counts as held until this round, after its hold has ended.
    released_until: Round,
    /// Whether the last message lists it. It then does not wait for its escalation.
    is_sent: bool,
    /// Whether it waits for its escalation. It then does not count as a member.
    is_waiting: bool,
    acknowledged_at: Option<Round>,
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

#[derive(Clone, Copy, PartialEq)]
enum Missed {
    SinceRestart,
    /// The router then assumes that it may have arrived.
    BeforeRestart,
}

#[derive(Default)]
pub(super) struct Group {
    pub(super) route: Route,
    /// The open issues.
    members: BTreeMap<&'static str, Member>,
    content: Content,
    sent: Option<Sent>,
    /// Whether a message was due during an outage.
    is_missed: bool,
    /// The actions that were due during that outage.
    missed: BTreeSet<Action>,
    /// Whether the acknowledgement of an issue on its own has changed since the last message.
    needs_edit: bool,
    /// Whether the router has restarted since. It then assumes that the message may have arrived.
    may_be_open: bool,
    /// The state of an acknowledgement that was due during an outage.
    missed_acknowledgement: Option<Missed>,
    /// When the last member that was not held ended, or the last of all.
    ended_at: Option<Round>,
    last_ends: BTreeMap<&'static str, Round>,
    /// The issues that any message about the open alert has listed.
    listed: BTreeSet<&'static str>,
}

impl Group {
    pub(super) fn new(route: Route) -> Self {
        Self { route, ..Self::default() }
    }

    /// Returns the issues that a click acknowledges, on a message that lists `id`.
    pub(super) fn covered_by_click(&self, id: &str) -> Vec<&'static str> {
        let is_single = self.route.group_by == GroupBy::NoGroups;
        let is_covered = |member: &&str| is_single || self.content.firing.contains_key(member);
        self.members.keys().copied().filter(is_covered).filter(|_| self.listed.contains(id)).collect()
    }

    /// Returns whether it has members, and all are held.
    pub(super) fn is_held(&self) -> bool {
        self.content.firing.is_empty() && !self.members.is_empty()
    }

    pub(super) fn is_open(&self) -> bool {
        self.sent.is_some()
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        self.content.acknowledged_at.is_some()
    }

    /// Returns whether the destination has accepted an open issue with its present severity.
    pub(super) fn has_accepted(&self, id: &str, now: Round) -> bool {
        let member = &self.members[id];
        let sent = self.sent.as_ref().and_then(|sent| sent.content.firing.get(id));
        member.is_sent && member.received < now && sent.is_some_and(|(severity, _)| *severity >= member.severity)
    }

    /// Records that a message was due during an outage.
    pub(super) fn miss(&mut self, action: Action) {
        self.is_missed = true;
        self.missed.insert(action);
        if self.is_acknowledged() {
            self.missed_acknowledgement.get_or_insert(Missed::SinceRestart);
        }
    }

    /// Returns whether an acknowledgement has ended that may have arrived just before a restart.
    pub(super) fn has_lost_acknowledgement(&self) -> bool {
        self.missed_acknowledgement == Some(Missed::BeforeRestart) && !self.is_acknowledged()
    }

    /// Returns whether `action` replaces a rise that has failed.
    pub(super) fn replaces_rise(&self, action: Action) -> bool {
        self.missed.contains(&Action::HigherSeverity) && action != Action::HigherSeverity
    }

    pub(super) fn restart(&mut self) {
        self.may_be_open |= self.is_missed && !self.content.firing.is_empty();
        self.missed_acknowledgement = self.missed_acknowledgement.and(Some(Missed::BeforeRestart));
    }

    /// Returns the action that is due.
    pub(super) fn decide(&self, service: Service, update_interval: Round, now: Round) -> Option<Action> {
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
                let is_acknowledged = self.is_acknowledged();
                let is_urgent = self.content.acknowledged_at != sent.content.acknowledged_at;
                let repeats = route.repeat_interval.is_some() && !is_acknowledged;
                let must_remind = repeats && has_passed(sent.notified_at, route.repeat_interval);
                let interval = route.group_interval.or(Some(update_interval));
                let can_edit = service != Service::ChatWithoutEdits;
                if severity(&self.content) > severity(&sent.content) {
                    Some(Action::HigherSeverity)
                } else if firing.keys().any(|id| !sent.known.contains(id)) {
                    (must_remind || is_urgent || has_passed(sent.notified_at, interval)).then_some(Action::NewMember)
                } else if must_remind {
                    Some(Action::Reminder)
                } else if is_urgent {
                    (can_edit || is_acknowledged).then_some(Action::Edit)
                } else {
                    let is_due = has_passed(sent.at, Some(update_interval));
                    let has_changed = self.content != sent.content || self.is_missed || self.needs_edit;
                    (can_edit && is_due && has_changed).then_some(Action::Edit)
                }
            }
        }
    }

    /// Records an accepted message about the open alert. Returns the issues that it lists.
    pub(super) fn send(&mut self, action: Action, now: Round) -> Vec<&'static str> {
        let notified_at = self.sent.as_ref().filter(|_| action == Action::Edit).map_or(now, |sent| sent.notified_at);
        self.is_missed = false;
        self.missed.clear();
        self.missed_acknowledgement = None;
        self.needs_edit = false;
        for (id, member) in &mut self.members {
            member.is_sent = self.content.firing.contains_key(id);
        }
        self.listed.extend(self.content.firing.keys());
        let known = self.content.firing.keys().copied().collect();
        self.sent = Some(Sent { content: self.content.clone(), at: now, notified_at, known });
        self.content.firing.keys().copied().collect()
    }

    /// Ends the alert. Returns the issues of its last message, if the service gets the close.
    pub(super) fn close(&mut self, service: Service) -> Option<Vec<&'static str>> {
        let sends = !self.route.omits_resolved;
        let is_sent = match self.sent {
            Some(_) => sends || service == Service::Chat,
            None => sends && (self.may_be_open || (service != Service::Pager && self.is_missed)),
        };
        let before = std::mem::take(self);
        self.route = before.route;
        self.members = before.members;
        self.members.values_mut().for_each(|member| member.is_sent = false);
        is_sent.then(|| before.sent.unwrap_or_default().content.firing.into_keys().collect())
    }

    pub(super) fn fire(&mut self, issue: Issue, severity: Severity, now: Round) {
        // An issue that returns within `group_interval` continues its alert.
        let is_in_time = |end: &Round| now < end + self.route.group_interval.unwrap_or(0);
        let is_listed = self.sent.as_ref().is_some_and(|sent| sent.known.contains(issue.id));
        let is_sent = is_listed && self.last_ends.get(issue.id).is_some_and(is_in_time);
        let new = Member {
            severity,
            text: now,
            received: now,
            has_hold: false,
            released_until: 0,
            is_sent,
            is_waiting: true,
            acknowledged_at: None,
        };
        let member = self.members.entry(issue.id).or_insert(new);
        member.severity = severity;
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

    pub(super) fn resolve(&mut self, id: &'static str, now: Round) {
        let Some(member) = self.members.remove(id) else { return };
        let was_firing = self.content.firing.remove(id).is_some();
        let was_due = was_firing && now >= member.received + self.route.group_wait.unwrap_or(0);
        if was_due || self.sent.as_ref().is_some_and(|sent| sent.content.firing.contains_key(id)) {
            self.content.ended.insert(id, now);
        }
        self.last_ends.insert(id, now);
        if self.content.firing.is_empty()
            && (was_firing || (!member.is_waiting && self.members.values().all(|other| other.is_waiting)))
        {
            self.ended_at.get_or_insert(now);
            self.is_missed &= was_firing;
        }
    }

    /// Updates the content with the members that are not held. Returns whether an escalation is in doubt: its reason has
    /// ended while it waited for a delay or a retry.
    pub(super) fn hold(&mut self, standing: impl Fn(Issue) -> Standing, now: Round) -> bool {
        let mut is_in_doubt = false;
        self.content.firing.clear();
        for (id, member) in &mut self.members {
            let standing = standing(issue(id));
            let was_held = std::mem::replace(&mut member.has_hold, standing.has_hold);
            if was_held && !member.has_hold && now >= member.released_until {
                member.released_until = now + self.route.group_interval.or(self.route.group_wait).unwrap_or(0);
            }
            // An issue on its own gets an edit after its hold, also if two changes have cancelled each other out.
            if self.route.group_by == GroupBy::NoGroups && member.acknowledged_at != standing.acknowledged_at {
                member.acknowledged_at = standing.acknowledged_at;
                self.needs_edit = true;
            }
            let was_waiting = std::mem::replace(&mut member.is_waiting, standing.must_wait && !member.is_sent);
            is_in_doubt |= member.is_waiting && !was_waiting && (self.is_missed || standing.acknowledged_at.is_none());
            if !member.has_hold && now >= member.released_until && !member.is_waiting {
                self.content.firing.insert(id, (member.severity, member.text));
                self.content.ended.remove(id);
                self.ended_at = None;
            }
        }
        if self.sent.is_some() && self.members.values().all(|member| member.is_waiting) {
            self.ended_at.get_or_insert(now);
        }
        let rounds: Option<Vec<_>> = self.content.firing.keys().map(|id| standing(issue(id)).acknowledged_at).collect();
        self.content.acknowledged_at = rounds.into_iter().flatten().max();
        is_in_doubt
    }
}

/// The state of an open issue that is the same for all groups of a destination.
#[derive(Clone, Copy)]
pub(super) struct Standing {
    /// Whether it is muted or inhibited.
    pub(super) has_hold: bool,
    pub(super) acknowledged_at: Option<Round>,
    /// Whether the destination must not get it yet, because it is a later step of the escalation.
    pub(super) must_wait: bool,
}
