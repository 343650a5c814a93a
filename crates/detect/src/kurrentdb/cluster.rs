//! Decides the facts about a cluster that its views show. Sources use the same functions to build a [`ClusterState`].
//!
//! These facts are the leader, the live and dead nodes, and the restarts. For a custom source that sends only views, this
//! module derives the whole state.
//!
//! `Signal` is an exhaustive enum, so a new variant would break other programs. The state therefore travels as the payload of a
//! sample that no sink receives (`Sample::carrying`), and `ClusterRounds` pairs it with the views of its round.

mod history;
mod leaders;
mod nodes;
pub(crate) mod responses;
pub(crate) mod samples;

use std::sync::Arc;
use std::time::Duration;

use tidegate_event::{ClusterSize, ClusterState, ClusterViews, Event, NodeState, Resource, Signal, SizeSource};

pub use self::history::ClusterHistory;
use self::responses::{Response, Responses, is_live_leader, reported};
use crate::Inputs;

/// How long a node must report itself as the leader to prove that it accepts writes. Without a majority, it steps down within 6 s.
pub const LEADER_PROOF: Duration = Duration::from_secs(15);

/// Pairs each gossip round with the state of its cluster.
///
/// A detector selects the [`inputs`](Self::inputs), and passes all signals to [`observe`](Self::observe):
///
/// ```
/// use tidegate_detect::ClusterRounds;
/// use tidegate_event::Signal;
///
/// fn count_dead_nodes(rounds: &mut ClusterRounds, signal: &Signal) -> Option<usize> {
///     let round = rounds.observe(signal)?;
///     Some(round.state.nodes.iter().filter(|node| node.is_down()).count())
/// }
/// ```
#[derive(Debug, Clone, Default)]
pub struct ClusterRounds {
    next: Option<(Resource, Arc<ClusterState>)>,
}

/// A gossip round with the resulting state.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ClusterRound<'a> {
    /// The cluster, the time, and the response of each node.
    pub views: &'a ClusterViews,
    /// The state of the cluster.
    pub state: Arc<ClusterState>,
    /// Whether the source has sent only views. The state then has no commits, starts or changes.
    pub is_derived: bool,
}

impl ClusterRounds {
    /// Returns the inputs that a detector must select. It can add others.
    pub fn inputs() -> Inputs {
        Inputs::none().with_marker(ClusterState::METRIC)
    }

    /// Processes a signal. Returns the round that it completes.
    #[inline]
    pub fn observe<'a>(&mut self, signal: &'a Signal) -> Option<ClusterRound<'a>> {
        match signal {
            Signal::Event(Event::Metric(sample)) => {
                let state = Arc::clone(sample.cluster_state()?);
                self.next = Some((sample.resource.clone(), state));
                None
            }
            Signal::Views(views) => Some(self.complete(views)),
            _ => None,
        }
    }

    fn complete<'a>(&mut self, views: &'a ClusterViews) -> ClusterRound<'a> {
        // A wrapper around the source may have renamed or dropped nodes in the views.
        let fits = |state: &ClusterState| {
            state.nodes.iter().filter(|node| node.is_polled()).count() == views.nodes.len()
                && views.nodes.iter().all(|polled| state.nodes.iter().any(|node| node.name == polled.node))
        };
        match self.next.take().filter(|(cluster, state)| *cluster == views.resource && fits(state)) {
            Some((_, state)) => ClusterRound { views, state, is_derived: false },
            None => ClusterRound { views, state: Arc::new(derive_state(views)), is_derived: true },
        }
    }
}

/// Returns the state for a source that remembers nothing but the expected size.
pub(crate) fn derive_state(views: &ClusterViews) -> ClusterState {
    let listed = || Responses::of(views).all.iter().map(Response::voters).max().unwrap_or_default();
    let size = match views.expected {
        Some(voters) => ClusterSize::new(voters as usize, SizeSource::Configured),
        None => ClusterSize::new(listed(), SizeSource::Estimated),
    };
    cluster_state(views, size, Vec::new())
}

/// Returns the state after a round, without commits, starts and changes.
///
/// `members` are the nodes that the source remembers. One that it has tried but never reached has an error.
pub fn cluster_state(views: &ClusterViews, size: ClusterSize, members: Vec<NodeState>) -> ClusterState {
    let responses = Responses::of(views);
    let mut state = ClusterState::default();
    state.leaders = leaders::find(&responses, size.cap(size.voters));
    state.is_leader_disputed = reported(&responses.all, is_live_leader).len() > 1;
    let has_leader = !state.leaders.is_empty() || responses.all.iter().any(Response::leads);
    state.nodes = nodes::list(&responses, members, has_leader);
    state.size = size;
    for reporter in &responses.all {
        let lost = responses.all.iter().filter(|other| reporter.lists_as_dead(other.own));
        state.broken_links.extend(lost.map(|other| (reporter.node.clone(), other.node.clone())));
    }
    state
}
