//! The settings and steps that the model and the router receive.
//!
//! Time passes in rounds. In each round, everything that is due happens first, and then one step.

use std::fmt;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::Severity;
use tidegate_sink::{Keeps, SinkErrorKind};

use crate::simulation::clock::Round;
use crate::simulation::search::{Simplify, pick};

/// The usual length of a round. The ledger reports a changed text at once after this time.
pub(super) const ROUND: Duration = Duration::from_mins(5);

/// The rounds after the last step, in which delays and outages end.
const LAST_ROUNDS: usize = 8;

/// An issue that can fire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Issue {
    pub(super) id: &'static str,
    pub(super) name: &'static str,
    pub(super) node: &'static str,
    /// The index of its route, if there are two.
    pub(super) route: usize,
    /// `None` for an own issue, whose severity can change.
    pub(super) severity: Option<Severity>,
}

/// `Down` inhibits `Slow` on the same node.
pub(super) const ISSUES: [Issue; 6] = [
    Issue { id: "down-a", name: "Down", node: "a", route: 0, severity: Some(Severity::Critical) },
    Issue { id: "own-b", name: "own-b", node: "b", route: 1, severity: None },
    Issue { id: "slow-a", name: "Slow", node: "a", route: 0, severity: Some(Severity::Warning) },
    Issue { id: "slow-b", name: "Slow", node: "b", route: 0, severity: Some(Severity::Warning) },
    Issue { id: "slow-c", name: "Slow", node: "c", route: 0, severity: Some(Severity::Error) },
    Issue { id: "web-a", name: "Slow", node: "a", route: 1, severity: Some(Severity::Error) },
];

/// Further own issues, for rises within a group and for the digest.
pub(super) const MORE_ISSUES: [Issue; 2] = [
    Issue { id: "own-c", name: "own-c", node: "b", route: 1, severity: None },
    Issue { id: "own-d", name: "own-d", node: "c", route: 1, severity: None },
];

pub(super) fn issue(id: &str) -> Issue {
    *ISSUES.iter().chain(&MORE_ISSUES).find(|issue| issue.id == id).expect(id)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Service {
    Chat,
    ChatWithoutEdits,
    Pager,
    /// It gets all updates, and rings for one that may be a retry, as in Alertmanager's format. The model has no rules for it.
    Gateway,
}

/// An integration. All have the same routes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Destination {
    pub(super) service: Service,
    pub(super) escalate_after: Round,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GroupBy {
    #[default]
    NoGroups,
    OneGroup,
    Name,
    Node,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) group_by: GroupBy,
    pub(super) group_wait: Option<Round>,
    pub(super) group_interval: Option<Round>,
    pub(super) repeat_interval: Option<Round>,
    pub(super) omits_resolved: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    /// Fires an issue, or changes its text. The severity applies to an own issue.
    Fire(&'static str, Severity),
    Resolve(&'static str),
    /// Mutes a node for some rounds.
    Mute(&'static str, Round),
    Unmute(&'static str),
    /// Acknowledges the episode of an issue, for some rounds or without an end.
    Acknowledge(&'static str, Option<Round>),
    Unacknowledge(&'static str),
    /// Acknowledges the last alert of the first destination that has listed the issue. It may be a group, or closed.
    Click(&'static str),
    /// The destination with this index fails for some rounds.
    Outage(usize, Round),
    /// Replaces each integration, with its routes in the opposite order, and other matchers for the same issues.
    Reload,
    /// Restarts with other names for the integrations.
    Rename,
    /// Crashes before the receipts of the last messages are saved, and restarts.
    Crash,
    Extra(Extra),
}

/// A step that only the checks of the promises use. The reference model has no rules for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extra {
    /// Opens all own issues as warnings.
    Storm,
    /// Opens `own-b` as a warning, `own-c` with this severity, and then `own-d` as a critical issue.
    Backlog(Severity),
    /// The destination with this index rejects all requests for some rounds.
    Reject(usize, Round),
    /// Clicks the button of the last alert of the first destination that has listed the issue. It may be out of date.
    Button(&'static str),
    /// One request resolves this alert, and fires the inhibitor `down-a`.
    Together(&'static str),
    /// The value of an open own issue returns to normal, and the issue waits to close.
    Recover(&'static str),
    /// The machine's clock is set forward by some rounds, or back.
    SetClock(i32),
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Schedule {
    /// The length of a round.
    pub(super) round: Duration,
    /// The chain of escalation. The first one receives issues at once.
    pub(super) destinations: Vec<Destination>,
    /// The error during an outage: a 503, or a refused connection.
    pub(super) failure: SinkErrorKind,
    pub(super) update_interval: Round,
    /// Whether that interval is the default of the sinks, and not configured.
    pub(super) is_default_interval: bool,
    /// One or two.
    pub(super) routes: Vec<Route>,
    pub(super) steps: Vec<Step>,
    /// Whether `group_by` applies to own issues.
    pub(super) groups_own_issues: bool,
    /// Whether the second new issue of a round goes to the digest.
    pub(super) has_digest: bool,
    /// Whether the inhibitor is the first alert in the request of [`Extra::Together`].
    pub(super) has_inhibitor_first: bool,
    /// The destinations that [`quiet_hours`](Self::quiet_hours) apply to, a bit for each.
    pub(super) quiet_destinations: u8,
    pub(super) quiet_hours: Option<QuietHours>,
    pub(super) log_service: Option<LogService>,
}

/// A further integration, which only records the issues. The trace leaves out its requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LogService {
    /// A service for metrics keeps alerts, as a pager does.
    pub(super) keeps: Keeps,
    pub(super) escalate_after: Round,
    pub(super) quiet_hours: Option<QuietHours>,
    pub(super) health: LogHealth,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LogHealth {
    Working,
    Failing,
    Rejecting,
    /// It never responds.
    Hanging,
}

/// The ways to keep warnings from a destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuietHours {
    Mute,
    MinSeverity,
}

impl Schedule {
    pub(super) fn random(seed: u64) -> Self {
        let random = &mut Random::seeded(seed);
        // With few issues, the steps concern the same ones more often.
        let issues: Vec<Issue> = (0..pick(random, &[2, 4, 8])).map(|_| pick(random, &ISSUES)).collect();
        let chain = pick(random, &[&[0][..], &[0], &[0, 2], &[0, 4], &[0, 3, 3], &[0, 1, 5]]);
        let services = [Service::Chat, Service::ChatWithoutEdits, Service::Pager];
        let destination = |after: &Round| Destination { service: pick(random, &services), escalate_after: *after };
        Self {
            round: ROUND,
            destinations: chain.iter().map(destination).collect(),
            failure: pick(random, &[SinkErrorKind::Unavailable, SinkErrorKind::Unreachable]),
            update_interval: pick(random, &[0, 2, 3]),
            is_default_interval: false,
            routes: (0..=random.below(2)).map(|_| Route::random(random)).collect(),
            steps: (0..30).map(|_| Step::random(random, &issues, chain.len())).collect(),
            groups_own_issues: false,
            has_digest: false,
            has_inhibitor_first: false,
            quiet_destinations: pick(random, &[0b001, 0b010, 0b110, 0b111]),
            quiet_hours: None,
            log_service: None,
        }
    }

    /// Returns a random schedule in which other steps replace a third of those of the model. Half begin with an [`opening`].
    pub(super) fn extended(seed: u64) -> Self {
        let mut schedule = Self::random(seed);
        let random = &mut Random::seeded(!seed);
        schedule.groups_own_issues = random.one_in(2);
        schedule.has_digest = random.one_in(2);
        let has_own_issues = random.one_in(2);
        let last = schedule.destinations.len() - 1;
        if random.one_in(5) {
            schedule.destinations[0].service = Service::Gateway;
        }
        for step in &mut schedule.steps {
            let own = pick(random, &["own-b", "own-c", "own-d"]);
            let alert = pick(random, &["slow-a", "slow-b", "slow-c"]);
            *step = match (random.below(30), has_own_issues) {
                (0, _) => Step::Extra(Extra::Reject(pick(random, &[0, last]), pick(random, &[1, 3, 6]))),
                (1..3, true) => Step::Extra(Extra::Storm),
                (3..8, true) => Step::Fire(own, pick(random, &[Severity::Error, Severity::Critical])),
                (8..10, true) => Step::Extra(Extra::Button(own)),
                (1..3, false) => Step::Extra(Extra::Together(alert)),
                (3..5, false) => Step::Fire(alert, Severity::Warning),
                (5, false) => Step::Extra(Extra::Button(alert)),
                (6..10, false) => Step::Wait,
                _ => *step,
            };
        }
        if random.one_in(2) {
            let opening = opening(random);
            schedule.steps.splice(..opening.len(), opening);
        }
        if has_own_issues && random.one_in(2) {
            schedule.add_recoveries(random);
        }
        schedule
    }

    /// Returns an [extended](Self::extended) schedule. In half of them, critical issues open behind lower ones.
    pub(super) fn with_backlogs(seed: u64) -> Self {
        let mut schedule = Self::extended(seed);
        let random = &mut Random::seeded(seed.rotate_left(32));
        if random.one_in(2) {
            schedule.is_default_interval = random.one_in(2);
            for step in &mut schedule.steps {
                *step = match random.below(15) {
                    0 => Step::Extra(Extra::Backlog(pick(random, &[Severity::Warning, Severity::Critical]))),
                    1..3 => Step::Resolve(pick(random, &["own-b", "own-c", "own-d"])),
                    _ => *step,
                };
            }
        }
        schedule
    }

    /// Returns a schedule with a log service and a chain of escalation, in which the severities often change.
    pub(super) fn with_log_service(seed: u64) -> Self {
        let mut schedule = Self::with_backlogs(seed);
        let random = &mut Random::seeded(seed.rotate_left(16));
        let quiet_hours = [None, Some(QuietHours::Mute), Some(QuietHours::MinSeverity)];
        if schedule.destinations.len() == 1 {
            schedule.destinations.push(Destination { service: Service::Pager, escalate_after: 3 });
        }
        schedule.quiet_hours = pick(random, &quiet_hours);
        schedule.log_service = Some(LogService {
            keeps: pick(random, &[Keeps::Messages, Keeps::Alerts]),
            escalate_after: pick(random, &[0, 0, 0, 1, 9]),
            quiet_hours: pick(random, &quiet_hours),
            health: pick(random, &[LogHealth::Working, LogHealth::Failing, LogHealth::Rejecting, LogHealth::Hanging]),
        });
        schedule.add_rises(random, &[Severity::Warning, Severity::Critical]);
        schedule
    }

    /// Returns a schedule with rounds of a minute, in which critical issues join the groups of a pager with default timers.
    pub(super) fn with_default_timers(seed: u64) -> Self {
        let mut schedule = Self::with_backlogs(seed);
        let random = &mut Random::seeded(seed.rotate_left(16));
        schedule.round = Duration::from_mins(1);
        schedule.destinations[0].service = Service::Pager;
        schedule.update_interval = 15;
        schedule.is_default_interval = true;
        schedule.groups_own_issues = true;
        for route in &mut schedule.routes {
            *route = Route { group_by: pick(random, &[GroupBy::OneGroup, GroupBy::Node]), ..Route::default() };
        }
        schedule.add_rises(random, &[Severity::Warning, Severity::Critical, Severity::Critical]);
        schedule
    }

    /// Replaces a third of the steps by own issues that fire with one of the `severities`, or end.
    fn add_rises(&mut self, random: &mut Random, severities: &[Severity]) {
        for step in &mut self.steps {
            let own = pick(random, &["own-b", "own-c", "own-d"]);
            *step = match random.below(9) {
                0..2 => Step::Fire(own, pick(random, severities)),
                2 => Step::Resolve(own),
                _ => *step,
            };
        }
    }

    /// Replaces a third of the steps by recoveries, and by the holds and responses that can end during one.
    fn add_recoveries(&mut self, random: &mut Random) {
        for step in &mut self.steps {
            let own = pick(random, &["own-b", "own-c"]);
            *step = match random.below(30) {
                0..5 => Step::Extra(Extra::Recover(own)),
                5 => Step::Mute("b", pick(random, &[2, 4, 6])),
                6 => Step::Acknowledge(own, pick(random, &[None, Some(2), Some(5)])),
                7 => Step::Unacknowledge(own),
                8 => Step::Fire(own, Severity::Warning),
                9 => Step::Resolve(own),
                _ => *step,
            };
        }
        // Random steps seldom let an acknowledgement expire during a recovery.
        if random.one_in(2) {
            let [fire, recover] = [Step::Fire("own-b", Severity::Critical), Step::Extra(Extra::Recover("own-b"))];
            self.steps.extend([fire, Step::Wait, Step::Acknowledge("own-b", Some(5)), Step::Wait, recover]);
        }
    }

    /// Returns the schedule with `other` in place of the restarts, and of the steps that end at a date.
    pub(super) fn without_dates(mut self, mut other: impl FnMut() -> Step) -> Self {
        for step in &mut self.steps {
            if matches!(step, Step::Mute(..) | Step::Acknowledge(_, Some(_)) | Step::Crash | Step::Rename) {
                *step = other();
            }
        }
        self
    }

    pub(super) fn quiet_hours_of(&self, destination: usize) -> Option<QuietHours> {
        self.quiet_hours.filter(|_| self.quiet_destinations & (1 << destination) != 0)
    }

    /// Returns the route of an issue.
    pub(super) fn route(&self, issue: Issue) -> Route {
        self.routes[issue.route % self.routes.len()]
    }

    /// Returns all rounds with their steps.
    pub(super) fn rounds(&self) -> impl Iterator<Item = (Round, Step)> {
        (0..).zip(self.steps.iter().copied().chain([Step::Wait; LAST_ROUNDS]))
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
        for index in (0..self.steps.len()).rev() {
            add(&|schedule| schedule.steps.truncate(index / 2));
            add(&|schedule| _ = schedule.steps.remove(index));
            add(&|schedule| schedule.steps[index] = Step::Wait);
        }
        add(&|schedule| schedule.destinations.truncate(1));
        add(&|schedule| schedule.destinations.truncate(2));
        for index in 0..self.destinations.len() {
            add(&|schedule| schedule.destinations[index].service = Service::Chat);
        }
        add(&|schedule| schedule.update_interval = 0);
        // Shorter rounds stand for the default timers.
        add(&|schedule| schedule.is_default_interval &= schedule.round != ROUND);
        add(&|schedule| schedule.quiet_hours = None);
        add(&|schedule| schedule.groups_own_issues = false);
        add(&|schedule| schedule.has_digest = false);
        for index in 0..self.routes.len() {
            add(&|schedule| schedule.routes = vec![self.routes[index]]);
            add(&|schedule| schedule.routes[index].group_by = GroupBy::NoGroups);
            add(&|schedule| schedule.routes[index].group_wait = None);
            add(&|schedule| schedule.routes[index].group_interval = None);
            add(&|schedule| schedule.routes[index].repeat_interval = None);
            add(&|schedule| schedule.routes[index].omits_resolved = false);
        }
        all
    }
}

impl Route {
    fn random(random: &mut Random) -> Self {
        Self {
            group_by: pick(random, &[GroupBy::NoGroups, GroupBy::OneGroup, GroupBy::Name, GroupBy::Node]),
            group_wait: pick(random, &[None, None, Some(1), Some(2), Some(3)]),
            group_interval: pick(random, &[None, None, Some(1), Some(2), Some(4)]),
            repeat_interval: pick(random, &[None, None, Some(3), Some(7)]),
            omits_resolved: random.one_in(4),
        }
    }
}

impl Step {
    fn random(random: &mut Random, issues: &[Issue], destinations: usize) -> Self {
        let issue = pick(random, issues);
        match random.below(30) {
            0..8 => Self::Fire(issue.id, pick(random, &[Severity::Warning, Severity::Critical])),
            8..14 => Self::Resolve(issue.id),
            14..16 => Self::Mute(issue.node, pick(random, &[1, 2, 4, 6])),
            16 => Self::Unmute(issue.node),
            17 => Self::Outage(0, pick(random, &[2, 4, 6])),
            18 => Self::Reload,
            19 => Self::Rename,
            20..22 => Self::Crash,
            22..24 => Self::Acknowledge(issue.id, pick(random, &[None, None, Some(2), Some(5)])),
            24..26 => Self::Click(issue.id),
            26 => Self::Unacknowledge(issue.id),
            27 if destinations > 1 => Self::Outage(1, pick(random, &[2, 4, 6])),
            _ => Self::Wait,
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?} in outages, update interval {}", self.failure, self.update_interval)?;
        writeln!(f, "rounds of {:?}, {:?}", self.round, self.log_service)?;
        writeln!(f, "quiet destinations: {:03b}, {:?}", self.quiet_destinations, self.quiet_hours)?;
        writeln!(f, "default interval: {}", self.is_default_interval)?;
        writeln!(f, "groups of own issues: {}, digest: {}", self.groups_own_issues, self.has_digest)?;
        self.destinations.iter().try_for_each(|destination| writeln!(f, "{destination:?}"))?;
        self.routes.iter().try_for_each(|route| writeln!(f, "{route:?}"))?;
        let mut steps = self.rounds().filter(|(_, step)| *step != Step::Wait);
        steps.try_for_each(|(round, step)| writeln!(f, "  round {round}: {step:?}"))
    }
}

/// Returns steps that lead to a situation that random steps seldom reach, each followed by a random pause.
fn opening(random: &mut Random) -> Vec<Step> {
    let [a, b] = ["slow-a", "slow-b"].map(|id| Step::Fire(id, Severity::Warning));
    let [own_c, own_d] = ["own-c", "own-d"].map(|id| Step::Fire(id, Severity::Critical));
    let openings: [&[Step]; 9] = [
        &[a, Step::Extra(Extra::Reject(0, 12)), Step::Resolve("slow-a"), a],
        &[Step::Extra(Extra::Storm), own_c, own_d],
        &[Step::Extra(Extra::Storm), own_c, Step::Outage(0, 6), own_d, Step::Extra(Extra::Button("own-d"))],
        &[Step::Extra(Extra::Reject(0, 12)), a],
        &[Step::Mute("a", 6), a],
        &[a, Step::Mute("a", 6), Step::Acknowledge("slow-a", None)],
        &[a, Step::Acknowledge("slow-a", Some(2))],
        &[a, b, Step::Extra(Extra::Together("slow-b"))],
        &[a, Step::Resolve("slow-a"), a, Step::Resolve("slow-a"), a],
    ];
    let mut steps = Vec::new();
    for step in pick(random, &openings) {
        steps.push(*step);
        steps.extend(std::iter::repeat_n(Step::Wait, pick(random, &[0, 1, 3, 4])));
    }
    steps.extend([Step::Wait; 4]);
    steps
}
