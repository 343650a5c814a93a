//! `labels` of a source.

use std::collections::BTreeMap;

use tidegate_event::internal::{BASE_LABELS, ResourceLabels};
use tidegate_event::{Labels, Name, Resource};

use super::Builder;
use crate::keys::LABELS;
use crate::report::Problem;
use crate::{ConfigErrorKind, Section};

/// The labels of the sources so far.
#[derive(Default)]
pub(super) struct SourceLabels {
    pub(super) all: ResourceLabels,
    /// The value of each label of a resource, with the source that has set it.
    values: BTreeMap<(Resource, Name), (Name, String)>,
}

impl SourceLabels {
    /// Warns once for each label to which an earlier source has given another value.
    fn warn_of_conflicts(&mut self, section: &Section<'_>, resources: &[Resource], labels: &Labels) {
        for (name, value) in labels.iter() {
            let mut conflict = None;
            for resource in resources {
                let earlier =
                    self.values.insert((resource.clone(), name.clone()), (value.clone(), section.label.clone()));
                conflict = conflict.or(earlier.filter(|(other, _)| other != value).map(|earlier| (resource, earlier)));
            }
            let Some((resource, (other, source))) = conflict else { continue };
            let message = format!(
                "{} gives {resource} the label {name}={value:?}, but {source} gives it {name}={other:?}. All its issues get only \
                 one value; to route the alerts of one rule, set `labels` in that rule",
                section.label
            );
            section.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of(LABELS), message));
        }
    }
}

impl Builder<'_> {
    /// Adds the labels of a source to its `resources`, after the source has read its keys.
    pub(super) fn labels(&self, section: &Section<'_>, resources: &[Resource], sources: &mut SourceLabels) {
        let labels = (!section.is_own(LABELS)).then(|| section.common::<BTreeMap<String, String>>(LABELS));
        let Some(labels) = labels.flatten() else { return };
        if self.forwarding().next().is_some() {
            section.refuse_at(LABELS, "a node agent does not forward `labels`; set them in the central agent");
        } else if resources.iter().all(Resource::is_empty) {
            section
                .refuse_at(LABELS, "`labels` needs a source that names a cluster or node; set them on such a source");
        }
        for name in labels.keys() {
            if BASE_LABELS.contains(&&**name) {
                section.refuse_at(LABELS, format!("tidegate sets the label `{name}` itself; use another name"));
            } else if !is_valid(name) {
                section
                    .refuse_at(LABELS, format!("invalid label {name:?}; use a letter, then letters, digits and `_`"));
            }
        }
        let labels: Labels = labels.into_iter().collect();
        sources.warn_of_conflicts(section, resources, &labels);
        let is_in_listed_cluster = |resource: &&Resource| {
            resource.node.is_some()
                && resources.contains(&Resource { cluster: resource.cluster.clone(), ..Resource::new() })
        };
        for resource in resources.iter().filter(|resource| !is_in_listed_cluster(resource)) {
            sources.all.add(resource.clone(), &labels);
        }
    }
}

fn is_valid(name: &str) -> bool {
    name.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
