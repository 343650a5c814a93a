//! `tidegate check`.

mod rules;

use std::time::Duration;

use tidegate::config::ConfiguredSource;
use tidegate::router::Integration;
use tidegate::sink::{Probe, SinkError, SinkErrorKind};
use tidegate::sinks::console::{Screen, escape};
use tokio::time::timeout;

use crate::args::CheckArgs;
use crate::commands::import;
use crate::context::Context;
use crate::failure::Failure;
use crate::query::Request;
use crate::report::summary;
use crate::run::configuration::Configuration;
use crate::run::session::or_stopped;
use crate::run::stop::Stop;
use crate::run::{certificate, control, shard};

/// The timeout of a request, the same as in the router. Sinks that use the network have shorter ones.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Validates a file, and with `--probe` the credentials of its integrations and the figures that its sources measure.
pub(crate) async fn run(args: CheckArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let configuration = Configuration::read(args.file(), &context.registry)?;
    let plan = &configuration.plan;
    configuration.check_proxy().map_err(|error| Failure::failed(&error))?;
    let tls = certificate::read(plan)?;
    certificate::check_expiry(tls.as_ref())?;
    plan.shared_state().map(shard::check).transpose()?;
    let mut text = format!("{} is valid:\n{}", escape(&configuration.name()), summary::components(plan, args.verbose));
    if let Some(address) = plan.status() {
        summary::Server::new(plan, tls.as_ref()).describe(&mut text, address);
    }
    summary::state(&mut text, plan.storage().dir(), plan.shared_state());
    if !args.verbose {
        text.push_str("Use --verbose to list the limits of all detectors.\n");
    }
    // At the end, where people look.
    let mut warnings = summary::warnings(plan) + &import::warnings(args.file()) + &left_open(&configuration).await;
    if !args.probe {
        return Ok(text + &warnings);
    }
    screen.say(text);
    let integrations = configuration.integrations();
    let mut plan = configuration.plan;
    let rules = rules::take(&mut plan);
    let probing = async {
        let mut failures = Vec::new();
        if let Some(settings) = plan.shared_state()
            && !shard::probe(settings, plan.storage().dir(), screen).await
        {
            failures.push(format!("shard {}", settings.shard()));
        }
        for source in plan.sources() {
            if !probe_source(source, screen).await {
                failures.push(format!("source {}", escape(source.source().name())));
            }
        }
        warnings.push_str(&rules::probe(rules, &plan, screen).await);
        let mut failed_integrations = 0_usize;
        for integration in &integrations {
            failed_integrations += usize::from(!probe(integration, screen).await);
        }
        if failed_integrations > 0 {
            failures.push(format!("{failed_integrations} of {} integrations", integrations.len()));
        }
        failures
    };
    let mut stop = Stop::listen()?;
    match or_stopped(probing, stop.signal()).await {
        Ok(failures) if failures.is_empty() => Ok(warnings),
        Ok(failures) => {
            screen.say(warnings);
            Err(Failure::Failed(format!("{} failed the check", failures.join(" and "))))
        }
        Err(signal) => Err(Failure::Failed(format!("stopped by {signal}"))),
    }
}

/// Asks the running agent about the alerts of integrations that are no longer in the file.
async fn left_open(configuration: &Configuration) -> String {
    let Some(dir) = configuration.plan.storage().dir().filter(|dir| dir.exists()) else { return String::new() };
    let integrations = configuration.integrations().iter().map(|one| one.name().to_string()).collect();
    let answer = control::send(dir, &Request::LeftOpen { integrations }).await;
    answer.ok().and_then(Result::ok).unwrap_or_default()
}

/// Queries the system that a source monitors and prints the result. Returns whether it can be read.
async fn probe_source(source: &ConfiguredSource, screen: &Screen) -> bool {
    let Some(inspection) = source.inspect().await else { return true };
    screen.say(format!("{}:\n", source.source().name()));
    if inspection.failures.is_empty() && inspection.notes.is_empty() {
        screen.say("  ok           all requests succeed\n");
    }
    for failure in &inspection.failures {
        screen.say(format!("  FAILED       {}\n", escape(failure)));
    }
    for note in &inspection.notes {
        screen.say(format!("  not measured {}\n", escape(note)));
    }
    inspection.failures.is_empty()
}

/// Checks the credentials of an integration and prints the result. Returns whether they are valid.
pub(crate) async fn probe(integration: &Integration, screen: &Screen) -> bool {
    let sink = integration.sink();
    screen.say(format!("{} ({}):\n", integration.name(), escape(sink.profile().destination())));
    if !print_probe(with_timeout(sink.probe()).await, screen) {
        return false;
    }
    let Some(listener) = sink.listener() else { return true };
    print_probe(with_timeout(listener.probe()).await, screen)
}

/// Prints the result of a probe. Returns whether it has passed.
fn print_probe(result: Result<Probe, SinkError>, screen: &Screen) -> bool {
    match result {
        Ok(probe) => {
            for fact in probe.proven() {
                screen.say(format!("  ok           {}\n", escape(fact)));
            }
            for fact in probe.unproven() {
                screen.say(format!("  not checked  {}\n", escape(fact)));
            }
            true
        }
        Err(error) => {
            screen.say(format!("  FAILED       {}\n{}", escape(&error.words()), advice(error.kind())));
            screen.say("  not checked  deliveries: nothing was sent\n");
            false
        }
    }
}

/// Returns the next step for errors whose message does not contain it.
pub(crate) fn advice(kind: SinkErrorKind) -> String {
    let advice = match kind {
        SinkErrorKind::Unreachable => "check the address, port and `https` in the file, and any firewall or proxy",
        SinkErrorKind::Unconfirmed => {
            "check whether the message arrived; if not, check the address in the file and try again"
        }
        SinkErrorKind::Throttled => {
            "wait as long as the message says and try again; other programs may use the same key"
        }
        SinkErrorKind::Unavailable => "try again later: the service or a proxy has an internal error",
        SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured | SinkErrorKind::Gone => return String::new(),
    };
    format!("  next step    {advice}\n")
}

/// Waits for a sink, for two minutes at most.
pub(crate) async fn with_timeout<T>(response: impl Future<Output = Result<T, SinkError>>) -> Result<T, SinkError> {
    let late = || SinkError::new(SinkErrorKind::Unconfirmed, format!("no response within {} s", TIMEOUT.as_secs()));
    timeout(TIMEOUT, response).await.unwrap_or_else(|_| Err(late()))
}
