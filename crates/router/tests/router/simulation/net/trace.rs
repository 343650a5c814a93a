//! Writes everything that the sinks and the callers of the router can observe, so that two commits can be compared.
//!
//! Events are written as JSON, with the values that only a delivery has.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

use serde_json::json;
use tidegate_base::Random;
use tidegate_event::Notice;
use tidegate_harness::extent::{runs_all, seeds};
use tidegate_sink::Delivery;

use super::journal::{Entry, Fact, issue_of};
use super::play::play;
use super::random::Topic::{Clicks, Issues, Machine, Nodes, Operator, Restarts, Services, Timers};
use super::schedule::Schedule;
use crate::simulation::model;
use crate::simulation::search::{first_failing_seed, pick};

/// Writes one file for each seed into the directory `TIDEGATE_TRACE`.
#[test]
#[ignore = "it only writes the traces; see CONTRIBUTING.md"]
fn write_traces() {
    let directory = PathBuf::from(env::var_os("TIDEGATE_TRACE").expect("TIDEGATE_TRACE names a directory"));
    fs::create_dir_all(&directory).expect("a new or writable directory");
    let is_written = |seed| fs::write(directory.join(format!("{seed:05}")), trace(seed)).is_ok();
    assert_eq!(first_failing_seed(seeds(1_000, 10_000), is_written), None, "cannot write to {}", directory.display());
}

#[test]
fn trace_is_the_same_in_each_run() {
    if let Some(seed) = first_failing_seed(seeds(3, 50), |seed| trace(seed) == trace(seed)) {
        panic!("seed {seed} has two traces; the router may depend on the order of a hash map");
    }
}

#[test]
fn traces_have_each_situation() {
    let mut missing = vec![
        "; the node is back",
        "; the node has joined and stopped again",
        "; the cluster has no leader",
        "Truncation of committed events",
        "cluster-unavailable",
        "disk-usage",
        "sink-unavailable",
        "source-unavailable",
        r#""notice":"higher_severity""#,
        r#""notice":"new_alert""#,
        r#""notice":"reminder""#,
        r#""maybe_applied":true"#,
        "Reopened",
        "Rejected",
        "with key 1",
        "can_deliver false",
        "could not be saved",
        "only the operator",
    ];
    if !runs_all() {
        missing.truncate(3);
    }
    for seed in 0..1_000 {
        let lines = lines(&play(&schedule(seed)));
        missing.retain(|text| !lines.contains(text));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no trace has {missing:?}");
}

/// Returns a schedule about one feature, or about all. With all topics at once, the rare situations of each would not occur.
fn schedule(seed: u64) -> Schedule {
    let random = &mut Random::seeded(seed);
    let topics = [
        &[Nodes, Nodes, Nodes, Clicks, Clicks, Restarts][..],
        &[Issues, Issues, Issues, Clicks, Clicks, Clicks, Operator, Machine, Restarts],
        &[Issues, Issues, Issues, Issues, Services, Services, Clicks],
        &[Nodes, Issues, Issues, Timers, Clicks, Operator, Services, Machine, Restarts],
    ];
    let topics = pick(random, &topics);
    let schedule = Schedule { has_latency: topics.contains(&Services), ..Schedule::random(random, topics) };
    if topics.contains(&Operator) { schedule.with_tenants(random) } else { schedule }
}

/// Returns the trace of an incident, and that of a schedule of the reference model, which has digests and inhibitions.
fn trace(seed: u64) -> String {
    let schedule = schedule(seed);
    let mut text = format!("{schedule}{}", lines(&play(&schedule)));
    for (moment, destination, delivery, is_accepted) in model::calls(seed) {
        let _ = writeln!(text, "model {moment:3} to {destination}: {is_accepted} {}", describe(&delivery));
    }
    text
}

/// Returns a line for each entry, which starts with its round.
fn lines(entries: &[Entry]) -> String {
    let mut text = String::new();
    for Entry { round, fact } in entries {
        let line = match fact {
            Fact::Step(step) => format!("step {step:?}"),
            Fact::Reply(step, reply) => format!("reply to {step:?}: {reply}"),
            Fact::Opened(name) => format!("opened {name}"),
            Fact::Closed(name) => format!("closed {name}"),
            Fact::Call(to, call) => {
                format!("to {to} with key {}: {:?} {}", call.key, call.answer, describe(&call.delivery))
            }
            Fact::Probe(to, is_ok) => format!("probe of {to}: {is_ok}"),
            Fact::CanDeliver(to, can_deliver) => format!("{to} can_deliver {can_deliver}"),
        };
        let _ = writeln!(text, "{round:3} {line}");
    }
    text
}

fn describe(delivery: &Delivery) -> serde_json::Value {
    json!({
        "id": delivery.id,
        "notice": issue_of(delivery).notice().map(Notice::as_str),
        "prior": delivery.prior,
        "maybe_applied": delivery.maybe_applied,
        "event": *delivery.event,
    })
}
