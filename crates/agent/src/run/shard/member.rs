//! This agent as a member of its shard: sends the requests to the database and the peers, and applies the decisions.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use tidegate::config::SharedState;
use tidegate::postgres::{AgentInfo, PostgresState, Shard, ShardReader, ShardStatus};
use tidegate::router::{Handle, Lease};
use tidegate::status::{AgentRole, Peers};
use tidegate::store::{StoreError, StoreErrorKind};
use tokio::runtime;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::contact::Contacts;
use super::machine::{Holder, Leader, Machine, Times};
use super::outage::Recipients;
use super::roster::{self, Roster};
use super::term::HeldLease;
use crate::failure::{Failure, chain};
use crate::program::PROGRAM;
use crate::run::threads;

/// How long an agent stays in the list after it was last seen.
const LISTED: Duration = Duration::from_hours(24);

pub(crate) struct Member {
    pub(crate) settings: SharedState,
    pub(crate) peers: Peers,
    pub(super) times: Times,
    pub(super) dir: PathBuf,
    /// Whether the shard has no active agent; `None` until that is certain.
    pub(super) is_down: watch::Sender<Option<bool>>,
    pub(super) recipients: watch::Sender<Recipients>,
    shard: Shard,
    identity: AgentInfo,
    /// A thread of its own, because loading a large state occupies the main thread for seconds.
    runtime: runtime::Handle,
    lease: watch::Sender<Lease>,
    view: Mutex<View>,
}

/// The state of the shard, as this agent has last seen it.
struct View {
    machine: Machine,
    roster: Roster,
    /// `None` until this agent has reached the database.
    database_id: Option<String>,
    contacts: Contacts,
    /// The address of the lease's holder in the last poll.
    holder: Option<String>,
    /// The address of the peer that reports being active, while the database names none.
    active_peer: Option<String>,
    /// The error of the last request to the database.
    error: Option<String>,
    has_polled: bool,
    /// Since when the holder has had the name of this standby.
    same_name_since: Option<Instant>,
}

impl Member {
    /// Creates a standby with the state folder `dir`. It connects to nothing yet.
    pub(crate) fn new(settings: &SharedState, dir: &Path) -> Result<Arc<Self>, Failure> {
        let runtime = threads::start("tidegate-lease")?;
        let times = Times { lease: settings.lease() };
        let view = View {
            machine: Machine::new(times, Instant::now()),
            roster: Roster::read(dir),
            database_id: None,
            contacts: Contacts::default(),
            holder: None,
            active_peer: None,
            error: None,
            has_polled: false,
            same_name_since: None,
        };
        Ok(Arc::new(Self {
            settings: settings.clone(),
            peers: roster::peers(settings)?,
            times,
            dir: dir.to_owned(),
            is_down: watch::Sender::new(None),
            recipients: watch::Sender::default(),
            shard: super::open(settings)?,
            identity: identity(settings),
            runtime,
            lease: watch::Sender::new(Lease::Lost),
            view: Mutex::new(view),
        }))
    }

    /// Marks the state folder as that of a shard. Call it once the folder is locked.
    pub(crate) fn claim_folder(&self) {
        self.view().roster.save();
    }

    /// Sets the integrations that receive `monitoring-down`.
    pub(crate) fn set_recipients(&self, recipients: Recipients) {
        self.recipients.send_replace(recipients);
    }

    /// Returns the error of the last request to the database.
    pub(crate) fn error(&self) -> Option<String> {
        self.view().error.clone()
    }

    /// Keeps the lease renewed while the router responds. It does not return.
    pub(crate) async fn watch_router(self: Arc<Self>, handle: Handle) {
        loop {
            if handle.integrations().await.is_ok() {
                self.update(|view| view.machine.router_responded(Instant::now()));
            }
            sleep(self.times.poll()).await;
        }
    }

    /// Keeps the lease renewed while the router stops and the next one starts.
    pub(crate) fn router_changes(&self) {
        self.update(|view| view.machine.router_changes(Instant::now()));
    }

    /// Returns the identity of the database, or its address if that is unknown.
    pub(super) fn database_id(&self) -> String {
        self.view().database_id.clone().unwrap_or_else(|| self.database_address())
    }

    pub(super) fn database_address(&self) -> String {
        self.shard.database().to_string()
    }

    /// Returns the name whose hash is in the pager keys. The token distinguishes two clones of a database.
    pub(super) fn unique_name(&self, database: &str) -> String {
        let token = self.settings.token().reveal().ok();
        format!("{database} {} {}", self.settings.shard(), token.as_deref().unwrap_or_default())
    }

    pub(super) fn lease(&self) -> watch::Receiver<Lease> {
        self.lease.subscribe()
    }

    /// Returns the address of the active agent, if this one is a standby.
    pub(super) fn active_address(&self) -> Option<String> {
        self.view().active_address().map(str::to_owned)
    }

    /// Returns whether this agent has taken over, and has not stepped down since.
    pub(super) fn has_term(&self) -> bool {
        self.view().machine.permit().is_some()
    }

    /// Returns a view of the shared state that needs no lease.
    pub(crate) fn reader(&self) -> ShardReader {
        self.shard.reader()
    }

    /// Removes this agent from the list. Otherwise it would count as a standby for another lease.
    pub(super) async fn unregister(&self) {
        if let Err(error) = self.shard.remove_agent(self.settings.name()).await {
            tracing::debug!(error = chain(&error), "cannot remove this agent from the list");
        }
    }

    /// Unregisters a standby that stops.
    pub(super) async fn leave(self: &Arc<Self>, time_limit: Duration) {
        let (member, mut task) = (Arc::clone(self), JoinSet::new());
        self.spawn(&mut task, async move { timeout(time_limit, member.unregister()).await });
        task.join_next().await;
    }

    pub(super) fn is_standby_missing(&self) -> Option<bool> {
        self.view().machine.is_standby_missing()
    }

    /// Returns the standbys that cannot reach this agent; `None` without a standby, or until that is certain.
    pub(super) fn cut_off_standbys(&self) -> Option<Vec<String>> {
        self.view().contacts.cut_off()
    }

    /// Runs `task` on the thread of the lease, until `tasks` is dropped.
    pub(super) fn spawn<T: Send + 'static>(
        &self,
        tasks: &mut JoinSet<T>,
        task: impl Future<Output = T> + Send + 'static,
    ) {
        tasks.spawn_on(task, &self.runtime);
    }

    /// Polls until this agent has the lease. The caller drives the polls, so a hung standby stops them.
    pub(super) async fn acquire(self: &Arc<Self>) -> HeldLease {
        loop {
            let (next, mut attempt) = (Instant::now() + self.times.poll(), JoinSet::new());
            self.spawn(&mut attempt, Arc::clone(self).attempt());
            match attempt.join_next().await {
                Some(Ok(Ok(Some(lease)))) => return lease,
                Some(Ok(Ok(None))) => self.set_error(None),
                Some(Ok(Err(error))) => self.disconnect(chain(&error)),
                Some(Err(error)) => self.disconnect(error.to_string()),
                None => {}
            }
            sleep_until(next).await;
        }
    }

    /// Polls once, and acquires the lease if it is due.
    async fn attempt(self: Arc<Self>) -> Result<Option<HeldLease>, StoreError> {
        let status = self.shard.poll(&self.identity).await?;
        self.list(&status);
        roster::check_phase(&status)?;
        // The address may lead to another database after a failure.
        if self.error().is_some() || !self.view().has_polled {
            match self.shard.database_id().await {
                Ok(database) => self.view().database_id = Some(database),
                Err(error) => tracing::warn!(error = chain(&error), "cannot identify the database"),
            }
        }
        let is_first = !std::mem::replace(&mut self.view().has_polled, true);
        // The database may have just returned, and the holder has not renewed yet.
        if is_first && status.holder.is_some() && status.is_free() && !self.leaders().await.is_empty() {
            self.update(|view| view.machine.disconnected());
        }
        if !self.update(|view| view.polled(&status, &self.settings, is_first)) {
            return Ok(None);
        }
        if !self.has_space().await && self.update(|view| view.machine.defers(Instant::now())) {
            return Ok(None);
        }
        let started_at = Instant::now();
        let Some(state) = self.shard.acquire(&self.identity).await? else { return Ok(None) };
        self.update(|view| {
            (view.holder, view.active_peer) = (None, None);
            view.contacts = Contacts::default();
            view.machine.acquired(started_at, state.epoch());
        });
        tracing::warn!(shard = self.settings.shard(), epoch = state.epoch(), "this agent is now active");
        Ok(Some(HeldLease::start(self, state)))
    }

    /// Returns whether the state directory can store log lines. A disk that does not respond cannot.
    async fn has_space(&self) -> bool {
        let dir = self.dir.clone();
        let checked = tokio::task::spawn_blocking(move || crate::run::state::has_space(&dir));
        matches!(timeout(self.times.peer(), checked).await, Ok(Ok(true)))
    }

    /// Renews the lease until it is lost.
    pub(super) async fn renew(self: Arc<Self>, state: Arc<PostgresState>) {
        let (mut was_hung, mut is_pruned) = (false, false);
        while self.has_term() {
            let started_at = Instant::now();
            let is_hung = !self.update(|view| view.machine.start_renewal(started_at));
            if is_hung && !was_hung {
                tracing::warn!("the router does not respond, so the lease is not renewed");
            }
            was_hung = is_hung;
            if self.view().machine.has_started() {
                state.mark_running();
            }
            if is_hung {
                self.find_successor(state.epoch()).await;
            } else if self.renew_once(&state, started_at).await && !is_pruned {
                is_pruned = self.shard.remove_agents_older_than(LISTED).await.is_ok();
            }
            sleep_until(started_at + self.times.renewal()).await;
        }
    }

    /// Checks for a takeover after `epoch`, so that a hung router causes no false `monitoring-down`.
    async fn find_successor(&self, epoch: u64) {
        let status = self.shard.status().await;
        self.set_error(status.as_ref().err().map(|error| chain(error)));
        if let Some(status) = status.ok().filter(|status| status.epoch != epoch) {
            self.update(|view| view.machine.polled(Instant::now(), holder_of(&status)));
        }
    }

    /// Returns whether the lease was renewed.
    async fn renew_once(&self, state: &PostgresState, started_at: Instant) -> bool {
        match state.renew().await {
            Ok(status) => {
                let agents = roster::statuses(&status, self.times.lease);
                let has_standby = agents.iter().any(|agent| agent.role == AgentRole::Standby);
                self.update(|view| view.machine.renewed(started_at, has_standby));
                let callers = self.peers.take_callers();
                self.view().contacts.renewed(&agents, &callers);
                self.list(&status);
                self.set_error(None);
                return true;
            }
            Err(error) if error.kind() == StoreErrorKind::Fenced => self.step_down(),
            Err(error) => {
                self.update(|view| view.machine.renewal_failed());
                self.set_error(Some(chain(&error)));
            }
        }
        false
    }

    pub(super) fn step_down(&self) {
        self.update(|view| view.machine.step_down(Instant::now()));
    }

    /// Logs why a term has ended.
    pub(super) fn report_loss(&self, reason: &str) {
        tracing::warn!(shard = self.settings.shard(), reason, "this agent is now a standby");
    }

    /// Advances the time, and requests the roles of the peers while the database is unavailable. It does not return.
    pub(super) async fn watch_peers(self: Arc<Self>) {
        let mut was_open = false;
        loop {
            let asked_at = Instant::now();
            let needs_peers = self.update(|view| {
                view.machine.tick(asked_at);
                view.machine.needs_peers(asked_at)
            });
            let found = if needs_peers { self.leaders().await } else { Vec::new() };
            let leaders: Vec<Leader> = found.iter().map(|(_, leader)| *leader).collect();
            let active = found.into_iter().filter(|(_, peer)| !peer.is_paused).max_by_key(|(_, peer)| peer.epoch);
            let is_open = self.update(|view| {
                let before = view.machine.permit();
                view.active_peer = active.map(|(address, _)| address);
                if needs_peers {
                    view.machine.peers_responded(asked_at, &leaders);
                }
                view.machine.permit() > before
            });
            if is_open && !was_open {
                tracing::warn!("no other agent reports a takeover; alerts are sent without the database");
            }
            was_open = is_open;
            sleep_until(asked_at + self.times.poll()).await;
        }
    }

    /// Returns the addresses of the peers that respond and run a router.
    async fn leaders(&self) -> Vec<(String, Leader)> {
        let addresses = self.view().roster.addresses();
        let roles = join_all(addresses.iter().map(|address| self.peers.role_of(address, self.times.peer()))).await;
        let leaders = addresses.into_iter().zip(roles).filter_map(|(address, role)| {
            let role = role.inspect_err(|error| tracing::debug!(%error, "a peer does not respond")).ok()?;
            Some((address, Leader { epoch: role.epoch?, is_paused: role.role != AgentRole::Active }))
        });
        leaders.collect()
    }

    /// Publishes and remembers the agents.
    fn list(&self, status: &ShardStatus) {
        self.peers.set_agents(roster::statuses(status, self.times.lease));
        self.view().roster.update(status, self.settings.advertise());
    }

    fn disconnect(&self, error: String) {
        self.update(|view| {
            view.machine.disconnected();
            // Requests go there until the peers have responded.
            view.active_peer = view.holder.take().or(view.active_peer.take());
        });
        self.set_error(Some(error));
    }

    /// Stores the result of a request to the database, and logs a change.
    fn set_error(&self, error: Option<String>) {
        let before = std::mem::replace(&mut self.view().error, error.clone());
        match error {
            error if error == before => {}
            Some(error) => tracing::warn!(error, "cannot use the shared state; retrying"),
            None => tracing::warn!("the shared state is available again"),
        }
    }

    /// Changes the view, and passes the decisions to the router, the HTTP server and the report of an outage.
    fn update<T>(&self, change: impl FnOnce(&mut View) -> T) -> T {
        let mut view = self.view();
        let result = change(&mut view);
        let permit = view.machine.permit();
        match permit {
            Some((epoch, until)) if view.machine.has_started() => self.peers.set_active(epoch, until),
            // It counts as paused until its router runs.
            Some((epoch, _)) => self.peers.set_active(epoch, Instant::now()),
            None => self.peers.set_standby(view.active_address()),
        }
        publish(&self.lease, permit.map_or(Lease::Lost, |(_, until)| Lease::Until(until)));
        publish(&self.is_down, view.machine.is_down());
        result
    }

    fn view(&self) -> MutexGuard<'_, View> {
        self.view.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl View {
    fn active_address(&self) -> Option<&str> {
        self.holder.as_deref().or(self.active_peer.as_deref())
    }

    /// Records a poll. Returns whether to acquire the lease.
    fn polled(&mut self, status: &ShardStatus, settings: &SharedState, is_first: bool) -> bool {
        let now = Instant::now();
        let holder = status.holder.as_ref().filter(|_| !status.is_free());
        // After a crash, the lease of the earlier process has this address. An import has none.
        let other = holder.filter(|holder| !holder.address.is_empty() && holder.address != settings.advertise());
        let address = other.map(|holder| holder.address.clone());
        match other {
            Some(holder) if address != self.holder => tracing::warn!(active = holder.name, "this agent is a standby"),
            None if is_first && holder.is_some() => tracing::warn!("this agent is a standby until the lease expires"),
            _ => {}
        }
        if self.holder.is_some() && status.holder.is_none() {
            self.machine.released(now);
        }
        self.holder = address;
        let has_same_name = holder.is_some_and(|holder| holder.name == settings.name());
        self.same_name_since = has_same_name.then(|| self.same_name_since.unwrap_or(now));
        if self.same_name_since.is_some_and(|since| now > since + settings.lease() * 2) {
            let name = settings.name();
            tracing::error!(name, "the active agent has the same name; give each agent its own `advertise` and `name`");
            self.same_name_since = Some(now + Duration::from_hours(1));
        }
        self.machine.polled(now, holder_of(status))
    }
}

fn holder_of(status: &ShardStatus) -> Holder {
    match status.holder.as_ref().filter(|_| !status.is_free()) {
        Some(holder) if holder.running => Holder::Running,
        Some(_) => Holder::Starting,
        None => Holder::Nobody,
    }
}

pub(super) fn identity(settings: &SharedState) -> AgentInfo {
    AgentInfo::new(settings.name(), settings.advertise(), PROGRAM.version())
}

/// Sends `value` if it is new.
fn publish<T: PartialEq + Copy>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|present| std::mem::replace(present, value) != value);
}
