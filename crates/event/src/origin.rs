//! Where an issue comes from, and its view as labels.

use crate::internal::{Kind, configured_resource};
use crate::{IssueEvent, IssueKey, Labels, Name, Notification, Resource, Severity};

/// The labels that any own issue can have.
pub const BASE_LABELS: [&str; 6] = ["alertname", "severity", "cluster", "instance", "part", "origin"];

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
                own_labels(self.kind(), configured.as_ref().unwrap_or(self.resource()), severity, self.further_labels())
            }
            Origin::Alert | Origin::Group => self.labels().clone(),
        }
    }

    /// Returns the labels that routes see.
    ///
    /// These are the [view as labels](Self::label_view). An issue from `Handle::raise` also gets the labels of an own issue that
    /// its key lacks, such as `severity` and `cluster`.
    pub fn routing_labels(&self, severity: Option<Severity>) -> Labels {
        if !self.stated().raised {
            return self.label_view(severity);
        }
        let own = own_labels(self.kind(), self.resource(), severity, self.further_labels());
        pairs(&own).chain(pairs(self.labels())).collect()
    }

    /// Returns the labels of the source, of the part and of the detector. Later ones take precedence.
    fn further_labels(&self) -> impl Iterator<Item = (&str, Name)> {
        let of_part = self.resource().part.as_deref().and_then(|part| Some(Kind::of(self)?.part.labels(part)));
        let of_part = of_part.into_iter().flatten().map(|(name, value)| (name, Name::from(value)));
        pairs(&self.stated().source_labels).chain(of_part).chain(pairs(self.extra_labels()))
    }
}

impl IssueEvent {
    /// Returns the labels that matchers and templates see. They are not part of the identity of an own issue.
    ///
    /// An alert has exactly the labels that its sender has set. An own issue has `alertname` (the kind), `severity`,
    /// `cluster`, `instance` (the node), `part` and `origin="tidegate"`, and its [extra labels](IssueKey::with_extra_labels)
    /// with other names. It also has the labels of its source, and a built-in one has `subscription`, `stream`, `projection`,
    /// `connector` or `volume` where they apply.
    pub fn label_view(&self) -> Labels {
        self.key.label_view(Some(self.severity))
    }
}

impl Notification {
    /// Returns the labels that routes see: those of an [own issue](IssueEvent::label_view).
    pub fn label_view(&self) -> Labels {
        own_labels(&self.kind, &self.resource, Some(self.severity), std::iter::empty())
    }
}

fn pairs(labels: &Labels) -> impl Iterator<Item = (&str, Name)> {
    labels.iter().map(|(name, value)| (&**name, value.clone()))
}

fn own_labels<'a>(
    kind: &Name,
    resource: &Resource,
    severity: Option<Severity>,
    further: impl Iterator<Item = (&'a str, Name)>,
) -> Labels {
    let Resource { cluster, node, part } = resource.clone();
    let severity = severity.map(|severity| severity.as_str().into());
    let values = [Some(kind.clone()), severity, cluster, node, part, Some("tidegate".into())];
    further.chain(BASE_LABELS.into_iter().zip(values).filter_map(|(name, value)| Some((name, value?)))).collect()
}
