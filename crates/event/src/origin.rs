//! Where an issue comes from, and its view as labels.

use crate::internal::configured_resource;
use crate::{IssueEvent, IssueKey, Labels, Name, Notification, Resource, Severity};

/// The origin of an issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Origin {
    /// A detector, the router or the program that embeds it.
    Own,
    /// Another program, such as Prometheus. The key has the labels of the alert.
    Alert,
    /// A route that sends several issues as one.
    Group,
}

impl Origin {
    /// The kind of the issue of a group.
    pub const GROUP_KIND: &str = "alert-group";
}

impl IssueKey {
    /// Returns the origin of the issue.
    pub fn origin(&self) -> Origin {
        if self.labels().is_empty() {
            Origin::Own
        } else if **self.kind() == *Origin::GROUP_KIND {
            Origin::Group
        } else {
            Origin::Alert
        }
    }

    /// Returns the [view as labels](IssueEvent::label_view), with a `severity` only if it is known.
    pub fn label_view(&self, severity: Option<Severity>) -> Labels {
        match self.origin() {
            Origin::Own => {
                let configured = configured_resource(self);
                own_labels(self.kind(), configured.as_ref().unwrap_or(self.resource()), severity, self.extra_labels())
            }
            Origin::Alert | Origin::Group => self.labels().clone(),
        }
    }
}

impl IssueEvent {
    /// Returns the labels that matchers and templates see. They are not part of the identity of an own issue.
    ///
    /// An alert has exactly the labels that its sender has set. An own issue has `alertname` (the kind), `severity`,
    /// `cluster`, `instance` (the node), `part` and `origin="tidegate"`, and its [extra labels](IssueKey::with_extra_labels)
    /// with other names.
    pub fn label_view(&self) -> Labels {
        self.key.label_view(Some(self.severity))
    }
}

impl Notification {
    /// Returns the labels that routes see: those of an [own issue](IssueEvent::label_view).
    pub fn label_view(&self) -> Labels {
        own_labels(&self.kind, &self.resource, Some(self.severity), &Labels::new())
    }
}

fn own_labels(kind: &Name, resource: &Resource, severity: Option<Severity>, extra: &Labels) -> Labels {
    let labels = [
        ("alertname", Some(kind.clone())),
        ("severity", severity.map(|severity| severity.as_str().into())),
        ("cluster", resource.cluster.clone()),
        ("instance", resource.node.clone()),
        ("part", resource.part.clone()),
        ("origin", Some("tidegate".into())),
    ];
    let own = labels.into_iter().filter_map(|(name, value)| Some((name, value?)));
    extra.iter().map(|(name, value)| (&**name, value.clone())).chain(own).collect()
}
