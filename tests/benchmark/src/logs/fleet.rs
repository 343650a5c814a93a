//! Many nodes that write logs at a steady rate, each to its own stream of CloudWatch Logs.

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use chrono::Utc;
use tempfile::TempDir;

use super::file::line;
use crate::http::Server;
use crate::process::{Process, reserve_address};

pub(crate) const NODES: usize = 300;
const LINES_PER_SECOND: usize = 10;
const WARM_UP_SECONDS: usize = 10;
const SECONDS: usize = 30;
const ACCEPTED: &[u8] = b"HTTP/1.1 200 X\r\nx-amzn-requestid: 1\r\ncontent-length: 2\r\n\r\n{}";

/// A receiver like CloudWatch Logs.
pub(crate) struct LogService {
    server: Server,
    /// The number of received lines.
    pub(crate) lines: Arc<AtomicUsize>,
}

impl LogService {
    pub(crate) fn start(delay: Duration) -> Self {
        let lines = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&lines);
        let server = Server::with_delay(delay, move |request| {
            counter.fetch_add(memchr::memmem::find_iter(&request.body, "{\"timestamp\":").count(), Ordering::Relaxed);
            Some(ACCEPTED.into())
        });
        Self { server, lines }
    }

    /// Returns the table of an integration that sends all logs to it.
    pub(crate) fn integration(&self) -> String {
        format!(
            "[[integration]]\nname = 'logs'\nsink = 'cloudwatch-logs'\nsource = 'logs'\ngroup_name = 'benchmark'\n\
             region = 'eu-west-1'\naccess_key_id = 'benchmark'\nsecret_access_key = 'benchmark'\nendpoint = 'http://{}'\n",
            self.server.address
        )
    }
}

/// Returns the lines a second that reach a service with this delay.
pub(crate) async fn rate(delay: Duration) -> f64 {
    let service = LogService::start(delay);
    let mut config = service.integration();
    let directories: Vec<TempDir> = (0..NODES).map(|_| TempDir::new().expect("a directory")).collect();
    let mut files = Vec::new();
    for (node, directory) in directories.iter().enumerate() {
        let path = directory.path().join("log20260725.json");
        files.push(File::create(&path).expect("a file"));
        let _ = write!(
            config,
            "[[source]]\ntype = 'tail'\nname = 'n{node}'\ncluster = 'c{}'\nnode = 'n{node}:2113'\npath = '{}'\n",
            node / 3,
            path.display()
        );
    }
    let mut agent = Process::agent(reserve_address(), &config);
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    for second in 0..=WARM_UP_SECONDS + SECONDS {
        seconds.tick().await;
        if second == WARM_UP_SECONDS {
            service.lines.store(0, Ordering::Relaxed);
        }
        let lines: String = (0..LINES_PER_SECOND).map(|number| line(number, Utc::now())).collect();
        for file in &mut files {
            file.write_all(lines.as_bytes()).expect("written");
        }
    }
    agent.assert_running();
    service.lines.load(Ordering::Relaxed) as f64 / SECONDS as f64
}
