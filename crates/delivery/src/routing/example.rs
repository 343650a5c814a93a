//! A made-up issue of one kind at one place.

use chrono::DateTime;
use tidegate_event::internal::{BASE_LABELS, Kind, MACHINE_LABEL, Part, TENANT_LABEL};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Labels, Resource, Severity};

use super::{Catalog, Place, PossibleKind};

#[derive(Debug, Clone)]
pub(super) struct Example<'a> {
    pub(super) kind: &'a PossibleKind,
    pub(super) place: &'a Place,
    pub(super) key: IssueKey,
    /// Without the severity.
    pub(super) labels: Labels,
}

impl Catalog {
    pub(super) fn examples<'a>(&'a self, place: &'a Place) -> impl Iterator<Item = Example<'a>> {
        place.kinds.iter().filter_map(move |kind| Some(self.example(self.kinds.get(*kind)?, place, &Labels::new())))
    }

    /// Creates an example. `names`: values for the labels that the configuration leaves open.
    pub(super) fn example<'a>(&self, kind: &'a PossibleKind, place: &'a Place, names: &Labels) -> Example<'a> {
        let Resource { cluster, node, part } = place.resource.clone();
        let resource = Resource {
            cluster: names.value("cluster").cloned().or(cluster),
            node: names.value("instance").cloned().or(node),
            part: names.value("part").cloned().or(part).or(kind.part().example().map(Into::into)),
        };
        let extra = [&place.labels, names, &kind.labels].into_iter().flat_map(Labels::iter);
        let extra = extra.map(|(name, value)| (name.clone(), value.clone())).collect();
        let key = self.labels.apply(IssueKey::new(kind.name.clone(), resource).with_extra_labels(extra));
        Example { kind, place, labels: key.label_view(None), key }
    }
}

impl Example<'_> {
    pub(super) fn issue(&self, severity: Severity) -> IssueEvent {
        let at = DateTime::UNIX_EPOCH;
        IssueEvent::new(self.key.clone(), EpisodeId::new(at, [0; 10]), severity, "", at)
    }

    /// Returns the value of a label; a missing one is empty.
    pub(super) fn value(&self, name: &str) -> &str {
        self.labels.value(name).map_or("", |value| value)
    }

    /// Returns whether a real issue can have another value for a label, because only a server has the names.
    pub(super) fn is_open(&self, name: &str) -> bool {
        match name {
            "cluster" => self.place.unknown.cluster,
            "instance" => self.place.unknown.node,
            "part" => true,
            MACHINE_LABEL => self.kind.built_in.is_some_and(Kind::needs_log),
            TENANT_LABEL if self.kind.part() == Part::Integration => true,
            _ => {
                self.kind.part().names().contains(&name)
                    || (self.place.unknown.series && self.may_get_from_series(name))
            }
        }
    }

    /// Returns whether it lacks a label that a series could add.
    pub(super) fn may_get_from_series(&self, name: &str) -> bool {
        self.kind.has_series && !BASE_LABELS.contains(&name) && self.labels.value(name).is_none()
    }
}
