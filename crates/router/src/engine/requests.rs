//! The requests of the handle.

use std::collections::BTreeMap;

use tidegate_delivery::OpenDeliveries;
use tidegate_detect::Ledger;
use tidegate_event::{IssueEvent, Name};
use tokio::sync::mpsc;

use super::Engine;
use super::integrations::{FormerAlerts, NextSave, not_found};
use super::issues::Episodes;
use super::storage::{ISSUES_STAY, Reply, Requested};
use crate::handle::{Command, Request};
use crate::intake_queue::Input;
use crate::{RouterError, RouterErrorKind, Snapshot};

const NOT_STALE: &str =
    "the issue is not stale, and closes when its problem ends; to stop its alerts until then, mute it";

impl Engine {
    /// Answers a request. The caller may not wait for the answer any more.
    pub(super) async fn answer(&mut self, request: Request, inbox: &mut mpsc::Receiver<Input>) {
        match request {
            Request::Change(command, reply) => {
                let result = self.execute(command, inbox).await;
                self.follow_changes();
                drop(reply.send(result));
            }
            Request::Configure(integrations, reply) => {
                let result = Box::pin(self.configure(integrations)).await;
                self.follow_changes();
                drop(reply.send(result));
            }
            Request::Mute(change, reply) => self.request(reply, |engine| engine.change_mute(change)),
            Request::MuteEpisode(mute, reply) => self.request(reply, |engine| engine.mute_episode(&mute)),
            Request::Acknowledgement(episodes, change, tenant, reply) => {
                self.request(reply, |engine| engine.acknowledge(&episodes, &change, tenant.as_deref()));
            }
            Request::CloseStale(episodes, author, reply) => {
                self.request(reply, |engine| engine.close_stale(&episodes, &author));
            }
            Request::Targets { connection, episode, reply } => {
                drop(reply.send(self.listeners.targets(
                    &connection,
                    episode,
                    &self.integrations,
                    self.issues.ledger(),
                )));
            }
            Request::Members(group, reply) => {
                drop(reply.send(self.integrations.firing_members(group, self.issues.ledger()).cloned().collect()));
            }
            Request::Deliveries(reply) => drop(reply.send(self.deliveries(None))),
            Request::DeliveriesOf(key, reply) => {
                let issue = self.issues.ledger().find(&key);
                drop(reply.send(issue.map(|issue| self.deliveries(Some(issue)))));
            }
            Request::StoreFailing(reply) => drop(reply.send(self.store_failing())),
            Request::Closed(reply) => drop(reply.send(self.history.closed())),
            Request::Snapshot(reply) => drop(reply.send(self.snapshot())),
            Request::IntegrationStatus(name, reply) => {
                drop(reply.send(self.integrations.status_of(&name).ok_or_else(|| not_found(&name))));
            }
            Request::Alerts(reply) => drop(reply.send(self.issues.alerts())),
            Request::Pending(cluster, reply) => {
                drop(reply.send(self.issues.pending(&cluster)));
                self.step(|engine| engine.issues.take_findings());
            }
            Request::Cursors(reply) => drop(reply.send(self.sources.cursors())),
            Request::Cursor(source, reply) => drop(reply.send(self.sources.cursor_by_name(&source))),
            Request::Rules(reply) => {
                drop(reply.send(self.issues.rules()));
                self.step(|engine| engine.issues.take_findings());
            }
            Request::Pause(reply) => _ = reply.send(self.integrations.pause()),
            Request::CloseAndRemove(name, reply) => Box::pin(self.close_and_remove(&name, reply, inbox)).await,
            Request::CloseAndReplace(integration, reply) => Box::pin(self.close_and_replace(*integration, reply)).await,
            Request::RetryDeadLetters(name, reply) => drop(reply.send(Box::pin(self.retry_dead_letters(&name)).await)),
            Request::DeleteCluster(name, reply) => {
                let deleted = self.delete_cluster(&name, inbox).await;
                self.request(reply, |_| deleted.map(|()| Requested::Close));
            }
            Request::MissingRecipient(notification, reply) => drop(reply.send(self.missing_recipient(notification))),
            Request::PagerAlerts(pagers, reply) => {
                drop(reply.send(self.integrations.pager_alerts(&pagers, self.issues.ledger())));
            }
            Request::ReleaseFormerAlert(alerts, reply) => {
                let (released, deletion) = self.integrations.release_former(&alerts, self.issues.ledger());
                self.storage.add(deletion);
                _ = reply.send(released);
            }
            Request::Integrations(reply) => drop(reply.send(self.integrations.all().cloned().collect())),
        }
    }

    /// Returns the delivery states of all open issues, or `only` of one.
    fn deliveries(&self, only: Option<&IssueEvent>) -> BTreeMap<Name, OpenDeliveries> {
        let current = self.integrations.deliveries(only);
        self.history.with_earlier_deliveries(current, only.map(|issue| issue.episode))
    }

    async fn execute(&mut self, command: Command, inbox: &mut mpsc::Receiver<Input>) -> Result<(), RouterError> {
        let effects = match command {
            Command::Add(integration) => return self.add_integration(*integration).await,
            Command::Replace(integration) => {
                return self.replace_integration(*integration, &mut FormerAlerts::Keep).await;
            }
            Command::Remove(name) => return self.remove_integration(&name).await,
            Command::AddSource(source) => return self.add_source(*source),
            Command::ReplaceSource(mut source) => {
                self.sources.name_successor(&mut source);
                return self.end_source(&source.name.clone(), Some(*source), inbox).await;
            }
            Command::RemoveSource(name) => return self.end_source(&name, None, inbox).await,
            Command::SetLabels(resource, labels) => self.issues.set_labels(&resource, labels),
            Command::Retell(name) => self.integrations.retell(&name, self.issues.ledger())?,
            Command::Redeliver(name) => self.integrations.redeliver(&name, self.issues.latest()).await?,
            Command::Replay(name) => return self.integrations.start_replay(&name).await,
            Command::EndTakeover => {
                self.finish_restore();
                return Ok(());
            }
            Command::SetMuteWindows(windows) => {
                self.mutes.set_windows(windows);
                self.check_mutes();
                return Ok(());
            }
        };
        self.apply(effects);
        Ok(())
    }

    async fn retry_dead_letters(&mut self, name: &Name) -> Result<usize, RouterError> {
        let (effects, count) =
            self.integrations.retry_letters(name, self.next_save(name), self.issues.latest()).await?;
        self.apply(effects);
        Ok(count)
    }

    pub(super) fn next_save(&self, integration: &Name) -> NextSave {
        NextSave { number: self.storage.saves().next, unsaved: self.storage.unsaved_changes(integration) }
    }

    /// Makes a change, and replies once it is saved. A repeated request waits too, because the first one may not be saved yet.
    fn request(&mut self, reply: Reply, change: impl FnOnce(&mut Self) -> Result<Requested, RouterError>) {
        // The caller has stopped waiting, and may have reported an error.
        if reply.is_closed() {
            return;
        }
        match change(self) {
            Ok(requested) => self.storage.await_save(requested, reply),
            Err(error) => drop(reply.send(Err(error))),
        }
    }

    fn close_stale(&mut self, episodes: &Episodes, author: &str) -> Result<Requested, RouterError> {
        let mut issues = self.integrations.select(episodes, None, self.issues.ledger())?;
        issues.retain(Ledger::can_close);
        if issues.is_empty() && matches!(episodes, Episodes::One(..)) {
            return Err(RouterError::new(RouterErrorKind::NotStale, NOT_STALE));
        }
        self.storage.check_state(ISSUES_STAY)?;
        self.step(|engine| engine.issues.close_stale(&issues, author));
        Ok(Requested::Close)
    }

    /// Applies and confirms the requests that are durable.
    pub(super) fn confirm_saved_requests(&mut self) {
        let (mut mutes, mut replies) = (Vec::new(), Vec::new());
        while let Some((requested, reply)) = self.storage.pop_saved_request() {
            match requested {
                Requested::Mute(change) => mutes.push(change),
                Requested::Acknowledgement(_) | Requested::Close => {}
            }
            replies.push(reply);
        }
        self.apply_saved_mutes(mutes);
        for reply in replies {
            drop(reply.send(Ok(())));
        }
    }

    /// Undoes the requests that the storage refuses. Their save is repeated or may still succeed, so that needs a later change.
    pub(super) fn refuse_unsaved_requests(&mut self) {
        for requested in self.storage.refuse_requests() {
            match requested {
                Requested::Mute(change) => self.undo_mute(&change),
                Requested::Acknowledgement(targets) => {
                    self.restore_acknowledgements(&targets, self.clocks.machine.now());
                }
                Requested::Close => {}
            }
        }
    }

    fn store_failing(&self) -> Option<String> {
        self.storage.failure(self.integrations.read_faults()).map(|fault| fault.why)
    }

    fn snapshot(&self) -> Snapshot {
        let mut issues: Vec<IssueEvent> = self.issues.ledger().current().chain(self.integrations.groups()).collect();
        issues.sort_by(|a, b| a.key.cmp(&b.key));
        let missing_data = self.issues.missing_data();
        Snapshot {
            tracks_coverage: self.issues.tracks_coverage(),
            issues,
            continued: self.integrations.continued_alerts(self.issues.ledger()),
            retired: self.issues.retired(),
            coverage: self.issues.coverage(),
            sources: self.sources.status(&missing_data),
            missing_data,
            integrations: self.integrations.status(),
            mutes: self.mutes.list(self.clocks.machine.now()),
            windows: self.mutes.windows().to_vec(),
            expired_silences: self.mutes.expired(),
            inhibitions: self.integrations.inhibitions().clone(),
            store_failing: self.store_failing(),
            bulk_bytes: self.storage.bulk_bytes(),
            refused: self.issues.refused(),
            times_to_acknowledge: self.history.times_to_acknowledge().clone(),
            times_to_resolve: self.history.times_to_resolve().clone(),
        }
    }
}
