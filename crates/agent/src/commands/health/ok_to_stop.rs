//! `tidegate health --ok-to-stop`.

use std::time::Duration;

use serde_json::json;
use tidegate::sinks::console::{Screen, escape};
use tidegate::sources::kurrentdb::{KurrentDb, StopCheck};
use tokio::time::{Instant, sleep};

use super::memory::{Memory, StateLocation};
use crate::args::HealthArgs;
use crate::failure::Failure;
use crate::report::print;

/// The time between two checks.
const PAUSE: Duration = Duration::from_secs(2);
/// The pause after a refusal because of subscriptions. Each check sends a request for each group.
const PAUSE_FOR_CONSUMERS: Duration = Duration::from_secs(15);
/// The time that `--wait` requires after such a refusal, or two scrapes if that is longer. The agent must read the drained group
/// before the restart, or it would report the backlog as skipped.
const QUIET: Duration = Duration::from_secs(30);
const NO_MEMORY: &str = "Without the state of an agent, the check knows no earlier loss of events. After such a loss, do not \
                         restart a node that may have the last copy.";

pub(super) async fn run(
    cluster: &KurrentDb,
    node: &str,
    state: StateLocation<'_>,
    args: &HealthArgs,
    screen: &Screen,
) -> Result<String, Failure> {
    // The text before `@` may be a password.
    let node = node.rsplit('@').next().unwrap_or(node);
    let quiet = QUIET.max(cluster.metrics_interval().unwrap_or_default().saturating_mul(2));
    let once = || check_once(cluster, node, state, args);
    let mut check = repeat(once, args.wait.unwrap_or_default(), quiet, |line| {
        screen.print(line);
    })
    .await;
    if check.can_skip_messages {
        check.notes.push(format!(
            "Let the consumers finish these messages, and then wait {} s. Or pass --ignore-subscriptions to accept the risk.",
            quiet.as_secs()
        ));
    } else if check.lacks_subscriptions {
        check.notes.push(
            "Repeat the check once they can be read. Or pass --ignore-subscriptions to accept the risk.".to_owned(),
        );
    }
    let text = if args.json {
        let StopCheck { reasons, notes, assumed_size, .. } = &check;
        let is_ok = check.is_ok();
        json!({ "node": node, "ok_to_stop": is_ok, "reasons": reasons, "notes": notes, "assumed_size": assumed_size })
            .to_string()
    } else {
        describe(node, &check)
    };
    print(&super::for_arguments(text + "\n", args))?;
    if check.is_ok() { Ok(String::new()) } else { Err(Failure::Reported) }
}

/// Repeats a check until it succeeds or `wait` has passed. After a backlog, the checks must find none for the time `quiet`.
async fn repeat<F: Future<Output = StopCheck>>(
    once: impl Fn() -> F,
    wait: Duration,
    quiet: Duration,
    report: impl Fn(String),
) -> StopCheck {
    let started = Instant::now();
    let (mut had_backlog, mut drained_at) = (false, None);
    loop {
        let mut check = once().await;
        if check.can_skip_messages {
            (had_backlog, drained_at) = (true, None);
        } else if had_backlog && drained_at.get_or_insert_with(Instant::now).elapsed() < quiet {
            check
                .reasons
                .push(format!("The subscriptions must stay without waiting messages for {} s.", quiet.as_secs()));
        }
        let remaining = wait.saturating_sub(started.elapsed());
        if check.is_ok() || check.is_final || remaining.is_zero() {
            return check;
        }
        report(format!(
            "Waiting ({} s): {}\n",
            started.elapsed().as_secs(),
            escape(&check.reasons.join(" ").replace('\n', " "))
        ));
        sleep(remaining.min(if check.can_skip_messages || check.lacks_subscriptions {
            PAUSE_FOR_CONSUMERS
        } else {
            PAUSE
        }))
        .await;
    }
}

async fn check_once(cluster: &KurrentDb, node: &str, state: StateLocation<'_>, args: &HealthArgs) -> StopCheck {
    let memory = Memory::of(cluster, state).await;
    if let Memory::OnOtherAgent(refusal) = &memory {
        let mut check = StopCheck::default();
        check.reasons.push(format!("The check needs the history of the cluster, but {refusal}."));
        check.is_final = true;
        return check;
    }
    let cluster = memory.cursor().into_iter().fold(cluster.clone(), KurrentDb::remembering);
    let mut check = if args.ignore_subscriptions {
        cluster.ok_to_stop_ignoring_subscriptions(node).await
    } else {
        cluster.ok_to_stop(node).await
    };
    match memory {
        Memory::OfAgent(_) | Memory::OnOtherAgent(_) => {}
        Memory::Saved { is_agent_stopped, .. } => {
            // Only the agent may remember a recent sign of missing nodes.
            if !is_agent_stopped && check.assumed_size.is_some() {
                check.reasons.push("Without the agent, the cluster size is unknown; pass --expected-nodes.".to_owned());
            }
            check.notes.push(
                "The agent does not respond, so the check uses the losses and members that it has saved.".to_owned(),
            );
        }
        Memory::None => check.notes.push(NO_MEMORY.to_owned()),
        Memory::Unreadable(reason) => {
            check.reasons.push(format!("It is unknown whether the node has the last copy of lost events: {reason}."));
        }
    }
    check
}

fn describe(node: &str, check: &StopCheck) -> String {
    let verdict = if check.is_ok() {
        let assumption = check.assumed_size.map(|size| format!(", assuming {size} voting nodes")).unwrap_or_default();
        format!("Yes, {node} may stop{assumption}: the other voting nodes are alive and have caught up.")
    } else {
        format!("No, do not stop {node}.")
    };
    let lines = std::iter::once(&verdict).chain(&check.reasons).chain(&check.notes);
    lines.flat_map(|text| text.lines()).map(escape).collect::<Vec<_>>().join("\n  ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn quiet_time_starts_when_the_backlog_has_gone() {
        for (backlog_for, expected) in [(0, 0), (14, 45), (29, 60)] {
            let start = Instant::now();
            let once = || async {
                let mut check = StopCheck::default();
                check.can_skip_messages = start.elapsed().as_secs() < backlog_for;
                check.reasons.extend(check.can_skip_messages.then(String::new));
                check
            };
            assert!(repeat(once, Duration::from_mins(5), QUIET, drop).await.is_ok());
            assert_eq!(start.elapsed().as_secs(), expected);
        }
    }
}
