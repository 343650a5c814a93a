//! `tidegate simulate`: plays a simulated cluster with faults, or a fault of tidegate itself.

use std::cell::Cell;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use tidegate::config::{Plan, Registry};
use tidegate::detect::{NodeFatal, ScavengeFailed};
use tidegate::event::{IssueEvent, Name, Resource};
use tidegate::router::{Handle, Health, ISSUE_DIGEST, Integration, IntegrationStatus, RouterBuilder, Snapshot};
use tidegate::simulated::{Cluster, Recording, Scenario};
use tidegate::sinks::console::{Screen, escape};
use tokio::time::{Instant, sleep};

use crate::args::{RunArgs, SimulateArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::report::counter::{self, Counter};
use crate::report::{status_line, summary};
use crate::run::configuration::Configuration;
use crate::run::session::{End, Session};
use crate::run::simulation::{self, Page, log_detector, page_address};
use crate::run::stop::Stop;
use fault::{Component, Fault};

mod failing;
mod fault;

/// The interval for checking the progress.
const POLL: Duration = Duration::from_millis(100);
/// The maximum time to wait for deliveries at the end.
const GRACE: Duration = Duration::from_secs(30);
/// The same after a signal.
const SHORT_GRACE: Duration = Duration::from_secs(3);
/// The reason to stop after a complete simulation.
const COMPLETED: &str = "the end of the simulation";
/// The limit of new issues a minute in the scenario `issue-digest`: the default of Slack, PagerDuty and Opsgenie.
const DIGEST_LIMIT: usize = 10;

/// A scenario of the command.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Simulation {
    Cluster(Scenario),
    /// A fault of tidegate itself.
    Fault(Fault),
}

impl Simulation {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        Scenario::all().map(Self::Cluster).chain(Fault::ALL.map(Self::Fault))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Cluster(scenario) => scenario.name(),
            Self::Fault(fault) => fault.kind(),
        }
    }
}

impl Default for Simulation {
    fn default() -> Self {
        Self::Cluster(Scenario::overview())
    }
}

/// Plays the simulation to its end and returns a summary.
pub(crate) async fn run(args: SimulateArgs, context: &Context) -> Result<String, Failure> {
    let mut stop = Stop::listen()?;
    let counter = Counter::new();
    let end = match args.scenario {
        Simulation::Cluster(scenario) => play_cluster(scenario, &args, &counter, context, &mut stop).await?,
        Simulation::Fault(fault) => Box::pin(play_fault(fault, &args, &counter, context, &mut stop)).await?,
    };
    result(&end, &counter, args.recording.is_some())
}

async fn play_cluster(
    scenario: Scenario,
    args: &SimulateArgs,
    counter: &Counter,
    context: &Context,
    stop: &mut Stop,
) -> Result<End, Failure> {
    let screen = &context.screen;
    let builder = match &args.recording {
        Some(path) => {
            let recording = Recording::read(path).map_err(|error| Failure::Usage(format!("--recording: {error}")))?;
            Cluster::builder().with_recording(recording)
        }
        None => Cluster::builder().with_scenario(scenario),
    };
    let cluster = builder.with_speed(args.speed).build();
    let cluster = cluster.map_err(|error| Failure::Usage(format!("--{error}")))?;
    let (mut plan, components) = read_plan(args, &context.registry)?;
    let mut text = opening(&cluster, args.recording.as_deref());
    if scenario.name() == ISSUE_DIGEST {
        let limit = |one: &Integration| one.policy().clone().with_new_issues_per_minute(DIGEST_LIMIT);
        plan = plan.map_integrations(|one| one.clone().with_policy(limit(&one)));
        let _ = writeln!(text, "In this scenario, each integration has a limit of {DIGEST_LIMIT} new issues a minute.");
    }
    // A recording may have log lines.
    let kinds =
        if args.recording.is_some() { vec![NodeFatal::KIND, ScavengeFailed::KIND] } else { vec![scenario.name()] };
    let detectors = cluster.accelerate_all(kinds.into_iter().filter_map(|kind| log_detector(kind, &plan)));
    let page = page(&plan);
    let router = plan.map_detectors(|detector| Box::new(cluster.accelerate(detector))).into_router();
    let router = router.with_detectors(detectors).with_source_watching(cluster.clone(), cluster.resources());
    let session = session(router, page, counter).await?;
    screen.print(text + &page_address(&session) + &components);

    let handle = session.router.handle();
    let progress = cluster.progress();
    let task = async {
        let bar = || progress.now().map(|moment| bar(moment.elapsed, moment.total));
        tokio::select! {
            reason = status_line::show(&handle, screen, bar) => reason,
            reason = print_scenes(&cluster, &handle, screen) => reason,
        }
    };
    let before_stop = async |handle: &Handle| {
        let is_over = progress.now().is_some_and(|moment| moment.is_over());
        let whole = cluster.resources().into_iter().next().unwrap_or_default();
        finish(handle, whole, is_over, screen).await;
    };
    session.run(screen, stop, task, before_stop).await
}

async fn play_fault(
    fault: Fault,
    args: &SimulateArgs,
    counter: &Counter,
    context: &Context,
    stop: &mut Stop,
) -> Result<End, Failure> {
    let screen = &context.screen;
    let (plan, components) = read_plan(args, &context.registry)?;
    let component = Component::new(fault);
    let page = page(&plan);
    let session = session(component.add_to(plan.into_router()), page, counter).await?;
    let opening = format!("{PROGRAM} {} simulates a fault of its own, in real time.\n", PROGRAM.version());
    screen.print(opening + &page_address(&session) + &components);

    let handle = session.router.handle();
    let is_over = Cell::new(false);
    let task = async {
        component.play(&handle, screen).await;
        is_over.set(true);
        COMPLETED
    };
    let before_stop = async |handle: &Handle| {
        // A store that fails would hold back the close.
        component.repair();
        finish(handle, component.resource(), is_over.get(), screen).await;
    };
    session.run(screen, stop, task, before_stop).await
}

/// Returns the detectors and integrations of the configuration, and their description.
fn read_plan(args: &SimulateArgs, registry: &Registry) -> Result<(Plan, String), Failure> {
    let configuration = match &args.config {
        Some(path) => Configuration::read(path, registry)?,
        None => Configuration::from_flags(&RunArgs::default(), registry)?,
    };
    let name = escape(&configuration.name()).into_owned();
    // The simulated cluster is not among the `cluster_ids` of a file.
    let for_all_clusters = |one: &Integration| one.subscription().clone().with_clusters::<Name>([]);
    let plan = configuration.plan.without_sources();
    let plan = plan.map_integrations(|one| one.clone().with_subscription(for_all_clusters(&one)));
    let mut text = format!(
        "Detectors and integrations of {name}, for all clusters:\n{}",
        summary::components(&plan, summary::Detail::Changed)
    );
    for planned in plan.integrations().iter().filter(|planned| planned.integration().subscription().is_muted()) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "warning: {} is muted and receives nothing", planned.integration().name());
    }
    for planned in plan.integrations().iter().filter(|planned| planned.integration().subscription().tenant().is_some())
    {
        let _ = writeln!(text, "warning: {} has `tenant_scope` and receives nothing", planned.integration().name());
    }
    for planned in plan.integrations().iter().filter(|planned| planned.integration().sink().listener().is_some()) {
        let name = planned.integration().name();
        let _ = writeln!(
            text,
            "warning: {name} receives responses; an agent with the same app or bot misses some meanwhile"
        );
    }
    text.push_str("Press Ctrl-C to stop; open issues are closed first.\n\n");
    Ok((plan, text))
}

/// Returns the status page, if the configuration has one.
fn page(plan: &Plan) -> Option<Page> {
    plan.status().map(|_| Page::new(plan, "This is a simulation. Its alerts go to your real integrations."))
}

async fn session(router: RouterBuilder, page: Option<Page>, counter: &Counter) -> Result<Session, Failure> {
    // `finish_deliveries` has already waited.
    simulation::session(router.with_integration(counter.integration()).with_grace(SHORT_GRACE), page).await
}

fn opening(cluster: &Cluster, recording: Option<&Path>) -> String {
    let nodes: Vec<_> = cluster.resources().into_iter().filter_map(|resource| resource.node).collect();
    let nodes = escape(&nodes.join(", ")).into_owned();
    let (action, pages) = match recording {
        Some(path) => (format!("replays {} with", escape(&path.display().to_string())), "/gossip"),
        None => ("simulates a KurrentDB cluster with".to_owned(), "/gossip or /metrics"),
    };
    let seconds = cluster.duration().as_secs_f64();
    format!(
        "{PROGRAM} {} {action} the nodes {nodes}.\n\
         {:.0} minutes take {seconds:.1} s. Until then the nodes respond: curl http://{}{pages}\n",
        PROGRAM.version(),
        seconds * cluster.speed() / 60.0,
        cluster.addresses()[0],
    )
}

/// Draws the progress: `[#####.....] 0:18 of 0:37`.
fn bar(elapsed: Duration, total: Duration) -> String {
    const WIDTH: usize = 10;
    let share = elapsed.as_secs_f64() / total.as_secs_f64().max(f64::MIN_POSITIVE);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is between 0 and the width")]
    let done = ((share * WIDTH as f64) as usize).min(WIDTH);
    let clock = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
    let bar = format!("{}{}", "#".repeat(done), ".".repeat(WIDTH - done));
    format!("[{bar}] {} of {}", clock(elapsed), clock(total))
}

/// Prints the title of each scene when it begins. Returns after the last one.
async fn print_scenes(cluster: &Cluster, handle: &Handle, screen: &Screen) -> &'static str {
    let progress = cluster.progress();
    let mut scenes = cluster.scenes().into_iter().peekable();
    loop {
        sleep(POLL).await;
        let Some(moment) = progress.now() else { continue };
        while let Some(scene) = scenes.next_if(|scene| scene.at <= moment.story) {
            let (minutes, seconds) = (scene.at.as_secs() / 60, scene.at.as_secs() % 60);
            screen.print(format!("-- {minutes:>2}:{seconds:02}  {}\n", escape(&scene.title)));
        }
        if moment.is_over() {
            wait(handle, GRACE, |snapshot| snapshot.sources.iter().all(|source| source.ended)).await;
            return COMPLETED;
        }
    }
}

/// Closes the open issues of the `simulated` resource, so that none stays open in a service, and waits for deliveries.
async fn finish(handle: &Handle, simulated: Resource, is_over: bool, screen: &Screen) {
    let grace = if is_over { GRACE } else { SHORT_GRACE };
    if is_over {
        finish_deliveries(handle, grace, screen).await;
    }
    let has_issues = handle.snapshot().await.is_ok_and(|snapshot| !snapshot.issues.is_empty());
    if has_issues || !is_over {
        let why = if is_over { "The simulation has ended." } else { "The simulation was stopped." };
        // Retiring also ignores the signals that are still on the way. It fails only if the router has stopped.
        let _ = handle.retire(simulated, why).await;
        // A digest closes at the next tick after its last issue.
        let is_digest = |issue: &IssueEvent| issue.key.is_digest();
        wait(handle, SHORT_GRACE, |snapshot| !snapshot.issues.iter().any(is_digest)).await;
        finish_deliveries(handle, grace, screen).await;
    }
}

/// Waits until all events are delivered, and prints the integrations that take longer.
async fn finish_deliveries(handle: &Handle, grace: Duration, screen: &Screen) {
    if wait(handle, SHORT_GRACE.min(grace) / 3, |snapshot| waiting(snapshot).is_empty()).await {
        return;
    }
    if let Ok(snapshot) = handle.snapshot().await {
        let (names, seconds) = (waiting(&snapshot).join(", "), grace.as_secs());
        screen.print(format!("Waiting up to {seconds} s for {names}.\n"));
    }
    wait(handle, grace, |snapshot| waiting(snapshot).is_empty()).await;
}

/// Lists the integrations with undelivered events, except paused and stopped ones.
fn waiting(snapshot: &Snapshot) -> Vec<String> {
    let count = |one: &IntegrationStatus| one.issues_waiting + one.batch_waiting;
    let delivers = |one: &IntegrationStatus| !matches!(one.health, Health::Paused { .. } | Health::Stopped { .. });
    let waiting = snapshot.integrations.iter().filter(|one| count(one) > 0 && delivers(one));
    waiting.map(|one| format!("{} ({} to send)", escape(&one.name), count(one))).collect()
}

/// Waits until `condition` holds, or for `timeout`. Returns whether it holds.
async fn wait(handle: &Handle, timeout: Duration, condition: impl Fn(&Snapshot) -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    loop {
        match handle.snapshot().await {
            Ok(snapshot) if !condition(&snapshot) && Instant::now() < deadline => sleep(POLL).await,
            Ok(snapshot) => return condition(&snapshot),
            Err(_) => return true, // the router has stopped
        }
    }
}

/// Summarises the simulation. It failed if an issue stayed open or an event was not delivered. Only a recording may open
/// no issue.
fn result(end: &End, counter: &Counter, is_recording: bool) -> Result<String, Failure> {
    let counts = counter.counts();
    let (opened, closed) = (counts.episodes.len(), counts.episodes.values().filter(|closed| **closed).count());
    let count = |number: usize, noun: &str| format!("{number} {noun}{}", if number == 1 { "" } else { "s" });
    let (issues, notifications) = (count(opened, "issue"), count(counts.notifications, "notification"));
    let mut text = format!("{issues} opened and {closed} closed; {notifications}.\n");
    let integrations = end.snapshot.iter().flat_map(|snapshot| &snapshot.integrations);
    let (mut sent, mut rejected, mut is_known) = (0, 0, false);
    for one in integrations.filter(|one| !counter::is_counter(&one.name) && *one.name != *failing::NAME) {
        (sent, rejected, is_known) = (sent + one.delivered, rejected + one.rejected, true);
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {:<13} sent {}, rejected {}", escape(&one.name), one.delivered, one.rejected);
    }
    let undelivered = end.undelivered();
    let problem = if end.reason != COMPLETED {
        format!("stopped by {} before the end of the simulation", end.reason)
    } else if closed < opened {
        format!("{} did not close", count(opened - closed, "issue"))
    } else if !undelivered.is_empty() || rejected > 0 {
        "not all events were delivered".to_owned()
    } else if opened == 0 && is_recording {
        return Ok(text);
    } else if opened == 0 {
        "no issue opened: no detector exceeded its limits".to_owned()
    } else if is_known && sent == 0 {
        "no event was sent: no integration accepts issues or notifications".to_owned()
    } else {
        return Ok(text);
    };
    Err(Failure::Failed(format!("{problem}\n{text}{undelivered}").trim_end().to_owned()))
}

#[cfg(test)]
mod tests {
    use tidegate::event::{Event, IssueState};
    use tidegate::router::Leftover;
    use tidegate::sink::{Delivery, DeliveryId, Sink};
    use tidegate_testkit::sample;

    use super::*;

    fn end(reason: &'static str, undelivered: usize) -> End {
        let mut leftover = Leftover::default();
        leftover.integrations.extend((undelivered > 0).then(|| ("ops".into(), undelivered, 0)));
        End { reason, snapshot: None, leftover, outcome: "lost" }
    }

    async fn counter(events: impl IntoIterator<Item = Event>) -> Counter {
        let counter = Counter::new();
        for event in events {
            let delivery = Delivery::new(DeliveryId::new("a", "b"), event.into());
            counter.deliver(&[delivery]).await.expect("counted");
        }
        counter
    }

    #[tokio::test]
    async fn succeeds_only_if_all_issues_closed_and_were_delivered() {
        let open = sample::issue();
        let closed = IssueEvent { sequence: 2, state: IssueState::Closed, ..open.clone() };
        let all = counter([open.clone().into(), closed.into(), sample::notification("a").into()]).await;
        let text = result(&end(COMPLETED, 0), &all, false).expect("complete");
        assert_eq!(text, "1 issue opened and 1 closed; 1 notification.\n");
        let other = sample::episode(7);
        let none = counter([]).await;
        let left = counter([open.clone().into(), IssueEvent { episode: other, ..open }.into()]).await;
        for (end, counter, message) in [
            (end(COMPLETED, 0), &left, "2 issues did not close\n2 issues opened and 0 closed; 0 notifications."),
            (
                end(COMPLETED, 3),
                &all,
                "not all events were delivered\n1 issue opened and 1 closed; 1 notification.\nNot delivered to ops",
            ),
            (end(COMPLETED, 0), &none, "no issue opened: no detector exceeded its limits\n0 issues opened"),
            (end("Ctrl-C", 0), &all, "stopped by Ctrl-C before the end of the simulation\n1 issue opened"),
        ] {
            let Err(Failure::Failed(text)) = result(&end, counter, false) else { panic!("successful: {message}") };
            assert!(text.starts_with(message), "{text}");
        }
        let text = result(&end(COMPLETED, 0), &none, true).expect("no issue is a valid result of a recording");
        assert_eq!(text, "0 issues opened and 0 closed; 0 notifications.\n");
    }

    #[test]
    fn bar_shows_the_progress() {
        assert_eq!(bar(Duration::from_secs(9), Duration::from_secs(36)), "[##........] 0:09 of 0:36");
        assert_eq!(bar(Duration::from_secs(36), Duration::from_secs(36)), "[##########] 0:36 of 0:36");
        assert_eq!(bar(Duration::ZERO, Duration::ZERO), "[..........] 0:00 of 0:00");
    }
}
