use std::borrow::Cow;

use foldhash::HashSet;
use tidegate_event::{Name, Resource, Sample};

/// The number of [`Parts`] at which their cache starts again.
const MAX_PARTS: usize = 10_000;

/// Derives the resource of an issue from a sample, whose resource is the node that reported it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// The part of the resource, with the names of labels in braces: `queue {name}`. The first template counts whose labels
    /// the sample has.
    pub(crate) parts: Vec<Name>,
    /// Whether the issue belongs to the cluster and not to the node.
    pub(crate) is_cluster: bool,
}

/// A cache of the parts of resources. Most nodes have the same queues and projections, so their resources share the names.
#[derive(Debug, Default)]
pub(crate) struct Parts {
    known: HashSet<Name>,
    buffer: String,
}

impl Scope {
    /// Returns the resource; `None` if the sample lacks a label.
    #[inline]
    pub(crate) fn resource<'a>(&self, sample: &'a Sample, parts: &mut Parts) -> Option<Cow<'a, Resource>> {
        if self.parts.is_empty() && !self.is_cluster {
            return Some(Cow::Borrowed(&sample.resource));
        }
        let Resource { cluster, node, part } = &sample.resource;
        let part = match &self.parts[..] {
            [] => part.clone(),
            templates => Some(templates.iter().find_map(|template| parts.fill(template, sample))?),
        };
        let node = if self.is_cluster { None } else { node.clone() };
        Some(Cow::Owned(Resource { cluster: cluster.clone(), node, part }))
    }
}

impl Parts {
    /// Like [`fill`], but returns the shared copy.
    fn fill(&mut self, template: &str, sample: &Sample) -> Option<Name> {
        write(template, sample, &mut self.buffer)?;
        if let Some(known) = self.known.get(&*self.buffer) {
            return Some(known.clone());
        }
        if self.known.len() >= MAX_PARTS {
            self.known.clear();
        }
        let part = Name::from(&*self.buffer);
        self.known.insert(part.clone());
        Some(part)
    }
}

/// Replaces each `{label}` in `template` by its value. As in Prometheus, an empty label is a missing one.
pub(crate) fn fill(template: &str, sample: &Sample) -> Option<String> {
    let mut text = String::new();
    write(template, sample, &mut text).map(|()| text)
}

fn write(template: &str, sample: &Sample, text: &mut String) -> Option<()> {
    let mut pieces = template.split('{');
    pieces.next()?.clone_into(text);
    for piece in pieces {
        let (label, rest) = piece.split_once('}')?;
        text.push_str(sample.labels.value(label).filter(|value| !value.is_empty())?);
        text.push_str(rest);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{at, cluster, node};

    #[test]
    fn names_the_part_by_labels() {
        let sample = Sample::new("lag", node("a"), 1.0, "1", at(0)).expect("finite");
        let sample =
            sample.with_labels([("group", "billing"), ("stream", "orders"), ("range", "")].into_iter().collect());
        let resource = |parts: &[&str], is_cluster| {
            let scope = Scope { parts: parts.iter().copied().map(Into::into).collect(), is_cluster };
            scope.resource(&sample, &mut Parts::default()).map(Cow::into_owned)
        };
        assert_eq!(resource(&[], false), Some(node("a")));
        assert_eq!(resource(&[], true), Some(cluster()));
        assert_eq!(resource(&["{group} on {stream}"], true), Some(cluster().with_part("billing on orders")));
        assert_eq!(resource(&["group {group}"], false), Some(node("a").with_part("group billing")));
        assert_eq!(resource(&["queue {name}"], false), None, "a missing label");
        assert_eq!(resource(&["{range}"], false), None, "an empty label");
        assert_eq!(resource(&["queue {name}", "group {group}"], false), Some(node("a").with_part("group billing")));
    }
}
