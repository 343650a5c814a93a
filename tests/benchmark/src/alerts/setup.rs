//! A running program with its receiver.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use tokio::time::sleep;

use super::PER_REQUEST;
use super::receiver::Receiver;
use crate::http::Connection;
use crate::process::{Process, reserve_address};

#[derive(Clone, Copy)]
pub(super) enum Program {
    Alertmanager,
    Tidegate,
}

impl Program {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Alertmanager => "Alertmanager",
            Self::Tidegate => "tidegate",
        }
    }
}

pub(super) struct Setup {
    pub(super) process: Process,
    pub(super) address: SocketAddr,
    pub(super) receiver: Receiver,
}

impl Setup {
    /// Starts a program. `config` returns its routes for the URL of the receiver.
    pub(super) async fn start(program: Program, config: impl FnOnce(&str) -> String) -> Self {
        Self::start_with(|address, url| match program {
            Program::Alertmanager => {
                let listen = format!("--web.listen-address={address}");
                let arguments = ["--config.file=config", "--storage.path=data", "--cluster.listen-address=", &listen];
                Process::start("prometheus-alertmanager", &arguments, &config(url))
            }
            Program::Tidegate => {
                Process::agent(address, &format!("[[source]]\ntype = 'alertmanager'\n{}", config(url)))
            }
        })
        .await
    }

    /// Calls `start` with the address for the program and the URL of the receiver.
    pub(super) async fn start_with(start: impl FnOnce(SocketAddr, &str) -> Process) -> Self {
        let receiver = Receiver::start();
        let address = reserve_address();
        let mut process = start(address, &format!("http://{}/", receiver.address()));
        sleep(Duration::from_secs(1)).await;
        process.assert_running();
        Self { process, address, receiver }
    }

    pub(super) async fn connect(&self) -> Connection {
        Connection::open(self.address).await
    }

    /// Posts items, one request after the other. Returns when each request began.
    pub(super) async fn send(&self, count: usize, item: fn(usize) -> Value) -> Vec<Instant> {
        let body = |first: usize| (first..first + PER_REQUEST).map(item).collect::<Value>().to_string();
        let bodies: Vec<String> = (0..count).step_by(PER_REQUEST).map(body).collect();
        let mut connection = self.connect().await;
        let mut sent = Vec::new();
        for body in &bodies {
            sent.push(Instant::now());
            connection.post(super::API, body).await;
        }
        sent
    }
}
