//! `tidegate run`.

use std::future::pending;

use tidegate::sinks::console::Screen;

use crate::args::{DEFAULT_FILE, RunArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::report::readings::Readings;
use crate::report::status_line;
use crate::run::configuration::Configuration;
use crate::run::reload::Reloader;
use crate::run::session::{End, RELOAD, Session, or_stopped};
use crate::run::shard::{self, Member};
use crate::run::stop::Stop;

/// Monitors until stopped. Returns a summary of the end.
pub(crate) async fn run(args: RunArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let mut stop = Stop::listen()?;
    let is_default = args.file().is_none();
    if is_default && args.watch_config {
        let message = format!("--watch-config needs a configuration file: name one, or create {DEFAULT_FILE}");
        return Err(Failure::Usage(message));
    }
    let configuration = match args.file() {
        Some(path) => Configuration::read(path, &context.registry)?,
        None => Configuration::from_flags(&args, &context.registry)?,
    };
    if let Some((settings, dir)) = configuration.plan.shared_state().zip(configuration.plan.storage().dir()) {
        let member = Member::new(settings, dir)?;
        return Box::pin(shard::run(configuration, member, args.watch_config, stop, context)).await;
    }
    // JSON on a terminal is for programs, which cannot handle a line that rewrites itself.
    let readings = (is_default && !args.print.json).then(|| Readings::new(screen.clone(), &args.rules));
    let start = configuration.start(context, async |reloader, plan| reloader.first_session(plan, readings).await);
    let (session, mut reloader) = match or_stopped(Box::pin(start), stop.signal()).await {
        Ok(started) => started?,
        Err(signal) => return Ok(format!("Stopped by {signal} before monitoring began.\n")),
    };
    let mut helpers = reloader.accept_requests(&mut stop, args.watch_config);
    helpers.spawn(reloader.run_tests());
    let end = monitor(session, &mut reloader, &mut stop, !is_default, screen).await?;
    helpers.shutdown().await;
    Ok(end.summary())
}

/// Runs `session`, and those that follow after reloads, until the program stops or a router fails.
pub(crate) async fn monitor(
    mut session: Session,
    reloader: &mut Reloader,
    stop: &mut Stop,
    has_status_line: bool,
    screen: &Screen,
) -> Result<End, Failure> {
    loop {
        let (handle, heartbeat, mut next) = (session.router.handle(), session.heartbeat.take(), None);
        let integrations = reloader.report_integrations(handle.clone());
        let task = async {
            let status = status_line::show(&handle, screen, || None);
            let status = async { if has_status_line { status.await } else { pending().await } };
            let beat = async {
                match &heartbeat {
                    Some(heartbeat) => match heartbeat.run(&handle).await {},
                    None => pending().await,
                }
            };
            tokio::select! {
                reason = status => reason,
                reason = beat => reason,
                reason = integrations => reason,
                found = reloader.next(&handle) => {
                    next = Some(found);
                    RELOAD
                }
            }
        };
        match (Box::pin(session.run(screen, stop, task, async |_| {})).await, next) {
            (Ok(end), Some(next)) if end.reason == RELOAD => session = reloader.finish(next),
            (Err(failure @ Failure::Router(_)), Some(next)) if reloader.has_shard() => {
                // The agent continues as a standby, with the new configuration.
                drop(reloader.finish(next));
                return Err(failure);
            }
            (end, _) => return end,
        }
    }
}
