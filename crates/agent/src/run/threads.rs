//! The threads next to the main one, each with a runtime.
//!
//! The main thread runs the router, the sources and the HTTP server. A second thread calls the sinks. The stores and the screen
//! start their own threads.
//!
//! In a shard, one more thread polls and renews the lease, because loading a large state occupies the main thread. Another one
//! sends `monitoring-down`.

use std::future::pending;
use std::io;
use std::sync::LazyLock;
use std::thread;

use tokio::runtime::{Builder, Handle};

use crate::failure::Failure;

/// Returns the runtime that calls the sinks; `None` if it cannot be started.
///
/// With it, requests and TLS do not delay the sources and the HTTP server.
/// With one runtime for both threads, each request moves between threads, which takes a third more CPU time.
pub(crate) fn for_sinks() -> Option<Handle> {
    static RUNTIME: LazyLock<Option<Handle>> = LazyLock::new(|| {
        let warn = |error: &io::Error| tracing::warn!(%error, "cannot start a thread; the main thread calls the sinks");
        try_start("tidegate-sinks").inspect_err(warn).ok()
    });
    RUNTIME.clone()
}

/// Starts a thread that runs until the program ends, and returns its runtime.
pub(crate) fn start(name: &str) -> Result<Handle, Failure> {
    try_start(name).map_err(|error| Failure::Failed(format!("cannot start a thread: {error}")))
}

fn try_start(name: &str) -> io::Result<Handle> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();
    thread::Builder::new().name(name.to_owned()).spawn(move || runtime.block_on(pending::<()>()))?;
    Ok(handle)
}
