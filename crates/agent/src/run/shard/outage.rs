//! The issue `monitoring-down`, which an agent sends from a router with a local state.

use std::future::pending;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tidegate::config::Plan;
use tidegate::detect::IssueDetails;
use tidegate::event::{Guide, IssueKey, Resource, Severity};
use tidegate::router::{
    Handle, Integration, MONITORING_DOWN, MuteWindow, Router, RouterBuilder, RouterError, Snapshot,
};
use tidegate::sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError};
use tidegate::sinks::console::escape;
use tidegate::store::disk::Directory;
use tidegate::store::{Change, MemoryLog, MemoryState, Space, StateStore, StoreError};
use tokio::time::sleep;

use super::Member;
use super::machine::DOWN_LEASES;
use crate::failure::chain;
use crate::program::command;
use crate::run::state::{self, Opened};

/// The router's folder in the state folder. It exists until the end of the issue is delivered.
const FOLDER: &str = "outage";
/// The router receives no logs or metrics.
const BULK_BYTES: u64 = 1 << 20;
/// How long a reload waits for running deliveries.
const HANDOVER: Duration = Duration::from_secs(5);

/// The parts of the configuration that the router needs.
#[derive(Clone, Default)]
pub(crate) struct Recipients {
    integrations: Vec<Integration>,
    windows: Vec<MuteWindow>,
    guide: Option<Guide>,
}

impl Recipients {
    pub(crate) fn new(plan: &Plan) -> Self {
        let integrations = plan.integrations().iter().map(|planned| without_listener(planned.integration())).collect();
        Self { integrations, windows: plan.mutes().to_vec(), guide: plan.guide().cloned() }
    }

    fn into_router(self) -> RouterBuilder {
        let router = Router::builder().with_mute_windows(self.windows).with_steady_issues(false).with_agent_commands();
        let router = router.with_invocation(crate::program::invocation());
        let router = crate::run::threads::for_sinks().into_iter().fold(router, RouterBuilder::with_sink_runtime);
        let router = self.guide.into_iter().fold(router, RouterBuilder::with_guide);
        self.integrations.into_iter().fold(router, RouterBuilder::with_integration)
    }
}

/// Opens and closes the issue, also one from before the start. It does not return.
pub(super) async fn report(member: Arc<Member>) {
    let folder = member.dir.join(FOLDER);
    let remove = || std::fs::remove_dir_all(Directory::new(&member.dir).enter()?.path().join(FOLDER));
    let mut is_down = member.is_down.subscribe();
    let mut memory = None;
    loop {
        if memory.is_none() && !folder.exists() {
            // The sender lives as long as `member`.
            let _ = is_down.wait_for(|is_down| *is_down == Some(true)).await;
        }
        match run_router(&member, &mut memory).await {
            Ok(true) => {
                memory = None;
                if let Err(error) = remove()
                    && folder.exists()
                {
                    tracing::warn!(%error, folder = %folder.display(), "cannot delete the state of `{MONITORING_DOWN}`");
                    let _ = is_down.wait_for(|is_down| *is_down == Some(true)).await;
                }
            }
            Ok(false) => {}
            Err(error) => {
                tracing::error!(error = chain(&error), "cannot send `{MONITORING_DOWN}`; retrying");
                // A state that cannot be loaded must not block the alert.
                memory = None;
                let _ = remove();
                sleep(member.times.lease).await;
            }
        }
    }
}

/// Runs a router until the configuration changes or the outage has ended. Returns whether that end is delivered.
///
/// `memory` has the state if the directory cannot be used. The next router of this outage continues with it.
async fn run_router(member: &Member, memory: &mut Option<Arc<MemoryState>>) -> Result<bool, RouterError> {
    let mut recipients = member.recipients.subscribe();
    // An agent that starts during the outage has only the address of the database.
    let name = member.unique_name(&member.database_address());
    let router = recipients.borrow_and_update().clone().into_router().with_unique_name(name);
    let router = with_state(router, &Directory::new(&member.dir).join(FOLDER), memory).await.build()?;
    let handle = router.handle();
    let control = async {
        let has_ended = tokio::select! {
            followed = follow(member, &handle) => followed.is_ok(),
            _ = recipients.changed() => {
                let _ = handle.prepare_handover(HANDOVER).await; // the router returns its error itself
                false
            }
        };
        handle.stop();
        has_ended
    };
    let (leftover, has_ended) = tokio::join!(Box::pin(router.run()), control);
    Ok(leftover?.integrations.is_empty() && has_ended)
}

/// Gives the router the state in `folder`, or else one in memory. With a store that cannot save, it would never send the close.
async fn with_state(router: RouterBuilder, folder: &Directory, memory: &mut Option<Arc<MemoryState>>) -> RouterBuilder {
    if memory.is_none() {
        let (state, error) = match state::open(folder, BULK_BYTES).await {
            Ok(Opened::WithSpace(state)) => return state.attach(router),
            // It can have the open issue of an earlier start.
            Ok(Opened::Full(state, error)) => (copy(state.state()).await.unwrap_or_default(), error),
            Err(error) => (MemoryState::new(), error),
        };
        tracing::warn!(error = chain(&error), "the state of `{MONITORING_DOWN}` is kept in memory");
        *memory = Some(Arc::new(state));
    }
    router.with_storage(MemoryLog::new(), memory.clone().unwrap_or_default())
}

async fn copy(state: &dyn StateStore) -> Result<MemoryState, StoreError> {
    let memory = MemoryState::new();
    for space in Space::ALL {
        let records = state.load(space, "").await?.into_iter();
        memory.save(&records.map(|(key, value)| Change::put(space, key, value)).collect::<Vec<_>>()).await?;
    }
    Ok(memory)
}

/// Keeps the issue up to date. Returns when it is closed and delivered.
async fn follow(member: &Member, handle: &Handle) -> Result<(), RouterError> {
    let mut changes = member.is_down.subscribe();
    loop {
        let is_down = *changes.borrow_and_update();
        tokio::select! {
            applied = apply(member, handle, is_down) => return applied,
            _ = changes.changed() => {}
        }
    }
}

async fn apply(member: &Member, handle: &Handle, is_down: Option<bool>) -> Result<(), RouterError> {
    let shard = member.settings.shard();
    let key = IssueKey::new(MONITORING_DOWN, Resource::new().with_part(shard));
    match is_down {
        None => {}
        Some(true) => {
            tracing::error!(shard, "found no active agent; sending `{MONITORING_DOWN}`");
            handle.raise(key, details(member)).await?;
        }
        Some(false) => {
            handle.clear(key, format!("An agent of shard {shard} is active again.")).await?;
            loop {
                sleep(member.times.poll()).await;
                if is_idle(&handle.snapshot().await?) {
                    return Ok(());
                }
            }
        }
    }
    pending().await
}

fn is_idle(snapshot: &Snapshot) -> bool {
    snapshot.issues.is_empty() && snapshot.integrations.iter().all(|integration| integration.issues_waiting == 0)
}

fn details(member: &Member) -> IssueDetails {
    let (shard, name) = (member.settings.shard(), member.settings.name());
    let seconds = (member.times.lease * DOWN_LEASES).as_secs();
    let (reason, remedy) = diagnose(name, member.has_term(), member.error());
    IssueDetails {
        severity: Severity::Critical,
        summary: format!("Monitoring of shard {shard} is down: no active agent was found"),
        cause: format!("The agent {name} has found no active agent for {seconds} s. {reason}"),
        remedy: remedy.into(),
        evidence: Vec::new(),
    }
}

/// Returns why the agent `name` is not active, and the remedy. `error` is that of the database.
fn diagnose(name: &str, has_term: bool, error: Option<String>) -> (String, String) {
    match error {
        Some(error) => (
            format!("It cannot use the database: {error}."),
            format!("Restore the database. Run `{command}` on {name} to test it.", command = command("check --probe")),
        ),
        None if has_term => (
            "It has taken over, but its router is still starting or does not respond.".to_owned(),
            format!("Read the log of {name}. If the router does not recover, restart that agent."),
        ),
        None => (
            "It reaches the database, but no agent has completed a takeover.".to_owned(),
            "Read the logs of the agents, and correct the error that stops their takeovers.".to_owned(),
        ),
    }
}

/// Returns a warning for a single agent if the state folder `dir` has an outage whose end was not delivered.
pub(crate) fn unfinished_outage(dir: &Path) -> String {
    let folder = dir.join(FOLDER);
    if !folder.exists() {
        return String::new();
    }
    format!(
        "warning: `{MONITORING_DOWN}` may still be open, and an agent without [shared_state] cannot close it. Resolve it in \
         your alerting tools, and delete {}\n",
        escape(&folder.display().to_string())
    )
}

/// Only the active agent holds the connections for buttons in chats.
fn without_listener(integration: &Integration) -> Integration {
    let sink = SendOnly(Arc::clone(integration.sink()));
    let copy = Integration::new(integration.name().clone(), sink, integration.subscription().clone());
    copy.with_policy(integration.policy().clone())
}

/// A sink without its listener.
struct SendOnly(Arc<dyn Sink>);

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Sink for SendOnly {
    fn profile(&self) -> &Profile {
        self.0.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.0.deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        self.0.deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.0.probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.0.preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.0.preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedy_names_the_database_only_if_it_fails() {
        for has_term in [false, true] {
            assert!(!diagnose("a", has_term, None).1.contains("database"));
            assert!(diagnose("a", has_term, Some("refused".to_owned())).1.starts_with("Restore the database"));
        }
    }

    #[test]
    fn only_the_folder_of_an_outage_causes_a_warning() {
        let dir = tempfile::tempdir().expect("a folder");
        assert_eq!(unfinished_outage(dir.path()), "");
        std::fs::create_dir(dir.path().join(FOLDER)).expect("created");
        assert!(unfinished_outage(dir.path()).contains("`monitoring-down` may still be open"));
    }
}
