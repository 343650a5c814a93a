//! `labels` of a source.

use std::collections::BTreeMap;

use tidegate_event::internal::{BASE_LABELS, ResourceLabels};
use tidegate_event::{Labels, Resource};

use super::Builder;
use crate::Section;
use crate::keys::LABELS;

impl Builder<'_> {
    /// Adds the labels of a source to its `resources`, after the source has read its keys.
    pub(super) fn labels(&self, section: &Section<'_>, resources: &[Resource], all: &mut ResourceLabels) {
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
        let is_in_listed_cluster = |resource: &&Resource| {
            resource.node.is_some()
                && resources.contains(&Resource { cluster: resource.cluster.clone(), ..Resource::new() })
        };
        for resource in resources.iter().filter(|resource| !is_in_listed_cluster(resource)) {
            all.add(resource.clone(), &labels);
        }
    }
}

fn is_valid(name: &str) -> bool {
    name.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
