//! The commands, one module for each. This module opens the output, starts the log, and prints the result.
//!
//! A command does not import another command. Shared code is in `run`, in `report` or at the top of the crate.

mod ack;
mod check;
mod close;
mod completions;
mod dead;
mod demo;
mod explain;
mod guide;
mod health;
mod import;
mod init;
mod manual_page;
mod metrics;
mod mute;
mod preview;
mod record;
mod reload;
mod repair;
mod replay;
mod route;
mod run;
mod schema;
pub(crate) mod simulate;
mod state;
mod status;
mod test;
mod test_rule;

use std::io;
use std::process::ExitCode;

use tidegate::config::Registry;
use tidegate::sinks::console::{Output, Screen};
use tracing::Level;

use crate::args::{Command, PrintArgs};
use crate::context::Context;
use crate::failure::{Failure, without_typed_passwords};
use crate::location::Location;
use crate::program::{self, PROGRAM};
use crate::run::session;
use crate::run::stop::Stop;
use crate::{hint, logging};

/// Returns the screen for the output of a command, and the one for log messages and errors.
fn screens(command: &Command) -> io::Result<(Screen, Screen)> {
    if matches!(
        command,
        Command::Check(_)
            | Command::Test(_)
            | Command::Preview(_)
            | Command::Repair(_)
            | Command::State(_)
            | Command::Init(_)
            | Command::Import(_)
            | Command::Guide { .. }
            | Command::Schema
            | Command::Completions { .. }
            | Command::ManualPage
    ) {
        // Their output is a report, which people save or read with a pager.
        let report = Screen::new(Output::stdout()?, Output::stdout()?)?;
        return Ok((report, Screen::new(Output::nowhere(), Output::stderr()?)?));
    }
    let screen = Screen::standard()?;
    Ok((screen.clone(), screen))
}

/// Runs a command and prints its last message.
pub(crate) async fn run(command: Command, registry: Registry) -> ExitCode {
    let (screen, errors) = match screens(&command) {
        Ok(screens) => screens,
        Err(error) => {
            eprintln!("{PROGRAM}: cannot open standard output: {error}");
            return ExitCode::FAILURE;
        }
    };
    let print = if let Command::Run(args) = &command { args.print } else { PrintArgs::default() };
    let context = Context::new(registry, screen.clone(), Location::of(&command), print);
    if context.file != Location::Unused {
        program::set_invocation(context.file.invocation());
    }
    let name = command.name();
    let is_agent = matches!(command, Command::Run(_) | Command::Demo | Command::Simulate(_));
    let started = logging::start(&errors, &command);
    if let Some(hint) = hint::of(&command) {
        errors.print(logging::report(Level::WARN, hint));
    }
    let note = context.file.note_on_service().await;
    let checked =
        started.map_err(Failure::Variable).and_then(|()| context.file.check_machine(&command, &context.registry));
    let result = match checked {
        Err(failure) => Err(failure),
        Ok(()) => dispatch(command, &context).await,
    };
    screen.set_status(None);
    let code = result.as_ref().map_or_else(Failure::code, |_| ExitCode::SUCCESS);
    let (first, last, message) = match result {
        Ok(message) => (&errors, &screen, logging::report(Level::INFO, message)),
        Err(failure) => {
            (&screen, &errors, logging::report(Level::ERROR, without_typed_passwords(failure.message(name))))
        }
    };
    if is_agent {
        // An agent must stop even if its output is blocked.
        session::print_last(first, String::new()).await;
        session::print_last(last, message).await;
        return code;
    }
    let printing = async {
        first.flush().await;
        last.print(message);
        last.flush().await;
        if let Some(note) = note {
            errors.print(note);
            errors.flush().await;
        }
    };
    // A pager may read much later, so only a signal ends the wait.
    session::or_stopped(printing, stop_signal()).await.map_or(ExitCode::FAILURE, |()| code)
}

/// Waits for a signal. Once a command has listened for signals, they no longer end the process by themselves.
async fn stop_signal() -> &'static str {
    match Stop::listen() {
        Ok(mut stop) => stop.signal().await,
        Err(_) => std::future::pending().await,
    }
}

/// Calls the function of a command. Returns its last message.
async fn dispatch(command: Command, context: &Context) -> Result<String, Failure> {
    match command {
        Command::Run(args) => Box::pin(run::run(*args, context)).await,
        Command::Check(args) => Box::pin(check::run(args, context)).await,
        Command::Test(args) => Box::pin(test::run(args, context)).await,
        Command::Preview(args) => preview::run(&args, context),
        Command::Metrics(args) => metrics::run(args, context).await,
        Command::TestRule(args) => test_rule::run(&args, context),
        Command::Demo => Box::pin(demo::run(context)).await,
        Command::Simulate(args) => Box::pin(simulate::run(args, context)).await,
        Command::Record(args) => record::run(args, context).await,
        Command::Dead(args) => dead::run(args, context).await,
        Command::Close(args) => close::run(args, context).await,
        Command::Replay(args) => replay::run(args, context).await,
        Command::Ack(args) => ack::run(args, context).await,
        Command::Mute(args) => mute::run(args, context).await,
        Command::Explain(args) => explain::run(args, context).await,
        Command::Route(args) => route::run(args, context).await,
        Command::Guide { kind } => guide::run(kind.as_deref(), &context.registry),
        Command::Reload(args) => reload::run(&args, context).await,
        Command::Repair(args) => repair::run(&args, context),
        Command::State(args) => Box::pin(state::run(args, context)).await,
        Command::Init(args) => Box::pin(init::run(args, context)).await,
        Command::Import(args) => import::run(&args),
        Command::Health(args) => Box::pin(health::run(args, context)).await,
        Command::Status(args) => status::run(args, context).await,
        Command::Schema => Ok(schema::run(&context.registry)),
        Command::Completions { shell } => Ok(completions::run(shell)),
        Command::ManualPage => manual_page::run(),
    }
}
