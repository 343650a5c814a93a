//! Compares the router with a reference model of the pipeline, and checks its promises, on random schedules.
//!
//! ```text
//! TIDEGATE_SEEDS=20000 cargo test -p tidegate-router --test router model
//! TIDEGATE_SEEDS=1 TIDEGATE_FIRST_SEED=17 cargo test -p tidegate-router --test router model
//! ```

mod driver;
mod edits;
mod promises;
mod rare;
mod reference;
mod schedule;
mod trace;

use std::collections::BTreeSet;
use std::fmt::Debug;

use tidegate_base::Random;
use tidegate_harness::extent::seeds;
use tidegate_sink::Delivery;

use self::schedule::{Extra, Schedule, Step};
use super::clock::Round;
use super::search::{self, minimise, pick};

/// The number of seeds that lead to every action. `.ci/run` tries all of them.
const SEEDS: u64 = 300;

/// A message that a destination has accepted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Message {
    round: Round,
    /// Its index in the schedule.
    destination: usize,
    action: Action,
    /// The issues that it lists as firing. For a close, those of the previous message.
    issues: Vec<&'static str>,
    /// Always false for a close.
    is_acknowledged: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    Open,
    HigherSeverity,
    NewMember,
    Reminder,
    Edit,
    Close,
    /// The only message about issues that ended during an outage.
    Resolved,
}

#[test]
fn router_sends_the_messages_of_the_model() {
    if let Some(seed) = first_failing_seed(|seed| agrees(&Schedule::random(seed))) {
        panic!("seed {seed}\n{}", report(&minimise(Schedule::random(seed), agrees)));
    }
}

#[test]
fn steps_of_the_clock_cause_only_edits() {
    let with_steps = |seed: u64| {
        let mut random = Random::seeded(!seed);
        Schedule::random(seed).without_dates(|| Step::Extra(Extra::SetClock(pick(&mut random, &[-24, -1, 1, 24]))))
    };
    let without_steps = |schedule: &Schedule| {
        let steps = schedule.steps.iter().map(|step| if matches!(step, Step::Extra(_)) { Step::Wait } else { *step });
        driver::run(&Schedule { steps: steps.collect(), ..schedule.clone() })
    };
    // A step changes the times that a group shows, which may need an edit.
    let without_edits = |messages: Vec<Message>| messages.into_iter().filter(|message| message.action != Action::Edit);
    let passes = |schedule: &Schedule| without_edits(driver::run(schedule)).eq(without_edits(without_steps(schedule)));
    if let Some(seed) = first_failing_seed(|seed| passes(&with_steps(seed))) {
        let schedule = minimise(with_steps(seed), passes);
        panic!(
            "seed {seed}\n{schedule}right:\n{}router:\n{}",
            lines(without_steps(&schedule)),
            lines(driver::run(&schedule))
        );
    }
}

fn first_failing_seed(passes: impl Fn(u64) -> bool + Sync) -> Option<u64> {
    search::first_failing_seed(seeds(10, SEEDS), passes)
}

/// Returns the calls of the sinks in a random schedule: the half round, the destination, the event, and whether it was accepted.
pub(super) fn calls(seed: u64) -> impl Iterator<Item = (usize, usize, Delivery, bool)> {
    let kinds = [Schedule::random, Schedule::with_backlogs, Schedule::with_log_service, Schedule::with_default_timers];
    let requests = driver::trace(&pick(&mut Random::seeded(seed), &kinds)(seed)).requests;
    requests.into_iter().map(|request| (request.moment, request.destination, request.delivery, request.is_accepted))
}

#[test]
fn schedules_lead_to_every_action() {
    let messages = (0..SEEDS).flat_map(|seed| reference::run(&Schedule::random(seed)).messages);
    let kinds: BTreeSet<_> = messages.map(|one| (one.destination, one.action, one.is_acknowledged)).collect();
    let in_doubt = (0..SEEDS).filter(|seed| !reference::run(&Schedule::random(*seed)).doubts.is_empty()).count();
    println!("{in_doubt} of {SEEDS} schedules are compared only in part");
    assert!(in_doubt < 60, "too few schedules are compared whole");
    for destination in 0..3 {
        let actions = kinds.iter().filter(|(index, _, is_acknowledged)| *index == destination && !is_acknowledged);
        assert!(actions.count() >= if destination < 2 { 7 } else { 6 }, "{kinds:?}");
        assert!(kinds.contains(&(destination, Action::Edit, true)), "{kinds:?}");
        assert!(!kinds.contains(&(destination, Action::Reminder, true)), "{kinds:?}");
    }
}

fn agrees(schedule: &Schedule) -> bool {
    let mut expected = reference::run(schedule);
    let messages = std::mem::take(&mut expected.messages);
    // After a 503, an alert may be open, so it is closed in any case. Which alerts were tried depends on the queue.
    let ignores_resolved = schedule.failure.may_have_applied() || expected.may_omit_resolved;
    let is_certain = |message: &Message| {
        let is_in_doubt =
            expected.doubts.iter().any(|(index, round)| *index <= message.destination && *round <= message.round);
        let is_ignored = ignores_resolved && message.action == Action::Resolved;
        !is_in_doubt && !is_ignored
    };
    let router = driver::run(schedule).into_iter().filter(is_certain);
    router.eq(messages.into_iter().filter(is_certain))
}

fn report(schedule: &Schedule) -> String {
    let model = lines(reference::run(schedule).messages);
    let router = lines(driver::run(schedule));
    format!("{schedule}model:\n{model}router:\n{router}")
}

fn lines(items: impl IntoIterator<Item = impl Debug>) -> String {
    items.into_iter().map(|item| format!("  {item:?}\n")).collect::<Vec<_>>().concat()
}
