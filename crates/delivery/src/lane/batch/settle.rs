//! Applies the result of a call to the events of a batch lane.

use chrono::{DateTime, Utc};
use tidegate_sink::{BulkNote, Outcome, Reason, SinkError};
use tidegate_store::Position;

use super::growth::errors_as_untouched;
use super::queue::Queue;
use super::run::{Origin, Run};
use super::{BatchLane, Unsaved};
use crate::lane::gate::Payload;
use crate::lane::outcomes::Outcomes;
use crate::lane::{DeadLetter, Gate, Ticket, later};

impl BatchLane {
    /// Records the result of a delivery.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) {
        let cursor = self.cursor();
        let Some(mut batch) = self.tickets.remove(&ticket) else { return };
        if let Some(note) =
            BulkNote::of(result.as_ref().err().and_then(SinkError::receipt)).filter(|_| self.profile.forwards())
        {
            gate.ended();
            gate.answered();
            return self.settle_unsaved(&batch, &note, cursor, now);
        }
        let result = self.adjust_size(&mut batch, result, now);
        let is_rejection_final = self.profile.has_exact_rejections();
        let outcomes = Outcomes::new(result, batch.len(), Payload::Bulk, is_rejection_final, gate, now);
        self.count_discarded(&outcomes.all);
        let rejection = batch.front().map(|run| self.search.first_rejection(run.first()));
        let mut last_accepted = None;
        let mut rejected = Vec::new();
        // Events that fail together are retried together.
        let mut together = None;
        let mut failed = Vec::new();
        for (mut run, outcome) in split_by_outcome(batch, &outcomes.all) {
            let at = match outcome {
                Outcome::Accepted(_) => {
                    last_accepted = Some(run.last());
                    self.finish(&run, None, now);
                    continue;
                }
                Outcome::Rejected(reason) if is_rejection_final => {
                    self.finish(&run, Some(reason), now);
                    continue;
                }
                Outcome::Rejected(reason) => {
                    run.state.rejection = run.state.rejection.or(rejection);
                    rejected.push((run.detached(), reason));
                    continue;
                }
                Outcome::Failed(error) => {
                    run.state.maybe_applied |= error.kind().may_have_applied();
                    run.state.failures = run.state.failures.saturating_add(u32::from(error.kind().backs_off()));
                    // For wrong credentials, only the gate waits.
                    if error.kind().backs_off() {
                        let retry_at = || later(now, gate.event_wait(run.state.failures, error, Payload::Bulk, now));
                        *together.get_or_insert_with(retry_at)
                    } else {
                        now
                    }
                }
                // If the sink accepted a part of the batch, the rest follows at once. Otherwise it has to wait, or the
                // sink would be called without end.
                Outcome::Untouched => {
                    if outcomes.is_answered {
                        now
                    } else {
                        *together.get_or_insert_with(|| later(now, gate.wait(1)))
                    }
                }
            };
            run.state.retry_at = Some(at);
            failed.push(run.detached());
        }
        if let Some(last) = last_accepted {
            self.note_accepted(last, now);
        }
        // With a strict order, only the failed streams have to wait.
        let is_of_item = |outcome: &Outcome| matches!(outcome, Outcome::Failed(error) if error.is_of_item());
        if !(outcomes.is_answered || (self.profile.has_strict_order() && outcomes.all.iter().any(is_of_item))) {
            self.held_until = self.held_until.max(together);
        }
        if self.profile.has_strict_order() {
            self.held_streams.hold(failed, &mut self.queue, now);
        } else {
            self.queue.put_back(failed);
        }
        let again = self.judge(rejected, gate, now);
        self.queue.put_back(again);
        if self.cursor() != cursor {
            self.passed = 0;
        }
    }

    /// Records that the central agent has only passed a batch to its detectors. `cursor`: the one before that.
    fn settle_unsaved(&mut self, batch: &Queue, note: &BulkNote, cursor: Position, now: DateTime<Utc>) {
        self.bytes -= batch.bytes();
        if self.unsaved.is_none() || *note == BulkNote::Ready {
            self.losses.forget_memory();
        }
        let oldest = batch.front().and_then(|run| Some(run.events().iter().next()?.at()));
        self.unsaved.get_or_insert(Unsaved { from: cursor, events: 0, since: now, oldest }).events += batch.len();
        if *note == BulkNote::Ready {
            self.read_again(cursor, self.position.max(self.attempted_to));
        }
    }

    /// Lets the next batches grow or shrink. Returns the result that counts for this one.
    fn adjust_size(
        &mut self,
        batch: &mut Queue,
        result: Result<Vec<Outcome>, SinkError>,
        now: DateTime<Utc>,
    ) -> Result<Vec<Outcome>, SinkError> {
        if result.as_ref().is_ok_and(|all| all.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_)))) {
            self.growth.record_success(&self.profile, now);
            return result;
        }
        let doublings = self.growth.of_batch(batch, &self.profile);
        self.growth.record_failure(doublings, now);
        if doublings == 0 {
            return result;
        }
        batch.states_mut().for_each(|state| state.maybe_applied = true);
        Ok(errors_as_untouched(result, batch.len()))
    }

    fn count_discarded(&mut self, outcomes: &[Outcome]) {
        for outcome in outcomes {
            if let Outcome::Accepted(receipt @ Some(_)) = outcome
                && let Some(BulkNote::Discarded { count, why }) = BulkNote::of(receipt.as_ref())
            {
                self.discarded = (self.discarded.0.saturating_add(count), why);
            }
        }
    }

    pub(super) fn finish(&mut self, run: &Run, rejected: Option<&Reason>, now: DateTime<Utc>) {
        self.bytes -= run.bytes();
        self.passed += run.len();
        let letter = if let Origin::DeadLetter(id) = run.state.origin { self.again.settled(id) } else { None };
        if let Some(reason) = rejected {
            for delivery in run.deliveries(self.ids) {
                self.rejected += 1;
                let letter = DeadLetter::new(&delivery, letter, self.profile.destination(), reason.clone(), now);
                self.letters.push(letter.change(&self.integration));
            }
        } else if let Some(letter) = letter {
            self.letters.push(DeadLetter::deletion(&self.integration, letter));
        }
    }
}

/// Splits the runs of a batch where their outcomes differ. Each rejected event becomes a run of its own.
fn split_by_outcome(mut batch: Queue, outcomes: &[Outcome]) -> Vec<(Run, &Outcome)> {
    let has_same_effect = |one: &Outcome, next: &Outcome| match (one, next) {
        (Outcome::Accepted(_), Outcome::Accepted(_)) | (Outcome::Untouched, Outcome::Untouched) => true,
        (Outcome::Failed(one), Outcome::Failed(next)) => one.kind() == next.kind(),
        _ => false,
    };
    let mut runs = Vec::new();
    for mut alike in outcomes.chunk_by(has_same_effect) {
        while let Some(outcome) = alike.first()
            && let Some(run) = batch.take_front(alike.len())
        {
            alike = &alike[run.len()..];
            runs.push((run, outcome));
        }
    }
    runs
}
