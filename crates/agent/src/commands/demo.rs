//! `tidegate demo`: the agent and its status page, with a simulated cluster.

mod clock;

use std::future::{pending, ready};
use std::time::Duration;

use tidegate::config::Config;
use tidegate::detect::{NodeFatal, ScavengeFailed};
use tidegate::event::{EventKind, Severity};
use tidegate::router::{Integration, RouteSettings, Router, RouterBuilder, Subscription};
use tidegate::simulated::{Cluster, Scenario};
use tidegate::sink::sink_fn;

use self::clock::DemoClock;
use crate::args::RunArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::run::configuration::Configuration;
use crate::run::simulation::{self, Page, log_detector, page_address};
use crate::run::stop::Stop;

const BANNER: &str = "This is a demo. The cluster, the chat and the pager are simulated, so you can try everything.";
/// The time after which an alert that nobody acknowledges reaches the team lead.
const ESCALATE_AFTER: Duration = Duration::from_mins(30);
/// The source that would monitor the simulated cluster. It only determines the alerts in the table of recipients.
const SOURCE: &str =
    "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = 'https://orders-1:2113'\ndiscover = true\n";

/// Runs until a signal arrives.
pub(crate) async fn run(context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    let mut stop = Stop::listen()?;
    let mut plan = Configuration::from_flags(&RunArgs::default(), &context.registry)?.plan;
    let config = Config::parse("demo.toml", SOURCE).map_err(|error| Failure::failed(&error))?;
    let page = Page::new(&plan, BANNER).for_all_accounts().with_catalog(config.catalog(&context.registry));
    let clock = DemoClock::starting_ago(Scenario::DEMO_PAST);
    let cluster = Cluster::builder().with_demo().with_clock(clock.clone()).build();
    let cluster = cluster.map_err(|error| Failure::failed(&error))?;
    let router = Router::builder()
        .with_clock(clock.clone())
        .with_readings(cluster.earlier_days())
        .with_source_watching(cluster.clone(), cluster.resources())
        .with_detectors(
            [NodeFatal::KIND, ScavengeFailed::KIND].into_iter().filter_map(|kind| log_detector(kind, &plan)),
        )
        .with_detectors(plan.take_detectors());
    let router = integrations().into_iter().fold(router, RouterBuilder::with_integration);
    let session = simulation::session(router, Some(page)).await?;

    let version = PROGRAM.version();
    screen.print(format!("{PROGRAM} {version} monitors a simulated KurrentDB cluster. Simulating the last hour...\n"));
    let address = page_address(&session);
    let task = async {
        clock.catch_up().await;
        screen.print(format!(
            "\n{address}\nThe cluster had an outage half an hour ago, and has open alerts that you can acknowledge.\n\
             The demo sends no messages and writes no files. Press Ctrl-C to stop.\n"
        ));
        pending().await
    };
    let end = session.run(screen, &mut stop, task, async |_| {}).await?;
    Ok(format!("Stopped by {}. To monitor your own cluster, run: {PROGRAM} init\n", end.reason))
}

/// Returns integrations whose services accept everything.
fn integrations() -> [Integration; 3] {
    let alerts = || Subscription::new([EventKind::Issue]);
    let integration =
        |name: &str, service: &str, alerts| Integration::new(name, sink_fn(service, |_| ready(Ok(()))), alerts);
    let escalation = RouteSettings::new().with_escalate_after(ESCALATE_AFTER);
    [
        integration("team-chat", "a simulated chat", alerts()),
        integration("on-call", "a simulated pager", alerts().with_min_severity(Severity::Critical)),
        integration("team-lead", "a simulated phone", alerts().with_route_defaults(escalation)),
    ]
}
