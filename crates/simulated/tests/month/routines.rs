//! The routine of operators and clients. Sizes and durations follow the recordings in `tests/incidents`.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_mock_kurrentdb::Cluster;
use tidegate_mock_kurrentdb::workload::Group;

use crate::day::{ARCHIVER, BILLING, CONNECTOR, ENCODER, INDEXER, MAILER, PRICER, REPORTER, WORKERS};
use crate::plan::{MINUTE, pick};

pub(crate) const ANY_HOUR: Range<u32> = 0..24;
const OFFICE_HOURS: Range<u32> = 9..17;

/// The name, the number in a month, the hours in which it starts, the minutes observed, and the script.
type Routine = (&'static str, u32, Range<u32>, u32, fn(&mut Script));

pub(crate) const ROUTINES: [Routine; 14] = [
    ("morning", 1, 6..7, 300, morning),
    ("evening", 1, 22..24, 30, |_| {}),
    ("night", 1, 0..5, 30, unindexed_event),
    ("import", 1, ANY_HOUR, 40, import),
    ("scavenge", 2, 0..5, 20, scavenge),
    ("replay", 1, OFFICE_HOURS, 30, replay),
    ("long-job", 1, OFFICE_HOURS, 25, long_job),
    ("rare-checkpoints", 1, ANY_HOUR, 35, rare_checkpoints),
    ("batches", 1, ANY_HOUR, 35, batches),
    ("reset", 1, ANY_HOUR, 25, reset),
    ("rare-timeouts", 1, ANY_HOUR, 15, rare_timeouts),
    ("rolling-restart", 1, ANY_HOUR, 20, rolling_restart),
    ("one-pod-replaced", 2, ANY_HOUR, 15, |script| replace_pod(script, 1)),
    ("all-pods-replaced", 1, ANY_HOUR, 45, |script| (1..=3).for_each(|place| replace_pod(script, place))),
];

/// The name of the stretch in which three groups skip messages.
pub(crate) const SKIPS: &str = "skips";

/// The changes of the leader while messages wait. The agent keeps running in them.
pub(crate) const RELOADS: [Routine; 3] = [
    ("drained-backlog", 2, OFFICE_HOURS, 10, drained_backlog),
    ("busy-elections", 1, OFFICE_HOURS, 20, busy_elections),
    (SKIPS, 1, OFFICE_HOURS, 10, skips),
];

/// The short routines. One of them happens at a random time during each of the others.
pub(crate) const INCIDENTAL: [fn(&mut Script); 5] = [deployment, resignation, gc_pause, large_read, busy_follower];

/// A change of the cluster. It receives the leader at the start of the script.
type Step = Box<dyn Fn(&Cluster, usize)>;

/// The steps of a stretch, each with its second.
pub(crate) struct Script {
    pub(crate) steps: Vec<(u32, Step)>,
    /// The second of the next step that is added.
    pub(crate) second: u32,
    random: Random,
}

impl Script {
    pub(crate) fn new(random: Random) -> Self {
        Self { steps: Vec::new(), second: 0, random }
    }

    /// Creates the script that removes the leftovers of a scenario, which ends at `second`.
    pub(crate) fn after_fault(second: u32, random: Random) -> Self {
        let mut script = Self { second, ..Self::new(random) };
        script.cluster(|cluster| cluster.set_write_rate(0.0));
        script.group(BILLING, Group::replay);
        script
    }

    fn pick(&mut self, range: Range<u32>) -> u32 {
        pick(&mut self.random, range)
    }

    pub(crate) fn wait(&mut self, seconds: Range<u32>) {
        self.second += self.pick(seconds);
    }

    /// Changes the node that is `place` numbers after the leader: 1 and 2 are the followers, 3 is the leader.
    fn node(&mut self, place: u32, step: impl Fn(&Cluster, usize) + 'static) {
        let node = move |leader| (leader + place as usize - 1) % 3 + 1;
        self.steps.push((self.second, Box::new(move |cluster, leader| step(cluster, node(leader)))));
    }

    pub(crate) fn cluster(&mut self, step: impl Fn(&Cluster) + 'static) {
        self.node(3, move |cluster, _| step(cluster));
    }

    fn group(&mut self, group: usize, step: impl Fn(&mut Group) + 'static) {
        self.cluster(move |cluster| cluster.workload(|workload| step(&mut workload.groups[group])));
    }
}

/// The plugins use this stretch, so that they add no observed time. No recording has them.
fn morning(script: &mut Script) {
    for routine in [stopped_connector, retried_upload, index_rebuild] {
        script.wait(10 * MINUTE..30 * MINUTE);
        routine(script);
    }
}

fn stopped_connector(script: &mut Script) {
    script.cluster(|cluster| cluster.stop_connector(CONNECTOR));
    script.wait(15 * MINUTE..30 * MINUTE);
    script.cluster(|cluster| cluster.start_connector(CONNECTOR));
}

fn retried_upload(script: &mut Script) {
    script.node(1, |cluster, node| cluster.refuse_upload(node, "Please reduce your request rate."));
    script.wait(5..2 * MINUTE);
    script.node(1, Cluster::accept_upload);
}

fn index_rebuild(script: &mut Script) {
    let time = Duration::from_mins(script.pick(20..60).into());
    script.node(2, move |cluster, node| cluster.rebuild_secondary_index(node, time));
}

/// No client writes at night, so the gap of the secondary index stays, with the time since midnight as its lag.
fn unindexed_event(script: &mut Script) {
    script.wait(6 * MINUTE..10 * MINUTE);
    script.cluster(Cluster::append_unindexed_event);
}

/// The consumer needs 6 s for each batch, and so keeps up.
fn import(script: &mut Script) {
    for _ in 0..script.pick(100..200) {
        script.group(BILLING, |group| group.batch = 3_000);
        script.wait(5..15);
    }
}

fn scavenge(script: &mut Script) {
    let place = script.pick(1..4);
    script.node(place, Cluster::scavenge);
}

/// The operator replays the messages before `subscription-parked` is due.
fn replay(script: &mut Script) {
    let count = script.pick(2_500..4_000);
    script.group(MAILER, move |group| group.reject(count.into()));
    script.wait(MINUTE..5 * MINUTE);
    script.group(MAILER, Group::replay);
}

fn long_job(script: &mut Script) {
    let seconds = script.pick(12 * MINUTE..22 * MINUTE);
    script.group(ENCODER, move |group| group.long_job = seconds.into());
}

fn rare_checkpoints(script: &mut Script) {
    script.group(REPORTER, |group| group.batch = 150);
}

fn batches(script: &mut Script) {
    for _ in 0..6 {
        script.group(PRICER, |group| group.batch = 1_500);
        script.wait(280..320);
    }
}

fn reset(script: &mut Script) {
    let time = Duration::from_mins(script.pick(2..20).into());
    script.cluster(move |cluster| cluster.workload(|workload| workload.reset_projection(time)));
}

/// Two calls a minute exceed their deadline.
fn rare_timeouts(script: &mut Script) {
    script.node(3, |cluster, node| cluster.set_timeout_rate(node, 2.0 / 60.0));
    script.wait(7 * MINUTE..9 * MINUTE);
    script.node(3, |cluster, node| cluster.set_timeout_rate(node, 0.0));
}

/// Each orderly stop cancels auto-scavenge, which logs an error.
pub(crate) fn rolling_restart(script: &mut Script) {
    let exception = "System.OperationCanceledException: The operation was canceled.";
    for place in 1..=3 {
        script.node(place, Cluster::restart);
        script.node(place, move |cluster, node| cluster.end_auto_scavenge(node, exception));
        script.wait(MINUTE..3 * MINUTE);
    }
}

fn replace_pod(script: &mut Script, place: u32) {
    script.node(place, Cluster::stop);
    script.wait(10..90);
    script.node(place, |cluster, node| {
        let former: SocketAddrV4 = cluster.address(node).parse().expect("an address");
        cluster.relocate(node, Ipv4Addr::from_bits(former.ip().to_bits() + 10).into());
        cluster.start(node);
    });
    script.wait(MINUTE..3 * MINUTE);
}

fn deployment(script: &mut Script) {
    (BILLING..=INDEXER).for_each(|group| script.group(group, |group| group.set_connected(false)));
    script.wait(20..3 * MINUTE);
    (BILLING..=INDEXER).for_each(|group| script.group(group, |group| group.set_connected(true)));
}

fn resignation(script: &mut Script) {
    script.cluster(Cluster::elect);
}

/// The server reports a pause for 16 to 20 s, so two polls can read the same one.
fn gc_pause(script: &mut Script) {
    let place = script.pick(1..4);
    let pause = Duration::from_millis(script.pick(750..1_300).into());
    script.node(place, move |cluster, node| cluster.set_gc_pause(node, pause));
    script.wait(16..21);
    script.node(place, |cluster, node| cluster.set_gc_pause(node, Duration::from_millis(50)));
}

fn large_read(script: &mut Script) {
    let message = "Error during processing ReadStreamEventsForward request.";
    let exception = "System.ArgumentException: Read size too big, should be less than 4096 items";
    script.node(3, move |cluster, node| cluster.log_exception(node, "Error", message, exception));
}

fn busy_follower(script: &mut Script) {
    script.node(1, |cluster, node| cluster.interrupt(node, Duration::from_secs(3)));
}

/// A restart script waits until the groups on `$all` have drained, and then for 30 s.
fn drained_backlog(script: &mut Script) {
    (ARCHIVER..=INDEXER).for_each(|group| script.group(group, |group| group.set_connected(false)));
    script.wait(30..50);
    (ARCHIVER..=INDEXER).for_each(|group| script.group(group, |group| group.set_connected(true)));
    // The larger backlog needs up to 55 s.
    script.wait(85..86);
    script.node(3, Cluster::restart);
}

/// The group without a filter works off a batch at each election, and loses nothing.
fn busy_elections(script: &mut Script) {
    for _ in 0..2 {
        let size = script.pick(100..1_500);
        script.group(INDEXER, move |group| group.batch = size);
        script.wait(5..90);
        script.cluster(Cluster::elect);
        script.wait(8 * MINUTE..9 * MINUTE);
    }
}

fn skips(script: &mut Script) {
    let groups = [ARCHIVER, MAILER, WORKERS];
    script.group(MAILER, |group| group.reject(100));
    for group in groups {
        script.group(group, |group| group.set_connected(false));
    }
    script.wait(20..21);
    script.group(MAILER, Group::replay);
    script.group(WORKERS, |group| group.batch = 50);
    script.wait(2 * MINUTE..3 * MINUTE);
    script.cluster(Cluster::elect);
    script.wait(MINUTE..2 * MINUTE);
    for group in groups {
        script.group(group, |group| group.set_connected(true));
    }
}
