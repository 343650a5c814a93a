//! Kills a process that saves: every save that it reported as durable is complete.

use futures::executor::block_on;
use futures::future::join_all;
use tidegate_base::Random;
use tidegate_store::{Change, DiskState, Space, StateStore};

use crate::killed;

/// Runs in the process that is killed: saves numbers four at a time, continuing after the last one.
#[test]
fn killed_process() {
    let Some(dir) = killed::folder() else { return };
    let state = DiskState::open(dir).expect("the previous process was killed");
    let mut next = last(&state) + 1;
    loop {
        // With the padding, checkpoints are running too.
        let padding = Change::put(Space::History, "padding", vec![0; 200_000]);
        let saves: Vec<_> =
            (next..next + 4).map(|number| [record(number), padding.clone(), last_record(number)]).collect();
        let results = block_on(join_all(saves.iter().map(|changes| state.save(changes))));
        for (saved, number) in results.into_iter().zip(next..) {
            saved.expect("no errors");
            killed::report(number);
        }
        next += 4;
    }
}

fn record(number: u64) -> Change {
    Change::put(Space::Key, format!("{number:08}"), vec![b'x'; usize::try_from(number % 3_000).expect("small")])
}

fn last_record(number: u64) -> Change {
    Change::put(Space::Lane, "last", number.to_string())
}

fn last(state: &DiskState) -> u64 {
    let records = block_on(state.load(Space::Lane, "last")).expect("no errors");
    records.first().map_or(0, |(_, value)| String::from_utf8_lossy(value).parse().expect("a number"))
}

#[test]
fn durable_saves_survive_a_kill() {
    let dir = tempfile::tempdir().unwrap();
    let mut random = Random::seeded(3);
    let mut previous = 0;
    for round in 0..10 {
        let durable = killed::run_and_kill("state::kill::killed_process", dir.path(), 1 + random.below(60));
        let increasing = durable.is_sorted_by(|one, next| one < next) && durable.first() > Some(&previous);
        assert!(increasing, "round {round}: {durable:?}, {previous}");
        let state = DiskState::open(dir.path()).expect("the process has ended");
        let last = last(&state);
        assert!(durable.last() <= Some(&last), "round {round}: the last record is {last}, {durable:?} are durable");
        let records = block_on(state.load(Space::Key, "")).expect("no errors");
        let expected = (1..=last).map(record).map(|change| (change.key, change.value.unwrap()));
        assert!(records.into_iter().eq(expected), "round {round}: each save is complete");
        previous = last;
    }
    assert!(previous > 100, "{previous}");
}
