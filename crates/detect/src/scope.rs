use std::borrow::Cow;

use tidegate_event::{Name, Resource, Sample};

/// Derives the resource of an issue from a sample, whose resource is the node that reported it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// The part of the resource, with the names of labels in braces: `queue {name}`. The first template counts whose labels
    /// the sample has.
    pub(crate) parts: Vec<Name>,
    /// Whether the issue belongs to the cluster and not to the node.
    pub(crate) is_cluster: bool,
}

impl Scope {
    /// Returns the resource; `None` if the sample lacks a label.
    #[inline]
    pub(crate) fn resource<'a>(&self, sample: &'a Sample) -> Option<Cow<'a, Resource>> {
        if self.parts.is_empty() && !self.is_cluster {
            return Some(Cow::Borrowed(&sample.resource));
        }
        let mut resource = sample.resource.clone();
        if self.is_cluster {
            resource.node = None;
        }
        if !self.parts.is_empty() {
            resource.part = Some(self.parts.iter().find_map(|template| fill(template, sample))?.into());
        }
        Some(Cow::Owned(resource))
    }
}

/// Replaces each `{label}` in `template` by its value. As in Prometheus, an empty label is a missing one.
pub(crate) fn fill(template: &str, sample: &Sample) -> Option<String> {
    let mut pieces = template.split('{');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (label, rest) = piece.split_once('}')?;
        text.push_str(sample.labels.value(label).filter(|value| !value.is_empty())?);
        text.push_str(rest);
    }
    Some(text)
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
            scope.resource(&sample).map(Cow::into_owned)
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
