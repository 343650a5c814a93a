//! The integrations and the steps of an incident.

use std::fmt;
use std::time::Duration;

use tidegate_event::Severity;
use tidegate_sink::SinkErrorKind;

use crate::simulation::clock::Round;
use crate::simulation::search::Simplify;

pub(super) const ROUND: Duration = Duration::from_secs(15);
/// The rounds between two polls of the cluster.
pub(super) const POLL: Round = 2;
pub(super) const MINUTE: Round = 4;
/// The update interval of a pager, as in the built-in ones.
pub(super) const PAGER_INTERVAL: Round = 15 * MINUTE;
/// The length of a mute.
pub(super) const MUTE: Round = 4 * MINUTE;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Schedule {
    /// A step refers to a destination by its index, modulo their number.
    pub(super) destinations: Vec<Destination>,
    pub(super) steps: Vec<Step>,
    pub(super) gossip: Gossip,
    /// Whether a call of a sink takes a millisecond, so that the router can order the calls of a round by their time. Two runs
    /// with different calls then have different times.
    pub(super) has_latency: bool,
}

/// The use of the cluster's gossip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gossip {
    /// The router receives none, so no alert has a remark.
    Missing,
    /// The router receives it, but has no detector for the consensus. Its size is 1, because a larger cluster without a leader
    /// changes the plan, which is more than a remark.
    ForRemarks,
    ForAllDetectors,
}

/// An integration with its service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Destination {
    pub(super) kind: ServiceKind,
    pub(super) owner: Owner,
    /// Whether it groups the issues by their kind.
    pub(super) has_groups: bool,
    pub(super) escalate_after: Round,
    pub(super) repeat_interval: Option<Round>,
    pub(super) concurrency: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServiceKind {
    Chat,
    /// It cannot edit a message.
    Email,
    Pager,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Operator,
    /// An integration for a tenant that is not isolated, so its responses are the operator's.
    Shared,
    Isolated,
    /// Another isolated tenant, which claims the name of the first destination.
    Impostor,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Wait(Round),
    /// Changes the node with this index.
    Node(usize, NodeChange),
    /// The cluster has no leader for one poll, and then has another one.
    Elect,
    /// Sets the usage of a disk, in percent.
    Disk(u8),
    /// The program raises an issue, or with `None` clears it.
    Raise(Subject, Option<Severity>),
    /// Prometheus fires an alert, or changes its text, and repeats it each minute.
    Fire(Subject),
    Resolve(Subject),
    /// Prometheus no longer repeats an alert, so that it expires.
    Abandon(Subject),
    /// Sets whether a source fails.
    SourceFails(bool),
    /// A person responds in a destination, to one of the alerts that it shows.
    Click(usize, AlertIndex, Response),
    /// The operator responds to one of the open issues.
    Respond(AlertIndex, Response),
    /// A person resolves an incident in a pager, which does not report that.
    ResolveByHand(usize, AlertIndex),
    /// Sets how a service responds.
    Behave(usize, Behaviour),
    /// Sets whether a service refuses its listener.
    ListenerFails(usize, bool),
    /// Replaces the key of an integration in the running router.
    NewKey(usize),
    /// Isolates the tenant of an integration.
    Isolate(usize),
    /// All saves fail for some rounds.
    FailSaves(Round),
    /// Sets the machine's clock forward by some rounds, or back.
    SetClock(i32),
    /// Hands over to a new router with the same configuration, as the agent does.
    Reload,
    /// Crashes, and starts again after `downtime`. The last integration of a tenant returns `restore` rounds later.
    Restart {
        downtime: Round,
        restore: Round,
    },
}

/// The position in a sorted list of alerts, modulo its length.
pub(super) type AlertIndex = usize;

/// The kind and the node of an issue.
pub(super) type Subject = (&'static str, &'static str);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeChange {
    /// It logs a fatal error, and stops.
    Crash,
    /// It logs that it must delete events, and stops.
    Truncate { is_committed: bool },
    /// It stops without a log line.
    Stop,
    /// A new process joins the cluster.
    Start,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Response {
    Acknowledge,
    TakeBack,
    Mute,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Behaviour {
    Accept,
    RejectAll,
    /// It rejects the alerts of this kind.
    RejectKind(&'static str),
    /// It accepts only closes, recoveries and acknowledgements.
    RejectAlerts,
    /// It accepts only plain text.
    RejectFormatting,
    Fail(SinkErrorKind),
}

impl Destination {
    /// Creates a destination of the operator that receives each issue at once.
    pub(super) const fn new(kind: ServiceKind) -> Self {
        Self {
            kind,
            owner: Owner::Operator,
            has_groups: false,
            escalate_after: 0,
            repeat_interval: None,
            concurrency: 1,
        }
    }
}

impl Schedule {
    pub(super) fn new(destinations: &[Destination], steps: &[Step]) -> Self {
        Self {
            destinations: destinations.to_vec(),
            steps: steps.to_vec(),
            gossip: Gossip::ForRemarks,
            has_latency: false,
        }
    }

    /// Returns its length.
    pub(super) fn rounds(&self) -> Round {
        let rounds = |step: &Step| match step {
            Step::Wait(rounds) | Step::Restart { downtime: rounds, .. } => *rounds,
            _ => 0,
        };
        self.steps.iter().map(rounds).sum()
    }

    /// Returns the schedule with another owner for all destinations.
    pub(super) fn owned_by(&self, owner: Owner) -> Self {
        let destinations = self.destinations.iter().map(|destination| Destination { owner, ..*destination });
        Self { destinations: destinations.collect(), ..self.clone() }
    }
}

impl Simplify for Schedule {
    fn simpler(&self) -> Vec<Self> {
        let mut all = Vec::new();
        let mut add = |change: &dyn Fn(&mut Self)| {
            let mut simpler = self.clone();
            change(&mut simpler);
            all.extend((simpler != *self).then_some(simpler));
        };
        for size in [2, 4, 8].map(|parts| self.steps.len() / parts).into_iter().filter(|size| *size > 1) {
            for start in (0..self.steps.len() / size).rev().map(|part| part * size) {
                add(&|schedule| drop(schedule.steps.drain(start..start + size)));
            }
        }
        for (index, step) in self.steps.iter().enumerate().rev() {
            add(&|schedule| _ = schedule.steps.remove(index));
            if let Step::Wait(rounds @ 2..) = step {
                add(&|schedule| schedule.steps[index] = Step::Wait(rounds / 2));
            }
        }
        for index in 0..self.destinations.len() {
            add(&|schedule| schedule.destinations = vec![self.destinations[index]]);
            add(&|schedule| schedule.destinations[index].has_groups = false);
            add(&|schedule| schedule.destinations[index].escalate_after = 0);
            add(&|schedule| schedule.destinations[index].repeat_interval = None);
            add(&|schedule| schedule.destinations[index].concurrency = 1);
        }
        all
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "rounds of {ROUND:?}, gossip: {:?}, latency: {}", self.gossip, self.has_latency)?;
        self.destinations.iter().try_for_each(|destination| writeln!(f, "{destination:?}"))?;
        self.steps.iter().try_for_each(|step| writeln!(f, "  {step:?}"))
    }
}
