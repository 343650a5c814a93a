//! `tidegate health --ok-to-stop`.

use std::time::Duration;

use serde_json::json;
use tidegate::sinks::console::{Screen, escape};
use tidegate::sources::kurrentdb::{KurrentDb, StopCheck};
use tokio::time::{Instant, sleep};

use crate::args::HealthArgs;
use crate::failure::Failure;
use crate::report::print;

/// The time between two checks.
const PAUSE: Duration = Duration::from_secs(2);

pub(super) async fn run(
    cluster: &KurrentDb,
    node: &str,
    args: &HealthArgs,
    screen: &Screen,
) -> Result<String, Failure> {
    // The text before `@` may be a password.
    let node = node.rsplit('@').next().unwrap_or(node);
    let started = Instant::now();
    let mut check = cluster.ok_to_stop(node).await;
    while !check.is_ok() && !check.is_final && started.elapsed() < args.wait.unwrap_or_default() {
        screen.print(format!("Waiting ({} s): {}\n", started.elapsed().as_secs(), escape(&check.reasons.join(" "))));
        sleep(PAUSE).await;
        check = cluster.ok_to_stop(node).await;
    }
    let text = if args.json {
        json!({ "node": node, "ok_to_stop": check.is_ok(), "reasons": check.reasons, "notes": check.notes }).to_string()
    } else {
        describe(node, &check)
    };
    print(&super::for_arguments(text + "\n", args))?;
    if check.is_ok() { Ok(String::new()) } else { Err(Failure::Reported) }
}

fn describe(node: &str, check: &StopCheck) -> String {
    let verdict = if check.is_ok() {
        format!("Yes, {node} may stop: the other voting nodes are alive and have caught up.")
    } else {
        format!("No, do not stop {node}.")
    };
    let lines = std::iter::once(&verdict).chain(&check.reasons).chain(&check.notes);
    lines.map(|line| escape(line)).collect::<Vec<_>>().join("\n  ")
}
