//! Plays random histories of random clusters. The alerts, the page, `health`, `--ok-to-stop` and `check --probe` must then
//! agree with the mock's own state, or report that they cannot tell. The module `life` adds migrations, resizes and edits,
//! and an operator who follows the remedies.
//!
//! ```text
//! SEEDS=0..2000 cargo test -p tidegate-simulated -p tidegate-features --test agreement -- --nocapture
//! ```
//!
//! A single seed, such as `SEEDS=7..8`, also prints all answers.
// Only Linux has all of 127.0.0.0/8.
#![cfg(target_os = "linux")]

mod agent;
#[path = "../shared/agreeing.rs"]
mod agreeing;
#[path = "../shared/console.rs"]
#[expect(dead_code, reason = "this test reads the open issues, not the console")]
mod console;
mod large_service;
mod life;
mod oracle;
mod plan;
#[path = "../shared/service.rs"]
mod service;
mod surfaces;
mod world;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;
use std::time::Duration;

use agent::Agent;
use oracle::Judgement;
use plan::{Interruption, Plan};
use surfaces::Answers;
use tidegate_harness::extent::few_or_all;
use world::World;

/// The time after each step, which includes a regular gossip round.
const STEP: Duration = Duration::from_secs(45);
/// The further time in which the last issues open or close.
const SETTLING: Duration = Duration::from_secs(30);

#[test]
fn all_surfaces_agree_with_the_cluster() {
    check_seeds(few_or_all(0..4, 0..200), Plan::new, &play);
}

#[test]
fn the_agent_agrees_with_a_fresh_one_after_changes_of_the_cluster() {
    check_seeds(few_or_all(0..2, 0..30), life::Story::new, &life::play);
}

#[test]
fn following_a_remedy_ends_no_writes_and_erases_no_last_copy() {
    check_seeds(few_or_all(0..2, 0..40), life::Story::with_hidden_cause, &life::remedies::play);
}

#[test]
fn the_remedy_for_an_outage_erases_nothing_while_the_last_copy_runs() {
    check_seeds(451..452, life::Story::with_hidden_cause, &life::remedies::play);
}

fn check_seeds<P: Debug>(default: Range<u32>, new_plan: fn(u32) -> P, judge: &impl AsyncFn(&P, bool) -> Judgement) {
    let seeds = std::env::var("SEEDS").map_or(default, |range| {
        let (first, end) = range.split_once("..").expect("SEEDS is a range, such as 0..100");
        first.parse().expect("a number")..end.parse().expect("a number")
    });
    let mut totals: BTreeMap<String, usize> = BTreeMap::new();
    let mut wrong = Vec::new();
    for seed in seeds.clone() {
        let plan = new_plan(seed);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
        let Judgement { errors, remarks } = runtime.expect("a runtime").block_on(judge(&plan, seeds.len() == 1));
        if !errors.is_empty() {
            println!("{plan:?}\n  {errors:?}");
            wrong.push(seed);
        }
        for line in errors.iter().map(|error| format!("WRONG {error}")).chain(remarks) {
            *totals.entry(line).or_default() += 1;
        }
    }
    for (line, count) in totals {
        println!("{count:5}  {line}");
    }
    assert!(wrong.is_empty(), "{} of {} seeds have a wrong answer: {wrong:?}", wrong.len(), seeds.len());
}

async fn play(plan: &Plan, prints_answers: bool) -> Judgement {
    let mut world = World::start(plan).await;
    let mut agent = Agent::new(&world);
    let (unseen, seen) = plan.steps.split_at(plan.first_start);
    for (step, _) in unseen {
        world.apply(*step).await;
        world.run(STEP).await;
    }
    world.forget_evidence();
    agent.start();
    world.run(if plan.has_time_to_learn { 2 * STEP } else { STEP }).await;
    for (step, interruption) in seen {
        if *interruption == Some(Interruption::Restart) {
            agent.stop().await;
        }
        world.apply(*step).await;
        world.run(plan.interrupt_after).await;
        match interruption {
            Some(Interruption::Reload) => agent.stop().await,
            Some(Interruption::Failover) => agent.lose().await,
            Some(Interruption::Restart) | None => {}
        }
        agent.start();
        world.run(STEP).await;
    }
    world.run(SETTLING).await;
    let answers = world.run_during(Box::pin(Answers::collect(&world, &agent))).await;
    if prints_answers {
        println!("{:?}\n{answers:#?}", world.cluster);
    }
    let mut result = oracle::judge(&world, &answers);
    result.errors.extend(agent.contradictions());
    result
}
