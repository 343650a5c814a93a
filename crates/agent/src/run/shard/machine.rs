//! The decisions of an agent in a shard. The caller passes the time, and the responses of the database and the peers.
//!
//! ```text
//!            acquired                 0.8 leases without a renewal
//!  standby ───────────▶ delivering ──────────────────────────────▶ paused
//!     ▲                   │  ▲ renewed, or failing for one lease     │
//!     │                   │  └───────────────────────────────────────┤
//!     └───────────────────┴──────────────────────────────────────────┘
//!        fenced, or a peer reports a later takeover
//! ```
//!
//! `docs/internals/shards.md` lists the times of these decisions, and the invariants of a shard.

#[cfg(test)]
mod tests;

use std::time::Duration;

use tokio::time::Instant;

/// The leases without an active agent after which an agent sends `monitoring-down`.
pub(super) const DOWN_LEASES: u32 = 3;
/// The leases without a standby after which `standby-missing` opens. A rolling restart takes less.
pub(super) const ALONE_LEASES: u32 = 30;
pub(super) const RENEWALS_PER_LEASE: u32 = 5;
/// The shortest time that a router has to load its state.
const MIN_START: Duration = Duration::from_mins(1);

/// The times that follow from the duration of the lease.
#[derive(Debug, Clone, Copy)]
pub(super) struct Times {
    pub(super) lease: Duration,
}

impl Times {
    /// Returns the time between two polls. It limits the delay after a clean stop, so a long lease does not extend it.
    pub(super) fn poll(self) -> Duration {
        (self.lease / 10).min(Duration::from_secs(1))
    }

    pub(super) fn renewal(self) -> Duration {
        self.lease / RENEWALS_PER_LEASE
    }

    /// Returns the time limit for the response of a peer.
    pub(super) fn peer(self) -> Duration {
        self.lease * 3 / 10
    }

    /// Returns how long the router may deliver after the start of a renewal.
    fn permit(self) -> Duration {
        self.lease * 4 / 5
    }

    fn start(self) -> Duration {
        MIN_START.max(self.lease)
    }
}

/// A peer that runs a router.
#[derive(Debug, Clone, Copy)]
pub(super) struct Leader {
    pub(super) epoch: u64,
    pub(super) is_paused: bool,
}

/// The holder of the lease, according to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    Nobody,
    /// Its router has not responded yet, and may fail to load the state.
    Starting,
    Running,
}

#[derive(Debug)]
pub(super) struct Machine {
    times: Times,
    role: Role,
    last_tick: Instant,
    /// When an agent was last seen to be active, or the start of this one.
    active_seen_at: Instant,
    /// The time of the last successful poll.
    polled_at: Option<Instant>,
    /// Whether no agent is active; `None` until that is certain.
    is_down: Option<bool>,
    /// Since when this standby has left the free lease to others, because its disk is full.
    deferring_since: Option<Instant>,
}

#[derive(Debug)]
enum Role {
    /// With the earliest time of a takeover; `None` while the database is unavailable.
    Standby(Option<Instant>),
    Active(ActiveState),
}

/// The state of the active agent, from a takeover to the loss of the lease.
#[derive(Debug)]
struct ActiveState {
    epoch: u64,
    /// The end of the permission to deliver.
    until: Instant,
    /// The start of the first renewal after the last successful one.
    unrenewed_since: Option<Instant>,
    /// When the router counts as hung.
    router_deadline: Instant,
    has_started: bool,
    /// Since when the database has listed no standby.
    alone_since: Option<Instant>,
    /// `None` until it is certain.
    is_standby_missing: Option<bool>,
}

impl Machine {
    pub(super) fn new(times: Times, now: Instant) -> Self {
        Self {
            times,
            role: Role::Standby(Some(now)),
            last_tick: now,
            active_seen_at: now,
            polled_at: None,
            is_down: None,
            deferring_since: None,
        }
    }

    /// Returns the epoch and the end of the permission to deliver; `None` for a standby.
    pub(super) fn permit(&self) -> Option<(u64, Instant)> {
        self.active().map(|active| (active.epoch, active.until))
    }

    /// Returns whether a router has responded in this term.
    pub(super) fn has_started(&self) -> bool {
        self.active().is_some_and(|active| active.has_started)
    }

    /// Returns whether the shard has no active agent; `None` until that is certain.
    pub(super) fn is_down(&self) -> Option<bool> {
        self.is_down
    }

    /// Returns whether the active agent has no standby; `None` until that is certain.
    pub(super) fn is_standby_missing(&self) -> Option<bool> {
        self.active()?.is_standby_missing
    }

    /// Returns whether to request the roles of the peers, because the database may not report them.
    pub(super) fn needs_peers(&self, now: Instant) -> bool {
        match &self.role {
            // A poll that hangs can take longer than a short lease to fail.
            Role::Standby(_) if now >= self.active_seen_at + self.times.lease / 2 => true,
            Role::Standby(acquire_at) => acquire_at.is_none_or(|at| now < at),
            // Without renewals, the agent would miss a takeover.
            Role::Active(active) if now >= active.router_deadline => true,
            Role::Active(active) => active.unrenewed_since.is_some_and(|since| now >= since + self.times.renewal()),
        }
    }

    /// Advances the time. Call it after each poll interval and round of requests to the peers.
    pub(super) fn tick(&mut self, now: Instant) {
        // A frozen process has not tried anything, so that time does not count as a failure.
        let frozen = (now - self.last_tick).saturating_sub(self.times.poll() + self.times.peer());
        let skip = |since: Instant| (since + frozen).min(now);
        self.last_tick = now;
        self.active_seen_at = skip(self.active_seen_at);
        if let Role::Active(active) = &mut self.role {
            active.unrenewed_since = active.unrenewed_since.map(skip);
            active.alone_since = active.alone_since.map(skip);
            if active.has_started && now < active.router_deadline {
                self.saw_active(now);
            }
        }
        if now >= self.active_seen_at + self.times.lease * DOWN_LEASES {
            self.is_down = Some(true);
        }
    }

    /// Records a successful poll. Returns whether to acquire the lease.
    pub(super) fn polled(&mut self, now: Instant, holder: Holder) -> bool {
        if self.polled_at.replace(now).is_some_and(|before| now > before + self.times.lease) {
            self.disconnected();
        }
        if holder == Holder::Running {
            self.saw_active(now);
        }
        let Role::Standby(acquire_at) = &mut self.role else { return false };
        // After an outage of the database, the holder gets the time to renew first.
        let acquire_at = *acquire_at.get_or_insert(now + self.times.lease);
        let is_due = holder == Holder::Nobody && now >= acquire_at;
        self.deferring_since.take_if(|_| !is_due);
        is_due
    }

    /// Returns whether a standby with a full disk still leaves the free lease to one that can store log lines.
    pub(super) fn defers(&mut self, now: Instant) -> bool {
        // The next poll would be more than a lease late.
        now + self.times.poll() < *self.deferring_since.get_or_insert(now) + self.times.lease
    }

    /// Records that another agent has released the lease, so a standby has nobody to wait for.
    pub(super) fn released(&mut self, now: Instant) {
        if let Role::Standby(acquire_at) = &mut self.role {
            *acquire_at = Some(now);
        }
    }

    /// Records that a standby cannot use the database.
    pub(super) fn disconnected(&mut self) {
        if let Role::Standby(acquire_at) = &mut self.role {
            *acquire_at = None;
        }
    }

    /// Records a takeover whose request began at `started_at`.
    pub(super) fn acquired(&mut self, started_at: Instant, epoch: u64) {
        self.deferring_since = None;
        self.role = Role::Active(ActiveState {
            epoch,
            until: started_at + self.times.permit(),
            unrenewed_since: None,
            router_deadline: started_at + self.times.start(),
            has_started: false,
            alone_since: None,
            is_standby_missing: None,
        });
    }

    /// Records that a router stops or starts, during which it does not respond.
    pub(super) fn router_changes(&mut self, now: Instant) {
        if let Role::Active(active) = &mut self.role {
            active.router_deadline = now + self.times.start();
        }
    }

    pub(super) fn router_responded(&mut self, now: Instant) {
        if let Role::Active(active) = &mut self.role {
            (active.router_deadline, active.has_started) = (now + self.times.lease, true);
        }
    }

    /// Returns whether to renew the lease, and records the start of that renewal. A hung router gets none.
    pub(super) fn start_renewal(&mut self, now: Instant) -> bool {
        match &mut self.role {
            Role::Active(active) if now < active.router_deadline => {
                active.unrenewed_since.get_or_insert(now);
                true
            }
            _ => false,
        }
    }

    /// Records a successful renewal that began at `started_at`.
    pub(super) fn renewed(&mut self, started_at: Instant, has_standby: bool) {
        let Role::Active(active) = &mut self.role else { return };
        active.until = active.until.max(started_at + self.times.permit());
        active.unrenewed_since = None;
        if has_standby {
            (active.alone_since, active.is_standby_missing) = (None, Some(false));
        } else if started_at >= *active.alone_since.get_or_insert(started_at) + self.times.lease * ALONE_LEASES {
            active.is_standby_missing = Some(true);
        }
    }

    /// Records a failed renewal. Standbys cannot register without the database either.
    pub(super) fn renewal_failed(&mut self) {
        if let Role::Active(active) = &mut self.role {
            active.alone_since = None;
        }
    }

    /// Records the peers that run a router, from requests that began at `asked_at`.
    pub(super) fn peers_responded(&mut self, asked_at: Instant, leaders: &[Leader]) {
        match &mut self.role {
            Role::Standby(_) if leaders.iter().any(|peer| !peer.is_paused) => self.saw_active(asked_at),
            Role::Standby(_) => {}
            // A peer with an earlier epoch steps down itself. If both did, nobody would monitor.
            Role::Active(active) if leaders.iter().any(|peer| peer.epoch > active.epoch) => self.step_down(asked_at),
            Role::Active(active) => {
                let has_failed = active.unrenewed_since.is_some_and(|since| asked_at >= since + self.times.lease);
                if has_failed && asked_at < active.router_deadline {
                    active.until = active.until.max(asked_at + self.times.permit());
                }
            }
        }
    }

    /// Ends the term. The other agents get one lease to take over.
    pub(super) fn step_down(&mut self, now: Instant) {
        if self.active().is_some() {
            self.role = Role::Standby(Some(now + self.times.lease));
        }
    }

    fn saw_active(&mut self, now: Instant) {
        self.active_seen_at = self.active_seen_at.max(now);
        self.is_down = Some(false);
    }

    fn active(&self) -> Option<&ActiveState> {
        match &self.role {
            Role::Standby(_) => None,
            Role::Active(active) => Some(active),
        }
    }
}
