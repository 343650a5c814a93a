//! Flipped bits are detected: no wrong value is returned, and the store does not panic.

use tidegate_base::Random;
use tidegate_store::disk::{Files, SimulatedDisk};
use tidegate_store::{Change, Space, StoreErrorKind};

use super::{Records, SimulatedState, apply};

const FILE: &str = "state.redb";

/// A file with 300 small records and a large one, as in an agent with a few integrations.
struct Filled {
    bytes: Vec<u8>,
    records: Records,
    /// The records after each earlier save.
    before: Vec<Records>,
}

fn filled(is_closed: bool) -> Filled {
    let disk = SimulatedDisk::seeded(1);
    let mut state = SimulatedState::open(&disk).unwrap();
    let mut changes: Vec<Change> = (0..300)
        .map(|number: usize| Change::put(Space::Key, format!("ops/abc/i/{number:03}"), vec![b'x'; number]))
        .collect();
    changes.push(Change::put(Space::Snapshot, "book", vec![b'y'; 50_000]));
    changes.push(Change::put(Space::Lane, "ops/issues", "12"));
    let (mut before, mut records) = (Vec::new(), Records::new());
    for changes in changes.chunks(50) {
        before.push(records.clone());
        state.save(changes).unwrap();
        apply(&mut records, changes);
        if is_closed {
            continue;
        }
        // This is enough for a checkpoint, which writes all changes to the state file.
        let (filler, none) = (vec![b'z'; 1024 * 1024], Change::delete(Space::Lane, "none"));
        state.save(&[Change::put(Space::Lane, "none", filler), none]).unwrap();
    }
    if is_closed {
        state.driver.close();
    }
    Filled { bytes: disk.contents(FILE), records, before }
}

fn disk_with(bytes: &[u8]) -> SimulatedDisk {
    let disk = SimulatedDisk::seeded(1);
    disk.open(FILE, true).and_then(|file| file.write_at(bytes, 0)).unwrap();
    disk
}

/// How often a flipped bit had which effect.
#[derive(Debug, Default)]
struct Effects {
    none: u32,
    /// One record was lost, or two next to each other.
    lost_records: u32,
    /// Most records of a page were lost.
    lost_pages: u32,
    refused: u32,
}

fn flip_bits(is_closed: bool) -> Effects {
    let mut effects = Effects::default();
    let mut random = Random::seeded(11);
    let Filled { bytes, records, before } = filled(is_closed);
    for _ in 0..240 {
        let (byte, bit) = (random.below(bytes.len() as u64), random.below(8));
        let disk = disk_with(&bytes);
        disk.flip(FILE, usize::try_from(byte).unwrap(), u8::try_from(bit).unwrap());
        let context = format!("bit {bit} of byte {byte} of {}", bytes.len());
        let flipped = disk.contents(FILE);
        match SimulatedState::open(&disk) {
            Ok(mut state) => {
                let found = state.records();
                let wrong: Vec<_> = found.iter().filter(|(key, value)| records.get(*key) != Some(*value)).collect();
                let missing = records.keys().filter(|key| !found.contains_key(*key)).count();
                if wrong.is_empty() && missing == 0 {
                    effects.none += 1;
                } else if is_closed || !before.contains(&found) {
                    assert!(wrong.iter().all(|(_, value)| value.is_empty()), "{context}: no wrong value is returned");
                    let is_page = wrong.len() > 2 || missing > 2;
                    *(if is_page { &mut effects.lost_pages } else { &mut effects.lost_records }) += 1;
                }
                // After a crash, damage in the last transaction looks like an incomplete one.
            }
            Err(error) => {
                assert_eq!(error.kind(), StoreErrorKind::Damaged, "{context}: {error}");
                assert!(error.to_string().starts_with("cannot read simulated/state.redb"), "{error}");
                if is_closed {
                    assert!(flipped == disk.contents(FILE), "{context}: the file is unchanged");
                }
                effects.refused += 1;
            }
        }
    }
    effects
}

#[test]
fn a_flipped_bit_after_a_clean_close_costs_at_most_its_record_or_is_refused() {
    let effects = flip_bits(true);
    assert!(effects.none > 40 && effects.lost_records > 40 && effects.refused < 24, "{effects:?}");
    assert!(effects.lost_pages < 4, "{effects:?}");
}

#[test]
fn a_flipped_bit_after_a_crash_never_returns_a_wrong_value() {
    let effects = flip_bits(false);
    assert!(effects.none > 40 && effects.refused > 20, "{effects:?}");
}

#[test]
fn a_damaged_record_can_be_overwritten() {
    let Filled { bytes, records, .. } = filled(true);
    let disk = disk_with(&bytes);
    let at = bytes.windows(40).position(|bytes| bytes == [b'y'; 40]).expect("the large record");
    disk.flip(FILE, at + 1_000, 3);
    let mut state = SimulatedState::open(&disk).unwrap();
    assert_eq!(state.load(Space::Snapshot).unwrap(), [("book".to_owned(), bytes::Bytes::new())]);
    state.save(&[Change::put(Space::Snapshot, "book", vec![b'y'; 50_000])]).unwrap();
    assert_eq!(state.records(), records);
}
