//! Starts the calls of sinks and the reads of the bulk log, and records their ends.

use chrono::{DateTime, Utc};
use tidegate_delivery::{Integration, StepTime, is_group, sooner};
use tidegate_event::{IssueEvent, Name};
use tokio::runtime;

use super::closing::Sending;
use super::parties::Parties;
use super::state::{Done, IntegrationState, TaskResult, Wake};
use super::{Finished, Integrations};
use crate::engine::effects::Effects;
use crate::engine::issues::Latest;
use crate::engine::storage::Saves;

impl Integrations {
    /// Starts all calls and reads that are possible now. Also returns when something else is due.
    pub(in crate::engine) fn send(&mut self, saves: Saves, now: DateTime<Utc>) -> (Effects, Wake) {
        let mut effects = Effects::default();
        if !self.lease.is_valid() {
            return (effects, None);
        }
        // New tasks start in the entered runtime.
        let sink_runtime = self.sink_runtime.clone();
        let _entered = sink_runtime.as_ref().map(runtime::Handle::enter);
        let mut wake = self.send_alerts(saves, now);
        let tasks = &mut self.tasks;
        let sends_lines =
            |state: &&mut IntegrationState| matches!(state.sending(saves), Sending::Everything | Sending::Drain);
        for state in callable(&mut self.all, &self.former).filter(sends_lines) {
            let is_ending = self.is_stopping || state.closing.is_some();
            if is_ending {
                state.skip_to(self.written_to);
            }
            state.wake = sooner(state.wake, state.send_lines(tasks, saves, now, &mut effects));
            state.read_lines(tasks, &self.stores.bulk);
            if !is_ending {
                state.wake = sooner(state.wake, state.probe(tasks, now));
            }
            wake = sooner(wake, state.wake);
            state.log_health();
        }
        self.all.awake_states().for_each(|state| state.sent_batches.clear());
        (effects, wake)
    }

    /// Starts the calls with issues and notifications. Returns when more is due.
    fn send_alerts(&mut self, saves: Saves, now: DateTime<Utc>) -> Wake {
        let mut calls = Vec::new();
        let mut wake = None;
        for state in callable(&mut self.all, &self.former) {
            state.wake = match state.sending(saves) {
                Sending::Everything | Sending::Drain => {
                    state.take_alerts(saves, now, |name, ticket, batch| calls.push((name.clone(), ticket, batch)))
                }
                Sending::Closes => state.send_closes(&mut self.tasks, &self.links, now),
                Sending::Nothing => None,
            };
            wake = sooner(wake, state.wake);
        }
        for former in self.former.iter_mut().filter(|former| former.sending(saves) == Sending::Closes) {
            wake = sooner(wake, former.send_closes(&mut self.tasks, &self.links, now));
        }
        for (name, ticket, batch) in calls {
            let Some(state) = self.all.get(&name) else { continue };
            let batch = self.links.add_to(batch, &state.integration, |issue| {
                if is_group(&issue.key) {
                    self.next_steps(|| state.pipeline.members(issue.episode), &state.integration, now)
                } else {
                    self.next_steps(|| std::iter::once(issue), &state.integration, now)
                }
            });
            state.deliver_alerts(&mut self.tasks, TaskResult::Alerts, ticket, batch);
        }
        wake
    }

    /// Returns when the first of some issues escalates to each integration, without those that hold them. Returns `None` if no
    /// step remains. The `reader` learns only of the steps of its party, and with a tenant only of that tenant's.
    fn next_steps<'a, I: Iterator<Item = &'a IssueEvent>>(
        &self,
        issues: impl Fn() -> I,
        reader: &Integration,
        now: DateTime<Utc>,
    ) -> Option<Vec<(DateTime<Utc>, Name)>> {
        let tenant = reader.subscription().tenant();
        let visible = self
            .all
            .party_of(reader.name())?
            .integrations
            .iter()
            .filter(|(_, step)| tenant.is_none() || step.integration.subscription().tenant() == tenant);
        let (mut steps, mut has_held_step) = (Vec::new(), false);
        for (name, step) in visible {
            match issues().filter_map(|issue| step.pipeline.step_time(issue, now)).min() {
                Some(StepTime::At(at)) => steps.push((at + self.clock_offset, name.clone())),
                Some(StepTime::Held) => has_held_step = true,
                None => {}
            }
        }
        steps.sort_by(Ord::cmp);
        (has_held_step || !steps.is_empty()).then_some(steps)
    }

    /// Waits for the end of a task; `None` if there is none. Cancel-safe.
    pub(in crate::engine) async fn finished(&mut self) -> Option<Finished> {
        self.tasks.join_next().await
    }

    pub(in crate::engine) fn try_finished(&mut self) -> Option<Finished> {
        self.tasks.try_join_next()
    }

    /// Records the end of a task.
    pub(in crate::engine) fn finish(&mut self, finished: Finished, latest: Latest<'_>) -> Effects {
        let mut effects = Effects::default();
        let Done { integration: name, settings, output } = match finished {
            Ok(done) => done,
            // The read of an integration that was removed.
            Err(error) if error.is_cancelled() => return effects,
            Err(error) => {
                tracing::error!(error = &error as &dyn std::error::Error, "a task of the router failed");
                return effects;
            }
        };
        let known = self.all.get_mut(&name).filter(|state| state.has_started(&name, settings));
        match (known, output) {
            (None, output) if output.is_delivery() => {
                if let Some(former) = self.former.iter_mut().find(|former| former.has_started(&name, settings)) {
                    // Its records are deleted.
                    drop(former.finish(output, settings, self.stores.clock.now()));
                }
                self.former.retain(IntegrationState::is_busy);
            }
            (None, _) => {}
            (Some(_), TaskResult::Replay(Ok(replayed))) => self.replay(&name, replayed, latest, &mut effects),
            (Some(_), TaskResult::Replay(Err(error))) => {
                tracing::error!(integration = %name, error = &error as &dyn std::error::Error,
                    "cannot read the events to send again; trying again at the next start");
            }
            (Some(state), output) => {
                let now = self.stores.clock.now();
                if let TaskResult::Read(..) = output {
                    state.count_losses(&*self.stores.bulk, now);
                }
                effects.later_changes = state.finish(output, settings, now);
            }
        }
        effects
    }
}

/// Returns the integrations that may start calls. Those of a former lane with the same destination must end first.
fn callable<'a>(all: &'a mut Parties, former: &[IntegrationState]) -> impl Iterator<Item = &'a mut IntegrationState> {
    all.awake_states().filter(|state| !former.iter().any(|former| state.must_follow(former)))
}
