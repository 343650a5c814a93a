//! The sentences of a remedy that start a node. The ledger finds them, to put another step in their place or before them.

use crate::kinds::commands::RECOVERY;

/// The step for a node that does not respond, while the others are a majority.
pub(crate) const START_IT: &str = "Start it if it has stopped, or check the network.";
/// The first words of the step for a node that has left the gossip.
pub(crate) const START_ON: &str = "Start the node on ";
/// The step after the copy of a node that truncates its log.
pub(crate) const START_TWICE: &str = "Then start it twice";
const START_ALL: &str = "Start all the others.";

/// Returns the steps for a cluster without a majority. An empty or restored node that votes can elect a leader that lacks
/// acknowledged events.
pub(crate) fn in_order() -> String {
    format!(
        "If they have stopped: stop any node that is empty, or restored and not caught up, and keep it stopped until there is a \
         leader. {START_ALL} If they are too few or elect no leader, follow {RECOVERY}."
    )
}

/// The step with which a remedy starts nodes. The text before and after it is in the fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start<'a> {
    None,
    /// It starts the nodes that it names.
    Named {
        before: &'a str,
        after: &'a str,
    },
    /// It starts all nodes, [in order](in_order). `from` begins with that step.
    All {
        before: &'a str,
        from: &'a str,
    },
}

impl<'a> Start<'a> {
    pub(crate) fn of(remedy: &'a str) -> Self {
        if let Some(index) = remedy.find(START_ALL) {
            let (before, from) = remedy.split_at(index);
            Self::All { before, from }
        } else if let Some((before, after)) = remedy.split_once(START_IT) {
            Self::Named { before, after }
        } else if remedy.starts_with(START_ON) {
            Self::Named { before: "", after: remedy.find(". ").map_or("", |end| &remedy[end + 1..]) }
        } else {
            Self::None
        }
    }
}
