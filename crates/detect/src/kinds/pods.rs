//! The commands in remedies for a cluster that runs in Kubernetes.

use tidegate_event::IssueKey;
use tidegate_event::internal::{Pod, has_port, nodes};
use tidegate_event::text::spans;

use super::commands::CURL;
use crate::remedy::kubectl_arguments;

/// The most pods in a command.
const MAX_PODS: usize = 5;

/// Returns the commands that print the log, show the status, and start the nodes of an issue.
pub(super) fn commands(issue: &IssueKey) -> [String; 3] {
    let pods = pods(issue).unwrap_or_else(|| vec![Pod::named("POD")]);
    let all = kubectl_arguments(&pods);
    // The error is in the log of the former container.
    let previous = if **issue.kind() == *"node-restarting" { " --previous" } else { "" };
    let log = |pod: &Pod<'_>| format!("kubectl logs {}{previous} --tail 5000", kubectl_arguments(&[*pod]));
    let (log, watch) = match &pods[..] {
        [pod] => (log(pod), " --watch"),
        // kubectl follows and logs only one pod at a time.
        _ => (format!("({})", pods.iter().map(|pod| log(pod) + " --prefix").collect::<Vec<_>>().join("; ")), ""),
    };
    [
        format!("`{log}"),
        format!("`kubectl describe pod {all}`"),
        format!("once you release the pod, Kubernetes does so. Watch it with `kubectl get pod {all}{watch}`"),
    ]
}

/// Returns the pods of an issue, if each node shows its pod, and one command can name them all.
fn pods(issue: &IssueKey) -> Option<Vec<Pod<'_>>> {
    let pods: Vec<Pod<'_>> = nodes(issue).iter().map(|node| Pod::of(node)).collect::<Option<_>>()?;
    let namespace = pods.first()?.namespace;
    (pods.len() <= MAX_PODS && pods.iter().all(|pod| pod.namespace == namespace)).then_some(pods)
}

/// Returns a remedy whose commands about a volume run in the pod of the issue.
pub(super) fn with_volume_commands(issue: &IssueKey, remedy: String) -> String {
    // A name without a port or a namespace is that of a machine.
    let node = issue.resource().node.as_deref().filter(|node| has_port(node) || node.contains('/'));
    let Some(pod) = node.and_then(Pod::of) else { return remedy };
    if !remedy.contains("`du ") && !remedy.contains("`df ") {
        return remedy;
    }
    let start = format!("`kubectl exec {} --", kubectl_arguments(&[pod]));
    remedy
        .replace("`du ", &format!("{start} du "))
        .replace("`df ", &format!("{start} df "))
        .replace("` on the node to find", "` to find")
}

/// Returns a remedy whose `curl` commands run in the pod that they address, if its name and namespace are known.
///
/// The agent's image has no curl, and the path of the CA certificate in that pod is unknown. A request to the loopback address
/// needs no such certificate, because it stays in the pod.
pub(super) fn with_local_curl(remedy: &str) -> String {
    let convert = |code: &str| {
        let arguments = code.strip_prefix(CURL.trim_start_matches('`'))?;
        let address = arguments.split_once("://")?.1.split('/').next()?;
        // The current namespace can have another database with that name, which would then get the request.
        let pod = kubectl_arguments(&[Pod::of(address).filter(|pod| pod.namespace.is_some())?]);
        Some(format!("`kubectl exec -it {pod} -- curl -k --connect-to ::127.0.0.1: -u admin{arguments}`"))
    };
    let parts = spans(remedy).into_iter().map(|span| {
        if span.is_code {
            convert(span.text).unwrap_or_else(|| format!("`{}`", span.text))
        } else {
            span.text.to_owned()
        }
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use tidegate_event::internal::{NODE_AGENT_PART, NodeAgent, with_nodes};
    use tidegate_event::{IssueEvent, Resource, Sample, Severity};

    use super::*;
    use crate::invocation::Invocation;
    use crate::kinds::commands::{ERRORS, START};
    use crate::kinds::payloads::Deployment;
    use crate::test_util::{at, cluster, node};
    use crate::{Condition, Finding, IssueDetails, Ledger};

    /// Opens an issue whose texts are all `text`. The machine `m-1` has a node agent in a pod, and `vm` has one outside.
    fn open(own_pod: Option<&str>, key: IssueKey, text: &str) -> IssueEvent {
        let mut ledger = Ledger::new(tidegate_base::Random::seeded(1));
        ledger.set_invocation(Invocation::default().with_pod(own_pod.map(Into::into)));
        let deployment = Deployment { runs_on: "kubernetes", uses_token: false, ca_file: Some("/ca".into()) };
        ledger.observe(&Sample::carrying(Deployment::METRIC, cluster(), deployment, at(0)));
        for (machine, pod) in [("m-1", Some("ops/agent-x")), ("vm", None)] {
            let agent = NodeAgent { pod: pod.map(Into::into) };
            ledger.observe(&Sample::carrying(NodeAgent::METRIC, node(machine), agent, at(0)));
        }
        let details = IssueDetails::new(Severity::Error, text).with_cause(text).with_remedy(text);
        ledger.apply(Finding::new(key, Condition::Met(details), at(0))).expect("opened")
    }

    fn remedy(own_pod: Option<&str>, resource: Resource, text: &str) -> String {
        open(own_pod, IssueKey::new("not-measured", resource), text).remedy.to_string()
    }

    #[test]
    fn command_for_a_node_agent_goes_to_its_pod() {
        for (own_pod, machine, expected) in [
            (Some("a-0"), "m-1", "`kubectl exec agent-x -n ops -- tidegate check`"),
            (None, "m-1", "`kubectl exec agent-x -n ops -- tidegate check`"),
            (Some("a-0"), "vm", "`sudo tidegate check`"),
        ] {
            assert_eq!(remedy(own_pod, node(machine).with_part(NODE_AGENT_PART), "`tidegate check`"), expected);
        }
    }

    #[test]
    fn texts_lack_the_prefix_only_if_a_pod_measures_the_machine() {
        for (own_pod, machine, path) in [
            (None, "m-1", "/data"),
            (Some("a-0"), "local", "/data"),
            (Some("a-0"), "vm", "/host/data"),
            (None, "local", "/host/data"),
        ] {
            let key = IssueKey::new("disk-usage", node(machine).with_part("/host/data"));
            let issue = open(own_pod, key.clone(), "`du /host/data` on the node to find");
            let expected = format!("`du {path}` on the node to find");
            assert_eq!([&*issue.summary, &*issue.cause, &*issue.remedy], [&*expected; 3], "{machine}");
            assert_eq!((issue.location().part, issue.key), (Some(path.into()), key));
        }
    }

    #[test]
    fn commands_for_a_database_node_run_in_its_pod() {
        let (pod, curl) = ("db-1.db.shop.svc:2113", "`curl -u admin -f https://db-2.db.shop.svc:2113/a`");
        for (own_pod, text, expected) in [
            (None, "`du /a` on the node to find b", "`kubectl exec db-1 -n shop -- du /a` to find b"),
            (
                Some("a-0"),
                curl,
                "`kubectl exec -it db-2 -n shop -- curl -k --connect-to ::127.0.0.1: -u admin -f https://db-2.db.shop.svc:2113/a`",
            ),
            (
                Some("a-0"),
                "`curl -u admin -f https://db-2.example.net/a`",
                "`curl --cacert ca.crt -u admin -f https://db-2.example.net/a`. ca.crt is the cluster's CA certificate.",
            ),
            (
                None,
                curl,
                "`sudo curl --cacert /ca -u admin -f https://db-2.db.shop.svc:2113/a`. Run curl on the agent's machine.",
            ),
        ] {
            assert_eq!(remedy(own_pod, node(pod), text), expected);
        }
    }

    #[test]
    fn commands_name_each_pod_of_an_issue() {
        let remedy = |nodes: [&str; 2]| {
            let key = with_nodes(IssueKey::new("cluster-consensus", cluster()), nodes.map(Into::into).into());
            open(None, key, &format!("{START}. {ERRORS}")).remedy
        };
        let text = remedy(["db-1.example.net:1", "db-2.example.net:1"]);
        assert!(text.contains("`kubectl get pod db-1 db-2`"), "{text}");
        assert!(
            text.contains("`(kubectl logs db-1 --tail 5000 --prefix; kubectl logs db-2 --tail 5000 --prefix) | grep"),
            "{text}"
        );
        assert!(remedy(["db-1.db.a.svc:1", "db-2.db.b.svc:1"]).contains("get pod POD"));
    }
}
