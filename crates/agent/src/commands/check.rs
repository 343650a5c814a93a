//! `tidegate check`.

mod cluster;
mod local;
mod overrides;
mod round;
mod rules;
mod series;

use std::fs::File;
use std::path::Path;

use tidegate::base::text;
use tidegate::config::{ConfiguredSource, Plan, PlannedIntegration};
use tidegate::event::Resource;
use tidegate::router::routing::FoundNames;
use tidegate::sinks::console::{Screen, escape};
use tidegate::source::Inspection;
use tidegate::status::cluster_in_token;
use tidegate_import::lost_destinations;

use self::round::Round;
use self::series::Series;
use crate::args::CheckArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::report::probe::probe;
use crate::report::routing::RoutingReport;
use crate::report::summary;
use crate::run::configuration::Configuration;
use crate::run::requests::Request;
use crate::run::session::or_stopped;
use crate::run::socket::ServerKind;
use crate::run::stop::Stop;
use crate::run::{certificate, control, shard};
use crate::user::User;

/// Validates a file, and with `--probe` the credentials of its integrations and the figures that its sources measure.
pub(crate) async fn run(args: CheckArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let configuration = Configuration::read(context.file.path(), &context.registry)?;
    let plan = &configuration.plan;
    configuration.check_proxy().map_err(|error| Failure::failed(&error))?;
    let tls = certificate::read_valid(ServerKind::Status, plan)?;
    certificate::read_valid(ServerKind::NodeAgents, plan)?;
    plan.shared_state().map(shard::check).transpose()?;
    plan.shared_state().map(shard::check_encryption).transpose().map_err(Failure::Failed)?;
    check_node_token(plan)?;
    let detail = if args.verbose { summary::Detail::Severities } else { summary::Detail::Changed };
    let mut text = format!("{} is valid:\n{}", escape(&configuration.name()), summary::components(plan, detail));
    if let Some(address) = plan.status() {
        summary::Server::new(plan, tls.as_ref()).describe(&mut text, address);
    }
    summary::node_agents(&mut text, plan.node_listener().map(|listener| listener.address));
    summary::state(&mut text, plan.storage().dir(), plan.shared_state());
    let routing = RoutingReport::new(plan);
    text += &routing.table(args.verbose);
    if let Some(running) = ask_agent(plan, &Request::Routing).await.and_then(|json| serde_json::from_str(&json).ok()) {
        text += &routing.changes("Compared with the running agent, this file changes the recipients:", &running);
    }
    if !args.verbose {
        text.push_str("Use --verbose to list all detector thresholds.\n");
    }
    text += summary::missing_heartbeat(plan);
    // At the end, where people look.
    let mut warnings = import_warnings(context.file.path()) + &left_open(&configuration).await;
    warnings += &configuration.unreadable_for_service().await;
    if !args.probe {
        return Ok(text + &routing.warnings(&FoundNames::new()) + &warnings);
    }
    screen.print(text);
    let integrations = configuration.integrations();
    let kinds = plan.enabled_kinds();
    // The report still reads the detectors of `plan`.
    let copy = configuration.file.as_ref().map(|file| file.config.build(&context.registry)).transpose();
    let detectors = copy.map_err(Failure::Config)?.map(|mut plan| plan.take_detectors()).unwrap_or_default();
    let probing = async {
        let mut failures = Vec::new();
        if let Some(settings) = plan.shared_state()
            && !shard::probe(settings, plan.storage().dir(), screen).await
        {
            failures.push(format!("shard {}", settings.shard()));
        }
        // Root can read the logs and volumes that the service cannot.
        let user = configuration.service_user().await;
        let borrow_rights = |user: &User| user.borrow_rights().map_err(|error| Failure::failed(&error));
        let rights = user.as_ref().map(borrow_rights).transpose()?;
        let mut round = Round::run(plan, &kinds, detectors, Series::new(plan)).await;
        drop(rights);
        for source in plan.sources() {
            // The probe of a cluster reads no files, and may need root to reach the agent.
            let user = if source.kurrentdb().is_some() { None } else { user.as_ref() };
            let _rights = user.map(borrow_rights).transpose()?;
            if !probe_source(source, &round, plan, screen).await {
                failures.push(format!("source {}", escape(source.source().name())));
            }
        }
        screen.print(round.coverage(plan, args.verbose));
        warnings.push_str(&round.rules.report(screen));
        warnings.insert_str(0, &routing.warnings(&round.found_names(plan)));
        warnings.push_str(&round.unused_overrides(plan, &warnings));
        warnings.push_str(&round.unused_patterns(plan));
        let mut failed_integrations = 0_usize;
        for integration in &integrations {
            failed_integrations += usize::from(!probe(integration, "", screen).await);
            warnings.extend(round.series.report(integration, screen));
        }
        if failed_integrations > 0 {
            failures.push(format!("{failed_integrations} of {} integrations", integrations.len()));
        }
        Ok::<_, Failure>(failures)
    };
    let mut stop = Stop::listen()?;
    let failures = or_stopped(probing, stop.signal())
        .await
        .map_err(|signal| Failure::Failed(format!("stopped by {signal}")))??;
    if failures.is_empty() {
        return Ok(warnings);
    }
    screen.print(warnings);
    Err(Failure::Failed(format!("{} failed the check", failures.join(" and "))))
}

/// Fails if a node agent has the token of a cluster, and a source that reports for another one.
fn check_node_token(plan: &Plan) -> Result<(), Failure> {
    let tokens = plan.integrations().iter().filter(|one| one.forwards()).flat_map(PlannedIntegration::secrets);
    for cluster in tokens.filter_map(|token| cluster_in_token(&token.reveal().ok()?)) {
        let is_other = |node: &Resource| node.cluster.as_deref() != Some(&cluster);
        if let Some(source) = plan.sources().iter().find(|source| source.forwarded_node().is_some_and(is_other)) {
            let (source, cluster) = (escape(source.source().name()), escape(&cluster));
            return Err(Failure::Failed(format!(
                "the token is valid only for cluster {cluster}, so the central agent would refuse the data of this node; set \
                 `cluster = \"{cluster}\"` in source {source}, or for several clusters use the central agent's own node token"
            )));
        }
    }
    Ok(())
}

/// Asks the running agent about the alerts of integrations that are no longer in the file.
async fn left_open(configuration: &Configuration) -> String {
    let integrations = configuration.integrations().iter().map(|one| one.name().to_string()).collect();
    ask_agent(&configuration.plan, &Request::LeftOpen { integrations }).await.unwrap_or_default()
}

/// Returns the response of the running agent; `None` if there is none, or it cannot answer.
async fn ask_agent(plan: &Plan, request: &Request) -> Option<String> {
    control::send(plan.storage().dir().filter(|dir| dir.exists())?, request).await.ok()?.ok()
}

/// Queries the system that a source monitors and prints the result. Returns whether it can be read.
async fn probe_source(source: &ConfiguredSource, round: &Round, plan: &Plan, screen: &Screen) -> bool {
    let name = source.source().name();
    let cluster::Probe { mut inspection, summary, is_complete } = if let Some(cluster) = source.kurrentdb() {
        // Only a failure needs another request, which finds its cause.
        let cluster = if round.failing.contains(name) { cluster.clone() } else { cluster.clone().without_metrics() };
        cluster::probe(&cluster, plan.storage().dir()).await
    } else if let Some(inspection) = source.inspect().await {
        cluster::Probe { inspection, summary: None, is_complete: true }
    } else {
        let Some(inspection) = local::inspect(source, plan, round).await else { return true };
        screen.print(format!("{name}:\n"));
        return print(&inspection, None, screen);
    };
    screen.print(format!("{name}:\n"));
    let is_cluster = source.kurrentdb().is_some();
    let lacks_data = !inspection.notes.is_empty() || (is_cluster && round.incomplete.contains(name));
    if inspection.failures.is_empty() && is_cluster && round.failing.contains(name) {
        screen.print("  warning      a request for metrics has failed; the coverage lists the missing data\n");
    } else if inspection.failures.is_empty() && !lacks_data {
        screen.print("  ok           all requests succeed\n");
    } else if inspection.failures.is_empty() && is_cluster {
        let nodes = if is_complete { "all nodes" } else { "the polled nodes" };
        screen.print(format!("  ok           {nodes} respond; the coverage lists the missing data\n"));
    }
    // The coverage lists those of a cluster.
    inspection.notes.retain(|_| !is_cluster);
    print(&inspection, summary, screen)
}

/// Prints the findings of a source, with the `summary` of a cluster. Returns whether it has no failure.
fn print(inspection: &Inspection, summary: Option<String>, screen: &Screen) -> bool {
    for failure in &inspection.failures {
        screen.print(format!("  FAILED       {}\n", escape(failure)));
    }
    if let Some(summary) = summary {
        screen.print(format!("  cluster      {}\n", escape(&summary)));
    }
    for found in &inspection.found {
        screen.print(format!("  found        {}\n", escape(found)));
    }
    for warning in &inspection.warnings {
        screen.print(format!("  warning      {}\n", escape(warning)));
    }
    for note in &inspection.notes {
        screen.print(format!("  not measured {}\n", escape(note)));
    }
    for advice in &inspection.advice {
        screen.print(format!("  advice       {}\n", escape(advice)));
    }
    inspection.failures.is_empty()
}

/// Returns a warning for each note on a lost destination that is still in a configuration file.
fn import_warnings(path: &Path) -> String {
    // A pipe cannot be read a second time.
    let text = if path.is_file() { File::open(path).and_then(text::read).unwrap_or_default() } else { String::new() };
    let warning = |note| format!("warning: {} Then remove this note from the top of the file.\n", escape(note));
    lost_destinations(&text).into_iter().map(warning).collect()
}
