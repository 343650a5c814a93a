//! The rules for one alert in one destination: a group, or an issue on its own.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Severity;

use crate::simulation::clock::Round;
use crate::simulation::model::Action;
use crate::simulation::model::schedule::{GroupBy, Issue, Route, Service, issue};

/// The content of a message.
#[derive(Clone, Default, PartialEq)]
struct Content {
    /// The severity and the version of the text.
    firing: BTreeMap<&'static str, (Severity, Round)>,
    ended: BTreeMap<&'static str, Round>,
    /// The round of the latest acknowledgement, if all that fire have one.
    acknowledged_at: Option<Round>,
}

#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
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
    /// The round in which it began to wait for an earlier step.
    awaits_earlier_since: Option<Round>,
    /// Whether half of the time to the next step has passed. Its first message then waits no longer.
    is_halfway: bool,
    acknowledged_at: Option<Round>,
}

/// The last message that the destination has accepted about an open alert.
#[derive(Default)]
struct Sent {
    content: Content,
    at: Round,
    notified_at: Round,
    /// The round of the last page for a higher severity or a critical member.
    raised_at: Option<Round>,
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
    pub(super) fn has_accepted(&self, id: &str) -> bool {
        let member = &self.members[id];
        let sent = self.sent.as_ref().and_then(|sent| sent.content.firing.get(id));
        member.is_sent && sent.is_some_and(|(severity, _)| *severity >= member.severity)
    }

    /// Returns whether a member fires in an open alert that does not list it yet.
    pub(super) fn is_unannounced(&self, id: &str) -> bool {
        self.sent.is_some() && self.content.firing.contains_key(id) && !self.members[id].is_sent
    }

    pub(super) fn is_member_held(&self, id: &str, now: Round) -> bool {
        self.members[id].has_hold || now < self.members[id].released_until
    }

    /// Sets whether a member is muted or inhibited. Returns the end of its last delay after that.
    pub(super) fn hold(&mut self, id: &str, has_hold: bool, now: Round) -> Round {
        let member = self.members.get_mut(id).expect("a member");
        let was_held = std::mem::replace(&mut member.has_hold, has_hold);
        if was_held && !has_hold && now >= member.released_until {
            member.released_until = now + self.route.group_interval.or(self.route.group_wait).unwrap_or(0);
        }
        member.released_until
    }

    /// Returns the latest acknowledgement of the held members in the last message, if all have one.
    fn held_acknowledgement(&self) -> Option<Round> {
        let listed = self.sent.as_ref()?.content.firing.keys().filter_map(|id| self.members.get(id));
        let rounds: Option<Vec<_>> = listed.map(|member| member.acknowledged_at).collect();
        rounds?.into_iter().max()
    }

    /// Returns whether a message about several members was due during an outage.
    pub(super) fn has_missed_members(&self) -> bool {
        self.is_missed && self.listed.len() > 1
    }

    /// Records that the alert shows the acknowledgement of its held members. Returns the issues that it lists.
    pub(super) fn respond(&mut self) -> Vec<&'static str> {
        let acknowledged_at = self.held_acknowledgement();
        let sent = self.sent.as_mut().expect("an open alert");
        sent.content.acknowledged_at = acknowledged_at;
        self.needs_edit = true;
        sent.content.firing.keys().copied().collect()
    }

    /// Returns whether a pager must page again for a new member.
    fn has_critical_news(&self, service: Service) -> bool {
        let is_new = |id| self.sent.as_ref().is_some_and(|sent| !sent.known.contains(id));
        let mut critical = self.content.firing.iter().filter(|(_, (severity, _))| *severity == Severity::Critical);
        service == Service::Pager && critical.any(|(id, _)| is_new(id))
    }

    /// Records that a message was due during an outage.
    pub(super) fn miss(&mut self, action: Action) {
        self.is_missed = true;
        self.missed.insert(action);
        if self.is_acknowledged() || self.is_held() {
            self.missed_acknowledgement.get_or_insert(Missed::SinceRestart);
        }
    }

    /// Returns whether an acknowledgement has ended that may have arrived: just before a restart, or in a request that
    /// `may_have_applied`.
    pub(super) fn has_lost_acknowledgement(&self, may_have_applied: bool) -> bool {
        let may_have_arrived = |missed| may_have_applied || missed == Missed::BeforeRestart;
        self.missed_acknowledgement.is_some_and(may_have_arrived) && !self.is_acknowledged()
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
            (None, None) if firing.is_empty() => None,
            (Some(sent), None) if firing.is_empty() => {
                let is_new = |round| Some(round) != sent.content.acknowledged_at;
                self.held_acknowledgement().is_some_and(is_new).then_some(Action::Edit)
            }
            (None, None) => {
                let has_waited = firing.keys().any(|id| has_passed(self.members[id].received, route.group_wait));
                let is_halfway = firing.keys().any(|id| self.members[id].is_halfway);
                (has_waited || is_halfway || self.is_missed).then_some(Action::Open)
            }
            (Some(sent), None) => {
                let severity = |content: &Content| content.firing.values().map(|(severity, _)| *severity).max();
                let is_acknowledged = self.is_acknowledged();
                let is_urgent = self.content.acknowledged_at != sent.content.acknowledged_at;
                let repeats = route.repeat_interval.is_some() && !is_acknowledged;
                let has_expired = is_urgent && !is_acknowledged;
                let must_remind = has_expired || (repeats && has_passed(sent.notified_at, route.repeat_interval));
                let mut new = firing.keys().filter(|id| !sent.known.contains(*id)).peekable();
                let interval = route.group_interval.or(Some(update_interval));
                let can_edit = service != Service::ChatWithoutEdits;
                if severity(&self.content) > severity(&sent.content) {
                    Some(Action::HigherSeverity)
                } else if new.peek().is_some() {
                    let is_paused = self.has_critical_news(service) && sent.raised_at == Some(now);
                    let is_due = has_passed(sent.notified_at, interval) && !is_paused;
                    let is_halfway = new.any(|id| self.members[id].is_halfway);
                    (must_remind || is_urgent || is_due || is_halfway).then_some(Action::NewMember)
                } else if must_remind {
                    Some(Action::Reminder)
                } else if is_urgent {
                    Some(Action::Edit)
                } else {
                    let is_due = has_passed(sent.at, Some(update_interval));
                    let has_changed = self.content != sent.content || self.is_missed || self.needs_edit;
                    (can_edit && is_due && has_changed).then_some(Action::Edit)
                }
            }
        }
    }

    /// Records an accepted message about the open alert. Returns the issues that it lists.
    pub(super) fn send(&mut self, action: Action, service: Service, now: Round) -> Vec<&'static str> {
        let is_rise = action == Action::HigherSeverity || self.has_critical_news(service);
        let raised_at = if is_rise { Some(now) } else { self.sent.as_ref().and_then(|sent| sent.raised_at) };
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
        self.sent = Some(Sent { content: self.content.clone(), at: now, notified_at, raised_at, known });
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
            awaits_earlier_since: None,
            is_halfway: false,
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
    pub(super) fn update(&mut self, standing: impl Fn(Issue) -> Standing, now: Round) -> bool {
        let mut is_in_doubt = false;
        let mut joined = Vec::new();
        self.content.firing.clear();
        for (id, member) in &mut self.members {
            let standing = standing(issue(id));
            // An issue on its own gets an edit after its hold, also if two changes have cancelled each other out.
            let has_changed = member.acknowledged_at != standing.acknowledged_at;
            self.needs_edit |= self.route.group_by == GroupBy::NoGroups && has_changed;
            member.acknowledged_at = standing.acknowledged_at;
            member.is_halfway = standing.is_halfway;
            // The wait for an earlier step ends after 30 s, which is in the next round.
            let awaits_earlier = member.is_waiting && !standing.must_wait && standing.has_pending_before;
            // The earlier step recovers in this round.
            is_in_doubt |= awaits_earlier && !standing.had_pending_before;
            member.awaits_earlier_since = awaits_earlier.then(|| member.awaits_earlier_since.unwrap_or(now));
            let must_wait = standing.must_wait || member.awaits_earlier_since == Some(now);
            let was_waiting = std::mem::replace(&mut member.is_waiting, must_wait && !member.is_sent);
            let is_held = member.has_hold || now < member.released_until;
            let has_left = member.is_waiting && !was_waiting;
            is_in_doubt |= has_left && (self.is_missed || (standing.acknowledged_at.is_none() && !is_held));
            joined.extend((was_waiting && !member.is_waiting && standing.had_pending_before).then_some(*id));
            if !is_held && !member.is_waiting {
                self.content.firing.insert(id, (member.severity, member.text));
                self.content.ended.remove(id);
                self.ended_at = None;
            }
        }
        if self.sent.is_some() && self.members.values().all(|member| member.is_waiting) {
            self.ended_at.get_or_insert(now);
        }
        // These join a moment after the earlier step has them, so another message of the group can come first.
        let has_unsent = |joined| self.content.firing.keys().any(|id| *id != joined && !self.members[id].is_sent);
        let has_message = self.sent.is_some() && self.route.group_by != GroupBy::NoGroups;
        is_in_doubt |= joined.into_iter().any(|joined| has_message || has_unsent(joined));
        // The other members are held, and one has ended since the last message.
        if let Some(sent) = self.sent.as_ref().filter(|_| self.content.firing.is_empty() && self.ended_at.is_none()) {
            self.ended_at = sent.content.firing.keys().filter_map(|id| self.last_ends.get(id)).max().copied();
        }
        let rounds: Option<Vec<_>> = self.content.firing.keys().map(|id| standing(issue(id)).acknowledged_at).collect();
        self.content.acknowledged_at = rounds.into_iter().flatten().max();
        is_in_doubt
    }
}

/// The state of an open issue in a destination, apart from its group.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Standing {
    pub(super) acknowledged_at: Option<Round>,
    /// Whether the destination must not get it yet, because it is a later step of the escalation.
    pub(super) must_wait: bool,
    /// Whether an earlier step works, and does not have it.
    pub(super) has_pending_before: bool,
    /// Whether that was so before the earlier steps have sent what is due.
    pub(super) had_pending_before: bool,
    /// Whether half of the time to the next step has passed.
    pub(super) is_halfway: bool,
}
