//! `tidegate run`.

use std::io;
use std::path::Path;

use tidegate::config::{Config, Storage};
use tidegate::sinks::console::{Screen, escape};
use tracing::Level;

use crate::args::{DEFAULT_FILE, RunArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::location::invocation_for_agent;
use crate::logging;
use crate::program::{self, PROGRAM};
use crate::report::readings::Readings;
use crate::run::configuration::Configuration;
use crate::run::session::or_stopped;
use crate::run::shard::{self, Member};
use crate::run::stop::Stop;
use crate::run::{flags, monitor};
use crate::service::{self, Starter};
use crate::user;

/// Monitors until stopped. Returns a summary of the end.
pub(crate) async fn run(args: RunArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let mut stop = Stop::listen()?;
    let file = args.file();
    let is_default = file.is_none();
    if is_default && args.watch_config {
        let message = format!("--watch-config needs a configuration file: name one, or create {DEFAULT_FILE}");
        return Err(Failure::Usage(message));
    }
    let starter = Starter::of_process();
    program::set_invocation(invocation_for_agent(file, starter, tidegate::base::pod::own()));
    let switch_user = |dir: Option<&Path>| switch_user(dir, starter, screen).map_err(|error| Failure::failed(&error));
    let configuration = if let Some(path) = file {
        flags::check_with_file(&args, path)?;
        let config = Config::read(path).map_err(Failure::Config)?;
        switch_user(config.storage().ok().as_ref().and_then(Storage::dir))?;
        Configuration::build_for_start(path, config, &context.registry)?
    } else {
        switch_user(args.state_dir.as_deref())?;
        Configuration::from_flags(&args, &context.registry)?
    };
    if args.print.json && configuration.plan.integrations().iter().all(|planned| planned.kind() != "console") {
        let note = format!(
            "note: --json prints no events, because {} has no integration with `sink = \"console\"`; for log messages in \
             JSON, use --log-format json",
            configuration.name()
        );
        screen.print(logging::report(Level::WARN, format!("{}\n", escape(&note))));
    }
    // JSON on a terminal is for programs, which cannot handle a line that rewrites itself.
    let has_status_line = !args.print.json;
    if let Some((settings, dir)) = configuration.plan.shared_state().zip(configuration.plan.storage().dir()) {
        let member = Member::new(settings, dir)?;
        return Box::pin(shard::run(configuration, member, args.watch_config, has_status_line, stop, context)).await;
    }
    let readings = (is_default && has_status_line).then(|| Readings::new(screen.clone(), &args.rules));
    let start = configuration.start(context, async |reloader, plan| reloader.first_session(plan, readings).await);
    let (session, mut reloader) = match or_stopped(Box::pin(start), stop.signal()).await {
        Ok(result) => result?,
        Err(signal) => return Ok(format!("Stopped by {signal} before monitoring began.\n")),
    };
    let mut helpers = reloader.accept_requests(&mut stop, args.watch_config);
    helpers.spawn(reloader.run_tests());
    let end = monitor(session, &mut reloader, &mut stop, has_status_line && !is_default, screen).await?;
    helpers.shutdown().await;
    Ok(end.summary())
}

/// Becomes the service's user if root has typed the command for that user's state directory. A unit or a container sets its user
/// on purpose.
fn switch_user(dir: Option<&Path>, starter: Starter, screen: &Screen) -> io::Result<()> {
    let (Some(dir), Starter::Other) = (dir, starter) else { return Ok(()) };
    let Some(user) = user::of_state(dir) else { return Ok(()) };
    let (name, path) = (user.name(), dir.display());
    let note = if name == service::USER && user.run(|| dir.exists()).unwrap_or(false) && user.switch()? {
        format!("note: {PROGRAM} runs as the user {name}, who owns {path}; to stay root, use a `state_dir` of root")
    } else {
        format!(
            "warning: {PROGRAM} stays root, so {name} cannot open the files that it creates in {path}; before you start the agent as \
             {name}, make that user their owner"
        )
    };
    screen.print(logging::report(Level::WARN, format!("{}\n", escape(&note))));
    Ok(())
}
