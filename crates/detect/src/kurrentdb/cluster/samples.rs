//! Completes a derived state with the documented samples that a custom source sends before its views.

use std::time::Duration;

use tidegate_event::{ClusterState, Commits, Sample};

use crate::kinds::metrics::{COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, RECENT_STARTS, WRITER_BLOCKED};

pub(crate) const METRICS: [&str; 5] = [COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, RECENT_STARTS, WRITER_BLOCKED];

/// Adds the value of a sample of the [`METRICS`].
pub(crate) fn add(state: &mut ClusterState, sample: &Sample) {
    let duration = Duration::try_from_secs_f64(sample.value()).unwrap_or_default();
    let node = state.nodes.iter_mut().find(|node| Some(&node.name) == sample.resource.node.as_ref());
    match (&*sample.name, node, &mut state.commits) {
        (HAS_COMMITTED, _, commits @ Commits::Idle) => *commits = Commits::Seen,
        (COMMIT_WAIT, Some(node), Commits::Waiting { nodes, waited }) => {
            nodes.push(node.name.clone());
            *waited = duration.max(*waited);
        }
        (COMMIT_WAIT, Some(node), commits) => {
            *commits = Commits::Waiting { nodes: vec![node.name.clone()], waited: duration };
        }
        (WRITER_BLOCKED, Some(node), _) => node.blocked_for = Some(duration),
        (INDEX_REBUILD, Some(node), _) => node.index_progress = Some(sample.value()),
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count; the cast saturates")]
        (RECENT_STARTS, Some(node), _) => node.recent_starts = sample.value() as u32,
        _ => {}
    }
}
