//! Signals: those that stop the program, the one that reloads its configuration, and those that it ignores.

use std::io;
#[cfg(unix)]
use std::io::IsTerminal;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::failure::Failure;
#[cfg(unix)]
use crate::program::command;
use crate::run::reload;

/// Signals within this time are one. `timeout` sends two at once, for example.
const TOGETHER: Duration = Duration::from_millis(500);

/// Receives Ctrl-C and SIGTERM, and SIGHUP if its terminal was closed.
pub(crate) struct Stop {
    last: Option<Instant>,
    #[cfg(unix)]
    signals: Signals,
}

#[cfg(unix)]
struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
    hangup: tokio::signal::unix::Signal,
    user_1: tokio::signal::unix::Signal,
    user_2: tokio::signal::unix::Signal,
    /// The number of standard streams that were terminals at the start.
    terminals: usize,
    /// The recipient of a request for each SIGHUP.
    reloads: Option<mpsc::Sender<reload::Request>>,
}

/// Counts the standard streams that are terminals. A closed terminal no longer is one.
#[cfg(unix)]
fn terminals() -> usize {
    let streams = [io::stdin().is_terminal(), io::stdout().is_terminal(), io::stderr().is_terminal()];
    streams.into_iter().filter(|is_terminal| *is_terminal).count()
}

impl Stop {
    /// Installs the handlers. From then on the signals no longer end the process by themselves.
    pub(crate) fn listen() -> Result<Self, Failure> {
        Self::new().map_err(|error| Failure::Failed(format!("cannot install signal handlers: {error}")))
    }

    #[cfg(unix)]
    fn new() -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let signals = Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
            user_1: signal(SignalKind::user_defined1())?,
            user_2: signal(SignalKind::user_defined2())?,
            terminals: terminals(),
            reloads: None,
        };
        Ok(Self { last: None, signals })
    }

    /// Makes SIGHUP request a reload of the configuration, unless its terminal was closed.
    pub(crate) fn reload_on_hangup(&mut self, reloads: mpsc::Sender<reload::Request>) {
        #[cfg(unix)]
        {
            self.signals.reloads = Some(reloads);
        }
        #[cfg(not(unix))]
        drop(reloads);
    }

    /// Waits for a signal and returns its name.
    pub(crate) async fn signal(&mut self) -> &'static str {
        loop {
            let name = self.next().await;
            let last = self.last.replace(Instant::now());
            if last.is_none_or(|last| last.elapsed() >= TOGETHER) {
                return name;
            }
        }
    }

    #[cfg(unix)]
    async fn next(&mut self) -> &'static str {
        let signals = &mut self.signals;
        loop {
            let ignored = tokio::select! {
                _ = signals.interrupt.recv() => return "Ctrl-C",
                _ = signals.terminate.recv() => return "SIGTERM",
                _ = signals.hangup.recv() => {
                    if terminals() < signals.terminals {
                        return "SIGHUP";
                    }
                    if let Some(reloads) = &signals.reloads {
                        // A request that waits already will read the latest file.
                        let _ = reloads.try_send(reload::Request::default());
                        continue;
                    }
                    "SIGHUP"
                }
                _ = signals.user_1.recv() => "SIGUSR1",
                _ = signals.user_2.recv() => "SIGUSR2",
            };
            tracing::warn!(
                "{ignored} is ignored; `{command}` applies a changed configuration",
                command = command("reload")
            );
        }
    }

    #[cfg(not(unix))]
    #[allow(clippy::unnecessary_wraps, reason = "fallible on Unix")]
    fn new() -> io::Result<Self> {
        Ok(Self { last: None })
    }

    #[cfg(not(unix))]
    async fn next(&mut self) -> &'static str {
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
        "Ctrl-C"
    }
}
