//! `tidegate run`.

use crate::args::{DEFAULT_FILE, RunArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::report::readings::Readings;
use crate::run::configuration::Configuration;
use crate::run::monitor;
use crate::run::session::or_stopped;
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
        Some(path) => Configuration::read_for_start(path, &context.registry)?,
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
