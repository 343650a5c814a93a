//! The commands in remedies that depend on how a cluster runs.
//!
//! Detectors write the forms below, which fit systemd and each version. The ledger replaces them by those of the cluster.
//! Each form starts with its backtick, so it never matches inside a quoted name.

use std::collections::BTreeMap;

use tidegate_event::internal::{Kind, NodeAgent};
use tidegate_event::{ClusterViews, Detail, IssueKey, Name, Resource, Sample};

use super::payloads::Deployment;
use super::pods;
use crate::invocation::Invocation;
use crate::remedy::{shell_word, with_note};

/// The server logs without a priority, so `journalctl -p err` would show nothing. The pattern matches both console formats.
pub(crate) const ERRORS: &str =
    "`sudo journalctl -u kurrentdb -u eventstore -n 5000 | grep -E 'ERR|FTL|@l...(Error|Fatal)'`";
pub(crate) const STATUS: &str = "`sudo systemctl status kurrentdb eventstore`";
pub(crate) const START: &str = "`sudo systemctl start kurrentdb || sudo systemctl start eventstore`";
pub(crate) const RECOVERY: &str = "\"Recover a cluster\" (`tidegate guide recover-a-cluster`)";
/// The part of [`ERRORS`] that prints the log. It has no closing backtick.
const LOG: &str = "`sudo journalctl -u kurrentdb -u eventstore -n 5000";
pub(super) const CURL: &str = "`curl -u admin";

/// The ways in which the clusters and the agents run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Platforms {
    clusters: BTreeMap<Option<Name>, Platform>,
    /// By node.
    node_agents: BTreeMap<Resource, NodeAgent>,
    /// The form of the commands that reach this agent.
    pub(crate) invocation: Invocation,
}

#[derive(Debug, Clone, Default)]
struct Platform {
    deployment: Deployment,
    /// The name of the service, if all nodes have the same.
    service: Option<&'static str>,
}

impl Platforms {
    #[inline]
    pub(crate) fn observe(&mut self, sample: &Sample) {
        if let Some(deployment) = sample.payload() {
            self.clusters.entry(sample.resource.cluster.clone()).or_default().deployment.clone_from(deployment);
        } else if let Some(agent) = sample.payload::<NodeAgent>() {
            self.node_agents.insert(sample.resource.clone(), agent.clone());
        }
    }

    pub(crate) fn remove(&mut self, cluster: &Resource) {
        self.clusters.remove(&cluster.cluster);
        self.remove_node_agents(cluster);
    }

    pub(crate) fn remove_node_agents(&mut self, removed: &Resource) {
        self.node_agents.retain(|node, _| !removed.covers(node));
    }

    /// Returns the pod of the agent that measures the machine of a resource: its node agent, or else this one.
    pub(crate) fn measuring_pod(&self, resource: &Resource) -> Option<&Name> {
        self.node_agents.get(&resource.without_part()).map_or(self.invocation.pod(), |agent| agent.pod.as_ref())
    }

    pub(crate) fn observe_gossip(&mut self, views: &ClusterViews) {
        let members = views.nodes.iter().flat_map(|node| &node.view).flat_map(|view| &view.members);
        let mut services = members.filter_map(|member| service(member.detail(Detail::VERSION)?));
        if let Some(first) = services.next() {
            self.clusters.entry(views.resource.cluster.clone()).or_default().service =
                services.all(|other| other == first).then_some(first);
        }
    }

    /// Returns the remedy of an issue with the commands of its cluster; `None` if it stays as it is.
    pub(crate) fn adapt(&self, issue: &IssueKey, remedy: &str) -> Option<Name> {
        let (Some(platform), Some(_)) = (self.clusters.get(&issue.resource().cluster), Kind::of(issue)) else {
            return None;
        };
        let mut text = remedy.to_owned();
        for (general, own) in [LOG, STATUS, START].into_iter().zip(platform.commands(issue).into_iter().flatten()) {
            // An issue that an earlier version has opened has the command without `sudo`.
            text = text.replace(general, &own).replace(&general.replace("sudo ", ""), &own);
        }
        let (is_in_kubernetes, is_agent_in_pod) =
            (platform.deployment.runs_on == "kubernetes", self.invocation.pod().is_some());
        if is_in_kubernetes {
            text = pods::with_volume_commands(issue, text);
        }
        if is_in_kubernetes && is_agent_in_pod && text.contains(CURL) {
            text = pods::with_local_curl(&text);
        }
        if text.contains(CURL)
            && let Some(file) = platform.deployment.ca_file.as_deref()
        {
            let (curl, note) = if is_agent_in_pod {
                ("`curl --cacert ca.crt".to_owned(), "ca.crt is the cluster's CA certificate.")
            } else {
                // Often only root and the agent can read the file.
                (format!("`sudo curl --cacert {}", shell_word(file)), "Run curl on the agent's machine.")
            };
            text = with_note(&text.replace(CURL, &format!("{curl} -u admin")), note);
        }
        if platform.deployment.uses_token {
            text = text.replace(" -u admin -f", " --oauth2-bearer \"$ADMIN_TOKEN\" -f");
        }
        (text != remedy).then(|| text.into())
    }
}

impl Platform {
    /// Returns the commands that print the log, show the status, and start the node of an issue.
    fn commands(&self, issue: &IssueKey) -> Option<[String; 3]> {
        Some(match self.deployment.runs_on {
            // The name of a container rarely follows from its address.
            "docker" => {
                ["`docker logs -n 5000 CONTAINER 2>&1", "`docker ps -a`", "`docker start CONTAINER`"].map(str::to_owned)
            }
            "kubernetes" => pods::commands(issue),
            _ => {
                let service = self.service?;
                [
                    format!("`sudo journalctl -u {service} -n 5000"),
                    format!("`sudo systemctl status {service}`"),
                    format!("`sudo systemctl start {service}`"),
                ]
            }
        })
    }
}

fn service(version: &str) -> Option<&'static str> {
    let major: u32 = version.split('.').next()?.parse().ok().filter(|major| *major > 0)?;
    Some(if major < 25 { "eventstore" } else { "kurrentdb" })
}

#[cfg(test)]
mod tests {
    use tidegate_event::{Member, NodeView, View};

    use super::*;
    use crate::test_util::{at, cluster, leader, node};

    fn adapted(runs_on: &'static str, versions: &[&str], address: &str, remedy: &str) -> String {
        let mut platforms = Platforms::default();
        platforms.observe(&Sample::carrying(
            Deployment::METRIC,
            cluster(),
            Deployment { runs_on, ..Deployment::default() },
            at(0),
        ));
        let member = |version: &&str| Member {
            details: vec![Detail { name: Detail::VERSION.into(), value: (*version).into() }],
            ..leader("a")
        };
        let view = Ok(View { digest: 0, own: None, seeds: 0, members: versions.iter().map(member).collect() });
        platforms.observe_gossip(&ClusterViews {
            resource: cluster(),
            at: at(0),
            expected: None,
            nodes: vec![NodeView { node: "a".into(), view }],
        });
        platforms
            .adapt(&IssueKey::new("node-restarting", node(address)), remedy)
            .as_deref()
            .unwrap_or(remedy)
            .to_owned()
    }

    #[test]
    fn service_follows_the_version() {
        assert_eq!(
            adapted("systemd", &["24.10.14"], "a", ERRORS),
            "`sudo journalctl -u eventstore -n 5000 | grep -E 'ERR|FTL|@l...(Error|Fatal)'`"
        );
        assert_eq!(adapted("systemd", &["25.0.1", "26.1.0"], "a", START), "`sudo systemctl start kurrentdb`");
        assert_eq!(adapted("systemd", &["24.10.14", "26.1.0"], "a", STATUS), STATUS);
    }

    #[test]
    fn curl_gets_the_ca_file() {
        let mut platforms = Platforms::default();
        let deployment = Deployment { runs_on: "systemd", uses_token: true, ca_file: Some("/etc/my ca.crt".into()) };
        platforms.observe(&Sample::carrying(Deployment::METRIC, cluster(), deployment, at(0)));
        assert_eq!(
            platforms.adapt(&IssueKey::new("scavenge-failed", node("a")), "Run `curl -u admin -f URL`").as_deref(),
            Some(
                "Run `sudo curl --cacert '/etc/my ca.crt' --oauth2-bearer \"$ADMIN_TOKEN\" -f URL`. Run curl on the agent's \
                 machine."
            )
        );
    }

    #[test]
    fn containers_get_their_own_commands() {
        assert_eq!(
            adapted("docker", &[], "a", ERRORS),
            "`docker logs -n 5000 CONTAINER 2>&1 | grep -E 'ERR|FTL|@l...(Error|Fatal)'`"
        );
        assert_eq!(
            adapted("kubernetes", &[], "db-1.db.shop.svc.cluster.local:2113", ERRORS),
            "`kubectl logs db-1 -n shop --previous --tail 5000 | grep -E 'ERR|FTL|@l...(Error|Fatal)'`"
        );
        assert_eq!(adapted("kubernetes", &[], "10.0.0.1:2113", STATUS), "`kubectl describe pod POD`");
        assert_eq!(adapted("kubernetes", &[], "a;b-0:2113", STATUS), "`kubectl describe pod 'a;b-0'`");
        assert_eq!(
            adapted("kubernetes", &[], "10.0.0.1:2113", START),
            "once you release the pod, Kubernetes does so. Watch it with `kubectl get pod POD --watch`"
        );
    }
}
