//! Finds the pod of a container log from the path that the kubelet gives it.

use std::path::Path;

use tidegate_event::internal::{NAMESPACE_FIELD, POD_FIELD};
use tidegate_event::{Fields, LogRecord};

/// The shortest ID of a container or pod, in hexadecimal digits.
const SHORTEST_ID: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pod {
    name: String,
    namespace: String,
}

impl Pod {
    /// Parses `POD_NAMESPACE_CONTAINER-ID.log` or `NAMESPACE_POD_UID/CONTAINER/0.log`.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let from_link = || split(path.file_name()?.to_str()?.strip_suffix(".log")?);
        let from_directory = || split(path.parent()?.parent()?.file_name()?.to_str()?);
        let (name, namespace) = from_link().or_else(|| from_directory().map(|(namespace, name)| (name, namespace)))?;
        Some(Self { name: name.to_owned(), namespace: namespace.to_owned() })
    }

    /// Adds the pod to the fields of a record, unless the line names one itself.
    pub(super) fn add_to(&self, record: &mut LogRecord) {
        let json = record.fields.as_json();
        if [POD_FIELD, NAMESPACE_FIELD].iter().any(|field| json.contains(field) && record.fields.get(field).is_some()) {
            return;
        }
        let Self { name, namespace } = self;
        let separator = if record.fields.is_empty() { "" } else { "," };
        let others = json.trim_start().strip_prefix('{').unwrap_or("}");
        // The names have no character that JSON escapes.
        let json = format!(r#"{{"{POD_FIELD}":"{name}","{NAMESPACE_FIELD}":"{namespace}"{separator}{others}"#);
        record.fields = Fields::from_trusted_json(json);
    }
}

/// Returns the two Kubernetes names before an ID.
fn split(text: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
    };
    let (first, rest) = text.split_once('_')?;
    let (second, id) = rest.split_once('_')?;
    let digits = id.bytes().rev().filter(|byte| *byte != b'-').take_while(u8::is_ascii_hexdigit).count();
    (is_name(first) && is_name(second) && digits >= SHORTEST_ID).then_some((first, second))
}
