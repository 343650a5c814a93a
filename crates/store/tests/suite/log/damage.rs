//! Flipped bits and missing files are reported with their location, and no other record is affected.

use std::ops::Range;
use std::sync::Arc;

use futures::FutureExt;
use tidegate_store::disk::{Damage, Files, SimulatedDisk, inspect_in, repair_in};
use tidegate_store::{DiskLogOptions, EventLog, Position, StoreError, StoreErrorKind};

use super::{PLENTY, SimulatedLog, appends, events, identity, mark};

const APPENDS: u64 = 9;

fn try_open(disk: &SimulatedDisk) -> Result<SimulatedLog, StoreError> {
    SimulatedLog::open(disk, &DiskLogOptions::new().with_segment_bytes(2_048).with_cache_bytes(0))
}

fn open(disk: &SimulatedDisk) -> SimulatedLog {
    try_open(disk).expect("the log opens")
}

fn open_error(disk: &SimulatedDisk) -> StoreError {
    try_open(disk).err().expect("the log does not open")
}

fn inspect(disk: &SimulatedDisk) -> Vec<Damage> {
    inspect_in(disk).expect("the log can be read")
}

fn repair(disk: &SimulatedDisk) -> Vec<Damage> {
    repair_in(Arc::new(disk.clone())).expect("the log can be repaired")
}

/// Creates a cleanly closed log with three segments. Each append has two events and a mark.
fn closed_log() -> SimulatedDisk {
    let disk = SimulatedDisk::seeded(1);
    let mut log = open(&disk);
    for append in 1..=APPENDS {
        log.append(events(append, 2, 180).with_marks(vec![mark(append)])).expect("no errors");
    }
    log.driver.close();
    assert_eq!(disk.names().len(), 3, "{:?}", disk.names());
    disk
}

/// Returns the frames of a segment, as described in `docs/internals/formats.md`.
fn frames(bytes: &[u8]) -> Vec<Range<usize>> {
    let mut frames = Vec::new();
    let mut at = 64;
    while at + 32 <= bytes.len() && bytes[at..at + 4] == *b"tgFr" {
        let length = u32::from_le_bytes(bytes[at + 4..at + 8].try_into().unwrap());
        let end = at + 32 + usize::try_from(length).unwrap();
        frames.push(at..end);
        at = end;
    }
    frames
}

/// Returns all appends, each of them complete, and the number of lost events.
fn read(disk: &SimulatedDisk) -> (Vec<u64>, u64) {
    let mut log = open(disk);
    let all = log.read_all(Position::START, PLENTY).expect("no errors");
    let one_by_one = log.read_all(Position::START, 1).expect("no errors");
    assert_eq!((&one_by_one.events, one_by_one.lost), (&all.events, all.lost));
    let appends = appends(&all);
    assert_eq!(all.events.len(), 2 * appends.len(), "complete appends: {appends:?}");
    (appends, all.lost)
}

/// Flips one bit in each byte of each file.
#[test]
fn flipped_bits_are_located_and_cost_one_append() {
    let names = closed_log().names();
    for name in &names {
        let contents = closed_log().contents(name);
        let frames = frames(&contents);
        // All bytes of the headers, and some of the contents.
        let is_header = |byte: &usize| frames.iter().any(|frame| (frame.start..frame.start + 32).contains(byte));
        let bytes = 0..frames.last().expect("a frame").end;
        for byte in bytes.filter(|byte| *byte < 64 || is_header(byte) || byte % 7 == 0) {
            let disk = closed_log();
            disk.flip(name, byte, u8::try_from(byte * 5 % 8).unwrap());
            let damaged = frames.iter().find(|frame| frame.contains(&byte));
            let start = damaged.map_or(0, |frame| frame.start);
            let is_last_segment = name == names.last().unwrap();
            let found = inspect(&disk);
            if is_last_segment && damaged == frames.last() {
                // The last frame closes the log. It is empty, and nothing proves that it was ever durable.
                assert_eq!(found, []);
            } else {
                let [damage] = &found[..] else { panic!("one damage: {found:?}") };
                assert_eq!((damage.file.as_str(), damage.offset), (&*format!("simulated/{name}"), start as u64));
                assert_reported(&disk, name, start);
            }
            assert_eq!(repair(&disk), found);
            assert_eq!(inspect(&disk), []);

            let lost: u64 = found.iter().map(|damage| damage.events).sum();
            let (appends, reported) = read(&disk);
            assert_eq!((appends.len() as u64, reported), (APPENDS - lost / 2, lost), "byte {byte} of {name}");
            assert!(lost <= 2, "one append: {found:?}");
            let mut log = open(&disk);
            // The current mark is stored in the last append only.
            let last_append = is_last_segment && start == frames[frames.len() - 2].start;
            assert_eq!(log.mark(), APPENDS - u64::from(last_append && lost > 0));
            let after = log.append(events(100, 2, 10)).expect("no errors");
            assert_eq!(after, Position::new(2 * APPENDS + 3), "event numbers are not reused");
        }
    }
}

/// Asserts that opening or reading the log reports the damage.
fn assert_reported(disk: &SimulatedDisk, name: &str, start: usize) {
    let error = match try_open(disk).and_then(|mut log| log.read_all(Position::START, PLENTY)) {
        Err(error) => error,
        // The marks at the start of an old segment are not read any more.
        Ok(all) => return assert_eq!((all.events.len() as u64, start), (2 * APPENDS, 64)),
    };
    assert_eq!(error.kind(), StoreErrorKind::Damaged);
    let location = format!("simulated/{name} at byte {start}: ");
    assert!(error.to_string().starts_with(&location), "{error}, expected {location}");
}

#[test]
fn events_before_and_after_the_damage_can_be_read() {
    let disk = closed_log();
    let name = &disk.names()[0];
    let damaged = frames(&disk.contents(name))[2].start;
    disk.flip(name, damaged + 40, 0);
    let mut log = open(&disk);
    let chunk = log.read(Position::START, PLENTY).expect("the first append is intact");
    assert_eq!(chunk.events.len(), 2);
    log.read(chunk.next, PLENTY).expect_err("the second append is damaged");
    let after = log.read(Position::new(5), PLENTY).expect("the third append is intact");
    assert_eq!(identity(&after.events[0].1), [3, 0, 2]);
}

#[test]
fn repair_keeps_the_damaged_bytes() {
    let disk = closed_log();
    let name = &disk.names()[1];
    let frame = frames(&disk.contents(name))[1].clone();
    disk.flip(name, frame.start + 50, 3);
    let bytes = disk.contents(name)[frame.clone()].to_vec();
    let damage = repair(&disk).remove(0);
    assert_eq!((damage.bytes, damage.events), (frame.len() as u64, 2));
    assert_eq!(damage.why, "the checksum of the record is wrong, or a part is missing");
    assert_eq!(disk.contents(&format!("{name}.{}.damaged", frame.start)), bytes);
}

/// After a crash, damage in the last write looks like an incomplete write. It is removed and reported; the other appends of
/// that write stay.
#[test]
fn damage_in_the_last_write_before_a_crash_costs_one_append() {
    let disk = SimulatedDisk::seeded(1);
    let mut log = open(&disk);
    log.append(events(1, 2, 10)).expect("no errors");
    let before = frames(&disk.contents(&disk.names()[0])).len();
    let mut appends: Vec<_> = (2..=4).map(|append| log.log.append(events(append, 2, 10))).collect();
    assert!(appends.iter_mut().all(|append| append.now_or_never().is_none()));
    while log.driver.turn() {}
    drop(appends);
    drop(log);
    disk.restart_after_power_loss();
    let name = &disk.names()[0];
    let frame = frames(&disk.contents(name))[before + 1].clone();
    disk.flip(name, frame.start + 40, 0);
    assert_eq!(inspect(&disk), [], "this is what a crash may leave");

    let log = open(&disk);
    let [cut] = &log.log.recovered().cuts[..] else { panic!("one cut: {:?}", log.log.recovered()) };
    assert_eq!((cut.offset, cut.bytes), (frame.start as u64, frame.len() as u64));
    assert_eq!(cut.file, format!("simulated/{name}"));
    drop(log);
    assert_eq!(read(&disk), (vec![1, 2, 4], 2));
    assert!(open(&disk).log.recovered().is_clean(), "it is reported once");
}

/// A segment gets its name after its marks are durable, so damaged marks are no incomplete write.
#[test]
fn damaged_marks_of_an_empty_segment_are_reported() {
    let (disk, name) = (0..100)
        .map(|steps| {
            let disk = SimulatedDisk::seeded(1);
            let mut log = open(&disk);
            disk.lose_power_after(steps);
            for append in 1..=9 {
                let _ = log.append(events(append, 2, 180).with_marks(vec![mark(append)]));
            }
            drop(log);
            disk.restart_after_kill();
            let name = disk.names().last().cloned().unwrap_or_default();
            (disk, name)
        })
        .find(|(disk, name)| name == "0000000002.log" && frames(&disk.contents(name)).len() == 1)
        .expect("one of the power losses comes right after a new segment");
    let marks = frames(&disk.contents(&name)).remove(0);
    disk.flip(&name, marks.start + 35, 0);
    let error = open_error(&disk).to_string();
    assert!(error.starts_with("simulated/0000000002.log at byte 64: "), "{error}");
    repair(&disk);
    assert_eq!(open(&disk).mark(), 4, "restored from the previous segment");
}

#[test]
fn a_large_append_is_lost_as_a_whole() {
    let disk = SimulatedDisk::seeded(1);
    let mut log = open(&disk);
    for append in 1..=3 {
        log.append(events(append, 4, 40_000)).expect("no errors");
    }
    log.driver.close();
    let name = disk.names()[1].clone();
    let frames = frames(&disk.contents(&name));
    assert!(frames.len() > 2, "{frames:?}");
    disk.flip(&name, frames[2].start + 100, 0);
    let found = repair(&disk);
    let [damage] = &found[..] else { panic!("one damage: {found:?}") };
    assert_eq!((damage.offset, damage.events), (frames[1].start as u64, 4));
    let all = open(&disk).read_all(Position::START, PLENTY).expect("no errors");
    assert_eq!((appends(&all), all.lost), (vec![1, 3], 4));
}

/// A damaged file system can lose the end of a file, or replace it by zeros.
#[test]
fn a_log_with_an_incomplete_segment_can_be_repaired() {
    let names = closed_log().names();
    for name in [&names[0], &names[2]] {
        let contents = closed_log().contents(name);
        let (length, second) = (contents.len() as u64, frames(&contents)[1].start as u64);
        for (kept, zeros) in [(0, false), (0, true), (40, false), (64, false), (second, true), (second + 17, false)] {
            let damaged = || {
                let disk = closed_log();
                let file = disk.open(name, false).expect("the file exists");
                file.set_length(kept)
                    .and_then(|()| file.set_length(if zeros { length } else { kept }))
                    .expect("no errors");
                disk
            };
            let opens = try_open(&damaged()).is_ok();
            let disk = damaged();
            let found = repair(&disk);
            assert!(opens || !found.is_empty(), "{kept} bytes of {name} are left: the log does not open");
            assert_eq!(inspect(&disk), []);
            read(&disk);
        }
    }
}

#[test]
fn a_missing_segment_is_reported_and_replaced() {
    let disk = closed_log();
    disk.remove(&disk.names()[1]).expect("the file exists");
    assert_eq!(open_error(&disk).to_string(), "simulated/0000000002.log is missing: damaged");
    let found = repair(&disk);
    let [damage] = &found[..] else { panic!("one damage: {found:?}") };
    assert_eq!((damage.file.as_str(), damage.bytes, damage.events), ("simulated/0000000002.log", 0, 8));
    assert_eq!(read(&disk), (vec![1, 2, 3, 4, 9], 8));
    assert_eq!(inspect(&disk), []);
}

#[test]
fn a_renamed_segment_is_reported() {
    let disk = closed_log();
    let names = disk.names();
    disk.rename(&names[2], &names[1]).expect("the file exists");
    let expected = "simulated/0000000002.log at byte 0: the file contains segment 3; it was renamed: damaged";
    assert_eq!(open_error(&disk).to_string(), expected);
}

#[test]
fn other_formats_are_refused_and_not_repaired() {
    let disk = closed_log();
    let name = disk.names()[2].clone();
    let mut bytes = disk.contents(&name);
    bytes[8] = 3;
    let checksum = crc32c::crc32c(&bytes[..60]);
    bytes[60..64].copy_from_slice(&checksum.to_le_bytes());
    disk.open(&name, false).and_then(|file| file.write_at(&bytes[..64], 0)).expect("no errors");
    assert_eq!(open_error(&disk).kind(), StoreErrorKind::Invalid);
    let error = repair_in(Arc::new(disk.clone())).expect_err("this is no damage");
    assert_eq!(error.kind(), StoreErrorKind::Invalid);
    assert_eq!(disk.contents(&name), bytes);
}

#[test]
fn a_log_in_use_cannot_be_opened_inspected_or_repaired() {
    let disk = closed_log();
    let _log = open(&disk);
    let errors = [
        open_error(&disk),
        inspect_in(&disk).expect_err("in use"),
        repair_in(Arc::new(disk.clone())).expect_err("in use"),
    ];
    assert_eq!(errors.map(|error| error.kind()), [StoreErrorKind::InUse; 3]);
}
