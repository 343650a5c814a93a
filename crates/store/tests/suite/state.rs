//! Tests of `DiskState`.

mod checkpoints;
mod damage;
mod faults;
mod files;
mod kill;
mod model;
mod power;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::join_all;
use tidegate_base::Random;
use tidegate_store::disk::{SimulatedDisk, StateDriver};
use tidegate_store::{Change, DiskState, Space, StateStore, StoreError};

use crate::drive;

/// The records of all spaces.
type Records = BTreeMap<(Space, String), Bytes>;

/// A state store on a simulated disk, with its driver.
struct SimulatedState {
    state: DiskState,
    driver: StateDriver,
}

impl SimulatedState {
    fn open(disk: &SimulatedDisk) -> Result<Self, StoreError> {
        let (state, driver) = DiskState::driven(Arc::new(disk.clone()))?;
        Ok(Self { state, driver })
    }

    /// Makes several saves at once.
    fn save_all(&mut self, saves: &[Vec<Change>]) -> Vec<Result<(), StoreError>> {
        let mut saving = join_all(saves.iter().map(|changes| self.state.save(changes)));
        assert!((&mut saving).now_or_never().is_none(), "nothing happens before the driver's turn");
        drive(saving, || self.driver.turn()).expect("a response for each save")
    }

    fn save(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        self.save_all(&[changes.to_vec()]).remove(0)
    }

    fn load(&mut self, space: Space) -> Result<Vec<(String, Bytes)>, StoreError> {
        drive(self.state.load(space, ""), || self.driver.turn()).expect("a response")
    }

    fn records(&mut self) -> Records {
        let mut all = Records::new();
        for space in Space::ALL {
            let records = self.load(space).expect("no errors");
            all.extend(records.into_iter().map(|(key, value)| ((space, key), value)));
        }
        all
    }
}

fn apply(records: &mut Records, changes: &[Change]) {
    for Change { space, key, value } in changes {
        match value {
            Some(value) => records.insert((*space, key.clone()), value.clone()),
            None => records.remove(&(*space, key.clone())),
        };
    }
}

/// Creates random changes of a few keys, sometimes with large values.
fn changes(random: &mut Random) -> Vec<Change> {
    let number = 1 + random.below(4);
    (0..number).map(|_| change(random)).collect()
}

fn change(random: &mut Random) -> Change {
    let spaces = Space::ALL.len() as u64;
    let space = Space::ALL[usize::try_from(random.below(spaces)).expect("small")];
    let key = format!("ops/{}", random.below(12));
    let length = match random.below(10) {
        0 => 5_000 + random.below(20_000),
        _ => random.below(300),
    };
    let byte = u8::try_from(random.below(256)).expect("a byte");
    match random.below(5) {
        0 => Change::delete(space, key),
        _ => Change::put(space, key, vec![byte; usize::try_from(length).expect("small")]),
    }
}
