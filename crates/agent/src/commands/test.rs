//! `tidegate test`: sends test messages, like the button "Test integration" of Kurrent Cloud.

use tidegate::config::PlannedIntegration;
use tidegate::event::Severity;
use tidegate::router::{Integration, TestError, send_test};
use tidegate::sinks::console::{Screen, escape};

use crate::args::TestArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::report::probe::{advice, probe};
use crate::run::configuration::Configuration;
use crate::run::session::or_stopped;
use crate::run::stop::Stop;

/// Checks the credentials of the selected integrations and sends a test message to each.
pub(crate) async fn run(args: TestArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let configuration = Configuration::read(&args.file.config, &context.registry)?;
    let all: Vec<&Integration> =
        configuration.plan.integrations().iter().map(PlannedIntegration::integration).collect();
    for name in &args.names {
        configuration.integration(name)?;
    }
    let is_selected =
        |one: &&Integration| args.names.is_empty() || args.names.iter().any(|name| **name == **one.name());
    let severity = args.severity;
    let testing = async {
        let (mut tested, mut failed) = (0_usize, 0_usize);
        for integration in all.into_iter().filter(is_selected) {
            let is_valid = probe(integration, "  Before the test messages:\n", screen).await;
            let passed = is_valid && send(integration, severity, screen).await;
            tested += 1;
            failed += usize::from(!passed);
        }
        (failed, tested)
    };
    let mut stop = Stop::listen()?;
    match or_stopped(testing, stop.signal()).await {
        Ok((0, _)) => Ok("All tests passed.\n".to_owned()),
        Ok((1, 1)) => Err(Failure::Failed("the test failed".to_owned())),
        Ok((failed, tested)) => Err(Failure::Failed(format!("{failed} of {tested} tests failed"))),
        Err(signal) => Err(Failure::Failed(format!("stopped by {signal}; a test issue may still be open"))),
    }
}

/// Sends the test messages and prints the results. Returns whether all were accepted.
async fn send(integration: &Integration, severity: Option<Severity>, screen: &Screen) -> bool {
    let print = |label: &str, result: Result<(), TestError>| match result {
        Ok(()) => screen.say(format!("  sent         {label}\n")),
        Err(error) => {
            let advice = error.kind.map(advice).unwrap_or_default();
            screen.say(format!("  FAILED       {label}: {}\n{advice}", escape(&error.message)));
            if error.leaves_issue {
                screen.say("  next step    close the test issue by hand if it is still open\n");
            }
        }
    };
    screen.say("  Test messages:\n");
    send_test(integration, severity, print).await
}
