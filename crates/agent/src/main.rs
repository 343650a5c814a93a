//! The tidegate agent: monitors database clusters and sends alerts, logs and metrics to your tools.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod args;
mod changes;
mod check;
mod close;
mod configuration;
mod control;
mod counter;
mod dead_letters;
mod explain;
mod failure;
#[cfg(all(feature = "slow-tests", unix))]
mod feed;
mod file_watch;
mod flags;
mod gaps;
mod guide;
mod heartbeat;
mod holds;
mod import;
mod init;
mod integrations;
mod limits;
mod logging;
mod mute;
mod private_file;
mod query;
mod readings;
mod record;
mod reload;
mod repair;
mod replay;
mod route;
mod run;
mod scheduled_tests;
mod session;
mod simulate;
mod sink_thread;
mod state;
mod status;
mod status_line;
mod stop;
mod stores;
mod summary;
#[cfg(unix)]
mod systemd;
mod test;
mod unrouted;

use std::io;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use tidegate::sinks::console::{Output, Screen};
use tracing::Level;

use crate::args::{Args, CloseArgs, Command, StateArgs};
use crate::failure::Failure;
use crate::query::Request;

/// During a burst of alerts, the allocator of glibc takes a fifth of the CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let Args { command } = Args::parse();
    limits::raise_open_files();
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("tidegate: cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    let code = runtime.block_on(run(command));
    // Does not wait for threads that are blocked by an unresponsive volume.
    runtime.shutdown_background();
    code
}

/// Returns the screen for the output of a command, and the one for log messages and errors.
fn screens(command: &Command) -> io::Result<(Screen, Screen)> {
    if matches!(
        command,
        Command::Check(_)
            | Command::Test(_)
            | Command::Repair(_)
            | Command::Init(_)
            | Command::Import(_)
            | Command::Guide { .. }
            | Command::Schema
    ) {
        // Their output is a report, which people save or read with a pager.
        let report = Screen::new(Output::stdout()?, Output::stdout()?)?;
        return Ok((report, Screen::new(Output::nowhere(), Output::stderr()?)?));
    }
    let screen = Screen::standard()?;
    Ok((screen.clone(), screen))
}

/// Runs a command and prints its last message.
async fn run(command: Command) -> ExitCode {
    let (screen, errors) = match screens(&command) {
        Ok(screens) => screens,
        Err(error) => {
            eprintln!("tidegate: cannot open standard output: {error}");
            return ExitCode::FAILURE;
        }
    };
    let name = command.name();
    let run_args = if let Command::Run(args) = &command { Some(&**args) } else { None };
    let result = match logging::start(&errors, run_args) {
        Err(message) => Err(Failure::Variable(message)),
        Ok(()) => match command {
            Command::Run(args) => Box::pin(run::run(*args, &screen)).await,
            Command::Check(args) => check::run(args, &screen).await,
            Command::Test(args) => test::run(args, &screen).await,
            Command::Simulate(args) => simulate::run(args, &screen).await,
            Command::Record(args) => record::run(args, &screen).await,
            Command::Dead(args) => query::run(&args.state, Request::Dead(args.command.into()), &screen).await,
            Command::Close(CloseArgs { file, integration }) => {
                // Needs the settings of the integration, so a state folder alone does not suffice.
                let state = StateArgs { file, state_dir: None };
                query::run(&state, Request::Close(close::Request { integration }), &screen).await
            }
            Command::Replay(args) => query::run(&args.state, Request::Replay((&args).into()), &screen).await,
            Command::Mute(args) => mute::run(args, &screen).await,
            Command::Explain(args) => explain::run(args, &screen).await,
            Command::Route(args) => route::run(args, &screen).await,
            Command::Guide { kind } => guide::run(kind.as_deref()),
            Command::Reload(state) => query::run(&state, Request::Reload, &screen).await,
            Command::Repair(args) => repair::run(&args, &screen),
            Command::Init(args) => init::run(args, &screen),
            Command::Import(args) => import::run(&args),
            Command::Status(args) => query::run(&args, Request::Status, &screen).await,
            Command::Schema => Ok(format!("{:#}", configuration::registry(&screen).schema())),
            Command::Completions { shell } => {
                clap_complete::generate(shell, &mut Args::command(), "tidegate", &mut io::stdout());
                Ok(String::new())
            }
        },
    };
    screen.set_status(None);
    match result {
        Ok(message) => {
            session::print_last(&errors, String::new()).await;
            session::print_last(&screen, logging::report(Level::INFO, message)).await;
            ExitCode::SUCCESS
        }
        Err(failure) => {
            session::print_last(&screen, String::new()).await;
            session::print_last(&errors, logging::report(Level::ERROR, failure.message(name))).await;
            failure.code()
        }
    }
}
