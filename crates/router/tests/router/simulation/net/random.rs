//! Random schedules, from the topics that a test selects.

use tidegate_base::Random;
use tidegate_event::Severity;
use tidegate_sink::SinkErrorKind;

use super::schedule::{
    Behaviour, Destination, Gossip, MINUTE, NodeChange, Owner, Response, Schedule, ServiceKind, Step,
};
use crate::simulation::search::pick;

/// The number of draws from the topics. Together with their pauses, they take about half an hour.
const DRAWS: usize = 24;
/// The kinds of the issues that the program raises.
const RAISED: [&str; 3] = ["backup", "lag", "queue"];
/// The name of the Prometheus alerts.
const ALERT: &str = "Slow";

/// A family of steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Topic {
    /// Crashes, truncations, comebacks and elections.
    Nodes,
    /// Raised issues and Prometheus alerts.
    Issues,
    /// Problems that open or close after a time: a full disk, an abandoned alert, a failing source or listener.
    Timers,
    /// The responses of people in a chat or pager.
    Clicks,
    /// The responses of the operator, and the isolation of a tenant.
    Operator,
    /// Services that reject or fail, and new keys.
    Services,
    /// Responses while the saves fail, and steps of the clock.
    Machine,
    /// Restarts and reloads, and responses before the restore has ended.
    Restarts,
}

impl Schedule {
    /// Returns a schedule for the operator's integrations. A topic that occurs twice is twice as likely.
    pub(super) fn random(random: &mut Random, topics: &[Topic]) -> Self {
        let chain = pick(random, &[&[0][..], &[0, 0], &[0, 3], &[0, 2, 6]]);
        let destinations = chain.iter().map(|minutes| destination(random, *minutes)).collect();
        let mut steps = Vec::new();
        for _ in 0..DRAWS {
            steps.extend(pick(random, topics).steps(random));
            steps.push(Step::Wait(pick(random, &[0, 1, 1, 2, 3, 5, 8, 22])));
        }
        // The issues of crashes close after ten minutes.
        steps.push(Step::Wait(11 * MINUTE));
        steps.retain(|step| *step != Step::Wait(0));
        Self { destinations, steps, gossip: Gossip::ForAllDetectors, has_latency: false }
    }

    /// Gives the integrations random owners, and may add an impostor.
    pub(super) fn with_tenants(mut self, random: &mut Random) -> Self {
        for destination in &mut self.destinations {
            destination.owner = pick(random, &[Owner::Operator, Owner::Shared, Owner::Isolated, Owner::Isolated]);
        }
        if random.one_in(3) {
            self.destinations.push(Destination { owner: Owner::Impostor, ..Destination::new(ServiceKind::Chat) });
        }
        self
    }
}

fn destination(random: &mut Random, minutes: u32) -> Destination {
    let kinds = [ServiceKind::Chat, ServiceKind::Chat, ServiceKind::Email, ServiceKind::Pager, ServiceKind::Pager];
    Destination {
        kind: pick(random, &kinds),
        owner: Owner::Operator,
        has_groups: random.one_in(2),
        escalate_after: minutes * MINUTE,
        repeat_interval: pick(random, &[None, None, Some(7 * MINUTE)]),
        concurrency: pick(random, &[1, 4]),
    }
}

impl Topic {
    fn steps(self, random: &mut Random) -> Vec<Step> {
        // `target` selects a destination or a node. Low indexes are more likely, so that several steps concern the same one.
        let [target, alert] = [(); 2].map(|()| pick(random, &[0, 0, 0, 1, 1, 2, 3]));
        let node = pick(random, &["a", "a", "b"]);
        let raised = (pick(random, &RAISED), node);
        let response = pick(random, &[Response::Acknowledge, Response::Acknowledge, Response::TakeBack]);
        let click = Step::Click(target, alert, response);
        let acknowledge = Step::Click(target, alert, Response::Acknowledge);
        let take_back = |target| Step::Click(target, alert, Response::TakeBack);
        let change = |change| Step::Node(target / 2, change);
        let pause = Step::Wait(pick(random, &[1, 4, 7]));
        let (downtime, restore) = (pick(random, &[0, 0, 1, 8]), pick(random, &[1, 6]));
        match (self, random.below(10)) {
            (Self::Nodes, 0..2) => vec![change(NodeChange::Crash)],
            (Self::Nodes, 2..4) => vec![change(NodeChange::Crash), pause, change(NodeChange::Start), Step::Wait(6)],
            (Self::Nodes, 4) => vec![change(NodeChange::Truncate { is_committed: random.one_in(2) })],
            (Self::Nodes, 5) => vec![change(NodeChange::Stop)],
            (Self::Nodes, 6..9) => vec![change(NodeChange::Start)],
            (Self::Nodes, _) => vec![Step::Elect],
            (Self::Issues, 0..3) => vec![Step::Raise(raised, Some(Severity::Warning))],
            (Self::Issues, 3..5) => vec![Step::Raise(raised, Some(Severity::Critical))],
            (Self::Issues, 5..7) => vec![Step::Raise(raised, None)],
            (Self::Issues, 7..9) => vec![Step::Fire((ALERT, node))],
            (Self::Issues, _) => vec![Step::Resolve((ALERT, node))],
            (Self::Timers, 0..5) => vec![Step::Disk(pick(random, &[50, 85, 85, 95]))],
            (Self::Timers, 5..7) => vec![Step::Fire((ALERT, node)), pause, Step::Abandon((ALERT, node))],
            (Self::Timers, 7..9) => vec![Step::SourceFails(!random.one_in(3))],
            (Self::Timers, _) => vec![Step::ListenerFails(target, !random.one_in(3))],
            (Self::Clicks, 0) => vec![Step::Click(target, alert, Response::Mute)],
            (Self::Clicks, 1) => vec![Step::ResolveByHand(target, alert)],
            (Self::Clicks, _) => vec![click],
            (Self::Operator, 0..2) => vec![acknowledge, Step::Isolate(target), take_back(target)],
            (Self::Operator, 2..5) => {
                let restart = Step::Restart { downtime, restore };
                vec![acknowledge, Step::Isolate(target), restart, take_back(pick(random, &[0, 1, target]))]
            }
            (Self::Operator, 5) => vec![Step::Respond(alert, Response::Mute)],
            (Self::Operator, _) => vec![Step::Respond(alert, response)],
            (Self::Services, 0) => vec![Step::NewKey(target)],
            // Other alerts pass a rejected one, which then gets a new member.
            (Self::Services, 1) => {
                let warning = |kind, node| Step::Raise((kind, node), Some(Severity::Warning));
                let rejects = Step::Behave(target, Behaviour::RejectKind(RAISED[0]));
                vec![rejects, warning(RAISED[0], "a"), warning(RAISED[1], "c"), pause, warning(RAISED[0], "c")]
            }
            (Self::Services, _) => vec![Step::Behave(target, behaviour(random))],
            (Self::Machine, 0..3) => vec![Step::SetClock(pick(random, &[-240, -8, 8, 240]))],
            (Self::Machine, _) => vec![Step::FailSaves(pick(random, &[1, 3, 12])), click],
            (Self::Restarts, 0..3) => vec![Step::Reload],
            (Self::Restarts, 3..6) => vec![Step::Restart { downtime, restore: 0 }],
            (Self::Restarts, 6..8) => vec![Step::Restart { downtime, restore }],
            (Self::Restarts, _) => vec![Step::Restart { downtime, restore }, click],
        }
    }
}

fn behaviour(random: &mut Random) -> Behaviour {
    match random.below(12) {
        0..2 => Behaviour::Accept,
        2..4 => Behaviour::RejectAll,
        4..8 => Behaviour::RejectKind(pick(random, &[RAISED[0], RAISED[0], RAISED[1], ALERT])),
        8 => Behaviour::RejectAlerts,
        9 => Behaviour::RejectFormatting,
        10 => Behaviour::Fail(SinkErrorKind::Unauthorized),
        _ => Behaviour::Fail(pick(random, &[SinkErrorKind::Unreachable, SinkErrorKind::Unavailable])),
    }
}
