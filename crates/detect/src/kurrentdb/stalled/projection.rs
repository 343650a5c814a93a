//! Decides whether a projection is stalled. Times are in milliseconds.

use serde::{Deserialize, Serialize};
use tidegate_event::figure::number;
use tidegate_event::{Name, Reading, Severity};

use super::consumer::{PENDING_AFTER, Stall, StallChange, time};
use super::round::ProjectionRound;
use crate::figure::distinct_percent;
use crate::kinds::charts::STALL_BACKLOG;
use crate::kinds::metrics::STOPPED_ENABLED;
use crate::remedy::{Form, Target};
use crate::sequence::{Sequence, Span};

/// How long a stalled projection must work, or stay stopped, after a restart. It first repeats the events since its checkpoint,
/// and may then hang at the same one.
const SETTLE: i64 = 60_000;
/// The number of rounds with a missed write that show work. A client can also write to a stream that projections skip.
const ENOUGH_MISSED_ROUNDS: u32 = 3;
/// The name of the position in the evidence, if the projection reports no work itself.
const HUNG_AT: &str = "tidegate.projection_hung_at";

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Projection {
    /// The first round with work and without progress.
    since: Option<i64>,
    /// The rounds with a missed write since the last progress, and the time of the last one.
    missed: Option<(u32, i64)>,
    /// The position at which it hung while clients wrote, as long as the issue is open.
    hung_at: Option<f64>,
    /// The last known status, if it should last for seconds.
    transition: Option<Name>,
    /// Whether it was stopped or restarted while its issue was open.
    was_restarted: bool,
    recovery: Sequence,
}

impl Projection {
    pub(super) fn reset(&mut self) {
        self.since = None;
        self.recovery.end();
    }

    pub(super) fn skip(&mut self, pause: i64) {
        self.since = self.since.map(|since| since + pause);
        self.missed = self.missed.map(|(count, at)| (count, at + pause));
        self.recovery.skip(pause);
    }

    pub(super) fn resume(&mut self, evidence: &[Reading]) {
        self.hung_at = evidence.iter().find(|reading| *reading.name == *HUNG_AT).map(|reading| reading.value);
    }

    /// `began_at`: the start of the open issue, if there is one.
    pub(super) fn judge(&mut self, round: &ProjectionRound, began_at: Option<i64>, open_after: i64) -> StallChange {
        let is_open = began_at.is_some();
        self.add(round, is_open, open_after);
        // An open issue does not close when the writes pause.
        let is_stuck = self.hung_at.is_some_and(|position| round.latest.position <= Some(position));
        let may_be_behind = is_stuck || self.missed.is_some();
        if let Some(cause) = self.recovery(round, may_be_behind) {
            return self.recover(cause, round.at, is_open, open_after);
        }
        self.recovery.end();
        if !is_open && !may_be_behind && !self.has_work(round) {
            self.since = self.since.filter(|_| lacks_statistics(round));
            return StallChange::Same;
        }
        let since = *self.since.get_or_insert(round.at);
        let is_behind = self.is_behind();
        let opens = round.at - since >= open_after && (is_behind || self.has_work(round));
        if !is_open && !opens {
            return StallChange::Same;
        }
        if is_behind {
            self.hung_at = self.hung_at.or(round.latest.position);
        }
        StallChange::Met(self.stall(round, began_at.unwrap_or(since)))
    }

    /// Returns the problem that opens an issue if it lasts.
    pub(super) fn pending(&self, round: &ProjectionRound) -> Option<String> {
        let since = self.since.filter(|since| round.at - since >= PENDING_AFTER)?;
        (self.is_behind() || self.has_work(round)).then(|| self.stall(round, since).problem)
    }

    fn is_behind(&self) -> bool {
        self.missed.is_some_and(|(count, _)| count >= ENOUGH_MISSED_ROUNDS)
    }

    fn add(&mut self, round: &ProjectionRound, is_open: bool, open_after: i64) {
        if round.transition.is_some() || round.current.backlog().is_some() {
            self.transition.clone_from(&round.transition);
        }
        let is_restarted = round.has_restarted() || round.current.is_stopped();
        self.was_restarted |= is_open && is_restarted;
        self.missed = self.missed.filter(|(_, at)| round.at - at <= open_after.saturating_mul(3));
        if is_restarted || has_moved(round) {
            self.missed = None;
        } else if round.current.has_missed_write() {
            self.missed = Some((self.missed.map_or(1, |(count, _)| count.saturating_add(1)), round.at));
        }
    }

    /// Returns why the projection is not stalled in this round.
    fn recovery(&self, round: &ProjectionRound, is_behind_log: bool) -> Option<&'static str> {
        if self.transition.is_some() {
            None
        } else if has_moved(round) {
            Some("The projection makes progress again.")
        } else if round.current.is_stopped() {
            Some("The projection is no longer running.")
        } else {
            (is_idle(round) && !is_behind_log).then_some("The projection reports no waiting events.")
        }
    }

    fn recover(&mut self, cause: &'static str, at: i64, is_open: bool, open_after: i64) -> StallChange {
        let milliseconds = if self.was_restarted { SETTLE.min(open_after) } else { 0 };
        if !is_open {
            self.since = None;
        } else if self.recovery.extend(at, Span { count: 1, milliseconds }) {
            *self = Self::default();
            return StallChange::Recovered(cause);
        } else {
            return StallChange::Settling(cause);
        }
        StallChange::Same
    }

    fn has_work(&self, round: &ProjectionRound) -> bool {
        let current = &round.current;
        self.transition.is_some()
            || current.backlog() > Some(0.0)
            || current.progress().is_some_and(|share| share < 1.0)
    }

    fn stall(&self, round: &ProjectionRound, since: i64) -> Stall {
        let cause = format!("The projection has made no progress since {}", time(since));
        let severity = Severity::Warning;
        let mut evidence = round.evidence();
        // Only its buffers are counted, so 0 does not mean that it has caught up.
        let buffered = round.current.backlog().filter(|events| *events > 0.0);
        evidence.extend(buffered.map(|events| Reading::new(STALL_BACKLOG, events, "{event}")));
        evidence.extend(self.hung_at.map(|position| Reading::new(HUNG_AT, position, "By")));
        if self.transition.as_deref() == Some(STOPPED_ENABLED) {
            let leader = round.leader.as_deref().unwrap_or("the leader");
            let cause = format!("{cause}. Nobody has disabled it, but its status on {leader} is {STOPPED_ENABLED}.");
            return Stall {
                problem: "is enabled, but the leader does not run it".to_owned(),
                since,
                severity,
                cause,
                remedy: run_all,
                evidence,
                incident: None,
            };
        }
        if let Some(status) = &self.transition {
            let cause = format!("{cause}. It is in status {status}, which usually lasts for seconds.");
            return Stall {
                problem: format!("is stuck in status {status}"),
                since,
                severity,
                cause,
                remedy: resign,
                evidence,
                incident: None,
            };
        }
        let state = self.describe(round).map(|state| format!(" {state}")).unwrap_or_default();
        let cause = format!("{cause}, although there are more events.{state}");
        Stall {
            problem: "has stopped making progress".to_owned(),
            since,
            severity,
            cause,
            remedy: restart,
            evidence,
            incident: None,
        }
    }

    /// Returns a sentence on how far the projection is.
    fn describe(&self, round: &ProjectionRound) -> Option<String> {
        if let Some(backlog) = round.current.backlog().filter(|backlog| *backlog > 0.0) {
            return Some(format!("Events that wait to be processed or written: {}.", number(backlog)));
        }
        match round.current.progress() {
            Some(share) if share < 1.0 => Some(format!("It has read {} of the log.", distinct_percent(share, &[1.0]))),
            _ => self
                .hung_at
                .map(|_| "It reports 100 %, but its position has not followed the writes of clients.".to_owned()),
        }
    }
}

fn has_moved(round: &ProjectionRound) -> bool {
    // The queues of a new leader are empty too.
    let has_drained = !round.has_restarted() && round.change(|it| it.pending_writes) < 0.0;
    has_drained
        || round.has_risen(|it| it.processed)
        || round.has_risen(|it| it.position)
        || round.has_risen(|it| it.reported_progress)
}

/// Returns whether there was a backlog, and this round has no statistics to show what became of it.
fn lacks_statistics(round: &ProjectionRound) -> bool {
    round.current.backlog().is_none() && round.known.backlog() > Some(0.0)
}

fn is_idle(round: &ProjectionRound) -> bool {
    let current = &round.current;
    let has_backlog = current.backlog() > Some(0.0) || lacks_statistics(round);
    !has_backlog
        && (current.progress() >= Some(1.0) || (current.never_reports_progress() && current.backlog().is_some()))
}

pub(super) fn restart(target: &Target<'_>) -> String {
    let disable = target.post("/projection/{projection}/command/disable");
    let enable = target.post("/projection/{projection}/command/enable");
    format!("Look for errors of the projection in the leader's log, then restart it: `{disable} && {enable}`")
}

fn resign(target: &Target<'_>) -> String {
    Form::numbered()
        .action("Look for errors of the projection in the leader's log.")
        .action(target.check_reload("A new leader or a restart"))
        .line("If there are other nodes, one of them can start the projection:")
        .action(target.resign())
        .line("If there is only one node:")
        .action("Only if no messages are at risk, restart that node. Writes stop during the restart.")
        .finish()
}

fn run_all(target: &Target<'_>) -> String {
    format!(
        "Set RunProjections to All on the leader, {}. {}. {}",
        target.node(),
        target.check_restart(),
        target.restart()
    )
}
