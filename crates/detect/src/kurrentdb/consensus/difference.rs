//! Describes how the views of the nodes differ.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Name;

use super::words::list;
use crate::kurrentdb::cluster::responses::Response;

/// Describes the first difference between the views. The status page shows them all.
pub(super) fn first_difference(responses: &[Response<'_>]) -> Option<String> {
    members(responses).into_iter().find_map(|name| of_member(responses, name))
}

fn members<'a>(responses: &[Response<'a>]) -> BTreeSet<&'a Name> {
    responses.iter().flat_map(|response| &response.view.members).map(|member| &member.node).collect()
}

fn of_member(responses: &[Response<'_>], name: &Name) -> Option<String> {
    let mut seen = Vec::new();
    let mut unseen = Vec::new();
    for response in responses {
        match response.member(name) {
            Some(member) => seen.push((response.node, member)),
            None => unseen.push(response.node.clone()),
        }
    }
    if !unseen.is_empty() {
        return Some(format!("{name} is not listed by {}", list(&unseen)));
    }
    let details: BTreeSet<&Name> =
        seen.iter().flat_map(|(_, member)| &member.details).map(|detail| &detail.name).collect();
    let of_detail = |detail: &Name| {
        let each = seen.iter().map(|(node, member)| (*node, member.detail(detail).map_or("none", |value| value)));
        values(name, detail, each)
    };
    let states = seen.iter().map(|(node, member)| (*node, &*member.state));
    values(name, "state", states).or_else(|| details.into_iter().find_map(of_detail))
}

/// Describes the values that the nodes report for a property, if they differ.
fn values<'a>(member: &Name, what: &str, seen: impl Iterator<Item = (&'a Name, &'a str)>) -> Option<String> {
    let mut groups: BTreeMap<&str, Vec<Name>> = BTreeMap::new();
    for (node, value) in seen {
        groups.entry(value).or_default().push(node.clone());
    }
    let each = groups.iter().map(|(value, nodes)| format!("{value} according to {}", list(nodes)));
    (groups.len() > 1).then(|| format!("{member} has {what} {}", each.collect::<Vec<_>>().join(", ")))
}
