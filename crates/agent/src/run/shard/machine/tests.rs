use std::ops::RangeInclusive;

use super::*;

/// A machine with a lease of 10 s. All times are seconds since its start.
struct Script {
    machine: Machine,
    start: Instant,
}

impl Script {
    fn standby() -> Self {
        let start = Instant::now();
        Self { machine: Machine::new(Times { lease: Duration::from_secs(10) }, start), start }
    }

    /// Returns an agent that took over at 0 with epoch 5.
    fn active() -> Self {
        let mut script = Self::standby();
        script.machine.acquired(script.start, 5);
        script
    }

    fn at(&self, second: u64) -> Instant {
        self.start + Duration::from_secs(second)
    }

    fn until(&self) -> Option<u64> {
        self.machine.permit().map(|(_, until)| (until - self.start).as_secs())
    }

    fn poll(&mut self, second: u64, is_held: bool) -> bool {
        self.machine.polled(self.at(second), if is_held { Holder::Running } else { Holder::Nobody })
    }

    /// Calls `step` and advances the time in each of these seconds.
    fn run(&mut self, seconds: RangeInclusive<u64>, mut step: impl FnMut(&mut Machine, Instant)) {
        for second in seconds {
            let now = self.at(second);
            self.machine.tick(now);
            step(&mut self.machine, now);
        }
    }
}

fn renew(has_standby: bool) -> impl FnMut(&mut Machine, Instant) {
    move |machine, now| {
        machine.router_responded(now);
        assert!(machine.start_renewal(now));
        machine.renewed(now, has_standby);
    }
}

/// Returns a step without the database, in which these peers respond.
fn offline(leaders: &[Leader]) -> impl FnMut(&mut Machine, Instant) {
    move |machine, now| {
        machine.router_responded(now);
        machine.start_renewal(now);
        machine.renewal_failed();
        machine.disconnected();
        if machine.needs_peers(now) {
            machine.peers_responded(now, leaders);
        }
    }
}

fn leader(epoch: u64) -> Leader {
    Leader { epoch, is_paused: false }
}

#[test]
fn standby_takes_a_free_lease_at_once_but_waits_after_an_outage() {
    let mut script = Script::standby();
    assert!(script.poll(0, false));
    assert!(!script.poll(1, true));
    script.machine.disconnected();
    assert!(!script.poll(5, false));
    assert!(!script.poll(14, false));
    assert!(script.poll(15, false));
    assert!(!script.poll(26, false), "the database has hung for a lease");
}

#[test]
fn standby_relies_on_its_peers_while_a_poll_hangs() {
    let mut script = Script::standby();
    script.run(1..=60, |machine, now| {
        if machine.needs_peers(now) {
            machine.peers_responded(now, &[leader(1)]);
        }
        assert_ne!(machine.is_down(), Some(true));
    });
}

#[test]
fn active_agent_pauses_and_then_delivers_without_the_database() {
    let mut script = Script::active();
    script.run(1..=2, renew(true));
    script.run(3..=12, offline(&[]));
    assert_eq!(script.until(), Some(10));
    script.run(13..=13, offline(&[]));
    assert_eq!(script.until(), Some(21));
    script.run(14..=3600, offline(&[]));
    assert_eq!(script.until(), Some(3608));
}

#[test]
fn only_a_later_takeover_ends_the_term() {
    let mut script = Script::active();
    script.run(1..=20, offline(&[leader(4), leader(5)]));
    assert_eq!(script.until(), Some(28));
    script.run(21..=21, offline(&[Leader { epoch: 6, is_paused: true }]));
    assert_eq!(script.until(), None);
    script.machine.renewed(script.at(21), true);
    assert_eq!(script.until(), None, "a late response");
}

#[test]
fn frozen_time_does_not_count_as_a_failure() {
    let mut active = Script::active();
    active.run(1..=1, offline(&[]));
    active.run(100..=101, offline(&[]));
    assert_eq!(active.until(), Some(8));

    let mut standby = Script::standby();
    standby.run(100..=101, offline(&[]));
    assert_eq!(standby.machine.is_down(), None);
}

#[test]
fn hung_router_gets_no_renewal_and_no_permission() {
    let mut script = Script::active();
    assert!(script.machine.start_renewal(script.at(59)), "it starts");
    assert!(!script.machine.start_renewal(script.at(60)));

    let mut script = Script::active();
    script.run(1..=1, offline(&[]));
    script.run(2..=30, |machine, now| machine.peers_responded(now, &[]));
    assert!(!script.machine.start_renewal(script.at(11)));
    assert_eq!(script.until(), Some(8));
    script.machine.router_changes(script.at(30));
    assert!(script.machine.start_renewal(script.at(80)), "a reload");
}

#[test]
fn monitoring_is_down_after_three_leases_without_an_active_agent() {
    let mut script = Script::standby();
    script.run(1..=100, offline(&[leader(1)]));
    script.run(101..=129, offline(&[Leader { epoch: 1, is_paused: true }]));
    assert_eq!(script.machine.is_down(), Some(false));
    script.run(130..=130, offline(&[]));
    assert_eq!(script.machine.is_down(), Some(true));

    // Neither the database nor a lease is enough: the router has to run.
    script.poll(131, false);
    script.machine.acquired(script.at(131), 2);
    script.run(131..=135, |_, _| {});
    assert_eq!(script.machine.is_down(), Some(true));
    script.run(136..=137, renew(true));
    assert_eq!(script.machine.is_down(), Some(false));
}

#[test]
fn a_release_ends_the_wait_of_a_replaced_agent() {
    let mut script = Script::active();
    script.machine.step_down(script.at(20));
    assert!(!script.poll(21, true) && !script.poll(22, false));
    script.machine.released(script.at(23));
    assert!(script.poll(23, false));
}

#[test]
fn failed_takeovers_count_as_an_outage() {
    for load in [0, 2, 9, 25, 59] {
        let mut script = Script::standby();
        let mut second = 1;
        // This agent and another one take turns, and each load fails.
        while second < 300 {
            script.machine.acquired(script.at(second), second);
            script.run(second..=second + load, |_, _| {});
            second += load;
            script.machine.step_down(script.at(second));
            script.run(second..=second + load, |machine, now| {
                machine.polled(now, Holder::Starting);
                machine.peers_responded(now, &[Leader { epoch: 1, is_paused: true }]);
            });
            second += load;
            assert_eq!(script.machine.is_down(), (second >= 30).then_some(true), "load {load}, second {second}");
            second += 1;
        }
        script.machine.polled(script.at(second), Holder::Running);
        assert_eq!(script.machine.is_down(), Some(false));
    }
}

#[test]
fn hung_router_is_an_outage_until_it_responds() {
    let mut script = Script::active();
    script.run(1..=5, renew(false));
    script.run(6..=43, |_, _| {});
    assert_eq!(script.machine.is_down(), Some(false));
    script.run(44..=44, |_, _| {});
    assert_eq!(script.machine.is_down(), Some(true));
    script.run(45..=46, renew(false));
    assert_eq!(script.machine.is_down(), Some(false));

    script.machine.router_changes(script.at(46));
    script.run(47..=105, |machine, _| assert_eq!(machine.is_down(), Some(false), "a slow reload"));
}

#[test]
fn hung_router_is_no_outage_after_a_takeover() {
    for has_database in [false, true] {
        let mut script = Script::active();
        script.run(1..=5, renew(true));
        script.run(6..=100, |machine, now| {
            if has_database {
                machine.polled(now, Holder::Running);
            } else if machine.needs_peers(now) {
                machine.peers_responded(now, &[leader(6)]);
            }
            assert_eq!(machine.is_down(), Some(false));
        });
    }
}

#[test]
fn standby_is_missing_after_thirty_leases_with_the_database() {
    let mut script = Script::active();
    script.run(1..=200, renew(false));
    script.run(201..=600, offline(&[]));
    script.run(601..=900, renew(false));
    assert_eq!(script.machine.is_standby_missing(), None);
    script.run(901..=901, renew(false));
    assert_eq!(script.machine.is_standby_missing(), Some(true));
    script.run(902..=902, renew(true));
    script.run(903..=1000, renew(false));
    assert_eq!(script.machine.is_standby_missing(), Some(false));
}

#[test]
fn standby_with_a_full_disk_leaves_a_free_lease_to_others_for_one_lease() {
    let mut script = Script::standby();
    let mut acquires = |second, is_held| {
        let now = script.at(second);
        script.poll(second, is_held) && !script.machine.defers(now)
    };
    // Another agent takes over at 5, and stops at 8.
    assert_eq!((0..30).find(|second| acquires(*second, (5..8).contains(second))), Some(17));
}
