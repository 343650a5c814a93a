//! Edits the configuration while alerts are open, and compares the result with a fresh router.

mod agent;
mod file;
mod service;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};

use tidegate_base::Random;
use tidegate_harness::extent::runs_all;

use self::agent::{Agent, Way};
use self::file::{Edit, File, NODES};
use self::service::Page;
use super::{first_failing_seed, lines};
use crate::simulation::clock::Round;
use crate::simulation::search::pick;

/// The rounds after which all delays have ended, and a reminder was due.
const SETTLED: Round = 5;

#[derive(Debug, Clone, Copy)]
enum Step {
    Wait,
    Settle,
    /// Sets the level of a node, in percent.
    Level(&'static str, u8),
    Mute(&'static str),
    Unmute(&'static str),
    Acknowledge(&'static str),
    Crash,
    /// All services are unreachable until the end of the next step.
    Outage,
    Edit(Edit, Way),
    /// An edit whose effect is compared with a fresh router.
    Compare(Edit, Way),
}

fn schedule(seed: u64) -> (File, Vec<Step>) {
    let random = &mut Random::seeded(seed);
    let mut steps: Vec<Step> = (0..3).map(|_| Step::Level(pick(random, &NODES), pick(random, &[85, 99]))).collect();
    for _ in 0..12 {
        let (node, way) = (pick(random, &NODES), pick(random, &[Way::Reload, Way::Restart, Way::Takeover]));
        steps.push(match random.below(18) {
            0..4 => Step::Level(node, pick(random, &[10, 85, 86, 99, 99])),
            4 => Step::Mute(node),
            5 => Step::Unmute(node),
            6 => Step::Acknowledge(node),
            7 => Step::Crash,
            8 => Step::Outage,
            9 => Step::Wait,
            10 => Step::Settle,
            11..14 => Step::Edit(Edit::random(random), way),
            _ => Step::Compare(Edit::random(random), way),
        });
    }
    (File::random(random), steps)
}

/// Returns the number of new recipients that the comparisons have found, or the broken promise.
async fn play(agent: &mut Agent, steps: &[Step]) -> Result<usize, String> {
    let mut compared = 0;
    for step in steps {
        match *step {
            Step::Wait => {}
            Step::Settle => agent.wait(SETTLED).await,
            Step::Level(node, level) => agent.set_level(node, level).await,
            Step::Mute(node) => agent.mute(node).await,
            Step::Unmute(node) => agent.unmute(node).await,
            Step::Acknowledge(node) => agent.acknowledge(node).await,
            Step::Crash => agent.restart(Way::Restart).await,
            Step::Outage => {
                agent.service.lock().is_down = true;
                continue;
            }
            Step::Edit(edit, way) => agent.edit(edit, way).await,
            Step::Compare(edit, way) => compared += compare(agent, edit, way).await?,
        }
        agent.check_reasons().await?;
        agent.wait(1).await;
    }
    for node in NODES {
        agent.set_level(node, 10).await;
    }
    agent.wait(3).await;
    let service = agent.service.lock();
    let open = service.shown().into_iter().map(|alert| format!("{alert:?} stays open"));
    service.faults.iter().cloned().chain(open).next().map_or(Ok(compared), Err)
}

/// Applies an edit. The recipients must be those of a fresh router, except those who have the issue already.
async fn compare(agent: &mut Agent, edit: Edit, way: Way) -> Result<usize, String> {
    let (mut had, earlier, had_outage) = {
        let service = agent.service.lock();
        (service.shown(), service.pages.len(), service.is_down)
    };
    let (start, routed) = (agent.round(), agent.routed().await);
    // A failure or a higher severity can shorten an escalation.
    let keeps_delays = !had_outage && !matches!(edit, Edit::Override(_));
    let former = agent.file.teams;
    agent.edit(edit, way).await;
    had.retain(|alert, _| former[alert.team].account == agent.file.teams[alert.team].account);
    agent.wait(SETTLED).await;
    let fresh = agent.fresh().await;
    fresh.wait(SETTLED).await;
    let (expected, first_pages) = {
        let service = fresh.service.lock();
        (service.shown(), service.pages.clone())
    };
    fresh.check_table().await?;
    fresh.stop().await;

    let service = agent.service.lock();
    let shown = service.shown();
    if let Some(missed) = expected.iter().find(|(alert, severity)| shown.get(*alert) < Some(severity)) {
        return Err(format!("{missed:?} is missing after round {start}"));
    }
    let mut new = BTreeSet::new();
    for page in service.pages.iter().skip(earlier) {
        let is_news = |alert: &_| had.get(alert) < expected.get(alert) && new.insert(Clone::clone(alert));
        let has_news = page.alerts().filter(is_news).count() > 0;
        let is_reminder = page.is_reminder && page.alerts().any(|alert| expected.contains_key(&alert));
        if !has_news && !is_reminder {
            return Err(format!("{page:?} is needless"));
        }
        for alert in page.alerts().filter(|alert| keeps_delays && !routed.contains(alert) && !had.contains_key(alert)) {
            let lists = |first: &&Page| first.alerts().any(|other| other == alert);
            let delay = first_pages.iter().find(lists).map(|_| agent.file.teams[alert.team].escalate_after);
            if delay.is_none_or(|delay| page.round < start + delay) {
                return Err(format!("{page:?} is too early for {}", alert.node));
            }
        }
    }
    Ok(new.len())
}

fn run(file: &File, steps: &[Step]) -> Result<usize, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime").block_on(async {
        let mut agent = Agent::start(file.clone()).await;
        let result = play(&mut agent, steps).await;
        result.map_err(|broken| format!("{broken}\n{}", agent.service.lock().log.join("\n")))
    })
}

#[test]
fn open_alerts_follow_the_file() {
    let compared = AtomicUsize::new(0);
    let passes = |seed| {
        let (file, steps) = schedule(seed);
        run(&file, &steps).map(|count| compared.fetch_add(count, Ordering::Relaxed)).is_ok()
    };
    if let Some(seed) = first_failing_seed(passes) {
        let (file, mut steps) = schedule(seed);
        for index in (0..steps.len()).rev() {
            let step = steps.remove(index);
            if run(&file, &steps).is_ok() {
                steps.insert(index, step);
            }
        }
        panic!("seed {seed}\n{}{}{}", lines(file.teams), lines(&steps), run(&file, &steps).expect_err("it fails"));
    }
    let compared = compared.into_inner();
    println!("promise 11: {compared} new recipients agree with a fresh router");
    assert!(compared > 0 || !runs_all(), "no edit has a new recipient");
}

#[test]
fn member_below_min_severity_stays_behind_when_its_group_moves() {
    let (file, steps) = schedule(1_460);
    assert_eq!(run(&file, &steps).err(), None);
}

#[test]
fn new_owner_does_not_inherit_the_time_of_an_escalation() {
    for (file, steps) in [1_829, 2_819].map(schedule) {
        assert_eq!(run(&file, &steps).err(), None);
    }
}
