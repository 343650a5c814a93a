//! The floor: a program that moves the same bytes as the agent, but parses, detects and encodes nothing.
//!
//! It is a second process of the benchmark, so that it is measured like the other programs.

use std::fs::File;
use std::io::Write as _;

use serde_json::Value;

use crate::process::Process;
use crate::{logs, metrics};

pub(crate) const ARGUMENT: &str = "--floor";
/// The bytes that share a sync.
pub(crate) const CHUNK: usize = 1 << 20;

/// Starts the floor of `logs` or `metrics`.
pub(crate) fn start(job: &str, config: &Value) -> Process {
    Process::start(std::env::current_exe().expect("a path"), &[ARGUMENT, job], &config.to_string())
}

/// Does the job, and waits to be killed: the peak memory of a process is gone when it exits.
pub(crate) async fn run(job: &str) {
    let config = serde_json::from_slice(&std::fs::read("config").expect("a file")).expect("JSON");
    match job {
        "logs" => logs::floor::run(config).await,
        _ => metrics::floor::run(config).await,
    }
    std::future::pending::<()>().await;
}

pub(crate) struct Store(File);

impl Store {
    pub(crate) fn create() -> Self {
        Self(File::create("store").expect("a file"))
    }

    pub(crate) fn save(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).and_then(|()| self.0.sync_data()).expect("saved");
    }
}
