use crate::{ClusterViews, Event, Resource};

/// The part in the [gap](Signal::Gap) of a node whose log cannot be read.
pub const LOGS_PART: &str = "logs";
/// The metric that ends a gap of [`LOGS_PART`] without a line. It has the resource of the gap, and is only for detectors.
pub const LOGS_READABLE: &str = "tidegate.logs_readable";
/// The part in the [gap](Signal::Gap) of a node whose metrics cannot be read.
pub const METRICS_PART: &str = "metrics";
/// The part in the issue `not-measured` of a node agent. It distinguishes the issue from that of another source for the node.
pub const NODE_AGENT_PART: &str = "agent";

/// The input of a detector. Only an [`Event`](Signal::Event) also goes to the sinks.
#[derive(Debug, Clone, PartialEq)]
pub enum Signal {
    /// An event. Detectors receive an issue event only at startup, for an issue that is still open.
    Event(Event),
    /// One round of gossip from a cluster.
    Views(ClusterViews),
    /// A measurement failed. It neither opens nor closes an issue.
    Gap {
        /// The resource that could not be measured. The parts `logs` and `metrics` stand for that data of a node.
        resource: Resource,
        /// The reason, as text for people.
        why: String,
    },
    /// A resource was removed on purpose. Its issues close, and detectors ignore it until
    /// [`Restored`](Signal::Restored).
    Retired {
        /// The removed resource, including everything that belongs to it.
        resource: Resource,
        /// The reason, as text for people. It becomes the cause of the closed issues.
        why: String,
    },
    /// A removed resource is available again.
    Restored {
        /// The resource, including everything that belongs to it.
        resource: Resource,
    },
}

impl Signal {
    /// Returns the approximate size in memory, without regard to sharing.
    pub fn size_bytes(&self) -> usize {
        match self {
            // `Event::size_bytes` includes the enum itself, so take the larger of the two enums.
            Self::Event(event) => size_of::<Self>().max(event.size_bytes()),
            Self::Views(views) => size_of::<Self>() + views.text_bytes(),
            Self::Gap { resource, why } | Self::Retired { resource, why } => {
                size_of::<Self>() + resource.text_bytes() + why.len()
            }
            Self::Restored { resource } => size_of::<Self>() + resource.text_bytes(),
        }
    }
}

impl<E: Into<Event>> From<E> for Signal {
    fn from(event: E) -> Self {
        Self::Event(event.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Detail, LogRecord, Member, MemberRole, NodeView, View, ViewError, ViewErrorKind};
    use chrono::DateTime;

    #[test]
    fn size_includes_all_texts() {
        let long = "x".repeat(10_000);
        let of = Resource::new().with_node(&*long);
        let node = |view| NodeView { node: "a".into(), view };
        let views = |nodes| {
            Signal::Views(ClusterViews { resource: Resource::new(), at: DateTime::UNIX_EPOCH, expected: None, nodes })
        };
        let member = Member {
            node: "a".into(),
            state: (&*long).into(),
            role: MemberRole::Leader,
            alive: true,
            read_only: false,
            written: None,
            details: Vec::new(),
        };
        let detail = Detail { name: Detail::VERSION.into(), value: (&*long).into() };
        let detailed = Member { state: "Leader".into(), details: vec![detail], ..member.clone() };
        let error = ViewError { kind: ViewErrorKind::Refused, message: long.clone() };
        let signals = [
            LogRecord::new(Resource::new(), &*long, DateTime::UNIX_EPOCH).into(),
            Signal::Gap { resource: of.clone(), why: String::new() },
            Signal::Retired { resource: Resource::new(), why: long.clone() },
            Signal::Restored { resource: of },
            views(vec![node(Ok(View { digest: 0, own: None, seeds: 0, members: vec![member] }))]),
            views(vec![node(Ok(View { digest: 0, own: None, seeds: 0, members: vec![detailed] }))]),
            views(vec![node(Err(error))]),
        ];
        for one in &signals {
            let size = one.size_bytes();
            assert!((10_000..11_000).contains(&size), "{size} {one:?}");
        }
    }
}
