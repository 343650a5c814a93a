//! Tests of `DiskLog`.

mod backlog;
mod damage;
mod faults;
mod files;
mod kill;
mod model;
mod power;

use std::sync::Arc;

use chrono::DateTime;
use tidegate_event::{Cursor, Event, Notification};
use tidegate_store::disk::{LogDriver, SimulatedDisk};
use tidegate_store::{Append, Chunk, DiskLog, DiskLogOptions, EventLog, Mark, Position, StoreError};

use crate::drive;

/// Room for all events of a test in one chunk.
const PLENTY: usize = 64 * 1024 * 1024;

/// Creates event `index` of the `count` events of an append, with a message of `bytes` bytes.
fn event(append: u64, index: u64, count: u64, bytes: usize) -> Arc<Event> {
    let id = format!("{append}/{index}/{count}");
    Arc::new(Notification::new(id, "test", "x".repeat(bytes), DateTime::UNIX_EPOCH).into())
}

fn events(append: u64, count: u64, bytes: usize) -> Append {
    Append::new().with_events((0..count).map(|index| event(append, index, count, bytes)).collect())
}

pub(crate) fn mark(number: u64) -> Mark {
    Mark { name: "source".into(), number, cursor: Cursor::new(format!("at {number}")) }
}

/// Returns the append, the index and the count of an event.
fn identity(event: &Event) -> [u64; 3] {
    let Event::Notification(notification) = event else { panic!("not a test event: {event:?}") };
    let mut parts = notification.id.split('/').map(|part| part.parse().expect("a number"));
    std::array::from_fn(|_| parts.next().expect("three numbers"))
}

/// Returns the appends of a chunk, each once.
fn appends(chunk: &Chunk) -> Vec<u64> {
    let mut appends: Vec<u64> = chunk.events.iter().map(|(_, event)| identity(event)[0]).collect();
    appends.dedup();
    appends
}

/// A log on a simulated disk, with its driver.
struct SimulatedLog {
    log: DiskLog,
    driver: LogDriver,
}

impl SimulatedLog {
    fn open(disk: &SimulatedDisk, options: &DiskLogOptions) -> Result<Self, StoreError> {
        let (log, driver) = DiskLog::driven(Arc::new(disk.clone()), options.clone())?;
        Ok(Self { log, driver })
    }

    fn append(&mut self, append: Append) -> Result<Position, StoreError> {
        drive(self.log.append(append), || self.driver.turn()).expect("a response")
    }

    fn read(&mut self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        drive(self.log.read(from, max_bytes), || self.driver.turn()).expect("something to read")
    }

    fn release(&mut self, before: Position) -> Result<(), StoreError> {
        drive(self.log.release(before), || self.driver.turn()).expect("a response")
    }

    fn end(&mut self) -> Position {
        self.append(Append::new()).expect("an empty append succeeds")
    }

    /// Reads from `from` to the end.
    fn read_all(&mut self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        let end = self.end();
        let mut all = Chunk { events: Vec::new(), next: from, lost: 0 };
        while all.next < end {
            let chunk = self.read(all.next, max_bytes)?;
            assert!(all.next < chunk.next, "`next` increases");
            all.events.extend(chunk.events);
            all.next = chunk.next;
            all.lost += chunk.lost;
        }
        Ok(all)
    }

    /// Returns all appends, none of which may be lost.
    fn appends(&mut self) -> Vec<u64> {
        let all = self.read_all(Position::START, PLENTY).expect("no errors");
        assert_eq!(all.lost, 0);
        appends(&all)
    }

    /// Returns the number of the current mark.
    fn mark(&mut self) -> u64 {
        let marks = drive(self.log.marks(), || false).expect("no waiting").expect("no errors");
        assert!(marks.iter().all(|found| *found == mark(found.number)), "marks are unchanged");
        marks.first().map_or(0, |mark| mark.number)
    }
}
