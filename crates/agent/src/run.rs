//! The running agent: its configuration, stores, reloads and shard, and the requests that it answers.

pub(crate) mod certificate;
pub(crate) mod changes;
pub(crate) mod configuration;
pub(crate) mod control;
mod file_watch;
pub(crate) mod flags;
mod heartbeat;
pub(crate) mod integrations;
pub(crate) mod reload;
pub(crate) mod requests;
mod rights;
pub(crate) mod scheduled_tests;
pub(crate) mod session;
pub(crate) mod shard;
pub(crate) mod simulation;
pub(crate) mod socket;
pub(crate) mod state;
pub(crate) mod stop;
mod stores;
#[cfg(unix)]
mod systemd;
mod threads;
mod unusable;

use std::future::pending;

use tidegate::sinks::console::Screen;
use tokio::time::Instant;

use self::reload::Reloader;
use self::session::{End, RELOAD, Session};
use self::stop::Stop;
use crate::failure::Failure;
use crate::report::status_line;

/// Runs `session`, and those that follow after reloads, until the program stops or a router fails.
pub(crate) async fn monitor(
    mut session: Session,
    reloader: &mut Reloader,
    stop: &mut Stop,
    has_status_line: bool,
    screen: &Screen,
) -> Result<End, Failure> {
    let former_pagers = reloader.former_pagers.clone();
    let mut heartbeat_timers = heartbeat::Timers::new();
    let mut unusable_since = None;
    loop {
        let (handle, heartbeat, mut next) = (session.router.handle(), session.heartbeat.take(), None);
        let integrations = reloader.report_integrations(handle.clone());
        let settings = std::mem::take(&mut session.unusable);
        unusable_since = (!settings.is_empty()).then(|| unusable_since.unwrap_or_else(Instant::now));
        let task = async {
            let status = status_line::show(&handle, screen, || None);
            let status = async { if has_status_line { status.await } else { pending().await } };
            let beat = async {
                match &heartbeat {
                    Some(heartbeat) => match heartbeat.run(&handle, &mut heartbeat_timers).await {},
                    None => pending().await,
                }
            };
            tokio::select! {
                reason = status => reason,
                reason = beat => reason,
                reason = integrations => reason,
                never = former_pagers.run(&handle) => match never {},
                reason = unusable::report::<&str>(&settings, unusable_since, &handle) => reason,
                found = reloader.next(&handle) => {
                    next = Some(found);
                    RELOAD
                }
            }
        };
        let before_stop = async |handle: &_| former_pagers.collect(handle).await;
        match (Box::pin(session.run(screen, stop, task, before_stop)).await, next) {
            (Ok(end), Some(next)) if end.reason == RELOAD => session = reloader.finish(next),
            (Err(failure @ Failure::Router(_)), Some(next)) if reloader.has_shard() => {
                // The agent continues as a standby, with the new configuration.
                drop(reloader.finish(next));
                return Err(failure);
            }
            (end, _) => return end.inspect(|_| former_pagers.warn()),
        }
    }
}
