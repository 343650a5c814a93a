use std::collections::BTreeMap;

use tidegate_event::{EventKind, IssueKey};
use tidegate_testkit::sample::{self, Episode};

use super::*;
use crate::lane::fixture::{Sent, at, event, gate};

/// Drives a lane, and saves its records.
struct Driver {
    lane: IssueLane,
    gate: Gate,
    records: BTreeMap<String, Bytes>,
}

impl Driver {
    fn new(lane: IssueLane) -> Self {
        Self { lane, gate: gate(&Profile::new("ops")), records: BTreeMap::new() }
    }

    /// Saves until there is a delivery or nothing to do.
    fn next(&mut self) -> Option<Sent> {
        loop {
            match self.lane.next(&mut self.gate, at(0)) {
                Action::Save(changes) => {
                    for Change { key, value, .. } in changes {
                        match value {
                            Some(value) => self.records.insert(key, value),
                            None => self.records.remove(&key),
                        };
                    }
                    self.lane.saved();
                }
                Action::Deliver(ticket, batch) => return Some(Sent { ticket, batch }),
                Action::SleepUntil(_) | Action::Idle => return None,
            }
        }
    }

    fn accept(&mut self, sent: &Sent) {
        let outcomes = Ok(vec![Outcome::Accepted(None); sent.batch.len()]);
        self.lane.settle(sent.ticket, outcomes, &mut self.gate, at(0));
    }
}

#[test]
fn a_program_delivers_a_journal_and_continues_after_a_restart() {
    let subscription = Subscription::new([EventKind::Issue]);
    let profile = Profile::new("ops");
    let policy = Policy::new();
    let issue = |kind, number| Episode::of(IssueKey::new(kind, sample::node()), sample::episode(number));
    let known = issue("disk-usage", 1);
    let new = issue("node-down", 2);
    let openings = Openings { at: Position::new(5), issues: vec![event(known.open())], salt: 0 };
    let lane = IssueLane::begin("ops".into(), subscription.clone(), &profile, &policy, Position::new(1), &openings);
    let mut driver = Driver::new(lane);
    assert!(driver.next().is_none(), "it has yet to read up to the openings");
    driver.lane.offer(Position::new(4), &event(issue("old", 3).open()));
    let first = driver.next().expect("it has read the journal");
    assert_eq!(first.said(), ["disk-usage 1 open"]);
    driver.accept(&first);
    driver.lane.offer(Position::new(5), &event(new.open()));
    let second = driver.next().expect("it is saved");
    assert_eq!(second.said(), ["node-down 1 open"]);
    assert!(driver.next().is_none());

    let records: Vec<(String, Bytes)> = driver.records.into_iter().filter(|(key, _)| key != "ops/issues").collect();
    let position = Position::new(6);
    let end = Position::new(7);
    let (lane, unreadable) = IssueLane::resume("ops".into(), subscription, &profile, &policy, position, end, &records);
    assert!(unreadable.is_empty(), "{unreadable:?}");
    let mut driver = Driver::new(lane);
    driver.lane.offer(Position::new(6), &event(known.close()));
    let mut said = Vec::new();
    while let Some(sent) = driver.next() {
        said.push((sent.said().join(" "), sent.only().maybe_applied));
        driver.accept(&sent);
    }
    assert_eq!(said, [("node-down 1 open".to_owned(), true), ("disk-usage 2 closed".to_owned(), true)]);
    driver.lane.offer(Position::new(7), &event(new.close()));
    assert_eq!(driver.next().expect("it is saved").said(), ["node-down 2 closed"]);
}
