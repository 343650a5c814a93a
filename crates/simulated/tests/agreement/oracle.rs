//! Compares the answers with the state of the mock. It uses no code of the source or the detectors.

use std::collections::BTreeSet;

use tidegate_event::Severity;
use tidegate_source_kurrentdb::StopCheck;

use crate::plan::{Addresses, Rights, Step};
use crate::surfaces::{Alert, Answer, Answers};
use crate::world::World;

#[derive(Default)]
pub(crate) struct Judgement {
    pub(crate) errors: BTreeSet<String>,
    /// The answers "cannot tell", and the faults that no response has shown.
    pub(crate) remarks: BTreeSet<String>,
}

/// Judges one surface.
struct Oracle<'a> {
    world: &'a World,
    surface: &'static str,
    /// Whether the surface has the memory of the agent.
    remembers: bool,
    result: Judgement,
}

pub(crate) fn judge(world: &World, answers: &Answers) -> Judgement {
    let mut oracle = Oracle { world, surface: "", remembers: false, result: Judgement::default() };
    oracle.of("alerts", true).alerts(&answers.alerts, &answers.page);
    oracle.of("page", true).answer(&answers.page);
    oracle.of("probe", true).answer(&answers.probe);
    oracle.of("health without agent", false).answer(&answers.health);
    oracle.of("ok-to-stop", true).stop(&answers.stop, &answers.page);
    oracle.of("ok-to-stop without agent", false).stop(&answers.stop_alone, &answers.health);
    oracle.result
}

/// The truth.
impl Oracle<'_> {
    fn dead_voters(&self) -> Vec<usize> {
        (1..=self.world.plan.voters).filter(|node| !self.world.runs(*node)).collect()
    }

    /// A disk that hangs shows only when a write waits for it. No write reaches the followers of a leader that hangs.
    fn is_blocked(&self, node: usize) -> bool {
        let World { plan, hung, cluster, .. } = self.world;
        let receives_writes = cluster.leaders().iter().any(|leader| *leader == node || !hung.contains(leader));
        plan.is_busy && hung.contains(&node) && receives_writes
    }

    fn has_fault(&self) -> bool {
        !self.dead_voters().is_empty() || self.world.plan.nodes().any(|node| self.is_blocked(node))
    }

    fn is_flawless(&self) -> bool {
        self.world.hung.is_empty() && self.world.plan.nodes().all(|node| self.world.runs(node))
    }

    fn reaches_all(&self) -> bool {
        self.world.plan.nodes().all(|node| self.world.plan.reaches(node))
    }

    /// Returns the reason why the responses also fit a healthy, smaller cluster.
    fn disguise(&self) -> Option<&'static str> {
        let World { plan, listed, seen_running, restarted, .. } = self.world;
        let unseen = |node: &usize| !self.remembers || !seen_running.contains(node);
        let is_configured = |node: &usize| plan.addresses != Addresses::Balancer && plan.leads_to(*node);
        let dead: Vec<usize> = self.dead_voters().into_iter().filter(unseen).collect();
        let listed = if self.remembers { listed.clone() } else { self.world.listed_now() };
        let signs = dead.iter().filter(|node| listed.contains(node)).count();
        match () {
            () if plan.has_known_size() || dead.len() < 2 || dead.iter().all(is_configured) => None,
            () if signs == 0 => Some("two dead voters had left the gossip, and the size is unreadable"),
            () if signs <= restarted.len() => Some("each dead member fits a later start, as after a replacement"),
            () => None,
        }
    }
}

/// The checks.
impl Oracle<'_> {
    fn of(&mut self, surface: &'static str, remembers: bool) -> &mut Self {
        (self.surface, self.remembers) = (surface, remembers);
        self
    }

    fn require(&mut self, is_right: bool, error: &str) {
        self.result.errors.extend((!is_right).then(|| format!("{}: {error}", self.surface)));
    }

    fn require_unless_disguised(&mut self, is_right: bool, error: &str) {
        match self.disguise() {
            Some(reason) if !is_right => self.remark(&format!("misled, because {reason}")),
            _ => self.require(is_right, error),
        }
    }

    fn remark(&mut self, remark: &str) {
        self.result.remarks.insert(format!("{}: {remark}", self.surface));
    }

    fn answer(&mut self, answer: &Answer) {
        let world = self.world;
        let (state, text) = answer.verdict.clone().unwrap_or_default();
        self.require_unless_disguised(state != "healthy" || !self.has_fault(), "healthy despite a fault");
        if !world.is_readable(self.remembers) {
            return self.remark("cannot tell, because no known address responds");
        }
        let leaders = world.cluster.leaders();
        // A single node keeps the name of its balancer.
        let is_single = |nodes: &[usize]| nodes == [0] && world.plan.voters == 1;
        self.require(answer.leaders == leaders || is_single(&answer.leaders), "wrong leader");
        self.require(answer.alive.iter().all(|node| *node == 0 || world.runs(*node)), "a dead node is alive");
        if leaders.is_empty() {
            return self.require(state != "healthy" && state != "unknown", "an outage is no problem");
        }
        self.require(
            answer.alive.len() == world.plan.nodes().filter(|node| world.runs(*node)).count(),
            "wrong live nodes",
        );
        self.dead_nodes(answer);
        match answer.size {
            Some(size) => self.require_unless_disguised(size == world.plan.voters, "wrong size"),
            None if world.plan.has_known_size() => self.require(false, "doubts a known size"),
            None if self.dead_voters().is_empty() => self.remark("cannot tell the size of a complete cluster"),
            None => self.remark("cannot tell the size while a voter is dead"),
        }
        let can_read_all = self.reaches_all() && world.plan.rights != Rights::NoUser;
        if answer.verdict.is_some() && self.is_flawless() && !text.contains("node-restarting") {
            self.require(state != "problem", "a healthy cluster has problems");
            self.require(state == "healthy" || !can_read_all || answer.size.is_none(), "a healthy cluster is unknown");
        }
        let reads_voters = (1..=world.plan.voters).all(|node| world.plan.reaches(node));
        self.require(
            state != "healthy" || (reads_voters && world.plan.rights != Rights::NoUser),
            "healthy, but not read",
        );
    }

    fn dead_nodes(&mut self, answer: &Answer) {
        let world = self.world;
        let dead = world.plan.nodes().filter(|node| !world.runs(*node)).count();
        self.require(answer.dead.len() <= dead, "too many dead nodes");
        if answer.dead.iter().any(|node| *node > 0 && world.runs(*node)) {
            return self.former_address("a live node is dead");
        }
        let listed = world.listed_now();
        let is_known = |node: &usize| {
            (self.remembers && world.seen_running.contains(node))
                || (listed.contains(node) && world.restarted.is_empty())
        };
        let has_all = self.dead_voters().into_iter().filter(is_known).all(|node| answer.dead.contains(&node));
        self.require(has_all || answer.size.is_none(), "a dead node is not named");
    }

    /// If one pod is dead and another was replaced, nothing shows which dead address belongs to which.
    fn former_address(&mut self, error: &str) {
        let plan = &self.world.plan;
        let has_no_identity = plan.has_pod_ips && plan.addresses == Addresses::Balancer;
        if has_no_identity && !self.dead_voters().is_empty() {
            self.remark("names a dead voter by the former address of a replaced pod");
        } else {
            self.require(false, error);
        }
    }

    fn alerts(&mut self, alerts: &[Alert], page: &Answer) {
        let world = self.world;
        let has = |severity| alerts.iter().any(|alert| alert.severity >= severity);
        let leaders = world.cluster.leaders();
        if leaders.is_empty() || !world.is_readable(true) || leaders.iter().any(|leader| self.is_blocked(*leader)) {
            return self.require(has(Severity::Critical), "no critical alert for an outage");
        }
        self.require(!has(Severity::Critical) || !world.hung.is_empty(), "a critical alert while writes work");
        self.require(!has(Severity::Error) || !self.is_flawless(), "an error for a healthy cluster");
        let has_doubt = alerts.iter().any(|alert| alert.summary.contains("may be missing"));
        self.require(has_doubt == page.size.is_none(), "the warning about the size contradicts the page");
        self.require_unless_disguised(has(Severity::Error) || has_doubt || !self.has_fault(), "no alert for a fault");
        let named: Vec<usize> = alerts.iter().filter_map(|alert| alert.node).filter(|node| *node > 0).collect();
        if named.iter().any(|node| world.runs(*node) && !world.hung.contains(node)) {
            return self.former_address("an alert for a healthy node");
        }
        let is_monitored = |node: &usize| *node <= world.plan.voters || world.plan.reaches(*node);
        let mut died = world.seen_running.iter().copied().filter(is_monitored).filter(|node| !world.runs(*node));
        let has_all = died.all(|node| named.contains(&node));
        self.require(has_all || has(Severity::Critical), "no alert for a node that has died");
    }

    fn stop(&mut self, check: &StopCheck, report: &Answer) {
        let World { plan, hung, .. } = self.world;
        let others: Vec<usize> =
            (1..=plan.voters).filter(|node| *node != plan.target && self.world.runs(*node)).collect();
        let has_majority =
            |works: &dyn Fn(usize) -> bool| others.iter().filter(|node| works(**node)).count() > plan.voters / 2;
        let (seems_safe, is_safe) =
            (has_majority(&|node| !self.is_blocked(node)), has_majority(&|node| !hung.contains(&node)));
        // Only a user may read the subscriptions, which the stop of a leader can harm.
        let is_unknown = plan.rights == Rights::NoUser && self.world.cluster.leaders().contains(&plan.target);
        if check.is_ok() {
            self.require(!is_unknown, "yes for a leader whose subscriptions cannot be read");
            self.require_unless_disguised(seems_safe, "yes ends the writes");
            self.require(report.size.is_some(), "yes while the size is in doubt");
            if seems_safe && !is_safe {
                self.remark("misled, because a disk hangs, but no write has reached it");
            }
        } else if report.size.is_some() && self.reaches_all() && self.dead_voters().is_empty() && plan.voters > 1 {
            let is_only_fault =
                hung.iter().all(|node| *node == plan.target) && plan.nodes().all(|node| self.world.runs(node));
            let has_crash_loop = check.reasons.iter().any(|reason| reason.contains("times in the last"));
            let starts =
                plan.steps.iter().filter(|(step, _)| matches!(step, Step::Replacement(_) | Step::PowerFailure(_)));
            let lacks_only_subscriptions = is_unknown && check.lacks_subscriptions && check.reasons.len() == 1;
            self.require(
                !is_only_fault || lacks_only_subscriptions || (has_crash_loop && starts.count() >= 3),
                "no, although all other nodes work",
            );
        }
    }
}
