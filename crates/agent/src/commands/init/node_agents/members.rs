//! Sorts the nodes into those that need a node agent, and those that have left the cluster.

use tidegate::event::internal::has_port;
use tidegate::event::{ClusterState, Name};

pub(super) struct Members {
    /// The nodes to install, including those that are only down.
    pub(super) present: Vec<Name>,
    /// The nodes in `nodes` of the source `agents` that the cluster no longer has.
    pub(super) former: Vec<Name>,
}

enum Membership {
    Present,
    Former,
    /// A machine without a database, such as a backup host.
    None,
}

impl Members {
    /// `listed`: the nodes of this cluster in `nodes` of the source `agents`.
    pub(super) fn new(state: &ClusterState, listed: &[Name]) -> Self {
        let mut members = Self { present: Vec::new(), former: Vec::new() };
        let unknown = listed.iter().filter(|name| state.nodes.iter().all(|node| node.name != **name));
        for name in state.nodes.iter().map(|node| &node.name).chain(unknown) {
            match membership(state, name) {
                Membership::Present => members.present.push(name.clone()),
                Membership::Former if listed.contains(name) => members.former.push(name.clone()),
                Membership::Former | Membership::None => {}
            }
        }
        members
    }
}

/// The gossip drops a node that is down after 30 minutes. So a node has left only if the cluster is complete without it.
fn membership(state: &ClusterState, name: &Name) -> Membership {
    let is_complete = |voters: usize| voters >= state.size.voters;
    match state.nodes.iter().find(|node| node.name == *name) {
        Some(node) if node.is_alive() || node.is_read_only => Membership::Present,
        Some(_) if is_complete(state.voters().filter(|other| other.is_alive()).count()) => Membership::Former,
        None if !has_port(name) => Membership::None,
        None if is_complete(state.voters().count()) => Membership::Former,
        Some(_) | None => Membership::Present,
    }
}

#[cfg(test)]
mod tests {
    use tidegate::event::internal::host;
    use tidegate::event::{ClusterSize, NodeState, Presence, SizeSource};

    use super::*;

    #[test]
    fn node_has_left_only_if_the_cluster_is_complete_without_it() {
        // A name with `-` is down, and one with `r` is a read-only replica.
        for (nodes, present, former) in [
            ("a b c", "a b c", ""),
            ("a b -c", "a b c", ""),
            ("a b", "a b c", ""),
            ("a b d", "a b d", "c"),
            ("a b -c d", "a b d", "c"),
            ("a -b d", "a b d", "c"),
            ("a b c -r", "a b c r", ""),
            ("a b c -x", "a b c", ""),
        ] {
            let mut state = ClusterState::default();
            state.size = ClusterSize::new(3, SizeSource::Configured);
            for word in nodes.split(' ') {
                let mut node = NodeState::new(format!("{}:1", word.trim_start_matches('-')).into());
                node.presence = if word.starts_with('-') { Presence::Missing } else { Presence::Up };
                node.is_read_only = word.ends_with('r');
                state.nodes.push(node);
            }
            let members = Members::new(&state, &["a:1", "b:1", "c:1", "backup"].map(Name::from));
            let hosts = |names: &[Name]| names.iter().map(|name| host(name)).collect::<Vec<_>>().join(" ");
            assert_eq!([hosts(&members.present), hosts(&members.former)], [present, former], "{nodes}");
        }
    }
}
