//! The time during which this agent holds the lease.

use std::sync::Arc;
use std::time::Duration;

use tidegate::postgres::PostgresState;
use tidegate::router::RouterBuilder;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::Member;
use super::standby_watch::StandbyWatch;
use crate::failure::chain;

/// The parts that the routers of the active agent need. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Term {
    pub(crate) member: Arc<Member>,
    pub(crate) state: Arc<PostgresState>,
    /// Whether the state may come from another configuration. A reload of the file ends that.
    pub(crate) is_takeover: bool,
}

impl Term {
    /// Makes `router` depend on the lease, and report a missing standby.
    pub(crate) fn attach(&self, router: RouterBuilder) -> RouterBuilder {
        let router = router.with_lease(self.member.lease()).with_shard(self.member.settings.shard());
        let database = self.member.database_id();
        let router = router.with_unique_name(self.member.unique_name(&database)).with_state_identity(database);
        router.with_takeover(self.is_takeover).with_detector(StandbyWatch::new(Arc::clone(&self.member)))
    }
}

/// The lease during a term, with the task that renews it.
pub(super) struct HeldLease {
    pub(super) term: Term,
    renewal: JoinSet<()>,
}

impl HeldLease {
    pub(super) fn start(member: Arc<Member>, state: PostgresState) -> Self {
        let (state, mut renewal) = (Arc::new(state), JoinSet::new());
        member.spawn(&mut renewal, Arc::clone(&member).renew(Arc::clone(&state)));
        Self { term: Term { member, state, is_takeover: true }, renewal }
    }

    /// Releases the lease, so that a standby takes over at once. Call it after the router has ended.
    pub(super) async fn release(mut self, time_limit: Duration, is_stop: bool) {
        let Term { member, state, .. } = self.term;
        self.renewal.shutdown().await;
        member.step_down();
        // On the lease's thread, because a new connection would stay with the runtime that opens it.
        Arc::clone(&member).spawn(&mut self.renewal, async move {
            let release = async {
                // First, or the next active agent could count this one as its standby.
                if is_stop {
                    member.unregister().await;
                }
                state.release().await
            };
            let error = match timeout(time_limit, release).await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => chain(&error),
                Err(_) => format!("no response within {} s", time_limit.as_secs()),
            };
            tracing::warn!(error, "cannot release the lease; it expires by itself");
        });
        self.renewal.join_next().await;
    }
}
