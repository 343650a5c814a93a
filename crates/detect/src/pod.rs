//! Kubernetes pods. An issue from a container log has the node `NAMESPACE/POD`.

use std::borrow::Cow;

use tidegate_event::internal::{NAMESPACE_FIELD, POD_FIELD, has_port};
use tidegate_event::{LogRecord, Resource};

/// Returns the node that wrote a line: its pod, if the source has no node or names only the machine.
pub fn writer(record: &LogRecord) -> Cow<'_, Resource> {
    let node = record.resource.node.as_deref().unwrap_or_default();
    let pod = || {
        let (name, namespace) = record.fields.get(POD_FIELD).zip(record.fields.get(NAMESPACE_FIELD))?;
        let name = name.as_str().filter(|name| node.split('.').next() != Some(name))?;
        Some(record.resource.clone().with_node(format!("{}/{name}", namespace.as_str()?)))
    };
    let may_be_machine = !has_port(node) && record.fields.as_json().contains(POD_FIELD);
    may_be_machine.then(pod).flatten().map_or(Cow::Borrowed(&record.resource), Cow::Owned)
}
