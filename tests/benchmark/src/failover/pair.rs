//! Two processes that share their alerts: the agents of a shard, or a cluster of Alertmanagers.

use std::net::SocketAddr;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use tokio::time::sleep;

use super::receiver::Receiver;
use crate::process::{Process, reserve_address};

/// Lets the first process become the sender before the second one starts.
const HEAD_START: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Kill,
    Freeze,
    Stop,
}

impl Fault {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kill => "SIGKILL",
            Self::Freeze => "SIGSTOP",
            Self::Stop => "clean stop",
        }
    }
}

pub(super) struct Pair {
    processes: [Process; 2],
    pub(super) addresses: [SocketAddr; 2],
    pub(super) receiver: Receiver,
}

impl Pair {
    /// Starts two agents with the default lease.
    pub(super) async fn agents(database: &str, shard: &str) -> Self {
        Self::start(|_, address, url| {
            let config = format!(
                "[[source]]\ntype = 'alertmanager'\n[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{url}'\n"
            );
            Process::agent_of_shard(address, database, shard, &config)
        })
        .await
    }

    /// Starts two Alertmanagers with the default times of a cluster. They send each alert on its own, at once.
    pub(super) async fn alertmanagers() -> Self {
        let gossip = [reserve_address(), reserve_address()];
        Self::start(|index, address, url| {
            let config = json!({
                "route": { "receiver": "hook", "group_by": ["..."], "group_wait": "0s", "group_interval": "20s" },
                "receivers": [{ "name": "hook", "webhook_configs": [{ "url": url }] }],
            });
            let arguments = [
                "--config.file=config",
                "--storage.path=data",
                &format!("--web.listen-address={address}"),
                &format!("--cluster.listen-address={}", gossip[index]),
                &format!("--cluster.advertise-address={}", gossip[index]),
                &format!("--cluster.peer={}", gossip[1 - index]),
            ];
            Process::start("prometheus-alertmanager", &arguments, &config.to_string())
        })
        .await
    }

    /// Calls `start` with the index and the address of each process, and the URL of its webhook.
    async fn start(start: impl Fn(usize, SocketAddr, &str) -> Process) -> Self {
        let receiver = Receiver::start();
        let start_one = |index: usize| {
            let address = reserve_address();
            (start(index, address, &receiver.url(index)), address)
        };
        let first = start_one(0);
        sleep(HEAD_START).await;
        let second = start_one(1);
        sleep(HEAD_START).await;
        let mut pair = Self { processes: [first.0, second.0], addresses: [first.1, second.1], receiver };
        pair.assert_running();
        pair
    }

    pub(super) fn assert_running(&mut self) {
        self.processes.iter_mut().for_each(Process::assert_running);
    }

    pub(super) fn apply(&mut self, fault: Fault, index: usize) {
        self.assert_running();
        self.processes[index].signal(match fault {
            Fault::Kill => Signal::KILL,
            Fault::Freeze => Signal::STOP,
            Fault::Stop => Signal::TERM,
        });
    }

    pub(super) fn recover(&mut self, fault: Fault, index: usize) {
        let process = &mut self.processes[index];
        if fault == Fault::Freeze {
            process.signal(Signal::CONT);
        } else {
            process.kill();
            process.restart();
        }
    }
}
