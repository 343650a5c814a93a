//! A running router, from the start to the final summary.

use std::fmt::Write as _;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tidegate::router::{Handle, Integration, Leftover, Router, RouterError, Snapshot};
use tidegate::sinks::console::{Screen, escape};
use tidegate::status::Bound;
use tokio::sync::oneshot;
use tokio::task::{JoinError, JoinHandle, JoinSet};
use tokio::time::timeout;

use crate::failure::{Failure, chain};
use crate::report::status::problem;
use crate::run::heartbeat::Heartbeat;
use crate::run::requests::Tools;
use crate::run::requests::close::close_deleted;
use crate::run::stop::Stop;
#[cfg(unix)]
use crate::run::systemd;
use crate::run::unusable::Unusable;

/// The timeout for printing the last message.
const LAST_MESSAGE: Duration = Duration::from_millis(500);
/// How long a reload waits for running deliveries. New ones wait as long, and the next router repeats unfinished ones.
const HANDOVER: Duration = Duration::from_secs(5);
/// The most open issues in the last message.
const MOST_LISTED: usize = 100;

/// The reason to stop when a session with a new configuration follows.
pub(crate) const RELOAD: &str = "a reload";

/// A router that is ready to run, with its HTTP server.
pub(crate) struct Session {
    pub(crate) router: Router,
    /// The HTTP server.
    pub(crate) server: Option<Bound>,
    /// The separate server for node agents.
    pub(crate) node_server: Option<Bound>,
    /// Runs until the session is stopped.
    pub(crate) heartbeat: Option<Heartbeat>,
    /// The tools for the stored state; `None` if it is in memory.
    pub(crate) tools: Option<Arc<Tools>>,
    /// The integrations that clients have deleted. Their alerts are closed before the router starts.
    pub(crate) deleted: Vec<Integration>,
    /// The settings that the session runs without.
    pub(crate) unusable: Vec<Unusable>,
}

impl Session {
    /// Runs until a signal arrives, `task` returns a reason to stop, or standard output is closed. `before_stop` runs
    /// before the router stops.
    ///
    /// # Errors
    /// If the router ended by itself, standard output was closed, or a second signal arrived.
    pub(crate) async fn run(
        self,
        screen: &Screen,
        stop: &mut Stop,
        task: impl Future<Output = &'static str>,
        before_stop: impl AsyncFnOnce(&Handle),
    ) -> Result<End, Failure> {
        if let Some(tools) = &self.tools {
            close_deleted(tools.state.records(), self.deleted).await;
        }
        let handle = self.router.handle();
        let is_in_memory = self.tools.is_none();
        let outcome = match &self.tools {
            Some(tools) if tools.member.is_some() => "saved for later",
            Some(_) => "sent after the next start",
            None => "lost",
        };
        let mut running = tokio::spawn(self.router.run());
        let mut servers = [self.server, self.node_server].map(Server::start);
        #[cfg(unix)]
        let mut watchdog = JoinSet::new();
        #[cfg(unix)]
        watchdog.spawn(systemd::report(handle.clone()));
        let member = self.tools.as_ref().and_then(|tools| tools.member.clone());
        let mut pulse = JoinSet::new();
        if let Some(member) = &member {
            pulse.spawn(Arc::clone(member).watch_router(handle.clone()));
        }
        let mut reason = tokio::select! {
            ended = &mut running => return Err(Failure::Router(ended_early(ended))),
            signal = stop.signal() => Some(signal),
            reason = task => Some(reason),
            () = screen.gone() => None,
        };
        screen.set_status(None);
        drop(pulse);
        if let Some(member) = &member {
            member.router_changes();
        }
        let is_reload = reason == Some(RELOAD);
        #[cfg(unix)]
        if !is_reload {
            systemd::report_stop();
        }
        let stopping = async {
            // In a shard, the next active agent delivers the rest, so it need not wait for a failing service.
            if is_reload || member.is_some() {
                // The server accepts alerts meanwhile. If the router has ended, its result has the error.
                let _ = handle.prepare_handover(HANDOVER).await;
                // New requests wait for the next server instead of failing.
                join_all(servers.iter_mut().map(Server::stop)).await;
            }
            before_stop(&handle).await;
            let snapshot = handle.snapshot().await.ok();
            handle.stop();
            let ended = (&mut running).await;
            join_all(servers.iter_mut().map(Server::stop)).await;
            (snapshot, ended)
        };
        let mut stopping = pin!(stopping);
        let (snapshot, ended) = loop {
            tokio::select! {
                ended = &mut stopping => break ended,
                // Without a state folder, the next router gets the signal, because this one no longer delivers.
                signal = stop.signal(), if !(is_reload && is_in_memory) => match reason {
                    Some(RELOAD) => reason = Some(signal),
                    _ => return Err(Failure::Failed(format!(
                        "stopped by a second {signal}; pending deliveries were not awaited"
                    ))),
                }
            }
        };
        match (reason, ended) {
            (Some(reason), Ok(Ok(leftover))) => Ok(End { reason, snapshot, leftover, outcome }),
            (None, _) => Err(Failure::Failed("standard output was closed; stopped".to_owned())),
            (Some(RELOAD), ended) => Err(Failure::Router(ended_early(ended))),
            (Some(_), ended) => Err(Failure::Failed(ended_early(ended))),
        }
    }
}

/// A running HTTP server. When it is dropped, it stops in the background.
pub(crate) struct Server {
    stop: Option<oneshot::Sender<()>>,
    task: Option<JoinHandle<()>>,
}

impl Server {
    pub(crate) fn start(bound: Option<Bound>) -> Self {
        let (stop, stopped) = oneshot::channel::<()>();
        let task = bound.map(|bound| {
            tokio::spawn(async move {
                let until_stopped = async move {
                    let _ = stopped.await; // also returns if the sender was dropped
                };
                if let Err(error) = bound.serve(until_stopped).await {
                    tracing::error!(error = &error as &dyn std::error::Error, "the HTTP server failed");
                }
            })
        });
        Self { stop: Some(stop), task }
    }

    /// Stops the server, unless it has stopped.
    pub(crate) async fn stop(&mut self) {
        drop(self.stop.take());
        if let Some(task) = self.task.take() {
            let _ = task.await; // it logs its errors
        }
    }
}

fn ended_early(ended: Result<Result<Leftover, RouterError>, JoinError>) -> String {
    match ended {
        Ok(Ok(_)) => "the router stopped unexpectedly".to_owned(),
        Ok(Err(error)) => chain(&error),
        Err(error) => format!("the router failed: {error}"),
    }
}

/// Returns the output of `work`, or the signal that arrived first.
pub(crate) async fn or_stopped<T>(
    work: impl Future<Output = T>,
    signal: impl Future<Output = &'static str>,
) -> Result<T, &'static str> {
    tokio::select! {
        done = work => Ok(done),
        signal = signal => Err(signal),
    }
}

/// Prints the last message. Writes directly to standard error if the screen is blocked by a reader of standard output
/// that does not read.
pub(crate) async fn print_last(screen: &Screen, text: String) {
    screen.print(text.clone());
    if timeout(LAST_MESSAGE, screen.flush()).await.is_err() {
        let printed = tokio::task::spawn_blocking(move || eprint!("{text}"));
        let _ = timeout(LAST_MESSAGE, printed).await;
    }
}

/// The state when everything had stopped.
pub(crate) struct End {
    pub(crate) reason: &'static str,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) leftover: Leftover,
    /// The fate of undelivered events, such as `lost`.
    pub(crate) outcome: &'static str,
}

impl End {
    /// Summarises the open issues, missing measurements and undelivered events.
    pub(crate) fn summary(&self) -> String {
        let issues = self.snapshot.as_ref().map(|snapshot| snapshot.issues.as_slice()).unwrap_or_default();
        let mut text = match issues.len() {
            0 => format!("Stopped by {}. No issues are open.\n", self.reason),
            1 => format!("Stopped by {}. 1 issue is open:\n", self.reason),
            open => format!("Stopped by {}. {open} issues are open:\n", self.reason),
        };
        // Writing to a String cannot fail.
        for issue in issues.iter().take(MOST_LISTED) {
            let _ = writeln!(text, "  {:<8}  {}", issue.severity.as_str(), escape(&issue.summary));
        }
        if issues.len() > MOST_LISTED {
            let _ = writeln!(text, "  and {} more", issues.len() - MOST_LISTED);
        }
        let missing = self.snapshot.as_ref().map(|snapshot| snapshot.missing_data.as_slice()).unwrap_or_default();
        if !missing.is_empty() {
            text.push_str("Not measured:\n");
        }
        for row in missing {
            let _ = writeln!(text, "  {}: {}", escape(&row.resource.to_string()), escape(&row.reason));
        }
        text.push_str(&self.undelivered());
        text
    }

    /// Lists failing integrations and undelivered events, one line each.
    pub(crate) fn undelivered(&self) -> String {
        let mut text = String::new();
        for integration in self.snapshot.iter().flat_map(|snapshot| &snapshot.integrations) {
            let Some((state, cause)) = problem(&integration.health) else { continue };
            // Writing to a String cannot fail.
            let _ = writeln!(text, "Integration {} was {state}: {}", integration.name, escape(cause));
        }
        let outcome = self.outcome;
        for (name, issues, others) in &self.leftover.integrations {
            let _ = writeln!(
                text,
                "Not delivered to {name}, {outcome}: issues and notifications {issues}, logs and metrics {others}."
            );
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn signal_interrupts_a_hanging_start() {
        assert_eq!(or_stopped(pending::<()>(), ready("SIGTERM")).await, Err("SIGTERM"));
        assert_eq!(or_stopped(ready(1), pending()).await, Ok(1));
    }
}
