//! `tidegate health`: prints the running agent's report on each cluster, or else runs the detectors for some seconds.

mod address;
mod memory;
mod ok_to_stop;

use std::path::Path;
use std::time::Duration;

use futures::future::{join, join_all};
use tidegate::config::Plan;
use tidegate::event::{ClusterState, Commits};
use tidegate::health::HealthReport;
use tidegate::router::Leftover;
use tidegate::router::{Handle, Router};
use tidegate::sinks::console::escape;
use tidegate::sources::kurrentdb::KurrentDb;
use tokio::time::{sleep, timeout};

use crate::args::HealthArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::report::print;
use crate::run::requests::clusters::{self, Report};

/// Enough for two rounds of gossip, even if a node does not respond.
const DURATION: Duration = Duration::from_secs(11);
/// The longest further time for a leader that shows no majority. It needs 15 s to prove that it stays the leader, and nodes
/// that do not respond delay each round.
const PROOF_TIME: Duration = Duration::from_secs(25);
/// The longest further time for the commits of such a leader, which count only after that proof.
const COMMIT_TIME: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const UNKNOWN_HISTORY: &str = "Only a running agent can detect lost events. If the running nodes were restored or have lost their \
                               data, copy the data and index directories of a stopped node before it starts.";

pub(crate) async fn run(args: HealthArgs, context: &Context) -> Result<String, Failure> {
    let (plan, clusters) =
        if args.addresses.is_empty() { read_file(&args, context)? } else { address::read(&args, &context.registry)? };
    let state_dir = plan.storage().dir().filter(|_| args.addresses.is_empty()).map(Path::to_path_buf);
    if let Some(node) = &args.ok_to_stop {
        let [cluster] = clusters.as_slice() else {
            return Err(Failure::Usage(format!("choose one of the clusters with --cluster: {}", names(&clusters))));
        };
        let state = memory::StateLocation::of(&plan, state_dir.as_deref());
        return ok_to_stop::run(cluster, node, state, &args, &context.screen).await;
    }
    let requested = clusters.iter().map(|cluster| name(cluster).to_owned()).collect();
    let of_agent = clusters::reports(state_dir.as_deref(), requested, args.json).await.unwrap_or_else(|note| {
        context.screen.print(format!("note: {}\n", escape(&note)));
        Vec::new()
    });
    let is_missing = |(index, _): &(usize, KurrentDb)| of_agent.get(*index).is_none_or(Option::is_none);
    let others: Vec<KurrentDb> = clusters.into_iter().enumerate().filter(is_missing).map(|(_, one)| one).collect();
    let mut reports: Vec<Report> = of_agent.into_iter().flatten().collect();
    if !others.is_empty() {
        if context.screen.is_message_terminal() {
            context.screen.print(format!("Measuring for {} s…\n", DURATION.as_secs()));
        }
        for report in measure(plan, others).await? {
            reports.push(Report::new(&report, args.json).map_err(Failure::Failed)?);
        }
    }
    reports.sort_by_key(|report| report.is_healthy);
    let texts: Vec<&str> = reports.iter().map(|report| &*report.text).collect();
    print(&for_arguments(texts.join(if args.json { "" } else { "\n" }), &args))?;
    if reports.iter().all(|report| report.is_healthy) { Ok(String::new()) } else { Err(Failure::Reported) }
}

/// Returns the plan of the file, and the selected clusters.
fn read_file(args: &HealthArgs, context: &Context) -> Result<(Plan, Vec<KurrentDb>), Failure> {
    let path = context.file.path();
    let file = path.display();
    let advice = format!("name a node instead: {PROGRAM} health https://node1:2113");
    if path.try_exists().is_ok_and(|exists| !exists) {
        let hint = crate::hint::unreadable_file(path).unwrap_or_default();
        return Err(Failure::Usage(format!("{file} does not exist; {advice}\n{hint}").trim_end().to_owned()));
    }
    // The report needs no secret of an integration.
    let plan = context.file.read()?.build_degraded(&context.registry).map_err(Failure::Config)?;
    let mut clusters = clusters_of(&plan);
    if clusters.is_empty() {
        return Err(Failure::Usage(format!("{file} has no source of type kurrentdb; {advice}")));
    }
    if let Some(selected) = &args.cluster {
        let all = names(&clusters);
        clusters.retain(|cluster| name(cluster) == selected);
        if clusters.is_empty() {
            return Err(Failure::Usage(format!("unknown cluster {selected:?}; {file} has {all}")));
        }
    }
    if let Some(voters) = args.expected_nodes {
        if args.ok_to_stop.is_none() {
            return Err(Failure::Usage(format!(
                "--expected-nodes needs an address or --ok-to-stop; set `expected_nodes` in {file}"
            )));
        }
        clusters = clusters.into_iter().map(|cluster| cluster.with_size(voters)).collect();
    }
    Ok((plan, clusters))
}

fn clusters_of(plan: &Plan) -> Vec<KurrentDb> {
    plan.sources().iter().filter_map(|source| source.kurrentdb().cloned()).collect()
}

fn name(cluster: &KurrentDb) -> &str {
    cluster.cluster().cluster.as_deref().unwrap_or_default()
}

fn names(clusters: &[KurrentDb]) -> String {
    clusters.iter().map(name).collect::<Vec<_>>().join(", ")
}

/// Runs a router that has no integrations, and keeps its state in memory.
async fn measure(mut plan: Plan, clusters: Vec<KurrentDb>) -> Result<Vec<HealthReport>, Failure> {
    let mut router = Router::builder().with_enabled_kinds(plan.enabled_kinds()).with_detectors(plan.take_detectors());
    let clusters: Vec<KurrentDb> = clusters.into_iter().map(KurrentDb::for_short_run).collect();
    for cluster in &clusters {
        router = router.with_polled_source(cluster.clone(), cluster.resources());
    }
    let router = router.build().map_err(|error| Failure::failed(&error))?;
    let handle = router.handle();
    let reports = async {
        let reports = join_all(clusters.iter().map(|cluster| report(cluster, &handle))).await;
        handle.stop();
        reports
    };
    let (ended, reports) = join(router.run(), reports).await;
    ended.and_then(Leftover::into_result).map_err(|error| Failure::failed(&error))?;
    reports.into_iter().collect()
}

async fn report(cluster: &KurrentDb, handle: &Handle) -> Result<HealthReport, Failure> {
    let (inspection, ()) = join(
        timeout(DURATION, cluster.clone().without_metrics().without_consumers().inspect_with_state()),
        sleep(DURATION),
    )
    .await;
    let (inspection, state) = inspection.unwrap_or_default();
    let lacks_majority = state.nodes.iter().any(|node| state.lacks_majority(node));
    // After the timeout, the report says that the leader shows no majority.
    let _ = timeout(PROOF_TIME, wait_while(name(cluster), handle, is_unproven)).await;
    let lacks_commits = |state: &ClusterState| state.lone_leader.is_some() && state.commits == Commits::Idle;
    let _ = timeout(COMMIT_TIME, wait_while(name(cluster), handle, lacks_commits)).await;
    let mut advice = inspection.advice;
    if (state.leader().is_some() || lacks_majority) && state.voters().any(|node| !node.is_alive()) {
        advice.push(UNKNOWN_HISTORY.to_owned());
    }
    HealthReport::read(handle.clone(), name(cluster), &advice).await.map_err(Failure::Failed)
}

/// Returns whether a leader without a majority has yet to gain one, step down, or prove that it stays the leader.
fn is_unproven(state: &ClusterState) -> bool {
    state.lone_leader.is_none() && state.nodes.iter().any(|node| state.lacks_majority(node))
}

async fn wait_while(cluster: &str, handle: &Handle, is_undecided: fn(&ClusterState) -> bool) {
    while HealthReport::of_cluster(handle, cluster)
        .await
        .is_ok_and(|report| report.cluster_state().is_some_and(is_undecided))
    {
        sleep(POLL_INTERVAL).await;
    }
}

/// Names flags instead of keys, if there is no file.
fn for_arguments(text: String, args: &HealthArgs) -> String {
    if args.addresses.is_empty() { text } else { address::with_flags(&text) }
}
