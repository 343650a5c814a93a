//! Faults and changes that a test injects into a cluster.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::json;

use super::cluster::{Cluster, Diversion};
use super::entry::Entry;
use super::log::Truncation;
use super::node::{Faults, HttpFault, Process};
use super::roles::OWN_EVENTS;
use super::table::families;
use super::{State, Version};

/// # Processes
impl Cluster {
    /// Kills the process of a node. Connected nodes detect that immediately, the others with their next gossip.
    pub fn kill(&self, node: usize) {
        self.with(node, |_| ());
        self.world().end(node - 1);
        self.changed();
    }

    /// Starts the process of a node, if it does not run. The node first refuses connections, then does not respond, and
    /// then has a new instance id and a view with only itself and the configured addresses.
    pub fn start(&self, node: usize) {
        self.with(node, |_| ());
        let mut world = self.world();
        if world.nodes[node - 1].process == Process::Down {
            world.start(node - 1);
        }
    }

    /// Shuts a node down, which takes half a second, and [starts](Self::start) it again.
    pub fn restart(&self, node: usize) {
        self.shut_down(node, true);
        self.start(node);
    }

    /// Shuts a node down, which takes half a second.
    pub fn stop(&self, node: usize) {
        self.shut_down(node, false);
    }

    /// Gives a node that is down another IP address, as a replaced pod gets. The gossip lists the former address as dead
    /// for 30 minutes.
    pub fn relocate(&self, node: usize, host: IpAddr) {
        let former = self.with(node, |node| node.endpoint.clone());
        let mut world = self.world();
        let entries = world.nodes.iter_mut().filter_map(|other| other.view[node - 1].take());
        let last = entries.max_by_key(|entry| entry.stamp);
        world.former.extend(last.map(|entry| (former, Entry { alive: false, ..entry })));
        world.nodes[node - 1].endpoint.host = host.to_string();
    }

    /// Sets the address that a node advertises to clients, like `AdvertiseHostToClientAs`.
    pub fn advertise(&self, node: usize, address: SocketAddr) {
        self.with(node, |node| node.endpoint.advertised = Some((address.ip().to_string(), address.port())));
    }

    /// Sets the version of a node from its next start on.
    pub fn upgrade(&self, node: usize, version: Version) {
        self.with(node, |node| node.next_version = version);
    }

    /// Starts a scavenge on a node, which takes ten minutes. It does not change the disk usage.
    pub fn scavenge(&self, node: usize) {
        let now = self.now();
        self.with(node, |node| node.scavenged_at = Some(now));
        if let Some(workload) = &mut self.world().workload {
            workload.completes_chunk = true;
        }
    }

    /// Gives a node a scavenge that began `elapsed` ago, and runs until it [recovers](Self::recover).
    ///
    /// The old status `Idle` shows that start in all versions. A real 26.1 omits it, so a test would have to wait.
    pub fn hang_scavenge(&self, node: usize, elapsed: Duration) {
        let start = self.now() - elapsed;
        self.with(node, |node| node.faults.scavenging_since = Some(start));
    }

    /// Logs the `exception` that ends auto-scavenge on a node. An orderly stop can cause one too.
    pub fn end_auto_scavenge(&self, node: usize, exception: &str) {
        self.with(node, |_| ());
        let source = "KurrentDB.AutoScavenge.AutoScavengeService";
        let properties = json!({ "@l": "Error", "@x": exception, "SourceContext": source });
        self.world().log(node - 1, "Unexpected exception in auto-scavenge plugin", properties);
    }

    /// Lets the leader resign, as an operator can request.
    pub fn elect(&self) {
        let mut world = self.world();
        for index in 0..world.nodes.len() {
            if world.nodes[index].is_up() && world.nodes[index].state == State::Leader {
                world.set_state(index, State::ResigningLeader);
            }
        }
    }

    fn shut_down(&self, node: usize, again: bool) {
        self.with(node, |_| ());
        let mut world = self.world();
        if world.nodes[node - 1].process != Process::Running || world.nodes[node - 1].is_frozen() {
            return;
        }
        let time = world.settings.shutdown;
        world.stop(node - 1, time, again);
    }
}

/// # The network
impl Cluster {
    /// Interrupts the network between `groups` of nodes. All other nodes are one group. Clients reach all nodes.
    pub fn partition(&self, groups: &[&[usize]]) {
        groups.iter().copied().flatten().for_each(|node| self.with(*node, |_| ()));
        let group_of =
            |index| groups.iter().position(|group| group.contains(&(index + 1))).map_or(0, |group| group + 1);
        let mut world = self.world();
        world.groups = (0..world.nodes.len()).map(group_of).collect();
        world.elections.clear();
    }

    /// Interrupts the connection of a follower to its leader for `time`, as on a busy machine. It is `PreReplica` until
    /// then.
    pub fn interrupt(&self, node: usize, time: Duration) {
        self.with(node, |_| ());
        let mut world = self.world();
        if world.nodes[node - 1].state == State::Follower {
            world.nodes[node - 1].reconnects_at = world.now + time;
            world.set_state(node - 1, State::PreReplica);
        }
    }

    /// Restores the network.
    pub fn heal(&self) {
        self.partition(&[]);
    }

    /// Sends all requests for a node to `other_node` of another cluster, as if its address was wrong.
    pub fn divert(&self, node: usize, other: &Self, other_node: usize) {
        let diversion = Diversion { cluster: other.clone(), node: other_node };
        self.with(node, |node| node.faults.diversion = Some(diversion));
    }
}

/// # Responses
impl Cluster {
    /// Delays all responses of a node. From 2.5 s on, its gossip with other nodes times out.
    pub fn slow(&self, node: usize, delay: Duration) {
        self.with(node, |node| node.faults.slow = delay);
    }

    /// Hangs the process of a node: it accepts connections, but does not respond. The others mark it as dead.
    pub fn hang(&self, node: usize) {
        self.with(node, |node| node.faults.http = Some(HttpFault::Frozen));
    }

    /// Lets the gossip requests of clients to a node fail with 408 after ten seconds. The other nodes are not affected.
    pub fn block(&self, node: usize) {
        self.with(node, |node| node.faults.http = Some(HttpFault::Blocked));
    }

    /// Removes the permission of the user to read `path`, such as `/metrics`. All nodes respond with 401.
    pub fn forbid(&self, path: &str) {
        self.world().settings.forbidden.push(path.to_owned());
    }

    /// Turns a metric off on all nodes, as `metricsconfig.json` does. The name has no prefix, such as `sys_load_avg`.
    pub fn disable_metric(&self, name: &str) {
        self.world().settings.disabled_metrics.push(name.to_owned());
    }

    /// Turns off all metrics whose names start with none of `prefixes`. See [`disable_metric`](Self::disable_metric).
    pub fn keep_metrics(&self, prefixes: &[&str]) {
        let is_kept = |name: &str| prefixes.iter().any(|prefix| name.starts_with(prefix));
        families().iter().filter(|family| !is_kept(family.name)).for_each(|family| self.disable_metric(family.name));
    }

    /// Keeps only the metrics that tidegate's detectors and status page read, which makes long simulations faster.
    #[doc(hidden)]
    pub fn keep_monitored_metrics(&self) {
        let prefixes = "statuses checkpoints queue_ projection_ persistent_sub_ gc_pause proc_up_time proc_mem sys_ \
            io_events elections_count current_incoming_grpc_calls incoming_grpc_calls kestrel_connections \
            indexes_secondary_gap indexes_secondary_lag";
        self.keep_metrics(&prefixes.split(' ').collect::<Vec<_>>());
    }

    /// Restores the permission that [`forbid`](Self::forbid) has removed.
    pub fn permit(&self, path: &str) {
        self.world().settings.forbidden.retain(|forbidden| forbidden != path);
    }

    /// Lets all requests of clients to a node fail with 503 and a `Retry-After` of 5 s. Other nodes are not affected.
    pub fn unavailable(&self, node: usize) {
        self.with(node, |node| node.faults.http = Some(HttpFault::Unavailable));
    }

    /// Removes all faults of a node's responses, replication, scavenge and address.
    pub fn recover(&self, node: usize) {
        self.with(node, |node| node.faults = Faults::default());
        self.changed();
    }
}

/// # Clocks and logs
impl Cluster {
    /// Sets the clock of a node ahead by `delta`, or back if it is negative.
    pub fn skew(&self, node: usize, delta: TimeDelta) {
        self.with(node, |node| node.skew = delta);
    }

    /// Sets the write rate in bytes per second.
    pub fn set_write_rate(&self, rate: f64) {
        self.world().settings.write_rate = rate;
    }

    /// Stops the replication to a node, which still reports that it follows.
    pub fn stall(&self, node: usize) {
        self.with(node, |node| node.faults.stalled = true);
    }

    /// Makes a node respond with 401 to each HTTP request with credentials, as it does until it has copied the password.
    pub fn forget_password(&self, node: usize) {
        self.with(node, |node| node.faults.lacks_password = true);
    }

    /// Hangs the disk of a node until its process ends. It keeps its role, but does not flush its next write.
    pub fn hang_disk(&self, node: usize) {
        self.with(node, |node| node.faults.unflushed = node.process.runs().then_some(0));
    }

    /// Removes the last `bytes` of a node's log, as after a restore from a backup. It catches up with 64 MiB/s. A voting
    /// node that is started afterwards is `CatchingUp` in the meantime, a read-only replica never is.
    pub fn fall_behind(&self, node: usize, bytes: u64) {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        self.with(node, |node| node.writer = node.writer.saturating_sub(bytes).max(0));
    }
}

/// # Events that the others never received
impl Cluster {
    /// Gives a node events that the others never received, as after the failure of a leader. Call this while the node
    /// is down. It ends after its next start, truncates its log and ends after the second, and works after the third.
    pub fn diverge(&self, node: usize) {
        self.with(node, |node| {
            node.writer += OWN_EVENTS;
            node.truncation = Truncation::Needed;
        });
    }

    /// Returns the lines that a node has written to its log file, in the server's format. The simulation logs only
    /// truncations and the faults of plugins.
    pub fn log(&self, node: usize) -> Vec<String> {
        self.with(node, |node| node.log.clone())
    }

    /// Removes and returns the lines of a node's [log](Self::log).
    pub fn take_log(&self, node: usize) -> Vec<String> {
        self.with(node, |node| std::mem::take(&mut node.log))
    }

    /// Appends a line with this level, message and exception to the [log](Self::log) of a node.
    pub fn log_exception(&self, node: usize, level: &str, message: &str, exception: &str) {
        self.with(node, |_| ());
        self.world().log(node - 1, message, json!({ "@l": level, "@x": exception }));
    }
}

/// # Projections and persistent subscriptions
///
/// The projection `orders-by-customer` and the subscription `billing` read the stream `orders`. The leader reports them;
/// a former leader keeps its last values in `/metrics` until it restarts.
impl Cluster {
    /// Faults the projection, for `reason`.
    pub fn fault_projection(&self, reason: impl Into<String>) {
        self.world().consumers.fault = Some(reason.into());
    }

    /// Stops the progress of the projection, which still reports that it is running.
    pub fn stall_projection(&self) {
        self.world().consumers.is_projection_stalled = true;
    }

    /// Sets the size of the projection's state in bytes. The limit is 16 MiB. The server reports sizes from 8 MiB on.
    pub fn set_projection_state(&self, bytes: u64) {
        self.world().consumers.state_size = bytes;
    }

    /// Sets the number of parked messages of the subscription.
    pub fn park_messages(&self, count: u64) {
        self.world().consumers.parked = count;
        if let Some(workload) = &mut self.world().workload {
            workload.groups[0].parked = count;
        }
    }

    /// Stops the checkpoints of the subscription, while the stream grows.
    pub fn stall_subscription(&self) {
        self.world().consumers.is_subscription_stalled = true;
    }

    /// Removes the faults of the projection and of the subscription, except parked messages and the size of the state.
    pub fn recover_consumers(&self) {
        let consumers = &mut self.world().consumers;
        (consumers.fault, consumers.is_projection_stalled, consumers.is_subscription_stalled) = (None, false, false);
    }
}

/// # Certificates and licenses
impl Cluster {
    /// Sets the expiry date of the certificate that a node uses for new TLS connections. Default: the year 4096. Needs
    /// [`serve_tls`](Self::serve_tls).
    #[cfg(feature = "tls")]
    pub fn set_certificate_expiry(&self, node: usize, expiry: DateTime<Utc>) {
        self.with(node, |node| node.certificate_expiry = Some(expiry));
    }

    /// Installs a license that expires at `expiry`. Default: none.
    pub fn set_license_expiry(&self, expiry: DateTime<Utc>) {
        self.world().license = Some(expiry);
    }
}

/// # Machines
impl Cluster {
    /// Sets all load averages of a node, and the number of its runnable tasks.
    pub fn set_load(&self, node: usize, load: f64) {
        self.with(node, |node| (node.host.tasks, node.host.load) = (load, [load; 3]));
    }

    /// Sets the number of runnable tasks of a node. The load averages follow it over time.
    pub fn set_tasks(&self, node: usize, tasks: f64) {
        self.with(node, |node| node.host.tasks = tasks);
    }

    /// Sets the processor usage of a node in percent.
    pub fn set_cpu(&self, node: usize, percent: f64) {
        self.with(node, |node| node.host.cpu = percent);
    }

    /// Sets the longest recent pause of a node by the garbage collector. Default: 49 ms.
    pub fn set_gc_pause(&self, node: usize, pause: Duration) {
        self.with(node, |node| node.host.gc_pause = pause.as_secs_f64());
    }

    /// Sets the longest recent time that a message has waited in the queue `Readers` of a node. Default: 64 ms.
    pub fn set_queue_delay(&self, node: usize, delay: Duration) {
        self.with(node, |node| node.host.queue_delay = delay.as_secs_f64());
    }

    /// Sets the open gRPC calls of a node, and their growth per second. Default: 42, without growth.
    pub fn set_open_calls(&self, node: usize, calls: u32, growth: f64) {
        self.with(node, |node| (node.host.open_calls, node.host.call_growth) = (calls.into(), growth));
    }

    /// Sets how many of a node's 2.5 calls per second exceed their deadline. Default: 0.
    pub fn set_timeout_rate(&self, node: usize, rate: f64) {
        self.with(node, |node| node.host.timeout_rate = rate);
    }

    /// Sets the memory of a node in bytes. From 25.1 on it reports a smaller total.
    pub fn set_memory(&self, node: usize, used: u64, total: u64) {
        self.with(node, |node| (node.host.memory_used, node.host.memory_total) = (used, total));
    }

    /// Sets the usage and size of a node's data volume in bytes, and the growth of the usage per second.
    pub fn set_disk(&self, node: usize, used: u64, size: u64, growth: f64) {
        self.with(node, |node| {
            (node.host.disk_used, node.host.disk_size, node.host.disk_growth) = (used as f64, size, growth);
        });
    }

    /// Sets the mount point of a data volume. Default: `/var/lib/kurrentdb`, or `/var/lib/eventstore` before 25.0.
    pub fn set_mount(&self, node: usize, mount: impl Into<String>) {
        self.with(node, |node| node.host.mount = mount.into());
    }
}
