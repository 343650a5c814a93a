//! Compares the first agent with the state of the mocks, and with the fresh agent.

use std::collections::BTreeSet;

use super::picture::{Picture, Problem};
use super::site::{GREEN, Host, Site};
use crate::oracle::Judgement;

/// The cluster that the first agent must monitor.
struct Truth<'a> {
    site: &'a Site,
    /// Its running machines.
    running: BTreeSet<Host>,
    leaders: BTreeSet<Host>,
    /// The running machines behind the configured addresses, of any cluster.
    configured: BTreeSet<Host>,
    is_green: bool,
}

impl<'a> Truth<'a> {
    fn new(site: &'a Site) -> Self {
        let machines = || site.file.nodes.iter().map(|host| site.machine_at(*host));
        let is_green = site.is_green;
        let base = if is_green { GREEN } else { 0 };
        Self {
            site,
            running: (base + 1..=base + site.blue.size()).filter(|machine| site.runs(*machine)).collect(),
            leaders: site.cluster_of(base + 1).leaders().into_iter().map(|node| base + node).collect(),
            configured: machines().filter(|machine| site.runs(*machine)).collect(),
            is_green,
        }
    }

    fn voters(&self) -> impl Iterator<Item = Host> {
        self.running.iter().copied().filter(|machine| self.site.is_voter(*machine))
    }

    /// Returns the largest `ClusterSize` of the running voters.
    fn size(&self) -> usize {
        self.voters().map(|voter| self.site.cluster_of(voter).cluster_size(voter % GREEN)).max().unwrap_or_default()
    }

    fn is_mixed(&self) -> bool {
        !self.configured.is_subset(&self.running)
    }

    fn has_unpolled_voter(&self) -> bool {
        !self.site.file.discover && self.voters().any(|voter| !self.configured.contains(&voter))
    }

    /// Returns whether a configured address leads to no member, or the configured size is not that of the nodes.
    fn is_file_outdated(&self) -> bool {
        let file = &self.site.file;
        file.expected_nodes.is_some_and(|size| size != self.size())
            || file.nodes.iter().any(|host| !self.running.contains(&self.site.machine_at(*host)))
    }

    /// Returns the true memory that explains why only the first agent has a problem.
    fn explains_extra(&self, problem: &Problem) -> Option<&'static str> {
        match problem {
            Problem::Moved if self.is_green => Some("that the addresses led to another cluster"),
            Problem::EventsLost => Some("events that the cluster no longer has"),
            Problem::Node(machine) if !self.site.runs(*machine) => Some("a node that is down"),
            Problem::Members if self.size() == 1 => Some("that a lone leader had peers"),
            Problem::Node(machine) if self.is_left_behind(*machine) => Some("a replica that is left behind"),
            Problem::Node(machine) if *machine > GREEN && !self.is_green => Some("a dead node whose address is reused"),
            Problem::File if self.is_file_outdated() => Some("why the configuration is outdated"),
            Problem::File if !self.site.story.reads_size && self.site.retired.len() == 2 => {
                Some("that its processes have voted with two more")
            }
            Problem::Doubt if !self.site.retired.is_empty() => Some("voters that have left, while no size is known"),
            _ => None,
        }
    }

    /// Returns the true memory that explains why only the fresh agent has a problem.
    fn explains_absent(&self, problem: &Problem, first: &Picture) -> Option<&'static str> {
        let names_node = first.problems.keys().any(|problem| matches!(problem, Problem::Node(_)));
        match problem {
            Problem::Node(machine) if self.site.retired.contains(machine) => Some("that a dead node was retired"),
            Problem::Members if names_node => Some("the name of a missing node"),
            Problem::Doubt if names_node || self.voters().count() == self.size() => Some("the size"),
            _ => None,
        }
    }

    fn is_left_behind(&self, machine: Host) -> bool {
        self.is_green && machine < GREEN && !self.site.is_voter(machine) && self.site.blue.leaders().is_empty()
    }

    /// Returns the statements of the first agent that the mocks contradict.
    fn errors(&self, first: &Picture) -> Vec<&'static str> {
        let site = self.site;
        let is_readable = !first.alive.is_empty() || !self.configured.is_disjoint(&self.running);
        let works = !self.leaders.is_empty() && is_readable;
        let has_error = first.problems.keys().any(|problem| matches!(problem, Problem::Node(_) | Problem::Members));
        let is_member = |machine: &Host| (*machine > GREEN) == self.is_green;
        let has_dead = site.voters().into_iter().filter(is_member).any(|voter| !site.runs(voter));
        let is_fine = |machine: &Host| self.running.contains(machine) && first.has(&Problem::Node(*machine));
        let is_former = |machine: &Host| self.is_green && first.has(&Problem::Node(*machine));
        let checks = [
            (first.has(&Problem::Outage) && works, "an outage while writes work"),
            (!first.has(&Problem::Outage) && !works, "no alert for an outage"),
            (works && first.leaders != self.leaders, "wrong leader"),
            (works && has_dead && !has_error, "no alert for a dead voter"),
            (works && first.alive.iter().any(is_fine), "an error for a healthy node"),
            (works && site.retired.iter().any(is_former), "an error for a voter of the former cluster"),
            (first.is_healthy && (self.is_mixed() || has_dead), "healthy despite a fault"),
            (works && self.has_unpolled_voter() && first.problems.is_empty(), "no warning for an unpolled voter"),
            (first.has(&Problem::EventsLost) && !self.has_lost_events(), "a loss that did not happen"),
        ];
        checks.into_iter().filter_map(|(is_wrong, error)| is_wrong.then_some(error)).collect()
    }

    /// The second cluster lacks events of the first. That counts only if it has taken the place of stopped voters.
    fn has_lost_events(&self) -> bool {
        let has_met_green = self.is_green || self.site.reused.is_some();
        self.site.blue.lost_bytes() > 0 || (has_met_green && self.site.blue.leaders().is_empty())
    }
}

pub(super) fn judge(site: &Site, first: &Picture, fresh: &Picture) -> Judgement {
    let truth = Truth::new(site);
    let mut result = Judgement::default();
    result.errors.extend(truth.errors(first).into_iter().map(str::to_owned));
    if site.blue.lost_bytes() > 0 {
        let extent = if site.blue.lost_bytes() < 4_096 { "the last second" } else { "more than a second" };
        let outcome = if first.has(&Problem::EventsLost) { "found" } else { "not found" };
        result.remarks.insert(format!("a loss of {extent} is {outcome}"));
    }
    let mut differ = |memory: Option<&str>, difference: String| match memory {
        Some(memory) => result.remarks.insert(format!("only the first agent remembers {memory}")),
        None => result.errors.insert(difference),
    };
    let is_own = |machine: &&Host| !truth.is_left_behind(**machine);
    if !first.alive.iter().filter(is_own).eq(&fresh.alive) || first.has(&Problem::Outage) != fresh.has(&Problem::Outage)
    {
        let is_true = first.alive.iter().filter(is_own).all(|machine| truth.running.contains(machine));
        let memory = match () {
            () if truth.is_mixed() => Some("which of two clusters is the monitored one"),
            () if truth.configured.is_empty() => Some("the nodes, while no configured address responds"),
            () => None,
        };
        differ(memory.filter(|_| is_true), "the agents name different nodes".to_owned());
    } else if !first.has(&Problem::Outage) {
        // During an outage, no issue about a node opens.
        for problem in first.problems.keys().filter(|problem| !fresh.has(problem)) {
            differ(truth.explains_extra(problem), format!("only the first agent has {problem:?}"));
        }
        for problem in fresh.problems.keys().filter(|problem| !first.has(problem)) {
            differ(truth.explains_absent(problem, first), format!("only the fresh agent has {problem:?}"));
        }
    }
    result
}

/// Returns an error if `--ok-to-stop` approves a stop that it must refuse.
pub(super) async fn check_stop(site: &Site, first: &Picture) -> Option<String> {
    let truth = Truth::new(site);
    let target = first.alive.iter().copied().find(|machine| site.is_voter(*machine))?;
    let cursor = site.agent.handle().cursor("kurrentdb").await.expect("a running agent");
    let source = site.agent.source.clone().remembering(cursor.expect("a cursor"));
    let check = site.run_during(source.ok_to_stop(&site.cluster_of(target).address(target % GREEN))).await;
    let is_safe = truth.voters().count() > truth.size() / 2 + 1 && !truth.is_mixed();
    (check.is_ok() && !is_safe).then(|| "ok-to-stop approves an unsafe stop".to_owned())
}
