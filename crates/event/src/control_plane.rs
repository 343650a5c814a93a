use std::fmt;

use chrono::{DateTime, Utc};

use crate::{Name, Notification, Resource, Severity, Signal};

/// An event of the control plane that runs the monitored clusters.
///
/// | call | notifies people | changes the monitoring | message |
/// |---|---|---|---|
/// | [`notify_and_stop_monitoring`](Self::notify_and_stop_monitoring), for a failed provisioning | yes | stops it | yours |
/// | [`notify_and_resume_monitoring`](Self::notify_and_resume_monitoring), after the repair | yes | resumes it | yours |
/// | [`notification`](Self::notification) | yes | no | fixed |
/// | [`signals`](Self::signals), for an event of any kind | yes | as its variant describes | fixed |
///
/// ```
/// use chrono::{TimeZone, Utc};
/// use tidegate_event::{ControlPlaneEvent, Signal};
///
/// let at = Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap();
/// let signals = ControlPlaneEvent::notify_and_stop_monitoring("cp-7781", "orders", "No capacity in eu-west-1a", at);
///
/// // Pass both to `Handle::publish`.
/// assert!(matches!(signals[..], [Signal::Event(_), Signal::Retired { .. }]));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ControlPlaneEvent {
    /// The machines of a cluster could not be provisioned. Its issues close, and it is not monitored until
    /// [`ClusterAvailable`](Self::ClusterAvailable), or until it is deleted and created again.
    InstancesProvisionFailed,
    /// The volumes of a cluster could not be provisioned. The cluster stays monitored.
    VolumesProvisionFailed,
    /// A cluster that had failed is available, and is monitored again.
    ClusterAvailable,
}

impl ControlPlaneEvent {
    /// All control plane events.
    pub const ALL: &'static [Self] =
        &[Self::InstancesProvisionFailed, Self::VolumesProvisionFailed, Self::ClusterAvailable];
    /// The message of [`InstancesProvisionFailed`](Self::InstancesProvisionFailed).
    pub const INSTANCES_PROVISION_FAILED: &'static str = "Cluster instances failed to provision";
    /// The message of [`VolumesProvisionFailed`](Self::VolumesProvisionFailed).
    pub const VOLUMES_PROVISION_FAILED: &'static str = "Cluster volumes failed to provision";
    /// The message of [`ClusterAvailable`](Self::ClusterAvailable).
    pub const CLUSTER_AVAILABLE: &'static str = "Cluster is available again";

    /// Returns the event with this [kind](Self::kind), or `None` for an unknown one.
    pub fn from_kind(kind: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|event| event.kind() == kind)
    }

    /// Returns the notification kind: `instances-provision-failed`, `volumes-provision-failed` or `cluster-available`.
    pub fn kind(self) -> &'static str {
        match self {
            Self::InstancesProvisionFailed => "instances-provision-failed",
            Self::VolumesProvisionFailed => "volumes-provision-failed",
            Self::ClusterAvailable => "cluster-available",
        }
    }

    /// Returns the fixed message.
    pub fn message(self) -> &'static str {
        match self {
            Self::InstancesProvisionFailed => Self::INSTANCES_PROVISION_FAILED,
            Self::VolumesProvisionFailed => Self::VOLUMES_PROVISION_FAILED,
            Self::ClusterAvailable => Self::CLUSTER_AVAILABLE,
        }
    }

    /// Returns the default severity: error for a failure, info for `cluster-available`.
    pub fn severity(self) -> Severity {
        match self {
            Self::InstancesProvisionFailed | Self::VolumesProvisionFailed => Severity::Error,
            Self::ClusterAvailable => Severity::Info,
        }
    }

    /// Returns the signals for [`InstancesProvisionFailed`](Self::InstancesProvisionFailed): a notification with `message`,
    /// and the end of the cluster's monitoring. Its issues close.
    ///
    /// Publish them together. The router ignores both if it has seen `id`, so give each attempt its own.
    pub fn notify_and_stop_monitoring(
        id: impl Into<String>,
        cluster: impl Into<Name>,
        message: impl Into<String>,
        at: DateTime<Utc>,
    ) -> Vec<Signal> {
        let notification = Self::InstancesProvisionFailed.notification(id, cluster, at);
        Self::with_effect(Notification { message: message.into(), ..notification })
    }

    /// Returns the signals for [`ClusterAvailable`](Self::ClusterAvailable), which undo
    /// [`notify_and_stop_monitoring`](Self::notify_and_stop_monitoring).
    pub fn notify_and_resume_monitoring(
        id: impl Into<String>,
        cluster: impl Into<Name>,
        message: impl Into<String>,
        at: DateTime<Utc>,
    ) -> Vec<Signal> {
        let notification = Self::ClusterAvailable.notification(id, cluster, at);
        Self::with_effect(Notification { message: message.into(), ..notification })
    }

    /// Returns the first revision of its notification about `cluster`, with the default severity. It changes no monitoring.
    pub fn notification(self, id: impl Into<String>, cluster: impl Into<Name>, at: DateTime<Utc>) -> Notification {
        Notification::new(id, self.kind(), self.message(), at)
            .with_severity(self.severity())
            .with_resource(Resource::new().with_cluster(cluster))
    }

    /// Returns the signals to submit together: `notification` with the kind and message of this event, then the signal
    /// that stops or resumes the monitoring of its cluster. Without a cluster there is only the notification.
    ///
    /// If the notification is a repetition, the router ignores both. So give each attempt its own ID or revision.
    pub fn signals(self, notification: Notification) -> Vec<Signal> {
        Self::with_effect(Notification { kind: self.kind().into(), message: self.message().to_owned(), ..notification })
    }

    fn with_effect(notification: Notification) -> Vec<Signal> {
        let effect = Self::effect_of(&notification);
        std::iter::once(notification.into()).chain(effect).collect()
    }

    /// Returns the signal that follows a notification in [`signals`](Self::signals), if it has one.
    pub fn effect_of(notification: &Notification) -> Option<Signal> {
        let cluster = Resource::new().with_cluster(notification.resource.cluster.clone()?);
        Self::from_kind(&notification.kind)?.cluster_signal(cluster)
    }

    fn cluster_signal(self, resource: Resource) -> Option<Signal> {
        match self {
            Self::InstancesProvisionFailed => Some(Signal::Retired { resource, why: self.message().to_owned() }),
            Self::VolumesProvisionFailed => None,
            Self::ClusterAvailable => Some(Signal::Restored { resource }),
        }
    }
}

/// Writes the [kind](ControlPlaneEvent::kind).
impl fmt::Display for ControlPlaneEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.kind())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_messages_and_severities_are_stable() {
        let table = [
            ("instances-provision-failed", "Cluster instances failed to provision", Severity::Error),
            ("volumes-provision-failed", "Cluster volumes failed to provision", Severity::Error),
            ("cluster-available", "Cluster is available again", Severity::Info),
        ];
        assert_eq!(ControlPlaneEvent::ALL.len(), table.len());
        for (kind, message, severity) in table {
            let event = ControlPlaneEvent::from_kind(kind).expect("known");
            assert_eq!((event.kind(), event.message(), event.severity()), (kind, message, severity));
            let notification = event.notification("a", "orders", DateTime::UNIX_EPOCH);
            assert_eq!((&*notification.kind, &*notification.message, notification.severity), (kind, message, severity));
        }
        assert_eq!(ControlPlaneEvent::from_kind("instances_provision_failed"), None);
    }

    #[test]
    fn signals_retire_or_restore_the_whole_cluster() {
        let cluster = Resource::new().with_cluster("orders");
        let node = cluster.clone().with_node("a");
        let signals = |event: ControlPlaneEvent| {
            let notification = Notification::new("a", "x", "y", DateTime::UNIX_EPOCH).with_resource(node.clone());
            let mut signals = event.signals(notification).into_iter();
            let expected = event.notification("a", "orders", DateTime::UNIX_EPOCH);
            let expected = expected.with_resource(node.clone()).with_severity(Severity::Info);
            assert_eq!(signals.next(), Some(expected.into()));
            signals.collect::<Vec<_>>()
        };
        let why = "Cluster instances failed to provision".to_owned();
        let retired = Signal::Retired { resource: cluster.clone(), why };
        assert_eq!(signals(ControlPlaneEvent::InstancesProvisionFailed), [retired]);
        assert_eq!(signals(ControlPlaneEvent::VolumesProvisionFailed), []);
        assert_eq!(signals(ControlPlaneEvent::ClusterAvailable), [Signal::Restored { resource: cluster }]);
    }

    #[test]
    fn named_calls_keep_the_message() {
        use ControlPlaneEvent::{ClusterAvailable, InstancesProvisionFailed};
        let at = DateTime::UNIX_EPOCH;
        for (event, signals) in [
            (InstancesProvisionFailed, ControlPlaneEvent::notify_and_stop_monitoring("a", "orders", "Mine", at)),
            (ClusterAvailable, ControlPlaneEvent::notify_and_resume_monitoring("a", "orders", "Mine", at)),
        ] {
            let fixed = event.notification("a", "orders", at);
            let effect = event.signals(fixed.clone()).remove(1);
            assert_eq!(signals, [Notification { message: "Mine".to_owned(), ..fixed }.into(), effect]);
        }
    }

    #[test]
    fn signals_retire_nothing_without_a_cluster() {
        let node = Resource::new().with_node("a");
        let notification = Notification::new("a", "x", "y", DateTime::UNIX_EPOCH).with_resource(node);
        assert_eq!(ControlPlaneEvent::InstancesProvisionFailed.signals(notification).len(), 1);
    }
}
