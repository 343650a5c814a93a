//! Kubernetes pods. An issue from a container log has the node `NAMESPACE/POD`.

use std::borrow::Cow;

use tidegate_event::internal::{NAMESPACE_FIELD, POD_FIELD};
use tidegate_event::{LogRecord, Resource};

use crate::consensus::host;
use crate::remedy::shell_word;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Pod<'a> {
    name: &'a str,
    namespace: Option<&'a str>,
}

impl<'a> Pod<'a> {
    /// Parses the node of an issue from a container log.
    pub(crate) fn from_log(node: &'a str) -> Option<Self> {
        let (namespace, name) = node.split_once('/').filter(|_| !node.contains(':'))?;
        Some(Self { name, namespace: Some(namespace) })
    }

    /// Parses the address of a pod in a `StatefulSet`, whose host is `POD.SERVICE.NAMESPACE.svc` or a start of that.
    pub(crate) fn from_address(address: &'a str) -> Option<Self> {
        let labels: Vec<&str> = host(address).split('.').collect();
        // Unlike that of a Service, the name of such a pod ends with its number.
        labels.first()?.rsplit_once('-')?.1.parse::<u32>().ok()?;
        match labels[..] {
            [name, _, namespace, "svc", ..] => Some(Self { name, namespace: Some(namespace) }),
            [name] | [name, _] => Some(Self { name, namespace: None }),
            _ => None,
        }
    }

    /// Returns the arguments for kubectl.
    pub(crate) fn arguments(self) -> String {
        let namespace = self.namespace.map(|namespace| format!(" -n {}", shell_word(namespace)));
        shell_word(self.name) + &namespace.unwrap_or_default()
    }
}

/// Returns whether `node`, from a container log, is the pod at an address of the same cluster.
pub(crate) fn is_pod_at(node: &str, address: &str) -> bool {
    Pod::from_log(node).is_some_and(|pod| {
        let namespace = Pod::from_address(address).and_then(|other| other.namespace);
        // Kurrent's operator can add a suffix to the name.
        let rest = host(address).strip_prefix(pod.name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-']))
            && (namespace.is_none() || namespace == pod.namespace)
    })
}

/// Returns the node that wrote a line: its pod, if the source has no node or names only the machine.
pub fn writer(record: &LogRecord) -> Cow<'_, Resource> {
    let node = record.resource.node.as_deref().unwrap_or_default();
    let pod = || {
        let (name, namespace) = record.fields.get(POD_FIELD).zip(record.fields.get(NAMESPACE_FIELD))?;
        let name = name.as_str().filter(|name| node.split('.').next() != Some(name))?;
        Some(record.resource.clone().with_node(format!("{}/{name}", namespace.as_str()?)))
    };
    let may_be_machine = host(node) == node && record.fields.as_json().contains(POD_FIELD);
    may_be_machine.then(pod).flatten().map_or(Cow::Borrowed(&record.resource), Cow::Owned)
}
