use tidegate_event::figure::number;
use tidegate_event::{IssueEvent, Reading};

use super::metrics::{self, METRICS, Role, Values};
use crate::figure::distinct_percent;
use crate::resources::{State, Tracked};

/// The state of a consumer. Times are in milliseconds.
#[derive(Debug, Default)]
pub(super) struct Consumer {
    /// The last value of each metric before this round.
    known: Values,
    /// The values of this round.
    current: Values,
    /// The time of the round of measurements that is being read.
    round: Option<i64>,
    /// Whether the input has grown since the last progress.
    has_input: bool,
    /// The first round with work and without progress.
    since: Option<i64>,
    /// Whether the state was unknown since the last report.
    was_unknown: bool,
}

/// The effect of a round.
#[derive(Debug, PartialEq)]
pub(super) enum Verdict {
    /// No change.
    Same,
    /// The issue is open.
    Met(Stall),
    /// The consumer makes progress again.
    Progress,
    /// The consumer is not running.
    Stopped,
    /// The consumer has no work.
    Idle,
}

/// The figures of a stalled consumer.
#[derive(Debug, PartialEq)]
pub(super) struct Stall {
    pub(super) since: i64,
    /// A sentence on how far the consumer is.
    pub(super) state: Option<String>,
    pub(super) evidence: Vec<Reading>,
}

impl State for Consumer {
    fn reset(&mut self) {
        *self = Self { known: self.known, ..Self::default() };
    }

    /// Takes the values from the evidence, so that progress during the restart closes the issue.
    fn resume(&mut self, issue: &IssueEvent) {
        for reading in &issue.evidence {
            if let Some(index) = metrics::index(&reading.name) {
                self.known.0[index] = Some(reading.value);
            }
        }
    }
}

impl Consumer {
    /// Adds a value that was measured at `at`. A value of an earlier round is ignored.
    pub(super) fn add(&mut self, metric: usize, value: f64, at: i64) {
        if *self.round.get_or_insert(at) == at {
            self.current.0[metric] = Some(value);
        }
    }

    fn store_round(&mut self) {
        let current = std::mem::take(&mut self.current);
        for (known, current) in self.known.0.iter_mut().zip(current.0) {
            *known = current.or(*known);
        }
    }

    fn has_risen(&self, role: Role) -> bool {
        self.known.get(role).zip(self.current.get(role)).is_some_and(|(known, current)| current > known)
    }

    fn has_fallen(&self, role: Role) -> bool {
        self.known.get(role).zip(self.current.get(role)).is_some_and(|(known, current)| current < known)
    }

    fn has_changed(&self) -> bool {
        let mut roles = METRICS.iter().map(|(_, role, _)| *role).filter(|role| *role != Role::Running);
        roles.any(|role| self.current.get(role).is_some() && self.current.get(role) != self.known.get(role))
    }

    fn has_moved(&self) -> bool {
        // Counters and queues start again at 0 on a new leader. That is no progress.
        let has_drained = !self.has_fallen(Role::Processed) && self.has_fallen(Role::PendingWrites);
        let has_only_checkpoint = self.current.get(Role::Processed).is_none();
        [Role::Processed, Role::Position, Role::Share, Role::Checkpoint].into_iter().any(|role| self.has_risen(role))
            || has_drained
            || (has_only_checkpoint && self.has_risen(Role::AllCheckpoint))
    }

    /// Returns whether a new leader has already delivered events, which may include the new ones.
    fn has_moved_on_new_leader(&self) -> bool {
        self.has_fallen(Role::Processed) && self.current.get(Role::Processed) > Some(0.0)
    }

    /// Returns whether there was a backlog, and this round has no statistics to show what became of it.
    fn lacks_statistics(&self) -> bool {
        self.current.backlog().is_none() && self.known.backlog() > Some(0.0)
    }

    fn is_idle(&self) -> bool {
        let current = &self.current;
        let has_backlog = current.backlog() > Some(0.0) || self.lacks_statistics();
        let has_no_share = current.get(Role::Share) == Some(0.0) && current.share().is_none();
        !has_backlog && (current.share() >= Some(1.0) || (has_no_share && current.backlog().is_some()))
    }

    fn has_work(&self) -> bool {
        self.has_input || self.current.backlog() > Some(0.0) || self.current.share().is_some_and(|share| share < 1.0)
    }

    /// Returns why the consumer is not stalled in this round.
    fn recovery(&self) -> Option<Verdict> {
        if self.has_moved() {
            Some(Verdict::Progress)
        } else if self.current.get(Role::Running) == Some(0.0) {
            Some(Verdict::Stopped)
        } else {
            self.is_idle().then_some(Verdict::Idle)
        }
    }

    /// Returns a sentence on how far the consumer is.
    fn describe(&self) -> Option<String> {
        let current = &self.current;
        if let Some(backlog) = current.backlog().filter(|backlog| *backlog > 0.0) {
            return Some(format!("Events that wait to be processed or written: {}.", number(backlog)));
        }
        if let Some(share) = current.share() {
            return (share < 1.0).then(|| format!("It has read {} of the log.", distinct_percent(share, &[1.0])));
        }
        if current.get(Role::Connections) == Some(0.0) {
            return Some("No consumer is connected.".to_owned());
        }
        let checkpoint = current.get(Role::Checkpoint).or(current.get(Role::AllCheckpoint))?;
        let end = current.get(Role::End).filter(|end| *end > checkpoint)?;
        Some(format!("Its checkpoint is at {}, the last event at {}.", number(checkpoint), number(end)))
    }

    fn evidence(&self) -> Vec<Reading> {
        let latest = self.current.0.into_iter().zip(self.known.0).map(|(current, known)| current.or(known));
        let values = METRICS.iter().zip(latest).filter(|((_, role, _), _)| *role != Role::Running);
        values.filter_map(|((name, _, unit), value)| Some(Reading::new(*name, value?, *unit))).collect()
    }
}

impl Tracked<Consumer> {
    /// Judges the last round and begins the one at `next`. A round is complete when the next one begins, because its
    /// metrics arrive in any order.
    pub(super) fn finish_round(&mut self, open_after: i64, next: i64) -> Verdict {
        let was_unknown = self.clear_unknown();
        self.state.was_unknown |= was_unknown;
        let Some(round) = self.state.round.replace(next) else { return Verdict::Same };
        let verdict = self.judge(open_after, round);
        self.state.was_unknown = false;
        self.state.store_round();
        verdict
    }

    fn judge(&mut self, open_after: i64, round: i64) -> Verdict {
        if let Some(recovery) = self.state.recovery() {
            self.state.since = None;
            self.state.has_input = false;
            let was_open = self.is_open();
            self.close();
            return if was_open { recovery } else { Verdict::Same };
        }
        self.state.has_input |= self.state.has_risen(Role::End);
        self.state.has_input &= !self.state.has_moved_on_new_leader();
        if !self.is_open() && !self.state.has_work() {
            if !self.state.lacks_statistics() {
                self.state.since = None;
            }
            return Verdict::Same;
        }
        let since = *self.state.since.get_or_insert(round);
        let opens = !self.is_open() && round - since >= open_after;
        if opens {
            self.open(round);
        }
        let is_new = self.state.was_unknown || self.state.has_changed();
        if opens || (self.is_open() && is_new) {
            return Verdict::Met(Stall { since, state: self.state.describe(), evidence: self.state.evidence() });
        }
        Verdict::Same
    }
}
