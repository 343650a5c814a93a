//! The cluster, nodes and problems that an agent names.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use tidegate_base::Clock;
use tidegate_status::HealthReport;

use super::site::{GREEN, Host, Site, hosts_in};
use crate::agent::Agent;

#[derive(Debug)]
pub(super) struct Picture {
    pub(super) is_healthy: bool,
    pub(super) leaders: BTreeSet<Host>,
    pub(super) alive: BTreeSet<Host>,
    pub(super) problems: BTreeMap<Problem, Texts>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    Outage,
    /// An error about a machine.
    Node(Host),
    /// An error about the number of voters, or their views.
    Members,
    /// The warning that nodes may be missing.
    Doubt,
    /// The warning that the configuration differs from the cluster.
    File,
    /// The warning that the agent follows another cluster.
    Moved,
    EventsLost,
}

#[derive(Debug)]
pub(super) struct Texts {
    pub(super) cause: String,
    pub(super) remedy: String,
}

impl Picture {
    pub(super) async fn take(site: &Site, agent: &Agent) -> Self {
        let reports = HealthReport::of_clusters(agent.handle(), &["orders"], site.clock.now()).await;
        let report = serde_json::to_value(&reports.expect("a running agent")[0]).expect("JSON");
        let list = |field: &str| report[field].as_array().expect("a list").iter();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let machine = |name: &Value| site.machine_at(hosts_in(&text(name))[0]);
        // The first agent keeps the name of a member while that name leads elsewhere.
        let member = |name: &Value| {
            let named = site.members.iter().find(|(_, own)| hosts_in(&text(name)) == [**own]);
            named
                .filter(|(member, _)| (**member > GREEN) == site.is_green)
                .filter(|_| std::ptr::eq(agent, &raw const site.agent))
                .map_or_else(|| machine(name), |(member, _)| *member)
        };
        let mut problems = BTreeMap::new();
        for issue in list("problems").filter(|issue| issue["pending"] == false && issue["recovered"] == false) {
            let (resource, summary) = (&issue["resource"], text(&issue["summary"]));
            let problem = match &*text(&issue["kind"]) {
                "cluster-unavailable" => Problem::Outage,
                "events-lost" => Problem::EventsLost,
                "cluster-consensus" if summary.contains("without showing a majority") => Problem::Members,
                "cluster-consensus" if resource["node"].is_string() => Problem::Node(machine(&resource["node"])),
                "cluster-consensus" if resource["part"].is_null() => Problem::Members,
                "cluster-consensus" if resource["part"] == "migration" => Problem::Moved,
                "cluster-consensus" if summary.contains("may be missing") => Problem::Doubt,
                "cluster-consensus" => Problem::File,
                _ => continue,
            };
            let cause = format!("{summary}. {}", text(&issue["cause"]));
            problems.insert(problem, Texts { cause, remedy: text(&issue["remedy"]) });
        }
        Self {
            is_healthy: report["verdict"]["state"] == "healthy",
            leaders: list("leaders").map(member).collect(),
            alive: list("nodes").filter(|node| node["health"] == "up").map(|node| member(&node["name"])).collect(),
            problems,
        }
    }

    pub(super) fn has(&self, problem: &Problem) -> bool {
        self.problems.contains_key(problem)
    }
}
