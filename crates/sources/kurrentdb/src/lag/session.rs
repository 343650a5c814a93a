//! Selects the node to read from, and holds the connections of one round.

use tidegate_event::{ClusterState, Commits, MemberRole, Name, Presence};
use tidegate_http::internal::{Descriptor, Polled};
use tokio::sync::OnceCell;

use super::consumer::ALL;
use super::failure::Failure;
use crate::grpc::{Connection, Read, ReadError};
use crate::latest::Latest;
use crate::node::Node;
use crate::node_client::NodeClient;

/// The bytes that a follower may be behind in the first round, when no earlier position of the leader is available.
const FIRST_TOLERANCE: u64 = 1 << 20;

#[derive(Default)]
pub(super) struct Selector {
    /// The nodes whose reads have failed, the latest one last.
    failed: Vec<Name>,
}

pub(super) struct Session<'a> {
    client: &'a NodeClient,
    /// The connection to a follower, if one works.
    pub(super) main: Connection,
    leader: Option<Node>,
    to_leader: OnceCell<Result<Connection, ReadError>>,
    first_end: OnceCell<Result<Option<u64>, ReadError>>,
    /// The end of the leader's log by its gossip. That can be beyond its last event.
    pub(super) written: u64,
    /// It also covers the connection to the leader. Sessions that wait for a second one could block each other.
    _descriptor: Descriptor,
}

impl Selector {
    pub(super) async fn open<'a>(
        &mut self,
        client: &'a NodeClient,
        nodes: &[Node],
        latest: &Latest,
    ) -> Result<Session<'a>, Failure> {
        let (state, untrusted, earlier) = {
            let latest = latest.lock();
            (latest.state.clone(), latest.untrusted.clone(), latest.earlier_end)
        };
        if matches!(state.commits, Commits::Waiting { waited, .. } if !waited.is_zero()) {
            return Err(Failure::Outage);
        }
        let leader = state.leader().ok_or(Failure::Outage)?;
        let written = leader.written.unwrap_or_default();
        // A follower without this part of the log would show old checkpoints.
        let required = earlier.unwrap_or(written.saturating_sub(FIRST_TOLERANCE)).min(written);
        let trusted = nodes.iter().filter(|node| !untrusted.contains(&node.name));
        let mut usable: Vec<&Node> = trusted.filter(|node| is_current(&state, node, required)).collect();
        self.failed.retain(|name| nodes.iter().any(|node| node.name == *name));
        usable.sort_by_cached_key(|node| {
            (self.failed.iter().position(|name| *name == node.name), node.name == leader.name)
        });
        let mut error = ReadError::node("no polled node has the current log");
        let descriptor = Descriptor::for_poll(Polled::Nodes).await;
        for node in &usable {
            match Connection::open(client, node).await {
                Ok(main) => {
                    let leader =
                        usable.iter().find(|other| other.name == leader.name && *other != node).copied().cloned();
                    return Ok(Session {
                        client,
                        main,
                        leader,
                        to_leader: OnceCell::new(),
                        first_end: OnceCell::new(),
                        written,
                        _descriptor: descriptor,
                    });
                }
                Err(other) => error = other,
            }
        }
        Err(Failure::read(ALL, error))
    }

    pub(super) fn close(&mut self, session: &Session<'_>, latest: &Latest) {
        let Session { main, to_leader, .. } = session;
        if main.has_failed() {
            self.failed.retain(|name| *name != main.node);
            self.failed.push(main.node.clone());
        } else if latest.is_leader(&main.node) {
            // The followers get another chance.
            self.failed.truncate(self.failed.len().saturating_sub(1));
        }
        for connection in to_leader.get().into_iter().flatten().chain([main]) {
            *latest.lock().own_calls.entry(connection.node.clone()).or_default() += f64::from(connection.calls());
        }
    }
}

fn is_current(state: &ClusterState, node: &Node, required: u64) -> bool {
    state.node(&node.name).is_some_and(|node| {
        let is_ready = node.role == Some(MemberRole::Leader)
            || matches!(node.state.as_deref(), Some("Follower" | "ReadOnlyReplica"));
        let is_blocked = node.blocked_for.is_some_and(|time| !time.is_zero());
        node.presence == Presence::Up
            && is_ready
            && !is_blocked
            && node.written.is_none_or(|written| written >= required)
    })
}

impl Session<'_> {
    /// Returns the position of the last event in a stream. All consumers of `$all` share one read.
    pub(super) async fn last_position(&self, stream: &str) -> Result<Option<u64>, Failure> {
        let last = |read| async move { self.main.read(&read).await?.single().await };
        let position = if stream == ALL {
            let read = || async { Ok(last(Read::LastOfAll).await?.map(|event| event.position.commit)) };
            self.first_end.get_or_init(read).await.clone()
        } else {
            last(Read::Last(stream)).await.map(|event| Some(event?.revision))
        };
        position.map_err(|error| Failure::read(stream, error))
    }

    /// Returns the connection for confirming a problem, which a lagging follower could report falsely.
    pub(super) async fn leader(&self) -> &Connection {
        let Some(leader) = &self.leader else { return &self.main };
        self.to_leader.get_or_init(|| Connection::open(self.client, leader)).await.as_ref().unwrap_or(&self.main)
    }
}
