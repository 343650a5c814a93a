//! Injected faults of stores, and simulated crashes.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use futures::FutureExt;
use futures::executor::{LocalPool, block_on};
use futures::task::LocalSpawnExt;
use tidegate_base::Random;
use tidegate_event::Event;
use tidegate_sink::Sink;
use tidegate_store::{
    Append, Change, EventLog, MemoryLog, MemoryState, Position, Space, StateStore, StoreErrorKind, contract,
};
use tidegate_testkit::faults::{Effect, FaultyLog, FaultyState, RandomStoreFaults, StoreFault};
use tidegate_testkit::model::BatchService;
use tidegate_testkit::{Crash, CrashingLog, CrashingState, sample};

fn append(messages: &[&str]) -> Append {
    Append::new().with_events(messages.iter().map(|message| Arc::new(Event::from(sample::log(message)))).collect())
}

fn puts(keys: &[&str]) -> Vec<Change> {
    keys.iter().map(|key| Change::put(Space::Key, *key, "1")).collect()
}

fn keys(state: &MemoryState) -> Vec<String> {
    block_on(state.load(Space::Key, "")).unwrap().into_iter().map(|(key, _)| key).collect()
}

fn messages(log: &MemoryLog) -> Vec<String> {
    let Some(chunk) = log.read(Position::START, usize::MAX).now_or_never() else { return Vec::new() };
    let events = chunk.unwrap().events.into_iter();
    events.map(|(_, event)| if let Event::Log(log) = &*event { log.message.clone() } else { String::new() }).collect()
}

fn fail(effect: Effect) -> StoreFault {
    StoreFault::Fail { kind: StoreErrorKind::Io, effect }
}

#[test]
fn wrappers_without_faults_fulfil_the_contract_of_stores() {
    block_on(async {
        let none = VecDeque::new;
        contract::check_log(|| Box::new(FaultyLog::new(MemoryLog::new(), none()))).await;
        contract::check_state(|| Box::new(FaultyState::new(MemoryState::new(), none()))).await;
        for seed in 0..20 {
            let random = || Random::seeded(seed);
            contract::check_log(|| Box::new(CrashingLog::new(MemoryLog::new(), Crash::never(), random()))).await;
            contract::check_state(|| Box::new(CrashingState::new(MemoryState::new(), Crash::never(), random()))).await;
        }
    });
}

#[test]
fn wrappers_report_the_size_of_the_inner_log() {
    let faulty = FaultyLog::new(MemoryLog::new(), VecDeque::new());
    assert_eq!((faulty.is_filling(), faulty.size_bytes()), (false, Some(0)));
    let crashing = CrashingLog::new(MemoryLog::new(), Crash::never(), Random::seeded(0));
    assert_eq!((crashing.is_filling(), crashing.size_bytes()), (false, Some(0)));
}

#[test]
fn a_failed_append_is_atomic() {
    let log = Arc::new(MemoryLog::new());
    let effects = [fail(Effect::Nothing), fail(Effect::First(1)), fail(Effect::Everything)];
    let faulty = FaultyLog::new(log.clone(), VecDeque::from(effects));
    for expected in [0, 0, 2, 4] {
        let result = block_on(faulty.append(append(&["a", "b"])));
        assert_eq!(result.map_err(|error| error.kind()).err(), (expected < 4).then_some(StoreErrorKind::Io));
        assert_eq!(log.len(), expected);
    }
}

#[test]
fn a_failed_save_has_the_effect_of_its_fault() {
    for (effect, expected) in
        [(Effect::Nothing, &[] as &[&str]), (Effect::First(2), &["a", "b"]), (Effect::Everything, &["a", "b", "c"])]
    {
        let state = Arc::new(MemoryState::new());
        let faulty = FaultyState::new(state.clone(), VecDeque::from([fail(effect)]));
        block_on(faulty.save(&puts(&["a", "b", "c"]))).unwrap_err();
        assert_eq!(keys(&state), expected, "{effect:?}");
        block_on(faulty.save(&puts(&["d"]))).unwrap();
    }
}

#[test]
fn random_faults_have_every_effect_and_can_be_stopped() {
    let faults = RandomStoreFaults::new(Random::seeded(7), 3);
    let mut seen = BTreeSet::new();
    for _ in 0..300 {
        let state = Arc::new(MemoryState::new());
        let saved = block_on(FaultyState::new(state.clone(), faults.clone()).save(&puts(&["a", "b"])));
        seen.insert((saved.is_ok(), keys(&state).concat()));
    }
    let effects = [(false, ""), (false, "ab"), (true, "ab")];
    assert_eq!(seen, effects.map(|(saved, keys)| (saved, keys.to_owned())).into());

    faults.stop();
    let log = FaultyLog::new(MemoryLog::new(), faults);
    (0..100).for_each(|_| assert!(block_on(log.append(append(&["a"]))).is_ok()));
}

/// The result of a program with four operations that crashes.
#[derive(Debug, PartialEq)]
struct Crashed {
    log: String,
    state: String,
    delivered: usize,
    points: u64,
    finished: bool,
}

fn run(crash_at: Option<u64>, seed: u64) -> Crashed {
    let (log, state, service) = (Arc::new(MemoryLog::new()), Arc::new(MemoryState::new()), BatchService::new("logs"));
    let crash = crash_at.map_or_else(Crash::never, Crash::at);
    let mut random = Random::seeded(seed);
    let crashing_log = CrashingLog::new(log.clone(), crash.clone(), random.fork());
    let crashing_state = CrashingState::new(state.clone(), crash.clone(), random.fork());
    let sink = service.clone().with_crash(crash.clone());

    let mut pool = LocalPool::new();
    let program = async move {
        crashing_log.append(append(&["a", "b"])).await.unwrap();
        crashing_state.save(&puts(&["x", "y"])).await.unwrap();
        sink.deliver(&[sample::delivery(sample::log("a"))]).await.unwrap();
        crashing_log.append(append(&["c"])).await.unwrap();
    };
    let program = pool.spawner().spawn_local_with_handle(program).unwrap();
    pool.run_until_stalled();
    let finished = program.now_or_never().is_some();
    drop(pool);
    assert_eq!(crash.is_tripped(), !finished);
    let (log, state) = (messages(&log).concat(), keys(&state).concat());
    Crashed { log, state, delivered: service.len(), points: crash.points(), finished }
}

#[test]
fn a_crash_at_each_point_has_every_effect_that_the_contract_allows() {
    let Crashed { points, finished, .. } = run(None, 0);
    assert!(finished && points == 8, "before and after each of four operations: {points}");
    let mut effects = BTreeSet::new();
    for (at, seed) in (0..=points + 1).flat_map(|at| (0..40).map(move |seed| (at, seed))) {
        let crashed = run(Some(at), seed);
        assert_eq!((crashed.points, crashed.finished), (at.min(points), at > points));
        assert_eq!(crashed, run(Some(at), seed), "reproducible");
        effects.insert((crashed.log, crashed.state, crashed.delivered));
    }
    let expected = [("", "", 0), ("ab", "", 0), ("ab", "xy", 0), ("ab", "xy", 1), ("abc", "xy", 1)];
    assert_eq!(effects, expected.map(|(log, state, delivered)| (log.to_owned(), state.to_owned(), delivered)).into());
}

#[test]
fn a_task_can_wait_for_the_crash() {
    let crash = Crash::never();
    let mut pool = LocalPool::new();
    let waiting = crash.clone();
    let task = pool.spawner().spawn_local_with_handle(async move { waiting.tripped().await }).unwrap();
    pool.run_until_stalled();
    assert!(!crash.is_tripped());
    crash.trip();
    pool.run_until_stalled();
    assert_eq!(task.now_or_never(), Some(()));
    assert_eq!((crash.tripped().now_or_never(), crash.point().now_or_never()), (Some(()), None));
}

#[test]
fn a_running_read_never_returns_after_the_crash() {
    let (log, crash) = (Arc::new(MemoryLog::new()), Crash::never());
    let crashing = CrashingLog::new(log.clone(), crash.clone(), Random::seeded(7));
    let mut read = crashing.read(Position::START, 1024);
    assert!((&mut read).now_or_never().is_none(), "the log is empty");
    crash.trip();
    block_on(log.append(append(&["a"]))).unwrap();
    assert!(read.now_or_never().is_none());
}
