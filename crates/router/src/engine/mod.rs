//! The engine: one task that turns signals into issues, and delivers issues and notifications.
//!
//! Everything that an intake changes is saved in one transaction: the issues, the deliveries of every integration and the
//! position of the source. Only then does the source get its confirmation, and the integrations their events. So a crash never
//! separates what belongs together.
//!
//! Each component owns its state, and returns [`Effects`]: events, changes to save, and reports about the router itself. Only
//! the engine passes them on. The components own the following:
//!
//! - `Sources`: the tasks and positions of the sources.
//! - `Issues`: the detectors, the coverage, the ledger with the acknowledgements, the alerts from other programs, and the known notifications.
//! - `History`: the closed episodes with their worst states and stories, the daily figures, and the evidence.
//! - `Mutes`: the mutes, maintenance windows and expired silences.
//! - `Integrations`: the pipeline, the lanes and the sink calls, for the operator and for each isolated tenant.
//! - `Additions`: the names of the sources and integrations that the handle has added. After a restart, the engine keeps their
//!   state, as in a takeover, until they are added again.
//! - `Listeners`: the connections on which people respond to alerts.
//! - `LogLosses`: the reports about log lines that node agents have dropped, and about unread log files.
//! - `Storage`: the writes to both stores, and the confirmations and requests that wait for them.

mod additions;
mod clocks;
mod clusters;
mod effects;
mod error_text;
mod freezes;
mod history;
mod inputs;
mod integrations;
mod issue_counts;
mod issues;
mod listeners;
mod log_losses;
mod mute_requests;
mod mutes;
mod notifications;
mod orphans;
mod reconfigure;
mod requests;
mod responses;
mod services;
mod sources;
mod start;
mod stop;
mod storage;
mod tick;
mod timers;

use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::FutureExt as _;
use tidegate_delivery::sooner;
use tidegate_detect::ClusterRounds;
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use self::additions::Additions;
use self::clocks::Clocks;
use self::freezes::Freezes;
use self::history::History;
use self::integrations::{Finished, Integrations, SavedDrops, Surroundings};
use self::issue_counts::IssueCounts;
use self::issues::Issues;
pub(crate) use self::issues::{AcknowledgementChange, Episodes, Refusal, alert_size};
use self::listeners::Listeners;
use self::log_losses::LogLosses;
use self::mutes::Mutes;
pub(crate) use self::sources::SourceState;
use self::sources::Sources;
#[cfg(feature = "disk")]
pub(crate) use self::sources::saved_cursors;
pub(crate) use self::storage::StoreLocation;
use self::storage::{Ended, Settled, Storage};
use self::timers::NamedTimers;
pub(crate) use self::timers::TimerSlot;
use crate::handle::Request;
use crate::intake_queue::{INPUTS, Input};
use crate::lease::{LeaseWatch, STOPPED};
use crate::{Leftover, RouterError, RouterErrorKind};

pub(crate) struct Engine {
    sources: Sources,
    issues: Issues,
    history: History,
    rounds: ClusterRounds,
    issue_counts: IssueCounts,
    mutes: Mutes,
    integrations: Integrations,
    listeners: Listeners,
    log_losses: LogLosses,
    saved_drops: SavedDrops,
    additions: Additions,
    storage: Storage,
    clocks: Clocks,
    lease: LeaseWatch,
    freezes: Freezes,
    /// The timers from before a reload that no source or integration has claimed yet.
    inherited: NamedTimers,
    timer_slot: TimerSlot,
    /// Whether it keeps the issues that its configuration does not cover.
    is_takeover: bool,
    /// Whether the state ends with the process.
    is_volatile: bool,
    /// Whether a stopped service or a mute has changed since the last run of the pipeline.
    has_service_change: bool,
}

/// The receiving ends of the handle.
#[derive(Debug)]
pub(crate) struct Channels {
    pub(crate) inbox: mpsc::Receiver<Input>,
    pub(crate) requests: mpsc::UnboundedReceiver<(Request, Option<OwnedSemaphorePermit>)>,
    pub(crate) stopping: watch::Receiver<bool>,
}

/// The main loop.
impl Engine {
    /// Runs until the router is stopped or its lease is lost.
    pub(crate) async fn run(mut self, channels: Channels, grace: Duration) -> Result<Leftover, RouterError> {
        let ended = tokio::select! {
            biased;
            () = self.lease.clone().lost() => None,
            result = self.serve(channels, grace) => Some(result),
        };
        if matches!(ended, Some(Ok(_))) {
            self.leave_timers();
        }
        // The stores can be opened again once nobody uses them.
        self.integrations.shut_down().await;
        self.listeners.shut_down().await;
        self.storage.shut_down().await;
        self.sources.shut_down().await;
        tracing::debug!("the router has stopped");
        match ended {
            Some(Ok(leftover)) => Ok(leftover),
            Some(Err(error)) if !self.lease.is_lost() => Err(error),
            _ => Err(self.stop_error(RouterErrorKind::Fenced, STOPPED)),
        }
    }

    /// Runs until the router is stopped. Then the sources end, and the integrations deliver for the grace period.
    async fn serve(&mut self, mut channels: Channels, grace: Duration) -> Result<Leftover, RouterError> {
        self.follow_changes();
        self.close_issues_of_former_listeners();
        self.sources.start(self.issues.demand());
        let mut inputs = Vec::new();
        let mut has_answered = false;
        let mut seconds = tokio::time::interval(Duration::from_secs(1));
        seconds.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            let wake = self.act_and_remove().await;
            let has_room = self.storage.has_room();
            let follows_request = std::mem::take(&mut has_answered);
            tokio::select! {
                biased;
                // The router keeps a handle, so this is no error.
                _ = async { channels.stopping.wait_for(|is_stopping| *is_stopping).await.is_ok() } => break,
                _ = seconds.tick() => {
                    self.tick();
                    // Each of a series of slow requests is followed by a tick, which serves no events.
                    has_answered = follows_request;
                }
                () = self.lease.changed() => {}
                Some((request, _room)) = channels.requests.recv() => {
                    if follows_request {
                        self.catch_up(&mut channels.inbox).await;
                    }
                    self.answer(request, &mut channels.inbox).await;
                    has_answered = true;
                }
                ended = self.storage.ended() => self.finish_write(ended),
                _ = channels.inbox.recv_many(&mut inputs, INPUTS), if has_room => {
                    inputs.drain(..).for_each(|input| self.accept_input(input));
                }
                Some(finished) = self.integrations.finished() => self.finish_task(finished),
                () = tokio::time::sleep_until(wake) => {}
            }
            // Inputs must not delay the tasks that have ended meanwhile.
            while let Some(finished) = self.integrations.try_finished() {
                self.finish_task(finished);
            }
        }
        self.end_inputs(&mut channels).await;
        self.stop(grace).await
    }

    /// Stops the listeners and the sources, and processes the inputs that they have queued.
    async fn end_inputs(&mut self, channels: &mut Channels) {
        tracing::debug!("the router is stopping");
        self.listeners.abort();
        self.sources.shut_down().await;
        channels.inbox.close();
        channels.requests.close();
        let mut inputs = Vec::new();
        while channels.inbox.recv_many(&mut inputs, INPUTS).await > 0 {
            inputs.drain(..).for_each(|input| self.accept_input(input));
        }
    }

    /// Serves the sinks, the stores and the inbox between two requests. Otherwise a stream of requests would hold all alerts.
    async fn catch_up(&mut self, inbox: &mut mpsc::Receiver<Input>) {
        // The calls of the sinks may wait for this thread.
        tokio::task::yield_now().await;
        while let Some(ended) = self.storage.ended().now_or_never() {
            self.finish_write(ended);
        }
        for _ in 0..inbox.len().min(INPUTS) {
            if self.storage.has_room()
                && let Ok(input) = inbox.try_recv()
            {
                self.accept_input(input);
            }
        }
        self.act_and_remove().await;
    }

    fn stop_error(&self, kind: RouterErrorKind, context: &str) -> RouterError {
        RouterError::new(kind, format!("{context}{}", self.integrations.report_unsaved()))
    }

    /// Like [`act`](Self::act), and removes the integrations whose alerts are closed.
    async fn act_and_remove(&mut self) -> Instant {
        loop {
            let wake = self.act();
            let Some(name) = self.integrations.removable() else { return wake };
            Box::pin(self.finish_removal(&name)).await;
        }
    }

    /// Starts all writes and deliveries that are possible now. Returns when something else is due.
    fn act(&mut self) -> Instant {
        self.cover_listed_streams();
        // Before the write, so that its results are saved with the issues that have caused them.
        let next_run = sooner(self.advance_closings(), self.decide());
        self.start_writes();
        let now = self.clocks.steady.now();
        self.storage.complete_paced(now, |name| self.integrations.read_to(name, now));
        let next_call = self.send(now);
        let next_tenant = self.integrations.rest(self.storage.saves().durable);
        let wake = sooner(next_run, sooner(next_call, next_tenant))
            .map(|at| Instant::now() + (at - now).to_std().unwrap_or_default());
        let hour = Instant::now() + Duration::from_hours(1);
        [wake, self.storage.ready_at()].into_iter().flatten().fold(hour, Instant::min)
    }

    /// Starts the next save, and the next write to the bulk log.
    fn start_writes(&mut self) {
        self.storage.write_state(|number, changes| {
            self.integrations.take_changes(number, changes);
            // The positions are last: a store that applies changes one by one then repeats events instead of losing them.
            changes.extend(self.sources.take_positions());
        });
        let readers = || self.integrations.log_readers().chain(self.additions.awaited_readers()).collect();
        self.storage.write_lines(self.integrations.version(), readers);
    }

    /// Runs the pipeline. Returns when to do so again.
    fn decide(&mut self) -> Option<DateTime<Utc>> {
        let (effects, next_run) =
            self.integrations.decide(self.issues.ledger(), self.storage.saves().durable, self.clocks.steady.now());
        self.apply(effects);
        next_run
    }

    /// Continues the removals that close alerts first. Returns when to do so again.
    fn advance_closings(&mut self) -> Option<DateTime<Utc>> {
        let (ledger, saves, lines) = (self.issues.ledger(), self.storage.saves(), self.storage.line_counts());
        let (effects, wake) =
            self.integrations.advance_closings(Surroundings { ledger, saves, lines, now: self.clocks.steady.now() });
        self.apply(effects);
        wake
    }

    /// Starts the calls of the sinks. Returns when more is due.
    fn send(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let (effects, wake) = self.integrations.send(self.storage.saves(), now);
        self.apply(effects);
        wake
    }

    /// Records the end of a call of a sink, or of a read.
    fn finish_task(&mut self, finished: Finished) {
        self.step(|engine| engine.integrations.finish(finished, engine.issues.latest()));
    }

    /// Records the end of a save, or of a write to the bulk log.
    fn finish_write(&mut self, ended: Ended) {
        match self.storage.settle(ended) {
            Settled::Saved => {
                self.confirm_saved_requests();
                // The saved events go out before the pipeline replaces them by later ones.
                self.send(self.clocks.steady.now());
            }
            Settled::NotSaved => self.refuse_unsaved_requests(),
            Settled::Appended(marks, batches) => {
                self.integrations.announce_lines(&batches, self.storage.written_to());
                self.step(|engine| engine.sources.share_positions(marks));
            }
        }
    }
}
