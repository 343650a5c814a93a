//! Decides which names mean the same node.
//!
//! A polled node is named by its address, `HOST:PORT`. A container log names it by its pod, `NAMESPACE/POD`, and another log
//! often by its host. The machine of a pod is only its current location, and no name of the node.

use std::net::IpAddr;

use crate::Name;

/// A Kubernetes pod.
#[derive(Debug, Clone, Copy)]
pub struct Pod<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its namespace, if that is known.
    pub namespace: Option<&'a str>,
}

/// The place where a node agent runs. The central agent sends it in a sample about that node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAgent {
    /// Its [pod](Pod::named); `None` outside of Kubernetes.
    pub pod: Option<Name>,
}

impl NodeAgent {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.node_agent";
}

impl<'a> Pod<'a> {
    /// Parses `NAMESPACE/POD` or `POD`.
    pub fn named(name: &'a str) -> Self {
        Self::from_log(name).unwrap_or(Self { name, namespace: None })
    }

    /// Returns the pod of a node, if its name shows one.
    pub fn of(node: &'a str) -> Option<Self> {
        Self::from_log(node).or_else(|| Self::from_address(node))
    }

    /// Parses `NAMESPACE/POD`, the name of a node in a container log.
    fn from_log(node: &'a str) -> Option<Self> {
        if node.contains(':') {
            return None;
        }
        let (namespace, name) = node.split_once('/')?;
        Some(Self { name, namespace: Some(namespace) })
    }

    /// Parses the address of a pod in a `StatefulSet`. Its host starts with the pod's name, and has the namespace before `svc`.
    ///
    /// With `fqdnTemplate`, Kurrent's operator can put the pod into any domain, and add a suffix to its name.
    fn from_address(address: &'a str) -> Option<Self> {
        let labels: Vec<&str> = host(address).split('.').collect();
        let namespace = match labels[..] {
            [_, _, namespace, "svc", ..] | [_, namespace, "svc", ..] => Some(namespace),
            _ => None,
        };
        let first = labels.first().filter(|first| !has_ip_address(first))?;
        let mut starts = std::iter::successors(Some(*first), |name| Some(name.rsplit_once('-')?.0));
        Some(Self { name: starts.find(|name| has_ordinal(name))?, namespace })
    }
}

/// Returns whether a label is made from an IP address, such as `ip-10-0-0-1`.
fn has_ip_address(label: &str) -> bool {
    label.split('-').filter(|word| word.parse::<u8>().is_ok()).count() >= 4
}

/// Unlike that of a Service, the name of a pod in a `StatefulSet` ends with its number.
fn has_ordinal(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok())
}

/// Returns the host of `host:port`.
pub fn host(node: &str) -> &str {
    match node.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => node,
    }
}

/// Returns whether a node is named like a database node, `HOST:PORT`, and not like a machine or a pod.
pub fn has_port(node: &str) -> bool {
    host(node) != node
}

/// Returns the first label of the host in an address, or the whole IP address.
pub fn short_host(address: &str) -> &str {
    let host = host(address).trim_matches(['[', ']']);
    if host.parse::<IpAddr>().is_ok() { host } else { host.split('.').next().unwrap_or(host) }
}

/// Returns whether two names in a cluster certainly mean one node: they are equal, or an address and its pod.
pub fn is_same_node(one: &str, other: &str) -> bool {
    one == other || is_pod_at(one, other) || is_pod_at(other, one)
}

/// Returns whether `name` can mean the node at `address`. A host can have several nodes.
pub fn is_name_of(name: &str, address: &str) -> bool {
    is_same_node(name, address)
        || [host(address), short_host(address)].iter().any(|host| host.eq_ignore_ascii_case(name))
}

/// Returns whether either name can mean the node at the other one. This is the fallback for names without gossip.
pub fn may_be_same_node(one: &str, other: &str) -> bool {
    is_name_of(one, other) || is_name_of(other, one)
}

fn is_pod_at(node: &str, address: &str) -> bool {
    Pod::from_log(node).is_some_and(|pod| {
        let namespace = Pod::from_address(address).and_then(|other| other.namespace);
        // Kurrent's operator can add a suffix to the name. With a further number, the name is that of another pod.
        let suffix = short_host(address).strip_prefix(pod.name);
        suffix.is_some_and(|suffix| suffix.is_empty() || (suffix.starts_with('-') && !has_ordinal(suffix)))
            && (namespace.is_none() || namespace == pod.namespace)
    })
}

#[cfg(test)]
mod tests {
    use super::Pod;
    use crate::{ClusterState, NodeState};

    #[test]
    fn pod_follows_from_the_names_of_the_operator() {
        for (address, pod) in [
            ("db-1.db.shop.svc.cluster.local:2113", Some(("db-1", Some("shop")))),
            ("db-1.shop.svc:2113", Some(("db-1", Some("shop")))),
            ("db-replica-0.db-replica.example.net:2113", Some(("db-replica-0", None))),
            ("db-2-0-qn.example.net:443", Some(("db-2-0", None))),
            ("db.shop.svc:2113", None),
            ("10.0.0.1:2113", None),
            ("ip-10-0-0-1.ec2.internal:2113", None),
            ("10-0-0-1.db.shop.svc:2113", None),
        ] {
            assert_eq!(Pod::of(address).map(|pod| (pod.name, pod.namespace)), pod, "{address}");
        }
    }

    #[test]
    fn a_name_resolves_to_one_node_and_never_to_a_neighbour() {
        let addresses = [
            "db-1.db.prod.svc:2113",
            "db-10.db.prod.svc:2113",
            "db-2-0.db:2113",
            "db-3-ext.example.net:443",
            "vm:1",
            "vm:2",
            "10.0.0.1:1",
        ];
        let state =
            ClusterState { nodes: addresses.map(|name| NodeState::new(name.into())).into(), ..ClusterState::default() };
        for (name, node) in [
            ("prod/db-1", Some(0)),
            ("DB-1", Some(0)),
            ("prod/db-10", Some(1)),
            ("prod/db-3", Some(3)),
            ("10.0.0.1", Some(6)),
            ("staging/db-1", None),
            ("prod/db-2", None),
            ("vm", None),
            ("10", None),
        ] {
            assert_eq!(state.resolve(name).map(|node| &*node.name), node.map(|index| addresses[index]), "{name}");
        }
    }
}
