//! The thread that calls the sinks, so that requests and TLS do not delay the sources and the HTTP server.

use std::future::pending;
use std::io;
use std::sync::LazyLock;
use std::thread;

use tokio::runtime::{Builder, Handle};

/// Returns the runtime of the thread, which runs until the program ends; `None` if it cannot be started.
///
/// It has a runtime of its own. With a shared one, each request moves between threads, which takes a third more CPU time.
pub(crate) fn runtime() -> Option<Handle> {
    static RUNTIME: LazyLock<Option<Handle>> = LazyLock::new(|| {
        let warn = |error: &io::Error| tracing::warn!(%error, "cannot start a thread; the main thread calls the sinks");
        start().inspect_err(warn).ok()
    });
    RUNTIME.clone()
}

fn start() -> io::Result<Handle> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();
    thread::Builder::new().name("tidegate-sinks".to_owned()).spawn(move || runtime.block_on(pending::<()>()))?;
    Ok(handle)
}
