//! A bulk log with readers: the events that it keeps at its size limit, and the reads of a selection.

use std::io::ErrorKind;

use tidegate_base::Random;
use tidegate_event::{LogRecord, Resource, Sample};
use tidegate_store::disk::{DiskStep, inspect_in, repair_in};
use tidegate_store::{BulkKind, LogReader, MemoryLog, Selection};

use super::*;

const LIMIT: u64 = 256 * 1024;
const LINES: BulkKind = BulkKind::Lines;
const SAMPLES: BulkKind = BulkKind::Samples;

fn options() -> DiskLogOptions {
    DiskLogOptions::bounded(LIMIT).with_cache_bytes(0)
}

fn of_kind(kind: BulkKind, cluster: &str) -> Arc<Event> {
    let (node, at) = (Resource::new().with_cluster(cluster), DateTime::UNIX_EPOCH);
    Arc::new(match kind {
        LINES => LogRecord::new(node, "x".repeat(500), at).into(),
        SAMPLES => Sample::new("x".repeat(500), node, 1.0, "1", at).expect("finite").into(),
    })
}

/// Returns a reader of one kind and cluster that has delivered nothing.
fn reader(kind: BulkKind, cluster: &'static str) -> LogReader {
    let selects =
        move |event: &Event| BulkKind::of(event) == kind && event.resource().cluster.as_deref() == Some(cluster);
    let selection = Arc::new(Selection::new(vec![kind], Some(vec![cluster.into()]), selects));
    LogReader {
        name: format!("{kind:?} {cluster}").into(),
        selection,
        saved: Position::START,
        delivered: Position::START,
        read: Position::START,
    }
}

/// A log in memory or on disk, and the events that were appended to it.
struct Backlog {
    log: Arc<dyn EventLog>,
    driver: Option<LogDriver>,
    appended: Vec<Arc<Event>>,
}

impl Backlog {
    fn both(readers: &[LogReader]) -> [Self; 2] {
        let log = Arc::new(MemoryLog::bounded(usize::try_from(LIMIT).expect("small")));
        log.set_readers(readers.to_vec());
        [Self { log, driver: None, appended: Vec::new() }, Self::open(&SimulatedDisk::seeded(1), readers, Vec::new())]
    }

    fn open(disk: &SimulatedDisk, readers: &[LogReader], appended: Vec<Arc<Event>>) -> Self {
        let SimulatedLog { log, driver } = SimulatedLog::open(disk, &options()).expect("the log opens");
        log.set_readers(readers.to_vec());
        Self { log: Arc::new(log), driver: Some(driver), appended }
    }

    fn try_append(&mut self, events: Vec<Arc<Event>>) -> Result<(), StoreError> {
        let mut turn = || self.driver.as_mut().is_some_and(LogDriver::turn);
        drive(self.log.append(Append::new().with_events(events.clone())), &mut turn).expect("a response")?;
        self.appended.extend(events);
        while turn() {}
        Ok(())
    }

    /// Appends the same events for some rounds.
    fn append(&mut self, rounds: usize, events: &[(usize, BulkKind, &str)]) {
        let round: Vec<_> =
            events.iter().flat_map(|(count, kind, cluster)| vec![of_kind(*kind, cluster); *count]).collect();
        for _ in 0..rounds {
            self.try_append(round.clone()).expect("no errors");
            assert!(self.log.size_bytes() <= Some(LIMIT));
        }
    }

    /// Returns the positions of a reader's events in the log, and the number of events in damaged parts.
    fn read(&mut self, reader: &LogReader) -> (Vec<u64>, u64) {
        let (mut positions, mut lost, mut next) = (Vec::new(), 0, Position::START);
        while next.number() <= self.appended.len() as u64 {
            let read = self.log.read_selected(next, 2_000, Arc::clone(&reader.selection));
            let chunk = drive(read, || self.driver.as_mut().is_some_and(LogDriver::turn)).expect("not the end");
            let chunk = Chunk::from(chunk.expect("no errors"));
            for (position, event) in chunk.events {
                // A power loss can leave an append that has failed.
                let appended = self.appended.get(usize::try_from(position.number()).expect("small") - 1);
                assert!(appended.is_none_or(|appended| *appended == event), "events keep their positions");
                positions.extend((appended.is_some() && is_for(reader, &event)).then_some(position.number()));
            }
            assert!(chunk.next > next);
            (lost, next) = (lost + chunk.lost, chunk.next);
        }
        (positions, lost)
    }

    /// Checks that the log has the newest events of a reader, and reports the others. Returns the number of both.
    fn kept_and_lost(&mut self, reader: &LogReader) -> (usize, usize) {
        let all: Vec<u64> =
            (1..).zip(&self.appended).filter(|(_, event)| is_for(reader, event)).map(|(at, _)| at).collect();
        let (kept, damaged) = self.read(reader);
        let lost =
            usize::try_from(self.log.losses(&reader.name).iter().map(|loss| loss.count).sum::<u64>()).expect("small");
        assert!(
            damaged == 0 && kept == all[lost..],
            "{}: {} kept and {lost} lost of {}",
            reader.name,
            kept.len(),
            all.len()
        );
        (kept.len(), lost)
    }
}

fn is_for(reader: &LogReader, event: &Event) -> bool {
    *reader.name == *format!("{:?} {}", BulkKind::of(event), event.resource().cluster.as_deref().unwrap_or_default())
}

#[test]
fn delivered_events_evict_no_waiting_ones() {
    let waiting = [reader(LINES, "a"), reader(SAMPLES, "b")];
    let done = |reader| LogReader { delivered: Position::new(u64::MAX), ..reader };
    for mut backlog in Backlog::both(&[&waiting[..], &[done(reader(LINES, "b")), done(reader(SAMPLES, "a"))]].concat())
    {
        backlog.append(100, &[(1, LINES, "a"), (20, SAMPLES, "a"), (1, SAMPLES, "b"), (20, LINES, "b")]);
        assert_eq!(waiting.each_ref().map(|reader| backlog.kept_and_lost(reader)), [(100, 0); 2]);
    }
}

#[test]
fn events_that_are_delivered_later_make_room_too() {
    let [stuck, recovering] = [reader(LINES, "a"), reader(LINES, "b")];
    for mut backlog in Backlog::both(&[stuck.clone(), recovering.clone()]) {
        backlog.append(25, &[(1, LINES, "a"), (9, LINES, "b"), (30, LINES, "nobody")]);
        backlog
            .log
            .set_readers(vec![stuck.clone(), LogReader { delivered: Position::new(1_001), ..recovering.clone() }]);
        backlog.append(25, &[(9, LINES, "a"), (30, LINES, "nobody")]);
        assert_eq!(backlog.kept_and_lost(&stuck), (250, 0));
    }
}

#[test]
fn samples_evict_no_lines_but_keep_an_eighth() {
    let readers = [reader(LINES, "a"), reader(SAMPLES, "a")];
    for mut backlog in Backlog::both(&readers) {
        backlog.append(100, &[(2, LINES, "a"), (30, SAMPLES, "a")]);
        let [lines, samples] = readers.each_ref().map(|reader| backlog.kept_and_lost(reader));
        assert!(lines == (200, 0) && samples.0 > 100, "{lines:?} {samples:?}");

        backlog.append(100, &[(30, LINES, "a")]);
        let [lines, samples] = readers.each_ref().map(|reader| backlog.kept_and_lost(reader));
        assert!(lines.0 > 250 && lines.1 > 2_500 && (45..65).contains(&samples.0), "{lines:?} {samples:?}");
    }
}

#[test]
fn append_beyond_the_limit_evicts_no_lines() {
    let (disk, lines) = (SimulatedDisk::seeded(1), reader(LINES, "a"));
    let mut backlog = Backlog::open(&disk, std::slice::from_ref(&lines), Vec::new());
    backlog.append(10, &[(20, LINES, "a")]);
    for _ in 0..3 {
        backlog.try_append(vec![of_kind(SAMPLES, "a"); 1_000]).expect("no errors");
    }
    assert_eq!(backlog.kept_and_lost(&lines), (200, 0));
}

#[test]
fn long_outage_leaves_few_files() {
    let (disk, lines) = (SimulatedDisk::seeded(1), reader(LINES, "a"));
    let mut backlog = Backlog::open(&disk, std::slice::from_ref(&lines), Vec::new());
    backlog.append(200, &[(1, LINES, "a"), (50, SAMPLES, "a")]);
    assert!(backlog.kept_and_lost(&lines) == (200, 0) && disk.names().len() < 30, "{:?}", disk.names());
}

#[test]
fn power_loss_or_error_during_a_compaction_loses_nothing_unreported() {
    let readers = [reader(LINES, "a"), reader(SAMPLES, "b")];
    let steps = [DiskStep::Write, DiskStep::Sync, DiskStep::Name, DiskStep::SyncNames];
    for seed in 0..150 {
        let (disk, mut random) = (SimulatedDisk::seeded(seed), Random::seeded(seed));
        let mut backlog = Backlog::open(&disk, &readers, Vec::new());
        let round = [(3 + 9 * usize::from(seed % 2 == 0), LINES, "a"), (2, SAMPLES, "b"), (40, SAMPLES, "a")];
        backlog.append(30, &round);
        disk.fail_next(steps[usize::try_from(random.below(4)).expect("small")], ErrorKind::Other);
        disk.lose_power_after(20 + random.below(100));
        while !disk.is_without_power() {
            drop(
                backlog
                    .try_append(round.iter().flat_map(|(count, kind, of)| vec![of_kind(*kind, of); *count]).collect()),
            );
        }
        let appended = std::mem::take(&mut backlog.appended);
        drop(backlog);
        disk.restart_after_power_loss();
        assert_eq!(inspect_in(&disk).expect("readable"), [], "seed {seed}");
        let mut backlog = Backlog::open(&disk, &readers, appended);
        for reader in &readers {
            let (kept, _) = backlog.read(reader);
            let losses = backlog.log.losses(&reader.name);
            let is_lost = |at: u64| losses.iter().any(|loss| (loss.first..loss.end).contains(&Position::new(at)));
            let mut all = (1..).zip(&backlog.appended).filter(|(_, event)| is_for(reader, event));
            assert!(all.all(|(at, _)| kept.contains(&at) || is_lost(at)), "seed {seed}");
        }
    }
}

#[test]
fn damaged_segment_is_repaired_or_dropped_and_counted() {
    for is_repaired in [true, false] {
        let (disk, lines) = (SimulatedDisk::seeded(1), [reader(LINES, "a")]);
        let mut backlog = Backlog::open(&disk, &lines, Vec::new());
        backlog.append(50, &[(2, LINES, "a"), (50, SAMPLES, "a")]);
        let appended = std::mem::take(&mut backlog.appended);
        drop(backlog);
        disk.restart_after_kill();
        disk.flip(&disk.names()[0], 2_000, 0);
        if is_repaired {
            assert_eq!(repair_in(Arc::new(disk.clone())).expect("repaired").len(), 1);
        }
        let mut backlog = Backlog::open(&disk, &lines, appended);
        backlog.append(if is_repaired { 20 } else { 100 }, &[(10, LINES, "a"), (50, SAMPLES, "a")]);
        let (kept, damaged) = backlog.read(&lines[0]);
        let dropped: u64 = backlog.log.losses(&lines[0].name).iter().map(|loss| loss.count).sum();
        let all = backlog.appended.iter().filter(|event| is_for(&lines[0], event)).count() as u64;
        assert!(damaged > 0 && kept.len() as u64 + dropped + damaged >= all, "{} {dropped} {damaged}", kept.len());
        assert!(!is_repaired || kept.len() as u64 == all - 2, "one frame is lost: {}", kept.len());
    }
}

#[test]
fn reader_of_one_cluster_gets_only_its_events_from_the_disk() {
    let (disk, own) = (SimulatedDisk::seeded(1), reader(LINES, "b"));
    let mut backlog = Backlog::open(&disk, &[], Vec::new());
    backlog.append(50, &[(2, LINES, "a"), (1, LINES, "b"), (1, SAMPLES, "b"), (1, LINES, "c")]);
    assert_eq!(backlog.kept_and_lost(&own), (50, 0));

    let read = backlog.log.read_selected(Position::START, PLENTY, Arc::clone(&own.selection));
    let chunk = drive(read, || backlog.driver.as_mut().is_some_and(LogDriver::turn)).expect("not the end");
    let chunk = Chunk::from(chunk.expect("no errors"));
    assert!(!chunk.events.is_empty() && chunk.events.iter().all(|(_, event)| is_for(&own, event)));

    // The index has the new events of the last segment too.
    backlog.append(2, &[(1, LINES, "b")]);
    assert_eq!(backlog.kept_and_lost(&own), (52, 0));
}

#[test]
fn lower_limit_frees_a_full_disk() {
    let (disk, lines) = (SimulatedDisk::seeded(1), vec![reader(LINES, "a")]);
    Backlog::open(&disk, &lines, Vec::new()).append(38, &[(10, LINES, "a")]);
    disk.restart_after_kill();
    disk.set_capacity(0);
    let mut log = SimulatedLog::open(&disk, &DiskLogOptions::bounded(LIMIT / 4)).expect("the log opens");
    log.log.set_readers(lines);
    log.append(Append::new().with_marks(vec![mark(1)])).expect("the last segment has room");
    while log.driver.turn() {}
    assert!(log.log.bytes() < LIMIT / 3 && log.read(Position::START, 1).expect("readable").lost > 0);
}
