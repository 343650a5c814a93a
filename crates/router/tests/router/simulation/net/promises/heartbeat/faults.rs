//! The situations in which `can_deliver` differs from the rule.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Severity::{Critical, Warning};
use tidegate_event::{EpisodeId, IssueEvent};
use tidegate_sink::SinkErrorKind;

use super::rule::Rule;
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Answer, Call, Entry, Fact, kind, needs_attention};
use crate::simulation::net::promises::KnownFault;
use crate::simulation::net::schedule::Behaviour::{Fail, RejectAll, RejectKind};
use crate::simulation::net::schedule::Response::{Acknowledge, Mute};
use crate::simulation::net::schedule::Step::{Behave, Click, NewKey, Raise, Restart, Wait};
use crate::simulation::net::schedule::{Destination, MUTE, Schedule, ServiceKind, Step};

pub(super) const KNOWN_FAULTS: &[KnownFault] =
    &[ACCEPTED_CLOSE, ENDED_ALERT, CONCURRENT_ALERT, FORGOTTEN_ALERT, UNSENT_MEMBER, WAITING_CLOSE, MUTED_ALERT];

const CHAT: Destination = Destination::new(ServiceKind::Chat);
const BACKUP: Step = Raise(("backup", "a"), Some(Warning));
const LAG: Step = Raise(("lag", "a"), Some(Warning));

const ACCEPTED_CLOSE: KnownFault = KnownFault {
    situation: "an accepted close, recovery or acknowledgement resumes the heartbeat until the next attempt, or for good if \
        the rejected event was no page",
    example: || {
        let rejects_close = [Behave(0, RejectKind("backup")), Raise(("backup", "a"), None)];
        Schedule::new(&[CHAT], &[&[BACKUP, LAG][..], &rejects_close, &[Raise(("lag", "a"), None)]].concat())
    },
};

const ENDED_ALERT: KnownFault = KnownFault {
    situation: "the end of a rejected alert resumes the heartbeat, although the service has accepted nothing since",
    example: || {
        let rise = Raise(("backup", "a"), Some(Critical));
        let steps = [Behave(0, RejectKind("backup")), BACKUP, LAG, rise, Raise(("backup", "a"), None)];
        Schedule::new(&[Destination::new(ServiceKind::Pager)], &steps)
    },
};

const CONCURRENT_ALERT: KnownFault = KnownFault {
    situation: "an alert that is accepted between the rejections of the full and of the plain text does not count",
    example: || {
        let steps = [BACKUP, LAG, Behave(0, RejectKind("backup")), NewKey(0)];
        Schedule::new(&[Destination { concurrency: 4, ..CHAT }], &steps)
    },
};

const FORGOTTEN_ALERT: KnownFault = KnownFault {
    situation: "an accepted alert counts only if the same run of the router has tried the rejected one before and after it",
    example: || {
        let rejects_both = [Behave(0, RejectAll), BACKUP, Raise(("lag", "a"), Some(Critical))];
        Schedule::new(
            &[CHAT],
            &[&rejects_both[..], &[Behave(0, RejectKind("backup")), Restart { downtime: 0, restore: 0 }]].concat(),
        )
    },
};

const UNSENT_MEMBER: KnownFault = KnownFault {
    situation: "a member that joins a rejected group or rises pauses the heartbeat, even if no new page is rejected",
    example: || {
        let steps = [Behave(0, RejectKind("backup")), BACKUP, LAG, Raise(("backup", "b"), Some(Warning))];
        Schedule::new(&[Destination { has_groups: true, ..CHAT }], &steps)
    },
};

const WAITING_CLOSE: KnownFault = KnownFault {
    situation: "an accepted alert does not count while a close and the next episode of its issue are both rejected",
    example: || {
        let steps = [BACKUP, Behave(0, RejectKind("backup")), Raise(("backup", "a"), None), BACKUP, LAG];
        Schedule::new(&[CHAT], &steps)
    },
};

const MUTED_ALERT: KnownFault = KnownFault {
    situation: "an alert that is muted does not follow the rule: its rejection can pause the heartbeat for longer, or not at all",
    example: || {
        let outage = [BACKUP, Behave(0, Fail(SinkErrorKind::Unreachable)), LAG];
        let responses = [Click(0, 0, Mute), Behave(0, RejectKind("backup")), Click(0, 0, Acknowledge), Wait(22)];
        Schedule::new(&[CHAT], &[&outage[..], &responses].concat())
    },
};

/// Recognises the known faults in a journal.
#[derive(Default)]
pub(super) struct Excuses {
    /// The rejected episodes for which the router may lack the proof, until the service accepts the next alert.
    faults: BTreeMap<EpisodeId, &'static KnownFault>,
    /// Those whose plain text has not been sent yet.
    before_plain: BTreeSet<EpisodeId>,
    /// Those that were not tried again since the last accepted alert.
    not_retried: BTreeSet<EpisodeId>,
    /// Those that any accepted event has followed.
    passed: BTreeSet<EpisodeId>,
    /// The last rejected event of each episode.
    rejected: BTreeMap<EpisodeId, IssueEvent>,
    /// Those whose issue, or one of whose members, has closed since.
    ended: BTreeSet<EpisodeId>,
    /// Those that were not tried since the last start.
    not_resumed: BTreeSet<EpisodeId>,
    /// Those that may have been muted since they were last accepted.
    muted: BTreeSet<EpisodeId>,
    muted_until: Round,
}

impl Excuses {
    /// Records an entry, after the `rule` has.
    pub(super) fn observe(&mut self, Entry { round, fact }: &Entry, rule: &Rule) {
        match fact {
            Fact::Call(_, call) => self.call(call, *round, rule),
            Fact::Step(Restart { .. }) => {
                self.faults.extend(self.not_retried.iter().map(|episode| (*episode, &FORGOTTEN_ALERT)));
                self.not_resumed = rule.rejected.keys().copied().collect();
            }
            Fact::Step(Raise((kind, _), Some(Critical))) => self.add_member(kind),
            Fact::Opened(name) => self.add_member(name),
            Fact::Closed(name) => self.ended.extend(of_kind(&self.rejected, name).map(|issue| issue.episode)),
            Fact::Step(Click(_, _, Mute)) => {
                self.muted_until = round + MUTE;
                self.muted.extend(rule.rejected.keys());
            }
            _ => {}
        }
    }

    fn call(&mut self, call: &Call, round: Round, rule: &Rule) {
        let (issue, episode) = (call.issue(), call.issue().episode);
        match call.answer {
            Answer::Accepted | Answer::Reopened => {
                self.before_plain.remove(&episode);
                self.muted.remove(&episode);
                self.rejected.remove(&episode);
                self.passed = rule.rejected.keys().copied().collect();
                if needs_attention(issue) {
                    self.not_retried = self.passed.clone();
                    self.faults = self.before_plain.iter().map(|episode| (*episode, &CONCURRENT_ALERT)).collect();
                    self.faults.extend(self.not_resumed.iter().map(|episode| (*episode, &FORGOTTEN_ALERT)));
                }
            }
            Answer::Rejected if issue.is_plain() => _ = self.before_plain.remove(&episode),
            Answer::Rejected => {
                self.before_plain.insert(episode);
                self.not_retried.remove(&episode);
                self.not_resumed.remove(&episode);
                self.rejected.insert(episode, issue.clone());
                self.ended.remove(&episode);
                self.muted.extend((round < self.muted_until).then_some(episode));
            }
            Answer::Failed => {}
        }
    }

    /// Records that an issue may have joined a rejected group, or has risen in one.
    fn add_member(&mut self, name: &str) {
        let groups = of_kind(&self.rejected, name).filter(|issue| issue.key.group().is_some());
        self.faults.extend(groups.map(|group| (group.episode, &UNSENT_MEMBER)));
    }

    fn has_two_episodes(&self) -> bool {
        let keys: BTreeSet<_> = self.rejected.values().map(|issue| &issue.key).collect();
        keys.len() < self.rejected.len()
    }

    /// Returns the known fault because of which the router reports `can_deliver` against the rule.
    pub(super) fn explain(&self, can_deliver: bool, rule: &Rule) -> Option<&'static KnownFault> {
        let is_passed_edit = |episode| self.passed.contains(episode) && rule.rejected[episode].page.is_empty();
        match (can_deliver, rule.last_answer) {
            (true, Some(Answer::Accepted | Answer::Reopened)) => Some(&ACCEPTED_CLOSE),
            (true, Some(Answer::Rejected)) if rule.unproven.iter().all(is_passed_edit) => Some(&ACCEPTED_CLOSE),
            (true, Some(Answer::Rejected)) if rule.unproven.is_subset(&self.ended) => Some(&ENDED_ALERT),
            (true, Some(Answer::Rejected)) if rule.unproven.is_subset(&self.muted) => Some(&MUTED_ALERT),
            (true, _) => None,
            (false, _) if !self.muted.is_empty() => Some(&MUTED_ALERT),
            (false, _) if self.has_two_episodes() => Some(&WAITING_CLOSE),
            (false, _) => rule.rejected.keys().find_map(|episode| self.faults.get(episode).copied()),
        }
    }
}

/// Returns the events of the kind with which the name of an issue starts.
fn of_kind<'a>(events: &'a BTreeMap<EpisodeId, IssueEvent>, name: &'a str) -> impl Iterator<Item = &'a IssueEvent> {
    events.values().filter(move |issue| name.starts_with(kind(issue)))
}
