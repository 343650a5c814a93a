//! Counts the recent starts of each node. Times are milliseconds since 1970.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_detect::internal::Restarts;
use tidegate_event::{ClusterChange, ClusterState, Name};

/// How long a node must stay up beyond twice the time between its starts. Kubernetes doubles its backoff.
const MARGIN: Duration = Duration::from_mins(1);
/// A node that is unreachable for less time, and does not restart, has stayed up.
const OUTAGE: Duration = Duration::from_mins(1);
/// The uptime that always ends a crash loop. It is below the usual 15 minutes until an escalation.
const ENOUGH_UPTIME: Duration = Duration::from_mins(12);

/// The nodes with recent starts.
#[derive(Debug, Default, Hash, Serialize, Deserialize)]
pub(super) struct Starts(Vec<Series>);

#[derive(Debug, Default, Hash, Serialize, Deserialize)]
struct Series {
    /// The name in the issue. It stays when the node is replaced, so that a crash loop is one issue.
    name: Name,
    /// The current name of the node.
    node: Name,
    times: Vec<i64>,
    /// The longest time between two starts. It stays when the earlier starts expire.
    #[serde(default)]
    interval: Option<i64>,
    #[serde(default)]
    down_since: Option<i64>,
    /// The last round of a lasting outage. The uptime counts from then.
    #[serde(default)]
    outage_at: Option<i64>,
}

impl Series {
    fn longest_interval(&self) -> i64 {
        self.times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0)
    }

    /// `pace`: the speed of the node's time.
    fn restarts(&mut self, is_alive: bool, now: i64, pace: f64) -> Option<Restarts> {
        let paced =
            |milliseconds: i64| Duration::try_from_secs_f64(milliseconds as f64 / 1_000.0 * pace).unwrap_or_default();
        let interval = *self.interval.get_or_insert(self.longest_interval());
        let required = (paced(interval).min(ENOUGH_UPTIME) * 2 + MARGIN).min(ENOUGH_UPTIME);
        let last = *self.times.last()?;
        self.down_since = (!is_alive).then(|| self.down_since.unwrap_or(now));
        let up_until = self.down_since.unwrap_or(now);
        if paced(now - up_until) >= OUTAGE {
            self.outage_at = Some(now);
        }
        let up_since = self.outage_at.map_or(last, |at| at.max(last));
        Some(Restarts {
            since_first: paced(now - self.times.first()?),
            since_last: paced(now - last),
            have_ended: paced(up_until - up_since) >= required,
        })
    }
}

/// The value of the metric `kurrentdb.recent_starts` for a node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StartCount {
    pub(crate) name: Name,
    /// The member that has replaced the node.
    pub(crate) successor: Option<Name>,
    pub(crate) starts: usize,
    /// `None` without starts.
    pub(crate) times: Option<Restarts>,
}

impl Starts {
    pub(super) fn add(&mut self, node: &Name, at: i64) {
        match self.0.iter_mut().find(|series| series.node == *node) {
            Some(series) => {
                series.times.push(at);
                series.interval = None;
            }
            None => {
                self.0.push(Series { name: node.clone(), node: node.clone(), times: vec![at], ..Series::default() });
            }
        }
    }

    /// Returns the names in the issues.
    pub(super) fn names(&self) -> impl Iterator<Item = Name> {
        self.0.iter().map(|series| series.name.clone())
    }

    /// Adds the starts of a round, and sets their numbers in `state`. The result has a node once more when its last start
    /// is older than `window`.
    pub(super) fn count(&mut self, state: &mut ClusterState, now: i64, window: i64, pace: f64) -> Vec<StartCount> {
        self.follow_names(state);
        for change in &state.changes {
            if let ClusterChange::Restarted(node) | ClusterChange::Replaced { node, .. } = change {
                self.add(node, now);
            }
            if let ClusterChange::Replaced { node, by } = change {
                self.0.iter_mut().filter(|series| series.node == *node).for_each(|series| series.node = by.clone());
            }
        }
        let mut counts = Vec::new();
        for series in &mut self.0 {
            let node = state.nodes.iter_mut().find(|node| node.name == series.node || node.member == series.node);
            let has_left = state.changes.contains(&ClusterChange::Left(series.node.clone()));
            series.times.retain(|at| !has_left && (now - at).abs() < window);
            let times = series.restarts(node.as_ref().is_some_and(|node| node.is_alive()), now, pace);
            if let Some(node) = node.filter(|_| !series.times.is_empty()) {
                node.recent_starts = u32::try_from(series.times.len()).unwrap_or(u32::MAX);
            }
            let successor = (series.node != series.name).then(|| series.node.clone());
            counts.push(StartCount { name: series.name.clone(), successor, starts: series.times.len(), times });
        }
        self.0.retain(|series| !series.times.is_empty());
        counts
    }

    /// Moves the starts of the nodes that have responded for the first time, and so have their configured name now.
    fn follow_names(&mut self, state: &ClusterState) {
        let is_replaced = |name: &Name| {
            state.changes.iter().any(|change| matches!(change, ClusterChange::Replaced { node, .. } if node == name))
        };
        let mut moved = Vec::new();
        for series in self.0.iter_mut().filter(|series| !is_replaced(&series.node)) {
            if let Some(node) = state.node(&series.node).filter(|node| node.member != series.node) {
                moved.extend(series.times.drain(..).map(|at| (&node.member, at)));
            }
        }
        for (node, at) in moved {
            self.add(node, at);
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{NodeState, Presence};

    use super::*;

    #[test]
    fn starts_follow_a_node_that_gets_its_configured_name_later() {
        let mut starts = Starts::default();
        let mut restart = |name: &str| {
            let mut node = NodeState::new(name.into());
            node.addresses.push("10.0.0.1:2113".into());
            let mut state = ClusterState::default();
            (state.nodes, state.changes) = (vec![node], vec![ClusterChange::Restarted(name.into())]);
            let counts = starts.count(&mut state, 0, 1_000, 1.0).into_iter();
            counts.map(|count| format!("{} {}", count.name, count.starts)).collect::<Vec<_>>()
        };
        assert_eq!(restart("10.0.0.1:2113"), ["10.0.0.1:2113 1"]);
        assert_eq!(restart("a"), ["10.0.0.1:2113 0", "a 2"]);
        assert_eq!(restart("a"), ["a 3"]);
    }

    /// Returns the first second after the third start at which the crash loop has ended.
    fn end(starts_at: &[i64], presence: Presence) -> Option<i64> {
        let mut starts = Starts::default();
        (0..3_000).find(|second| {
            let mut state = ClusterState::default();
            state.nodes.push(NodeState::new("a".into()));
            state.nodes[0].presence = presence;
            state.changes.extend(starts_at.contains(second).then(|| ClusterChange::Restarted("a".into())));
            let times = starts.count(&mut state, second * 1_000, 900_000, 1.0).pop().and_then(|count| count.times);
            *second >= starts_at[2] && times.is_some_and(|times| times.have_ended)
        })
    }

    #[test]
    fn only_a_lasting_outage_interrupts_the_uptime() {
        let mut series = Series { times: vec![0, 10_000, 20_000], ..Series::default() };
        let rounds = [
            (100, true),
            (130, false),
            (160, false),
            (190, true),
            (220, false),
            (280, false),
            (310, true),
            (360, true),
        ];
        let has_ended =
            rounds.map(|(second, is_alive)| series.restarts(is_alive, second * 1_000, 1.0).expect("starts").have_ended);
        assert_eq!(has_ended, [true, true, true, true, true, false, false, true]);
    }

    #[test]
    fn crash_loop_ends_when_the_node_stays_up_longer_than_between_its_starts() {
        assert_eq!(end(&[0, 70, 140], Presence::Up), Some(340));
        assert_eq!(end(&[0, 70, 140], Presence::Dead), None);
        assert_eq!(end(&[0, 780, 800], Presence::Up), Some(800 + 720));
        let backoff = [0, 10, 30, 70, 150, 310, 610, 910, 1_210, 1_510];
        assert_eq!(end(&backoff, Presence::Up), Some(1_510 + 660));
    }
}
