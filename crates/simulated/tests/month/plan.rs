//! Spreads the routines and the faults over a month. All times are in seconds.

use std::ops::Range;

use tidegate_base::Random;
use tidegate_simulated::Scenario;

use crate::read_models;
use crate::routines::{ANY_HOUR, INCIDENTAL, RELOADS, ROUTINES, Script};

pub(crate) const MINUTE: u32 = 60;
pub(crate) const HOUR: u32 = 60 * MINUTE;
pub(crate) const DAY: u32 = 24 * HOUR;
/// The least time between two stretches.
pub(crate) const GAP: u32 = HOUR;

/// The time of a routine or a fault.
pub(crate) struct Stretch {
    pub(crate) name: &'static str,
    pub(crate) start: u32,
    pub(crate) length: u32,
    pub(crate) script: Script,
    pub(crate) fault: Option<Scenario>,
    /// The seconds of the stretch in which the agent is stopped. A reload takes no time.
    pub(crate) restart: Option<Range<u32>>,
}

impl Stretch {
    pub(crate) fn end(&self) -> u32 {
        self.start + self.length
    }
}

/// Returns the stretches of 30 days, in order.
pub(crate) fn month(random: &mut Random) -> Vec<Stretch> {
    let mut plan = Vec::new();
    let shift = pick(random, 0..100) as usize;
    for (name, count, hours, minutes, write) in ROUTINES {
        for _ in 0..count {
            let length = minutes * MINUTE;
            let start = free_start(&plan, &hours, length, random);
            let mut script = Script::new(random.fork());
            write(&mut script);
            script.second = pick(random, 0..length - 5 * MINUTE);
            INCIDENTAL[(shift + plan.len()) % INCIDENTAL.len()](&mut script);
            let pause = if random.one_in(2) { 0 } else { pick(random, 5..2 * MINUTE) };
            plan.push(Stretch { name, start, length, script, fault: None, restart: restart(length, pause, random) });
        }
    }
    // Two only combine the faults of the others, and the issues of the other two never close.
    let is_left_out = |name| matches!(name, "overview" | "issue-digest" | "events-lost" | "subscription-skipped");
    let faults = Scenario::all().filter(|fault| !is_left_out(fault.name()));
    let (of_consumers, others) = faults.partition(|fault| fault.consumer().is_some());
    add_faults(&mut plan, others, random);
    // With their own generator, the consumers do not change the months that once failed.
    let random = &mut random.clone().fork();
    add_faults(&mut plan, of_consumers, random);
    let length = read_models::LENGTH;
    let start = free_start(&plan, &ANY_HOUR, length, random);
    let script = read_models::script(random.fork());
    plan.push(Stretch {
        name: read_models::NAME,
        start,
        length,
        script,
        fault: None,
        restart: restart(length, 30, random),
    });
    for (name, count, hours, minutes, write) in RELOADS {
        for _ in 0..count {
            let (length, mut script) = (minutes * MINUTE, Script::new(random.fork()));
            write(&mut script);
            let start = free_start(&plan, &hours, length, random);
            plan.push(Stretch { name, start, length, script, fault: None, restart: None });
        }
    }
    plan.sort_by_key(|stretch| stretch.start);
    plan
}

fn add_faults(plan: &mut Vec<Stretch>, faults: Vec<Scenario>, random: &mut Random) {
    for fault in faults {
        let name = fault.name();
        let hours = match name {
            // A consumer or an index without work cannot stall.
            "projection-stalled" | "subscription-stalled" | "secondary-index-stalled" => 7..21,
            // While other clients come or go, a leak needs more time than its scenario has.
            "client-leak" => 22..24,
            _ => ANY_HOUR,
        };
        let length = u32::try_from(fault.duration().as_secs()).expect("some hours") + 3 * MINUTE;
        let start = free_start(plan, &hours, length, random);
        let script = Script::after_fault(length - 3 * MINUTE, random.fork());
        let restart = restart(length, 0, random);
        // Some issues close after up to 15 quiet minutes, which begin again at a restart.
        let length = restart.as_ref().map_or(length, |restart| length.max(restart.end + 17 * MINUTE));
        plan.push(Stretch { name, start, length, script, fault: Some(fault), restart });
    }
}

/// Returns a random time of the month within `hours`, at which `length` seconds are free.
fn free_start(plan: &[Stretch], hours: &Range<u32>, length: u32, random: &mut Random) -> u32 {
    let is_free =
        |start: &u32| plan.iter().all(|other| other.end() + GAP < *start || start + length + GAP < other.start);
    let starts = (0..10_000).map(|_| pick(random, 0..30) * DAY + pick(random, hours.start * HOUR..hours.end * HOUR));
    starts.filter(|start| *start > GAP).find(is_free).expect("a free time")
}

/// Returns a restart for half of the stretches.
fn restart(length: u32, pause: u32, random: &mut Random) -> Option<Range<u32>> {
    let stop = pick(random, 0..length - pause);
    random.one_in(2).then_some(stop..stop + pause)
}

pub(crate) fn pick(random: &mut Random, range: Range<u32>) -> u32 {
    range.start + u32::try_from(random.below((range.end - range.start).into())).expect("within the range")
}
