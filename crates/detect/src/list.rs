//! The lists of subjects that sources report, such as the volumes of a node.
//!
//! Missing measurements never close an issue, so a source has to state that a subject is gone. It sends one sample for
//! each subject that exists, and then one with their number.

use std::collections::BTreeSet;

use tidegate_event::internal::{NAMED_VOLUME, NAMED_VOLUME_COUNT};
use tidegate_event::{Name, Resource, Sample};

use crate::kinds::metrics::{CONSUMER_COUNT, CONSUMER_LISTED};
use crate::scope::fill;

/// A kind of list.
#[derive(Debug)]
pub(crate) struct List {
    /// The metric of an entry; `None` if the subject is the node's only one, such as its license.
    pub(crate) entry: Option<&'static str>,
    /// The metric that ends the list. Its value is the number of subjects.
    count: &'static str,
    /// The part of an entry, with the names of labels in braces; `None` if its resource has the part.
    part: Option<&'static str>,
    /// Whether the subjects belong to the cluster and not to the node.
    is_cluster: bool,
    /// The cause of the closed issue.
    cause: &'static str,
    /// Other causes, by the label `reason` of the count.
    reasons: &'static [(&'static str, &'static str)],
}

pub(crate) const PROJECTION: &str = "projection {projection}";
pub(crate) const SUBSCRIPTION: &str = "subscription {group_name} on {event_stream_id}";
pub(crate) const CONNECTOR: &str = "connector {connector}";
pub(crate) const QUEUE: &str = "queue {name}";

pub(crate) const VOLUMES: List = List {
    entry: Some("system.filesystem.listed"),
    count: "system.filesystem.count",
    part: None,
    is_cluster: false,
    cause: "The volume was unmounted or replaced: the node no longer lists it.",
    reasons: &[],
};

/// The list of a node agent. The router closes the issues of a local source itself.
pub(crate) const NAMED_VOLUMES: List = List {
    entry: Some(NAMED_VOLUME),
    count: NAMED_VOLUME_COUNT,
    part: None,
    is_cluster: false,
    cause: "The volume was removed from `volumes` of the node agent.",
    reasons: &[],
};

pub(crate) const QUEUES: List = List {
    entry: Some("kurrentdb.queue_listed"),
    count: "kurrentdb.queue_count",
    part: Some(QUEUE),
    is_cluster: false,
    cause: "The node no longer lists the queue.",
    reasons: &[],
};

pub(crate) const PROJECTIONS: List = List {
    entry: Some("kurrentdb.projection_listed"),
    count: "kurrentdb.projection_count",
    part: Some(PROJECTION),
    is_cluster: true,
    cause: "The projection was deleted.",
    reasons: &[("disabled", "Projections are disabled on the leader.")],
};

pub(crate) const SUBSCRIPTIONS: List = List {
    entry: Some("kurrentdb.persistent_sub_listed"),
    count: "kurrentdb.persistent_sub_count",
    part: Some(SUBSCRIPTION),
    is_cluster: true,
    cause: "The subscription was deleted.",
    reasons: &[],
};

pub(crate) const CONNECTORS: List = List {
    entry: Some("kurrentdb.connector_listed"),
    count: "kurrentdb.connector_count",
    part: Some(CONNECTOR),
    is_cluster: true,
    cause: "The connector was deleted.",
    reasons: &[],
};

pub(crate) const CONSUMERS: List = List {
    entry: Some(CONSUMER_LISTED),
    count: CONSUMER_COUNT,
    part: Some("consumer {consumer}"),
    is_cluster: true,
    cause: "The consumer was removed from the configuration.",
    reasons: &[],
};

pub(crate) const CERTIFICATE: List = List {
    entry: None,
    count: "kurrentdb.certificate.count",
    part: None,
    is_cluster: false,
    cause: "The node is now polled without TLS.",
    reasons: &[],
};

pub(crate) const LICENSE: List = List {
    entry: None,
    count: "kurrentdb.license.has_expiry",
    part: None,
    is_cluster: false,
    cause: "The node no longer has a license key.",
    reasons: &[("perpetual", "The node now has a license without an expiry date.")],
};

/// The entries of a list.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    /// The time of the samples, in milliseconds.
    at: i64,
    parts: BTreeSet<Name>,
    /// The number of samples. Two of them can have the same part.
    count: u32,
}

impl List {
    /// Returns the metrics of the list.
    pub(crate) fn metrics(&self) -> impl Iterator<Item = &'static str> {
        self.entry.into_iter().chain([self.count])
    }

    /// Returns whether `sample` belongs to a list of this kind.
    #[inline]
    pub(crate) fn has(&self, sample: &Sample) -> bool {
        *sample.name == *self.count || self.entry == Some(&*sample.name)
    }

    /// Adds a sample to `entries`. Returns the list if the sample ends it and no entry is missing.
    pub(crate) fn read(&self, entries: &mut Entries, sample: &Sample) -> Option<Entries> {
        let at = sample.at.timestamp_millis();
        if entries.at != at {
            *entries = Entries { at, ..Entries::default() };
        }
        if *sample.name == *self.count {
            let entries = std::mem::take(entries);
            return ((f64::from(entries.count) - sample.value()).abs() < 0.5).then_some(entries);
        }
        let part = match self.part {
            Some(template) => fill(template, sample)?.into(),
            None => sample.resource.part.clone()?,
        };
        entries.parts.insert(part);
        entries.count = entries.count.saturating_add(1);
        None
    }

    /// Returns the node or the cluster whose parts are in the list that ends with `count`.
    pub(crate) fn owner(&self, count: &Sample) -> Resource {
        let node = count.resource.node.clone().filter(|_| !self.is_cluster);
        Resource { cluster: count.resource.cluster.clone(), node, part: None }
    }

    /// Returns the cause for the issues of subjects that are missing in the list that ends with `count`.
    pub(crate) fn cause(&self, count: &Sample) -> &'static str {
        let reason = count.labels.value("reason").map(|reason| &**reason);
        self.reasons.iter().find(|(name, _)| Some(*name) == reason).map_or(self.cause, |(_, cause)| cause)
    }
}

impl Entries {
    /// Returns whether `resource` is an entry, or belongs to one as in `partition eu of projection totals`.
    pub(crate) fn includes(&self, resource: &Resource) -> bool {
        let Some(part) = resource.part.as_deref() else { return false };
        let mut owners = std::iter::successors(Some(part), |part| part.split_once(" of ").map(|(_, owner)| owner));
        owners.any(|owner| self.parts.contains(owner))
    }
}

#[cfg(test)]
mod tests;
