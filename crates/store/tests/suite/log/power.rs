//! Cuts the power at every operation, also while the log is opened: acknowledged appends are complete and in order, and there
//! are no others than those that were tried.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use futures::FutureExt;
use futures::future::BoxFuture;
use tidegate_base::Random;
use tidegate_store::disk::{DiskStep, SimulatedDisk};
use tidegate_store::{DiskLogOptions, EventLog, Position, StoreError};

use super::{PLENTY, SimulatedLog, events, identity, mark};

/// An append that waits for its response.
struct Pending<'a> {
    append: u64,
    mark: u64,
    response: BoxFuture<'a, Result<Position, StoreError>>,
}

/// What the program that uses the log knows.
#[derive(Default)]
struct Known {
    /// The number of events of each append that was tried.
    tried: BTreeMap<u64, u64>,
    /// The position after each acknowledged append.
    acknowledged: BTreeMap<u64, Position>,
    released: Position,
    mark_tried: u64,
    mark_acknowledged: u64,
}

fn options(seed: u64) -> DiskLogOptions {
    DiskLogOptions::new().with_segment_bytes(2_048).with_cache_bytes(if seed.is_multiple_of(2) { 0 } else { 2_000 })
}

/// Appends, sometimes several at once, and releases events.
fn work(log: &mut SimulatedLog, known: &mut Known, random: &mut Random) {
    for _ in 0..6 {
        let mut pending: Vec<Pending<'_>> = Vec::new();
        for _ in 0..=random.below(3) {
            let append = known.tried.keys().last().map_or(1, |last| last + 1);
            let large = random.one_in(24);
            let count = if large { 3 } else { random.below(4) };
            known.tried.insert(append, count);
            let bytes = if large { 40_000 } else { usize::try_from(random.below(700)).unwrap() };
            known.mark_tried += 1;
            let response = log.log.append(events(append, count, bytes).with_marks(vec![mark(known.mark_tried)]));
            pending.push(Pending { append, mark: known.mark_tried, response });
            // Some appends arrive while others are written.
            for _ in 0..random.below(3) {
                poll_all(&mut pending, known);
                log.driver.turn();
            }
        }
        for _ in 0..20 {
            poll_all(&mut pending, known);
            log.driver.turn();
        }
        drop(pending);
        if random.one_in(4) {
            let before = known.acknowledged.values().last().copied().unwrap_or_default();
            let before = Position::new(before.number().saturating_sub(random.below(12)));
            known.released = known.released.max(before);
            let _ = log.release(before);
        }
    }
}

fn poll_all(pending: &mut Vec<Pending<'_>>, known: &mut Known) {
    pending.retain_mut(|Pending { append, mark, response }| match response.now_or_never() {
        None => true,
        Some(Err(_)) => false,
        Some(Ok(after)) => {
            known.acknowledged.insert(*append, after);
            known.mark_acknowledged = known.mark_acknowledged.max(*mark);
            false
        }
    });
}

fn check(log: &mut SimulatedLog, known: &mut Known, max_bytes: usize) {
    let all = log.read_all(Position::START, max_bytes).expect("no errors");
    let first = all.events.first().map_or(all.next, |(at, _)| *at);
    let found: Vec<[u64; 3]> = all.events.iter().map(|(_, event)| identity(event)).collect();
    assert!(found.is_sorted_by(|one, next| one < next), "in order, each once: {found:?}");
    for [append, index, count] in &found {
        assert_eq!(known.tried.get(append), Some(count), "append {append} was tried");
        let has_next = found.contains(&[*append, index + 1, *count]);
        assert!(index + 1 == *count || has_next, "append {append} ends after event {index}");
        let has_previous = *index == 0 || found.contains(&[*append, index - 1, *count]);
        let at = all.events[found.iter().position(|found| *found == [*append, *index, *count]).unwrap()].0;
        assert!(has_previous || at == first, "append {append} starts with event {index}");
    }
    for (append, after) in &known.acknowledged {
        let count = known.tried[append];
        for index in (0..count).filter(|index| after.number() - count + index >= known.released.number()) {
            let at = Position::new(after.number() - count + index);
            let event = all.events.iter().find(|(position, _)| *position == at).map(|(_, event)| identity(event));
            assert_eq!(event, Some([*append, index, count]), "the acknowledged event at {at}");
        }
    }
    let mark = log.mark();
    assert!((known.mark_acknowledged..=known.mark_tried).contains(&mark), "{mark}");
    known.mark_acknowledged = mark;
    let numbers = all.next.number().max(1) - 1;
    assert_eq!(all.lost, numbers - all.events.len() as u64, "missing events are reported");
    // From now on these events have to stay, because a reader may have seen them.
    for (at, event) in &all.events {
        let [append, index, count] = identity(event);
        if index + 1 == count {
            known.acknowledged.insert(append, Position::new(at.number() + 1));
        }
    }
}

/// Runs the log several times, each time until the power is cut or the process is killed after a number of operations.
/// `is_killed` decides between the two. Some of the next starts find a full disk.
fn run(seed: u64, runs: &[u64], is_killed: fn(&mut Random) -> bool, with_errors: bool) {
    const STEPS: [DiskStep; 6] =
        [DiskStep::Read, DiskStep::Write, DiskStep::Length, DiskStep::Sync, DiskStep::Name, DiskStep::SyncNames];
    let disk = SimulatedDisk::seeded(seed);
    let mut random = Random::seeded(seed);
    let mut known = Known::default();
    let max_bytes = [1, 2_000, PLENTY][usize::try_from(seed % 3).unwrap()];
    for steps in runs {
        disk.lose_power_after(*steps);
        if with_errors {
            for _ in 0..random.below(3) {
                disk.fail_next(STEPS[usize::try_from(random.below(6)).unwrap()], ErrorKind::Other);
            }
        }
        match SimulatedLog::open(&disk, &options(seed)) {
            Ok(mut log) if !disk.is_without_power() => work(&mut log, &mut known, &mut random),
            Ok(_) => {}
            Err(error) => assert!(with_errors || disk.is_without_power(), "{error}"),
        }
        if is_killed(&mut random) {
            disk.restart_after_kill();
        } else {
            disk.restart_after_power_loss();
        }
        let is_full = random.one_in(3);
        disk.set_full(is_full);
        let mut log = SimulatedLog::open(&disk, &options(seed)).expect("the log opens");
        check(&mut log, &mut known, max_bytes);
        if is_full {
            let acknowledged = known.acknowledged.len();
            work(&mut log, &mut known, &mut random);
            assert_eq!(known.acknowledged.len(), acknowledged, "seed {seed}: the disk is full");
            disk.set_full(false);
            work(&mut log, &mut known, &mut random);
            assert!(known.acknowledged.len() > acknowledged, "seed {seed}: there is space again");
            check(&mut log, &mut known, max_bytes);
        }
        if random.one_in(2) {
            log.driver.close();
        }
        disk.restart_after_kill();
    }
}

/// Runs the log with many seeds, each for `runs` random numbers of operations below `max_steps`. Each `salt` gives other
/// numbers for the same seeds.
fn run_seeds(
    salt: u64,
    seeds: u64,
    runs: usize,
    max_steps: u64,
    is_killed: fn(&mut Random) -> bool,
    with_errors: bool,
) {
    for seed in 0..seeds {
        let mut random = Random::seeded(seed ^ salt);
        let steps: Vec<u64> = (0..runs).map(|_| random.below(max_steps)).collect();
        run(seed, &steps, is_killed, with_errors);
    }
}

#[test]
fn acknowledged_appends_survive_a_power_loss_at_every_operation() {
    for seed in 0..10 {
        for steps in 0..90 {
            run(seed, &[steps], |_| false, false);
        }
    }
}

#[test]
fn acknowledged_appends_survive_repeated_power_losses_and_kills() {
    run_seeds(0x5eed, 50, 6, 70, |random| random.one_in(3), false);
    run_seeds(0x0bad, 30, 4, 70, |_| true, false);
}

#[test]
fn acknowledged_appends_survive_power_losses_and_io_errors() {
    run_seeds(0xfa17, 50, 5, 120, |random| random.one_in(3), true);
}
