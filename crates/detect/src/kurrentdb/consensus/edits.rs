//! The edits that make the configuration fit the cluster.

use tidegate_event::{ClusterState, Name, NodeState, Presence};

use super::words::{list, with_verb};

/// The differences between the configuration and the cluster.
#[derive(Default)]
pub(super) struct Edits {
    /// Sentences.
    pub(super) causes: Vec<String>,
    /// Clauses, such as ``set `expected_nodes` to 3``.
    pub(super) steps: Vec<String>,
}

impl Edits {
    pub(super) fn of(state: &ClusterState) -> Self {
        let mut edits = Self::default();
        edits.add_size(state);
        // A custom source has other settings.
        if !state.setup.configured.is_empty() {
            edits.add_addresses(state);
        }
        for address in
            state.setup.returned.iter().filter(|address| state.node(address).is_some_and(NodeState::is_alive))
        {
            edits.causes.push(format!("A replica runs at {address}, which is listed as removed."));
            edits.steps.push(format!("delete \"{address}\" from `removed`"));
        }
        edits
    }

    fn add_size(&mut self, state: &ClusterState) {
        let Some(size) = state.size.contradiction() else { return };
        let found = match state.size.reported {
            Some(_) => format!("the server's ClusterSize is {size}"),
            None => format!("{size} nodes have voted together"),
        };
        self.causes.push(format!("`expected_nodes` is {}, but {found}.", state.size.voters));
        self.steps.push(format!("set `expected_nodes` to {size}"));
    }

    fn add_addresses(&mut self, state: &ClusterState) {
        let setup = &state.setup;
        // A node has an issue of its own, and a load balancer may lead to a node that has just failed.
        let has_issue = |name: &Name| state.nodes.iter().any(|node| node.name == *name && node.error.is_some());
        let is_further = |name: &&Name| !has_issue(name) && !setup.outdated.contains(name);
        let foreign: Vec<Name> = setup.foreign.iter().filter(is_further).cloned().collect();
        let silent = if state.nodes.iter().all(NodeState::is_alive) { &setup.silent[..] } else { &[] };
        // The issue about an address that leads elsewhere already explains why its node is not polled.
        let is_explained = setup.foreign.iter().any(has_issue);
        let has_unpolled = !is_explained && state.voters().any(|node| node.presence == Presence::NotPolled);
        // This includes the node that a load balancer has chosen for this round.
        let unlisted = voters(state, |node| node.is_alive() && !setup.configured.contains(&node.name));
        if !setup.outdated.is_empty() {
            self.causes.push(format!("The cluster no longer has a node at {}.", list(&setup.outdated)));
        }
        if !foreign.is_empty() {
            self.causes.push(format!("{} to another cluster.", with_verb(&foreign, "lead")));
        }
        if !silent.is_empty() {
            self.causes
                .push(format!("Cannot read {}, so tidegate depends on the nodes that it remembers.", list(silent)));
        }
        if has_unpolled && !unlisted.is_empty() {
            self.causes
                .push(format!("{} in the cluster without being listed in `nodes`.", with_verb(&unlisted, "vote")));
            self.causes.push("tidegate does not measure such a node.".to_owned());
        }
        let deleted = [&setup.outdated[..], &foreign, silent].concat();
        if !deleted.is_empty() {
            self.steps.push(format!("delete {} from `nodes`", urls(&deleted, state)));
        }
        if !unlisted.is_empty() && (has_unpolled || !deleted.is_empty()) {
            self.steps.push(format!("add {} to `nodes`", urls(&unlisted, state)));
        }
    }
}

/// Returns the sentence on how to close the issue of a node that will not return.
pub(super) fn if_retired(node: &NodeState, is_surplus: bool, state: &ClusterState) -> Option<String> {
    let name = &node.name;
    if node.is_read_only && node.is_down() {
        return Some(if node.names().any(|name| state.setup.returned.contains(name)) {
            "If you have removed this replica too, reload once without its address in `removed`, and once with it."
                .to_owned()
        } else {
            format!("If you have removed this replica, set `removed = [\"{name}\"]` in the source, and reload.")
        });
    }
    if node.is_alive() || state.leader().is_none() {
        return None;
    }
    let is_listed = state.setup.configured.contains(name);
    let is_complete = state.voters().filter(|voter| voter.is_alive()).count() >= state.size.for_stop_check();
    let delete = if is_listed { format!("delete {name} from `nodes`, ") } else { String::new() };
    Some(if is_complete || is_surplus {
        // The leader would shut a new node down too.
        is_listed.then(|| format!("If it was retired, {delete}and reload."))?
    } else if state.size.for_stop_check() <= 3 {
        // A smaller cluster would survive no failure.
        "If it was retired, add a new node in its place, and keep `expected_nodes`.".to_owned()
    } else {
        format!(
            "If it was retired, add a new node in its place. Or {delete}lower ClusterSize on the others, and set `expected_nodes` to that size."
        )
    })
}

fn voters(state: &ClusterState, is_selected: impl Fn(&NodeState) -> bool) -> Vec<Name> {
    state.voters().filter(|node| is_selected(node)).map(|node| node.name.clone()).collect()
}

fn urls(addresses: &[Name], state: &ClusterState) -> String {
    let scheme = if state.setup.is_plain { "http" } else { "https" };
    addresses.iter().map(|address| format!("\"{scheme}://{address}\"")).collect::<Vec<_>>().join(" and ")
}
