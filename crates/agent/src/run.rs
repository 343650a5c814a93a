//! `tidegate run`.

use std::future::pending;

use tokio::task::JoinSet;

use crate::args::{DEFAULT_FILE, RunArgs};
use crate::configuration::Configuration;
use crate::context::Context;
use crate::failure::Failure;
use crate::readings::Readings;
use crate::session::{RELOAD, or_stopped};
use crate::status_line;
use crate::stop::Stop;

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
    // JSON on a terminal is for programs, which cannot handle a line that rewrites itself.
    let readings = (is_default && !args.print.json).then(|| Readings::new(screen.clone(), &args.rules));
    let (mut session, mut reloader) = match or_stopped(configuration.start(readings, context), stop.signal()).await {
        Ok(started) => started?,
        Err(signal) => return Ok(format!("Stopped by {signal} before monitoring began.\n")),
    };
    stop.reload_on_hangup(reloader.requests());
    if args.watch_config {
        reloader.watch_file();
    }
    let mut helpers = JoinSet::new();
    helpers.spawn(reloader.serve_control());
    helpers.spawn(reloader.run_tests());
    loop {
        let (handle, heartbeat, mut next) = (session.router.handle(), session.heartbeat.take(), None);
        let task = async {
            let status = status_line::show(&handle, screen, || None);
            let status = async { if is_default { pending().await } else { status.await } };
            let beat = async {
                match &heartbeat {
                    Some(heartbeat) => match heartbeat.run(&handle).await {},
                    None => pending().await,
                }
            };
            tokio::select! {
                reason = status => reason,
                reason = beat => reason,
                found = reloader.next(&handle) => {
                    next = Some(found);
                    RELOAD
                }
            }
        };
        let end = Box::pin(session.run(screen, &mut stop, task, async |_| {})).await?;
        match next {
            Some(next) if end.reason == RELOAD => session = reloader.finish(next),
            _ => {
                helpers.shutdown().await;
                return Ok(end.summary());
            }
        }
    }
}
