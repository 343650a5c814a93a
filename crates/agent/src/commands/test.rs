//! `tidegate test`: sends test messages, like the button "Test integration" of Kurrent Cloud.

use chrono::TimeDelta;
use tidegate::config::PlannedIntegration;
use tidegate::event::figure;
use tidegate::router::{Integration, TestError, send_test, send_test_until};
use tidegate::sinks::console::{Screen, escape};
use tokio::time::timeout;

use crate::args::TestArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::report::probe::{advice, probe};
use crate::report::routing::missing_logs;
use crate::run::configuration::Configuration;
use crate::run::session::or_stopped;
use crate::run::stop::Stop;

/// Checks the credentials of the selected integrations and sends a test message to each.
pub(crate) async fn run(args: TestArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let configuration = Configuration::read(context.file.path(), &context.registry)?;
    let unreadable = configuration.unreadable_for_service().await;
    screen.print(unreadable.clone());
    let all: Vec<&Integration> =
        configuration.plan.integrations().iter().map(PlannedIntegration::integration).collect();
    for name in &args.names {
        configuration.integration(name)?;
    }
    let is_selected =
        |one: &&Integration| args.names.is_empty() || args.names.iter().any(|name| **name == **one.name());
    let mut stop = Stop::listen()?;
    let mut interruption = None;
    let (mut tested, mut failed) = (0_usize, 0_usize);
    for integration in all.into_iter().filter(is_selected) {
        if let Some(signal) = interruption {
            return Err(Failure::Failed(format!("stopped by {signal} before the test of {}", integration.name())));
        }
        let probing = probe(integration, "  Before the test messages:\n", screen);
        let mut passed = or_stopped(probing, stop.signal()).await.map_err(stopped)?;
        if passed {
            (passed, interruption) = send(integration, &args, screen, &mut stop).await?;
        }
        tested += 1;
        failed += usize::from(!passed);
    }
    match (failed, tested) {
        (0, _) if !unreadable.is_empty() => Err(Failure::Failed(
            "the messages were sent as root, but the service cannot read the files in the warnings above".to_owned(),
        )),
        (0, _) => Ok(missing_logs(&configuration.plan, is_selected) + "All tests passed.\n"),
        (1, 1) => Err(Failure::Failed("the test failed".to_owned())),
        _ => Err(Failure::Failed(format!("{failed} of {tested} tests failed"))),
    }
}

fn stopped(signal: &str) -> Failure {
    Failure::Failed(format!("stopped by {signal}; a test issue may still be open"))
}

/// Sends the test messages and prints the results.
///
/// Returns whether all were accepted, and the signal that closed the test issue early, if any.
async fn send(
    integration: &Integration,
    args: &TestArgs,
    screen: &Screen,
    stop: &mut Stop,
) -> Result<(bool, Option<&'static str>), Failure> {
    let print = |label: &str, result: Result<(), TestError>| match result {
        Ok(()) => screen.print(format!("  sent         {label}\n")),
        Err(error) => {
            let advice = error.kind.map(advice).unwrap_or_default();
            screen.print(format!("  FAILED       {label}: {}\n{advice}", escape(&error.message)));
            if error.leaves_issue {
                screen.print("  next step    close the test issue by hand if it is still open\n");
            }
        }
    };
    screen.print("  Test messages:\n");
    if args.severity.is_none() {
        let sending = send_test(integration, None, print);
        let passed = or_stopped(sending, stop.signal()).await.map_err(stopped)?;
        return Ok((passed, None));
    }
    let mut interruption = None;
    let wait = async {
        let duration = figure::span(TimeDelta::from_std(args.duration).unwrap_or(TimeDelta::MAX));
        screen.print(format!("  waiting      the issue stays open for {duration}; press Ctrl-C to close it now\n"));
        interruption = timeout(args.duration, stop.signal()).await.ok();
    };
    let mut abort = Stop::listen()?;
    let second_signal = async {
        abort.signal().await;
        abort.signal().await
    };
    let sending = send_test_until(integration, args.severity, wait, print);
    let passed = or_stopped(sending, second_signal).await.map_err(stopped)?;
    Ok((passed, interruption))
}
